/* ocis_front.c - see ocis_front.h. */
#include "cmd/ocis/ocis_front.h"

#include <ctype.h>
#include <stdio.h>
#include <string.h>
#include <sys/random.h>
#include <unistd.h>

#include "cmd/conf/conf_value.h"
#include "store/base/codec/url.h"
#include "store/base/err.h"

/* The settings that are members of the remote, or of its `tls`. */
static const struct {
    const char *key;
    enum ocis_value value;
    bool tls;
} remote_rows[] = {
    {"creds", OCIS_HUB_CREDS, false},     {"token_file", OCIS_HUB_TOKEN_FILE, false},
    {"ca_file", OCIS_HUB_TLS_CA, true},   {"cert_file", OCIS_HUB_TLS_CERT, true},
    {"key_file", OCIS_HUB_TLS_KEY, true},
};

static bool is_set(const struct ocis *o, enum ocis_value value)
{
    return o->values[value].text[0] != '\0';
}

static int refuse(struct conf *c, const struct ocis_setting *s, const char *why)
{
    (void)snprintf(c->error, sizeof c->error, "%s %s", s->origin, why);
    return E_INVAL;
}

bool ocis_front_is_front(const struct ocis *o)
{
    return is_set(o, OCIS_HUB);
}

/* Refuses quotes, and the marks with which a remark begins. */
static bool is_host(struct text host)
{
    for (size_t i = 0; i < host.bytes; i++) {
        if (!isalnum((unsigned char)host.at[i]) && strchr("._-:%", host.at[i]) == NULL)
            return false;
    }
    return !text_starts(host, TEXT("-"));
}

/* A URL without a login takes that of the variables, or else that of the URL before it. */
static int add_urls(const struct ocis *o, struct conf *c, struct conf_node *remote)
{
    const struct ocis_setting *hub = &o->values[OCIS_HUB];
    struct conf_node *urls = conf_node_add(c, remote, CONF_ARRAY, "urls", hub->origin);
    struct arena *a = &c->arena;
    const char *scheme = "nats";
    const char *login = "";
    if (is_set(o, OCIS_HUB_USER)) {
        login = arena_print(a, "%s:%s@", url_encoded(a, text_of(o->values[OCIS_HUB_USER].text)),
                            url_encoded(a, text_of(o->values[OCIS_HUB_PASSWORD].text)));
    }
    char *rest = arena_string(a, text_of(hub->text));
    for (char *text; (text = strsep(&rest, ", \t\r\n")) != NULL;) {
        const struct url u = url_split(text_of(text));
        if (text[0] == '\0') continue;
        bool remark = text[0] == ';' || text_starts(u.path, TEXT("//"));
        if (remark || !is_host(u.host) || !is_host(u.scheme))
            return refuse(c, hub, "has a word that is no address; remove quotes and remarks");
        if (u.scheme.at != NULL) scheme = arena_string(a, u.scheme);
        if (u.login.at != NULL) login = arena_print(a, "%s@", arena_string(a, u.login));
        conf_node_add(c, urls, CONF_STRING, NULL, hub->origin)->text =
            arena_print(a, "%s://%s%s", scheme, login, u.location.at);
    }
    return 0;
}

/* The hub tells fronts apart by name, and two of them may have the same host name. */
static int set_name(struct conf *c)
{
    char host[64] = "front";
    uint32_t number = 0;
    (void)gethostname(host, sizeof host - 1);
    CHECK(getrandom(&number, sizeof number, 0) == sizeof number);
    host[strcspn(host, ". ")] = '\0';
    return conf_set(c, "server_name", arena_print(&c->arena, "%s-%08x", host, number), "default");
}

static int set_front(const struct ocis *o, struct conf *c)
{
    const struct ocis_setting *hub = &o->values[OCIS_HUB];
    if (ocis_settings_clustered(o))
        return refuse(c, hub, "makes this node a front, which cannot be a member of a cluster");
    if (is_set(o, OCIS_HUB_USER) != is_set(o, OCIS_HUB_PASSWORD))
        return refuse(c, hub, "needs both GANNET_HUB_USER and GANNET_HUB_PASSWORD, or neither");
    struct conf_node *remotes = conf_node_add(c, NULL, CONF_ARRAY, NULL, hub->origin);
    struct conf_node *remote = conf_node_add(c, remotes, CONF_MAP, NULL, hub->origin);
    struct conf_node *tls = NULL;
    int rc = add_urls(o, c, remote);
    if (rc != 0) return rc;
    for (size_t i = 0; i < ARRAY_COUNT(remote_rows); i++) {
        const struct ocis_setting *s = &o->values[remote_rows[i].value];
        if (s->text[0] == '\0') continue;
        if (remote_rows[i].tls && tls == NULL)
            tls = conf_node_add(c, remote, CONF_MAP, "tls", s->origin);
        struct conf_node *parent = remote_rows[i].tls ? tls : remote;
        conf_node_add(c, parent, CONF_STRING, remote_rows[i].key, s->origin)->text = s->text;
    }
    const char *store = arena_print(&c->arena, "%s/jetstream", o->values[OCIS_STORE_DIR].text);
    if (access(store, F_OK) == 0) {
        conf_value_warn(c, NULL, "a front has no store, so the data in %s is not served", store);
    }
    rc = is_set(o, OCIS_SERVER_NAME) ? 0 : set_name(c);
    return rc == 0 ? conf_set_node(c, "leafnodes.remotes", remotes) : rc;
}

int ocis_front_conf(const struct ocis *o, struct conf *c)
{
    if (ocis_front_is_front(o)) return set_front(o, c);
    for (enum ocis_value value = OCIS_HUB_USER; value <= OCIS_HUB_TLS_KEY; value++) {
        if (is_set(o, value)) return refuse(c, &o->values[value], "needs GANNET_HUB");
    }
    return 0;
}
