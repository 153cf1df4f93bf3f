#include "broker/account/exports.h"

#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "broker/account/account.h"
#include "broker/account/subject.h"
#include "store/base/err.h"
#include "store/state/config/transform.h"

static bool is_listed(const struct account_export *e, const char *name)
{
    for (size_t i = 0; i < e->account_count; i++) {
        if (strcmp(e->accounts[i], name) == 0) return true;
    }
    return false;
}

static bool is_for(const struct account_export *e,
                   const struct account *importer,
                   const struct account_import *import,
                   struct text subject)
{
    if (e->token_position != 0) {
        struct text token = subject_token_at(subject, e->token_position - 1);
        if (!text_equal(token, text_of(importer->name))) return false;
    }
    if (!e->is_private || is_listed(e, importer->name)) return true;
    return import->permitted &&
           !exports_revoked(&e->revoked, text_of(importer->name), import->issued_s);
}

bool exports_revoked(const struct revocations *r, struct text key, int64_t issued_s)
{
    for (size_t i = 0; i < r->count; i++) {
        bool named = text_equal(r->at[i].key, key) || text_equal(r->at[i].key, TEXT("*"));
        if (named && issued_s <= r->at[i].before_s) return true;
    }
    return false;
}

static bool is_restricted(const struct account_export *e)
{
    return e->is_private || e->token_position != 0;
}

static bool covers(const struct account_export *e, bool service, struct text subject)
{
    return e->service == service && subject_subset(subject, text_of(e->subject));
}

/* Does another export that covers the subject decide in place of e? A narrower one does. Exports of
 * the same subject count as one: it is restricted if any is, and then for all whom they name. */
static bool is_overruled(const struct account_export *e,
                         const struct account *importer,
                         const struct account_import *import,
                         struct text subject)
{
    const struct account_links *links = &import->from->links;
    for (size_t i = 0; i < links->export_count; i++) {
        const struct account_export *other = &links->exports[i];
        if (other == e || !covers(other, e->service, subject)) continue;
        if (strcmp(other->subject, e->subject) != 0) {
            if (subject_subset(text_of(other->subject), text_of(e->subject))) return true;
        } else if (is_restricted(other)) {
            if (!is_restricted(e)) return true;
            if (!is_for(e, importer, import, subject) && is_for(other, importer, import, subject))
                return true;
        }
    }
    return false;
}

/* Returns the export that grants the subject; NULL: *why. If the most specific exports overlap
 * without one containing the other, all of them must grant it. */
static const struct account_export *export_for(const struct account *importer,
                                               const struct account_import *import,
                                               struct text subject,
                                               const char **why)
{
    const struct account_links *links = &import->from->links;
    const struct account_export *by = NULL;
    *why = "the account doesn't export it";
    for (size_t i = 0; i < links->export_count; i++) {
        const struct account_export *e = &links->exports[i];
        if (!covers(e, import->service, subject) || is_overruled(e, importer, import, subject))
            continue;
        if (!is_for(e, importer, import, subject)) {
            *why = "the export is not for this account";
            return NULL;
        }
        by = e;
    }
    return by;
}

int exports_check(const struct account *importer, struct account_import *import, const char **why)
{
    const struct account_links *links = &import->from->links;
    struct text subject = text_of(import->subject);
    const char *refusal = "the JWT of one of the accounts has expired";
    import->by = import->expired ? NULL : export_for(importer, import, subject, &refusal);
    import->partial = false;
    if (import->by == NULL) {
        *why = refusal;
        return E_INVAL;
    }
    for (size_t i = 0; i < links->export_count; i++) {
        const struct account_export *e = &links->exports[i];
        if (e->service != import->service || !is_restricted(e)) continue;
        if (covers(e, e->service, subject)) continue;
        import->partial = import->partial || subject_overlap(subject, text_of(e->subject));
    }
    return 0;
}

bool exports_allow(const struct account *importer,
                   const struct account_import *import,
                   struct text subject)
{
    const char *why;
    return export_for(importer, import, subject, &why) != NULL;
}

int64_t exports_expire(struct account_import *import, int64_t now_s)
{
    if (import->until_s != 0 && import->until_s <= now_s) import->expired = true;
    if (import->permitted_until_s != 0 && import->permitted_until_s <= now_s)
        import->permitted = false;
    if (import->expired) return 0;
    int64_t token_s = import->permitted ? import->permitted_until_s : 0;
    return exports_sooner(token_s, import->until_s);
}

/* ---- subjects of both sides ---- */

struct pattern {
    char *at;
    size_t bytes;
};

static bool pattern_add(struct pattern *p, const char *token, size_t bytes)
{
    size_t dot = p->bytes != 0;
    if (p->bytes + dot + bytes >= EXPORTS_SUBJECT_BYTES) return false;
    if (dot) p->at[p->bytes++] = '.';
    memcpy(p->at + p->bytes, token, bytes);
    p->bytes += bytes;
    p->at[p->bytes] = '\0';
    return true;
}

/* `$3` or `{{wildcard(3)}}`: 3. 0: another token. */
static uint32_t token_reference(struct text token)
{
    static const char name[] = "{{wildcard(", end[] = ")}}";
    const size_t before = sizeof name - 1, after = sizeof end - 1;
    if (token.bytes > before + after && strncasecmp(token.at, name, before) == 0 &&
        memcmp(token.at + token.bytes - after, end, after) == 0) {
        token.at += before - 1; /* the bracket stands for the $ */
        token.bytes -= before - 1 + after;
    } else if (token.bytes == 0 || token.at[0] != '$') {
        return 0;
    }
    uint64_t n;
    struct text digits = {.at = token.at + 1, .bytes = token.bytes - 1};
    return digits.bytes <= 2 && text_to_u64(digits, &n) ? (uint32_t)n : 0;
}

/* Which wildcard of the other account's subject each one of the local subject is: nth[i] for the
 * (i + 1)th. Plain ones are numbered in their order. */
static bool local_source(const char *local, struct pattern *source, uint32_t *nth, uint32_t *count)
{
    struct text rest = text_of(local), token;
    *count = 0;
    while (subject_token(&rest, &token)) {
        uint32_t reference = token_reference(token);
        bool wildcard = reference != 0 || subject_is_star(token);
        if (wildcard && *count == TRANSFORM_TOKENS_MAX) return false;
        if (wildcard) {
            nth[*count] = reference != 0 ? reference : *count + 1;
            ++*count;
        }
        if (!(wildcard ? pattern_add(source, "*", 1) : pattern_add(source, token.at, token.bytes)))
            return false;
    }
    return true;
}

static bool remote_dest(const char *subject, struct pattern *dest, const uint32_t *nth, uint32_t n)
{
    struct text rest = text_of(subject), token;
    uint32_t at = 0;
    while (subject_token(&rest, &token)) {
        char name[16];
        if (!subject_is_star(token)) {
            if (!pattern_add(dest, token.at, token.bytes)) return false;
            continue;
        }
        uint32_t found = 0;
        at++;
        for (uint32_t i = 0; i < n && found == 0; i++) {
            if (nth[i] == at) found = i + 1;
        }
        if (found == 0) return false;
        int bytes = snprintf(name, sizeof name, "$%u", found);
        if (!pattern_add(dest, name, (size_t)bytes)) return false;
    }
    return at == n;
}

static bool ends_alike(const char *a, const char *b)
{
    size_t x = strlen(a), y = strlen(b);
    return (a[x - 1] == '>') == (b[y - 1] == '>');
}

/* A service's requests go from here to there, a stream's messages from there to here. */
int exports_mapping(const struct account_import *import, char *source, char *dest)
{
    const char *local = import->local == NULL ? import->subject : import->local;
    uint32_t nth[TRANSFORM_TOKENS_MAX], count;
    struct pattern s = {.at = source}, d = {.at = dest};
    source[0] = dest[0] = '\0';
    if (!subject_valid(text_of(local)) || !subject_valid(text_of(import->subject))) return E_INVAL;
    if (!ends_alike(local, import->subject)) return E_INVAL;
    if (!local_source(local, &s, nth, &count) || !remote_dest(import->subject, &d, nth, count))
        return E_INVAL;
    if (import->service) return 0;
    /* The other way round: the wildcards' numbers stand in the destination already. */
    s.bytes = d.bytes = 0;
    if (!pattern_add(&s, import->subject, strlen(import->subject))) return E_INVAL;
    struct text rest = text_of(local), token;
    for (uint32_t star = 0; subject_token(&rest, &token);) {
        char name[16];
        int bytes = snprintf(name, sizeof name, "$%u", star + 1);
        bool wildcard = subject_is_star(token);
        if (!(wildcard ? pattern_add(&d, name, (size_t)bytes)
                       : pattern_add(&d, token.at, token.bytes)))
            return E_INVAL;
        star += wildcard;
    }
    return 0;
}

struct text exports_pass(const struct account *importer,
                         struct account_import *import,
                         struct text subject,
                         char *room)
{
    char source[EXPORTS_SUBJECT_BYTES], dest[EXPORTS_SUBJECT_BYTES];
    struct transform *map;
    const char *why;
    bool in_source;
    if (exports_check(importer, import, &why) != 0 || exports_mapping(import, source, dest) != 0 ||
        transform_new(text_of(source), text_of(dest), &map, &why, &in_source) != 0)
        return (struct text){0};
    struct text to = transform_map(map, subject, room, EXPORTS_SUBJECT_BYTES);
    transform_free(map);
    bool withheld = to.bytes != 0 && import->partial &&
                    !exports_allow(importer, import, import->service ? to : subject);
    return withheld ? (struct text){0} : to;
}

/* ---- round in circles ---- */

#define CHAIN_MAX 8 /* accounts that one message may pass through */

static struct text import_local(const struct account_import *i)
{
    return text_of(i->local == NULL ? i->subject : i->local);
}

/* What comes from there may have come there from yet another account, by an import of the same
 * kind; and so on. */
bool exports_cycle(const struct account *importer, const struct account_import *import)
{
    struct {
        const struct account_import *by;
        size_t next;
    } chain[CHAIN_MAX] = {{import, 0}};
    for (size_t depth = 1; depth != 0;) {
        const struct account_import *by = chain[depth - 1].by;
        const struct account_links *links = &by->from->links;
        if (chain[depth - 1].next == links->import_count) {
            depth--;
            continue;
        }
        const struct account_import *i = &links->imports[chain[depth - 1].next++];
        if (i->service != import->service) continue;
        if (i == import && i->service) continue; /* A request passes an import only once. */
        if (!subject_overlap(import_local(i), text_of(by->subject))) continue;
        bool round = i->from == importer;
        if (round && subject_overlap(import_local(import), text_of(i->subject))) return true;
        if (!round && depth < CHAIN_MAX) {
            chain[depth].by = i;
            chain[depth++].next = 0;
        }
    }
    return false;
}
