/* imports_apply.c - makes the imports and mappings that the accounts ask for; see imports.h. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "broker/account/subject.h"
#include "broker/core/import_subjects.h"
#include "broker/core/imports_impl.h"
#include "broker/core/mappings.h"
#include "store/base/limits.h"
#include "store/base/logger.h"

/* ---- making them ---- */

static const struct account_export builtin_export = {.service = true, .response = RESPONSE_STREAM};

static void import_free(struct import *im)
{
    router_unsubscribe(im->imports->o.router, &im->sub);
    router_unsubscribe(im->imports->o.router, &im->long_acks);
    free((void *)(uintptr_t)im->long_acks.subject.at);
    transform_free(im->reverse);
    list_remove(&im->node);
    list_remove(&im->in_target);
    transform_free(im->map);
    free(im->subject);
    free((void *)(uintptr_t)im->latency.latency_subject);
    free(im);
}

static void
import_refused(const struct account *importer, const struct account_import *from, const char *why)
{
    LOG_CODE(WRN, LOG_CONFIG, "account %s: import of \"%s\" from %s has no effect: %s",
             importer->name, from->subject, from->from->name, why);
}

static bool import_map(struct import *im, const struct account_import *from, const char **why)
{
    char source[EXPORTS_SUBJECT_BYTES], dest[EXPORTS_SUBJECT_BYTES];
    bool in_source;
    *why = "its subjects don't fit each other";
    if (exports_mapping(from, source, dest) != 0) return false;
    im->subject = check_strdup(source);
    if (from->local == NULL || strcmp(from->local, from->subject) == 0) return true;
    if (!from->service) im->reverse = import_subjects_reverse(from);
    return transform_new(text_of(source), text_of(dest), &im->map, why, &in_source) == 0;
}

static void import_is_js(struct account *importer, struct text local)
{
    bool api = text_equal(subject_token_at(local, 1), TEXT("API"));
    importer->js_imported |= subject_overlap(local, TEXT("$JS.API.>"));
    importer->js_domain_imported |= !api && subject_overlap(local, TEXT("$JS.*.API.>"));
}

static void open_long_acks(struct import *im)
{
    char room[LIMIT_SUBJECT_BYTES];
    struct text filter = import_subjects_long_acks(im->sub.subject, room);
    if (filter.bytes == 0 || im->map != NULL) return;
    im->long_acks = (struct sub){.account = im->sub.account,
                                 .subject = text_of(text_dup(filter)),
                                 .kind = SUB_INTERNAL,
                                 .deliver = imports_long_ack_deliver};
    router_subscribe(im->imports->o.router, &im->long_acks);
}

static void import_open(struct imports *i, struct account *importer, struct account_import *from)
{
    struct import *im = check_alloc(sizeof *im);
    const char *why;
    im->imports = i;
    if (!import_map(im, from, &why)) {
        import_refused(importer, from, why);
        transform_free(im->reverse);
        free(im->subject);
        free(im);
        return;
    }
    im->response = from->by->response;
    im->answer_ns = from->by->threshold_ns != 0 ? from->by->threshold_ns : IMPORTS_ANSWER_NS;
    im->share = from->share;
    im->builtin = from->by == &builtin_export;
    im->partial = from->partial ? from : NULL;
    const char *const names[] = {importer->name, from->from->name, from->subject};
    for (size_t k = 0; k < ARRAY_COUNT(names); k++)
        im->key = map_hash(im->key, text_of(names[k]));
    im->latency.latency_percent = from->by->latency_percent;
    if (from->by->latency_subject != NULL)
        im->latency.latency_subject = check_strdup(from->by->latency_subject);
    im->allow_trace = from->service ? from->by->allow_trace : from->allow_trace;
    im->target = from->service ? from->from : importer;
    im->sub =
        (struct sub){.account = from->service ? importer : from->from,
                     .subject = text_of(im->subject),
                     .kind = SUB_INTERNAL,
                     .deliver = from->service ? imports_service_deliver : imports_stream_deliver,
                     .deliver_inbound = from->service ? NULL : imports_stream_pass,
                     .interest = imports_interest,
                     .owner = im};
    struct import_account *there = imports_account_open(i, im->target);
    list_push_back(&i->all, &im->node);
    if (!from->service) list_push_back(&there->streams, &im->in_target);
    if (from->service) open_long_acks(im);
    if (from->service) import_is_js(importer, im->sub.subject);
    router_subscribe(i->o.router, &im->sub);
}

/* Every account may ask the system about itself, and gets an answer of each node. */
static void open_builtin(struct imports *i, struct account *a, struct account *system)
{
    static const struct {
        const char *local, *what;
    } rows[] = {
        {"$SYS.REQ.ACCOUNT.PING.CONNZ", "CONNZ"},
        {"$SYS.REQ.SERVER.PING.CONNZ", "CONNZ"},
        {"$SYS.REQ.ACCOUNT.PING.STATZ", "STATZ"},
    };
    a->imports_system = true;
    for (size_t k = 0; k < ARRAY_COUNT(rows); k++) {
        char subject[sizeof a->name + 32];
        (void)snprintf(subject, sizeof subject, "$SYS.REQ.ACCOUNT.%s.%s", a->name, rows[k].what);
        struct account_import import = {.service = true,
                                        .from = system,
                                        .subject = subject,
                                        .local = rows[k].local,
                                        .by = &builtin_export};
        import_open(i, a, &import);
    }
}

static void imports_mark_stale(struct imports *i, bool builtin_too)
{
    LIST_FOREACH (struct import, im, &i->all, node) {
        if (im->builtin && builtin_too) im->sub.account->imports_system = false;
        im->stale = !im->builtin || builtin_too;
    }
}

/* Runs after the new imports have subscribed, so that links hear of no gap in the interest. */
static void imports_free_stale(struct imports *i)
{
    LIST_FOREACH_SAFE (struct import, im, &i->all, node) {
        if (im->stale) import_free(im);
    }
}

/* The configuration was checked with the same function. */
static void imports_map(struct imports *i, struct account *a)
{
    const char *why;
    mappings_free(a->mappings);
    if (mappings_new(a->links.mappings, a->links.mapping_count, i->o.cluster, &a->mappings, &why) !=
        0)
        LOG_CODE(WRN, LOG_CONFIG, "account %s: mappings have no effect: %s", a->name, why);
}

/* A stream of answers must not outlive the import that it came through. */
static void answers_prune(struct imports *i)
{
    struct map keys = {0};
    LIST_FOREACH (struct import, im, &i->all, node) {
        if (map_get_u64(&keys, im->key) == NULL) map_put_u64(&keys, im->key, im);
    }
    LIST_FOREACH (struct import_account, account, &i->accounts, node) {
        LIST_FOREACH_SAFE (struct answer, a, &account->asked, node) {
            if (map_get_u64(&keys, a->import_key) == NULL) imports_answer_drop(a);
        }
    }
    map_free(&keys);
}

static int64_t now_s(const struct imports *i)
{
    return env_wall_ns(i->o.env) / (int64_t)NS_PER_S;
}

/* The wall clock decides, and it may be set, so it is read at least once a minute. */
static void expiry_due(struct wheel_entry *e)
{
    struct imports *i = CONTAINER_OF(e, struct imports, expiry);
    int64_t left_s = i->expiry_s - now_s(i);
    if (left_s <= 0) {
        i->o.expired(i->o.ctx);
        return;
    }
    uint64_t wait_ns = (uint64_t)(left_s < 60 ? left_s : 60) * NS_PER_S;
    wheel_start_in(i->wheel, e, wait_ns - (uint64_t)env_wall_ns(i->o.env) % NS_PER_S);
}

void imports_apply(struct imports *i, struct accounts *accounts)
{
    i->accounts_all = accounts;
    struct account *system = accounts_system(accounts);
    if (system != NULL && system->closed) system = NULL;
    imports_mark_stale(i, system != i->system);
    i->system = system;
    i->expiry_s = 0;
    for (struct account *a = NULL; (a = accounts_next(accounts, a)) != NULL;) {
        a->js_imported = a->js_domain_imported = false;
        imports_map(i, a);
        if (system != NULL && a != system && !a->imports_system) open_builtin(i, a, system);
        for (size_t k = 0; k < a->links.import_count; k++) {
            struct account_import *from = &a->links.imports[k];
            const char *why;
            i->expiry_s = exports_sooner(i->expiry_s, exports_expire(from, now_s(i)));
            if (exports_check(a, from, &why) == 0) {
                import_open(i, a, from);
            } else {
                import_refused(a, from, why);
            }
        }
    }
    imports_free_stale(i);
    answers_prune(i);
    wheel_stop(&i->expiry);
    if (i->expiry_s != 0 && i->o.expired != NULL) wheel_start_in(i->wheel, &i->expiry, 0);
}

/* ---- start and stop ---- */

struct imports *imports_new(const struct imports_options *o)
{
    struct imports *i = check_alloc(sizeof *i);
    i->o = *o;
    i->wheel = wheel_new(o->env);
    i->expiry.cb = expiry_due;
    list_init(&i->all);
    list_init(&i->accounts);
    map_init(&i->answers, env_random(o->env), imports_answer_key);
    int n = snprintf(i->head, sizeof i->head, "_R_.%llx.*", (unsigned long long)o->self);
    i->head_bytes = (size_t)n - 1;
    router_on_changed(o->router, imports_on_changed, i);
    return i;
}

void imports_free(struct imports *i)
{
    if (i == NULL) return;
    router_on_changed(i->o.router, NULL, NULL);
    imports_mark_stale(i, true);
    imports_free_stale(i);
    struct account *account = NULL;
    while (i->accounts_all != NULL && (account = accounts_next(i->accounts_all, account)) != NULL) {
        mappings_free(account->mappings);
        account->mappings = NULL;
    }
    LIST_DRAIN (struct import_account, ia, &i->accounts, node) {
        LIST_FOREACH_SAFE (struct answer, a, &ia->asked, node)
            imports_answer_drop(a);
        router_unsubscribe(i->o.router, &ia->answers);
        ia->account->imports = NULL;
        free(ia);
    }
    map_free(&i->answers);
    wheel_stop(&i->expiry);
    wheel_free(i->wheel);
    free(i);
}
