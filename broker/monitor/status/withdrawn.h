/* withdrawn.h - remembers the instances that were withdrawn from the registry of an ocis, for
 * longer than the bucket keeps their markers. Each node reads its own copy of the buckets. Thread:
 * loop. */
#pragma once

#include "broker/monitor/status/findings.h"
#include "store/base/map.h"

#define WITHDRAWN_MAX 128
#define WITHDRAWN_NAME_BYTES 128

struct engine;

struct withdrawn_instance {
    uint32_t stream; /* 0: the place is free. */
    int64_t time_ns;
    bool was_last; /* The service has had no other instance since. */
    char service[WITHDRAWN_NAME_BYTES], machine[WITHDRAWN_NAME_BYTES], reason[16];
};

/* Starts zeroed. */
struct withdrawn {
    struct map positions;            /* The next sequence of each registry, by its stream's id. */
    struct withdrawn_instance *ring; /* WITHDRAWN_MAX of them, or NULL before the first. */
    size_t next;
};

void withdrawn_close(struct withdrawn *w);
/* Reads what the registries with owned keys have stored since the last call, twice a second. */
void withdrawn_sample(struct withdrawn *w, struct engine *e);
/* Adds a finding for each service that has lost its last instance. */
void withdrawn_check(const struct withdrawn *w, struct engine *e, struct findings *f);
/* Writes the array "withdrawals" of one registry, the newest first. */
void withdrawn_write(const struct withdrawn *w,
                     uint32_t stream,
                     int64_t now_ns,
                     struct json_out *j);
