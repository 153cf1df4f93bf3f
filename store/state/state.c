/* state.c - see state.h: opens, flushes and closes the state. */
#include "store/state/state.h"

#include <stdlib.h>

#include "store/base/err.h"
#include "store/state/common/state_lookup.h"
#include "store/state/consumer/consumer_row.h"
#include "store/state/rows.h"

#define FLUSH_ROWS 32768 /* A flush collects these on the loop. */

static struct text account_name(const void *value)
{
    return ((const struct account *)value)->name;
}

/* ---- open, flush, close ---- */

int state_open(const struct state_options *o, struct state **out)
{
    struct state *s = check_alloc(sizeof *s);
    s->store = o->store;
    s->watcher = o->watcher;
    s->at = o->at;
    s->allowance_full = o->allowance;
    s->next_account = s->next_stream = s->next_consumer = s->level = 1;
    s->limits = (struct server_limits){-1, -1};
    map_init(&s->accounts, 0, account_name);
    session_init(s);
    parked_answers_init(s);
    list_init(&s->dirty_accounts);
    list_init(&s->dirty_streams);
    list_init(&s->dirty_consumers);
    list_init(&s->dirty_origins);
    list_init(&s->saved_ttls);
    dedup_index_pool_init(&s->ids, s->store);
    int rc = rows_load(s);
    if (rc != 0) {
        state_close(s);
        return rc;
    }
    *out = s;
    return 0;
}

static void free_stream(struct state *s, struct stream *stream)
{
    for (struct consumer *c; (c = consumer_after(stream, NULL)) != NULL;) {
        state_unlink_consumer(s, c);
        consumer_free(c);
    }
    state_unlink_stream(s, stream);
    stream_free(stream);
}

void state_close(struct state *s)
{
    struct account *account;
    struct origin *origin;
    if (s == NULL) return;
    while (s->entry.next < s->entry.decoded)
        command_free(&s->window[s->entry.next++]);
    store_cursor_close(&s->cursor);
    slice_release(&s->counter);
    for (size_t at = 0; (account = map_next(&s->accounts, &at)) != NULL;) {
        while (account->stream_count > 0)
            free_stream(s, account->streams[account->stream_count - 1]);
        free(account->streams);
        free((char *)(uintptr_t)account->jwt.at);
        free((char *)(uintptr_t)account->name.at);
        free(account);
    }
    for (size_t at = 0; (origin = map_next(&s->origins, &at)) != NULL;)
        free(origin);
    session_free_all(s);
    parked_answers_free(s);
    policies_free(&s->policies);
    map_free(&s->accounts);
    map_free(&s->streams);
    map_free(&s->consumers);
    map_free(&s->origins);
    free(s->due.heap);
    free(s->suspensions.all);
    writer_free(&s->gone_rows);
    writer_free(&s->terminations);
    free(s->items);
    free(s);
}

static void collect(void *ctx)
{
    struct state *s = ctx;
    s->rows_changed = 0;
    rows_save(s);
}

static void flushed(void *ctx, struct store_at at)
{
    struct state *s = ctx;
    s->flushing = false;
    s->entry.ready = 0; /* What was read ahead may be out of date. */
    ttl_flushed(s);
    if (s->flush_done != NULL) s->flush_done(s->flush_ctx, at);
}

bool state_flush_due(const struct state *s)
{
    return s->rows_changed >= FLUSH_ROWS || store_flush_due(s->store);
}

int state_flush(struct state *s, void (*done)(void *ctx, struct store_at at), void *ctx)
{
    if (s->flushing || state_paused(s)) return E_BUSY;
    s->flush_done = done;
    s->flush_ctx = ctx;
    int rc = store_flush(s->store, s->at, collect, flushed, s);
    if (rc == 0) s->flushing = true;
    return rc;
}
