/* leaf_trace.c - traces across links (broker/core/trace.h). A server that traces a message adds the
 * header Nats-Trace-Hop when it sends the message on, and the next server reports under that hop.
 */
#include "broker/core/message_header.h"
#include "broker/core/trace.h"
#include "broker/leaf/leaf_impl.h"
#include "store/base/codec/header.h"

#define DISABLED TEXT("trace disabled") /* As nats-server writes it; no valid subject. */
#define ONLY_UNSUPPORTED "Not delivered because remote does not support message tracing"
#define UNSUPPORTED                                                                                \
    "Message delivered but remote does not support message tracing so no trace event generated "   \
    "from there"

static bool has_hop(struct text header)
{
    return memmem(header.at, header.bytes, TRACE_HOP, strlen(TRACE_HOP)) != NULL &&
           header_line(header, TRACE_HOP).bytes != 0;
}

/* The headers of a stored or imported message name a subject on which their author may not publish
 * in this account. A Gannet traces a link's message only with a hop, and a nats-server always. */
static struct slice stop_trace(const struct leaf_link *link, struct message *m)
{
    if (link->hello == NULL && trace_dest(m->header).bytes != 0)
        return message_header_set(m, TRACE_DEST, DISABLED);
    if (has_hop(m->header)) return message_header_set(m, TRACE_HOP, (struct text){0});
    return (struct slice){0};
}

bool leaf_trace_out(const struct leaf_link *link, struct message *m, struct slice *bytes)
{
    char hop[TRACE_HOP_BYTES];
    bool only = trace_only(m->trace);
    bool goes_on = link->traces && link->conn->headers && trace_reports_to(m->trace, m->account);
    const char *error = only ? ONLY_UNSUPPORTED : UNSUPPORTED;
    const struct trace_link to = {link->conn->cid, link->name, m->account};
    trace_linked(m->trace, &to, goes_on ? NULL : error, hop);
    if (only && !goes_on) return false;
    *bytes = goes_on ? message_header_set(m, TRACE_HOP, text_of(hop)) : stop_trace(link, m);
    return true;
}

void leaf_trace_in(struct leaf_link *link, const struct message *m, struct ingress_arrival *arrival)
{
    if (!has_hop(m->header)) return;
    /* This node publishes the trace for the link, so the link's own rules cover its subject. */
    struct text dest = trace_dest(m->header);
    if (dest.bytes == 0 || (leaf_rules_may_receive(link, dest) && !leaf_rules_is_request(dest))) {
        arrival->peer = link->name;
    } else if (arrival->refusal == NULL) {
        arrival->refusal = "the link may not carry the subject of its Nats-Trace-Dest";
    }
}
