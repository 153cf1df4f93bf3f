/* leaf_pulse.c - lets an ordinary link between Gannets leave a node that has fallen silent.
 *
 * Pings take a minute to show that, and cannot be quicker: they wait behind the dialler's own
 * messages. So a node of a cluster sends a pulse on each link that it has accepted. When nothing
 * arrives, the dialler opens a spare link, and gives up the old one only if another node answers
 * meanwhile. Fronts keep their spare links open instead. */
#include "broker/leaf/leaf_pulse.h"

#define PULSE_NS (400 * NS_PER_MS)
#define SILENT_NS (1500 * NS_PER_MS)

bool leaf_pulse_is_missing(const struct leaf_link *link)
{
    const struct conn *c = link->conn;
    return link->state == LEAF_ACTIVE && link->pulses && c->paused == 0 &&
           env_mono(link->leaf->env).ns - c->last.ns > SILENT_NS;
}

static void pulse_due(struct wheel_entry *e)
{
    struct leaf *l = CONTAINER_OF(e, struct leaf, pulse);
    bool any = false;
    LIST_FOREACH (struct leaf_link, link, &l->links, in_leaf) {
        if (link->state != LEAF_ACTIVE || link->hello == NULL || link->standby) continue;
        any = true;
        if (link->dialled) {
            if (leaf_pulse_is_missing(link)) leaf_dial_spare(link->remote);
        } else if (link->pulses || leaf_peers_listening(l) > 1) {
            link->pulses = true;
            if (link->conn->out.bytes == 0) leaf_send_extension(link, LEAF_PULSE, (struct text){0});
        }
    }
    if (any) leaf_pulse_start(l);
}

void leaf_pulse_start(struct leaf *l)
{
    l->pulse.cb = pulse_due;
    if (!wheel_pending(&l->pulse)) wheel_start_in(l->parts.listener->wheel, &l->pulse, PULSE_NS);
}
