/* conf_keys.c - the table of config keys. Each key is enforced (KEY, SECTION, LIST, CUSTOM,
 * PARSED, PART), has no effect and is named in the log (ACCEPTED, UNSERVED), or is refused
 * (REFUSED, and any key that has no row). A key that restricts access must never be ACCEPTED.
 *
 * Write one row a line. The comment at its end is the key's text in deploy/docs/config-keys.md,
 * which tests/docs/key_table.py generates. config_keys_test.py demands a test for each key. */
#include "cmd/conf/conf_keys.h"

#include <string.h>
#include <strings.h>

#include "cmd/conf/conf_leaf.h"
#include "cmd/conf/conf_parse.h"
#include "cmd/conf/conf_text.h"
#include "store/base/levels.h"
#include "store/base/limits.h"

#define S(n) ((int64_t)(n) * (int64_t)NS_PER_S)
#define YEAR S(365 * 86400)

/* clang-format off */
/* Where a value goes. IN names a field of the section's struct in conf.h, which conf_apply.c must
 * translate. The others name a field of a component's options, which gets the value as it is. */
#define IN(s, m) offsetof(struct s, m)
#define OWNED(by, s, m) .owner = (by), .option_at = offsetof(struct s, m), .option_bytes = sizeof(((struct s *)0)->m)
#define NODE(m) IN(conf, node.m), OWNED(CONF_OF_NODE, node_options, m)
#define BROKER(m) NODE(broker.m)
#define ENGINE(m) NODE(broker.engine.m)
#define CLUSTER(m) NODE(cluster.m)
#define ACCOUNT(section, m) IN(conf_account, options.m) - IN(conf_account, section), OWNED(CONF_OF_ACCOUNT, account, m)

#define KEY(in, key, as, field, first, low, high, reload) \
    {in, key, CONF_T_##as, .initial = (first), .min = (low), .max = (high), .effect = CONF_##reload, .offset = field}
#define SECTION(in, key, field, inner, reload) {in, key, CONF_T_SECTION, .note = (inner), .effect = CONF_##reload, .offset = field}
#define LIST(in, key, s, items, count, inner, reload) \
    {in, key, CONF_T_LIST, .note = (inner), .effect = CONF_##reload, .offset = IN(s, items), .count_at = IN(s, count), .item_bytes = sizeof *((struct s *)0)->items}
#define CUSTOM(in, key, field, by, reload) {in, key, CONF_T_CUSTOM, .parse = (by), .effect = CONF_##reload, .offset = field}
/* A value of a plain type that has further spellings. */
#define PARSED(in, key, as, field, by, reload) {in, key, CONF_T_##as, .parse = (by), .effect = CONF_##reload, .offset = field}
/* A key of nats-server without effect; one that can't be ignored. */
#define ACCEPTED(in, key, why) {in, key, CONF_T_NONE, .effect = CONF_ACCEPTED, .note = (why)}
#define REFUSED(in, key, why) {in, key, CONF_T_NONE, .effect = CONF_REFUSED, .note = (why)}
/* In a block that is refused as a whole: what stands there needs not be understood. */
#define UNSERVED(in, key) {in, key, CONF_T_NONE, .effect = CONF_LIVE}
/* A member of a map that is read by the parser of the enclosing key. */
#define PART(in, key) UNSERVED(in, key)
/* clang-format on */

#define NO_PROXY "trusted proxies are not supported; remove it"
#define IN_RAFT "every acknowledged write is synced on a majority; there is nothing to tune"

/* clang-format off */
const struct conf_key conf_keys[] = {
    /* section  names                              type    field                                   initial     min max                          effect */
    KEY("", "listen",                              LISTEN, IN(conf, listen),                       NULL,       0, 0,                            RESTART), /* `host:port` for clients */
    KEY("", "host|net|addr",                       TEXT,   IN(conf, listen.host),                  "0.0.0.0",  0, 0,                            RESTART), /* address for clients; the default for the other ports */
    KEY("", "port",                                INT,    IN(conf, listen.port),                  NULL,       -1, UINT16_MAX,                  RESTART), /* port for clients, 4222 by default; -1 is any free port */
    KEY("", "client_advertise",                    TEXT,   IN(conf, listen.advertise),             NULL,       0, 0,                            LIVE), /* address that clients are told for this node */
    KEY("", "server_name",                         TEXT,   BROKER(server_name),                    NULL,       0, 0,                            RESTART), /* the node's name, unique in its cluster */
    KEY("", "server_tags",                         TEXTS,  IN(conf, server_tags),                  NULL,       0, 0,                            LIVE), /* tags shown in monitoring */
    KEY("", "server_metadata",                     NODE,   IN(conf, server_metadata),              NULL,       0, 0,                            LIVE), /* a map of strings shown in monitoring */
    KEY("", "debug",                               BOOL,   IN(conf, logger.debug),                 "false",    0, 0,                            LIVE), /* debug lines in the log */
    KEY("", "trace",                               BOOL,   IN(conf, logger.trace),                 "false",    0, 0,                            LIVE), /* each client operation in the log, without payloads */
    KEY("", "logtime",                             BOOL,   IN(conf, logger.time),                  "true",     0, 0,                            LIVE), /* a time on each log line */
    KEY("", "logtime_utc",                         BOOL,   IN(conf, logger.time_utc),              "false",    0, 0,                            LIVE), /* that time in UTC */
    KEY("", "log_file|logfile",                    TEXT,   IN(conf, logger.file),                  NULL,       0, 0,                            LIVE), /* log to this file instead of stderr */
    KEY("", "logfile_size_limit|log_size_limit",   INT,    IN(conf, log_bytes_max),                "0",        -1, INT64_MAX,                   LIVE), /* rotate the log file at this size; 0 or -1: no rotation */
    KEY("", "logfile_max_num|log_max_num",         INT,    IN(conf, log_files_max),                "0",        -1, 100000,                      LIVE), /* log files that are kept; 0 or -1: all */
    KEY("", "pid_file|pidfile",                    TEXT,   IN(conf, pid_file),                     NULL,       0, 0,                            LIVE), /* file for the process id */
    KEY("", "ports_file_dir",                      TEXT,   IN(conf, ports_file_dir),               NULL,       0, 0,                            LIVE), /* directory for a file that lists the ports */
    KEY("", "http",                                LISTEN, IN(conf, http),                         NULL,       0, 0,                            RESTART), /* `host:port` for monitoring */
    KEY("", "http_port|monitor_port",              INT,    IN(conf, http.port),                    NULL,       -1, UINT16_MAX,                  RESTART), /* port for monitoring */
    KEY("", "https",                               LISTEN, IN(conf, https),                        NULL,       0, 0,                            RESTART), /* `host:port` for monitoring, with the certificate of `tls` */
    KEY("", "https_port",                          INT,    IN(conf, https.port),                   NULL,       -1, UINT16_MAX,                  RESTART), /* port for the same */
    KEY("", "http_base_path",                      TEXT,   IN(conf, http_base_path),               "/",        0, 0,                            RESTART), /* prefix of the monitoring paths */
    KEY("", "max_control_line",                    INT,    BROKER(max_control_line),               "4096",     1, LIMIT_CONTROL_LINE_BYTES,     LIVE), /* bytes of one protocol line; 0: the default */
    KEY("", "max_connect_line",                    INT,    BROKER(max_connect_line),               "0",        0, LIMIT_CONTROL_LINE_BYTES,     LIVE), /* bytes of a CONNECT line; 0: `max_control_line`, or 64 KiB with an operator or token issuers */
    KEY("", "max_payload",                         INT,    BROKER(max_payload),                    "1048576",  1, LIMIT_PAYLOAD_BYTES,          LIVE), /* bytes of one message; 0: the default */
    KEY("", "max_pending",                         INT,    BROKER(max_pending),                    "67108864", 1, GIB(16),                      LIVE), /* unsent bytes at which a client is closed; 0: the default */
    KEY("", "max_connections|max_conn",            INT,    IN(conf, max_connections),              "65536",    -1, UINT32_MAX,                  LIVE), /* clients of this node; 0 or -1 admits no client */
    KEY("", "max_subscriptions|max_subs",          INT,    IN(conf, max_subscriptions),            "0",        -1, UINT32_MAX,                  LIVE), /* subscriptions of one connection; 0 or -1: no limit */
    KEY("", "max_sub_tokens|max_subscription_tokens", INT, BROKER(max_sub_tokens),                 "0",        0, UINT8_MAX,                    LIVE), /* tokens in a subscription's subject; 0: no limit */
    KEY("", "max_closed_clients",                  INT,    BROKER(max_closed_clients),             "10000",    0, 1000000,                      LATER), /* closed connections that `/connz` remembers; 0: the default */
    KEY("", "ping_interval",                       NS,     BROKER(ping_interval_ns),               "2m",       1000000, YEAR,                   LIVE), /* time between pings to each client */
    KEY("", "ping_max",                            INT,    BROKER(ping_max),                       "2",        1, 1000,                         LIVE), /* unanswered pings before a client is closed */
    KEY("", "write_deadline",                      NS,     BROKER(write_deadline_ns),              "10s",      1000000, YEAR,                   LIVE), /* time that a client may accept no bytes */
    KEY("", "lame_duck_duration",                  NS,     BROKER(lame_duck_duration_ns),          "2m",       S(30), YEAR,                     LIVE), /* time within which lame duck mode closes all clients */
    KEY("", "lame_duck_grace_period",              NS,     BROKER(lame_duck_grace_ns),             "10s",      0, YEAR,                         LIVE), /* time before it closes the first one */
    KEY("", "store_dir|storedir",                  TEXT,   IN(conf, store_dir),                    NULL,       0, 0,                            RESTART), /* like `jetstream.store_dir`, which wins */
    KEY("", "max_feature_level",                   INT,    BROKER(held_level),                     NULL,       LEVEL_OLDEST_RELEASE, 255,       RESTART), /* [holds the feature level](upgrading.md#trying-a-version), so that nodes can go back; also `GANNET_MAX_FEATURE_LEVEL` */
    KEY("", "no_auth_user",                        TEXT,   IN(conf, no_auth_user),                 NULL,       0, 0,                            LIVE), /* the user of clients without credentials */
    KEY("", "backup_users",                        TEXTS,  IN(conf, backup_users),                 NULL,       0, 0,                            LIVE), /* the users of the system account, by name or public key, that may [back up and restore](backup.md#who-may-back-up); by default all */
    KEY("", "system_account|system",               TEXT,   IN(conf, system_account),               NULL,       0, 0,                            RESTART), /* the account that may monitor and manage the cluster; `$SYS` by default */
    KEY("", "no_system_account|no_system|no_sys_acc",        BOOL,   IN(conf, no_system_account),            "false",    0, 0,                            RESTART), /* there is no system account, and accounts cannot request CONNZ or STATZ */
    KEY("", "allow_non_tls",                       BOOL,   BROKER(allow_non_tls),                  "false",    0, 0,                            LIVE), /* plain clients on the TLS port */
    KEY("", "mappings|maps",                       NODE,   IN(conf, mappings),                     NULL,       0, 0,                            LIVE), /* subject mappings of the global account (`mapping`) */
    KEY("", "profile",                             NODE,   IN(conf, profile),                      NULL,       0, 0,                            LIVE), /* `ocis`: the built-in [policies](policies.md#the-profile-for-ocis) for ocis and OpenCloud */
    KEY("", "policies",                            NODE,   IN(conf, policies),                     NULL,       0, 0,                            LIVE), /* [rules](policies.md) that set limits and timeouts of streams and consumers */
    KEY("", "operator|operators|roots|root|root_operators|root_operator",      TEXTS,  IN(conf, operators),                    NULL,       0, 0,                            RESTART), /* operator JWTs, or files with them; clients then need a user JWT */
    KEY("", "trusted|trusted_keys",                TEXTS,  IN(conf, trusted_keys),                 NULL,       0, 0,                            RESTART), /* operators' public keys, instead of their JWTs */
    KEY("", "resolver|account_resolver|accounts_resolver", NODE, IN(conf, resolver),               NULL,       0, 0,                            RESTART), /* `MEMORY` or a block; a URL is refused */
    KEY("", "resolver_preload",                    NODE,   IN(conf, resolver_preload),             NULL,       0, 0,                            LIVE), /* account JWTs by public key */
    KEY("", "resolver_pinned_accounts",            TEXTS,  IN(conf, pinned_accounts),              NULL,       0, 0,                            LIVE), /* only users of these accounts and of the system account may log in */
    KEY("", "default_sentinel",                    TEXT,   BROKER(default_jwt),                    NULL,       0, 0,                            LIVE), /* a bearer JWT for clients that send none */
    SECTION("", "tls",                             IN(conf, tls),                                  "tls",                                       LIVE),
    SECTION("", "authorization",                   IN(conf, authorization),                        "authorization",                             LIVE),
    SECTION("", "cluster",                         IN(conf, cluster),                              "cluster",                                   RESTART),
    SECTION("", "websocket|ws",                    IN(conf, websocket),                            "websocket",                                 RESTART),
    SECTION("", "mqtt",                            IN(conf, mqtt),                                 "mqtt",                                      RESTART),
    SECTION("", "leafnodes|leaf",                  IN(conf, leaf),                                 "leafnodes",                                 RESTART),
    SECTION("", "gateway",                         IN(conf, gateway),                              "gateway",                                   RESTART),
    CUSTOM("", "accounts",                         0,                                              conf_parse_accounts,                         LIVE), /* accounts by name (`account`) */
    CUSTOM("", "jetstream",                        IN(conf, jetstream),                            conf_parse_jetstream,                        RESTART), /* `enabled`, `disabled` or a block */
    ACCEPTED("", "trace_verbose",                  "trace lines are the same either way"),
    ACCEPTED("", "trace_headers",                  "headers are traced like payloads, as a size"),
    ACCEPTED("", "max_traced_msg_len",             "payloads are never written to the log"),
    ACCEPTED("", "syslog",                         "lines go to stderr or log_file"),
    ACCEPTED("", "remote_syslog",                  "lines go to stderr or log_file"),
    ACCEPTED("", "prof_port|prof_block_rate",      "there is no profiling port; use perf"),
    ACCEPTED("", "write_timeout",                  "a client that is behind its write_deadline is closed"),
    KEY("", "no_header_support|no_header",         BOOL,   BROKER(no_headers),                     "false",    0, 0,                            RESTART), /* clients can neither send nor receive headers */
    ACCEPTED("", "connect_error_reports",          "repeated lines are counted, not written"),
    ACCEPTED("", "reconnect_error_reports",        "repeated lines are counted, not written"),
    CUSTOM("", "allowed_algorithms",               0, conf_parse_algorithms, LIVE), /* must include `ed25519`; Gannet has no other signatures */
    ACCEPTED("", "ocsp",                           "certificates are served without a stapled answer"),
    ACCEPTED("", "ocsp_cache",                     "certificates are served without a stapled answer"),
    KEY("", "default_js_domain",                   NODE,   IN(conf, default_js_domain),            NULL,       0, 0,                            LIVE), /* for each account without JetStream, the domain behind a leaf link that serves it */
    ACCEPTED("", "no_sublist_cache|disable_sublist_cache", "the subject cache is bounded"),
    ACCEPTED("", "no_fast_producer_stall",         "a fast producer is slowed by its own socket"),
    KEY("", "feature_flags",                       NODE,   IN(conf, feature_flags),                NULL,       0, 0,                            LATER), /* see `feature_flags`; unknown flags are named in the log */
    ACCEPTED("", "resolver_tls",                   "there is no resolver that fetches from a URL"),
    ACCEPTED("", "proxies",                        "connections from proxies are treated as any other"),
    KEY("", "proxy_protocol",                      BOOL,   BROKER(proxy_protocol),                 "false",    0, 0,                            LIVE), /* a client connection may begin with a PROXY header, version 1 or 2, which names its address */
    KEY("", "proxy_protocol_from",                 TEXTS,  IN(conf, proxies),                      NULL,       0, 0,                            LIVE), /* the networks that may send such a header; all by default */
    KEY("", "log_logins",                          BOOL,   BROKER(log_logins),                     "false",    0, 0,                            LIVE), /* a log line for each accepted or refused login */
    PART("feature_flags", "js_ack_fc_v2"), /* ack subjects name the domain and the account */
    ACCEPTED("feature_flags", "js_api_reply_v2|js_raft_delete_range|js_snapshot_sources", "it switches internals of nats-server"),
    PART("resolver", "type"), /* `full`, `cache` or `MEMORY` */
    PART("resolver", "dir"), /* `full`: its `.jwt` files are read like `resolver_preload`; nothing is written there */
    PART("resolver", "allow_delete"), /* `full`: the operator may delete accounts */
    PART("resolver", "limit"), /* `full`: a push of a further account is refused beyond this number */
    PART("resolver", "interval"), /* `full`: how often a node without JetStream looks each account up again; 2 m by default */
    PART("resolver", "ttl"), /* `cache`: the same */
    PART("resolver", "timeout"), /* how long a login waits for the newest JWTs; 1 s by default */
    ACCEPTED("resolver", "hard_delete",            "a deleted JWT is never kept"),

    KEY("jetstream", "enabled|enable",             BOOL,   IN(conf_jetstream, enabled),            "false",    0, 0,                            RESTART), /* true if the block is there */
    KEY("jetstream", "store_dir|storedir|store",   TEXT,   IN(conf_jetstream, store_dir),          NULL,       0, 0,                            RESTART), /* directory of the data */
    KEY("jetstream", "max_memory_store|max_mem|max_mem_store|max_memory", SIZE, IN(conf_jetstream, max_memory), "-1", -1, INT64_MAX,             LIVE), /* bytes of all memory streams; 0 forbids them; -1: no limit */
    KEY("jetstream", "max_file_store|max_file",    SIZE,   IN(conf_jetstream, max_storage),        "-1",       -1, INT64_MAX,                   LIVE), /* bytes of all file streams; 0 forbids them; -1: no limit */
    KEY("jetstream", "disk_reserve",               SIZE,   NODE(disk_reserve),                     "-1",       -1, INT64_MAX,                   RESTART), /* free bytes below which publishes are refused; -1: automatic */
    KEY("jetstream", "scrub_rate",                 SIZE,   NODE(scrub_rate),                       "-1",       -1, INT64_MAX,                   RESTART), /* bytes a second that are verified in the background; 0 turns that off; -1: automatic */
    KEY("jetstream", "raft_log_max",               SIZE,   NODE(log_bytes_max),                    "0",        0, INT64_MAX,                    RESTART), /* bytes of Raft log that are kept; 0: automatic */
    KEY("jetstream", "memory_budget",              SIZE,   IN(conf_jetstream, memory_budget),      NULL,       MIB(16), INT64_MAX,              RESTART), /* bytes for caches and indexes; by default an eighth of the memory, at most 512 MB */
    KEY("jetstream", "voter_wait",                 NS,     NODE(voter_wait_ns),                    "15s",      0, S(3600),                      RESTART), /* after all nodes were down, how long a majority waits for the missing voters before it elects a leader */
    KEY("jetstream", "count_outages",              BOOL,   NODE(count_outages),                    "false",    0, 0,                            RESTART), /* time without a leader counts for `max_age`, TTLs, duplicate windows and redelivery, as in nats-server */
    KEY("jetstream", "safe_mode",                  BOOL,   ENGINE(safe),                           "false",    0, 0,                            RESTART), /* as `--safe`: no deliveries, copies, schedules or expiry */
    KEY("jetstream", "read_leases",                BOOL,   BROKER(read_leases),                    "false",    0, 0,                            RESTART), /* voters answer reads without a round trip; needs clocks whose rates differ by at most 10 % */
    KEY("jetstream", "front_silence",              NS,     ENGINE(front_silence_ns),               "2s",       S(2), S(3600),                   RESTART), /* a front that no node has heard for so long counts as lost with its machine (lost-instances.md) */
    KEY("jetstream", "deferred_sync",              NS,     NODE(deferred_sync_ns),                 "0",        0, S(3600),                      RESTART), /* a single node acknowledges writes before it syncs them, and syncs after this time; a power cut loses them. 0: it syncs first */
    KEY("jetstream", "domain",                     TEXT,   BROKER(domain),                         NULL,       0, 0,                            RESTART), /* the JetStream domain */
    KEY("jetstream", "strict",                     BOOL,   IN(conf_jetstream, strict),             "true",     0, 0,                            RESTART), /* refuse unknown members in stream and consumer configs */
    SECTION("jetstream", "limits",                 IN(conf_jetstream, limits_given),               "jetstream.limits",                          RESTART),
    ACCEPTED("jetstream", "sync_interval|sync|sync_always", "a write is synced before it is acknowledged, unless a single node sets deferred_sync"),
    ACCEPTED("jetstream", "unique_tag",            "every voter holds every stream"),
    ACCEPTED("jetstream", "extension_hint",        "a leaf link never extends a JetStream domain"),
    ACCEPTED("jetstream", "max_outstanding_catchup", IN_RAFT),
    ACCEPTED("jetstream", "max_buffered_size",     IN_RAFT),
    ACCEPTED("jetstream", "max_buffered_msgs",     IN_RAFT),
    ACCEPTED("jetstream", "request_queue_limit",   "requests wait in a queue bounded by memory"),
    ACCEPTED("jetstream", "info_queue_limit",      "requests wait in a queue bounded by memory"),
    ACCEPTED("jetstream", "meta_compact|meta_compact_size|meta_compact_sync", IN_RAFT),
    ACCEPTED("jetstream", "max_concurrent_io",     "reads and writes have threads of their own"),
    KEY("jetstream", "key|ek|encryption_key",      TEXT,   NODE(secrets.key),                      NULL,       0, 0,                            RESTART), /* encrypts the store; see [encryption.md](encryption.md) */
    KEY("jetstream", "key_file",                   TEXT,   IN(conf_jetstream, key_file),           NULL,       0, 0,                            RESTART), /* a file that holds `key` */
    KEY("jetstream", "prev_key|prev_ek|prev_encryption_key", TEXT, NODE(secrets.prev_key),         NULL,       0, 0,                            RESTART), /* the key before a change; without `key` it switches encryption off */
    KEY("jetstream", "prev_key_file",              TEXT,   IN(conf_jetstream, prev_key_file),      NULL,       0, 0,                            RESTART), /* a file that holds `prev_key` */
    KEY("jetstream", "cipher",                     TEXT,   IN(conf_jetstream, cipher),             NULL,       0, 0,                            LIVE), /* `aes`, `chacha` or `chachapoly`; Gannet uses AES-256 for all three */
    REFUSED("jetstream", "tpm",                    "a TPM is not supported; use key or key_file"),
    KEY("jetstream.limits", "max_ack_pending",     INT,    ENGINE(limits.ack_pending),             "0",        -1, INT32_MAX,                   RESTART), /* highest `max_ack_pending` of a consumer; 0 or -1: no limit */
    ACCEPTED("jetstream.limits", "max_ha_assets",  "every voter holds every stream and consumer"),
    KEY("jetstream.limits", "max_request_batch",   INT,    ENGINE(limits.request_batch),           "0",        -1, INT32_MAX,                   RESTART), /* largest batch of a pull request; 0 or -1: no limit */
    KEY("jetstream.limits", "duplicate_window",    NS,     ENGINE(limits.duplicates_ns),            "0",       0, YEAR,                         RESTART), /* longest duplicate window of a stream; 0: no limit */
    KEY("jetstream.limits", "default_max_consumers", INT,    ENGINE(limits.default_consumers),          "0",        -1, INT32_MAX,                   RESTART), /* consumers of a stream, if neither it nor its account has a limit; 0 or -1: no limit */
    ACCEPTED("jetstream.limits", "batch",          "batches are bounded by memory"),

    KEY("cluster", "name",                         TEXT,   IN(conf_cluster, name),                 NULL,       0, 0,                            RESTART), /* the cluster's name, the same on all nodes */
    CUSTOM("cluster", "listen",                    0,                                              conf_parse_cluster_listen,                   RESTART), /* `host:port` for other nodes */
    KEY("cluster", "host|net",                     TEXT,   IN(conf_cluster, listen.host),          NULL,       0, 0,                            RESTART), /* address for other nodes */
    KEY("cluster", "port",                         INT,    IN(conf_cluster, listen.port),          NULL,       -1, UINT16_MAX,                  RESTART), /* port for other nodes */
    KEY("cluster", "advertise|cluster_advertise",  TEXT,   IN(conf_cluster, listen.advertise),     NULL,       0, 0,                            LATER), /* address that other nodes are told to dial */
    KEY("cluster", "no_advertise",                 BOOL,   IN(conf_cluster, listen.no_advertise),  "false",    0, 0,                            LIVE), /* clients are not told the nodes' addresses */
    ACCEPTED("cluster", "connect_retries",         "nodes dial each other until they succeed"),
    ACCEPTED("cluster", "connect_backoff",         "nodes dial each other at a steady pace"),
    SECTION("cluster", "authorization",            IN(conf_cluster, authorization),                "cluster.authorization",                     LIVE),
    SECTION("cluster", "tls",                      IN(conf_cluster, tls),                          "cluster.tls",                               RESTART),
    CUSTOM("cluster", "routes",                    0,                                              conf_parse_routes,                           LIVE), /* URLs of other nodes, with the user and password to present; without a host, 127.0.0.1 */
    KEY("cluster", "expected_nodes",               INT,    CLUSTER(expected_nodes),                "0",        0, 32,                           LIVE), /* the number of nodes with JetStream that the [first start](members.md#the-first-start) waits for; 0: as the routes say */
    KEY("cluster", "remote",                       BOOL,   CLUSTER(remote),                        "false",    0, 0,                            RESTART), /* this node is at a [second site](second-site.md): it has all data, but no vote and no clients */
    ACCEPTED("cluster", "pool_size",               "two connections join each pair of nodes"),
    ACCEPTED("cluster", "accounts",                "accounts have no routes of their own"),
    ACCEPTED("cluster", "compression",             "links are not compressed"),
    ACCEPTED("cluster", "ping_interval|ping_max|write_deadline|write_timeout", "links ping every second and close after three silent ones"),
    CUSTOM("cluster", "permissions",               IN(conf_cluster, permissions),                  conf_parse_permissions,                      LIVE), /* subjects that are taken from (`import`) and sent to (`export`) other nodes; refused with JetStream */

    KEY("authorization|cluster.authorization|websocket.authorization", "user|username", TEXT,   IN(conf_auth, user),                    NULL,       0, 0,                            LIVE),
    KEY("authorization|cluster.authorization|websocket.authorization", "password|pass", TEXT,   IN(conf_auth, password),                NULL,       0, 0,                            LIVE), /* its password, plain or bcrypt */
    KEY("authorization|websocket.authorization", "token", TEXT,   IN(conf_auth, token),                   NULL,       0, 0,                            LIVE),
    KEY("authorization|cluster.authorization|websocket.authorization", "timeout", NS,     IN(conf_auth, timeout_ns),              NULL,       0, S(3600),                      LIVE),
    LIST("authorization", "users",                 conf_auth, users.at, users.count,              "user",                                      LIVE), /* users of the global account (`user`) */
    CUSTOM("authorization|cluster.authorization", "default_permissions|default_permission|permissions", IN(conf_auth, default_permissions), conf_parse_permissions,   LIVE),
    REFUSED("authorization|cluster.authorization", "proxy_required",     NO_PROXY),
    SECTION("authorization", "auth_callout|auth_hook", IN(conf_auth, callout),                     "auth_callout",                              LIVE),
    LIST("authorization", "token_issuers",         conf_auth, issuers, issuer_count,              "token_issuer",                              LIVE), /* issuers of OIDC or Kubernetes tokens (`token_issuer`) */
    REFUSED("cluster.authorization", "auth_callout|auth_hook", "cluster authorization does not support callouts"),
    REFUSED("cluster.authorization", "users",      "cluster authorization does not allow multiple users"),
    REFUSED("cluster.authorization", "token",      "cluster authorization does not support tokens"),

    KEY("auth_callout", "issuer",                  TEXT,   IN(conf_callout, issuer),               NULL,       0, 0,                            LIVE), /* the public account key that signs the service's answers */
    KEY("auth_callout", "account|acc",             TEXT,   IN(conf_callout, account),              NULL,       0, 0,                            LIVE), /* the service's account; `$G` by default */
    KEY("auth_callout", "auth_users|users",        TEXTS,  IN(conf_callout, auth_users),           NULL,       0, 0,                            LIVE), /* the service's users, which log in without it */
    KEY("auth_callout", "xkey|key",                TEXT,   IN(conf_callout, xkey),                 NULL,       0, 0,                            LIVE), /* the service's public curve key, to encrypt requests */
    KEY("auth_callout", "allowed_accounts",        TEXTS,  IN(conf_callout, allowed_accounts),     NULL,       0, 0,                            LIVE), /* users of other accounts, except `$G`, log in without the service */

    KEY("token_issuer", "issuer",                  TEXT,   IN(conf_issuer, o.issuer),              NULL,       0, 0,                            LIVE), /* the `iss` of its tokens; by default that of the token in `token_file` */
    KEY("token_issuer", "audience",                TEXT,   IN(conf_issuer, o.audience),            NULL,       0, 0,                            LIVE), /* must be in a token's `aud` */
    KEY("token_issuer", "keys_file",               TEXT,   IN(conf_issuer, o.keys_file),           NULL,       0, 0,                            LIVE), /* a JWK set, instead of discovery */
    KEY("token_issuer", "keys_url",                TEXT,   IN(conf_issuer, o.keys_url),            NULL,       0, 0,                            LIVE), /* the HTTPS address of a JWK set, instead of discovery */
    KEY("token_issuer", "ca_file",                 TEXT,   IN(conf_issuer, o.ca_file),             NULL,       0, 0,                            LIVE), /* authorities for the issuer's certificate; the system's by default */
    KEY("token_issuer", "token_file",              TEXT,   IN(conf_issuer, o.token_file),          NULL,       0, 0,                            LIVE), /* a bearer token to send to the issuer, read for each request */
    LIST("token_issuer", "rules",                  conf_issuer, rules, o.rule_count,              "token_rule",                                LIVE), /* the first that matches counts (`token_rule`) */
    KEY("token_rule", "match",                     NODE,   IN(conf_rule, match),                   NULL,       0, 0,                            LIVE), /* claims, and for each a value or a list of alternatives */
    KEY("token_rule", "user",                      TEXT,   IN(conf_rule, user),                    NULL,       0, 0,                            LIVE), /* the user whose account and permissions the token gets */

    KEY("user", "user|username",                   TEXT,   IN(conf_user, name),                    NULL,       0, 0,                            LIVE), /* the name, unique among all accounts */
    KEY("user", "password|pass",                   TEXT,   IN(conf_user, password),                NULL,       0, 0,                            LIVE), /* plain or bcrypt */
    KEY("user", "nkey",                            TEXT,   IN(conf_user, nkey),                    NULL,       0, 0,                            LIVE), /* a public user key, instead of name and password */
    CUSTOM("user", "permissions|permission|authorization", IN(conf_user, permissions),             conf_parse_permissions,                      LIVE), /* see `permissions` */
    KEY("user", "allowed_connection_types|connection_types|clients", TEXTS, IN(conf_user, connection_types), NULL, 0, 0,                         LIVE), /* any of `STANDARD`, `WEBSOCKET`, `LEAFNODE` and `LEAFNODE_WS` */
    KEY("user", "max_msgs_per_second",             INT,    IN(conf_user, rate.msgs),               "-1",       -1, INT32_MAX,                   LIVE), /* messages that its clients on one node may publish; more slow them down; 0 or -1: no limit */
    KEY("user", "max_bytes_per_second",            SIZE,   IN(conf_user, rate.bytes),              "-1",       -1, INT64_MAX,                   LIVE), /* the same in bytes of headers and bodies */
    REFUSED("user", "proxy_required",              NO_PROXY),
    PART("permissions", "publish|pub|import"), /* allowed subjects, or a block */
    PART("permissions", "subscribe|sub|export"), /* the same; an entry may be `"subject queue"` */
    PART("permissions", "allow_responses|publish_allow_responses"), /* may answer the requests that it receives; true or a block */
    PART("permissions.publish|permissions.subscribe", "allow"), /* only these subjects; an empty list allows none */
    PART("permissions.publish|permissions.subscribe", "deny"), /* never these subjects */
    PART("permissions.allow_responses", "max|max_msgs|max_messages|max_responses"), /* answers to one request; 0: one; -1: any number */
    PART("permissions.allow_responses", "expires|expiration|ttl"), /* time to answer; 0: 2 minutes; negative: no limit */

    LIST("account", "users",                       conf_account, users.at, users.count,           "user",                                      LIVE), /* see `user` */
    ACCEPTED("account", "nkey",                    "accounts of the config are known by their names"),
    CUSTOM("account", "default_permissions|default_permission", IN(conf_account, default_permissions), conf_parse_permissions,                  LIVE), /* `permissions` of its users that have none */
    CUSTOM("account", "jetstream",                 IN(conf_account, jetstream),                    conf_parse_account_js,                       LIVE), /* `enabled`, `disabled` or a block */
    SECTION("account", "limits",                   IN(conf_account, limits),                       "account.limits",                            LIVE),
    LIST("account", "exports",                     conf_account, exports, export_count,           "export",                                    LIVE), /* see `export` */
    LIST("account", "imports",                     conf_account, imports, import_count,           "import",                                    LIVE), /* see `import` */
    KEY("account", "mappings|maps",                NODE,   IN(conf_account, mappings),             NULL,       0, 0,                            LIVE), /* for each subject a destination, or a list of `mapping` */
    KEY("account", "msg_trace|trace_dest",         NODE,   IN(conf_account, msg_trace),            NULL,       0, 0,                            LIVE), /* a subject or a block, for traces of messages with a `traceparent` */
    KEY("account.jetstream", "enabled|enable",     BOOL,   IN(conf_account_js, enabled),           "false",    0, 0,                            LIVE), /* true if the block is there */
    KEY("account.jetstream", "max_memory|max_mem|mem|memory", SIZE, ACCOUNT(jetstream, max_memory),  "-1",     -1, INT64_MAX,                   LIVE), /* bytes of its memory streams; 0 forbids them; -1: no limit */
    KEY("account.jetstream", "max_store|max_file|max_disk|store|disk", SIZE, ACCOUNT(jetstream, max_storage),  "-1", -1, INT64_MAX,             LIVE), /* bytes of its file streams; 0 forbids them; -1: no limit */
    KEY("account.jetstream", "max_streams|streams", INT,   ACCOUNT(jetstream, max_streams),        "-1",       -1, INT32_MAX,                   LIVE), /* streams; 0 or -1: no limit */
    KEY("account.jetstream", "max_consumers|consumers", INT, ACCOUNT(jetstream, max_consumers),    "-1",       -1, INT32_MAX,                   LIVE), /* consumers of each stream; 0 or -1: no limit */
    KEY("account.jetstream", "max_ack_pending",    INT,    ACCOUNT(jetstream, max_ack_pending),    "-1",       -1, INT32_MAX,                   LIVE), /* highest `max_ack_pending` of a consumer; 0 or -1: no limit */
    KEY("account.jetstream", "max_bytes_required|max_stream_bytes|max_bytes", BOOL, ACCOUNT(jetstream, max_bytes_required),  "false", 0, 0,      LIVE), /* each stream needs `max_bytes` */
    KEY("account.jetstream", "mem_max_stream_bytes|memory_max_stream_bytes", SIZE, ACCOUNT(jetstream, memory_stream_bytes),  "0", -1, INT64_MAX, LIVE), /* highest `max_bytes` of a memory stream; 0 or -1: no limit */
    KEY("account.jetstream", "disk_max_stream_bytes|store_max_stream_bytes", SIZE, ACCOUNT(jetstream, storage_stream_bytes), "0", -1, INT64_MAX,  LIVE), /* the same of a file stream */
    ACCEPTED("account.jetstream", "cluster_traffic", "there is one way between nodes"),
    KEY("account.limits", "max_connections|max_conn", INT, ACCOUNT(limits, max_conns),               "-1",     -1, INT32_MAX,                   LIVE), /* connections in the whole cluster; 0 admits no client; -1: no limit */
    KEY("account.limits", "max_subscriptions|max_subs", INT, ACCOUNT(limits, max_subs),                  "-1", -1, INT32_MAX,                   LIVE), /* subscriptions of one connection; 0 forbids subscribing; -1: no limit */
    KEY("account.limits", "max_msgs_per_second",   INT,    ACCOUNT(limits, rate.msgs),             "-1",       -1, INT32_MAX,                   LIVE), /* messages that its clients on one node may publish; more slow them down; 0 or -1: no limit */
    KEY("account.limits", "max_bytes_per_second",  SIZE,   ACCOUNT(limits, rate.bytes),            "-1",       -1, INT64_MAX,                   LIVE), /* the same in bytes of headers and bodies */
    KEY("account.limits", "max_payload|max_pay",   INT,    ACCOUNT(limits, max_payload),           "-1",       -1, INT32_MAX,                   LIVE), /* bytes of one message; -1: the server's limit */
    KEY("account.limits", "max_leafnodes|max_leafs", INT,    ACCOUNT(limits, max_leafs),             "-1",       -1, INT32_MAX,                   LIVE), /* accepted leaf links in the whole cluster; 0 admits none; -1: no limit */
    KEY("export", "stream",                        TEXT,   IN(conf_export, stream),                NULL,       0, 0,                            LIVE), /* subjects whose messages other accounts may receive */
    KEY("export", "service",                       TEXT,   IN(conf_export, service),               NULL,       0, 0,                            LIVE), /* subjects to which other accounts may send requests */
    KEY("export", "accounts",                      TEXTS,  IN(conf_export, accounts),              NULL,       0, 0,                            LIVE), /* only these accounts may import it */
    KEY("export", "response|response_type",        TEXT,   IN(conf_export, response_type),         NULL,       0, 0,                            LIVE), /* `single`, `stream` or `chunked` */
    KEY("export", "threshold|response_threshold|response_max_time|response_time", NS, IN(conf_export, response_threshold_ns), "0", 0, YEAR,      LIVE), /* time to answer; 2 minutes by default */
    KEY("export", "latency",                       NODE,   IN(conf_export, latency),               NULL,       0, 0,                            LIVE), /* a subject or a block, for latency reports */
    KEY("export", "account_token_position",        INT,    IN(conf_export, account_token_position), "0",       0, 1000,                         LIVE), /* the token of the subject that must be the importer's name */
    KEY("export", "allow_trace",                   BOOL,   IN(conf_export, allow_trace),           "false",    0, 0,                            LIVE), /* a traced request is followed into this account */
    CUSTOM("import", "stream",                     0,                                              conf_parse_import_from,                      LIVE), /* see `import.from` */
    CUSTOM("import", "service",                    0,                                              conf_parse_import_from,                      LIVE), /* see `import.from` */
    KEY("import", "prefix",                        TEXT,   IN(conf_import, prefix),                NULL,       0, 0,                            LIVE), /* prefix for a stream's subjects here */
    KEY("import", "to",                            TEXT,   IN(conf_import, to),                    NULL,       0, 0,                            LIVE), /* the subject here */
    KEY("import", "share",                         BOOL,   IN(conf_import, share),                 "false",    0, 0,                            LIVE), /* the service learns which client asks */
    KEY("import", "allow_trace",                   BOOL,   IN(conf_import, allow_trace),           "false",    0, 0,                            LIVE), /* a traced message of the stream is followed into this account */
    KEY("import.from", "account",                  TEXT,   IN(conf_import, account),               NULL,       0, 0,                            LIVE), /* the exporting account */
    KEY("import.from", "subject",                  TEXT,   IN(conf_import, subject),               NULL,       0, 0,                            LIVE), /* the subject there */
    PART("export.latency", "subject|dest"), /* where the reports go */
    PART("account.msg_trace", "dest|subject"), /* where the traces go */
    PART("export.latency|account.msg_trace", "sampling"),
    PART("mapping", "destination|dest|subject"), /* the new subject */
    PART("mapping", "weight"), /* percentage of the messages */
    PART("mapping", "cluster"), /* only in the cluster of this name */

    KEY("tls|cluster.tls|websocket.tls|leafnodes.tls|remote.tls", "cert_file", TEXT,   IN(conf_tls, cert_file),                NULL,       0, 0,                            LIVE), /* the certificate and its chain */
    KEY("tls|cluster.tls|websocket.tls|leafnodes.tls|remote.tls", "key_file", TEXT,   IN(conf_tls, key_file),                 NULL,       0, 0,                            LIVE), /* its key, without a passphrase */
    KEY("tls|cluster.tls|websocket.tls|leafnodes.tls|remote.tls", "ca_file", TEXT,   IN(conf_tls, o.ca_file),                NULL,       0, 0,                            LIVE), /* authorities for peers' certificates; the system's by default */
    KEY("tls|cluster.tls|websocket.tls|leafnodes.tls", "certs|certificates", NODE,   IN(conf_tls, certs),                    NULL,       0, 0,                            LIVE), /* several pairs (`tls.certs`), chosen by SNI */
    PARSED("tls|cluster.tls|websocket.tls|leafnodes.tls", "verify", BOOL, IN(conf_tls, o.verify), conf_parse_verify, LIVE), /* clients need a certificate; `optional`: one that is shown is verified. Nodes always need one */
    KEY("tls|cluster.tls|websocket.tls|leafnodes.tls", "verify_and_map", BOOL,   IN(conf_tls, o.verify_and_map),         "false",    0, 0,                            LIVE), /* the certificate also names the user */
    KEY("tls|cluster.tls|websocket.tls|leafnodes.tls|remote.tls", "pinned_certs", TEXTS,  IN(conf_tls, pinned_certs),             NULL,       0, 0,                            LIVE), /* only these public keys, as SHA-256 in hex */
    KEY("tls|cluster.tls|websocket.tls|leafnodes.tls|remote.tls", "cipher_suites", TEXTS,  IN(conf_tls, cipher_suites),            NULL,       0, 0,                            LIVE), /* only these suites */
    KEY("tls|cluster.tls|websocket.tls|leafnodes.tls|remote.tls", "allow_insecure_cipher_suites", BOOL,   IN(conf_tls, o.allow_insecure_suites),  "false",    0, 0,                            LIVE), /* that list may have suites without forward secrecy */
    KEY("tls|cluster.tls|websocket.tls|leafnodes.tls|remote.tls", "curve_preferences", TEXTS,  IN(conf_tls, curve_preferences),        NULL,       0, 0,                            LIVE), /* only these curves */
    KEY("tls|cluster.tls|websocket.tls|leafnodes.tls|remote.tls", "min_version", TEXT,   IN(conf_tls, o.min_version),            NULL,       0, 0,                            LIVE), /* `"1.2"` (the default) or `"1.3"` */
    KEY("tls|cluster.tls|websocket.tls|leafnodes.tls|remote.tls", "timeout", NS,     IN(conf_tls, o.timeout_ns),             "2s",       1000, S(3600),                   LIVE), /* time for the handshake */
    KEY("tls|cluster.tls|websocket.tls|leafnodes.tls", "connection_rate_limit", INT,    IN(conf_tls, o.rate_max),               "0",        -1, INT32_MAX,                   LIVE), /* accepted handshakes a second; 0 or -1: no limit */
    CUSTOM("tls|leafnodes.tls|remote.tls", "handshake_first|first|immediate", 0,                                            conf_parse_handshake_first,                  LIVE), /* no INFO before the handshake; `auto`, `auto_fallback` or a duration: unless the client stays silent */
    KEY("cluster.tls|remote.tls", "insecure",                 BOOL,   IN(conf_tls, o.insecure),               "false",    0, 0,                            LIVE), /* the certificate of a dialled node is not verified */
    KEY("cluster.tls", "verify_cert_and_check_known_urls", BOOL,   IN(conf_tls, known_urls),               "false",    0, 0,                            LIVE), /* a dialling node's certificate must be for a host in `routes` */
    ACCEPTED("cluster.tls|websocket.tls", "handshake_first|first|immediate", "on this port the TLS handshake always comes first"),
    ACCEPTED("remote.tls", "verify|verify_and_map", "a remote always verifies the hub, unless `insecure` is set"),
    ACCEPTED("tls|websocket.tls|leafnodes.tls", "insecure",      "this port dials nobody; `verify` decides about clients"),
    ACCEPTED("tls|cluster.tls|websocket.tls|leafnodes.tls|remote.tls", "ocsp_disable_for_mutual", "certificates are served without a stapled answer"),
    REFUSED("tls|websocket.tls|leafnodes.tls", "verify_cert_and_check_known_urls", "not supported in this context; it belongs in cluster.tls"),
    REFUSED("tls|cluster.tls|websocket.tls|leafnodes.tls|remote.tls", "ocsp_peer", "a peer's certificate isn't checked by OCSP; remove it"),
    REFUSED("tls|cluster.tls|websocket.tls|leafnodes.tls|remote.tls", "cert_store|cert_match|cert_match_by|cert_match_skip_invalid|ca_certs_match", "the Windows certificate store is not supported; use cert_file"),
    PART("tls.certs", "cert_file"), /* a certificate and its chain */
    PART("tls.certs", "key_file"), /* its key */

    KEY("websocket", "listen",                     LISTEN, IN(conf_websocket, listen),             NULL,       0, 0,                            RESTART), /* `host:port` for WebSocket clients */
    KEY("websocket", "host|net",                   TEXT,   IN(conf_websocket, listen.host),        NULL,       0, 0,                            RESTART), /* address for them */
    KEY("websocket", "port",                       INT,    IN(conf_websocket, listen.port),        NULL,       -1, UINT16_MAX,                  RESTART), /* port for them */
    KEY("websocket", "advertise",                  TEXT,   IN(conf_websocket, listen.advertise),   NULL,       0, 0,                            RESTART), /* address that they are told for this node */
    SECTION("websocket", "tls",                    IN(conf_websocket, tls),                        "websocket.tls",                             RESTART),
    SECTION("websocket", "authorization|authentication", IN(conf_websocket, authorization), "websocket.authorization",                LIVE),
    KEY("websocket", "no_tls",                     BOOL,   IN(conf_websocket, no_tls),             "false",    0, 0,                            RESTART), /* allows a port without `tls` */
    KEY("websocket", "same_origin",                BOOL,   BROKER(websocket.same_origin),          "false",    0, 0,                            LIVE), /* a page must come from the host that it connects to */
    KEY("websocket", "allowed_origins|allowed_origin|allow_origins|allow_origin|origins|origin", TEXTS, IN(conf_websocket, allowed_origins), NULL, 0, 0, LIVE), /* a page must come from one of these */
    KEY("websocket", "handshake_timeout",          NS,     BROKER(websocket.handshake_timeout_ns),   "2s",     1000000, S(3600),                RESTART), /* time for the HTTP request */
    KEY("websocket", "ping_interval",              NS,     BROKER(websocket.ping_interval_ns),     "0",        0, YEAR,                         LIVE), /* replaces the server's on this port */
    ACCEPTED("websocket", "compression|compress",  "frames are not compressed"),
    KEY("websocket", "no_auth_user",               TEXT,   IN(conf_websocket, no_auth_user),       NULL,       0, 0,                            LIVE), /* replaces the server's on this port */
    KEY("websocket", "proxy_protocol",             BOOL,   BROKER(websocket.proxy_protocol),       "false",    0, 0,                            LIVE), /* the same as at the top, for this port */
    KEY("websocket", "jwt_cookie",                 TEXT,   BROKER(websocket.jwt_cookie),           NULL,       0, 0,                            RESTART), /* cookie with the user JWT */
    KEY("websocket", "user_cookie",                TEXT,   BROKER(websocket.user_cookie),          NULL,       0, 0,                            RESTART), /* cookie with the user */
    KEY("websocket", "pass_cookie",                TEXT,   BROKER(websocket.pass_cookie),          NULL,       0, 0,                            RESTART), /* cookie with the password */
    KEY("websocket", "token_cookie",               TEXT,   BROKER(websocket.token_cookie),         NULL,       0, 0,                            RESTART), /* cookie with the token */
    KEY("websocket", "headers",                    NODE,   IN(conf_websocket, headers),            NULL,       0, 0,                            RESTART), /* headers that are added to the HTTP answer */

    KEY("mqtt", "listen",                          LISTEN, IN(conf_unserved, listen),              NULL,       0, 0,                            RESTART),
    KEY("mqtt", "host|net",                        TEXT,   IN(conf_unserved, listen.host),         NULL,       0, 0,                            RESTART),
    KEY("mqtt", "port",                            INT,    IN(conf_unserved, listen.port),         NULL,       -1, UINT16_MAX,                  RESTART),
    UNSERVED("mqtt", "tls|authorization|authentication|no_auth_user|ack_wait|ackwait|ack_timeout|js_api_timeout|api_timeout|js_domain"),
    UNSERVED("mqtt", "max_ack_pending|max_pending|max_inflight|stream_replicas|reject_qos2_publish|downgrade_qos2_subscribe"),
    UNSERVED("mqtt", "consumer_replicas|consumer_memory_storage|consumer_inactive_threshold|consumer_auto_cleanup"),

    KEY("leafnodes", "listen",                     LISTEN, IN(conf_leaf, listen),                  NULL,       0, 0,                            RESTART), /* `host:port` for leaf nodes */
    KEY("leafnodes", "host|net",                   TEXT,   IN(conf_leaf, listen.host),             NULL,       0, 0,                            RESTART), /* address for them */
    KEY("leafnodes", "port",                       INT,    IN(conf_leaf, listen.port),             NULL,       -1, UINT16_MAX,                  RESTART), /* port for them */
    KEY("leafnodes", "advertise|leafnode_advertise", TEXT,   BROKER(leaf.advertise),                 NULL,       0, 0,                            LIVE), /* address that leaf nodes are told for this node */
    KEY("leafnodes", "no_advertise",               BOOL,   BROKER(leaf.no_advertise),              "false",    0, 0,                            LIVE), /* leaf nodes are not told the nodes' addresses */
    KEY("leafnodes", "proxy_protocol",             BOOL,   BROKER(leaf.proxy_protocol),            "false",    0, 0,                            LIVE), /* the same as at the top, for this port */
    SECTION("leafnodes", "tls",                    IN(conf_leaf, tls), "leafnodes.tls", LIVE),
    SECTION("leafnodes", "authorization",          IN(conf_leaf, authorization), "leafnodes.authorization", LIVE),
    LIST("leafnodes", "remotes",                   conf_leaf, remotes, remote_count,              "remote",                                    LIVE), /* the links that this node dials (`remote`) */
    KEY("leafnodes", "reconnect|reconnect_delay|reconnect_interval", NS,     BROKER(leaf.reconnect_ns),              "1s",       0, S(3600),                      LIVE), /* time between two dials of a remote */
    KEY("leafnodes", "dial_timeout",               NS,     BROKER(leaf.dial_timeout_ns),           "1s",       0, S(3600),                      LIVE), /* time to resolve a remote's name */
    KEY("leafnodes", "min_version|minimum_version", TEXT,   BROKER(leaf.min_version),               NULL,       0, 0,                            LIVE), /* leaf nodes that report an older nats-server version are refused */
    KEY("leafnodes", "isolate|isolate_leafnode_interest", BOOL,   BROKER(leaf.isolate),                   "false",    0, 0,                            LIVE), /* new links do not hear the subscriptions of other links */
    KEY("leafnodes", "ping_interval",              NS,     BROKER(leaf.ping_interval_ns),          "0",        0, YEAR,                         LIVE), /* time between pings on a link; 0: the server's, but 20 s at most */
    KEY("leafnodes", "ping_max",                   INT,    BROKER(leaf.ping_max),                  "0",        0, 1000,                         LIVE), /* unanswered pings before a link is closed; 0: the server's */
    KEY("leafnodes", "write_deadline",             NS,     BROKER(leaf.write_deadline_ns),         "0",        0, YEAR,                         LIVE), /* replaces the server's on links; 0: the server's */
    ACCEPTED("leafnodes", "write_timeout",         "a link that is behind its write_deadline is closed"),
    ACCEPTED("leafnodes|remote", "compression",    "leaf links are not compressed"),
    KEY("leafnodes.authorization|leafnodes.user", "user|username", TEXT,   IN(conf_leaf_user, name),               NULL,       0, 0,                            LIVE), /* a login for leaf nodes, which then cannot use those of clients */
    KEY("leafnodes.authorization|leafnodes.user", "password|pass", TEXT,   IN(conf_leaf_user, password),           NULL,       0, 0,                            LIVE), /* plain or bcrypt */
    KEY("leafnodes.authorization|leafnodes.user", "account", TEXT,   IN(conf_leaf_user, account),            NULL,       0, 0,                            LIVE), /* the account of its links; `$G` by default */
    REFUSED("leafnodes.authorization|leafnodes.user", "proxy_required", NO_PROXY),
    KEY("leafnodes.authorization", "nkey",         TEXT,   IN(conf_leaf_user, nkey),               NULL,       0, 0,                            LIVE), /* a public user key, instead of name and password */
    LIST("leafnodes.authorization", "users",       conf_leaf_auth, users, user_count,             "leafnodes.user",                            LIVE), /* several logins (`leafnodes.user`) */
    KEY("leafnodes.authorization", "timeout",      NS,     BROKER(leaf.auth_timeout_ns),           "0",        0, S(3600),                      LIVE), /* time for a link's login; 0: the server's, or 3 s with TLS */
    CUSTOM("remote", "url|urls",                   0, conf_leaf_parse_urls, LIVE), /* addresses of one cluster: `nats-leaf://`, `tls://`, `ws://` or `wss://`, with a user and password or a token */
    KEY("remote", "account|local",                 TEXT,   IN(conf_remote, o.account),             NULL,       0, 0,                            LIVE), /* the local account; `$G` by default */
    KEY("remote", "token_file",                    TEXT,   IN(conf_remote, o.token_file),          NULL,       0, 0,                            LIVE), /* a file with a token, read at each dial; it replaces a login in the URLs */
    KEY("remote", "creds|credentials",             TEXT,   IN(conf_remote, o.creds_file),          NULL,       0, 0,                            LIVE), /* a file with a user JWT and its seed */
    KEY("remote", "nkey|seed",                     TEXT,   IN(conf_remote, o.nkey_seed),           NULL,       0, 0,                            LIVE), /* a user's seed */
    SECTION("remote", "tls",                       IN(conf_remote, tls), "remote.tls", LIVE),
    CUSTOM("remote", "deny_imports|deny_import",   0, conf_leaf_parse_deny, LIVE), /* subjects that this node does not receive */
    CUSTOM("remote", "deny_exports|deny_export",   0, conf_leaf_parse_deny, LIVE), /* subjects that this node does not send */
    KEY("remote", "hub",                           BOOL,   IN(conf_remote, o.hub),                 "false",    0, 0,                            LIVE), /* this node is the hub, although it dials */
    KEY("remote", "no_randomize|dont_randomize",   BOOL,   IN(conf_remote, o.no_randomize),        "false",    0, 0,                            LIVE), /* the first URL is tried first */
    KEY("remote", "ignore_discovered_servers",     BOOL,   IN(conf_remote, o.ignore_discovered),   "false",    0, 0,                            LIVE), /* addresses that the hub advertises are not dialled */
    KEY("remote", "isolate|isolate_leafnode_interest", BOOL,   IN(conf_remote, o.isolate),             "false",    0, 0,                            LIVE), /* this link does not hear the subscriptions of this node's other links */
    KEY("remote", "request_isolation",             BOOL,   IN(conf_remote, o.request_isolation),   "false",    0, 0,                            LIVE), /* the hub does not announce its other links' subscriptions */
    KEY("remote", "first_info_timeout",            NS,     IN(conf_remote, o.first_info_timeout_ns), "1s",       0, S(3600),                      LIVE), /* time for the hub's first INFO; the time for the login is added */
    KEY("remote", "dial_timeout",                  NS,     IN(conf_remote, o.dial_timeout_ns),     "0",        0, S(3600),                      LIVE), /* replaces that of `leafnodes` */
    KEY("remote", "disabled",                      BOOL,   IN(conf_remote, disabled),              "false",    0, 0,                            LIVE), /* the remote is not dialled */
    ACCEPTED("remote", "ws_compression|ws_compress|websocket_compress|websocket_compression", "frames are not compressed"),
    ACCEPTED("remote", "ws_no_masking|websocket_no_masking", "frames are always masked"),
    ACCEPTED("remote", "jetstream_cluster_migrate|js_cluster_migrate", "a node without a link sends through that of another node"),
    REFUSED("remote", "proxy",                     "dialling through an HTTP proxy is not supported"),

    KEY("gateway", "listen",                       LISTEN, IN(conf_unserved, listen),              NULL,       0, 0,                            RESTART),
    KEY("gateway", "host|net",                     TEXT,   IN(conf_unserved, listen.host),         NULL,       0, 0,                            RESTART),
    KEY("gateway", "port",                         INT,    IN(conf_unserved, listen.port),         NULL,       -1, UINT16_MAX,                  RESTART),
    UNSERVED("gateway", "name|tls|authorization|advertise|gateways|connect_retries|connect_backoff"),
    UNSERVED("gateway", "reject_unknown|reject_unknown_cluster|write_deadline|write_timeout"),
};
/* clang-format on */
const size_t conf_keys_count = ARRAY_COUNT(conf_keys);

void *conf_keys_field(const struct conf_key *k, const struct conf *c, const void *section)
{
    return (void *)((uintptr_t)(k->owner == CONF_OF_NODE ? c : section) + k->offset);
}

void conf_keys_copy(enum conf_owner owner, bool live_only, const void *from, void *to)
{
    for (const struct conf_key *k = conf_keys; k < ARRAY_END(conf_keys); k++) {
        if (k->owner != owner || (live_only && k->effect != CONF_LIVE)) continue;
        /* The loader writes a bool, a 64-bit number or a pointer. */
        CHECK_EQ(k->option_bytes, k->type == CONF_T_BOOL ? sizeof(bool) : sizeof(int64_t));
        memcpy((char *)to + k->option_at, (const char *)from + k->option_at, k->option_bytes);
    }
}

bool conf_keys_in(const struct conf_key *k, const char *section)
{
    return conf_text_among(section, k->section);
}

const struct conf_key *conf_keys_find(const char *section, const char *name)
{
    for (const struct conf_key *k = conf_keys; k < ARRAY_END(conf_keys); k++) {
        if (conf_keys_in(k, section) && conf_text_among(name, k->names)) return k;
    }
    return NULL;
}

#define NAME_BYTES 40

/* How many letters must change, come or go to make a from b; large when one is too long to bother.
 */
size_t conf_keys_distance(struct text a, struct text b)
{
    size_t row[NAME_BYTES + 1];
    if (a.bytes > NAME_BYTES || b.bytes > NAME_BYTES) return NAME_BYTES;
    for (size_t j = 0; j <= b.bytes; j++)
        row[j] = j;
    for (size_t i = 1; i <= a.bytes; i++) {
        size_t diagonal = row[0];
        row[0] = i;
        for (size_t j = 1; j <= b.bytes; j++) {
            size_t best = diagonal + (strncasecmp(&a.at[i - 1], &b.at[j - 1], 1) != 0);
            if (row[j] + 1 < best) best = row[j] + 1;
            if (row[j - 1] + 1 < best) best = row[j - 1] + 1;
            diagonal = row[j];
            row[j] = best;
        }
    }
    return row[b.bytes];
}

void conf_keys_suggest(struct text typed, struct text known, struct text *best)
{
    size_t distance = conf_keys_distance(typed, known);
    /* With two of three letters changed, it is another word. */
    if (distance > 3 || distance > (typed.bytes + 2) / 3 || distance >= typed.bytes) return;
    if (best->bytes == 0 || distance < conf_keys_distance(typed, *best)) *best = known;
}

struct text conf_keys_nearest(const char *section, const char *name)
{
    struct text best = {0};
    for (const struct conf_key *k = conf_keys; k < ARRAY_END(conf_keys); k++) {
        if (!conf_keys_in(k, section) || k->effect == CONF_REFUSED) continue;
        for (struct text names = text_of(k->names); names.at != NULL;)
            conf_keys_suggest(text_of(name), text_cut(&names, '|'), &best);
    }
    return best;
}

const char *conf_keys_name(const struct conf_key *k, struct arena *a)
{
    return arena_string(a, (struct text){k->names, strcspn(k->names, "|")});
}
