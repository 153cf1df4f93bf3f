/* node_backup.h - serves a checkpoint of this node's store to `gannet backup`.
 *
 * Only clients of the system account on this node reach the service, at $SYS.REQ.BACKUP.<request>.
 * A reply goes only to the connection that asked, and only that one can read its checkpoint.
 * A reply is '+' and the result, or '-' and an error text. Numbers are little-endian.
 *
 *   request  body                                     result
 *   OPEN                                              the checkpoint's manifest (manifest.h)
 *   DIGEST   u64 id, u32 file                         FILE_DIGEST_CHARS characters (file_digest.h)
 *   READ     u64 id, u32 file, u64 offset, u32 bytes  those bytes of the file
 *   LOG      see node_follow.h
 *   DONE                                              nothing; monitoring records the time
 *   FAILED   the tool's error                         nothing; the node logs it
 *
 * A node keeps one checkpoint and serves one request at a time. It deletes the checkpoint when the
 * client disconnects or stays idle. Thread: loop. */
#pragma once

#include "store/base/units.h"

#define NODE_BACKUP_SUBJECT "$SYS.REQ.BACKUP."
#define NODE_BACKUP_READ_BYTES MIB(2)
#define NODE_BACKUP_ERROR_BYTES 500
#define NODE_BACKUP_BUSY "another backup is running on this node"

struct node;
struct node_backup;
struct progress_sink;

/* Starts the service, and deletes a checkpoint that a crash left behind. */
struct node_backup *node_backup_new(struct node *n);
/* The next four accept NULL. Reports the progress of the backup that has a checkpoint open. */
void node_backup_report(const struct node_backup *b, struct progress_sink *sink);
/* Reports that a flush for a checkpoint has completed. */
void node_backup_flushed(struct node_backup *b);
/* Ends the service. Call it before the broker closes. */
void node_backup_stop(struct node_backup *b);
/* Call it after the store has closed. */
void node_backup_free(struct node_backup *b);
