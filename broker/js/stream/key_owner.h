/* key_owner.h - the headers that tie a key to its writer, in a bucket with gannet.owned_keys.
 *
 * The owner is part of the stored message, so every replica, checkpoint and backup has it:
 *
 *   Gannet-Owner: <process>.<client> <machine>   The server process that the writer is connected
 *                                                to, the writer's id there, and that server's name.
 *   Gannet-Withdrawn: <reason>                   In a delete marker that the server has written.
 *   Gannet-Value: <base64>                       In such a marker: the value that may come back.
 *                                                Level 7: a large one is the marker's body instead.
 *   Gannet-Kept: <name>: <value>                 Level 7, in such a marker: a header of that value.
 *   Gannet-Written: <ns since 1970>              With that value: the time of the owner's put.
 *
 * broker/loss/ acts on them. Thread: loop. */
#pragma once

#include "broker/js/common/js.h"

#define KEY_OWNER_HEADER "Gannet-Owner"
#define KEY_OWNER_WITHDRAWN "Gannet-Withdrawn"
#define KEY_OWNER_VALUE "Gannet-Value"
#define KEY_OWNER_KEPT "Gannet-Kept"
#define KEY_OWNER_WRITTEN "Gannet-Written"

struct key_owner {
    uint64_t process; /* The holder of a front (recall.h), or key_owner_process of a node. */
    uint64_t client;
    struct text machine;
};

/* Returns whether the stream's keys have owners. */
bool key_owner_applies(const struct stream *s);
/* Returns the number that stands for this process as the server of its direct clients. */
uint64_t key_owner_process(const struct engine *e);
/* Returns whether this is the name of one of these lines. */
bool key_owner_is_header(struct text name);
/* Returns `header` without any of these lines, and with the sender as the owner if the loss of
 * that sender can be noticed. The result lies in *scratch, which may hold `header`. */
struct text key_owner_stamp(const struct js_stream *js,
                            const struct message *m,
                            struct text header,
                            struct writer *scratch);
/* Returns false if the header names no owner. */
bool key_owner_read(struct text header, struct key_owner *out);
/* Returns whether the message has no body, or is a withdrawal that keeps its value there. */
bool key_owner_is_marker(const struct store_msg *m);
/* Returns whether a message of this size is within the limits of the stream and the server. */
bool key_owner_fits(const struct js_stream *js, size_t header_bytes, size_t body_bytes);
