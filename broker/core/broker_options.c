/* broker_options.c - what options leave open, as nats-server would have it. */
#include "broker/core/broker_options.h"

#include "broker/account/nkey.h"
#include "store/base/limits.h"

#define LEAF_PING_NS                                                                               \
    (20 * NS_PER_S) /* A dead link keeps its share of queue groups until it is found. */

void broker_make_id(struct env *env, struct broker_options *o)
{
    struct nkey id = {.kind = 'N'};
    uint8_t signature[NKEY_SIGNATURE_BYTES];
    for (size_t i = 0; i < sizeof o->server_seed; i++)
        o->server_seed[i] = (uint8_t)env_random(env);
    if (!nkey_sign_raw(o->server_seed, TEXT(""), &id, signature))
        FATAL(EXIT_USAGE, "OpenSSL cannot make an Ed25519 key for the server's id");
    nkey_encode(&id, o->server_id);
}

static void default_u64(uint64_t *value, uint64_t absent)
{
    if (*value == 0) *value = absent;
}

void broker_options_complete(struct broker_options *o)
{
    static_assert(sizeof o->server_id > 56, "N and 55 characters");
    if (o->server_id[0] == '\0') broker_make_id(o->env, o);
    default_u64(&o->max_payload, MIB(1));
    default_u64(&o->max_control_line, KIB(4));
    default_u64(&o->max_pending, MIB(64));
    default_u64(&o->ping_interval_ns, 120 * NS_PER_S);
    default_u64(&o->write_deadline_ns, 10 * NS_PER_S);
    default_u64(&o->engine.front_silence_ns, 2 * NS_PER_S);
    default_u64(&o->auth_timeout_ns, 2 * NS_PER_S);
    default_u64(&o->lame_duck_duration_ns, 120 * NS_PER_S);
    default_u64(&o->lame_duck_grace_ns, 10 * NS_PER_S);
    if (o->max_connections == 0 && !o->no_clients) o->max_connections = 65536;
    if (o->ping_max == 0) o->ping_max = 2;
    default_u64(&o->leaf.auth_timeout_ns, o->leaf.tls != NULL ? 3 * NS_PER_S : o->auth_timeout_ns);
    default_u64(&o->leaf.reconnect_ns, NS_PER_S);
    default_u64(&o->leaf.dial_timeout_ns, NS_PER_S);
    default_u64(&o->leaf.ping_interval_ns,
                o->ping_interval_ns < LEAF_PING_NS ? o->ping_interval_ns : LEAF_PING_NS);
    default_u64(&o->leaf.ping_max, o->ping_max);
    default_u64(&o->leaf.write_deadline_ns, o->write_deadline_ns);
    if (o->server_name == NULL) o->server_name = o->server_id;
}
