/* republish_right.c - see republish_right.h. */
#include "broker/js/common/republish_right.h"

#include "broker/core/js_domain.h"
#include "broker/core/sender.h"
#include "store/state/config/transform.h"

static bool has_already(const struct stream *s, const struct stream_republish *r)
{
    if (s == NULL || s->config.republish_count == 0) return false;
    return text_equal(s->config.republish->src, r->src) &&
           text_equal(s->config.republish->dest, r->dest);
}

static bool
denies(const struct js_account *ja, const struct permissions *rights, struct transform *t)
{
    return rights != NULL &&
           js_domain_denies_some(rights, ja->engine->o.domain, transform_cover(t), false);
}

bool republish_right_denied(const struct js_account *ja,
                            const struct sender *from,
                            const struct stream_config *config,
                            const struct stream *existing)
{
    const struct stream_republish *r = config->republish;
    const struct permissions *rights = sender_rights_in(from, ja->account);
    const struct permissions *front =
        from == NULL || rights == permissions_none() ? NULL : from->front_rights;
    if (config->republish_count == 0 || has_already(existing, r)) return false;
    struct transform *t = transform_of(r->src, r->dest);
    bool denied = t != NULL && (denies(ja, rights, t) || denies(ja, front, t));
    transform_free(t);
    return denied;
}
