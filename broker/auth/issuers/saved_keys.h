/* saved_keys.h - the file that keeps an issuer's fetched keys over a restart. Its name is
 * `issuer-<source>-<content>.json`, with digests of the source's settings and of the key set. The
 * name thus shows whether the file is current, also while the file cannot be read.
 * Thread: any; the calls block. */
#pragma once

#include "broker/core/login_options.h"
#include "store/base/arena.h"
#include "store/base/env.h"

struct saved_keys {
    struct env *env;
    const char *dir;
    char prefix[32]; /* The start of all file names of this source. */
};

/* Borrows `dir`. */
void saved_keys_init(struct saved_keys *s,
                     struct env *env,
                     const char *dir,
                     const struct issuer_options *o);
/* Returns the saved key set, in the arena; an empty text if there is none. */
struct text saved_keys_read(const struct saved_keys *s, struct arena *a);
/* Saves the key set. An earlier, different one may hold a withdrawn key, so it is deleted even if
 * the new one cannot be written. Returns false if the deletion or the write fails. */
bool saved_keys_write(const struct saved_keys *s, struct arena *a, struct text json);
