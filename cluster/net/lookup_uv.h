/* lookup_uv.h - finds the addresses of names, for net_ops.lookup and for dials.
 *
 * A resolver that gets no answer blocks its thread for ten seconds or more. So each question has a
 * thread of its own, which neither other questions nor the end of the process wait for. Thread:
 * loop. */
#pragma once

#include "cluster/net/sock.h"

struct uv_loop_s;

/* The questions that are under way. */
struct lookups_uv {
    struct uv_loop_s *loop;
    struct list questions;
};

void lookup_uv_init(struct lookups_uv *all, struct uv_loop_s *loop);
/* Abandons the questions. A look-up that is left gets no answer, and must still be cancelled. */
void lookup_uv_close(struct lookups_uv *all);
/* As net_ops.lookup and net_ops.lookup_cancel. */
struct net_lookup *
lookup_uv_start(struct lookups_uv *all, const char *host, net_lookup_cb found, void *ctx);
void lookup_uv_cancel(struct net_lookup *l);
