/* storage_limits.c - see storage_limits.h. */
#include "store/state/stream/storage_limits.h"

#include "store/state/common/apply_result.h"
#include "store/state/common/state_lookup.h"

static int64_t server_limit(const struct state *s, int storage)
{
    return storage == STORAGE_MEMORY ? s->limits.memory_bytes : s->limits.file_bytes;
}

/* ---- bytes in use ---- */

bool storage_limits_full(const struct stream *s, uint64_t bytes)
{
    int64_t max = server_limit(s->state, s->config.storage);
    uint64_t used = s->state->stored_bytes[s->config.storage == STORAGE_MEMORY];
    return max >= 0 && used + bytes > (uint64_t)max;
}

static void recount(struct state *state, struct account *account)
{
    state->stored_bytes[true] -= account->memory_bytes;
    state->stored_bytes[false] -= account->storage_bytes;
    account->memory_bytes = account->storage_bytes = 0;
    account->counted = account->limits.max_memory >= 0 || account->limits.max_storage >= 0 ||
                       state->limits.memory_bytes >= 0 || state->limits.file_bytes >= 0;
    for (size_t i = 0; i < account->stream_count; i++) {
        struct stream *s = account->streams[i];
        s->apply->checks &= ~(uint32_t)CHECK_ACCOUNT;
        if (account->counted) s->apply->checks |= CHECK_ACCOUNT;
        apply_counted(s, 0, store_stream_bytes(s->store));
    }
}

void storage_limits_recount(struct state *s)
{
    struct account *a;
    for (size_t at = 0; (a = map_next(&s->accounts, &at)) != NULL;)
        recount(s, a);
}

/* ---- bytes reserved by max_bytes ---- */

static uint64_t add_capped(uint64_t a, uint64_t b)
{
    return a + b > INT64_MAX ? INT64_MAX : a + b;
}

/* Returns what the account's streams of that storage reserve, without the stream `except`. */
static uint64_t
reserved_by(const struct account *account, int storage, const struct stream_config *except)
{
    uint64_t bytes = 0;
    for (size_t i = 0; i < account->stream_count; i++) {
        /* A policy reserves nothing, so that it can't make a client's request fail. */
        const struct stream_config other = stream_config_own(&account->streams[i]->config);
        if (other.storage != storage || other.max_bytes <= 0) continue;
        if (except == NULL || !text_equal(other.name, except->name))
            bytes = add_capped(bytes, (uint64_t)other.max_bytes);
    }
    return bytes;
}

static uint64_t
reserved_by_all(const struct state *s, const struct account *own, const struct stream_config *c)
{
    uint64_t bytes = 0;
    struct account *a;
    for (size_t at = 0; (a = map_next(&s->accounts, &at)) != NULL;)
        bytes = add_capped(bytes, reserved_by(a, c->storage, a == own ? c : NULL));
    return bytes;
}

/* Returns how many bytes must be free for this config. As in nats-server, a new stream without
 * max_bytes needs one. A smaller max_bytes needs none, so that an operator can get back under a
 * limit. */
static uint64_t
needed(const struct state *s, const struct stream_config *was, const struct stream_config *c)
{
    if (state_level(s) < LEVEL_STORAGE_LIMITS) return c->max_bytes > 0 ? (uint64_t)c->max_bytes : 0;
    if (was != NULL && c->max_bytes <= was->max_bytes) return 0;
    return c->max_bytes > 0 ? (uint64_t)c->max_bytes : 1;
}

int storage_limits_reserve(struct apply *a,
                           const struct account *account,
                           const struct stream_config *was,
                           const struct stream_config *config)
{
    bool memory = config->storage == STORAGE_MEMORY;
    enum js_error exceeded = memory ? JS_MEMORY_RESOURCES_EXCEEDED : JS_STORAGE_RESOURCES_EXCEEDED;
    uint64_t bytes = needed(a->state, was, config);
    if (account != NULL) {
        const struct account_limits *l = &account->limits;
        int64_t one = memory ? l->memory_max_stream_bytes : l->storage_max_stream_bytes;
        int64_t all = memory ? l->max_memory : l->max_storage;
        if (l->max_bytes_required && config->max_bytes <= 0)
            return apply_refuse(a, JS_STREAM_MAX_BYTES_REQUIRED);
        if (one > 0 && config->max_bytes > one)
            return apply_refuse(a, JS_STREAM_MAX_STREAM_BYTES_EXCEEDED);
        if (all >= 0 && bytes > 0 &&
            reserved_by(account, config->storage, config) + bytes > (uint64_t)all)
            return apply_refuse(a, exceeded);
    }
    int64_t max = server_limit(a->state, config->storage);
    if (max >= 0 && bytes > 0 && reserved_by_all(a->state, account, config) + bytes > (uint64_t)max)
        return apply_refuse(a, exceeded);
    return 0;
}

/* ---- commands ---- */

void storage_limits_apply_account(struct apply *a, struct command_account_limits *c)
{
    struct account *account = state_account(a->state, c->account);
    if (account == NULL)
        account = state_account_new(a->state, a->state->next_account++, c->account);
    account->limits = c->limits;
    apply_dirty_account(a->state, account);
    recount(a->state, account);
}

void storage_limits_apply_server(struct apply *a, struct server_limits *c)
{
    a->state->limits = *c;
    storage_limits_recount(a->state);
}

struct server_limits state_server_limits(const struct state *s)
{
    return s->limits;
}
