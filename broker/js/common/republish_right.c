/* republish_right.c - see republish_right.h. */
#include "broker/js/common/republish_right.h"

#include "broker/core/js_domain.h"
#include "store/state/config/transform.h"

static bool has_already(const struct stream *s, const struct stream_republish *r)
{
    if (s == NULL || s->config.republish_count == 0) return false;
    return text_equal(s->config.republish->src, r->src) &&
           text_equal(s->config.republish->dest, r->dest);
}

bool republish_right_denied(const struct js_account *ja,
                            const struct permissions *rights,
                            const struct stream_config *config,
                            const struct stream *existing)
{
    const struct stream_republish *r = config->republish;
    if (rights == NULL || config->republish_count == 0 || has_already(existing, r)) return false;
    struct transform *t = transform_of(r->src, r->dest);
    bool denied =
        t != NULL && js_domain_denies_some(rights, ja->engine->o.domain, transform_cover(t), false);
    transform_free(t);
    return denied;
}
