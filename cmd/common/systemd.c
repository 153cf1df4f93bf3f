/* systemd.c - see systemd.h. A notification is one datagram of NAME=VALUE lines (sd_notify(3)). */
#include "cmd/common/systemd.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <time.h>
#include <unistd.h>

#include "broker/broker.h"
#include "cmd/common/run_files.h"
#include "store/base/file.h"

#define TICK_NS (250 * NS_PER_MS)
#define TICKS_PER_PING 4
/* A member may have to wait for the other machines, which must not hold up this one's boot. */
#define START_TICKS_MAX 40
#define LOADING_WATCHDOG_US "900000000" /* As the unit's TimeoutStartSec. */
#define RELOAD_POLL_NS (50 * (long)NS_PER_MS)
#define RELOAD_POLLS 600
#define EXIT_NOT_CONFIGURED 6 /* The LSB's status, which systemd shows by that name. */

static bool supervised(void)
{
    return getenv("NOTIFY_SOCKET") != NULL;
}

/* Sends NAME=VALUE, with the value on one line. */
static void notify(const char *name, const char *value)
{
    const char *path = getenv("NOTIFY_SOCKET");
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    char message[1024];
    if (path == NULL || strlen(path) >= sizeof address.sun_path) return;
    memcpy(address.sun_path, path, strlen(path));
    if (path[0] == '@') address.sun_path[0] = '\0';
    (void)snprintf(message, sizeof message, "%s=%s", name, value);
    int fd = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    if (fd < 0) return;
    (void)sendto(fd, message, strcspn(message, "\n"), MSG_NOSIGNAL, (struct sockaddr *)&address,
                 (socklen_t)(offsetof(struct sockaddr_un, sun_path) + strlen(path)));
    (void)close(fd);
}

static void tick(struct env_timer *t)
{
    struct systemd *s = CONTAINER_OF(t, struct systemd, timer);
    char status[sizeof s->status];
    enum broker_health health = broker_health(s->broker, status, sizeof status);
    if (strcmp(status, s->status) != 0) notify("STATUS", status);
    memcpy(s->status, status, sizeof status);
    if (!s->started && (health == BROKER_READY || s->ticks >= START_TICKS_MAX)) {
        s->started = true;
        notify("READY", "1");
    }
    if (health != BROKER_STALLED && s->ticks % TICKS_PER_PING == 0) notify("WATCHDOG", "1");
    s->ticks++;
    env_timer_start(t, TICK_NS);
}

void systemd_start(struct systemd *s, struct env *env, struct broker *broker)
{
    const char *watchdog_us = getenv("WATCHDOG_USEC");
    if (!supervised()) return;
    *s = (struct systemd){.broker = broker};
    if (watchdog_us != NULL) notify("WATCHDOG_USEC", watchdog_us);
    env_timer_init(env, &s->timer, tick);
    env_timer_start(&s->timer, 0);
}

void systemd_stop(struct systemd *s, bool again)
{
    if (s->broker != NULL) env_timer_stop(&s->timer);
    s->broker = NULL;
    notify("STATUS", again ? "Starting again" : "Stopping");
    if (!again) notify("STOPPING", "1");
    if (again && getenv("WATCHDOG_USEC") != NULL) notify("WATCHDOG_USEC", LOADING_WATCHDOG_US);
}

int systemd_bad_config(const char *error)
{
    notify("STATUS", error);
    return supervised() ? EXIT_NOT_CONFIGURED : EXIT_USAGE;
}

/* ---- the result of a reload: a file in the unit's runtime directory ---- */

static bool result_path(char path[PATH_MAX])
{
    const char *dirs = getenv("RUNTIME_DIRECTORY");
    if (dirs == NULL) return false;
    (void)snprintf(path, PATH_MAX, "%.*s/reload-result", (int)strcspn(dirs, ":"), dirs);
    return true;
}

void systemd_reloaded(const char *error)
{
    char path[PATH_MAX];
    if (result_path(path)) (void)run_files_write(path, text_of(error));
}

bool systemd_expect_reload(int pid)
{
    char path[PATH_MAX];
    const char *main_pid = getenv("MAINPID");
    if (main_pid == NULL || strtol(main_pid, NULL, 10) != pid || !result_path(path)) return false;
    (void)unlink(path);
    return true;
}

bool systemd_await_reload(char *error, size_t bytes)
{
    const struct timespec pause = {.tv_nsec = RELOAD_POLL_NS};
    char path[PATH_MAX];
    for (int i = 0; i < RELOAD_POLLS && result_path(path); i++) {
        ptrdiff_t got = file_read_external(path, error, bytes - 1);
        if (got >= 0) {
            error[got] = '\0';
            return got == 0;
        }
        (void)nanosleep(&pause, NULL);
    }
    (void)snprintf(error, bytes, "the server has not answered the reload; see its log");
    return false;
}
