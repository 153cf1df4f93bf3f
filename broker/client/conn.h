/* conn.h - one client connection: its life, its subscriptions, messages to it. Thread: loop.
 *
 *   TLS -> NEW (see conn_tls.c; without TLS a connection begins as NEW)
 *   NEW ----------> CHECKING (a worker hashes the password) ---> OPEN
 *    \______________________(nothing to hash)________________/     | CONNECT again: CHECKING
 *   any -> ENDING (the last words are on their way) -> CLOSED (the socket is closing) */
#pragma once

#include "broker/client/conn_ahead.h"
#include "broker/client/listener.h"
#include "broker/client/outq.h"
#include "broker/client/parser.h"

#define CONN_SHOWN_BYTES 1024 /* of a subject in an error */
#define CONN_ERROR_BYTES (2 * CONN_SHOWN_BYTES + 128)
/* The arguments of "%.*s" for a subject in an error. */
#define CONN_SHOWN(t) (int)((t).bytes < CONN_SHOWN_BYTES ? (t).bytes : CONN_SHOWN_BYTES), (t).at

enum conn_state { CONN_TLS, CONN_NEW, CONN_CHECKING, CONN_OPEN, CONN_ENDING, CONN_CLOSED, CONN_STATES };

/* The reasons why a connection is not read. Reading resumes when none is left. */
enum conn_pause {
    CONN_PAUSE_TIME = 1,      /* The scheduler's deadline has passed. */
    CONN_PAUSE_STALL = 2,     /* Its messages filled the queue of a subscriber or of a peer. */
    CONN_PAUSE_HELD = 4,      /* Too many commands wait for the Raft log; see listener_hold. */
    CONN_PAUSE_SENDER = 8,    /* See sender_pause. */
    CONN_PAUSE_LOGIN = 16,    /* Its password is being hashed, or its refusal is delayed. */
    CONN_PAUSE_RATE = 32,     /* It is over a rate limit, or waits for a slowed leaf link. */
    CONN_PAUSE_MEMORY = 64,   /* It waits for the memory for a large message; see buffers.h. */
};

struct conn_sub {
    struct sub sub; /* in_conn: conn.subs */
    struct text sid;
    bool filtered; /* some of it is denied: look at each message */
    bool works;    /* It has been the worker of a consumer's delivery (core/worker.h). */
    char bytes[];  /* subject, queue, sid */
};

/* What is kept of a WebSocket's request; "" where it said nothing. */
struct conn_cookies {
    char *user, *password, *token, *jwt; /* Cookies that stand in for members of CONNECT. */
    char *origin, *host;                 /* Headers that are checked again after a reload. */
};

/* What a leaf link does differently from a client (broker/leaf/leaf_link.c). */
struct conn_kind {
    const struct sender_ops *sender;
    enum parser_result (*parse)(struct conn *c, struct text in, struct parser_op *op);
    void (*op)(struct conn *c, const struct parser_op *op, struct slice owner);
    void (*info)(struct conn *c, struct writer *w); /* Writes the INFO line. */
    void (*admitted)(struct conn *c); /* The login has succeeded, or has survived a reload. */
    void (*ended)(struct conn *c);    /* May be called twice, and inside a delivery. */
    void (*freed)(struct conn *c);
    void (*read_ahead)(struct conn *c); /* Input was added to the queue of conn_ahead.h. */
};

/* The first byte of a connection to a port with TLS shows whether it speaks TLS (conn_tls.c). */
struct conn_peek {
    bool active;
    uint8_t byte;
};

struct conn_pings {
    struct mono sent; /* The time of the last one. */
    uint32_t unanswered;
};

struct conn {
    struct listener *listener;
    const struct conn_kind *kind; /* NULL: a client. */
    struct leaf_link *link;       /* NULL: a client. */
    bool dialled;                 /* This node has opened it, so it has no login to check. */
    struct sock *sock; /* NULL once it is closed */
    enum conn_state state;
    enum close_reason reason;
    uint64_t cid;
    struct list_node in_listener, in_flush, in_input, in_shedding;
    /* in */
    struct slice rest; /* incomplete bytes; its chunk's end is the capacity */
    size_t need;       /* bytes that make it worth parsing again */
    struct conn_ahead ahead;
    struct conn_buffers buffers;
    struct conn_share share;
    struct parser_limits limits;
    unsigned paused; /* A mask of enum conn_pause. */
    struct text parsed; /* from the operation that is being done on; NULL: none is */
    bool stalled; /* it filled somebody's queue in this turn */
    node_id full; /* that of a peer, which must get emptier before it is read on; 0: none */
    /* out */
    struct outq out;
    bool blocked;                /* the kernel took less than all; drained will tell */
    struct wheel_entry deadline; /* of a blocked write, and of the last words */
    struct wheel_entry timer;    /* login, then pings */
    struct wheel_entry stall;    /* until a publisher that is too fast goes on */
    struct wheel_entry expiry;   /* of its credentials */
    /* who */
    struct account *account; /* NULL: not known yet */
    struct sender *sender;   /* The origin of its messages. It has the rights. */
    bool without_backup;     /* backup_right.h has narrowed those rights. */
    struct auth_identity identity; /* that it logged in as */
    struct auth_request auth;
    char nonce[AUTH_NONCE_ROOM]; /* that it may sign; "": none */
    bool verbose, pedantic, echo, headers;
    bool connected;      /* a CONNECT was accepted */
    bool greeted;        /* and answered by the first PONG and an INFO: may get others */
    bool leaves;         /* it was told to: as from a lame duck */
    bool moving;         /* about to be closed by lame_duck.c; its answers are withheld */
    bool asked;          /* something, and no answer has come since */
    bool denied;         /* the answer waits: too many failures of its address */
    int64_t protocol;
    char *name, *lang, *version, *user; /* "" when not given */
    /* TLS */
    struct tls_conf *tls; /* of its port; NULL: none */
    const char *tls_version, *tls_cipher; /* NULL: it isn't encrypted */
    bool tls_first;                       /* encrypted before INFO */
    struct conn_peek peek;
    bool websocket;
    struct conn_cookies *cookies; /* NULL: none */
    char address[64];                   /* host:port */
    /* subscriptions */
    struct list subs;
    struct map by_sid;
    uint32_t sub_count, sub_count_last; /* last: when they were dropped, for /connz */
    bool shedding;                      /* It ends, and its subscriptions are dropped in parts. */
    bool freeing;                       /* It is freed after its last subscription. */
    /* numbers */
    uint64_t in_msgs, in_bytes, out_msgs, out_bytes, stalls;
    int64_t start_wall_ns;
    struct mono start, last;
    struct mono active; /* The last message in or out, SUB or UNSUB. Pings do not count. */
    uint64_t rtt_ns;
    struct conn_pings pings;
};

/* Takes over the socket and sends INFO. */
void conn_accept(struct listener *l, struct sock *s);
/* The same for a WebSocket after its handshake; takes over the cookies, which may be NULL. */
void conn_accept_ws(struct listener *l, struct sock *s, struct conn_cookies *cookies);
/* Takes over the socket for a leaf link, and sends nothing yet. */
struct conn *conn_new_link(struct listener *l, struct sock *s, const struct conn_kind *kind);
/* Starts an accepted connection with TLS or INFO. `websocket`: its socket is one, after the upgrade. */
void conn_start(struct conn *c, bool websocket);
/* Lets a new connection begin with a PROXY header, if it comes from a trusted address. */
void conn_expect_proxy(struct conn *c);
/* Says why (PROTO_NONE: nothing), lets the bytes go out, then closes. Harmless when it is ending
 * already. */
void conn_end(struct conn *c, enum proto_error error, enum close_reason reason);
/* All that is pending goes to the kernel, as far as it takes it. */
void conn_flush(struct conn *c);
void conn_send_info(struct conn *c);
/* -ERR '<text>', the connection goes on. */
void conn_error(struct conn *c, const char *text);
/* An error line in the log about this client; too many in one second are only counted. */
void conn_complain(struct conn *c, const char *format, ...) PRINTF_LIKE(2, 3);
/* Sends the text as -ERR, and complains with it. */
void conn_refuse(struct conn *c, const char *text);
/* Logs a line that starts with the connection's address and id. */
#define CONN_LOG(level, c, format, ...)                                                            \
    LOG(level, "%s - cid:%llu - " format, (c)->address, (unsigned long long)(c)->cid, ##__VA_ARGS__)
/* Bytes for the client, out at the end of the turn. */
void conn_send(struct conn *c, struct text bytes);
/* Writes "host:port" without its port and brackets, and returns `out`. */
const char *conn_address_host(const char *address, char *out, size_t bytes);
/* Returns the lowest of three limits. The user's and the account's are negative if there is none. */
static inline uint64_t conn_limit(uint64_t server, int64_t user, int64_t account)
{
    uint64_t limit = user >= 0 && (uint64_t)user < server ? (uint64_t)user : server;
    return account >= 0 && (uint64_t)account < limit ? (uint64_t)account : limit;
}
/* For conn_*.c alone. */
void conn_move(struct conn *c, enum conn_state next);
void conn_free(struct conn *c);
void conn_dirty(struct conn *c); /* bytes were added to out */
void conn_timer_start(struct conn *c, uint64_t delay_ns);
void conn_first_ping(struct conn *c);
void conn_begin(struct conn *c);                    /* NEW: rights of nobody, time to log in */
bool conn_full(const struct conn *c);               /* it is one too many */
void conn_closed(struct sock *s, int rc, bool reset);
void conn_drained(struct sock *s);
void conn_shed_step(struct scheduler_task *task, struct list_node *item);

/* ---- conn_in.c ---- */
void conn_take(struct conn *c, struct sock *s);   /* from now on its bytes come from there */
void conn_keep(struct conn *c, struct text left); /* for the next read to begin with */
/* Allocates the memory for the large message that is arriving, and continues reading. */
void conn_continue_large(struct conn *c);
/* Removes one reason for a pause, and continues reading if it was the last. */
void conn_resume(struct conn *c, enum conn_pause reason);
/* Ends all pauses of a connection that ends. Its further input is dropped. */
void conn_drop_input(struct conn *c);
void conn_input_step(struct scheduler_task *task, struct list_node *item);
/* What it published goes to this peer, whose link takes no more for now. */
void conn_wait_for(struct conn *c, node_id peer);
void conn_stall_due(struct wheel_entry *e);

/* ---- conn_tls.c: a connection to a port with TLS, until it is NEW ---- */
void conn_tls_begin(struct conn *c);
/* Its timer in this state. */
void conn_tls_due(struct conn *c);
/* Why it ended in this state. */
enum close_reason conn_tls_failed(struct conn *c, struct sock *s, int rc);

/* ---- conn_ops.c: what each operation does ---- */
void conn_op(struct conn *c, const struct parser_op *op, struct slice owner);
/* Pauses a connection that has just published, if JetStream's proposals are over budget. */
void conn_published(struct conn *c);
/* ---- conn_login.c: CONNECT ---- */
void conn_login(struct conn *c, const struct parser_op *op);
void conn_login_expired(struct wheel_entry *e);
/* Gives a new connection the rights of a client without credentials. False: there are none. */
bool conn_login_nobody(struct conn *c);
/* Counts a connection that works without a CONNECT against its account's limit, which may end it. */
void conn_login_implied(struct conn *c);
/* Adds to, or takes from, the count of its account. */
void conn_login_count(struct conn *c, bool add);
/* After a reload: who it is now. Subscriptions that are denied now go, with an error. */
void conn_login_again(struct conn *c);
/* ---- info.c ---- */
void info_write(const struct conn *c, struct writer *w); /* Appends the INFO line. */
/* ---- conn_subs.c ---- */
struct text conn_sub_sid(const void *value); /* The key of conn.by_sid. */
void conn_subs_add(struct conn *c, const struct parser_op *op);
void conn_subs_max(struct conn *c, const struct parser_op *op);
void conn_subs_clear(struct conn *c);
/* Drops subscriptions of a connection that ends. Returns false if it has left some to the
 * scheduler. */
bool conn_subs_shed(struct conn *c);
/* It is about to be sent away: consumers turn to others, or wait, and it has time to ack what it got
 * from them. False: it was there for none. */
bool conn_subs_leave(struct conn *c);
void conn_subs_recheck(struct conn *c);
/* Returns whether the queue has space for a message; if not, the connection is ended. */
bool conn_has_space(struct conn *c, const struct message *m);
/* Queues a message's header, body and line end, after a control line that ends at `to`. The caller
 * got that space from outq_room, with conn_payload_room bytes to spare. */
void conn_put_payload(struct conn *c, uint8_t *to, const struct message *m);
size_t conn_payload_room(const struct conn *c, const struct message *m);
void conn_overrun(struct conn *c); /* more waits for it than may */
/* Delivers a message to one of the connection's own subscriptions that match, if it has any. */
void conn_subs_answer(struct conn *c, const struct message *m);
