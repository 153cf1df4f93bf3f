/* leaf_impl.h - what the files of broker/leaf/ share. */
#pragma once

#include "broker/core/ingress.h"
#include "broker/core/subject_cache.h"
#include "broker/leaf/leaf_link.h"
#include "store/base/limits.h"

#define LEAF_LOOP_PREFIX "$LDS."
#define LEAF_LOOP_DELAY_NS (30 * NS_PER_S) /* As in nats-server. */
#define LEAF_GROUPS_BYTES_MAX KIB(32)      /* The names of one message's queue groups. */
#define LEAF_ACK_BYTES (LIMIT_SUBJECT_BYTES + LEAF_SITE_BYTES)
#define LEAF_KEY_BYTES (2 * LIMIT_SUBJECT_BYTES + 1)

/* A link that one message goes to. */
struct leaf_target {
    struct leaf_path *path;
    struct writer groups;
    bool listens; /* It has a plain subscriber that is no onlooker (core/worker.h). */
};

struct leaf {
    struct leaf_parts parts;
    struct env *env;
    const struct broker_options *o;
    struct leaf_extension extension;
    struct sock_listener *sock;
    int port;
    bool dialling;
    bool peer_engine;                 /* Another node of this cluster has run JetStream. */
    struct list links;                /* leaf_link.in_leaf */
    struct list accounts;             /* leaf_account.in_leaf */
    struct list remotes;              /* leaf_remote.in_leaf */
    struct list peers;                /* leaf_peer_urls.node */
    struct scheduler_task announcing; /* leaf_link.in_announcing */
    struct scheduler_task ending;     /* leaf_link.in_ending */
    struct scheduler_task shedding;   /* leaf_path.in_shedding */
    struct wheel_entry pulse;
    struct leaf_target *targets; /* A stack, since a hook may publish. */
    size_t target_count, target_max;
    uint64_t round;
    uint8_t *ws_buffer;           /* NULL until a remote needs it. */
    struct tls_conf *default_tls; /* Likewise: for remotes without TLS settings. */
    struct leaf_stats stats;
    struct subject_sightings sightings;
};

/* The links of one account. It lasts from the account's first link until leaf_links_free. */
struct leaf_account {
    struct router_leaf hooks;
    struct leaf *leaf;
    struct account *account;
    struct list_node in_leaf;
    /* Interest behind links (leaf_paths.c). */
    struct list paths;
    struct map by_id;
    struct mono last_opened; /* Of the newest path, which may have ended. */
    size_t hub_paths;        /* The number of paths with to_hub. */
    struct subject_trie trie;
    uint64_t extension_bytes; /* The sum of leaf_link.extension_bytes. */
    struct subject_cache cache;
    struct matches *matches; /* For a subject that is not cached. */
    /* Interest to announce (leaf_announce.c). */
    struct subject_trie *local; /* The router's. */
    struct list links;          /* This node's active links. */
    struct list wanted;
    struct map wanted_by_key, shares;
    struct list feeds;    /* leaf_feed.in_importer: the streams that this account imports. */
    struct list exported; /* leaf_feed.in_exporter; kept from this node's first active link on. */
    bool has_had_link;
    struct writer mapped; /* The announced subjects of mappings, separated by blanks. */
    /* Names (leaf_rules.c). */
    char site[LEAF_SITE_BYTES];       /* This side's, for ack subjects on links. */
    char long_ack[LEAF_SITE_BYTES];   /* The same tokens as js_ack_fc_v2 writes them. */
    char domain_api[LEAF_SITE_BYTES]; /* "$JS.<domain>.API."; "": no domain. */
    char loop_subject[32];
    char group[32];             /* The queue group for what every node of this cluster has. */
    const char *default_domain; /* NULL: none. */
    uint64_t link_count;        /* This node's links that are up. */
    struct leaf_traffic traffic;
    bool has_remote;
};

struct leaf_address {
    char host[256];
    int port;
    size_t url; /* The configured URL that gives its scheme and login. */
};

struct leaf_remote {
    struct list_node in_leaf;
    struct leaf *leaf;
    const struct leaf_remote_options *o;
    struct account *account;
    uint64_t digest;                /* Of the options; a reload that changes it dials again. */
    struct leaf_address *addresses; /* The configured ones, then those that the hub has named. */
    size_t address_count, next_address;
    struct list dialers;
    bool all;       /* It has one dialer for each address, and spare ones. */
    uint64_t nodes; /* As the hub has said last: its nodes that take links. */
    struct progress_clock progress;
    char error[200]; /* The reason for the last failure of a dial or a link. */
};

/* Keeps one link of a remote open. */
struct leaf_dialer {
    struct list_node in_remote;
    struct leaf_remote *remote;
    struct leaf_address address;
    struct wheel_entry retry;
    struct leaf_dial *dial; /* The connect in progress; NULL: none. */
    struct leaf_link *link;
    uint64_t failures; /* Since the last link that came up. */
    uint64_t delay_ns; /* A longer wait before the next dial; 0: the usual one. */
    uint64_t twins;    /* Dials in a row that led to a node with a link. */
    bool spare;        /* It dials the configured addresses in turn, while a node has no link. */
    struct net_lookup *lookup; /* The search for the addresses of its host; NULL: none. */
};

/* ---- leaf_node.c ---- */
/* Returns the account's links, and creates that struct at the first call. */
struct leaf_account *leaf_account_of(struct leaf *l, struct account *a);
/* Returns the name by which other servers know this cluster, or this server if it is alone. */
const char *leaf_cluster_name(const struct leaf *l);

/* ---- leaf_link.c ---- */
struct leaf_link *leaf_link_new(struct leaf *l, struct sock *s);
/* Leaves GREETING, and activates the link unless it is to stand by. */
void leaf_link_up(struct leaf_link *link);
/* Ends the newest accepted links that exceed the account's limit. */
void leaf_link_trim(struct leaf_account *la);
void leaf_link_end_step(struct scheduler_task *task, struct list_node *item);

/* ---- leaf_loops.c ---- */
/* Checks a change of the interest behind a path, and ends a link that closes a loop. Returns false
 * if the change must not be recorded. */
bool leaf_loops_admit(struct leaf_path *p, struct text subject, bool announced);
/* Refuses a link whose server has the name of an older link's, but another id. The server may have
 * restarted, so the older link ends unless it answers a PING soon. */
void leaf_loops_same_name(struct leaf_link *newer, struct leaf_link *older);

/* ---- leaf_handshake.c ---- */
void leaf_handshake_write_info(struct conn *c, struct writer *w);
void leaf_handshake_connect(struct leaf_link *link, const struct parser_op *op);
void leaf_handshake_admitted(struct conn *c);
void leaf_handshake_info(struct leaf_link *link, const struct parser_op *op);

/* ---- leaf_dial.c ---- */
/* Makes the remotes match the options. */
void leaf_dial_apply(struct leaf *l);
void leaf_dial_free(struct list *remotes);
/* Applies what a listener's INFO says: whether it is a Gannet, and its cluster's addresses. */
void leaf_dial_informed(struct leaf_link *link, const struct text *urls, size_t count);
/* Detaches a link that has ended, and schedules the next dial. */
void leaf_dial_ended(struct leaf_link *link, bool was_up);
/* Starts TLS on a dialled connection. False: the link has ended. */
bool leaf_dial_tls(struct leaf_link *link);

/* ---- leaf_upgrade.c ---- */
void leaf_upgrade_start(struct leaf_link *link, const struct leaf_url *url, const char *host);
/* Reads the HTTP answer, in place of the parser. */
enum parser_result leaf_upgrade_parse(struct leaf_link *link, struct text in, struct parser_op *op);

/* ---- leaf_paths.c ---- */
struct leaf_path *leaf_path_find(const struct leaf_account *la, node_id node, uint64_t id);
uint64_t leaf_path_holder(const struct account *a, uint64_t site);
/* Adds a copy of the description's node, id, hashes, flags and link. */
struct leaf_path *leaf_path_add(struct leaf_account *la, const struct leaf_path *description);
/* Takes the path out of routing. Safe inside a delivery. */
void leaf_path_close(struct leaf_path *p);
/* Closes the path, drops its subscriptions in steps, and then frees it. */
void leaf_path_remove(struct leaf_path *p);
void leaf_path_shed_step(struct scheduler_task *task, struct list_node *item);
/* Joins a subject and a group, each of LIMIT_SUBJECT_BYTES at most, in LEAF_KEY_BYTES of `room`. */
struct text leaf_key(struct text subject, struct text queue, char *room);
/* Sets the members of a subscription; 0 removes it. */
void leaf_path_interest(struct leaf_path *p,
                        struct text subject,
                        struct text queue,
                        uint32_t members);
void leaf_paths_free(struct leaf_account *la);

/* ---- leaf_route.c ---- */
size_t leaf_route_publish(struct router_leaf *hooks,
                          const struct message *m,
                          const struct router_outcome *outcome);
void leaf_route_ask(struct router_leaf *hooks, struct text subject, struct router_ask *ask);

/* ---- leaf_announce.c ---- */
void leaf_announce_open(struct leaf_account *la);
void leaf_announce_close(struct leaf_account *la);
void leaf_announce_mappings(struct leaf_account *la);
void leaf_announce_sub(struct router_leaf *hooks, const struct sub *s, int change);
void leaf_announce_path(const struct leaf_path *p, const struct leaf_sub *s, int64_t change);
/* Adds all of the router's interest to the table, or subtracts that of a peer which is `gone`. */
void leaf_announce_router(struct leaf_account *la, node_id gone);
/* Counts the interest behind imports from now on. Call it before a link becomes active. */
void leaf_announce_prepare(struct leaf_account *la);
/* Sends all interest to a link that has become active: in steps, unless `at_once`. */
void leaf_announce_start(struct leaf_link *link, bool at_once);
void leaf_announce_step(struct scheduler_task *task, struct list_node *item);

/* ---- leaf_messages.c ---- */
#define LEAF_SLOW TEXT("SLOW")     /* An EXT word; its payload is a number of milliseconds. */
#define LEAF_BEHIND TEXT("BEHIND") /* An EXT word; its payload is "1" or "0". */
/* Offers a permitted message to the extension, or writes it. False: it was dropped. */
bool leaf_messages_send(struct leaf_link *link, const struct leaf_message *lm);
extern const struct sender_ops leaf_messages_sender;
void leaf_messages_received(struct leaf_link *link, const struct parser_op *op, struct slice owner);

/* ---- leaf_trace.c ---- */
/* Notes the link in the message's trace, and sets the headers that make the other side go on with
 * it or leave it alone. The caller releases *bytes. Returns false if the message must not be sent.
 */
bool leaf_trace_out(const struct leaf_link *link, struct message *m, struct slice *bytes);
/* Sets `arrival` up for a message that the other side traces. */
void leaf_trace_in(struct leaf_link *link,
                   const struct message *m,
                   struct ingress_arrival *arrival);

/* ---- leaf_rules.c ---- */
void leaf_rules_names(struct leaf_account *la);
/* Fills link->site. */
void leaf_rules_link_site(struct leaf_link *link);
/* Returns false for a subject that only a link which passes JetStream may carry. */
bool leaf_rules_may_leave(const struct leaf_account *la, struct text subject);
/* Returns whether JetStream would execute a message on this subject, in any domain. */
bool leaf_rules_is_request(struct text subject);
/* Applies the link's own rules. The ingress checks the rights of its login. */
bool leaf_rules_may_receive(const struct leaf_link *link, struct text subject);
bool leaf_rules_may_announce(const struct leaf_link *link, struct text subject, struct text queue);
bool leaf_rules_may_listen(const struct leaf_link *link, struct text subject);
/* Each returns the subject unchanged, or a changed one in `room` of LEAF_ACK_BYTES. */
struct text leaf_rules_ack_add_site(const struct leaf_account *la,
                                    struct text subject,
                                    const char *site,
                                    char *room);
struct text leaf_rules_ack_remove_site(struct text subject, const char *site, char *room);
/* A nats-server announces an import of acks with a filter that may be meant for either form.
 * Returns that filter with the link's site in `room`; an empty text for any other filter. */
struct text leaf_rules_ack_filter(const struct leaf_link *link, struct text filter, char *room);

/* ---- leaf_peers.c ---- */
void leaf_peers_tell_path(const struct leaf_path *p, bool up);
void leaf_peers_tell_sub(const struct leaf_path *p, const struct leaf_sub *s);
void leaf_peers_tell_urls(struct leaf *l);
/* Returns the number of this cluster's nodes that have a port for leaf nodes. */
uint64_t leaf_peers_listening(const struct leaf *l);
/* Adds the cluster's addresses for leaf nodes to an INFO, if there are any. */
void leaf_peers_write_urls(const struct leaf *l, struct json_out *j);
/* Relays a message to the peer of targets[first], for the targets on that peer that fit one frame,
 * and clears their paths. */
void leaf_peers_relay(struct leaf *l, const struct leaf_message *lm, size_t first, size_t end);
/* Forgets the addresses of a peer; of all peers if it is 0. */
void leaf_peers_forget_urls(struct leaf *l, node_id peer);
