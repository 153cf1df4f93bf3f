/* record.c - the record of logins: one JSON object for each, as an event in the system account and
 * optionally as a log line. It never holds a password, a token or a signature. */
#include <stdio.h>

#include "broker/auth/auth_impl.h"
#include "broker/core/router.h"
#include "store/base/json_out.h"
#include "store/base/logger.h"

#define SHOWN_BYTES_MAX 200 /* Of each text that a client or a service has chosen. */

static const char *const method_names[] = {
    [AUTH_NOBODY] = "none",
    [AUTH_DEFAULT] = "no_auth_user",
    [AUTH_DEFAULT_WS] = "no_auth_user",
    [AUTH_USER] = "password",
    [AUTH_NKEY] = "nkey",
    [AUTH_TOKEN] = "token",
    [AUTH_JWT] = "jwt",
    [AUTH_CERTIFICATE] = "certificate",
    [AUTH_WEBSOCKET] = "websocket",
    [AUTH_CALLOUT] = "callout",
    [AUTH_ISSUER] = "issuer",
};

static void write_short(struct json_out *j, const char *key, const char *value)
{
    if (value == NULL || value[0] == '\0') return;
    json_out_text(j, key, (struct text){.at = value, .bytes = strnlen(value, SHOWN_BYTES_MAX)});
}

static void write_login(const struct auth_request *r, const char *refusal, struct json_out *j)
{
    const struct auth_identity *who = &r->identity;
    json_out_bool(j, "accepted", refusal == NULL);
    json_out_string(j, "method", method_names[who->method]);
    write_short(j, "address", r->client.address);
    json_out_string(j, "kind", auth_is_link(r->type) ? "Leafnode" : "Client");
    json_out_u64(j, "cid", r->client.cid);
    write_short(j, "user", r->client.user);
    write_short(j, "reason", refusal);
    if (refusal == NULL) json_out_string(j, "account", who->account->name);
    if (refusal == NULL && who->method == AUTH_ISSUER) write_short(j, "as", who->user->name);
    write_short(j, "name", r->client.name);
}

static void publish_event(struct auth *a, const struct auth_request *r, const char *refusal)
{
    char subject[128];
    struct account *system = accounts_system(a->o->accounts);
    (void)snprintf(subject, sizeof subject, "$SYS.LOGIN.%s.%s", a->o->server_id,
                   refusal == NULL ? "ACCEPTED" : "REFUSED");
    if (system == NULL || a->router == NULL || !router_heard(a->router, system, text_of(subject)))
        return;
    struct json_out j;
    json_out_begin(&j);
    json_out_string(&j, "type", "io.gannet.advisory.v1.login");
    json_out_time(&j, "timestamp", env_wall_ns(a->env));
    json_out_string(&j, "server", a->o->server_name);
    write_login(r, refusal, &j);
    const struct message m = {
        .account = system, .subject = text_of(subject), .body = json_out_end(&j), .answer = true};
    (void)router_publish(a->router, &m);
    json_out_free(&j);
}

/* Sends nats-server's event about a refused client to the account of the callout service. */
static void publish_refusal(struct auth *a, const struct auth_request *r, const char *refusal)
{
    const struct text subject = TEXT("$SYS.ACCOUNT.CLIENT.AUTH.ERR");
    struct account *service =
        accounts_get(a->o->accounts, text_of(r->identity.callout_account->name));
    if (service == NULL || !router_heard(a->router, service, subject)) return;
    char id[24];
    struct text address = text_of(r->client.address);
    const char *colon = address.at == NULL ? NULL : strrchr(address.at, ':');
    if (colon != NULL) address.bytes = (size_t)(colon - address.at);
    (void)snprintf(id, sizeof id, "%016llx", (unsigned long long)env_random(a->env));
    struct json_out j;
    json_out_begin(&j);
    json_out_string(&j, "type", "io.nats.server.advisory.v1.client_disconnect");
    json_out_string(&j, "id", id);
    json_out_time(&j, "timestamp", env_wall_ns(a->env));
    json_out_object(&j, "server");
    json_out_string(&j, "name", a->o->server_name);
    json_out_string(&j, "id", a->o->server_id);
    json_out_object_end(&j);
    json_out_object(&j, "client");
    json_out_text(&j, "host", text_trim(address, "[]"));
    json_out_u64(&j, "id", r->client.cid);
    json_out_string(&j, "acc", service->name);
    write_short(&j, "user", r->client.user);
    write_short(&j, "name", r->client.name);
    write_short(&j, "lang", r->client.lang);
    write_short(&j, "ver", r->client.version);
    json_out_string(&j, "kind", auth_is_link(r->type) ? "Leafnode" : "Client");
    json_out_object_end(&j);
    write_short(&j, "reason", refusal);
    const struct message m = {
        .account = service, .subject = subject, .body = json_out_end(&j), .answer = true};
    (void)router_publish(a->router, &m);
    json_out_free(&j);
}

void auth_record(struct auth *a, const struct auth_request *r, const char *refusal)
{
    publish_event(a, r, refusal);
    if (refusal != NULL && r->identity.callout_account != NULL) publish_refusal(a, r, refusal);
    if (!a->o->log_logins) return;
    struct json_out j;
    json_out_begin(&j);
    write_login(r, refusal, &j);
    struct text line = json_out_end(&j);
    LOG(INF, "Login: %.*s", (int)line.bytes, line.at);
    json_out_free(&j);
}
