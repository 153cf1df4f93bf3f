/* program.c - flags and config become a node; signals act on it.
 *
 * Start: flags -> file -> effective config -> log -> node_open -> ready: pid and ports files.
 * Stop (INT, TERM): node_stop, then the loop ends and everything is freed, exit 0. */
#include "cmd/program.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <linux/close_range.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "cmd/common/run_files.h"
#include "cmd/common/store_lock.h"
#include "cmd/common/systemd.h"
#include "cmd/common/version.h"
#include "cmd/conf/conf.h"
#include "cmd/conf/conf_apply.h"
#include "cmd/config_watch.h"
#include "cmd/flags.h"
#include "cmd/node/node.h"
#include "cmd/ocis/ocis.h"
#include "cmd/ocis/ocis_front.h"
#include "cmd/settings.h"
#include "cmd/signals.h"
#include "store/base/err.h"
#include "store/base/logger.h"
#include "store/base/output/line_queue.h"
#include "store/base/output/line_queue_codes.h"
#include "store/kv/rocks_room.h"

struct program {
    const struct flags *flags;
    struct conf *conf, *first; /* the one now; the one at start: the node points to texts in it */
    struct conf_applied applied;
    struct node_options options;
    struct env *env;
    struct net *net;
    struct node *node;
    struct signals *signals;
    struct config_watch *watch; /* NULL until it is needed */
    struct systemd systemd;
    char refusal[1024]; /* Why the last reload was refused; empty if it was applied. */
    char ports_file[4096];
    bool lame_duck;
    bool ready, stopping;
    bool start_again;       /* The node stops in order to start with a new config. */
    struct ocis *ocis;      /* `server`: the profile of ocis' own service; NULL: a nats-server */
    struct env_timer grace; /* Delays a stop: for ocis' services, or until a reload is answered. */
};

static int
kv_open(void *ctx, struct env *env, const char *dir, uint64_t cache_bytes, struct kv **out)
{
    (void)ctx;
    return kv_rocks_open(env, dir, cache_bytes, out);
}

/* ---- running ---- */

static void say_start(const struct program *p)
{
    const struct broker_options *b = &p->options.broker;
    LOG(INF, "Starting nats-server");
    LOG(INF, "  Version:  %s", b->version);
    LOG(INF, "  Git:      [gannet %s %s]", VERSION_GANNET, version_commit());
    if (b->cluster_name != NULL) LOG(INF, "  Cluster:  %s", b->cluster_name);
    LOG(INF, "  Name:     %s", b->server_name == NULL ? b->server_id : b->server_name);
    LOG(INF, "  ID:       %s", b->server_id);
    if (p->conf->file != NULL) LOG(INF, "Using configuration file: %s", p->conf->file);
    conf_log_warnings(p->conf);
    if (!b->jetstream) return;
    LOG(INF, "Starting JetStream");
    if (p->conf->jetstream.store_dir == NULL && p->conf->store_dir == NULL)
        LOG_NATS(WRN, "Temporary storage directory used, data could be lost on system reboot");
    LOG(INF, "  Store Directory: \"%s/jetstream\"", p->options.store_dir);
}

static void write_run_files(struct program *p)
{
    const struct conf *c = p->conf;
    const struct broker_ports real = broker_ports(node_broker(p->node));
    const struct broker_options *o = &p->options.broker;
    const struct run_files_port ports[] = {
        {"nats", c->tls.given ? "tls" : "nats", c->listen.host, real.clients},
        {"monitoring", "http", p->options.broker.http_host, real.http},
        {"monitoring", "https", p->options.broker.http_host, real.https},
        {"cluster", "nats", p->options.cluster.host, node_cluster_port(p->node)},
        {"websocket", o->websocket.tls == NULL ? "ws" : "wss", o->websocket.host, real.websocket},
        {"leafnodes", "nats", o->leaf.host, real.leafnodes},
    };
    if (c->pid_file != NULL && run_files_write_pid(c->pid_file) != 0)
        LOG_CODE(ERR, LOG_FILE_FAILED,
                 "Could not write pidfile: %s; check its folder and permissions", c->pid_file);
    if (c->ports_file_dir == NULL) return;
    int rc = run_files_write_ports(c->ports_file_dir, p->flags->argv[0], ports, ARRAY_COUNT(ports),
                                   p->ports_file, sizeof p->ports_file);
    if (rc != 0)
        LOG_CODE(ERR, LOG_FILE_FAILED,
                 "Could not write ports file in %s: %s; check the folder and its permissions",
                 c->ports_file_dir, err_text(rc));
}

/* Clients are accepted: now the real ports are known. From inside node_open the node isn't ours
 * yet. */
static void on_ready(void *ctx)
{
    struct program *p = ctx;
    p->ready = true;
    LOG(INF, "Server is ready");
    if (p->node != NULL) write_run_files(p);
}

static void on_lines_dropped(uint64_t lines)
{
    LOG_CODE(ERR, LOG_LINES_DROPPED,
             "Dropped %llu log lines while the reader of the log stalled; check that program",
             (unsigned long long)lines);
}

/* Replaces the process with itself: a supervisor sees nothing, and no old state survives. */
static void start_again(struct program *p)
{
    sigset_t none;
    systemd_stop(&p->systemd, true);
    LOG(INF, "Starting again");
    (void)line_queue_flush();
    sigemptyset(&none);
    (void)sigprocmask(SIG_SETMASK, &none, NULL);
    signals_hold();
    (void)close_range(STDERR_FILENO + 1, UINT_MAX, CLOSE_RANGE_CLOEXEC);
    execv("/proc/self/exe", p->flags->argv);
    FATAL(EXIT_USAGE, "can't start again: %s; a supervisor has to", strerror(errno));
}

/* A store that waits for room can't be closed: then the process ends there. */
static void on_closing(void *ctx)
{
    struct program *p = ctx;
    run_files_remove(p->ports_file);
    run_files_remove(p->conf->pid_file);
    rocks_room_end();
}
static void on_stopped(void *ctx)
{
    struct program *p = ctx;
    p->node = NULL;
    if (p->start_again && !p->lame_duck) start_again(p);
    LOG(INF, "Server Exiting..");
    env_uv_stop(p->env);
}
static void on_stop(void *ctx)
{
    struct program *p = ctx;
    p->start_again = false; /* A stop signal during a restart ends the process. */
    if (p->stopping) return;
    p->stopping = true;
    if (p->grace.cb != NULL) env_timer_stop(&p->grace);
    LOG(INF, "Initiating Shutdown...");
    systemd_stop(&p->systemd, false);
    node_stop(p->node, on_stopped, p);
}

/* Kubernetes sends it as soon as its preStop hook has made a lame duck of this node, which then
 * goes when its clients have. */
static void on_terminate(void *ctx)
{
    const struct program *p = ctx;
    if (!p->lame_duck) on_stop(ctx);
}

static void on_lame_duck(void *ctx)
{
    struct program *p = ctx;
    if (p->stopping) return;
    p->lame_duck = true;
    LOG(INF, "Entering lame duck mode, stop accepting new clients");
    broker_lame_duck(node_broker(p->node), on_stop, p);
}

/* ocis' services deregister while this one still serves, so it goes last. A second signal ends the
 * wait. */
static void on_grace_over(struct env_timer *t)
{
    struct program *p = CONTAINER_OF(t, struct program, grace);
    LOG(INF, "Shutting down server");
    on_stop(p);
}
static void on_stop_later(void *ctx)
{
    struct program *p = ctx;
    if (p->lame_duck && ocis_front_is_front(p->ocis)) return; /* It ends within seconds. */
    if (p->grace.cb == NULL) {
        LOG(INF, "letting other services deregister");
        env_timer_init(p->env, &p->grace, on_grace_over);
        env_timer_start(&p->grace, OCIS_GRACE_NS);
        return;
    }
    on_stop(p);
}
static void on_reopen(void *ctx)
{
    (void)ctx;
    logger_reopen();
}

/* A node that was told to stop does not come back. */
static void on_restart(void *ctx)
{
    struct program *p = ctx;
    if (!p->stopping) start_again(p);
}

/* The files for scripts go where they lie now. */
static void take_conf(struct program *p, struct conf *now)
{
    struct conf *was = p->conf;
    bool moved = !text_same_string(was->pid_file, now->pid_file) ||
                 !text_same_string(was->ports_file_dir, now->ports_file_dir);
    p->conf = now;
    if (moved && p->ready) {
        run_files_remove(was->pid_file);
        run_files_remove(p->ports_file);
        p->ports_file[0] = 0;
        write_run_files(p);
    }
    if (was != p->first) settings_free(was);
}

static void log_changed(void *ctx, const char *path)
{
    (void)ctx;
    LOG(INF, "Reloaded: %s", path);
}
/* With a log that can't be written half of a reload would be done. */
static int check_log(struct conf *c)
{
    if (c->logger.file == NULL || c->logger.file[0] == 0) return 0;
    FILE *f = fopen(c->logger.file, "ae");
    if (f != NULL) {
        fclose(f);
        return 0;
    }
    snprintf(c->error, sizeof c->error, "log file %s can't be opened: %s", c->logger.file,
             strerror(errno));
    return E_IO;
}

/* Nobody has asked for a retry, and an included file may be empty while someone writes it. */
static int check_retry(const struct program *p, struct conf *now)
{
    if (p->flags->watch_config || !conf_apply_opens(p->conf, now)) return 0;
    snprintf(now->error, sizeof now->error,
             "the files now let anyone connect without a login; if that is meant, reload again");
    return E_DENIED;
}

static void on_restart_due(struct env_timer *t)
{
    struct program *p = CONTAINER_OF(t, struct program, grace);
    p->stopping = p->start_again = true;
    systemd_stop(&p->systemd, true);
    node_stop(p->node, on_stopped, p);
}

/* Restarts from a timer, because the broker still has to answer a reload that came as a request. */
static void restart_soon(struct program *p)
{
    LOG(INF, "The new configuration adds a cluster; restarting to apply it");
    if (p->grace.cb == NULL) env_timer_init(p->env, &p->grace, on_restart_due);
    env_timer_start(&p->grace, NS_PER_MS);
}

/* A retry that fails for the same reason is not logged again. */
static void refuse_reload(struct program *p, char *error, bool retry)
{
    bool repeated = strncmp(p->refusal, error, sizeof p->refusal - 1) == 0;
    snprintf(p->refusal, sizeof p->refusal, "%.1023s", error);
    if (retry && repeated) return;
    for (char *line; (line = strsep(&error, "\n")) != NULL;)
        LOG_NATS(ERR, "Failed to reload server configuration: %s", line);
}

/* What may change while running does; what may not is named and nothing changes. */
static int apply_reload(struct program *p, bool retry)
{
    struct conf *now;
    struct logger_options lo;
    int rc = settings_read(p->flags, NULL, &now);
    struct broker_options *b = &node_options(p->node)->broker;
    if (rc == 0) rc = conf_tls_check(now); /* before it is said what changes */
    if (rc == 0 && retry) rc = check_retry(p, now);
    if (rc == 0) rc = check_log(now);
    if (rc == 0) rc = conf_diff(p->conf, now, log_changed, p);
    if (rc == 0 && p->conf->cluster.listen.port == 0 && now->cluster.listen.port != 0) {
        settings_free(now);
        restart_soon(p);
        return 0;
    }
    if (rc == 0) rc = conf_apply_tls(now, p->env, &p->applied, b);
    if (rc != 0) {
        refuse_reload(p, now->error, retry);
        settings_free(now);
        return rc;
    }
    conf_apply_logger(now, false, &lo);
    if (logger_open(&lo) != 0)
        LOG_CODE(ERR, LOG_FILE_FAILED,
                 "log file %s can't be opened; logging continues at the old place. Check its "
                 "permissions and reload",
                 lo.file);
    conf_apply_users(now, &p->applied, b);
    conf_apply_limits(now, node_options(p->node));
    conf_apply_metadata(now, b);
    b->reload_refused = false;
    b->restart_needed = conf_diff_needs_restart(p->first, now);
    broker_reload(node_broker(p->node));
    node_set_routes(p->node, now->cluster.addresses, now->cluster.route_count);
    conf_log_warnings(now);
    take_conf(p, now);
    LOG(INF, "Reloaded server configuration");
    return 0;
}

static void on_config_changed(void *ctx);

static void watch_config(struct program *p)
{
    const struct config_watch_options o = {.env = p->env,
                                           .path = p->flags->config,
                                           .loaded = &p->conf->tree,
                                           .always = p->flags->watch_config,
                                           .changed = on_config_changed,
                                           .ctx = p};
    if (p->watch == NULL && o.path != NULL) p->watch = config_watch_new(&o);
}

/* After a refusal the watch tries again until the files are right. */
static int reload(struct program *p, bool retry)
{
    if (p->stopping) return E_CANCELED;
    int rc = apply_reload(p, retry);
    node_options(p->node)->broker.reload_refused = rc != 0;
    if (rc == 0) p->refusal[0] = 0;
    if (rc != 0) watch_config(p);
    config_watch_reloaded(p->watch, rc != 0);
    return rc;
}
static void on_config_changed(void *ctx)
{
    (void)reload(ctx, true);
}
static int on_reload_request(void *ctx, char *why, size_t why_bytes)
{
    struct program *p = ctx;
    int rc = reload(p, false);
    if (rc != 0) snprintf(why, why_bytes, "%s", p->refusal);
    return rc;
}
static void on_reload_signal(void *ctx)
{
    struct program *p = ctx;
    if (p->ocis != NULL) {
        on_stop_later(p);
    } else {
        (void)reload(p, false);
    }
    systemd_reloaded(p->refusal);
}

static int exit_status(int rc)
{
    return rc == E_CORRUPT || rc == E_FOREIGN ? EXIT_CORRUPT : rc == E_IO ? EXIT_DISK : EXIT_USAGE;
}

static struct signals *watch_signals(struct program *p)
{
    struct signals_options so = {.env = p->env,
                                 .stop = on_stop,
                                 .terminate = on_terminate,
                                 .reopen = on_reopen,
                                 .lame_duck = on_lame_duck,
                                 .reload = on_reload_signal,
                                 .ctx = p};
    if (p->ocis != NULL) so.stop = so.terminate = so.quit = on_stop_later;
    return signals_new(&so);
}

static int refuse_config(const struct program *p)
{
    fprintf(stderr, "%s: %s\n", p->flags->program, p->conf->error);
    return systemd_bad_config(p->conf->error);
}

static bool store_in_use(const struct program *p)
{
    char dir[PATH_MAX];
    if (!p->options.broker.jetstream) return false;
    (void)snprintf(dir, sizeof dir, "%s/jetstream", p->options.store_dir);
    (void)p->env->ops->mkdir(p->env, dir); /* node_open reports a failure. */
    if (store_lock_take(dir, STORE_LOCK_WRITE)) return false;
    LOG_CODE(ERR, LOG_START,
             "The store in %s is in use by another process. Stop that process, or choose another "
             "store_dir",
             dir);
    return true;
}

/* A start writes a little, and waits for room where there is none: a supervisor would try again
 * ever more rarely. */
static int open_node(struct program *p)
{
    const struct timespec pause = {.tv_nsec = 500 * (long)NS_PER_MS};
    if (store_in_use(p)) return E_BUSY;
    if (p->options.broker.jetstream) {
        crash_note_read(p->options.store_dir, crash_note_now_s(), &p->options.broker.engine.crashes);
        crash_note_start(p->options.store_dir);
    }
    int rc = node_open(&p->options, &p->node);
    while (rc == E_FULL) {
        LOG_CODE(ERR, LOG_DISK_FULL, "no disk space to start with in %s: trying again",
                 p->options.store_dir);
        nanosleep(&pause, NULL);
        rc = node_open(&p->options, &p->node);
    }
    return rc;
}

static int run(struct program *p)
{
    struct logger_options lo;
    signals_hold();
    line_queue_enable(on_lines_dropped);
    conf_apply_logger(p->conf, false, &lo);
    if (p->ocis != NULL) ocis_logger(p->ocis, &lo);
    if (logger_open(&lo) != 0) {
        fprintf(stderr, "%s: log file %s can't be opened\n", p->flags->program, lo.file);
        return EXIT_USAGE;
    }
    p->env = env_uv_new();
    p->net = net_uv_new(p->env);
    if (conf_apply(p->conf, p->env, &p->applied, &p->options) != 0) return refuse_config(p);
    if (p->ocis != NULL) ocis_node(p->ocis, &p->options);
    p->first = p->conf;
    struct node_options *o = &p->options;
    o->env = p->env;
    o->net = p->net;
    o->kv_open = kv_open;
    o->ready = on_ready;
    o->restart = on_restart;
    o->closing = on_closing;
    o->ctx = p;
    o->broker.reload_ctx = p;
    if (p->ocis == NULL) o->broker.reload = on_reload_request;
    o->broker.version = VERSION_NATS;
    o->broker.turns = env_uv_turns(p->env);
    broker_make_id(p->env, &o->broker);
    say_start(p);
    /* In a cluster a client had better go to another node, so there it is refused. */
    if (!o->clustered && o->broker.leaf.host != NULL)
        net_uv_listen_early(p->net, o->broker.leaf.host, o->broker.leaf.port);
    if (!o->clustered) net_uv_listen_early(p->net, o->broker.host, o->broker.port);
    int rc = open_node(p);
    if (rc != 0) {
        LOG_CODE(FTL, LOG_START, "can't start: %s; the lines above name the cause", err_text(rc));
        if (rc == E_KEY) return EXIT_KEY;
        return p->ocis != NULL ? EXIT_USAGE : exit_status(rc);
    }
    p->signals = watch_signals(p);
    if (p->flags->watch_config) watch_config(p);
    systemd_start(&p->systemd, p->env, node_broker(p->node));
    if (p->ready) write_run_files(p);
    env_uv_run(p->env);
    config_watch_free(p->watch);
    signals_free(p->signals);
    conf_tls_free(&p->applied.tls);
    net_uv_free(p->net);
    env_uv_free(p->env);
    return 0;
}

int program_run(const struct flags *f, struct ocis *ocis)
{
    static struct program p;
    p.flags = f;
    p.ocis = ocis;
    if (settings_read(f, ocis, &p.conf) != 0) return refuse_config(&p);
    if (ocis != NULL && ocis_make_certificate(ocis) != 0) {
        fprintf(stderr, "%s: %s\n", f->program, ocis->error);
        return EXIT_USAGE;
    }
    return run(&p);
}
