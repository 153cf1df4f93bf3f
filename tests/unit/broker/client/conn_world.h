/* conn_world.h - a listener with its router on a fake environment and network, and clients that are plain bytes. */
#pragma once

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "broker/client/conn.h"
#include "store/base/logger.h"
#include "tests/unit/broker/fake.h"

struct fixture {
    struct fake_env env;
    struct fake_net net;
    struct broker_options o;
    struct router *router;
    struct ingress ingress;
    struct listener *listener;
};

static inline void no_log(enum logger_level level, const char *line)
{
    (void)level;
    (void)line;
}

static inline struct text no_urls(void *ctx, bool websocket)
{
    (void)ctx;
    (void)websocket;
    return (struct text){0};
}

static inline void fixture_open(struct fixture *f)
{
    struct router_options ro = {.env = &f->env.base, .self = 1};
    f->router = router_new(&ro);
    f->o.env = &f->env.base;
    f->ingress = (struct ingress){.o = &f->o, .router = f->router};
    struct listener_options lo = {.env = &f->env.base,
                                  .net = &f->net.base,
                                  .router = f->router,
                                  .ingress = &f->ingress,
                                  .broker = &f->o,
                                  .urls = no_urls};
    f->listener = listener_new(&lo);
    assert_int_equal(listener_open(f->listener), 0);
}

static inline int setup(void **state)
{
    struct fixture *f = check_alloc(sizeof *f);
    logger_redirect(no_log);
    fake_env_init(&f->env);
    fake_net_init(&f->net);
    f->o = (struct broker_options){.server_name = "n1",
                                   .version = "2.12.0",
                                   .server_id = "NABC",
                                   .host = "127.0.0.1",
                                   .port = 4222,
                                   .max_payload = 1 << 20,
                                   .max_control_line = 4096,
                                   .max_pending = 64 << 20,
                                   .max_connections = 100,
                                   .ping_interval_ns = 120 * NS_PER_S,
                                   .ping_max = 2,
                                   .write_deadline_ns = 10 * NS_PER_S,
                                   .auth_timeout_ns = 2 * NS_PER_S};
    f->o.accounts = accounts_new();
    fixture_open(f);
    *state = f;
    return 0;
}

static inline void on_empty(void *ctx)
{
    *(bool *)ctx = true;
}

static inline int teardown(void **state)
{
    struct fixture *f = *state;
    bool empty = false;
    listener_close(f->listener, on_empty, &empty);
    fake_work(&f->env);
    LIST_FOREACH_SAFE (struct fake_sock, sock, &f->net.socks, node) {
        fake_sock_free(sock);
    }
    fake_work(&f->env);
    assert_true(empty);
    listener_free(f->listener);
    router_free(f->router);
    accounts_free(f->o.accounts);
    assert_true(list_empty(&f->env.timers));
    free(f);
    return 0;
}

/* Connects, and swallows INFO. */
static inline struct fake_sock *client(struct fixture *f, const char *options)
{
    struct fake_sock *s = fake_connect(&f->net, &f->env);
    char line[512];
    int n = snprintf(line, sizeof line, "CONNECT {%s}\r\nPING\r\n", options);
    (void)fake_feed(s, line, (size_t)n, SIZE_MAX);
    fake_turn(&f->env);
    (void)fake_got(s);
    return s;
}

static inline void feed(struct fixture *f, struct fake_sock *s, const char *bytes)
{
    (void)fake_feed(s, bytes, strlen(bytes), SIZE_MAX);
    fake_turn(&f->env);
}

static inline void expect(struct fixture *f, struct fake_sock *s, const char *want)
{
    (void)f;
    const char *got = fake_got(s);
    if (strcmp(got, want) != 0) fail_msg("got '%s', wanted '%s'", got, want);
}

#define QUIET                                                                                      \
    "\"verbose\":false,\"pedantic\":false,\"headers\":true,\"no_responders\":true"
