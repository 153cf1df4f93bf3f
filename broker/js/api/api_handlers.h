/* api_handlers.h - the handlers of api.c's table, and what else their files offer. */
#pragma once

#include "broker/js/api/api.h"

api_handler api_account_info;
api_handler api_account_purge;
api_handler api_stream_create;
api_handler api_stream_update;
api_handler api_stream_names;
api_handler api_stream_list;
api_handler api_stream_info;
api_handler api_stream_delete;
api_handler api_stream_purge;
/* Continues a purge that another node began for a front. */
int api_stream_purge_resume(struct api_call *c, const struct session_result *kept);
api_handler api_stream_resume;
api_handler api_stream_snapshot;
api_handler api_stream_restore;
/* Answers with the limits that the policies would give a stream of this config. */
int api_stream_limits_for(struct api_call *c, struct text config);
/* Answers with "prints" of an unfinished stream's messages from this sequence on: for each u64
 * sequence and struct backup_print. "next" is where to continue, or 0 at the end. */
int api_message_prints(struct api_call *c, stream_seq from);
api_handler api_account_restorable;
api_handler api_message_get;
api_handler api_message_delete;
api_handler api_message_redrive;
api_handler api_consumer_create;
/* It is counted: whoever waits for that is answered before anything is delivered. */
void api_consumer_counted(struct js_consumer *jc);
api_handler api_consumer_names;
api_handler api_consumer_list;
api_handler api_consumer_info;
api_handler api_consumer_delete;
api_handler api_consumer_pause;
api_handler api_consumer_unpin;
api_handler api_consumer_reset;
api_handler api_cluster_stepdown;
api_handler api_cluster_remove_peer;
api_handler api_cluster_remove_server;
/* Refuses a request to move or rescue data, which makes no sense when every node has all of it. */
api_handler api_cluster_unsupported;

#define DIRECT_GET TEXT("$JS.API.DIRECT.GET.")
/* A message below DIRECT_GET. False: no such stream, or it doesn't allow it: no responders. */
bool direct_deliver(struct js_account *ja, const struct message *m);
/* Reports this node's restores to the leader. The leader deletes the unfinished streams for which
 * no node reports any more. Call it once a second. */
void restore_tick(struct engine *e);
void restore_init(struct engine *e);
void snapshot_send_init(struct engine *e);
/* Both end all their transfers when the engine stops. */
void restore_free(struct engine *e);
void snapshot_send_free(struct engine *e);
