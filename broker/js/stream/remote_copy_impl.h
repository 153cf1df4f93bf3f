/* remote_copy_impl.h - what remote_copy.c and remote_status.c share. */
#pragma once

#include "broker/js/stream/remote_copy.h"
#include "store/state/command/entry_remote.h"

enum phase { PHASE_IDLE, PHASE_ASKING, PHASE_RECEIVING };

/* What lasts from a request until its messages are stored. */
struct attempt {
    struct arena texts;
    struct sub answers, deliveries, probes;
    struct text asked;               /* The subject of the request. */
    struct mono probed;              /* The time of the last probe; 0: there was none. */
    struct text consumer;            /* Its name, as the origin has answered. */
    struct command_copy_remote next; /* The next command, without its messages. */
    struct writer buffer;            /* Received messages, as the command has them. */
    uint64_t bytes_max;              /* The limit on the buffers of all copies together. */
    size_t stored_bytes;             /* Of the buffer's beginning. */
    uint64_t buffered;               /* Messages after that. */
    uint64_t cseq;                   /* Of the last delivery. */
    stream_seq sseq;                 /* The highest sequence that was received or needs no copy. */
    int64_t until_ns;                /* The latest time among those messages; 0: unknown. */
    struct store_msg last;           /* The sequence and time of the last delivery. */
    uint64_t pending;                /* Messages that the origin has yet to send. */
    bool received;                   /* A message or a heartbeat has arrived. */
    unsigned stalls; /* Heartbeats in a row that ask again for flow control that was answered. */
    struct {
        char subject[JS_REPLY_BYTES]; /* Empty: no request waits. */
        uint64_t cseq;
        struct store_msg last;
    } flow;
};

struct remote_copy {
    struct list_node node;
    struct js_stream *js;
    size_t nth;
    uint64_t identity; /* stream_rules_identity */
    struct arena texts;
    struct text name;          /* The name of a consumer of the source's own. */
    struct text named_deliver; /* If the source names a consumer of its own: its deliver subject. */
    struct text deletion; /* Otherwise: the subject that deletes a consumer, without its name. */
    uint32_t origin;      /* As in struct source_apply, when the origin last answered. */
    bool durable;         /* The origin keeps its messages for the consumer. */
    bool retired;         /* The consumers that this one replaces are deleted. */
    enum phase phase;
    uint64_t epoch; /* The engine's, when the attempt began. */
    struct attempt attempt;
    struct mono waits_since, heard, retry_at;
    bool plain;   /* The origin is too old for `sourcing`. */
    bool blocked; /* The error says that a subject does not pass, and stays until it does. */
    struct proposal proposal;
    bool proposed, ended;
    uint64_t reserved_bytes;
    size_t messages_max; /* Of the next command. It is small after a limit has refused one. */
    struct remote_copy_status status;
};

/* ---- remote_status.c ---- */
void remote_status_set(struct remote_copy *r, int code, struct text detail);
/* Returns the code with which the copy's kind reports a failure of its consumer. */
int remote_status_setup_error(const struct remote_copy *r);
/* Notes a delivery. `stalled`: it is a heartbeat that repeats a request for flow control. */
void remote_status_received(struct remote_copy *r, bool stalled);
