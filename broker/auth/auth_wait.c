#include "broker/auth/auth_wait.h"

#include <stdlib.h>

#include "broker/auth/auth_impl.h"

bool auth_wait_allowed(struct auth *a, struct auth_request *r)
{
    if (a->waits < AUTH_WAITS_MAX) return true;
    (void)auth_unavailable(r, "too many logins are waiting");
    return false;
}

static void on_deadline(struct wheel_entry *e)
{
    struct auth_wait *w = CONTAINER_OF(e, struct auth_wait, deadline);
    w->expired(w);
}

void auth_wait_begin(struct auth_wait *w, struct auth *a, struct auth_request *r, uint64_t ns)
{
    w->auth = a;
    w->request = r;
    w->deadline.cb = on_deadline;
    r->wait = w;
    a->waits++;
    wheel_start_in(a->wheel, &w->deadline, ns);
}

struct auth_request *auth_wait_end(struct auth_wait *w)
{
    struct auth_request *r = w->request;
    wheel_stop(&w->deadline);
    w->auth->waits--;
    w->request = NULL;
    r->wait = NULL;
    return r;
}

/* ---- retries ---- */

static void retry_free(struct auth_wait *w)
{
    struct auth_retry *retry = CONTAINER_OF(w, struct auth_retry, wait);
    list_remove(&retry->node);
    auth_wipe(&retry->saved);
    arena_free(&retry->arena);
    free(retry);
}

static void retry_expired(struct auth_wait *w)
{
    auth_retry_resume(CONTAINER_OF(w, struct auth_retry, wait), false);
}

struct auth_retry *
auth_retry_begin(struct auth *a, struct auth_request *r, struct list *list, uint64_t ns)
{
    if (!auth_wait_allowed(a, r)) return NULL;
    struct auth_retry *retry = check_alloc(sizeof *retry);
    struct auth_credentials *s = &retry->saved;
    struct text *texts[] = {&s->user, &s->password, &s->token, &s->nkey, &s->signature, &s->jwt};
    *s = r->given;
    for (size_t i = 0; i < ARRAY_COUNT(texts); i++) {
        if (texts[i]->at != NULL) *texts[i] = arena_text(&retry->arena, *texts[i]);
    }
    if (s->host != NULL) s->host = arena_string(&retry->arena, text_of(s->host));
    retry->wait.expired = retry_expired;
    retry->wait.cancelled = retry_free;
    list_push_back(list, &retry->node);
    auth_wait_begin(&retry->wait, a, r, ns);
    return retry;
}

void auth_retry_resume(struct auth_retry *retry, bool fresh)
{
    struct auth *a = retry->wait.auth;
    struct auth_request *r = auth_wait_end(&retry->wait);
    r->given = retry->saved;
    enum auth_verdict verdict = a->decide(a, r, fresh ? AUTH_WAITED_FRESH : AUTH_WAITED_IN_VAIN);
    r->given = (struct auth_credentials){0};
    retry_free(&retry->wait);
    if (verdict != AUTH_PENDING) r->done(r, verdict);
}

void auth_retry_resume_all(struct list *list, bool fresh)
{
    struct list now;
    list_init(&now);
    list_splice(&now, list);
    LIST_DRAIN (struct auth_retry, retry, &now, node)
        auth_retry_resume(retry, fresh);
}
