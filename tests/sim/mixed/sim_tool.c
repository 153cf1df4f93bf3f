#include "tests/sim/mixed/sim_tool.h"

#include <errno.h>
#include <ftw.h>
#include <limits.h>
#include <poll.h>
#include <semaphore.h>
#include <signal.h>
#include <spawn.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "broker/auth/backup_right.h"
#include "cmd/tool/backup/backup_tools.h"
#include "cmd/tool/backup/follow_log.h"
#include "cmd/tool/backup/follow_replay.h"
#include "cmd/tool/backup/typed_time.h"
#include "cmd/tool/tools.h"
#include "store/state/state.h"

#define STEP_NS (100 * NS_PER_US) /* The world runs this long between two checks of the socket. */
#define DIAL_NS (2 * NS_PER_S)
#define READ_BYTES KIB(64)
#define URL "nats://" TOOL_USER ":" TOOL_USER "@127.0.0.1:4222" /* Never dialled. */

/* A tool has one connection at a time. */
static struct {
    struct js_world *world;
    unsigned node;
    struct sock *sock;
    bool dialling;
    struct writer in, out;
    char dir[PATH_MAX];
    bool (*done)(void *ctx); /* Ends a following backup; NULL: none runs. */
    void *ctx;
    void (*submit)(struct env_worker *worker, struct env_job *job); /* The real environment's. */
} tool;

/* ---- the simulated connection ---- */

static void drop_front(struct writer *w, size_t bytes)
{
    w->bytes -= bytes;
    memmove(w->base, w->base + bytes, w->bytes);
}

static void flush(void *ctx)
{
    (void)ctx;
    if (tool.sock == NULL || tool.out.bytes == 0) return;
    struct sock_part part = {tool.out.base, tool.out.bytes};
    ptrdiff_t sent = tool.sock->ops->write(tool.sock, &part, 1);
    if (sent > 0) drop_front(&tool.out, (size_t)sent);
}

static void on_drained(struct sock *s)
{
    flush(s);
}

static void *on_room(struct sock *s, size_t *bytes)
{
    (void)s;
    if (tool.in.bytes_max - tool.in.bytes < READ_BYTES) writer_grow(&tool.in, READ_BYTES);
    *bytes = tool.in.bytes_max - tool.in.bytes;
    return tool.in.base + tool.in.bytes;
}

static void on_data(struct sock *s, size_t bytes)
{
    (void)s;
    tool.in.bytes += bytes;
}

static void on_closed(struct sock *s, int rc, bool reset)
{
    (void)s;
    (void)rc;
    (void)reset;
    tool.sock = NULL;
}

static void on_connected(void *ctx, int rc, bool refused, struct sock *s)
{
    static const struct sock_events events = {
        .data = on_data, .room = on_room, .drained = on_drained, .closed = on_closed};
    (void)ctx;
    (void)refused;
    tool.dialling = false;
    if (rc != 0) return;
    tool.sock = s;
    s->events = &events;
}

static void dial(void *ctx)
{
    struct js_world *w = ctx;
    tool.dialling = true;
    w->client_net->ops->dial(w->client_net, w->node[tool.node].name, JS_CLIENT_PORT, DIAL_NS,
                             on_connected, NULL);
}

static void close_sock(void *ctx)
{
    (void)ctx;
    if (tool.sock != NULL) tool.sock->ops->close(tool.sock);
}

static void as_client(void (*call)(void *ctx))
{
    bool alive = sim_env_call(tool.world->client_env, call, tool.world);
    CHECK(alive);
}

static void run_world(uint64_t ns)
{
    sim_run(tool.world->sim, tool.world->sim->now_ns + ns);
}

static void disconnect(void)
{
    as_client(close_sock);
    while (tool.sock != NULL)
        run_world(STEP_NS);
    tool.in.bytes = tool.out.bytes = 0;
}

/* ---- the calls that the linker redirects ---- */

int sim_tool_connect(int fd, const struct sockaddr *to, socklen_t bytes) __asm__("__wrap_connect");
ssize_t sim_tool_send(int fd, const void *at, size_t bytes, int flags) __asm__("__wrap_send");
ssize_t sim_tool_recv(int fd, void *at, size_t bytes, int flags) __asm__("__wrap_recv");
int sim_tool_poll(struct pollfd *fds, nfds_t count, int wait_ms) __asm__("__wrap_poll");
int sim_tool_usleep(useconds_t us) __asm__("__wrap_usleep");
int sim_tool_open_kv(struct env *env,
                     const char *dir,
                     uint64_t cache_bytes,
                     struct kv **out) __asm__("__wrap_kv_rocks_open_read_only");
int sim_tool_open_copy(struct env *env,
                       const char *dir,
                       uint64_t cache_bytes,
                       struct kv **out) __asm__("__wrap_kv_rocks_open");
int sim_tool_open_rocks(struct env *env,
                        const char *dir,
                        uint64_t cache_bytes,
                        struct kv **out) __asm__("__real_kv_rocks_open");
int sim_tool_spawn(pid_t *child) __asm__("__wrap_posix_spawn");
int sim_tool_open_state(const struct state_options *o,
                        struct state **out) __asm__("__wrap_state_open");
int sim_tool_open_real_state(const struct state_options *o,
                             struct state **out) __asm__("__real_state_open");

int sim_tool_connect(int fd, const struct sockaddr *to, socklen_t bytes)
{
    (void)fd;
    (void)to;
    (void)bytes;
    disconnect();
    as_client(dial);
    while (tool.dialling)
        run_world(STEP_NS);
    errno = ECONNREFUSED;
    return tool.sock != NULL ? 0 : -1;
}

ssize_t sim_tool_send(int fd, const void *at, size_t bytes, int flags)
{
    (void)fd;
    (void)flags;
    writer_put(&tool.out, at, bytes);
    as_client(flush);
    return (ssize_t)bytes;
}

int sim_tool_poll(struct pollfd *fds, nfds_t count, int wait_ms)
{
    const struct sim *s = tool.world->sim;
    uint64_t until_ns = s->now_ns + (uint64_t)wait_ms * NS_PER_MS;
    CHECK(count == 1 && wait_ms >= 0);
    fds->revents = fds->events;
    while (fds->events == POLLIN && tool.in.bytes == 0 && tool.sock != NULL) {
        if (s->now_ns >= until_ns) return 0;
        run_world(STEP_NS);
    }
    return 1;
}

ssize_t sim_tool_recv(int fd, void *at, size_t bytes, int flags)
{
    (void)fd;
    (void)flags;
    if (bytes > tool.in.bytes) bytes = tool.in.bytes;
    memcpy(at, tool.in.base, bytes);
    drop_front(&tool.in, bytes);
    return (ssize_t)bytes;
}

int sim_tool_usleep(useconds_t us)
{
    if (tool.done == NULL) run_world(us * NS_PER_US);
    for (uint64_t ns = 0; tool.done != NULL && ns < us * NS_PER_US; ns += NS_PER_MS) {
        run_world(NS_PER_MS);
        if (tool.done(tool.ctx)) return raise(SIGTERM);
    }
    return 0;
}

int sim_tool_spawn(pid_t *child)
{
    *child = 0;
    return 0;
}

/* A tool that replays the log is a replica, so it needs the allowance of the nodes. */
int sim_tool_open_state(const struct state_options *o, struct state **out)
{
    struct state_options same = *o;
    if (tool.world != NULL) same.allowance = tool.world->node[tool.node].options.allowance;
    return sim_tool_open_real_state(&same, out);
}

/* A copy of a backup has the files of a simulated node. A trial restore begins without files. */
int sim_tool_open_copy(struct env *env, const char *dir, uint64_t cache_bytes, struct kv **out)
{
    return (access(dir, F_OK) == 0 ? sim_tool_open_kv : sim_tool_open_rocks)(env, dir, cache_bytes,
                                                                             out);
}

struct barrier {
    struct env_job job;
    sem_t reached;
};

static void barrier_run(struct env_job *job)
{
    CHECK(sem_post(&CONTAINER_OF(job, struct barrier, job)->reached) == 0);
}

static void barrier_done(struct env_job *job)
{
    free(CONTAINER_OF(job, struct barrier, job));
}

static void submit_and_wait(struct env_worker *worker, struct env_job *job)
{
    struct barrier *b = check_alloc(sizeof *b);
    b->job = (struct env_job){.run = barrier_run, .done = barrier_done};
    CHECK(sem_init(&b->reached, 0, 0) == 0);
    tool.submit(worker, job);
    tool.submit(worker, &b->job);
    while (sem_wait(&b->reached) != 0)
        CHECK(errno == EINTR);
}

/* A tool has real threads, and only one thread at a time may use a simulated store. */
int sim_tool_open_kv(struct env *env, const char *dir, uint64_t cache_bytes, struct kv **out)
{
    static struct env_ops ops;
    (void)cache_bytes;
    if (env->ops != &ops) {
        ops = *env->ops;
        tool.submit = ops.worker_submit;
        ops.worker_submit = submit_and_wait;
        env->ops = &ops;
    }
    return sim_kv_open(sim_kv_new(), env, dir, out);
}

/* ---- the tools ---- */

static int remove_entry(const char *path, const struct stat *status, int type, struct FTW *at)
{
    (void)status;
    (void)type;
    (void)at;
    return remove(path);
}

static void remove_backup(void)
{
    (void)nftw(tool.dir, remove_entry, 8, FTW_DEPTH | FTW_PHYS);
}

/* A tool gets its node's key, and can read what the node wrote with the other one. */
static void set_keys(const char *key)
{
    bool first = key != NULL && strcmp(key, JS_KEY) == 0;
    CHECK((key != NULL ? setenv("GANNET_STORE_KEY", key, 1) : unsetenv("GANNET_STORE_KEY")) == 0);
    CHECK(setenv("GANNET_STORE_PREV_KEY", first ? JS_OTHER_KEY : JS_KEY, 1) == 0);
}

/* Only a trace shows the tool's standard output. */
static void begin_tool(struct js_world *w, unsigned node)
{
    const char *parent = getenv("TMPDIR");
    tool.node = node;
    set_keys(w->node[node].options.secrets.key);
    if (tool.world == w) return;
    tool.world = w;
    if (!w->sim->trace) CHECK(freopen("/dev/null", "w", stdout) != NULL);
    writer_init(&tool.in, READ_BYTES);
    writer_init(&tool.out, READ_BYTES);
    snprintf(tool.dir, sizeof tool.dir, "%s/gannet-sim-XXXXXX", parent != NULL ? parent : "/tmp");
    if (mkdtemp(tool.dir) == NULL)
        sim_fail(w->sim, "cannot create %s: %s", tool.dir, strerror(errno));
}

static void end_tool(const char *name, int status)
{
    disconnect();
    if (status == 0) return;
    remove_backup();
    sim_fail(tool.world->sim, "gannet %s exited with status %d", name, status);
}

void sim_tool_backup(struct js_world *w, unsigned node)
{
    char dir_flag[] = "--dir", server_flag[] = "--server", url[] = URL;
    char *argv[] = {dir_flag, tool.dir, server_flag, url, NULL};
    begin_tool(w, node);
    end_tool("backup", tool_backup(4, argv));
}

void sim_tool_follow(struct js_world *w, unsigned node, bool (*done)(void *ctx), void *ctx)
{
    const struct tool_login login = {
        .name = "gannet backup", .url = URL, .inbox_prefix = BACKUP_RIGHT_INBOX};
    char *no_words[] = {NULL}; /* sim_tool_spawn does not read them. */
    const struct follow_options o = {.dir = tool.dir, .login = &login, .backup = no_words};
    begin_tool(w, node);
    tool.done = done;
    tool.ctx = ctx;
    int rc = follow_log_run(&o);
    tool.done = NULL;
    (void)signal(SIGINT, SIG_DFL);
    (void)signal(SIGTERM, SIG_DFL);
    end_tool("backup --follow", backup_exit_status(rc));
}

void sim_tool_raise_level(struct js_world *w, unsigned node)
{
    char server_flag[] = "--server", url[] = URL;
    char *argv[] = {server_flag, url, NULL};
    begin_tool(w, node);
    end_tool("raise-level", tool_level(2, argv));
}

void sim_tool_restore(struct js_world *w, unsigned node, uint64_t until_ns)
{
    struct arena arena = {0};
    char dir_flag[] = "--dir", server_flag[] = "--server", url[] = URL, until_flag[] = "--until";
    char until[64];
    char *argv[] = {dir_flag, tool.dir, server_flag, url, until_flag, until, NULL};
    snprintf(until, sizeof until, "%s",
             typed_time_text(&arena, SIM_WALL_START_NS + (int64_t)until_ns));
    arena_free(&arena);
    begin_tool(w, node);
    set_keys(JS_KEY);
    end_tool("restore", tool_restore(until_ns != 0 ? 6 : 4, argv));
    remove_backup();
}
