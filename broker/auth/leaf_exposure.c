/* leaf_exposure.c - see leaf_exposure.h. */
#include "broker/auth/leaf_exposure.h"

#include "broker/auth/auth_codes.h"
#include "cluster/net/address.h"
#include "cluster/net/tls_conf.h"
#include "store/base/logger.h"

static bool demands_certificate(const struct tls_conf *tls)
{
    return tls != NULL && (tls_conf_options(tls)->verify || tls_conf_options(tls)->verify_and_map);
}

static bool demands_login(const struct broker_options *o)
{
    if (o->leaf.user_count != 0 || o->operator_mode || o->callout.issuer != NULL) return true;
    return o->no_auth_user == NULL && (o->auth_required || o->user_count != 0 || o->token != NULL);
}

const char *leaf_exposure(const struct broker_options *o)
{
    const struct leaf_options *leaf = &o->leaf;
    if (leaf->host == NULL || demands_certificate(leaf->tls)) return NULL;
    bool reachable = !address_is_loopback(leaf->host);
    /* With users of its own, the port has another login in place of the certificate. */
    if (demands_certificate(o->tls) && !o->allow_non_tls && leaf->user_count == 0)
        return "demands no certificate, although the client port does";
    if (reachable && leaf->tls == NULL && o->tls != NULL && !o->allow_non_tls)
        return "has no TLS, although the client port demands it";
    if (reachable && o->host != NULL && address_is_loopback(o->host) && !demands_login(o))
        return "admits other hosts without a login, although the client port is on loopback";
    return NULL;
}

void leaf_exposure_log(const struct broker_options *o)
{
    const char *lack = leaf_exposure(o);
    if (lack != NULL)
        LOG_CODE(WRN, LOG_LEAF_EXPOSED,
                 "The leafnode port %s. A leaf or a front can do all that a client can; set "
                 "leafnodes.tls or leafnodes.authorization",
                 lack);
}
