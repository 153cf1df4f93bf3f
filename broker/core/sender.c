/* sender.c - see sender.h. */
#include "broker/core/sender.h"

#include <stdlib.h>

#include "broker/core/import_subjects.h"
#include "broker/core/unacked/unacked.h"
#include "store/base/check.h"
#include "store/base/limits.h"

struct sender *sender_new(enum sender_kind kind, const struct sender_ops *ops, void *owner)
{
    CHECK(kind < SENDER_KINDS && ops != NULL);
    struct sender *s = check_alloc(sizeof *s);
    *s = (struct sender){.ops = ops, .owner = owner, .kind = kind, .refs = 1, .login = s};
    list_init(&s->workers);
    return s;
}

struct sender *sender_new_channel(struct sender *link, const struct sender_ops *ops, void *owner)
{
    CHECK(link->login == link);
    struct sender *s = sender_new(link->kind, ops, owner);
    s->login = sender_ref(link);
    s->conn = link->conn;
    s->id = link->id;
    s->no_responders = link->no_responders;
    return s;
}

void sender_login(struct sender *s, struct account *a, const struct permissions *rights)
{
    CHECK(s->login == s);
    bool responses = rights != NULL && rights->responses;
    struct permissions *copy = rights == NULL ? NULL : permissions_copy(rights);
    if (!responses || a != s->account) {
        reply_grants_free(s->grants);
        s->grants = NULL;
    }
    if (responses && s->grants == NULL) s->grants = reply_grants_new();
    permissions_free(s->rights);
    s->rights = copy;
    s->account = a;
    s->logins++;
}

void sender_close(struct sender *s)
{
    CHECK(s->ops != NULL);
    s->ops = NULL;
    s->owner = NULL;
    s->conn = NULL;
    sender_release(s);
}

void sender_release(struct sender *s)
{
    while (s != NULL) {
        CHECK(s->refs != 0);
        if (--s->refs != 0) return;
        CHECK(s->ops == NULL && s->pauses == 0);
        struct sender *link = s->login == s ? NULL : s->login;
        permissions_free(s->rights);
        permissions_free(s->front_rights);
        reply_grants_free(s->grants);
        unacked_forget_sender(s);
        free(s);
        s = link;
    }
}

bool sender_pause(struct sender *s)
{
    if (s == NULL || s->ops == NULL || s->ops->pause == NULL) return false;
    s->refs++;
    if (s->pauses++ == 0) s->ops->pause(s, true);
    return true;
}

void sender_resume(struct sender *s)
{
    if (s == NULL) return;
    CHECK(s->pauses != 0);
    if (--s->pauses == 0 && s->ops != NULL) s->ops->pause(s, false);
    sender_release(s);
}

void sender_answer(struct sender *s, const struct message *m)
{
    if (s != NULL && s->ops != NULL && s->ops->answer != NULL) s->ops->answer(s, m);
}

void sender_stall(struct sender *s, node_id peer)
{
    if (s != NULL && s->ops != NULL && s->ops->stall != NULL) s->ops->stall(s, peer);
}

void sender_logged(struct sender *s, size_t bytes, uint64_t window, bool crowded)
{
    if (s != NULL && s->ops != NULL && s->ops->logged != NULL)
        s->ops->logged(s, bytes, window, crowded);
}

const struct permissions *sender_rights(const struct message *m)
{
    const struct sender *s = m->from;
    if (s == NULL || m->imported) return permissions_none();
    bool elsewhere = s->login->account != NULL && s->login->account != m->account;
    return elsewhere ? permissions_none() : s->login->rights;
}

static void add_list(struct permissions *to, const struct permissions *p, enum permissions_list l)
{
    if (p->lists[l].given) permissions_give(to, l);
    for (size_t i = 0; i < p->lists[l].count; i++)
        (void)permissions_add(to, l, p->lists[l].entries[i].subject);
}

/* Allows the subjects that both allow lists have. */
static void
add_common(struct permissions *to, const struct permissions *a, const struct permissions *b)
{
    const enum permissions_list l = PERMISSIONS_PUB_ALLOW;
    char room[LIMIT_SUBJECT_BYTES];
    permissions_give(to, l);
    for (size_t i = 0; i < a->lists[l].count; i++) {
        for (size_t k = 0; k < b->lists[l].count; k++) {
            struct text common = import_subjects_common(a->lists[l].entries[i].subject,
                                                        b->lists[l].entries[k].subject, room);
            if (common.bytes != 0) (void)permissions_add(to, l, common);
        }
    }
}

struct permissions *sender_denies_copy(const struct sender *s)
{
    struct permissions *denies = permissions_new();
    if (s == NULL) return denies;
    if (s->login->rights != NULL) add_list(denies, s->login->rights, PERMISSIONS_PUB_DENY);
    if (s->front_rights != NULL) add_list(denies, s->front_rights, PERMISSIONS_PUB_DENY);
    return denies;
}

struct permissions *sender_rights_copy(const struct message *m)
{
    const struct permissions *login = sender_rights(m);
    if (login == permissions_none()) {
        struct permissions *nothing = sender_denies_copy(m->from);
        permissions_give(nothing, PERMISSIONS_PUB_ALLOW);
        return nothing;
    }
    const struct permissions *front = m->from->front_rights;
    if (login == NULL || front == NULL)
        return permissions_copy_publish(login != NULL ? login : front);
    struct permissions *both = sender_denies_copy(m->from);
    if (login->lists[PERMISSIONS_PUB_ALLOW].given && front->lists[PERMISSIONS_PUB_ALLOW].given) {
        add_common(both, login, front);
    } else {
        add_list(both, login, PERMISSIONS_PUB_ALLOW);
        add_list(both, front, PERMISSIONS_PUB_ALLOW);
    }
    return both;
}
