/* limits.h - every bound, with its reason. */
#pragma once

#include <assert.h> /* static_assert only */

#include "store/base/units.h"

#define LIMIT_PAYLOAD_BYTES MIB(64)       /* max_payload may not be configured above it, as in nats-server */
#define LIMIT_HEADER_BYTES 65535          /* JetStream's own limit of a header block (error 10097) */
#define LIMIT_CONTROL_LINE_BYTES KIB(64)  /* max_control_line may not be configured above it */
#define LIMIT_SOURCING_CONSUMERS 1024     /* Of one stream; max_consumers does not count them. */
#define LIMIT_REMOTE_COPY_BYTES MIB(64)   /* Received from other domains, and not stored yet. */
#define LIMIT_SUBJECT_BYTES KIB(4)        /* KV keys of ocis reach 3,500 bytes */
#define LIMIT_STORED_SUBJECT_BYTES 65535  /* The subject of a stored message: any that fits a control line. */
#define LIMIT_SEQUENCE 9223372036854775807 /* 2^63 - 1: requests and several clients use signed numbers. */
#define LIMIT_NAME_BYTES 255              /* streams, consumers: as nats-server */
#define LIMIT_BATCH_BYTES MIB(1)          /* one origin batch and one Raft entry, unless one command is larger */
#define LIMIT_ENTRY_BYTES MIB(72)         /* one Raft entry whose only command is a largest message */
#define LIMIT_ATOMIC_BYTES MIB(64)        /* messages that are stored together: they are one command */
#define LIMIT_FRAME_BYTES MIB(80)         /* one frame of a cluster link */
#define LIMIT_STREAM_CHUNK_BYTES KIB(256) /* AppendEntries on the log stream: a vote never waits long (design 3.3) */
#define LIMIT_PEER_WINDOW_BYTES MIB(4)    /* unacknowledged log stream bytes to one peer */
#define LIMIT_VOTERS 5                    /* design 1: 1, 3 or 5 */
#define LIMIT_LOG_ENTRIES (256u << 10)    /* libraft's tables double with a pause (raft.md 3.1) */
#define LIMIT_SESSIONS 4096               /* sessions of fronts in one account */
#define LIMIT_SESSION_IDLE_S 300          /* then the session of an absent front expires */
#define LIMIT_SESSION_CONSUMERS 16384     /* that one session keeps from expiring */
#define LIMIT_PARKED 32768                /* answers that stopped fronts have left, in the cluster */
#define LIMIT_PARKED_BYTES MIB(64)        /* of those answers */
#define LIMIT_PARKED_S 10                 /* twice the request timeout of the client libraries */
#define LIMIT_SESSION_OWN_BYTES KIB(16)   /* unconfirmed results that each session may keep */
#define LIMIT_SESSION_BYTES MIB(8)        /* the most for one session; a full window needs less */
#define LIMIT_SESSION_SHARED_BYTES MIB(64) /* beyond their own, for all sessions of an account together */
#define LIMIT_TABLES_SHARE 8              /* of the process's descriptors: tables that one RocksDB keeps open */

static_assert(LIMIT_PAYLOAD_BYTES + LIMIT_HEADER_BYTES + LIMIT_STORED_SUBJECT_BYTES < LIMIT_ENTRY_BYTES,
              "whatever a client may publish fits one entry");
static_assert(LIMIT_ATOMIC_BYTES + KIB(64) < LIMIT_ENTRY_BYTES, "a batch fits one entry");
static_assert(LIMIT_ENTRY_BYTES < LIMIT_FRAME_BYTES, "whatever an entry holds fits one frame");
