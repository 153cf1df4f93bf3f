/* logger_codes.h - the stable code at the end of each warning and error.
 *
 * A row gives the code's word, what the event means, and what an operator should do. The manual's
 * page of log codes is generated from the rows. A word that was released never changes.
 * Codes that only one folder uses are rows of that folder's own *_codes.h. */
#pragma once

struct logger_code {
    const char *word;
    const char *wider; /* An older code that also covers this event and follows it; or NULL. */
};

/* Defines LOG_<name>. The two texts are for the manual; the program doesn't carry them. */
#define LOGGER_CODE(name, word, meaning, action) LOGGER_CODE_UNDER(name, word, 0, meaning, action)
#define LOGGER_CODE_UNDER(name, word, wider, meaning, action)                                      \
    static const struct logger_code LOG_##name[] __attribute__((unused)) = {{word, wider}}

/* clang-format off */
LOGGER_CODE(CORRUPT, "LOG-CORRUPT",
    "Data on this node's disk failed a checksum or could not be decoded. Without a second code it is the Raft log or the node's own records. No corrupt data was served.",
    "A cluster member repairs itself from its peers; check the disk. On a single node, restore a backup or run `gannet salvage`.");
LOGGER_CODE_UNDER(STORE_CORRUPT, "STORE-CORRUPT", "LOG-CORRUPT",
    "Stored messages or state in RocksDB failed a checksum or could not be decoded. No corrupt data was served.",
    "A cluster member repairs itself from its peers; check the disk. On a single node, restore a backup or run `gannet salvage`.");
LOGGER_CODE(STORE_KEY, "STORE-KEY",
    "The data is encrypted, and the key is wrong or missing, or the key files are lost. Nothing was changed, and the data is not corrupt.",
    "Give the key that the node last ran with, as `key` or as `prev_key`. Without it, empty the store folder: a cluster member then refills from its peers.");
LOGGER_CODE(DIFFERS, "STATE-DIFFERS",
    "Nodes that applied the same log entries have different states.",
    "A node in the minority fetches the majority's state by itself. Without a majority, back up every node and empty the stores of those that are wrong. Report it as a bug.");
LOGGER_CODE(DISK, "DISK-FAILED",
    "A read, write or sync failed or hangs. The other nodes continue without this one.",
    "Check the volume, its mount and the process's limits; the line names the cause.");
LOGGER_CODE(DISK_FULL, "DISK-FULL",
    "The disk is nearly full. Publishes are refused until there is free space.",
    "Grow the volume, purge streams or lower their limits.");
LOGGER_CODE(PEER, "PEER-REFUSED",
    "A handshake or message of another node was refused.",
    "Compare the cluster name, credentials, certificates and versions of both nodes.");
LOGGER_CODE(PEER_LOST, "PEER-LOST",
    "The connection to another node was lost.",
    "Expected during a restart. Otherwise check that node and the network.");
LOGGER_CODE(NO_QUORUM, "NO-QUORUM",
    "This node cannot reach a majority of the voters, so JetStream requests wait. At the first start, the nodes wait for each other or for `cluster.expected_nodes`.",
    "Start the missing nodes or repair the network. At the first start, also check the routes and that setting.");
LOGGER_CODE(CLUSTER_AUTH, "CLUSTER-NO-AUTH",
    "The cluster port has no authentication: any process that reaches it can join.",
    "Set `cluster.authorization`, or `cluster.tls` with certificates.");
LOGGER_CODE(TOO_FAST, "TOO-FAST",
    "Clients publish faster than a majority can store. Messages were refused; no acknowledged message was lost.",
    "Let publishers wait for acks, or use faster disks.");
LOGGER_CODE(CLIENT_SLOW, "SLOW-CONSUMER",
    "A client read too slowly and was disconnected.",
    "Fix the client, or raise `max_pending` and `write_deadline`.");
LOGGER_CODE(CLIENT_ERROR, "CLIENT-ERROR",
    "A client broke the protocol, failed to log in or lacked a permission.",
    "Check the client at the address that the line names.");
LOGGER_CODE(CLIENTS_MOVED, "CLIENTS-MOVED",
    "This node cannot serve its clients and disconnects them, so that they reconnect to another node.",
    "Remove the cause that the line names; the node then accepts clients again.");
LOGGER_CODE(CONFIG, "CONFIG",
    "A setting has no effect here, or is unsafe.",
    "Change or remove the setting that the line names.");
LOGGER_CODE(CERT_EXPIRY, "CERT-EXPIRY",
    "A TLS certificate of this node has expired or expires soon.",
    "Replace its files; the node picks them up without a restart.");
LOGGER_CODE(CERT_RELOAD, "CERT-RELOAD",
    "Changed TLS files cannot be used. The previous certificate stays in use.",
    "Check that certificate and key are complete and belong together.");
LOGGER_CODE(MEMBER, "NOT-A-MEMBER",
    "A node is not a member of this cluster.",
    "If you removed the node, stop it. Otherwise follow the line's advice, or empty its store folder so that it joins again.");
LOGGER_CODE(CLOCK, "CLOCK",
    "This node's clock differs from that of the majority.",
    "Synchronise the clocks, for example with NTP.");
LOGGER_CODE(LEVEL, "FEATURE-LEVEL",
    "A node's version is too old for the data that its cluster has stored.",
    "Upgrade that node.");
LOGGER_CODE(STALL, "LOOP-STALL",
    "One iteration of the event loop took too long, and all clients of this node waited.",
    "Check for CPU throttling or swapping. If there is none, report it as a bug.");
LOGGER_CODE(CONSUMER_STUCK, "CONSUMER-STUCK",
    "A consumer had messages and a waiting client but no delivery in progress. The node restarted its delivery.",
    "No message is lost. Report it as a bug.");
LOGGER_CODE(LISTEN, "LISTEN-FAILED",
    "A port could not be opened.",
    "Stop the process that has the port, or choose another port.");
LOGGER_CODE(FILE_FAILED, "FILE-FAILED",
    "A file or folder could not be created, written or deleted.",
    "Check the path, its owner and the free space.");
LOGGER_CODE(START, "START-FAILED",
    "The node cannot start or continue as configured, and exits with status 1, or with 75 if its store folder was not written by Gannet.",
    "Correct what this line and those before it name.");
LOGGER_CODE(BUG, "INTERNAL-ERROR",
    "An internal check failed, and the node exits with status 70.",
    "Restart the node and report the line with the stack trace that follows it.");
LOGGER_CODE(MEMORY, "OUT-OF-MEMORY",
    "The node could not get memory or a thread, and exits with status 71.",
    "Raise the limits of the process or container.");
LOGGER_CODE(RAFT_STOPPED, "RAFT-STOPPED",
    "Raft cannot continue safely on this node, which exits with status 76.",
    "Keep a copy of the store folder and follow the line's advice.");
LOGGER_CODE(FENCED, "NAME-IN-USE",
    "A node with a newer store has this node's name, and this node exits with status 77.",
    "Give every node its own `server_name`.");
/* clang-format on */
