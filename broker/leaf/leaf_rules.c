/* leaf_rules.c - what may cross a link: permissions, JetStream's own subjects, and the names of
 * acks.
 *
 * `$JS.ACK.<stream>.<consumer>...` names no site, so an ack would also settle the message of an
 * equally named consumer on the other side. Such subjects therefore never cross as they are. A
 * delivery's reply subject gets two more tokens when it leaves or enters, which name the site of
 * its consumer. The ack is routed by them, and loses them on its way back. The result is the long
 * form of nats-server (js_ack_fc_v2), which clients can read. */
#include <stdio.h>

#include "broker/auth/backup_right.h"
#include "broker/core/js_domain.h"
#include "broker/leaf/leaf_impl.h"
#include "store/base/cipher/name_hash.h"

#define ACK TEXT("$JS.ACK.")
#define SHORT_ACK_TOKENS 9

/* ---- names ---- */

static void site_write(char *out, const char *domain, struct text name)
{
    char hash[NAME_HASH_BYTES + 1];
    struct text token = text_of(domain);
    bool usable = subject_valid_literal(token) && subject_token_count(token) == 1;
    name_hash(name, hash);
    (void)snprintf(out, LEAF_SITE_BYTES, "%.255s.%s.", usable ? domain : "_", hash);
}

/* `whose` keeps the name that a link gives the other side apart from the one it gives itself. */
static void
site_of(char *out, const char *whose, const char *domain, const char *cluster, const char *account)
{
    char name[1024];
    (void)snprintf(name, sizeof name, "%s %s %s", whose, cluster, account);
    site_write(out, domain, text_of(name));
}

void leaf_rules_names(struct leaf_account *la)
{
    const struct broker_options *o = la->leaf->o;
    const char *account = la->account->name;
    const char *cluster = leaf_cluster_name(la->leaf);
    site_of(la->site, "own", o->domain, cluster, account);
    site_write(la->long_ack, o->domain, text_of(account));
    if (o->domain != NULL && o->jetstream)
        (void)snprintf(la->domain_api, sizeof la->domain_api, "$JS.%.255s.API.", o->domain);
    uint64_t id = map_hash(map_hash(0, text_of(o->server_id)), text_of(account));
    (void)snprintf(la->loop_subject, sizeof la->loop_subject, LEAF_LOOP_PREFIX "%016llx",
                   (unsigned long long)id);
    id = map_hash(map_hash(0, text_of(cluster)), text_of(account));
    (void)snprintf(la->group, sizeof la->group, "_GANNET_%016llx", (unsigned long long)id);
}

/* The deny lists of this node's own users need the domain of the hub's JetStream. */
static void learn_domain(const struct leaf_link *link)
{
    char *domain = link->conn->account->js_remote_domain;
    if (!link->dialled || link->leaf->o->jetstream) return;
    if (link->passes_js || strcmp(domain, JS_DOMAIN_UNKNOWN) == 0) {
        (void)snprintf(domain, sizeof link->conn->account->js_remote_domain, "%s",
                       link->passes_js ? link->domain : "");
    }
}

void leaf_rules_link_site(struct leaf_link *link)
{
    learn_domain(link);
    site_of(link->site, "other", link->domain, link->cluster, link->account);
}

/* ---- acks ---- */

static struct text after(struct text t, size_t bytes)
{
    return (struct text){.at = t.at + bytes, .bytes = t.bytes - bytes};
}

/* Returns the tokens from the stream on, if the subject is an ack that names no other site. */
static struct text unnamed_ack(const struct leaf_account *la, struct text subject)
{
    if (!text_starts(subject, ACK)) return (struct text){0};
    struct text rest = after(subject, ACK.bytes), own = text_of(la->long_ack);
    if (subject_token_count(subject) == SHORT_ACK_TOKENS) return rest;
    return text_starts(rest, own) ? after(rest, own.bytes) : (struct text){0};
}

static struct text ack_write(struct text site, struct text rest, char *room)
{
    char *to = room;
    (void)text_copy_to(&to, ACK);
    (void)text_copy_to(&to, site);
    (void)text_copy_to(&to, rest);
    return (struct text){.at = room, .bytes = (size_t)(to - room)};
}

struct text leaf_rules_ack_add_site(const struct leaf_account *la,
                                    struct text subject,
                                    const char *site,
                                    char *room)
{
    struct text rest = unnamed_ack(la, subject);
    if (rest.bytes == 0 || subject.bytes > LIMIT_SUBJECT_BYTES) return subject;
    return ack_write(text_of(site), rest, room);
}

struct text leaf_rules_ack_remove_site(struct text subject, const char *site, char *room)
{
    if (!text_starts(subject, ACK) || subject.bytes > LEAF_ACK_BYTES) return subject;
    struct text rest = after(subject, ACK.bytes);
    if (!text_starts(rest, text_of(site))) return subject;
    subject = ack_write(TEXT(""), after(rest, strlen(site)), room);
    /* The long form may have further tokens, and the short one may not. */
    struct text extra = subject_token_at(subject, SHORT_ACK_TOKENS);
    if (extra.bytes != 0) subject.bytes = (size_t)(extra.at - subject.at) - 1;
    return subject;
}

struct text leaf_rules_ack_filter(const struct leaf_link *link, struct text filter, char *room)
{
    bool open = text_starts(filter, ACK) && text_ends(filter, TEXT(".>")) &&
                subject_token_count(filter) < SHORT_ACK_TOKENS;
    if (!open || link->hello != NULL || link->passes_js) return (struct text){0};
    if (filter.bytes + strlen(link->site) > LIMIT_SUBJECT_BYTES) return (struct text){0};
    return ack_write(text_of(link->site), after(filter, ACK.bytes), room);
}

/* ---- JetStream ---- */

static bool stays(const struct leaf_account *la, struct text subject)
{
    if (subject.bytes == 0 || subject.at[0] != '$') return false;
    return text_starts(subject, TEXT("$JS.API.")) || text_starts(subject, TEXT("$KV.")) ||
           text_starts(subject, TEXT("$OBJ.")) ||
           (la->account->system &&
            (text_starts(subject, TEXT("$JSC.")) || backup_right_covers(subject)));
}

bool leaf_rules_may_leave(const struct leaf_account *la, struct text subject)
{
    if (subject.bytes == 0 || subject.at[0] != '$') return true;
    if (stays(la, subject) || unnamed_ack(la, subject).bytes != 0) return false;
    return la->domain_api[0] == '\0' || !text_starts(subject, text_of(la->domain_api));
}

bool leaf_rules_is_request(struct text subject)
{
    if (!text_starts(subject, TEXT("$JS."))) return false;
    if (text_starts(subject, TEXT("$JS.API.")) || text_starts(subject, ACK)) return true;
    bool bucket = text_starts(subject_token_at(subject, 3), TEXT("$"));
    return text_equal(subject_token_at(subject, 2), TEXT("API")) && !bucket;
}

static bool is_barred(const struct leaf_link *link, struct text subject)
{
    return text_starts(subject, TEXT("$NRG.")) ||
           (!link->passes_js && stays(link->path->account, subject));
}

/* ---- permissions ---- */

/* Answers to requests that an import or a gateway has passed on. */
static bool is_server_reply(struct text subject)
{
    return text_starts(subject, TEXT("_R_.")) || text_starts(subject, TEXT("_GR_."));
}

/* Returns whether an import of this cluster waits for the answer, under `_R_.<node>.*`. */
static bool is_own_reply(const struct leaf_account *la, struct text subject)
{
    char filter[32];
    struct text node = subject_token_at(subject, 1);
    if (node.bytes == 0) return false;
    (void)snprintf(filter, sizeof filter, "_R_.%.*s.*", (int)node.bytes, node.at);
    return subject_trie_find(la->local, text_of(filter), (struct text){0}) != NULL;
}

/* Checks whether the lists let some of what a filter matches pass. Each message is checked too. */
static bool
some_passes(const struct permissions *p, enum permissions_list allow, struct text filter)
{
    static_assert(PERMISSIONS_PUB_DENY == PERMISSIONS_PUB_ALLOW + 1, "deny follows allow");
    static_assert(PERMISSIONS_SUB_DENY == PERMISSIONS_SUB_ALLOW + 1, "deny follows allow");
    if (p == NULL || is_server_reply(filter) || text_starts(filter, TEXT(LEAF_LOOP_PREFIX)))
        return true;
    for (size_t i = 0; i < p->lists[allow + 1].count; i++) {
        const struct permissions_entry *e = &p->lists[allow + 1].entries[i];
        if (e->queue.bytes == 0 && subject_subset(filter, e->subject)) return false;
    }
    for (size_t i = 0; i < p->lists[allow].count; i++) {
        if (subject_overlap(filter, p->lists[allow].entries[i].subject)) return true;
    }
    return !p->lists[allow].given;
}

bool leaf_may_send(const struct leaf_link *link, struct text subject, struct text queue)
{
    const struct permissions *user = link->dialled ? link->granted : link->conn->sender->rights;
    char room[LEAF_ACK_BYTES];
    if (user == NULL && link->deny == NULL) return true;
    if (!link->passes_js) subject = leaf_rules_ack_remove_site(subject, link->site, room);
    if (!permissions_publish(link->deny, subject)) return false;
    if (is_server_reply(subject) && (link->dialled || !is_own_reply(link->path->account, subject)))
        return true;
    return link->dialled ? permissions_publish(user, subject)
                         : permissions_hear(user, subject, queue);
}

bool leaf_rules_may_receive(const struct leaf_link *link, struct text subject)
{
    if (is_barred(link, subject)) return false;
    if (!link->passes_js && unnamed_ack(link->path->account, subject).bytes != 0) return false;
    return !link->dialled || permissions_deliver(link->deny, subject, (struct text){0});
}

bool leaf_rules_may_announce(const struct leaf_link *link, struct text subject, struct text queue)
{
    const struct permissions *user = link->conn->sender->rights;
    if (is_barred(link, subject)) return false;
    if (!link->dialled)
        return user == NULL || user->responses || some_passes(user, PERMISSIONS_PUB_ALLOW, subject);
    /* A nats-server closes the link at a literal subject that its user may not subscribe to. */
    bool exempt = is_server_reply(subject) || text_starts(subject, TEXT(LEAF_LOOP_PREFIX));
    if (!exempt && subject_is_literal(subject) && !permissions_hear(link->granted, subject, queue))
        return false;
    return some_passes(link->granted, PERMISSIONS_SUB_ALLOW, subject) &&
           some_passes(link->deny, PERMISSIONS_SUB_ALLOW, subject);
}

bool leaf_rules_may_listen(const struct leaf_link *link, struct text subject)
{
    if (is_barred(link, subject) || !some_passes(link->deny, PERMISSIONS_PUB_ALLOW, subject))
        return false;
    if (link->dialled) return some_passes(link->granted, PERMISSIONS_PUB_ALLOW, subject);
    return some_passes(link->conn->sender->rights, PERMISSIONS_SUB_ALLOW, subject);
}
