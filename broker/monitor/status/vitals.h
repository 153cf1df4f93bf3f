/* vitals.h - the figures that tell how this node is doing, sampled twice a second.
 * A worker thread asks the file system, so a disk that hangs does not block the loop.
 * Thread: loop, unless a function says otherwise. */
#pragma once

#include "broker/monitor/status/standstill.h"
#include "cluster/recovery/quarantine.h"

#define VITALS_SAMPLE_NS (500 * NS_PER_MS)
#define VITALS_SLOW_SYNC_NS (100 * NS_PER_MS) /* A disk is slow above this. */

/* The positions are part of a node's report (reports.c): add new figures at the end.
 * A figure that is not known is 0. */
enum vital {
    VITAL_APPLIED,          /* Raft index; filled in when a report is sent. */
    VITAL_SYNC_NS,          /* Typical duration of recent syncs of the Raft log. */
    VITAL_DISK_BYTES,       /* Size of the store's file system. */
    VITAL_DISK_FREE_BYTES,  /* Free space on it. */
    VITAL_DISK_FULL,        /* 1: publishes are refused for lack of space. */
    VITAL_QUARANTINES,      /* Number of quarantine directories. */
    VITAL_QUARANTINE_BYTES, /* Their size. */
    VITAL_MEMORY_BYTES,     /* Part of the memory budget that is in use. */
    VITAL_BUDGET_BYTES,     /* The memory budget. */
    VITAL_CONNECTIONS,      /* Of clients. */
    VITAL_SUBSCRIPTIONS,    /* Of clients. */
    VITAL_IN_RATE,          /* Messages per second from clients. */
    VITAL_OUT_RATE,         /* Messages per second to clients. */
    VITAL_CERTIFICATE_S,    /* Unix time at which the first of its certificates expires. */
    VITAL_BACKUP_S,         /* Unix time of the last backup of the whole cluster. */
    VITAL_PORT_EXPOSED,     /* 1: the cluster port lets anyone in. */
    VITAL_LAG_NS,           /* See lag.h. */
    VITAL_BEHIND,           /* 1: it sends its clients away because of that lag. */
    VITAL_APPLY_STALLED,    /* 1: apply stands still. */
    VITAL_CONFIG,           /* Bits of enum vitals_config. */
    VITAL_INCIDENTS,        /* See incidents.h. */
    VITAL_HELD_LEVEL,       /* The feature level, if this node holds it below its own. */
    VITAL_ENCRYPTION,       /* enum vital_encryption */
    VITAL_FRONTS,           /* Fronts that this node serves. */
    VITAL_FRONT_WAITS,      /* Of a front: its accounts that no hub node serves. */
    VITAL_REMOTES_DOWN,     /* Other remotes without a link. */
    VITAL_READ_LEASES,      /* 1: it has the setting read_leases. */
    VITAL_DEFERRED_SYNC_NS, /* Its setting deferred_sync. */
    VITAL_LONG_SYNC_NS,     /* The longest recent sync, if it took over two seconds. */
    VITAL_SAFE_MODE,        /* 1: it runs in safe mode. */
    VITAL_FRONTS_MISSING,   /* See front_missing.h. */
    VITAL_LINKS_SILENT,     /* Leaf links whose other side does not answer. */
    VITAL_REWRITES_STALLED, /* Rewrites that stand still. */
    VITAL_BACKUPS_STALLED,  /* 1: a backup stands still. */
    VITAL_REPLACED,         /* Number of replaced stores. */
    VITAL_REPLACED_LACKING, /* Their entries that the cluster may lack (replaced.h). */
    VITALS
};

/* Why a node does not run what its files say. */
enum vitals_config { CONFIG_REFUSED = 1, CONFIG_NEEDS_RESTART = 2, CONFIG_BAD_CERTIFICATE = 4 };

enum vital_encryption {
    ENCRYPTION_UNKNOWN, /* The node has no store, or runs an older version. */
    ENCRYPTION_OFF,
    ENCRYPTION_STARTING, /* Unencrypted data may be left. */
    ENCRYPTION_CHANGING, /* Data with an earlier key may be left. */
    ENCRYPTION_ON,
    ENCRYPTION_STOPPING, /* Encrypted data may be left. */
    ENCRYPTION_STATES
};

struct monitor;
struct vitals;

struct vitals *vitals_new(struct monitor *m);
void vitals_free(struct vitals *v);
/* Takes a sample. The caller does so every VITALS_SAMPLE_NS. */
void vitals_sample(struct vitals *v);
/* Returns the VITALS figures of the last sample. */
const uint64_t *vitals_figures(const struct vitals *v);
/* Returns the descriptions of the standstills that those figures count. */
const struct standstill_texts *vitals_standstills(const struct vitals *v);
/* Returns the number of Raft terms that began since this process started. */
uint64_t vitals_elections(const struct vitals *v);
/* Takes a sample after a reload. */
void vitals_reloaded(struct vitals *v);
/* Records a backup at this Unix time, in the store directory too, unless a later one is known. */
void vitals_note_backup(struct vitals *v, uint64_t time_s);
/* Returns the state of the data on the disk of `env`. */
enum vital_encryption vitals_encryption(const struct env *env);
/* Fills in the figures that come from the store directory. Blocks. Thread: any. */
void vitals_read_directory(const struct quarantine *store, uint64_t *figures);
