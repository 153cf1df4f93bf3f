/* ocis.c - see ocis.h. */
#include "cmd/ocis/ocis.h"

#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <unistd.h>

#include "cluster/net/address.h"
#include "cluster/net/tls_cert.h"
#include "cmd/common/dial.h"
#include "cmd/common/version.h"
#include "cmd/conf/conf_show.h"
#include "cmd/conf/conf_value.h"
#include "cmd/ocis/ocis_front.h"
#include "store/base/codec/url.h"
#include "store/base/err.h"

#define ADMIN "admin"

/* As in ocis, a client must show a certificate unless that is switched off. */
static int set_tls(const struct ocis *o, struct conf *c, const char *block)
{
    const struct ocis_setting *cert = &o->values[OCIS_TLS_CERT];
    const struct ocis_setting *key = &o->values[OCIS_TLS_KEY];
    const char *verify = ocis_settings_on(o, OCIS_TLS_SKIP_VERIFY) ? "false" : "true";
    struct arena *a = &c->arena;
    int rc = conf_set(c, arena_print(a, "%s.cert_file", block), cert->text, cert->origin);
    if (rc == 0) rc = conf_set(c, arena_print(a, "%s.key_file", block), key->text, key->origin);
    if (rc != 0) return rc;
    return conf_set(c, arena_print(a, "%s.verify", block), verify, o->values[OCIS_TLS_SKIP_VERIFY].origin);
}

/* Adds the system account with its one user. ocis stays in the account $G. */
static int add_admin(const struct ocis *o, struct conf *c)
{
    const struct ocis_setting *s = &o->values[OCIS_ADMIN_PASSWORD];
    if (text_same_string(c->authorization.user, ADMIN)) {
        snprintf(c->error, sizeof c->error,
                 "GANNET_ADMIN_PASSWORD is for the user \"" ADMIN "\": give ocis another user name");
        return E_INVAL;
    }
    struct conf_node *accounts = conf_node_add(c, NULL, CONF_MAP, NULL, s->origin);
    struct conf_node *system = conf_node_add(c, accounts, CONF_MAP, "$SYS", s->origin);
    struct conf_node *users = conf_node_add(c, system, CONF_ARRAY, "users", s->origin);
    struct conf_node *user = conf_node_add(c, users, CONF_MAP, NULL, s->origin);
    conf_node_add(c, user, CONF_STRING, "user", s->origin)->text = ADMIN;
    conf_node_add(c, user, CONF_STRING, "password", s->origin)->text = s->text;
    return conf_set_node(c, "accounts", accounts);
}

/* The config's `http` is the debug port, so the monitoring port takes the place of `https`. */
static int set_monitoring(const struct ocis *o, struct conf *c)
{
    const struct ocis_setting *port = &o->values[OCIS_MONITORING_PORT];
    uint64_t number = 0;
    if (!ocis_settings_on(o, OCIS_MONITORING)) return 0;
    if (!text_to_u64(text_of(port->text), &number) || number == 0 || number > UINT16_MAX) {
        snprintf(c->error, sizeof c->error, "%s: '%.100s' is no port", port->origin, port->text);
        return E_INVAL;
    }
    if (!ocis_settings_on(o, OCIS_MONITORING_TLS)) return 0;
    if (ocis_settings_on(o, OCIS_ENABLE_TLS)) return conf_set(c, "https_port", port->text, port->origin);
    snprintf(c->error, sizeof c->error,
             "%s needs NATS_EVENTS_ENABLE_TLS, whose certificate the monitoring port uses",
             o->values[OCIS_MONITORING_TLS].origin);
    return E_INVAL;
}

int ocis_conf(const struct ocis *o, struct conf *c)
{
    bool clustered = ocis_settings_clustered(o);
    if (clustered && o->values[OCIS_SERVER_NAME].text[0] == 0) {
        snprintf(c->error, sizeof c->error, "a cluster needs GANNET_SERVER_NAME, another one on each node");
        return E_INVAL;
    }
    bool front = ocis_front_is_front(o), tls = ocis_settings_on(o, OCIS_ENABLE_TLS);
    int rc = ocis_front_conf(o, c);
    if (rc == 0 && !front) rc = conf_set(c, "jetstream.enabled", "true", "default");
    if (rc == 0 && clustered && o->values[OCIS_CLUSTER_LISTEN].text[0] == 0) rc = conf_set(c, "cluster.listen", "0.0.0.0:6222", "default");
    if (rc == 0 && tls) rc = set_tls(o, c, "tls");
    if (rc == 0 && tls && o->values[OCIS_FRONT_LISTEN].text[0] != 0) rc = set_tls(o, c, "leafnodes.tls");
    if (rc == 0) rc = set_monitoring(o, c);
    for (size_t value = 0; value < OCIS_VALUES && rc == 0; value++) {
        const struct ocis_setting *s = &o->values[value];
        const char *key = ocis_settings_rows[value].conf;
        if (front && (value == OCIS_CLUSTER_ID || value == OCIS_STORE_DIR)) continue;
        if (key != NULL && s->text[0] != 0) rc = conf_set(c, key, s->text, s->origin);
    }
    return rc == 0 && o->values[OCIS_ADMIN_PASSWORD].text[0] != 0 ? add_admin(o, c) : rc;
}

void ocis_warn(const struct ocis *o, struct conf *c)
{
    const struct conf_auth *auth = &c->authorization;
    bool login = auth->user != NULL || auth->token != NULL || auth->users.count != 0 || c->account_count > (o->values[OCIS_ADMIN_PASSWORD].text[0] != 0);
    bool certificates = c->tls.given && c->tls.o.verify;
    if (!login && (!certificates || c->node.broker.allow_non_tls) &&
        !address_is_loopback(c->listen.host))
        conf_value_warn(
            c, NULL,
            "the server is open: any client that reaches %s:%lld can read and change all data. Set "
            "NATS_EVENTS_AUTH_USERNAME and _PASSWORD, or restrict the port",
            c->listen.host, (long long)c->listen.port);
    if (!login && !certificates && c->leaf.listen.port != 0 && !address_is_loopback(c->leaf.listen.host))
        conf_value_warn(
            c, NULL,
            "the server is open: any leaf node that reaches GANNET_FRONT_LISTEN can read and "
            "change all data. Set NATS_EVENTS_AUTH_USERNAME and _PASSWORD, or restrict the port");
    if (auth->user != NULL && auth->password == NULL)
        conf_value_warn(c, NULL,
                        "the server is open to any client that knows the user name: "
                        "NATS_EVENTS_AUTH_PASSWORD (nats.auth_password) is not set");
    if (certificates)
        conf_value_warn(c, NULL,
                        "clients must show a certificate, and the services of ocis have none: "
                        "NATS_TLS_SKIP_VERIFY_CLIENT_CERT=true lets them in");
    const struct ocis_setting *cert = &o->values[OCIS_TLS_CERT];
    if (!c->tls.given && cert->given && strcmp(cert->origin, "NATS_TLS_CERT") == 0)
        conf_value_warn(c, NULL,
                        "NATS_TLS_CERT has no effect, and traffic is not encrypted: set "
                        "NATS_EVENTS_ENABLE_TLS=true");
    if (!ocis_settings_on(o, OCIS_MONITORING) && o->values[OCIS_MONITORING_PORT].given &&
        !o->values[OCIS_MONITORING].given)
        conf_value_warn(c, NULL, "%s has no effect: set NATS_MONITORING_ENABLED=true",
                        o->values[OCIS_MONITORING_PORT].origin);
    for (size_t i = 0; i < o->warning_count; i++)
        conf_value_warn(c, NULL, "%s", o->warnings[i]);
}

bool ocis_lacks_certificate(const struct ocis *o)
{
    return ocis_settings_on(o, OCIS_ENABLE_TLS) && access(o->values[OCIS_TLS_CERT].text, F_OK) != 0 && access(o->values[OCIS_TLS_KEY].text, F_OK) != 0;
}

int ocis_make_certificate(struct ocis *o)
{
    char why[600];
    if (!ocis_lacks_certificate(o)) return 0;
    int rc = tls_cert_make(o->values[OCIS_TLS_CERT].text, o->values[OCIS_TLS_KEY].text, why, sizeof why);
    if (rc != 0) snprintf(o->error, sizeof o->error, "self-signed certificate: %s", why);
    return rc;
}

void ocis_node(const struct ocis *o, struct node_options *n)
{
    n->broker.debug_version = VERSION_GANNET;
    if (ocis_settings_on(o, OCIS_MONITORING)) {
        n->broker.monitor_host = o->values[OCIS_MONITORING_HOST].text;
        n->broker.https_port = (int)strtol(o->values[OCIS_MONITORING_PORT].text, NULL, 10);
    }
    if (ocis_front_is_front(o)) { /* The grace lets a Service turn to the next front. */
        n->broker.lame_duck_grace_ns = 2 * NS_PER_S;
        n->broker.lame_duck_duration_ns = 3 * NS_PER_S;
    }
    if (o->values[OCIS_DEBUG_TOKEN].text[0] != 0) n->broker.debug_token = o->values[OCIS_DEBUG_TOKEN].text;
}

void ocis_logger(const struct ocis *o, struct logger_options *l)
{
    static const struct {
        const char *name;
        enum logger_level least;
    } rows[] = {{"panic", LOGGER_FTL}, {"fatal", LOGGER_FTL},   {"error", LOGGER_ERR},
                {"warn", LOGGER_WRN},  {"warning", LOGGER_WRN}, {"info", LOGGER_INF},
                {"debug", LOGGER_DBG}, {"trace", LOGGER_TRC}};
    l->capped = true;
    l->least = LOGGER_ERR;
    for (size_t i = 0; i < ARRAY_COUNT(rows); i++) {
        if (strcasecmp(o->values[OCIS_LOG_LEVEL].text, rows[i].name) == 0) l->least = rows[i].least;
    }
    l->debug = l->least >= LOGGER_DBG;
    l->trace = l->least >= LOGGER_TRC;
    l->json = !ocis_settings_on(o, OCIS_LOG_PRETTY);
    l->time = true;
    /* Pretty lines are for a console, whatever file is named. */
    if (!l->json) l->file = NULL;
}

void ocis_show(const struct ocis *o, FILE *to)
{
    fprintf(to, "\n# The service's settings that have no config key, by their names in nats.yaml.\n");
    for (size_t value = 0; value < OCIS_VALUES; value++) {
        const struct ocis_row *row = &ocis_settings_rows[value];
        const struct ocis_setting *s = &o->values[value];
        if (row->conf != NULL) continue;
        conf_show_line(to, (struct conf_show_line){.path = row->yaml, .value = s->text, .origin = s->origin, .quoted = row->type != OCIS_BOOL, .secret = row->type == OCIS_SECRET});
    }
}

/* ---- health ---- */

int ocis_health(struct ocis *o)
{
    const char *address = o->values[OCIS_DEBUG_ADDR].text;
    const struct url u = url_split(text_of(address));
    if (u.port.at == NULL) {
        snprintf(o->error, sizeof o->error, "NATS_DEBUG_ADDR: '%.255s' has no port", address);
        return E_MALFORMED;
    }
    struct writer body = {0};
    int status = dial_http(&u, "/healthz", NULL, &body);
    writer_free(&body);
    if (status == 200) return 0;
    if (status <= 0)
        snprintf(o->error, sizeof o->error, "nothing answers at %s", o->values[OCIS_DEBUG_ADDR].text);
    else
        snprintf(o->error, sizeof o->error, "/healthz answers with status %d", status);
    return E_NET;
}
