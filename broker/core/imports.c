/* A request: service_deliver maps its subject, remembers where the answer goes (struct answer) and
 * publishes in the exporting account. The answer: answer_deliver finds it by the token in the
 * subject, and publishes to the requester's inbox in its account; a single answer ends it, a
 * stream's goes on until an empty message, and as long as somebody listens to that inbox. */
#include "broker/core/imports.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "broker/account/subject.h"
#include "broker/core/latency.h"
#include "broker/core/mappings.h"
#include "broker/core/request_info.h"
#include "broker/core/trace.h"
#include "store/base/limits.h"
#include "store/base/logger.h"
#include "store/base/map.h"
#include "store/base/wheel.h"
#include "store/base/writer.h"
#include "store/state/config/transform.h"

#define TOKEN_BYTES 32
#define HEAD_BYTES_MAX 32 /* _R_.<16 digits>. */
#define REPLY_BYTES (HEAD_BYTES_MAX + TOKEN_BYTES)

/* An import at work. */
struct import {
    struct sub sub;
    struct list_node node;
    struct list_node in_target; /* streams: of those that come into an account */
    struct imports *imports;
    struct account *target;
    struct transform *map; /* NULL: the subject stays as it is */
    char *subject;         /* sub.subject's own */
    enum response_kind response;
    bool share, allow_trace;
    bool builtin; /* It stays while the system account does. */
    bool entered; /* It imports its own account's service, and is passing a message or a question. */
    uint64_t answer_ns;
    struct account_export latency; /* its latency_* alone; the subject is ours */
    const struct account_import *partial; /* Its export is checked per message; NULL: not needed. */
    uint64_t key; /* A digest of accounts and subjects, which is the same after a reload. */
};
/* What an account has that takes part: the answers' subscription where others ask, what its own
 * clients ask elsewhere, and streams that come in. */
struct import_account {
    struct list_node node;
    struct account *account;
    struct imports *imports;
    struct sub answers; /* account NULL: nobody asked */
    struct list asked;  /* struct answer that comes here, the oldest first */
    size_t asked_count;
    struct list streams;
};
struct answer {
    struct list_node node; /* in asked of its home */
    struct wheel_entry expiry;
    struct imports *imports;
    struct account *away, *home; /* where it is given, and where it goes */
    enum response_kind response;
    uint64_t answer_ns;
    struct latency *latency; /* NULL: not measured */
    uint64_t import_key;     /* Of the import through which the request came. */
    char token[TOKEN_BYTES];
    size_t reply_bytes;
    char reply[];
};
struct imports {
    struct imports_options o;
    struct accounts *accounts_all;
    struct account *system; /* Of the built-in imports; NULL: there are none. */
    struct wheel *wheel;
    struct wheel_entry expiry; /* Of the import that expires next. */
    int64_t expiry_s;
    struct list all, accounts;
    struct map answers;
    unsigned depth;
    bool stream_asked; /* who listens behind a stream's import */
    size_t head_bytes;
    char head[HEAD_BYTES_MAX + 2]; /* A * follows it, which makes it the subject of all answers. */
};

/* ---- answers ---- */

static struct text answer_key(const void *value)
{
    return (struct text){.at = ((const struct answer *)value)->token, .bytes = TOKEN_BYTES};
}

static struct text answer_inbox(const struct answer *a)
{
    return (struct text){.at = a->reply, .bytes = a->reply_bytes};
}

static void answer_drop(struct answer *a)
{
    struct imports *i = a->imports;
    struct import_account *home = a->home->imports;
    (void)map_take(&i->answers, answer_key(a));
    list_remove(&a->node);
    home->asked_count--;
    wheel_stop(&a->expiry);
    latency_free(a->latency);
    free(a);
}

/* There won't be one. */
static void answer_missing(struct answer *a, enum latency_status status)
{
    struct imports *i = a->imports;
    struct latency *l = a->latency;
    a->latency = NULL;
    answer_drop(a);
    latency_end(&i->o, l, status, NULL);
}

static void answer_arm(struct answer *a)
{
    wheel_start_in(a->imports->wheel, &a->expiry, a->answer_ns);
}

/* A stream of answers lasts as long as its inbox. */
static void answer_expired(struct wheel_entry *e)
{
    struct answer *a = CONTAINER_OF(e, struct answer, expiry);
    if (a->response != RESPONSE_SINGLE &&
        router_heard(a->imports->o.router, a->home, answer_inbox(a))) {
        answer_arm(a);
        return;
    }
    answer_missing(a, LATENCY_TIMEOUT);
}

static void random_token(struct env *env, char *out)
{
    static const char digits[] = "0123456789abcdefghijklmnopqrstuv";
    uint64_t bits = 0;
    for (size_t i = 0; i < TOKEN_BYTES; i++) {
        if (i % 8 == 0) bits = env_random(env);
        out[i] = digits[bits & 31];
        bits >>= 5;
    }
}

static struct import_account *account_of(struct imports *i, struct account *account)
{
    if (account->imports != NULL) return account->imports;
    struct import_account *ia = check_alloc(sizeof *ia);
    ia->account = account;
    ia->imports = i;
    list_init(&ia->asked);
    list_init(&ia->streams);
    list_push_back(&i->accounts, &ia->node);
    account->imports = ia;
    return ia;
}

/* Each account has room of its own: who asks for what nobody answers takes none from others. */
static struct answer *answer_new(struct imports *i, const struct import *from, struct text reply)
{
    struct import_account *home = account_of(i, from->sub.account);
    if (home->asked_count >= IMPORTS_REPLIES_MAX)
        answer_drop(CONTAINER_OF(list_first(&home->asked), struct answer, node));
    struct answer *a = check_alloc(sizeof *a + reply.bytes);
    a->imports = i;
    a->expiry.cb = answer_expired;
    a->response = from->response;
    a->answer_ns = from->answer_ns;
    a->import_key = from->key;
    a->away = from->target;
    a->home = from->sub.account;
    random_token(i->o.env, a->token);
    a->reply_bytes = reply.bytes;
    memcpy(a->reply, reply.at, reply.bytes);
    map_put(&i->answers, a);
    list_push_back(&home->asked, &a->node);
    home->asked_count++;
    answer_arm(a);
    return a;
}

static struct text answer_subject(const struct answer *a, char *room)
{
    const struct imports *i = a->imports;
    memcpy(room, i->head, i->head_bytes);
    memcpy(room + i->head_bytes, a->token, TOKEN_BYTES);
    return (struct text){.at = room, .bytes = i->head_bytes + TOKEN_BYTES};
}

static struct answer *answer_find(const struct import_account *ia, struct text subject)
{
    const struct imports *i = ia->imports;
    if (subject.bytes != i->head_bytes + TOKEN_BYTES) return NULL;
    struct text token = {.at = subject.at + i->head_bytes, .bytes = TOKEN_BYTES};
    struct answer *a = map_get(&i->answers, token);
    return a != NULL && a->away == ia->account ? a : NULL;
}

/* ---- passing on ---- */

static struct import_account *account_open(struct imports *i, struct account *account);

static void message_reroute(struct message *m, struct text to)
{
    if (m->deliver.bytes != 0) {
        m->deliver = to;
    } else {
        m->subject = to;
    }
}

/* Everything between two accounts goes through here: never round in circles. */
static size_t pass(struct imports *i, const struct message *m, enum ingress_import kind)
{
    if (i->depth >= IMPORTS_DEPTH_MAX) return 0;
    i->depth++;
    size_t delivered = ingress_import(i->o.ingress, m, kind);
    i->depth--;
    return delivered;
}

/* What the message is called over there. Empty: it can't be said. */
static struct text mapped(const struct import *im, struct text route, char *room, size_t bytes)
{
    return im->map == NULL ? route : transform_map(im->map, route, room, bytes);
}

static bool keeps_reply(struct text reply)
{
    return reply.bytes == 0 || text_starts(reply, TEXT("$JS.ACK."));
}

/* Deliveries and gets of JetStream are several answers to one request, whatever the export says. */
static bool answers_often(struct text subject)
{
    return text_starts(subject, TEXT("$JS.API.CONSUMER.MSG.NEXT.")) ||
           text_starts(subject, TEXT("$JS.API.DIRECT.GET."));
}

/* A header says which account asks. Returns the new bytes; the caller releases them. */
static struct slice with_info(const struct import *im, struct message *m)
{
    const struct imports *i = im->imports;
    struct writer info = {0};
    i->o.info(i->o.ctx, m, im->share, &info);
    struct slice all = request_info_set(m, writer_all(&info));
    writer_free(&info);
    return all;
}

/* JetStream and the system ask nobody who it is. */
static bool wants_info(const struct import *im, const struct message *m, struct text to)
{
    return im->imports->o.info != NULL && m->from != NULL && !m->imported &&
           !text_starts(to, TEXT("$JS.")) && !text_starts(to, TEXT("$SYS."));
}

/* Who follows a message may see what becomes of it here only if that is allowed. False: nothing may.
 */
static bool trace_goes_on(const struct import *im, struct message *out)
{
    if (im->allow_trace) return true;
    bool only = trace_only(out->trace);
    out->trace = NULL;
    return !only;
}

static bool service_deliver(struct sub *s, const struct message *m)
{
    struct import *im = CONTAINER_OF(s, struct import, sub);
    char room[LIMIT_SUBJECT_BYTES], reply[REPLY_BYTES], token[TOKEN_BYTES];
    struct text to = mapped(im, message_route(m), room, sizeof room);
    struct answer *a = NULL;
    if (to.bytes == 0 || m->streamed || (im->entered && m->imported)) return false;
    if (im->partial != NULL && !exports_allow(s->account, im->partial, to)) return false;
    struct message out = *m;
    out.account = im->target;
    out.imported = true;
    message_reroute(&out, to);
    trace_moved(m->trace, "si", im->target, message_route(m), to);
    if (!trace_goes_on(im, &out)) return true;
    struct slice told = {0};
    if (wants_info(im, m, to)) told = with_info(im, &out);
    struct latency *l = latency_new(&im->imports->o, &im->latency, im->target, m, im->share);
    struct fast_origin origin = {.account = s->account, .reply = m->reply};
    bool fast = m->reply.bytes > 4 && text_ends(m->reply, TEXT(".$FI"));
    if (fast && out.fast == NULL) out.fast = &origin;
    if (keeps_reply(m->reply)) {
        latency_end(&im->imports->o, l, LATENCY_NO_REPLY, NULL);
    } else {
        a = answer_new(im->imports, im, m->reply);
        a->latency = l;
        if (a->response == RESPONSE_SINGLE && answers_often(to)) a->response = RESPONSE_STREAM;
        memcpy(token, a->token, sizeof token);
        out.reply = answer_subject(a, reply);
    }
    im->entered = im->target == s->account;
    size_t delivered = pass(im->imports, &out, INGRESS_REQUEST);
    im->entered = false;
    slice_release(&told);
    bool batched = out.fast != NULL && out.fast->taken;
    if ((delivered == 0 || batched) && a != NULL) {
        a = map_get(&im->imports->answers, (struct text){.at = token, .bytes = sizeof token});
        if (a != NULL) answer_missing(a, batched ? LATENCY_NO_REPLY : LATENCY_NOBODY);
    }
    return delivered != 0;
}

static bool stream_deliver(struct sub *s, const struct message *m)
{
    struct import *im = CONTAINER_OF(s, struct import, sub);
    char room[LIMIT_SUBJECT_BYTES];
    if (m->imported) return false; /* what others say here isn't ours to pass on */
    struct text to = mapped(im, message_route(m), room, sizeof room);
    if (to.bytes == 0) return false;
    if (im->partial != NULL && !exports_allow(im->target, im->partial, message_route(m)))
        return false;
    struct message out = *m;
    out.account = im->target;
    out.imported = out.streamed = true;
    message_reroute(&out, to);
    trace_moved(m->trace, "se", im->target, (struct text){0}, to);
    if (!trace_goes_on(im, &out)) return true;
    return pass(im->imports, &out, INGRESS_STREAM) != 0;
}

/* An answer may itself ask for one: its reply subject is hidden in the same way. */
static bool answer_deliver(struct sub *s, const struct message *m)
{
    struct import_account *ia = s->owner;
    struct answer *a = answer_find(ia, message_route(m));
    char reply[REPLY_BYTES], inbox[LIMIT_CONTROL_LINE_BYTES / 8];
    if (a == NULL || a->reply_bytes > sizeof inbox) return false;
    if (a->latency != NULL) {
        struct latency *l = a->latency;
        a->latency = NULL; /* Only the first answer counts. */
        latency_end(&ia->imports->o, l, LATENCY_ANSWERED, m);
        a = answer_find(ia, message_route(m)); /* whoever heard of it may have done anything */
        if (a == NULL) return false;
    }
    struct text to = {.at = inbox, .bytes = a->reply_bytes};
    memcpy(inbox, a->reply, a->reply_bytes);
    struct message out = *m;
    out.account = a->home;
    out.imported = true;
    message_reroute(&out, to);
    if (!keeps_reply(m->reply)) {
        (void)account_open(ia->imports, a->home);
        const struct import back = {.target = a->home,
                                    .sub = {.account = a->away},
                                    .response = RESPONSE_SINGLE,
                                    .answer_ns = a->answer_ns,
                                    .key = a->import_key};
        out.reply = answer_subject(answer_new(ia->imports, &back, m->reply), reply);
        a = answer_find(ia, message_route(m)); /* the oldest had to go: was it this one? */
        if (a == NULL) return pass(ia->imports, &out, INGRESS_ANSWER) != 0;
    }
    /* A consumer's empty message has a reply subject, and does not end the pull. */
    bool last = a->response == RESPONSE_SINGLE ||
                (m->body.bytes + m->header.bytes == 0 && !text_starts(m->reply, TEXT("$JS.ACK.")));
    if (last) {
        answer_drop(a);
    } else {
        answer_arm(a);
    }
    return pass(ia->imports, &out, INGRESS_ANSWER) != 0;
}

/* ---- who listens behind an import ---- */

static void
behind(struct imports *i, struct account *account, struct text subject, struct router_ask *ask)
{
    if (i->depth >= IMPORTS_DEPTH_MAX || subject.bytes == 0) return;
    i->depth++;
    router_ask(i->o.router, account, subject, ask);
    i->depth--;
}

static void import_interest(struct sub *s, struct text subject, struct router_ask *ask)
{
    struct import *im = CONTAINER_OF(s, struct import, sub);
    struct imports *i = im->imports;
    char room[LIMIT_SUBJECT_BYTES];
    if (i->stream_asked) return; /* nothing would get there: see stream_deliver */
    if (im->entered) return;
    im->entered = im->target == s->account;
    i->stream_asked = s->deliver == stream_deliver;
    behind(i, im->target, mapped(im, subject, room, sizeof room), ask);
    i->stream_asked = im->entered = false;
}

static void answer_interest(struct sub *s, struct text subject, struct router_ask *ask)
{
    struct import_account *ia = s->owner;
    struct answer *a = answer_find(ia, subject);
    if (a != NULL) behind(ia->imports, a->home, answer_inbox(a), ask);
}

struct text imports_requester(struct account **account, struct text reply)
{
    const struct answer *a;
    while ((*account)->imports != NULL && (a = answer_find((*account)->imports, reply)) != NULL) {
        *account = a->home;
        reply = answer_inbox(a);
    }
    return reply;
}

/* Interest in `account` changed: those that watch subjects of streams which come in are told. */
static void on_changed(void *ctx, struct account *account, struct text subject)
{
    struct imports *i = ctx;
    struct import_account *ia = account->imports;
    if (i->depth >= IMPORTS_DEPTH_MAX) return;
    i->depth++;
    LIST_FOREACH (struct import, im, &ia->streams, in_target) {
        struct text cover = im->map == NULL ? im->sub.subject : transform_cover(im->map);
        if (!subject_overlap(cover, subject)) continue;
        router_touch(i->o.router, im->sub.account, im->map == NULL ? subject : im->sub.subject);
    }
    i->depth--;
}

/* ---- making them ---- */

static const struct account_export builtin_export = {.service = true, .response = RESPONSE_STREAM};

static struct import_account *account_open(struct imports *i, struct account *account)
{
    struct import_account *ia = account_of(i, account);
    if (ia->answers.account != NULL) return ia;
    ia->answers = (struct sub){.account = account,
                               .subject = text_of(i->head),
                               .kind = SUB_SYSTEM,
                               .deliver = answer_deliver,
                               .interest = answer_interest,
                               .owner = ia};
    router_subscribe(i->o.router, &ia->answers);
    return ia;
}

static void import_free(struct import *im)
{
    router_unsubscribe(im->imports->o.router, &im->sub);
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
    return transform_new(text_of(source), text_of(dest), &im->map, why, &in_source) == 0;
}

static void import_is_js(struct account *importer, struct text local)
{
    bool api = text_equal(subject_token_at(local, 1), TEXT("API"));
    importer->js_imported |= subject_overlap(local, TEXT("$JS.API.>"));
    importer->js_domain_imported |= !api && subject_overlap(local, TEXT("$JS.*.API.>"));
}

static void import_open(struct imports *i, struct account *importer, struct account_import *from)
{
    struct import *im = check_alloc(sizeof *im);
    const char *why;
    im->imports = i;
    if (!import_map(im, from, &why)) {
        import_refused(importer, from, why);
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
    im->sub = (struct sub){.account = from->service ? importer : from->from,
                           .subject = text_of(im->subject),
                           .kind = SUB_INTERNAL,
                           .deliver = from->service ? service_deliver : stream_deliver,
                           .interest = import_interest};
    struct import_account *there = account_open(i, im->target);
    list_push_back(&i->all, &im->node);
    if (!from->service) list_push_back(&there->streams, &im->in_target);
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

static void imports_clear(struct imports *i, bool builtin_too)
{
    LIST_FOREACH_SAFE (struct import, im, &i->all, node) {
        if (im->builtin && builtin_too) im->sub.account->imports_system = false;
        if (!im->builtin || builtin_too) import_free(im);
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
            if (map_get_u64(&keys, a->import_key) == NULL) answer_drop(a);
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
    imports_clear(i, system != i->system);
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
    map_init(&i->answers, env_random(o->env), answer_key);
    int n = snprintf(i->head, sizeof i->head, "_R_.%llx.*", (unsigned long long)o->self);
    i->head_bytes = (size_t)n - 1;
    router_on_changed(o->router, on_changed, i);
    return i;
}

void imports_free(struct imports *i)
{
    if (i == NULL) return;
    router_on_changed(i->o.router, NULL, NULL);
    imports_clear(i, true);
    struct account *account = NULL;
    while (i->accounts_all != NULL && (account = accounts_next(i->accounts_all, account)) != NULL) {
        mappings_free(account->mappings);
        account->mappings = NULL;
    }
    LIST_DRAIN (struct import_account, ia, &i->accounts, node) {
        LIST_FOREACH_SAFE (struct answer, a, &ia->asked, node)
            answer_drop(a);
        router_unsubscribe(i->o.router, &ia->answers);
        ia->account->imports = NULL;
        free(ia);
    }
    map_free(&i->answers);
    wheel_stop(&i->expiry);
    wheel_free(i->wheel);
    free(i);
}
