/* denied_store.c - see denied_store.h. */
#include "broker/core/denied_store.h"

#include "broker/core/imports_impl.h"
#include "broker/core/js_domain.h"
#include "broker/core/router_impl.h"

/* An imported service counts, since it may be a stream of the exporter. */
static bool may_store(const struct sub *s)
{
    return s != NULL && (s->kind == SUB_ENGINE || s->deliver == imports_service_deliver);
}

/* On a node without JetStream, the streams of other nodes are a queue group. */
static bool is_stored(struct router *r, struct account *a, struct text subject)
{
    if (a->router == NULL) return false;
    struct matches *m = router_enter(r, a->router, subject);
    bool stored = matches_find(m, ROUTER_ENGINE) != NULL;
    for (size_t i = 0; i < m->sub_count && !stored; i++)
        stored = may_store(m->subs[i]);
    router_leave(r, m);
    return stored;
}

bool denied_store(struct router *r,
                  struct account *a,
                  const struct permissions *rights,
                  const char *domain,
                  struct text subject)
{
    if (rights == NULL || subject.bytes == 0) return false;
    /* Every client needs an inbox, and JetStream takes no answer for a request or an ack. */
    if (text_starts(subject, TEXT("_INBOX")) || text_starts(subject, TEXT("$JS."))) return false;
    bool denied =
        permissions_denies(rights, subject) || js_domain_denied(rights, domain, subject, false);
    return denied && is_stored(r, a, subject);
}
