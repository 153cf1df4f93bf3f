/* conf_parse.h - config values with a shape of their own: permissions, accounts, routes, and
 * what may be either a switch or a map. The parsers of conf_keys' CUSTOM rows. */
#pragma once

#include "broker/account/permissions.h"
#include "cmd/conf/conf_value.h"
#include "store/base/codec/url.h"

void conf_parse_permissions(struct conf *c, const struct conf_node *n, void *to); /* permissions* */
void conf_parse_accounts(struct conf *c, const struct conf_node *n, void *to);    /* conf */
void conf_parse_account_js(struct conf *c, const struct conf_node *n, void *to);
void conf_parse_import_from(struct conf *c, const struct conf_node *n, void *to);
void conf_parse_jetstream(struct conf *c, const struct conf_node *n, void *to);
void conf_parse_cluster_listen(struct conf *c,
                               const struct conf_node *n,
                               void *to);                                    /* conf_cluster */
void conf_parse_routes(struct conf *c, const struct conf_node *n, void *to); /* conf_cluster */
void conf_parse_handshake_first(struct conf *c, const struct conf_node *n, void *to);
void conf_parse_verify(struct conf *c, const struct conf_node *n, void *to); /* its bool */
void conf_parse_algorithms(struct conf *c, const struct conf_node *n, void *to);

/* ---- parts ---- */

/* Lets the conf own the permissions, and returns them. */
struct permissions *conf_parse_keep(struct conf *c, struct permissions *p);
void conf_parse_subjects(struct conf *c,
                         const struct conf_node *n,
                         struct permissions *p,
                         enum permissions_list list);
/* Reads the login and address. If out->port is not 0, the URL may lack a port. */
bool conf_parse_url(struct arena *a, const struct url *u, struct route_url *out);
