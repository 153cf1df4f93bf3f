/* monitor.h - what an operator sees: the same answers over HTTP (http.h) and over $SYS.REQ (sys.h).
 * Each endpoint is a function that writes one JSON object. Thread: loop.
 * Source: protocol reference, sections 4 and 15. */
#pragma once

#include "broker/client/listener.h"
#include "broker/js/engine.h"
#include "broker/monitor/common/answer.h"
#include "broker/monitor/common/broker_parts.h"
#include "broker/monitor/current.h"
#include "broker/monitor/status/lag.h"
#include "broker/monitor/status/stream_work.h"
#include "broker/monitor/status/withdrawn.h"
#include "store/base/json_out.h"

#define MONITOR_CONNS_MAX 1024 /* of one page of /connz, as in nats-server */
#define MONITOR_PARAMS_MAX 24
#define MONITOR_CERTIFICATES_MAX 4

struct conn_sub;

/* The sources of all figures. engine, and state, group and cluster in parts, may be NULL. */
struct monitor {
    const struct broker_options *o;
    const struct broker_parts *parts;
    struct env *env;
    struct router *router;
    struct listener *listener;
    struct engine *engine;
    struct mono start;
    int64_t start_ns, config_ns; /* Times of the start and of the last reload. */
    int http_port, https_port;
    struct leaf *leaf;
    struct front *front;
    int ws_port, leafnode_port;        /* 0: off */
    uint64_t request_counts[32];       /* per row of the endpoint table */
    uint64_t cpu_wall_ns, cpu_used_ns; /* As of the last sample of process_cpu. */
    double cpu;
    struct current current;
    struct lag lag;
    struct stream_work stream_work;
    struct withdrawn withdrawn;
    /* Set by monitor_start. */
    const struct monitor_row *rows; /* The table of endpoints, which /statusz lists. */
    size_t row_count;
    struct scheduler_task answers;
    struct vitals *vitals;
    struct reports *reports;
};

/* Starts sampling this node and reporting to its peers. The fields up to config_ns are set. */
void monitor_start(struct monitor *m);
/* The HTTP ports and the system services are closed before. */
void monitor_stop(struct monitor *m);
/* Returns true if apply makes no progress for a reason that a restart may cure. */
bool monitor_apply_stands_still(const struct monitor *m);
/* Records that a backup of the whole cluster has just completed. Call it on any one node: the
 * others learn of it within a second, and each keeps the time in its store directory. */
void monitor_backup_completed(struct monitor *m);

/* Parameters of one request, from a URL's query or a JSON body. Texts are decoded and end in NUL.
 */
struct monitor_query {
    struct {
        char name[32];
        char value[512];
    } params[MONITOR_PARAMS_MAX];
    size_t count;
    bool bad;        /* A parameter is malformed: the answer is 400. */
    char error[256]; /* set by an endpoint that answers 400 or more */
    /* Set by an endpoint that answers 200 and has more to write. The query outlives it. */
    struct answer_rest *rest;
};
void monitor_query_url(struct monitor_query *q, struct text query);
/* Reads a $SYS request's options under the URL's names. Returns false unless it is an object. */
bool monitor_query_json(struct monitor_query *q, struct text json);
void monitor_query_add(struct monitor_query *q, const char *name, struct text value);
/* Replaces all values of a parameter, so that the client cannot choose it. */
void monitor_query_only(struct monitor_query *q, const char *name, struct text value);
const char *monitor_query_text(const struct monitor_query *q,
                               const char *name); /* "" when absent */
/* Returns true if the parameter is absent or has this value among its values. */
bool monitor_query_allows(const struct monitor_query *q, const char *name, const char *value);
bool monitor_query_flag(struct monitor_query *q, const char *name);
uint64_t monitor_query_number(struct monitor_query *q, const char *name, uint64_t absent);
/* Returns the parameter "limit", which is the size of a page. */
uint64_t monitor_query_limit(struct monitor_query *q);
/* Sets q->error, and returns the status. */
int monitor_query_refuse(struct monitor_query *q, int status, const char *format, ...)
    PRINTF_LIKE(3, 4);

/* Members go into the object that the caller has opened. Returns the HTTP status; from 400 on
 * q->error says why, and what was written is thrown away. An endpoint that answers with text gets
 * no open object and writes to j->w. */
typedef int (*monitor_endpoint)(struct monitor *m, struct monitor_query *q, struct json_out *j);

int varz_answer(struct monitor *m, struct monitor_query *q, struct json_out *j);
int connz_answer(struct monitor *m, struct monitor_query *q, struct json_out *j);
int routez_answer(struct monitor *m, struct monitor_query *q, struct json_out *j);
int routez_gateways(struct monitor *m, struct monitor_query *q, struct json_out *j);
int routez_leafs(struct monitor *m, struct monitor_query *q, struct json_out *j);
int subsz_answer(struct monitor *m, struct monitor_query *q, struct json_out *j);
int accountz_answer(struct monitor *m, struct monitor_query *q, struct json_out *j);
int accountz_stats(struct monitor *m, struct monitor_query *q, struct json_out *j);
/* Writes the members of the one account that the request names. Returns 500 if there is none. */
int accountz_info(struct monitor *m, struct monitor_query *q, struct json_out *j);
int accountz_conns(struct monitor *m, struct monitor_query *q, struct json_out *j);
int jsz_account(struct monitor *m, struct monitor_query *q, struct json_out *j);
/* Returns true if accountz_stats would list an account. */
bool accountz_has_stats(struct monitor *m, struct monitor_query *q);
int jsz_answer(struct monitor *m, struct monitor_query *q, struct json_out *j);
int policyz_answer(struct monitor *m, struct monitor_query *q, struct json_out *j);
int raftz_answer(struct monitor *m, struct monitor_query *q, struct json_out *j);
int raftz_queues(struct monitor *m, struct monitor_query *q, struct json_out *j);
int process_expvarz(struct monitor *m, struct monitor_query *q, struct json_out *j);
int process_profilez(struct monitor *m, struct monitor_query *q, struct json_out *j);
int statusz_answer(struct monitor *m, struct monitor_query *q, struct json_out *j);
int metrics_answer(struct monitor *m, struct monitor_query *q, struct json_out *j);
int page_answer(struct monitor *m, struct monitor_query *q, struct json_out *j);
int healthz_answer(struct monitor *m, struct monitor_query *q, struct json_out *j);
int healthz_live(struct monitor *m, struct monitor_query *q, struct json_out *j);
/* Answers 200 if clients are accepted. */
int healthz_accepts(struct monitor *m, struct monitor_query *q, struct json_out *j);
int healthz_ready(struct monitor *m, struct monitor_query *q, struct json_out *j);
enum broker_health healthz_line(struct monitor *m, char *line, size_t bytes);
int healthz_startup(struct monitor *m, struct monitor_query *q, struct json_out *j);

/* ---- pieces that several endpoints share ---- */
/* Writes the members "server_id" and "now". */
void monitor_head(struct monitor *m, struct json_out *j);
/* Writes the members "tags" and "metadata", if the server has any. */
void monitor_tags(const struct broker_options *o, struct json_out *j);
/* Writes a duration as nats-server shows uptimes: "1d2h3m4s". */
void monitor_uptime(struct json_out *j, const char *key, uint64_t ns);
/* Writes the member "rtt", unless the round-trip time is 0. */
void monitor_rtt(struct json_out *j, uint64_t ns);
/* Writes the object "jetstream"; with `peers` also the replicas of the Raft group. */
void monitor_js(struct monitor *m, struct json_out *j, bool peers);
/* Writes the array "replicas" with each member's lag. */
void monitor_js_replicas(struct monitor *m, struct json_out *j);
/* Returns the next account that has JetStream, or NULL. `at` is NULL for the first. */
struct account *monitor_js_account_next(struct accounts *accounts, struct account *at);
/* Returns the number of peers that are connected. */
uint64_t monitor_routes_up(const struct monitor *m);
/* Fills `out` with the listeners' certificates that expire, and returns their number. */
size_t monitor_certificates(const struct broker_options *o,
                            const struct tls_conf *out[MONITOR_CERTIFICATES_MAX]);
/* Writes an object with the members "msgs" and "bytes". */
void monitor_traffic(struct json_out *j, const char *key, uint64_t msgs, uint64_t bytes);
/* Writes an account's connections and traffic as members of the open object. */
void accountz_write_stats(const struct account *a, struct json_out *j);
/* Writes the member "statsz". */
void statsz_write(struct monitor *m, struct json_out *j);
/* Writes one subscription as an element of an array. */
void subsz_write_sub(const struct conn_sub *s, struct json_out *j);

enum monitor_format {
    MONITOR_JSON,
    MONITOR_HEALTH, /* JSON on one line, which is sent with an error status too. */
    MONITOR_METRICS,
    MONITOR_HTML,
};
/* Whether the debug port of `gannet server` has the endpoint too. */
enum monitor_debug { DEBUG_ABSENT, DEBUG_PUBLIC, DEBUG_TOKEN };
struct monitor_row {
    const char *path; /* NULL: not served over HTTP. */
    monitor_endpoint answer;
    enum monitor_format format;
    enum monitor_debug debug;
    const char *sys; /* X of $SYS.REQ.SERVER.PING.X; NULL: not served there. */
};
extern const struct monitor_row monitor_rows[];
extern const size_t monitor_row_count;
/* Finds an endpoint by its path, or by its name under $SYS. */
const struct monitor_row *monitor_find(struct text name, bool sys);
/* Returns true if this node's HTTP port has the endpoint. */
bool monitor_serves(const struct monitor *m, const struct monitor_row *row);

/* process.c: this process, from /proc. */
void process_write(struct monitor *m, struct json_out *j); /* Its memory, cores and CPU use. */
uint64_t process_rss_bytes(void);
double process_cpu(struct monitor *m); /* Percent of one core since the last sample. */
int process_cores(void);
