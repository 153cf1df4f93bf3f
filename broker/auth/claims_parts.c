#include "broker/auth/claims_parts.h"

/* No connection has this type. It keeps a list of unknown types from allowing all. */
#define TYPE_UNKNOWN (1U << 15)

static const struct json_in_field permission_fields[] = {
    JSON_IN(claims_permission_body, allow, TEXTS), JSON_IN(claims_permission_body, deny, TEXTS)};
const struct json_in_table claims_permission_table =
    JSON_IN_TABLE(claims_permission_body, permission_fields);

static const struct json_in_field response_fields[] = {
    JSON_IN(claims_response_body, max, I64),
    JSON_IN(claims_response_body, ttl, I64),
};
static const struct json_in_table response_table =
    JSON_IN_TABLE(claims_response_body, response_fields);

static const struct json_in_field rights_fields[] = {
    JSON_IN(claims_rights_body, pub, OBJECT, .table = &claims_permission_table),
    JSON_IN(claims_rights_body, sub, OBJECT, .table = &claims_permission_table),
    JSON_IN(claims_rights_body, resp, OBJECT, .table = &response_table),
    JSON_IN_AS("allowed_connection_types", claims_rights_body, types, JSON_IN_TEXTS),
    JSON_IN(claims_rights_body, subs, I64),
    JSON_IN(claims_rights_body, data, I64),
    JSON_IN(claims_rights_body, payload, I64),
    JSON_IN_AS("bearer_token", claims_rights_body, bearer, JSON_IN_BOOL),
};
const struct json_in_table claims_rights_table = JSON_IN_TABLE(claims_rights_body, rights_fields);
const struct json_in_table claims_default_table = {"rights", rights_fields, 3,
                                                   sizeof(struct claims_rights_body)};

bool claims_add_list(struct permissions **p, enum permissions_list list, struct claims_texts from)
{
    for (size_t i = 0; i < from.count; i++) {
        if (*p == NULL) *p = permissions_new();
        if (!permissions_add(*p, list, from.at[i])) return false;
    }
    return true;
}

bool claims_add_lists(struct permissions **p,
                      const struct claims_permission_body *pub,
                      const struct claims_permission_body *sub)
{
    return (pub == NULL || (claims_add_list(p, PERMISSIONS_PUB_ALLOW, pub->allow) &&
                            claims_add_list(p, PERMISSIONS_PUB_DENY, pub->deny))) &&
           (sub == NULL || (claims_add_list(p, PERMISSIONS_SUB_ALLOW, sub->allow) &&
                            claims_add_list(p, PERMISSIONS_SUB_DENY, sub->deny)));
}

void claims_responses(struct permissions **p, const struct claims_response_body *b)
{
    if (b == NULL) return;
    if (*p == NULL) *p = permissions_new();
    (*p)->responses = true;
    (*p)->responses_max = b->max == 0 ? 1 : b->max;
    (*p)->responses_expires_ns = b->ttl < 0    ? 0
                                 : b->ttl == 0 ? PERMISSIONS_RESPONSES_NS
                                               : (uint64_t)b->ttl;
    /* Who may only answer may publish nothing else. */
    if (!(*p)->lists[PERMISSIONS_PUB_ALLOW].given) permissions_give(*p, PERMISSIONS_PUB_ALLOW);
}

bool claims_texts_have(const struct claims_texts *list, struct text wanted)
{
    for (size_t i = 0; i < list->count; i++) {
        if (text_equal(list->at[i], wanted)) return true;
    }
    return false;
}

unsigned claims_type_of(struct text name)
{
    /* In the order of the bits of enum claims_type. */
    static const char *const names[] = {"STANDARD", "WEBSOCKET", "LEAFNODE",  "LEAFNODE_WS",
                                        "MQTT",     "MQTT_WS",   "IN_PROCESS"};
    for (size_t i = 0; i < ARRAY_COUNT(names); i++) {
        if (text_equal_any_case(name, text_of(names[i]))) return 1u << i;
    }
    return 0;
}

const char *claims_rights(const struct claims_rights_body *b, struct claims_rights *out)
{
    *out =
        (struct claims_rights){.max_subs = b->subs, .max_payload = b->payload, .bearer = b->bearer};
    if (!claims_add_lists(&out->permissions, b->pub, b->sub))
        return "JWT with an invalid subject among its permissions";
    claims_responses(&out->permissions, b->resp);
    for (size_t i = 0; i < b->types.count; i++) {
        unsigned type = claims_type_of(b->types.at[i]);
        out->types |= type != 0 ? type : TYPE_UNKNOWN;
    }
    return NULL;
}
