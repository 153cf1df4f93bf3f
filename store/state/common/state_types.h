/* state_types.h - the structs that the files of store/state/ share. state.h is the public
 * interface.
 *
 * What a command changes is marked dirty, and rows.c writes it at the next flush. */
#pragma once

#include "store/messages/store_prepare.h"
#include "store/state/command/command.h"
#include "store/state/common/age_clock.h"
#include "store/state/common/backup_note.h"
#include "store/state/common/expiry.h"
#include "store/state/common/policies.h"
#include "store/state/common/suspension.h"
#include "store/state/consumer/audience.h"
#include "store/state/paged/dedup.h"
#include "store/state/paged/ttl.h"
#include "store/state/parked_answers.h"
#include "store/state/session.h"
#include "store/state/state.h"
#include "store/state/stream/bulk.h"
#include "store/state/stream/sources.h"

struct account {
    uint32_t id;
    struct text name; /* owned */
    struct account_limits limits;
    struct text jwt; /* Owned; see account_jwt.h. `at` is NULL if it never had one. */
    int64_t jwt_issued_s;
    bool jwt_changed;        /* Since the last flush. */
    struct stream **streams; /* by name */
    size_t stream_count, stream_max;
    uint64_t consumers;
    /* Kept up to date only while `counted`: a byte limit needs it at each publish. */
    uint64_t memory_bytes, storage_bytes;
    bool counted;
    struct list_node dirty;
};

struct origin {
    node_id node;
    uint64_t incarnation, number;
    struct list_node dirty;
};

/* What a publish must look at, so that a stream without it pays nothing. */
enum stream_check {
    CHECK_SEALED = 1,
    CHECK_MSG_SIZE = 2,
    CHECK_DISCARD_NEW = 4,
    CHECK_LIMITS = 8, /* remove what is too much afterwards */
    CHECK_INTEREST = 16,
    CHECK_AGE = 32,
    CHECK_ACCOUNT = 64,
    CHECK_TRANSFORM = 128,
    CHECK_REPUBLISH = 256,
    CHECK_COUNTER = 512,
    CHECK_MARKERS = 1024,
};

/* The stream as apply_ready.c expects it after the publishes that it has checked in one round. */
struct stream_ahead {
    uint64_t round;
    int64_t msgs, bytes;
    stream_seq first;
    unsigned removals;
};

/* The scan for old delete markers (apply_clock.c). */
struct marker_scan {
    stream_seq from;   /* It has passed all earlier messages; 0 before its first piece. */
    int64_t oldest_ns; /* No message from there on is older than this, on the age clock. */
};

struct stream_apply {
    struct stream *stream;
    struct account *account;
    uint32_t checks; /* enum stream_check */
    struct stream_ahead ahead;
    struct dedup dedup;
    struct ttl ttl;
    struct store_span ttls_unread; /* Messages from before allow_msg_ttl whose TTLs aren't known. */
    struct expiry schedules;       /* by entry time; messages that make others then */
    struct marker_scan markers;
    stream_seq age_from;       /* all below never expires by age: gone, or with a TTL of never */
    stream_seq sweep_from;     /* what lies from here on is to be looked at again; 0: nothing */
    int64_t due_ns;            /* earliest expiry on the age clock, perhaps too early */
    size_t due_at;             /* place in the queue + 1; 0: not in it */
    struct writer last_msg_id; /* of the last message; empty if it had none */
    struct writer undone;      /* The marks of undo_mark.h. */
    struct transform *transform, *republish;
    struct source_apply *sources;
    size_t source_count;
    struct source_former *former; /* sources that updates removed, oldest first */
    size_t former_count;
    size_t sourcing;      /* Its consumers with `sourcing`, which no limit counts. */
    struct list readers;  /* source_apply.reader: mirrors and sources that copy from this stream */
    stream_seq held_from; /* the sweep may find messages from here on that a reader left; 0: none */
    struct audience audience;
    struct bulk bulk;
    uint64_t charged;          /* Its bytes in the memory budget (rows.c). */
    bool counting;             /* some consumer is, perhaps, or revives given-up messages */
    bool times_saved;          /* The stream has a row `w` (rows.c). */
    bool restoring;            /* fills from a backup */
    uint8_t restore_flags;     /* enum restore_flag, while it is restoring. */
    int64_t restore_active_ns; /* The time of the restore's last command; 0 after a load. */
    bool removed;              /* tell the watcher behind this command */
    struct list_node dirty;
};

#define APPLY_WINDOW 256 /* Commands that are decoded ahead, so that their reads overlap. */

/* The entry that is being applied. */
struct apply_entry {
    log_index index;        /* 0 between entries. */
    struct reader batches;  /* Those after the current batch. */
    struct reader commands; /* The current batch's commands after the window. */
    node_id origin;         /* The current batch's node, with its incarnation and number. */
    uint64_t incarnation, number;
    unsigned next, decoded; /* The commands of state.window in [next, decoded) have not run. */
    unsigned ready;         /* How many of those have passed the check ahead (needs.h). */
    unsigned needs_met;     /* Of the next command. */
    struct store_prepare position; /* Of the wait in progress. */
    stream_seq removed_last;       /* The message that apply_remove removed last. */
};

/* One entry's command on its way through apply. */
struct apply {
    struct state *state;
    struct slice payload; /* the whole entry: what messages refer to */
    struct text fields;   /* The command's bytes after its type. */
    uint8_t type;         /* enum command_type; 0 for no command. */
    uint32_t stream;      /* id of the one stream that a command touches; 0: none yet */
    struct apply_result result;
};

struct state {
    struct store *store;
    const struct state_watcher *watcher;
    struct store_at at;
    struct apply_entry entry;
    struct command window[APPLY_WINDOW];
    struct apply last; /* The batch's last command that was not a COMMAND_REPLY. */
    uint64_t work;     /* Commands and consumers touched so far; local, see state_work. */
    int64_t now_ns;
    struct age_clock age;
    uint64_t digest;
    uint32_t next_account, next_stream, next_consumer;
    uint32_t level;                    /* level.h */
    int64_t allowance, allowance_full; /* bulk.h */
    uint64_t removal; /* The removal that the current command recorded; 0 for none. */
    bool deferred;    /* The current command left removals to the background. */
    struct server_limits limits;
    struct policies policies;
    struct backup_note backups;
    uint64_t jwt_bytes;       /* Of all accounts. */
    uint64_t stored_bytes[2]; /* Of file and of memory streams; kept only while a limit is set. */
    struct map accounts;      /* by name */
    struct map streams;       /* by id */
    struct map consumers;     /* by id */
    struct map origins;       /* by node */
    struct sessions sessions;
    struct parked_answers parked;
    struct suspensions suspensions;
    struct list dirty_accounts, dirty_streams, dirty_consumers, dirty_origins;
    struct writer gone_rows; /* Pairs of text16: a key to delete, and the end if it is a range. */
    struct dedup_pool ids;
    struct list saved_ttls; /* Of the streams in the flush in progress (ttl_flushed). */
    struct expiry_queue due;
    struct store_cursor cursor; /* apply's own reads */
    struct slice counter;       /* the message that a counter made last */
    struct state_item *items;   /* of a delivery */
    size_t item_count, items_max;
    char detail[512];       /* of the result at hand */
    uint64_t rows_changed;  /* TTLs, schedules and consumers that changed since the last flush. */
    uint64_t pending_loads; /* Pages that were loaded since the last pending_trim. */
    struct writer terminations; /* apply_remove_report */
    bool purging;               /* the command at hand is a purge */
    bool waits_for_disk;
    struct {
        uint64_t loop_reads, warm_commands, round;
        unsigned commands_left;
    } ready; /* See apply_ready.c. */
    bool flushing;
    void (*flush_done)(void *ctx, struct store_at at);
    void *flush_ctx;
};

#define WATCH(state, member, ...)                                                                  \
    do {                                                                                           \
        const struct state_watcher *watcher_ = (state)->watcher;                                   \
        if (watcher_ != NULL && watcher_->member != NULL)                                          \
            watcher_->member(watcher_->ctx, ##__VA_ARGS__);                                        \
    } while (0)
/* The three that tell the proposer. */
#define WATCH_ORIGIN(state, member, ...)                                                           \
    do {                                                                                           \
        const struct state_watcher *watcher_ = (state)->watcher;                                   \
        if (watcher_ != NULL && watcher_->member != NULL)                                          \
            watcher_->member(watcher_->origin_ctx, ##__VA_ARGS__);                                 \
    } while (0)
