/* issuer_keys.c - see issuer_keys.h. A source is identified by its settings, of which it has a copy
 * for its worker. A reload that changes them starts a new source without keys. */
#include "broker/auth/issuers/issuer_keys.h"

#include <stdlib.h>

#include "broker/auth/auth_codes.h"
#include "broker/auth/auth_impl.h"
#include "broker/auth/auth_wait.h"
#include "broker/auth/issuers/key_source.h"
#include "broker/auth/issuers/saved_keys.h"
#include "store/base/logger.h"

/* Doctor reports a warning for 15 minutes, so a lasting failure repeats it before then. */
#define FAILURES_PER_WARNING 10
/* The wait for an answer is short until a read has failed, so that a node that starts while the
 * issuer hangs soon uses its saved keys. From then on it is long enough for a slow issuer. */
#define FIRST_WAIT_SECONDS 3
#define LONG_WAIT_SECONDS 15

struct source {
    struct list_node node; /* In auth.key_sources. */
    struct auth *auth;
    struct issuer_options o; /* Without audience and rules; the texts are in `settings`. */
    struct arena settings;
    struct saved_keys saved; /* Its `dir` is NULL if this node saves no keys of this source. */
    struct https_get_patience patience;
    struct jws_keys *keys;
    struct list logins; /* Of struct auth_retry. */
    struct env_timer refresh;
    uint64_t next_demand_ns;
    uint64_t failures; /* Reads that have failed since the last good one. */
    bool configured, reading;
    struct env_worker *worker;
    struct env_job job;
    /* The worker's results. */
    struct jws_keys *read; /* If the source has failed: the saved keys, or NULL. */
    bool good;
    const char *why;
    struct arena scratch;
};

static void read_run(struct env_job *job)
{
    struct source *s = CONTAINER_OF(job, struct source, job);
    struct text json;
    s->read = key_source_read(&s->o, &s->patience, &s->scratch, &json, &s->why);
    s->good = s->read != NULL;
    if (!s->good) s->patience.seconds = LONG_WAIT_SECONDS;
    if (s->saved.dir == NULL) return;
    if (s->good && !saved_keys_write(&s->saved, &s->scratch, json))
        LOG_CODE(WRN, LOG_ISSUER_KEYS, "Cannot save the keys of issuer %s in %s", s->o.issuer,
                 s->saved.dir);
    /* Saved keys serve only after a failure, because the issuer may have withdrawn one of them. */
    if (!s->good && s->keys == NULL)
        s->read = jws_keys_new(saved_keys_read(&s->saved, &s->scratch));
}

static void read_done(struct env_job *job)
{
    struct source *s = CONTAINER_OF(job, struct source, job);
    bool good = s->good, first = s->keys == NULL;
    if (s->read != NULL) {
        jws_keys_free(s->keys);
        s->keys = s->read;
        s->read = NULL;
    }
    if (!good && s->failures % FAILURES_PER_WARNING == 0)
        LOG_CODE(WRN, LOG_ISSUER_KEYS, "Cannot read the keys of issuer %s, and %s: %s", s->o.issuer,
                 s->keys == NULL ? "its tokens are refused" : "the known ones stay in use", s->why);
    if (good && (s->failures != 0 || first)) LOG(INF, "Read the keys of issuer %s", s->o.issuer);
    if (good && jws_keys_count(s->keys) == 0)
        LOG_CODE(WRN, LOG_ISSUER_KEYS, "Issuer %s has no usable key, so its tokens are refused",
                 s->o.issuer);
    arena_free(&s->scratch);
    s->reading = false;
    s->failures = good ? 0 : s->failures + 1;
    if (s->configured)
        env_timer_start(&s->refresh, good ? ISSUER_KEYS_REFRESH_NS : ISSUER_KEYS_RETRY_NS);
    auth_retry_resume_all(&s->logins, good);
}

static void read_start(struct env_timer *t)
{
    struct source *s = CONTAINER_OF(t, struct source, refresh);
    if (s->reading) return;
    s->reading = true;
    s->job = (struct env_job){.run = read_run, .done = read_done};
    env_submit(s->auth->env, s->worker, &s->job);
}

static struct source *source_find(struct auth *a, const struct issuer_options *o)
{
    LIST_FOREACH (struct source, s, &a->key_sources, node) {
        if (text_same_string(s->o.issuer, o->issuer) &&
            text_same_string(s->o.keys_file, o->keys_file) &&
            text_same_string(s->o.keys_url, o->keys_url) &&
            text_same_string(s->o.ca_file, o->ca_file) &&
            text_same_string(s->o.token_file, o->token_file))
            return s;
    }
    return NULL;
}

static const char *keep(struct source *s, const char *setting)
{
    return setting == NULL ? NULL : arena_string(&s->settings, text_of(setting));
}

static struct source *source_new(struct auth *a, const struct issuer_options *o)
{
    struct source *s = check_alloc(sizeof *s);
    s->auth = a;
    s->o.issuer = keep(s, o->issuer);
    s->o.keys_file = keep(s, o->keys_file);
    s->o.keys_url = keep(s, o->keys_url);
    s->o.ca_file = keep(s, o->ca_file);
    s->o.token_file = keep(s, o->token_file);
    if (o->keys_file == NULL && a->o->jetstream)
        saved_keys_init(&s->saved, a->env,
                        arena_print(&s->settings, "%s/jetstream/log", a->o->store_dir), o);
    s->patience.seconds = FIRST_WAIT_SECONDS;
    s->worker = a->env->ops->worker_new(a->env, "issuer");
    list_init(&s->logins);
    env_timer_init(a->env, &s->refresh, read_start);
    list_push_back(&a->key_sources, &s->node);
    return s;
}

/* Blocks until the worker has ended its read. */
static void source_free(struct source *s)
{
    s->patience.abandoned = true;
    s->auth->env->ops->worker_free(s->worker);
    env_timer_stop(&s->refresh);
    list_remove(&s->node);
    jws_keys_free(s->keys);
    jws_keys_free(s->read);
    arena_free(&s->scratch);
    arena_free(&s->settings);
    free(s);
}

void issuer_keys_reload(struct auth *a)
{
    LIST_FOREACH (struct source, source, &a->key_sources, node)
        source->configured = false;
    for (size_t i = 0; i < a->o->issuer_count; i++) {
        struct source *s = source_find(a, &a->o->issuers[i]);
        if (s == NULL) s = source_new(a, &a->o->issuers[i]);
        s->configured = true;
        read_start(&s->refresh);
    }
    LIST_FOREACH_SAFE (struct source, s, &a->key_sources, node) {
        if (!s->configured && !s->reading) source_free(s); /* Or else at a later reload. */
    }
}

void issuer_keys_close(struct auth *a)
{
    LIST_FOREACH_SAFE (struct source, source, &a->key_sources, node)
        source_free(source);
}

const struct jws_keys *issuer_keys_get(struct auth *a, const struct issuer_options *o)
{
    const struct source *s = source_find(a, o);
    return s == NULL ? NULL : s->keys;
}

bool issuer_keys_await(struct auth *a, const struct issuer_options *o, struct auth_request *r)
{
    struct source *s = source_find(a, o);
    uint64_t now_ns = env_mono(a->env).ns;
    if (s == NULL || (!s->reading && now_ns < s->next_demand_ns)) return false;
    if (!s->reading) s->next_demand_ns = now_ns + ISSUER_KEYS_DEMAND_NS;
    read_start(&s->refresh);
    return auth_retry_begin(a, r, &s->logins, auth_timeout_ns(a, r)) != NULL;
}
