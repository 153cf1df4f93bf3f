/* levels.h - every feature that all nodes must have before one of them uses it, and its level.
 *
 * The replicated state has a feature level, which never goes down. The leader raises it once every
 * node speaks a higher one (cmd/node/level_watch.h). A node that doesn't speak the state's level is
 * refused by its peers, and doesn't start on such a store.
 *
 * Each release that needs one gets a new level. Add a row for anything new that outlives a process
 * or leaves it, and use the row like this:
 *
 *   a command                         in its row of store/state/command/command.h
 *   a new field or flag of a command  the encoder puts the level in front of it (entry.c)
 *   another outcome of a command      apply compares state_level with it
 *   a row, a file or a checkpoint     written in the new form only from that level on
 *   a frame or a message to a peer    sent only if cluster_peer.level has reached it */
#pragma once

/* clang-format off */
enum {
    LEVEL_FIRST = 1,

    LEVEL_CLOCKS = 2,           /* Members exchange their clocks. */
    LEVEL_COUNTED_IN_PARTS = 2, /* A new consumer of a long stream is counted in parts. */
    LEVEL_EXTERNAL = 2,         /* Mirrors and sources of streams in other accounts. */

    /* Version 0.1.0 */
    LEVEL_COPY = 3,             /* A copy skips a message that is larger than its whole stream. */
    LEVEL_DELIVER_NEXT = 3,     /* A delivery replaces removed messages with the next ones. */
    LEVEL_PURGE = 3,            /* A purge moves ack floors, and may set the next sequence. */
    LEVEL_RESTORE = 3,          /* A restore takes sealed streams and changed filters. */
    LEVEL_ROLLUP = 3,           /* A rollup never exceeds the limit of its subject. */
    LEVEL_SWEEP = 3,            /* A sweep passes a gap at once. */
    LEVEL_TERM_ALL = 3,         /* With ack policy all, a TERM settles the earlier messages. */
    LEVEL_UNSENT = 3,           /* A delivery that no client got doesn't count. */

    /* Version 0.2.0 */
    LEVEL_BACKUP = 4,           /* Backups are nats-server's archives, and a restore can resume. */
    LEVEL_BULK = 4,             /* Large removals run in pieces (bulk.h). */
    LEVEL_CONSUMERS = 4,        /* A start beyond the end is honoured, filters may overlap in part,
                                 * a push consumer that moves redelivers at once, positions skip
                                 * purged messages, a message for a pull without acks is pending
                                 * until it is sent, and an account's max_consumers is per stream. */
    LEVEL_COUNTED_LATER = 4,    /* Long lists and counts without a survey are counted in parts. */
    LEVEL_FIRED = 4,            /* A message with Nats-Scheduler cancels no schedule. */
    LEVEL_HASH_IS_SECRET = 4,   /* A peer can't log in with the hash of the routes' password. */
    LEVEL_INDEXED = 4,          /* The ordered subject index, and summaries of blocks. */
    LEVEL_INVITE = 4,           /* Members invite nodes without JetStream. */
    LEVEL_KNOWN_NODES = 4,      /* Nodes report as absent only members that their routes named. */
    LEVEL_PAGED = 4,            /* Message ids and pending acks are paged; expiries have a horizon. */
    LEVEL_REPLY = 4,            /* Reply subjects are in the log. */
    LEVEL_REPORTS = 4,          /* Nodes send each other status reports. */
    LEVEL_RESTORE_ALL = 4,      /* A restore keeps message ids, given-up messages, the positions of
                                 * sources and a consumer's start beyond the end. */
    LEVEL_RETENTION = 4,        /* Given-up messages, mirrors and sources keep a message. Before, a
                                 * work queue dropped it when any one reader was done with it. */
    LEVEL_SOURCES = 4,          /* A copied message follows the rules of a published one, a removed
                                 * source keeps its position, and a source's durable consumer
                                 * decides what is copied. */
    LEVEL_STORAGE_LIMITS = 4,   /* Storage limits of the whole cluster. */
    LEVEL_SURVEY = 4,           /* All nodes survey subjects in step (COMMAND_SURVEY). */

    /* Version 0.3.0 */
    LEVEL_DEAD_LETTERS = 5,     /* Given-up messages move to another stream (dead_letters.h). */
    LEVEL_KEY_ORDER = 5,        /* A consumer holds messages of subjects at their limit (held.h). */
    LEVEL_LIMITS_WAIT = 5,      /* A stream's limits don't count what a rollup has yet to remove. */
    LEVEL_PEER_CONSUMERS = 5,   /* Nodes tell each other the names of their local consumers. */
    LEVEL_UPTIME = 5,           /* Members exchange and note their idle time (raft/uptime.h). */
    LEVEL_REWIND = 5,           /* The log's time follows a clock that is set back. */
    LEVEL_LATE_TTLS = 5,        /* Switching on allow_msg_ttl applies to the stored messages. */
    LEVEL_NO_REPUBLISH = 5,     /* A config may have a `republish` without a destination. */
    LEVEL_RESET_LIST = 5,       /* A reset of a last_per_subject consumer lists the subjects again. */
    LEVEL_RUN_RESULT = 5,       /* The result of a fast batch's run ignores duplicates. */
    LEVEL_SKIP_TIME = 5,        /* A message without interest sets the stream's last time. */
    LEVEL_PURGE_BOUND = 5,      /* A filtered purge finds the messages to keep before it removes any. */
    LEVEL_RESTORE_AS_STORED = 5, /* A restore skips the rules for creating, doesn't sweep an
                                 * interest stream, and can be aborted (restore_rules.h). */
    LEVEL_ERASE = 5,            /* A delete with erase removes the bytes, and the store has the row E. */
    LEVEL_SESSIONS = 5,         /* Sessions of fronts, and commands with their tags (session.h). */
    LEVEL_FOUNDERS = 5,         /* Blind dials, and the routes and member ids in a node's view. */
    LEVEL_REMOTE_COPY = 5,      /* Mirrors and sources across domains, and `sourcing` consumers. */
    LEVEL_REMOTE = 5,           /* A node at a second site says so in its greeting, and gets no vote. */
    LEVEL_ACCOUNT_JWT = 5,      /* The account JWTs of the `full` resolver are in the log. */
    LEVEL_LEASES = 5,           /* Read leases, and the file that notes them (raft/peers/lease.h). */

    /* Version 0.4.0 */
    LEVEL_POLICIES = 6,         /* Policies, gannet.delete_marker_age and gannet.extend_ack_wait. */
    LEVEL_TTL_GRAMMAR = 6,      /* Apply reads Nats-TTL as the node of a publisher does (old_ttl.h). */
    LEVEL_BOUNDS = 6,           /* Sequences end at LIMIT_SEQUENCE, counts and rollups pass a gap at
                                 * once, and restores and remote copies take all that can be stored. */
    LEVEL_SUSPEND = 6,          /* Work that crashes nodes is suspended (suspension.h). */
    LEVEL_HOLDERS = 6,          /* A delivery names the front that gets it (js/consumer/recall.h). */
    LEVEL_LOSS = 6,             /* gannet.owned_keys, gannet.redeliver_on_loss and ACK_LOST. */
    LEVEL_REDRIVE_CHECKS = 6,   /* A redrive refuses published letters and outdated values. */
    LEVEL_RESTORE_DELETION = 6, /* A restore carries the deletion of an account's JWT over. */
    LEVEL_RESTORE_CANCELLED = 6, /* A cancelled schedule stays cancelled in a restore. */
    LEVEL_SOURCE_HISTORY = 6,   /* Mirrors and sources recognize their origin (source_history.h). */
    LEVEL_ARCHIVE_PIN = 6,      /* Nodes tell each other how far a following backup has come. */
    LEVEL_RESTORE_BESIDE = 6,   /* A restored stream may have no subjects. */
    LEVEL_SURVIVORS = 6,        /* Before a failover, surviving voters send their newer entries. */
    LEVEL_FRONT_NAMES = 6,      /* A session names its front until that says goodbye (session.h). */
    LEVEL_LEAVING = 6,          /* A node announces its planned stop (raft/membership.h). */

    /* Version 0.5.0 */
    LEVEL_FRONT_INTEREST = 7,   /* A session lists the consumers that its front's clients use. */
    LEVEL_PARKED_ANSWERS = 7,   /* The answers that a stopping front leaves (parked_answers.h). */
    LEVEL_WITHDRAWALS = 7,      /* A withdrawal passes a bucket's limits and keeps the whole value,
                                 * and a key that is written through an import has an owner. */
    LEVEL_LOSS_CHECKED = 7,     /* Apply ignores ACK_LOST without gannet.redeliver_on_loss. */
    LEVEL_UNDO = 7,             /* Lost messages are put back, and streams are replaced together. */
    LEVEL_BACKUP_NOTE = 7,      /* The state knows the backups and the archive (backup_note.h). */
    LEVEL_HISTORY = 7,          /* Nodes exchange their forks and refusals (raft/history.h), and the
                                 * digests of their newest entries (cmd/node/digest_watch.h). */

    LEVEL_OLDEST_RELEASE = 3,
    LEVEL_NEWEST = 7
};
/* clang-format on */
