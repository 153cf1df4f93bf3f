/* callout_subjects.h - the subjects of a callout service, which ordinary users may not use. */
#pragma once

#include "broker/account/permissions.h"

#define CALLOUT_SUBJECT "$SYS.REQ.USER.AUTH"
#define CALLOUT_INBOX "$SYS._INBOX."

/* Denies the callout's subjects: nobody publishes requests, and only the service reads or answers
 * them. */
void callout_deny_subjects(struct permissions *p, bool is_service);
