#include "broker/auth/resolver/account_claims.h"

#include "broker/account/subject.h"

void account_claims_limit(struct account *to, const struct claims_account *from)
{
    to->max_conns = from->max_conns;
    to->max_leafs = from->max_leafs;
    to->max_subs = from->max_subs;
    to->max_payload = from->max_payload;
    to->max_memory = from->max_memory;
    to->max_storage = from->max_storage;
    to->max_streams = from->max_streams;
    to->max_consumers = from->max_consumers;
    to->max_ack_pending = from->max_ack_pending;
    to->memory_stream_bytes = from->memory_stream_bytes;
    to->storage_stream_bytes = from->storage_stream_bytes;
    to->max_bytes_required = from->max_bytes_required;
    to->js_tiers = from->tiers;
}

/* Checks the import's activation, and notes when it was issued and when it ends. */
static void activate(const struct claims_import *i,
                     const struct account *importer,
                     int64_t now_s,
                     struct account_import *to)
{
    const struct claims_account *exporter = to->from->claims;
    struct claims_activation token;
    if (i->token.bytes == 0 || exporter == NULL) return;
    if (claims_activation_open(i->token, &token)) {
        const struct jwt *j = &token.jwt;
        bool by = text_equal(j->issuer_text, exporter->jwt.subject_text) ||
                  claims_key_find(exporter->keys, exporter->key_count, &j->issuer) != NULL;
        bool of = token.issuer_account.bytes == 0 ||
                  text_equal(token.issuer_account, exporter->jwt.subject_text);
        to->permitted = by && of && claims_valid_at(j, now_s) && token.service == i->service &&
                        text_equal(j->subject_text, text_of(importer->name)) &&
                        subject_subset(text_of(to->subject), text_of(token.subject));
        to->issued_s = j->issued_s;
        to->permitted_until_s = j->expires_s;
    }
    jwt_close(&token.jwt);
}

/* Both names of a subject, as the older and the newer form have them (see jwt.Import). */
static void
import_subjects(const struct claims_import *i, struct arena *arena, struct account_import *to)
{
    to->subject = i->subject.at;
    if (i->local_subject.bytes != 0) {
        to->local = i->local_subject.at;
    } else if (i->to.bytes != 0 && i->service) {
        to->local = i->subject.at;
        to->subject = i->to.at;
    } else if (i->to.bytes != 0) {
        to->local = arena_print(arena, "%s.%s", i->to.at, i->subject.at);
    }
}

static void
link_account(struct accounts *accounts, struct account *to, struct arena *arena, int64_t now_s)
{
    const struct claims_account *from = to->claims;
    to->links = from->links;
    to->links.imports = arena_alloc(arena, (from->import_count + 1) * sizeof *to->links.imports);
    for (size_t k = 0; k < from->import_count; k++) {
        const struct claims_import *import = &from->imports[k];
        struct account *exporter = accounts_get(accounts, import->account);
        if (exporter == NULL || exporter->claims == NULL) continue;
        struct account_import *out = &to->links.imports[to->links.import_count++];
        *out = (struct account_import){
            .service = import->service,
            .from = exporter,
            .share = import->share,
            .allow_trace = import->allow_trace,
            .until_s = exports_sooner(from->jwt.expires_s, exporter->claims->jwt.expires_s),
        };
        import_subjects(import, arena, out);
        activate(import, to, now_s, out);
    }
}

void account_claims_apply(struct accounts *accounts,
                          bool jetstream,
                          struct arena *arena,
                          int64_t now_s)
{
    for (struct account *a = NULL; (a = accounts_next(accounts, a)) != NULL;) {
        if (a == accounts_global(accounts)) continue; /* It has the config's mappings. */
        a->jetstream = jetstream && a->claims != NULL && a->claims->jetstream;
        a->links = (struct account_links){0};
        if (a->claims == NULL) continue;
        account_claims_limit(a, a->claims);
        link_account(accounts, a, arena, now_s);
    }
}
