#include "tests/sim/mixed/sim_tool.h"

#include <errno.h>
#include <ftw.h>
#include <limits.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "cmd/tool/backup/backup_tools.h"
#include "cmd/tool/tools.h"

#define STEP_NS (100 * NS_PER_US) /* The world runs this long between two checks of the socket. */
#define DIAL_NS (2 * NS_PER_S)
#define READ_BYTES KIB(64)

/* A tool has one connection at a time. */
static struct {
    struct js_world *world;
    unsigned node;
    struct sock *sock;
    bool dialling;
    struct writer in, out;
    char dir[PATH_MAX];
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
    run_world(us * NS_PER_US);
    return 0;
}

int sim_tool_open_kv(struct env *env, const char *dir, uint64_t cache_bytes, struct kv **out)
{
    (void)cache_bytes;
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

/* Only a trace shows the tool's standard output. */
static void run_tool(const char *name, int (*tool_main)(int argc, char **argv))
{
    char dir_flag[] = "--dir", server_flag[] = "--server";
    char url[] = "nats://" TOOL_USER ":" TOOL_USER "@127.0.0.1:4222"; /* Never dialled. */
    char *argv[] = {dir_flag, tool.dir, server_flag, url, NULL};
    if (!tool.world->sim->trace) CHECK(freopen("/dev/null", "w", stdout) != NULL);
    int status = tool_main(4, argv);
    disconnect();
    if (status == 0) return;
    remove_backup();
    sim_fail(tool.world->sim, "gannet %s exited with status %d", name, status);
}

void sim_tool_backup(struct js_world *w, unsigned node)
{
    const char *parent = getenv("TMPDIR");
    tool.world = w;
    tool.node = node;
    CHECK(setenv("GANNET_STORE_KEY", JS_KEY, 1) == 0);
    CHECK(setenv("GANNET_STORE_PREV_KEY", JS_OTHER_KEY, 1) == 0);
    writer_init(&tool.in, READ_BYTES);
    writer_init(&tool.out, READ_BYTES);
    snprintf(tool.dir, sizeof tool.dir, "%s/gannet-sim-XXXXXX", parent != NULL ? parent : "/tmp");
    if (mkdtemp(tool.dir) == NULL)
        sim_fail(w->sim, "cannot create %s: %s", tool.dir, strerror(errno));
    run_tool("backup", tool_backup);
}

void sim_tool_restore(struct js_world *w, unsigned node)
{
    CHECK(w == tool.world);
    tool.node = node;
    run_tool("restore", tool_restore);
    remove_backup();
}
