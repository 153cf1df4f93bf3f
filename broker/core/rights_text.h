/* rights_text.h - a user's rights to publish, as one server tells them to the one that serves the
 * user's JetStream requests:
 *
 *   [" +"] {" +" allowed subject} {" -" denied subject}          " +": an allow list is given
 */
#pragma once

#include "broker/account/permissions.h"
#include "store/base/writer.h"

/* Writes nothing for NULL, which allows everything. */
void rights_text_write(struct writer *w, const struct permissions *rights);
/* Returns rights that the caller owns, or NULL if the text is invalid. */
struct permissions *rights_text_read(struct text rest);
