#include "broker/auth/resolver/account_faults.h"

#include <string.h>

#include "broker/account/account.h"
#include "broker/account/subject.h"

static bool nested(struct text a, struct text b)
{
    return subject_subset(a, b) || subject_subset(b, a);
}

static const char *mapping_fault(const struct account_mapping *m)
{
    for (size_t i = 0; i < m->count; i++) {
        for (size_t k = 0; k < i; k++) {
            if (strcmp(m->dests[i].subject, m->dests[k].subject) == 0)
                return "a mapping has one destination twice";
        }
    }
    return NULL;
}

static const char *export_fault(const struct account_links *l, size_t i)
{
    const struct account_export *e = &l->exports[i];
    struct text subject = text_of(e->subject);
    if (e->token_position != 0 &&
        !text_equal(subject_token_at(subject, e->token_position - 1), TEXT("*")))
        return "an export's account_token_position is not that of a *";
    for (size_t k = 0; k < i; k++) {
        if (l->exports[k].service == e->service && nested(subject, text_of(l->exports[k].subject)))
            return "one export contains another";
    }
    return NULL;
}

static const char *activation_fault(const struct claims_account *c,
                                    const struct claims_import *i,
                                    const struct claims_activation *token)
{
    struct text subject = i->service && i->to.bytes != 0 ? i->to : i->subject;
    if (!text_equal(token->jwt.issuer_text, i->account) &&
        !text_equal(token->issuer_account, i->account))
        return "an activation is not from the exporting account";
    if (!text_equal(token->jwt.subject_text, c->jwt.subject_text))
        return "an activation is for another account";
    if (token->service != i->service || !subject_subset(subject, text_of(token->subject)))
        return "an activation is for another import";
    return NULL;
}

static const char *import_fault(const struct claims_account *c, const struct claims_import *i)
{
    struct claims_activation token;
    if (i->to.bytes != 0 && i->local_subject.bytes != 0)
        return "an import has both to and local_subject";
    if (i->share && !i->service) return "the import of a stream has share";
    if (i->token.bytes == 0) return NULL;
    const char *fault = claims_activation_open(i->token, &token) ? activation_fault(c, i, &token)
                                                                 : "an activation is invalid";
    jwt_close(&token.jwt);
    return fault;
}

static const char *callout_fault(const struct claims_callout *c)
{
    if (c->allowed_accounts.count != 0 && c->auth_users.count == 0)
        return "the callout has allowed_accounts, but no auth_users";
    if (c->allowed_accounts.count > 1 && claims_texts_have(&c->allowed_accounts, TEXT("*")))
        return "the callout's allowed_accounts has both * and accounts";
    return NULL;
}

const char *account_faults_find(const struct claims_account *c)
{
    const char *fault = callout_fault(&c->callout);
    for (size_t i = 0; i < c->links.mapping_count && fault == NULL; i++)
        fault = mapping_fault(&c->links.mappings[i]);
    for (size_t i = 0; i < c->links.export_count && fault == NULL; i++)
        fault = export_fault(&c->links, i);
    for (size_t i = 0; i < c->import_count && fault == NULL; i++)
        fault = import_fault(c, &c->imports[i]);
    return fault;
}

const char *
account_faults_storage(const struct claims_account *c, int64_t memory_bytes, int64_t file_bytes)
{
    if (memory_bytes >= 0 && c->max_memory > memory_bytes)
        return "its mem_storage is above the server's max_memory_store";
    if (file_bytes >= 0 && c->max_storage > file_bytes)
        return "its disk_storage is above the server's max_file_store";
    return NULL;
}
