/* findings.c - see findings.h. After changing the table, run tests/docs/monitoring_docs.py.
 */
#include "broker/monitor/status/findings.h"

#include <stdarg.h>
#include <stdio.h>

#define CRITICAL "critical"
#define WARNING "warning"

/* clang-format off */
const struct condition_row findings_conditions[CONDITIONS] = {
    /* id, severity, alert after, title; then the cause; then the action */
    [CONDITION_NO_QUORUM] = {"no_quorum", CRITICAL, "1m", "No quorum",
        "A majority of the voters is down or unreachable, so there is no leader. At the first start, the nodes instead wait for each other or for `cluster.expected_nodes`. JetStream neither stores nor delivers messages.",
        "Start the missing nodes or repair the network between them. At the first start, also check the routes and `cluster.expected_nodes`. If most nodes of a cluster with data are lost for good, see `gannet salvage --help`."},
    [CONDITION_FRONT_WAITS] = {"front_waits", CRITICAL, "1m", "A front has no hub",
        "No node of the hub serves a front. Its clients stay connected, and their JetStream requests wait.",
        "Read the front's log. Check its addresses, login and certificates, the network, and the hub's quorum."},
    [CONDITION_SPLIT_CLUSTER] = {"split_cluster", CRITICAL, "1m", "Nodes belong to different clusters",
        "Nodes that reach each other have different histories: each once ran alone, one was salvaged or failed over, volumes were put back, or one runs on a copy of another's store. Clients may see different streams, depending on the node that they reach.",
        "Stop any copy. Otherwise choose the side whose data stays. Then stop all other nodes, empty their store directories and start them. To keep their data, run `mv jetstream jetstream.old` there instead of deleting it."},
    [CONDITION_CORRUPT_STORE] = {"corrupt_store", CRITICAL, NULL, "Corrupt store",
        "The state or the Raft log of a stopped node cannot be read, or the node has marked it as corrupt.",
        "Check the disk. Start a cluster member, and it repairs itself from its peers. For a single node, restore a backup or run `gannet salvage`."},
    [CONDITION_APPLY_STALLED] = {"apply_stalled", CRITICAL, "1m", "A node applies nothing",
        "A node has applied no command for 20 seconds, although committed entries wait and its disk is not the cause. Its liveness probe fails.",
        "Restart the node, and report the APPLY-STALLED line of its log as a bug."},
    [CONDITION_DISK_FULL] = {"disk_full", CRITICAL, "1m", "Disks are full",
        "Free space is below the reserve on a majority of the voters. Publishes are refused.",
        "Enlarge the volumes, or purge or delete streams. Publishing resumes by itself."},
    [CONDITION_CRASHED] = {"crashed", CRITICAL, NULL, "The node has crashed",
        "A stopped node has crashed twice in the same work, or while it applied a log entry that its state still lacks.",
        "Start the node; it suspends such work by itself. If it crashes at the same entry again, save what came before with `gannet backup --store DIR --before INDEX`."},
    [CONDITION_WORK_SUSPENDED] = {"work_suspended", CRITICAL, "1m", "Work is suspended after crashes",
        "The deliveries of a consumer, or the copying or the schedules of a stream, have crashed a node twice. No node does that work now. Its data is intact.",
        "Report the crash as a bug. Then delete the consumer or stream, or upgrade and run `gannet resume --stream NAME --account NAME`."},
    [CONDITION_SAFE_MODE] = {"safe_mode", WARNING, "5m", "A node runs in safe mode",
        "A node was started with `--safe`. While it leads, the cluster has no deliveries, copies, schedules or expiry.",
        "Back up or delete what you need to, then start the node without `--safe`, `safe_mode` in its config and `GANNET_SAFE_MODE`."},
    [CONDITION_NODE_DOWN] = {"node_down", WARNING, "5m", "A node is down",
        "A member of the cluster, or a node that the config names or expects, is stopped or unreachable. The cluster tolerates fewer failures.",
        "Start the node or repair its network. Remove a node that is gone for good with `nats server cluster peer-remove`."},
    [CONDITION_FRONT_MISSING] = {"front_missing", WARNING, "1m", "A front is missing",
        "A front that the cluster served is gone without a goodbye: it was killed, cut off or locked out. Its clients have no hub. The report ends when the front returns, or after five minutes.",
        "Find the front on the status page of the node that reports it, or under `missing_fronts` in its `/leafz`. Check the front's machine, and read its log: its login or certificate may no longer be valid."},
    [CONDITION_LEAF_DOWN] = {"leaf_down", WARNING, "5m", "A leaf link is down",
        "A node cannot open the link to one of its remotes, or the other side of a link has not answered for ten seconds. Unless another node has that link, no message crosses it.",
        "Correct the cause of its last error: check the other server, the network, and the remote's address, login and certificates."},
    [CONDITION_CONFIG_NOT_APPLIED] = {"config_not_applied", WARNING, "5m", "A node does not run its config",
        "A node has refused a reload or a changed certificate, or a changed key waits for a restart. The old settings are in force, old passwords too.",
        "Read the reason in the node's log. Correct the files, and the node applies them by itself. If a key needs a restart, restart the nodes one at a time."},
    [CONDITION_REQUESTS_REFUSED] = {"requests_refused", WARNING, "2m", "A limit refuses clients",
        "In the last minute a node refused requests or connections because of a limit of the server or of an account, or disconnected a slow client.",
        "Find the limit by the log code, then raise it or correct the client."},
    [CONDITION_STORAGE_LIMIT] = {"storage_limit", WARNING, "5m", "A storage limit is near",
        "The server, an account, or a stream that discards new messages has used nine tenths of a limit. At the limit, publishes are refused.",
        "Raise the limit, or purge or delete streams."},
    [CONDITION_RECENT_ERROR] = {"recent_error", WARNING, "1m", "A node logged an error",
        "In the last 15 minutes a node had a failure of its disk, its files, a backup, its state, its session as a front or a token issuer.",
        "Look the code up in the manual's list of log codes, and read that line in the node's log."},
    [CONDITION_VOTER_COUNT] = {"voter_count", WARNING, "30m", "Even or too few voters",
        "With fewer than three voters the cluster survives no failure. Four voters survive no more failures than three.",
        "Run three or five nodes with JetStream."},
    [CONDITION_FOLLOWER_LAGS] = {"follower_lags", WARNING, "5m", "A follower lags",
        "A follower lacks more than 1,023 committed entries, or one that is older than two seconds. It cannot take over as leader. Two seconds behind a majority, it is not ready and sends its clients to the others.",
        "After a restart, wait until it has caught up. Otherwise check its disk, CPU and network."},
    [CONDITION_REMOTE_LAGS] = {"remote_lags", WARNING, "5m", "The second site lags",
        "The remote node is not connected, or is more than ten seconds behind the main site. A failover would lose all changes of that time.",
        "Check the remote node, its disk, and the bandwidth between the sites. After an outage, wait until it has caught up."},
    [CONDITION_DISK_SLOW] = {"disk_slow", WARNING, "5m", "A disk is slow",
        "Syncs of the Raft log take longer than 100 ms, or one took over 2 s in the last five minutes. Every publish waits for a sync on a majority of the nodes, and ocis gives up after 5 s.",
        "Check the volume's latency and what else uses it, or move the store to a faster disk. A single node can set `jetstream.deferred_sync`, and then loses its last writes in a power cut."},
    [CONDITION_DISK_FILLING] = {"disk_filling", WARNING, "5m", "A disk is filling up",
        "Less than a tenth of the store's volume, and less than 10 GiB, is free (a quarter, on a volume below 1 GiB). By default publishes are refused at half of that.",
        "Enlarge the volume, set limits on streams, or delete data."},
    [CONDITION_CLOCK_WRONG] = {"clock_wrong", WARNING, "5m", "A clock is wrong",
        "A node's clock differs by more than two seconds from that of most nodes. Messages get the majority's time, but certificates and credentials are checked by the node's own.",
        "Check time synchronization (NTP) on that machine."},
    [CONDITION_CERTIFICATE_EXPIRES] = {"certificate_expires", WARNING, "15m", "A certificate expires",
        "A TLS certificate has expired or expires within 14 days. Clients and peers reject an expired one.",
        "Replace the certificate's files. The node loads them without a restart."},
    [CONDITION_CLUSTER_PORT_OPEN] = {"cluster_port_open", WARNING, "15m", "The cluster port is open",
        "The cluster port asks for neither a password nor a certificate. Anyone who reaches it can join the cluster and read all data.",
        "Set a cluster user and password, or cluster TLS, on all nodes."},
    [CONDITION_MIXED_VERSIONS] = {"mixed_versions", WARNING, "1h", "Nodes run different versions",
        "An upgrade is under way or was not finished. New features stay off until all nodes support them.",
        "Upgrade the remaining nodes, one at a time."},
    [CONDITION_MIXED_LEASES] = {"mixed_leases", WARNING, "1h", "Only some voters have read leases",
        "While a voter lacks the setting read_leases, the others may get no lease either, and read with a round trip.",
        "Set `read_leases` on all nodes or on none, and restart them one at a time."},
    [CONDITION_POLICIES_DIFFER] = {"policies_differ", WARNING, "15m", "A node has other policies",
        "The profile or the policies in a node's config are not in effect. Policies change only when a majority of the voters has the same ones.",
        "Give all nodes the same `profile` and `policies`, and reload them. `gannet policy` shows those in effect."},
    [CONDITION_LEVEL_HELD] = {"level_held", WARNING, "1h", "The feature level is held",
        "The setting max_feature_level keeps the way back to an earlier version open. New features stay off.",
        "When the new version has proved itself, run `gannet raise-level`."},
    [CONDITION_BACKUP_UNRESTRICTED] = {"backup_unrestricted", WARNING, "1h", "Any system user can read all data",
        "The system account has several users, and each may make a backup or receive the data of another user's restore.",
        "Name the users that may back up and restore in `backup_users`, on all nodes."},
    [CONDITION_LEAF_PORT_EXPOSED] = {"leaf_port_exposed", WARNING, "1h", "The leaf port is less protected than the client port",
        "A leaf node or a front needs no certificate, no TLS or no login where a client does. Its link can do all that a client can.",
        "Give `leafnodes` the `tls` block of the client port, or users of its own in `leafnodes.authorization`."},
    [CONDITION_UNENCRYPTED_DATA] = {"unencrypted_data", WARNING, "1h", "Unencrypted data is left",
        "Encryption at rest is on, but a node has no key or still holds data from before it had one.",
        "Give each node a key, and wait until it has rewritten its data. Its jetstream/damaged-* and replaced-* directories are not rewritten: delete or move them."},
    [CONDITION_KEY_CHANGING] = {"key_changing", WARNING, "1h", "A change of key is unfinished",
        "A node's key was changed or removed, and some of its data is still encrypted with an earlier data key.",
        "Wait until the node has rewritten its data. Its jetstream/damaged-* and replaced-* directories are not rewritten: delete or move them."},
    [CONDITION_REWRITE_STALLED] = {"rewrite_stalled", WARNING, "15m", "A rewrite stands still",
        "A node has made no progress for 20 seconds in removing erased messages from its disk, or in rewriting its data after a change of key.",
        "Correct the cause of its last error. The rewrite continues by itself."},
    [CONDITION_QUARANTINED_DATA] = {"quarantined_data", WARNING, "5m", "Quarantined data",
        "A node found corrupt data and moved it to jetstream/damaged-* in its store directory.",
        "Find the cause in the node's log and check the disk. Delete the directory once the node is current."},
    [CONDITION_REPLACED_DATA] = {"replaced_data", WARNING, "5m", "A replaced store is kept",
        "A node has joined a salvaged or failed-over cluster, or had an outdated volume. Its intact earlier store is in jetstream/replaced-*, and may hold the only copy of acknowledged messages. Gannet never deletes it.",
        "Save it with `gannet backup --store DIR/jetstream/replaced-TIME --dir BACKUPS`, and get streams back with `gannet restore --as`. Then move the directory away."},
    [CONDITION_SERVICE_LOST] = {"service_lost", WARNING, "1m", "A service has lost its last instance",
        "In the last 15 minutes, the last instance of a service was withdrawn from the registry of an ocis, and no other has registered since.",
        "Start the service, or check the machine that it ran on."},
    [CONDITION_COPY_STALLED] = {"copy_stalled", WARNING, "5m", "A mirror or source stands still",
        "A mirror or source has copied nothing for ten seconds, although messages wait or it has an error.",
        "Correct the cause of its last error. Without an error, check the limits of the stream and the link to its origin."},
    [CONDITION_COPY_SKIPPED] = {"copy_skipped", WARNING, "1m", "A mirror or source skipped messages",
        "In the last 15 minutes a mirror or source left out a message that is too large for its stream.",
        "Raise the stream's max_msg_size or max_bytes. To get the skipped messages, copy the origin into a new stream while it has them."},
    [CONDITION_CONSUMER_BLOCKED] = {"consumer_blocked", WARNING, "10m", "A consumer is blocked",
        "The consumer has max_ack_pending unacknowledged messages and has acknowledged none for three seconds, so it receives no new ones.",
        "Check why the application does not acknowledge. If it is only slow, raise max_ack_pending."},
    [CONDITION_CONSUMER_REPEATS] = {"consumer_repeats", WARNING, "10m", "A consumer repeats messages",
        "One of the consumer's unacknowledged messages has been delivered ten times or more.",
        "Check why the application does not acknowledge it. If it is only slow, raise ack_wait. To set such messages aside, use max_deliver and gannet.dead_letter."},
    [CONDITION_CONSUMER_GAVE_UP] = {"consumer_gave_up", WARNING, "1m", "A consumer gave up messages",
        "In the last 15 minutes a message reached the consumer's max_deliver without an ack. The consumer has no dead-letter subject, so the application will not get it again.",
        "Check why the application does not acknowledge. Raise max_deliver to deliver those messages again, or set gannet.dead_letter."},
    [CONDITION_CONSUMER_UNATTENDED] = {"consumer_unattended", WARNING, "30m", "A consumer has no subscriber",
        "New or unacknowledged messages are due for the consumer, but no client subscribes to it or has pulled from it for ten seconds.",
        "Start the application, or delete the consumer if it is no longer used."},
    [CONDITION_CONSUMER_STALLED] = {"consumer_stalled", WARNING, "10m", "A consumer stands still",
        "Messages wait for the consumer and a client is connected to it, but for ten seconds it has had no first delivery and no ack.",
        "Check that the application reads its messages and answers flow control, and that a pinned client still pulls."},
    [CONDITION_DEAD_LETTERS_WAITING] = {"dead_letters_waiting", WARNING, "5m", "Dead letters are waiting",
        "No stream takes a consumer's dead letters. They stay in their own stream, and move as soon as one does.",
        "Create a stream for the consumer's gannet.dead_letter subject, or raise the limits of that stream."},
    [CONDITION_STREAM_UNLIMITED] = {"stream_unlimited", WARNING, "1h", "A stream grows without a limit",
        "The stream has no limit on age, size or messages, and holds over 10,000 messages or 100 MiB. It grows until the disk is full. ocis creates main-queue like this.",
        "Set a limit with a policy, such as `{ stream: main-queue, set { max_age: 720h } }`. Unlike one from `nats stream edit`, it stays when the application updates the stream."},
    [CONDITION_NO_RECENT_BACKUP] = {"no_recent_backup", WARNING, "1h", "No recent backup",
        "No backup of the whole cluster has completed in the last seven days, or backups that came regularly are half a period late. Replication does not protect against deletion by mistake.",
        "Run `gannet backup` on a schedule. If it has one, read the output of its last run; its login may have failed."},
    [CONDITION_BACKUP_STALLED] = {"backup_stalled", WARNING, "2m", "A backup stands still",
        "`gannet backup` has a checkpoint open on a node, and has read nothing for 20 seconds. The node serves no other backup meanwhile, and drops this one after five minutes.",
        "Check the tool's process and the disk of its folder, then the node's disk and the quorum."},
    [CONDITION_BACKUP_LAGS] = {"backup_lags", WARNING, "5m", "The following backup is behind",
        "`gannet backup --follow` has stopped or is over a minute behind, so the latest changes cannot be restored. The warning ends after a day.",
        "Check that it runs, its output, and the free space of its folder."},
};
/* clang-format on */

void findings_close(struct findings *f)
{
    arena_free(&f->texts);
}

void findings_add(struct findings *f, enum condition c, const char *format, ...)
{
    uint64_t index = f->counts[c]++;
    if (index >= FINDINGS_DETAILS_MAX) return;
    char detail[FINDINGS_DETAIL_BYTES];
    va_list args;
    va_start(args, format);
    (void)vsnprintf(detail, sizeof detail, format, args);
    va_end(args);
    f->details[c][index] = arena_string(&f->texts, text_of(detail));
}

void findings_write_condition(const struct condition_row *row, struct json_out *j)
{
    json_out_string(j, "condition", row->id);
    json_out_string(j, "severity", row->severity);
    json_out_string(j, "title", row->title);
    json_out_string(j, "cause", row->cause);
    json_out_string(j, "action", row->action);
}

/* The table lists critical conditions first, so the first finding is the worst. */
static const char *worst_severity(const struct findings *f)
{
    for (size_t c = 0; c < CONDITIONS; c++) {
        if (f->counts[c] != 0) return findings_conditions[c].severity;
    }
    return "ok";
}

void findings_write(const struct findings *f, struct json_out *j)
{
    json_out_string(j, "status", worst_severity(f));
    json_out_array(j, "findings");
    for (size_t c = 0; c < CONDITIONS; c++) {
        if (f->counts[c] == 0) continue;
        json_out_object(j, NULL);
        findings_write_condition(&findings_conditions[c], j);
        json_out_u64(j, "count", f->counts[c]);
        json_out_array(j, "details");
        for (size_t i = 0; i < f->counts[c] && i < FINDINGS_DETAILS_MAX; i++) {
            json_out_string(j, NULL, f->details[c][i]);
        }
        json_out_array_end(j);
        json_out_object_end(j);
    }
    json_out_array_end(j);
}
