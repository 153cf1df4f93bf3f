/* ingress.c - see ingress.h. */
#include "broker/core/ingress.h"

#include <stdio.h>
#include <string.h>

#include "broker/account/subject.h"
#include "broker/core/answers.h"
#include "broker/core/denied_store.h"
#include "broker/core/js_domain.h"
#include "broker/core/mappings.h"
#include "broker/core/request_info.h"
#include "broker/core/trace.h"
#include "broker/core/unacked/slow_report.h"
#include "broker/core/unacked/unacked.h"
#include "store/base/env.h"

#define SHOWN_BYTES 1024 /* Of a subject in a refusal. */

enum rights_from { RIGHTS_UNCHECKED, RIGHTS_OF_LOGIN, RIGHTS_OF_ROUTES };

/* The intended differences between the ways into an account. */
struct way {
    enum rights_from rights;
    /* The sender is another server. It may use the servers' reply subjects, a deny for all domains
     * bars it from JetStream, and its Nats-Request-Info names accounts that mean nothing here.
     * An allow must cover the subject as a server wrote it, as in a nats-server hub. For a client
     * it must cover the mapped subject, with or without the domain. */
    bool server;
    bool counts; /* The message counts for the account. */
    bool maps;   /* The account's mappings apply. */
    bool traces; /* The message may start a trace. */
};

/* clang-format off */
static const struct way ways[] = {
    /*                   rights            server counts maps   traces */
    [SENDER_CLIENT]   = {RIGHTS_OF_LOGIN,  false, true,  true,  true},
    [SENDER_LEAF]     = {RIGHTS_OF_LOGIN,  true,  true,  true,  false},
    [SENDER_DIALLED]  = {RIGHTS_UNCHECKED, true,  true,  true,  false},
    [SENDER_PEER]     = {RIGHTS_OF_ROUTES, false, false, false, false},
    [INGRESS_REQUEST] = {RIGHTS_UNCHECKED, false, false, true,  false},
    [INGRESS_ANSWER]  = {RIGHTS_UNCHECKED, false, false, false, false},
    [INGRESS_STREAM]  = {RIGHTS_UNCHECKED, false, false, false, false},
};
/* clang-format on */

/* One message on its way in. */
struct entry {
    const struct ingress *in;
    const struct way *way;
    const struct ingress_arrival *arrival;
    struct message m;
    struct text to;      /* The subject that routes it after the mappings; empty: it is dropped. */
    const char *refusal; /* NULL: it is admitted. */
    char *text;          /* Space for the refusal: REFUSAL_BYTES. */
};
#define REFUSAL_BYTES (SHOWN_BYTES + 64)

static uint32_t random_percent(const struct entry *e)
{
    return (uint32_t)(env_random(e->in->o->env) % 100);
}

static bool is_mapped(const struct entry *e)
{
    return e->to.at != message_route(&e->m).at;
}

/* ---- rights ---- */

/* Keeps the first refusal. */
static void refuse(struct entry *e, const char *what, struct text subject)
{
    int shown = (int)(subject.bytes < SHOWN_BYTES ? subject.bytes : SHOWN_BYTES);
    if (e->refusal != NULL) return;
    (void)snprintf(e->text, REFUSAL_BYTES, "Permissions Violation for Publish %s \"%.*s\"", what,
                   shown, subject.at);
    e->refusal = e->text;
}

/* These subjects belong to the servers (protocol reference, 1.7). */
static bool is_reserved_reply(struct text reply)
{
    if (reply.bytes == 0 || (reply.at[0] != '$' && reply.at[0] != '_')) return false;
    return text_starts(reply, TEXT("_R_.")) || text_starts(reply, TEXT("$JS.ACK.")) ||
           text_starts(reply, TEXT("_GR_.")) || text_starts(reply, TEXT("$GR."));
}

static bool is_reserved_subject(struct text subject)
{
    if (subject.bytes == 0 || (subject.at[0] != '$' && subject.at[0] != '_')) return false;
    return text_starts(subject, TEXT("$NRG.")) || text_starts(subject, TEXT("$GR.")) ||
           text_starts(subject, TEXT("_GR_."));
}

static const char *domain_of(const struct entry *e)
{
    return js_domain_of(e->m.account, e->in->o->domain);
}

/* Checks the login's lists for a subject and its other spelling. A grant may stand in for the lists
 * of the subject itself. nats-server judges only the spelling without the domain, and configs of
 * release 0.2.0 name the one with it. So either may be allowed, and neither may be denied. */
static void check_subject(struct entry *e, struct text subject, struct reply_grants *grants)
{
    const struct permissions *p = e->m.from->login->rights;
    char room[JS_DOMAIN_SUBJECT_BYTES];
    struct text plain = js_domain_remove(domain_of(e), subject, room);
    bool has_plain = plain.bytes != 0;
    if (has_plain && permissions_denies(p, plain)) refuse(e, "to", plain);
    if (js_domain_denied(p, domain_of(e), subject, e->way->server)) refuse(e, "to", subject);
    if (e->refusal != NULL || permissions_publish(p, subject)) return;
    /* An import would also take the written subject to another account's JetStream. */
    bool either = has_plain && !e->way->server && !e->m.account->js_domain_imported &&
                  strcmp(domain_of(e), JS_DOMAIN_UNKNOWN) != 0;
    if (either && !permissions_denies(p, subject) && permissions_publish(p, plain)) return;
    if (!reply_grants_use(grants, subject, env_mono(e->in->o->env))) refuse(e, "to", subject);
}

static bool denies_reply(const struct entry *e, const struct permissions *rights)
{
    return rights != NULL &&
           denied_store(e->in->router, e->m.account, rights, domain_of(e), e->m.reply);
}

static void check_login(struct entry *e)
{
    const struct sender *login = e->m.from->login;
    struct text written = message_route(&e->m);
    struct text to = e->to.bytes != 0 ? e->to : written;
    if (!e->way->server) {
        /* A hub with gateways sends such reply subjects over its leaf links. */
        bool gateway = e->m.account->leaf != NULL && text_starts(to, TEXT("_GR_."));
        if ((is_reserved_subject(to) && !gateway) || slow_report_is(&e->m)) refuse(e, "to", to);
    }
    if (login->rights != NULL && !(e->way->server && text_starts(to, TEXT("_R_.")))) {
        check_subject(e, e->way->server ? written : to, login->grants);
        if (e->way->server && is_mapped(e) &&
            js_domain_denies_some(login->rights, domain_of(e), to, true))
            refuse(e, "to", to);
    }
    bool reserved = !e->way->server && is_reserved_reply(e->m.reply);
    if (reserved || denies_reply(e, login->rights) || denies_reply(e, e->m.from->front_rights))
        refuse(e, "with Reply of", e->m.reply);
}

static void check_rights(struct entry *e)
{
    if (e->way->rights == RIGHTS_OF_LOGIN) {
        check_login(e);
    } else if (e->way->rights == RIGHTS_OF_ROUTES &&
               !permissions_publish(e->in->o->route_permissions, e->to)) {
        refuse(e, "to", e->to);
    }
}

/* ---- tracing ---- */

/* Returns the subject that hears of the message: the header's, or the account's for a message that
 * a peer traces or whose sender samples it. Empty: none does. */
static struct text trace_subject(const struct entry *e)
{
    const struct account_links *l = &e->m.account->links;
    struct text dest = trace_dest(e->m.header);
    if (dest.bytes != 0 || l->trace_dest == NULL) return dest;
    bool sampled = e->arrival->peer != NULL ||
                   (trace_has_parent(e->m.header) && random_percent(e) < l->trace_percent);
    return sampled ? text_of(l->trace_dest) : dest;
}

/* The trace is published for the sender, so the sender must be allowed to publish there. */
static bool may_trace_to(struct entry *e, struct text dest)
{
    char text[REFUSAL_BYTES];
    struct entry probe = *e;
    probe.refusal = NULL;
    probe.text = text;
    if (is_reserved_subject(dest)) refuse(&probe, "to", dest);
    if (e->way->rights == RIGHTS_OF_LOGIN && e->m.from->login->rights != NULL)
        check_subject(&probe, dest, NULL);
    if (probe.refusal != NULL) refuse(e, "to", dest);
    return probe.refusal == NULL;
}

/* Returns false if the message asks only for a trace, and that cannot be sent. */
static bool trace_begin(struct entry *e)
{
    const struct ingress_arrival *a = e->arrival;
    struct text dest = trace_subject(e);
    if (dest.bytes == 0 || e->in->tracer == NULL) return true;
    if (!subject_valid_literal(dest)) return !trace_wants_only(e->m.header);
    if (!may_trace_to(e, dest)) return true;
    const struct trace_origin from = {
        .conn = e->m.from->conn, .peer = a->peer, .hop = a->hop, .error = e->refusal};
    e->m.trace = trace_new(e->in->tracer, &e->m, dest, &from);
    return true;
}

/* ---- routing ---- */

/* A consumer's delivery is routed by its deliver subject, which no mapping changes. */
static void map(struct entry *e, char *room, size_t bytes)
{
    const struct mappings *mappings = e->m.account->mappings;
    e->to = message_route(&e->m);
    if (mappings != NULL && e->way->maps && e->m.deliver.bytes == 0)
        e->to = mappings_apply(mappings, e->to, random_percent(e), room, bytes);
}

static size_t route(struct entry *e)
{
    const struct router_inbound *inbound = e->arrival->inbound;
    struct message *m = &e->m;
    if (is_mapped(e)) {
        trace_moved(m->trace, "sm", NULL, (struct text){0}, e->to);
        if (e->to.bytes == 0) return 0;
        /* The link knows nothing of the new subject, so one node publishes it for the cluster. */
        if (inbound != NULL && !inbound->shared) return 1;
        inbound = NULL;
        m->subject = e->to;
    }
    if (e->arrival->route == NULL) return router_publish_inbound(e->in->router, m, inbound);
    e->arrival->route(e->arrival->ctx, m);
    return 1;
}

/* Routes a message, and keeps the lists of other servers' deliveries (unacked/unacked.h). */
static size_t route_and_list(struct entry *e)
{
    struct unacked_lists *lists = router_unacked(e->in->router);
    struct worker_search search = {0};
    struct message *m = &e->m;
    if (sender_is_local(m->from)) unacked_foreign_acked(lists, m);
    if (m->from->kind == SENDER_CLIENT || !text_starts(m->reply, TEXT("$JS.ACK."))) return route(e);
    if (m->search == NULL) m->search = &search;
    size_t receivers = route(e);
    unacked_foreign_delivered(lists, m);
    m->search = NULL;
    return receivers;
}

static void answer_nobody(const struct entry *e)
{
    const struct router_inbound *inbound = e->arrival->inbound;
    const struct ingress *in = e->in;
    struct sender *s = e->m.from;
    char room[ANSWERS_HEADER_BYTES];
    bool wanted = inbound != NULL ? inbound->alone : s->no_responders;
    /* This node may yet learn of a stream for the message, also if its client wants no 503. */
    bool may_store = s->kind == SENDER_CLIENT && in->o->jetstream;
    wanted = wanted && e->m.reply.bytes != 0;
    if (!wanted && !may_store) return;
    if (e->to.bytes != 0 && in->nobody != NULL && in->nobody(in->ctx, &e->m)) return;
    if (!wanted) return;
    const struct message answer = answers_no_responders(&e->m, room);
    sender_answer(s, &answer);
}

void ingress_publish(const struct ingress *in,
                     const struct message *m,
                     const struct ingress_arrival *arrival)
{
    static const struct ingress_arrival from_client;
    char room[LIMIT_SUBJECT_BYTES];
    char text[REFUSAL_BYTES];
    struct sender *s = m->from;
    CHECK(s != NULL && s->ops != NULL && m->trace == NULL);
    if (arrival == NULL) arrival = &from_client;
    struct entry e = {in, &ways[s->kind], arrival, *m, {0}, arrival->refusal, text};
    if (e.way->counts) {
        m->account->in_msgs++;
        m->account->in_bytes += m->header.bytes + m->body.bytes;
    }
    map(&e, room, sizeof room); /* First, so that a mapping is no way around a permission. */
    if (e.refusal == NULL) check_rights(&e);
    bool traced = (e.way->traces && m->header.bytes != 0) || arrival->peer != NULL;
    bool wanted = !traced || trace_begin(&e);
    if (s->ops->arrived != NULL) s->ops->arrived(s, m, e.refusal);
    if (e.refusal == NULL && wanted) {
        bool binds = e.way->server && m->header.bytes != 0 && !m->account->system;
        struct slice bound = binds ? request_info_bind(&e.m) : (struct slice){0};
        if (route_and_list(&e) == 0) answer_nobody(&e);
        slice_release(&bound);
    } else if (is_mapped(&e)) {
        trace_moved(e.m.trace, "sm", NULL, (struct text){0}, e.to);
    }
    if (traced) trace_release(e.m.trace);
}

size_t ingress_import(const struct ingress *in,
                      const struct message *m,
                      enum ingress_import kind,
                      const struct router_inbound *inbound)
{
    struct router_inbound limits = inbound != NULL ? *inbound : (struct router_inbound){0};
    limits.alone = false; /* The 503 is a matter of the first account. */
    const struct ingress_arrival from_import = {.inbound = inbound != NULL ? &limits : NULL};
    char room[LIMIT_SUBJECT_BYTES];
    CHECK(m->imported);
    struct entry e = {.in = in, .way = &ways[kind], .arrival = &from_import, .m = *m};
    map(&e, room, sizeof room);
    return route(&e);
}
