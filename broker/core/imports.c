/* A request: imports_service_deliver maps its subject, remembers where the answer goes (struct answer) and
 * publishes in the exporting account. The answer: answer_deliver finds it by the token in the
 * subject, and publishes to the requester's inbox in its account; a single answer ends it, a
 * stream's goes on until an empty message, and as long as somebody listens to that inbox. */
#include "broker/core/imports.h"

#include <stdlib.h>
#include <string.h>

#include "broker/account/subject.h"
#include "broker/core/import_subjects.h"
#include "broker/core/imports_impl.h"
#include "broker/core/latency.h"
#include "broker/core/request_info.h"
#include "broker/core/unacked/slow_report.h"
#include "broker/core/trace.h"
#include "store/base/limits.h"
#include "store/base/map.h"
#include "store/base/wheel.h"
#include "store/base/writer.h"
#include "store/state/config/transform.h"

#define REPLY_BYTES (HEAD_BYTES_MAX + TOKEN_BYTES)
#define ASKED_BYTES_MAX MIB(32) /* The reply subjects of an account's unanswered requests. */

/* ---- answers ---- */

struct text imports_answer_key(const void *value)
{
    return (struct text){.at = ((const struct answer *)value)->token, .bytes = TOKEN_BYTES};
}

static struct text answer_inbox(const struct answer *a)
{
    return (struct text){.at = a->reply, .bytes = a->reply_bytes};
}

void imports_answer_drop(struct answer *a)
{
    struct imports *i = a->imports;
    struct import_account *home = a->home->imports;
    (void)map_take(&i->answers, imports_answer_key(a));
    list_remove(&a->node);
    home->asked_count--;
    home->asked_bytes -= a->reply_bytes;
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
    imports_answer_drop(a);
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
    while (home->asked_count >= IMPORTS_REPLIES_MAX || home->asked_bytes >= ASKED_BYTES_MAX)
        imports_answer_drop(CONTAINER_OF(list_first(&home->asked), struct answer, node));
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
    home->asked_bytes += reply.bytes;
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

static void message_reroute(struct message *m, struct text to)
{
    if (m->deliver.bytes != 0) {
        m->deliver = to;
    } else {
        m->subject = to;
    }
}

/* Everything between two accounts goes through here: never round in circles. */
static size_t pass(struct imports *i, const struct message *m, enum ingress_import kind, const struct router_inbound *in)
{
    if (i->depth >= IMPORTS_DEPTH_MAX) return 0;
    i->depth++;
    size_t delivered = ingress_import(i->o.ingress, m, kind, in);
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

/* `exported`: the subject that the export must allow; empty: the message's own, as mapped. */
static bool service_pass(struct import *im, const struct message *m, struct text exported)
{
    const struct sub *s = &im->sub;
    char room[LIMIT_SUBJECT_BYTES], reply[REPLY_BYTES], token[TOKEN_BYTES];
    struct text to = mapped(im, message_route(m), room, sizeof room);
    struct answer *a = NULL;
    if (to.bytes == 0 || m->streamed || (im->entered && m->imported)) return false;
    if (exported.bytes == 0) exported = to;
    if (im->partial != NULL && !exports_allow(s->account, im->partial, exported)) return false;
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
    size_t delivered = pass(im->imports, &out, INGRESS_REQUEST, NULL);
    im->entered = false;
    slice_release(&told);
    bool batched = out.fast != NULL && out.fast->taken;
    if ((delivered == 0 || batched) && a != NULL) {
        a = map_get(&im->imports->answers, (struct text){.at = token, .bytes = sizeof token});
        if (a != NULL) answer_missing(a, batched ? LATENCY_NO_REPLY : LATENCY_NOBODY);
    }
    return delivered != 0;
}

bool imports_service_deliver(struct sub *s, const struct message *m)
{
    return service_pass(CONTAINER_OF(s, struct import, sub), m, (struct text){0});
}

bool imports_has_service(struct router *r, const struct message *m)
{
    return router_sub_with(r, imports_service_deliver, m->account, message_route(m)) != NULL;
}

bool imports_long_ack_deliver(struct sub *s, const struct message *m)
{
    struct import *im = CONTAINER_OF(s, struct import, long_acks);
    char room[LIMIT_SUBJECT_BYTES];
    if (subject_match(im->sub.subject, message_route(m))) return false; /* `sub` has it. */
    struct text ack = import_subjects_short_ack(message_route(m), room);
    return ack.bytes != 0 && subject_match(im->sub.subject, ack) && service_pass(im, m, ack);
}

/* A link's limits also hold in the importing account, whose interest the link has heard. */
bool imports_stream_pass(struct sub *s, const struct message *m, const struct router_inbound *in)
{
    struct import *im = CONTAINER_OF(s, struct import, sub);
    char room[LIMIT_SUBJECT_BYTES];
    if (m->imported) return false; /* what others say here isn't ours to pass on */
    if (slow_report_is(m)) return false;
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
    return pass(im->imports, &out, INGRESS_STREAM, in) != 0;
}

bool imports_stream_deliver(struct sub *s, const struct message *m)
{
    return imports_stream_pass(s, m, NULL);
}

struct account *imports_stream_target(const struct sub *s)
{
    if (s->deliver != imports_stream_deliver) return NULL;
    return ((const struct import *)s->owner)->target;
}

struct text imports_stream_source(const struct sub *s, struct text filter, char *room)
{
    const struct import *im = s->owner;
    char common_room[LIMIT_SUBJECT_BYTES];
    if (im->map == NULL) return import_subjects_common(filter, s->subject, room);
    filter = import_subjects_common(filter, transform_cover(im->map), common_room);
    if (filter.bytes == 0) return filter;
    struct text source = {0};
    if (im->reverse != NULL) source = transform_map(im->reverse, filter, room, LIMIT_SUBJECT_BYTES);
    return source.bytes != 0 ? source : s->subject;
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
        (void)imports_account_open(ia->imports, a->home);
        const struct import back = {.target = a->home,
                                    .sub = {.account = a->away},
                                    .response = RESPONSE_SINGLE,
                                    .answer_ns = a->answer_ns,
                                    .key = a->import_key};
        out.reply = answer_subject(answer_new(ia->imports, &back, m->reply), reply);
        a = answer_find(ia, message_route(m)); /* the oldest had to go: was it this one? */
        if (a == NULL) return pass(ia->imports, &out, INGRESS_ANSWER, NULL) != 0;
    }
    /* A consumer's empty message has a reply subject, and does not end the pull. */
    bool last = a->response == RESPONSE_SINGLE ||
                (m->body.bytes + m->header.bytes == 0 && !text_starts(m->reply, TEXT("$JS.ACK.")));
    if (last) {
        imports_answer_drop(a);
    } else {
        answer_arm(a);
    }
    return pass(ia->imports, &out, INGRESS_ANSWER, NULL) != 0;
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

void imports_interest(struct sub *s, struct text subject, struct router_ask *ask)
{
    struct import *im = CONTAINER_OF(s, struct import, sub);
    struct imports *i = im->imports;
    char room[LIMIT_SUBJECT_BYTES];
    if (i->stream_asked) return; /* nothing would get there: see imports_stream_deliver */
    if (im->entered) return;
    im->entered = im->target == s->account;
    i->stream_asked = s->deliver == imports_stream_deliver;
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
void imports_on_changed(void *ctx, struct account *account, struct text subject)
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

struct import_account *imports_account_open(struct imports *i, struct account *account)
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
