# Written by tests/docs/monitoring_docs.py from broker/monitor/status/findings.c.
groups:
  - name: gannet
    rules:
      - alert: GannetUnreachable
        expr: up == 0 and on (job, instance) max_over_time(nats_gannet_build_info[1d])
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: "A node does not answer scrapes"
          description: "{{ $labels.instance }} is stopped or unreachable. If all nodes are, no other alert can fire."
          action: "Start the node, or repair the network between it and Prometheus."
      - alert: GannetGone
        expr: max by (job, namespace) (max_over_time(nats_gannet_build_info[1d])) unless on (job, namespace) up
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: "No node of the cluster is left to scrape"
          description: "Prometheus finds none of the nodes any more. Their pods are deleted or pending."
          action: "Look at the StatefulSet's events. After a deliberate removal the alert ends within a day."
      - alert: GannetNoQuorum
        expr: min by (job, namespace) (nats_gannet_condition{condition="no_quorum"}) > 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "No quorum"
          description: "A majority of the voters is down or unreachable, so there is no leader. At the first start, the nodes instead wait for each other or for `cluster.expected_nodes`. JetStream neither stores nor delivers messages. `gannet doctor` and the status page give the details."
          action: "Start the missing nodes or repair the network between them. At the first start, also check the routes and `cluster.expected_nodes`. If most nodes of a cluster with data are lost for good, see `gannet salvage --help`."
      - alert: GannetFrontWaits
        expr: max by (job, namespace) (nats_gannet_condition{condition="front_waits"}) > 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "A front has no hub"
          description: "No node of the hub serves a front. Its clients stay connected, and their JetStream requests wait. `gannet doctor` and the status page give the details."
          action: "Read the front's log. Check its addresses, login and certificates, the network, and the hub's quorum."
      - alert: GannetSplitCluster
        expr: max by (job, namespace) (nats_gannet_condition{condition="split_cluster"}) > 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "Nodes belong to different clusters"
          description: "Nodes that reach each other have different histories: each once ran alone, one was salvaged or failed over, volumes were put back, or one runs on a copy of another's store. Clients may see different streams, depending on the node that they reach. `gannet doctor` and the status page give the details."
          action: "Stop any copy. Otherwise choose the side whose data stays. Then stop all other nodes, empty their store directories and start them. To keep their data, run `mv jetstream jetstream.old` there instead of deleting it."
      - alert: GannetApplyStalled
        expr: max by (job, namespace) (nats_gannet_condition{condition="apply_stalled"}) > 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "A node applies nothing"
          description: "A node has applied no command for 20 seconds, although committed entries wait and its disk is not the cause. Its liveness probe fails. `gannet doctor` and the status page give the details."
          action: "Restart the node, and report the APPLY-STALLED line of its log as a bug."
      - alert: GannetDiskFull
        expr: max by (job, namespace) (nats_gannet_condition{condition="disk_full"}) > 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "Disks are full"
          description: "Free space is below the reserve on a majority of the voters. Publishes are refused. `gannet doctor` and the status page give the details."
          action: "Enlarge the volumes, or purge or delete streams. Publishing resumes by itself."
      - alert: GannetWorkSuspended
        expr: max by (job, namespace) (nats_gannet_condition{condition="work_suspended"}) > 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "Work is suspended after crashes"
          description: "The deliveries of a consumer, or the copying or the schedules of a stream, have crashed a node twice. No node does that work now. Its data is intact. `gannet doctor` and the status page give the details."
          action: "Report the crash as a bug. Then delete the consumer or stream, or upgrade and run `gannet resume --stream NAME --account NAME`."
      - alert: GannetSafeMode
        expr: max by (job, namespace) (nats_gannet_condition{condition="safe_mode"}) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "A node runs in safe mode"
          description: "A node was started with `--safe`. While it leads, the cluster has no deliveries, copies, schedules or expiry. `gannet doctor` and the status page give the details."
          action: "Back up or delete what you need to, then start the node without `--safe`, `safe_mode` in its config and `GANNET_SAFE_MODE`."
      - alert: GannetNodeDown
        expr: max by (job, namespace) (nats_gannet_condition{condition="node_down"}) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "A node is down"
          description: "A member of the cluster, or a node that the config names or expects, is stopped or unreachable. The cluster tolerates fewer failures. `gannet doctor` and the status page give the details."
          action: "Start the node or repair its network. Remove a node that is gone for good with `nats server cluster peer-remove`."
      - alert: GannetFrontMissing
        expr: max by (job, namespace) (nats_gannet_condition{condition="front_missing"}) > 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "A front is missing"
          description: "A front that the cluster served is gone without a goodbye: it was killed, cut off or locked out. Its clients have no hub. The report ends when the front returns, or after five minutes. `gannet doctor` and the status page give the details."
          action: "Find the front on the status page of the node that reports it, or under `missing_fronts` in its `/leafz`. Check the front's machine, and read its log: its login or certificate may no longer be valid."
      - alert: GannetLeafDown
        expr: max by (job, namespace) (nats_gannet_condition{condition="leaf_down"}) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "A leaf link is down"
          description: "A node cannot open the link to one of its remotes, or the other side of a link has not answered for ten seconds. Unless another node has that link, no message crosses it. `gannet doctor` and the status page give the details."
          action: "Correct the cause of its last error: check the other server, the network, and the remote's address, login and certificates."
      - alert: GannetConfigNotApplied
        expr: max by (job, namespace) (nats_gannet_condition{condition="config_not_applied"}) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "A node does not run its config"
          description: "A node has refused a reload or a changed certificate, or a changed key waits for a restart. The old settings are in force, old passwords too. `gannet doctor` and the status page give the details."
          action: "Read the reason in the node's log. Correct the files, and the node applies them by itself. If a key needs a restart, restart the nodes one at a time."
      - alert: GannetRequestsRefused
        expr: max by (job, namespace) (nats_gannet_condition{condition="requests_refused"}) > 0
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: "A limit refuses clients"
          description: "In the last minute a node refused requests or connections because of a limit of the server or of an account, or disconnected a slow client. `gannet doctor` and the status page give the details."
          action: "Find the limit by the log code, then raise it or correct the client."
      - alert: GannetStorageLimit
        expr: max by (job, namespace) (nats_gannet_condition{condition="storage_limit"}) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "A storage limit is near"
          description: "The server, an account, or a stream that discards new messages has used nine tenths of a limit. At the limit, publishes are refused. `gannet doctor` and the status page give the details."
          action: "Raise the limit, or purge or delete streams."
      - alert: GannetRecentError
        expr: max by (job, namespace) (nats_gannet_condition{condition="recent_error"}) > 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "A node logged an error"
          description: "In the last 15 minutes a node had a failure of its disk, its files, a backup, its state, its session as a front or a token issuer. `gannet doctor` and the status page give the details."
          action: "Look the code up in the manual's list of log codes, and read that line in the node's log."
      - alert: GannetVoterCount
        expr: max by (job, namespace) (nats_gannet_condition{condition="voter_count"}) > 0
        for: 30m
        labels:
          severity: warning
        annotations:
          summary: "Even or too few voters"
          description: "With fewer than three voters the cluster survives no failure. Four voters survive no more failures than three. `gannet doctor` and the status page give the details."
          action: "Run three or five nodes with JetStream."
      - alert: GannetFollowerLags
        expr: max by (job, namespace) (nats_gannet_condition{condition="follower_lags"}) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "A follower lags"
          description: "A follower lacks more than 1,023 committed entries, or one that is older than two seconds. It cannot take over as leader. Two seconds behind a majority, it is not ready and sends its clients to the others. `gannet doctor` and the status page give the details."
          action: "After a restart, wait until it has caught up. Otherwise check its disk, CPU and network."
      - alert: GannetRemoteLags
        expr: max by (job, namespace) (nats_gannet_condition{condition="remote_lags"}) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "The second site lags"
          description: "The remote node is not connected, or is more than ten seconds behind the main site. A failover would lose all changes of that time. `gannet doctor` and the status page give the details."
          action: "Check the remote node, its disk, and the bandwidth between the sites. After an outage, wait until it has caught up."
      - alert: GannetDiskSlow
        expr: max by (job, namespace) (nats_gannet_condition{condition="disk_slow"}) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "A disk is slow"
          description: "Syncs of the Raft log take longer than 100 ms, or one took over 2 s in the last five minutes. Every publish waits for a sync on a majority of the nodes, and ocis gives up after 5 s. `gannet doctor` and the status page give the details."
          action: "Check the volume's latency and what else uses it, or move the store to a faster disk. A single node can set `jetstream.deferred_sync`, and then loses its last writes in a power cut."
      - alert: GannetDiskFilling
        expr: max by (job, namespace) (nats_gannet_condition{condition="disk_filling"}) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "A disk is filling up"
          description: "Less than a tenth of the store's volume, and less than 10 GiB, is free (a quarter, on a volume below 1 GiB). By default publishes are refused at half of that. `gannet doctor` and the status page give the details."
          action: "Enlarge the volume, set limits on streams, or delete data."
      - alert: GannetClockWrong
        expr: max by (job, namespace) (nats_gannet_condition{condition="clock_wrong"}) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "A clock is wrong"
          description: "A node's clock differs by more than two seconds from that of most nodes. Messages get the majority's time, but certificates and credentials are checked by the node's own. `gannet doctor` and the status page give the details."
          action: "Check time synchronization (NTP) on that machine."
      - alert: GannetCertificateExpires
        expr: max by (job, namespace) (nats_gannet_condition{condition="certificate_expires"}) > 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "A certificate expires"
          description: "A TLS certificate has expired or expires within 14 days. Clients and peers reject an expired one. `gannet doctor` and the status page give the details."
          action: "Replace the certificate's files. The node loads them without a restart."
      - alert: GannetClusterPortOpen
        expr: max by (job, namespace) (nats_gannet_condition{condition="cluster_port_open"}) > 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "The cluster port is open"
          description: "The cluster port asks for neither a password nor a certificate. Anyone who reaches it can join the cluster and read all data. `gannet doctor` and the status page give the details."
          action: "Set a cluster user and password, or cluster TLS, on all nodes."
      - alert: GannetMixedVersions
        expr: max by (job, namespace) (nats_gannet_condition{condition="mixed_versions"}) > 0
        for: 1h
        labels:
          severity: warning
        annotations:
          summary: "Nodes run different versions"
          description: "An upgrade is under way or was not finished. New features stay off until all nodes support them. `gannet doctor` and the status page give the details."
          action: "Upgrade the remaining nodes, one at a time."
      - alert: GannetMixedLeases
        expr: max by (job, namespace) (nats_gannet_condition{condition="mixed_leases"}) > 0
        for: 1h
        labels:
          severity: warning
        annotations:
          summary: "Only some voters have read leases"
          description: "While a voter lacks the setting read_leases, the others may get no lease either, and read with a round trip. `gannet doctor` and the status page give the details."
          action: "Set `read_leases` on all nodes or on none, and restart them one at a time."
      - alert: GannetPoliciesDiffer
        expr: max by (job, namespace) (nats_gannet_condition{condition="policies_differ"}) > 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "A node has other policies"
          description: "The profile or the policies in a node's config are not in effect. Policies change only when a majority of the voters has the same ones. `gannet doctor` and the status page give the details."
          action: "Give all nodes the same `profile` and `policies`, and reload them. `gannet policy` shows those in effect."
      - alert: GannetLevelHeld
        expr: max by (job, namespace) (nats_gannet_condition{condition="level_held"}) > 0
        for: 1h
        labels:
          severity: warning
        annotations:
          summary: "The feature level is held"
          description: "The setting max_feature_level keeps the way back to an earlier version open. New features stay off. `gannet doctor` and the status page give the details."
          action: "When the new version has proved itself, run `gannet raise-level`."
      - alert: GannetBackupUnrestricted
        expr: max by (job, namespace) (nats_gannet_condition{condition="backup_unrestricted"}) > 0
        for: 1h
        labels:
          severity: warning
        annotations:
          summary: "Any system user can read all data"
          description: "The system account has several users, and each may make a backup or receive the data of another user's restore. `gannet doctor` and the status page give the details."
          action: "Name the users that may back up and restore in `backup_users`, on all nodes."
      - alert: GannetLeafPortExposed
        expr: max by (job, namespace) (nats_gannet_condition{condition="leaf_port_exposed"}) > 0
        for: 1h
        labels:
          severity: warning
        annotations:
          summary: "The leaf port is less protected than the client port"
          description: "A leaf node or a front needs no certificate, no TLS or no login where a client does. Its link can do all that a client can. `gannet doctor` and the status page give the details."
          action: "Give `leafnodes` the `tls` block of the client port, or users of its own in `leafnodes.authorization`."
      - alert: GannetUnencryptedData
        expr: max by (job, namespace) (nats_gannet_condition{condition="unencrypted_data"}) > 0
        for: 1h
        labels:
          severity: warning
        annotations:
          summary: "Unencrypted data is left"
          description: "Encryption at rest is on, but a node has no key or still holds data from before it had one. `gannet doctor` and the status page give the details."
          action: "Give each node a key, and wait until it has rewritten its data. Its jetstream/damaged-* and replaced-* directories are not rewritten: delete or move them."
      - alert: GannetKeyChanging
        expr: max by (job, namespace) (nats_gannet_condition{condition="key_changing"}) > 0
        for: 1h
        labels:
          severity: warning
        annotations:
          summary: "A change of key is unfinished"
          description: "A node's key was changed or removed, and some of its data is still encrypted with an earlier data key. `gannet doctor` and the status page give the details."
          action: "Wait until the node has rewritten its data. Its jetstream/damaged-* and replaced-* directories are not rewritten: delete or move them."
      - alert: GannetRewriteStalled
        expr: max by (job, namespace) (nats_gannet_condition{condition="rewrite_stalled"}) > 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "A rewrite stands still"
          description: "A node has made no progress for 20 seconds in removing erased messages from its disk, or in rewriting its data after a change of key. `gannet doctor` and the status page give the details."
          action: "Correct the cause of its last error. The rewrite continues by itself."
      - alert: GannetQuarantinedData
        expr: max by (job, namespace) (nats_gannet_condition{condition="quarantined_data"}) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "Quarantined data"
          description: "A node found corrupt data and moved it to jetstream/damaged-* in its store directory. `gannet doctor` and the status page give the details."
          action: "Find the cause in the node's log and check the disk. Delete the directory once the node is current."
      - alert: GannetReplacedData
        expr: max by (job, namespace) (nats_gannet_condition{condition="replaced_data"}) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "A replaced store is kept"
          description: "A node has joined a salvaged or failed-over cluster, or had an outdated volume. Its intact earlier store is in jetstream/replaced-*, and may hold the only copy of acknowledged messages. Gannet never deletes it. `gannet doctor` and the status page give the details."
          action: "Save it with `gannet backup --store DIR/jetstream/replaced-TIME --dir BACKUPS`, and get streams back with `gannet restore --as`. Then move the directory away."
      - alert: GannetServiceLost
        expr: max by (job, namespace) (nats_gannet_condition{condition="service_lost"}) > 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "A service has lost its last instance"
          description: "In the last 15 minutes, the last instance of a service was withdrawn from the registry of an ocis, and no other has registered since. `gannet doctor` and the status page give the details."
          action: "Start the service, or check the machine that it ran on."
      - alert: GannetCopyStalled
        expr: max by (job, namespace) (nats_gannet_condition{condition="copy_stalled"}) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "A mirror or source stands still"
          description: "A mirror or source has copied nothing for ten seconds, although messages wait or it has an error. `gannet doctor` and the status page give the details."
          action: "Correct the cause of its last error. Without an error, check the limits of the stream and the link to its origin."
      - alert: GannetCopySkipped
        expr: max by (job, namespace) (nats_gannet_condition{condition="copy_skipped"}) > 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "A mirror or source skipped messages"
          description: "In the last 15 minutes a mirror or source left out a message that is too large for its stream. `gannet doctor` and the status page give the details."
          action: "Raise the stream's max_msg_size or max_bytes. To get the skipped messages, copy the origin into a new stream while it has them."
      - alert: GannetConsumerBlocked
        expr: max by (job, namespace) (nats_gannet_condition{condition="consumer_blocked"}) > 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "A consumer is blocked"
          description: "The consumer has max_ack_pending unacknowledged messages and has acknowledged none for three seconds, so it receives no new ones. `gannet doctor` and the status page give the details."
          action: "Check why the application does not acknowledge. If it is only slow, raise max_ack_pending."
      - alert: GannetConsumerRepeats
        expr: max by (job, namespace) (nats_gannet_condition{condition="consumer_repeats"}) > 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "A consumer repeats messages"
          description: "One of the consumer's unacknowledged messages has been delivered ten times or more. `gannet doctor` and the status page give the details."
          action: "Check why the application does not acknowledge it. If it is only slow, raise ack_wait. To set such messages aside, use max_deliver and gannet.dead_letter."
      - alert: GannetConsumerGaveUp
        expr: max by (job, namespace) (nats_gannet_condition{condition="consumer_gave_up"}) > 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "A consumer gave up messages"
          description: "In the last 15 minutes a message reached the consumer's max_deliver without an ack. The consumer has no dead-letter subject, so the application will not get it again. `gannet doctor` and the status page give the details."
          action: "Check why the application does not acknowledge. Raise max_deliver to deliver those messages again, or set gannet.dead_letter."
      - alert: GannetConsumerUnattended
        expr: max by (job, namespace) (nats_gannet_condition{condition="consumer_unattended"}) > 0
        for: 30m
        labels:
          severity: warning
        annotations:
          summary: "A consumer has no subscriber"
          description: "New or unacknowledged messages are due for the consumer, but no client subscribes to it or has pulled from it for ten seconds. `gannet doctor` and the status page give the details."
          action: "Start the application, or delete the consumer if it is no longer used."
      - alert: GannetConsumerStalled
        expr: max by (job, namespace) (nats_gannet_condition{condition="consumer_stalled"}) > 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "A consumer stands still"
          description: "Messages wait for the consumer and a client is connected to it, but for ten seconds it has had no first delivery and no ack. `gannet doctor` and the status page give the details."
          action: "Check that the application reads its messages and answers flow control, and that a pinned client still pulls."
      - alert: GannetDeadLettersWaiting
        expr: max by (job, namespace) (nats_gannet_condition{condition="dead_letters_waiting"}) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "Dead letters are waiting"
          description: "No stream takes a consumer's dead letters. They stay in their own stream, and move as soon as one does. `gannet doctor` and the status page give the details."
          action: "Create a stream for the consumer's gannet.dead_letter subject, or raise the limits of that stream."
      - alert: GannetStreamUnlimited
        expr: max by (job, namespace) (nats_gannet_condition{condition="stream_unlimited"}) > 0
        for: 1h
        labels:
          severity: warning
        annotations:
          summary: "A stream grows without a limit"
          description: "The stream has no limit on age, size or messages, and holds over 10,000 messages or 100 MiB. It grows until the disk is full. ocis creates main-queue like this. `gannet doctor` and the status page give the details."
          action: "Set a limit with a policy, such as `{ stream: main-queue, set { max_age: 720h } }`. Unlike one from `nats stream edit`, it stays when the application updates the stream."
      - alert: GannetNoRecentBackup
        expr: max by (job, namespace) (nats_gannet_condition{condition="no_recent_backup"}) > 0
        for: 1h
        labels:
          severity: warning
        annotations:
          summary: "No recent backup"
          description: "No backup of the whole cluster has completed in the last seven days, or backups that came regularly are half a period late. Replication does not protect against deletion by mistake. `gannet doctor` and the status page give the details."
          action: "Run `gannet backup` on a schedule. If it has one, read the output of its last run; its login may have failed."
      - alert: GannetBackupStalled
        expr: max by (job, namespace) (nats_gannet_condition{condition="backup_stalled"}) > 0
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: "A backup stands still"
          description: "`gannet backup` has a checkpoint open on a node, and has read nothing for 20 seconds. The node serves no other backup meanwhile, and drops this one after five minutes. `gannet doctor` and the status page give the details."
          action: "Check the tool's process and the disk of its folder, then the node's disk and the quorum."
      - alert: GannetBackupLags
        expr: max by (job, namespace) (nats_gannet_condition{condition="backup_lags"}) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "The following backup is behind"
          description: "`gannet backup --follow` has stopped or is over a minute behind, so the latest changes cannot be restored. The warning ends after a day. `gannet doctor` and the status page give the details."
          action: "Check that it runs, its output, and the free space of its folder."
