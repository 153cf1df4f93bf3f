/* log_record_file.h - the records in the files of a log archive.
 *
 *   record  u8 kind, u8 1 if sealed, u64 index, u64 term, i64 time, u32 bytes, that many bytes of
 *           payload, then u64 XXH3 of all that
 *
 * A sealed payload is encrypted (cipher.h), and its tag covers the head. So the times and indexes
 * can be read without the key. Thread: any. */
#pragma once

#include <stdio.h>

#include "store/base/cipher/cipher.h"
#include "store/base/slice.h"
#include "store/base/units.h"
#include "store/base/writer.h"

enum archived_kind {
    ARCHIVED_MARK = 1, /* The archive has every entry up to the index and the time. */
    ARCHIVED_COMMAND,  /* An entry of the log. */
    ARCHIVED_PASS,     /* An entry without commands; its time is 0. */
    ARCHIVED_NAME,     /* See follow_events.h. */
    ARCHIVED_DELETE,
    ARCHIVED_PURGE,
    ARCHIVED_REPLACE,
};

struct archived {
    uint8_t kind;
    bool sealed;
    log_index index;
    log_term term;
    int64_t time_ns;
    struct text payload;
};

struct record_sealer {
    struct cipher_sealer sealer;
    const struct cipher_keys *keys;
};

/* Seals the payload if the sealer has a current key. */
void log_record_file_put(struct writer *w, struct record_sealer *s, const struct archived *a);

struct record_file {
    FILE *file;
    uint64_t left;      /* The bytes that are not read yet. */
    struct slice bytes; /* Holds the last record, and may be kept by reference. */
};

/* The file must be closed even if this fails. Errors: E_IO. */
NODISCARD int log_record_file_open(struct record_file *f, const char *path);
/* Errors: E_NOTFOUND at the end; E_AGAIN, the file ends within a record; E_CORRUPT; E_IO. */
NODISCARD int log_record_file_next(struct record_file *f, struct archived *out);
/* Decrypts the record that was read last. Errors: E_KEY, E_CORRUPT. */
NODISCARD int
log_record_file_unseal(struct record_file *f, const struct cipher_keys *keys, struct archived *a);
void log_record_file_close(struct record_file *f);
