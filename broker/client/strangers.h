/* strangers.h - ports of protocols beside NATS's own that a config may name and that aren't spoken
 * here: gateways and MQTT. Somebody listens, so that a config's ports are what it says, and
 * tells whoever comes. Thread: loop. */
#pragma once

#include "broker/core/broker_options.h"
#include "cluster/net/sock.h"

struct stranger_port {
    const char *what;
    const char *words; /* NULL: the protocol has none for this */
    struct sock_listener *sock;
    uint64_t told; /* visitors */
};
struct strangers {
    struct stranger_port gateway, mqtt;
};

/* E_ADDRINUSE, E_NET, E_DENIED */
NODISCARD int strangers_open(struct strangers *s, const struct broker_options *o);
void strangers_shut(struct strangers *s, struct net *net);
