/* sender.c - see sender.h. */
#include "broker/core/sender.h"

#include <stdlib.h>

#include "store/base/check.h"

struct sender *sender_new(enum sender_kind kind, const struct sender_ops *ops, void *owner)
{
    CHECK(kind < SENDER_KINDS && ops != NULL);
    struct sender *s = check_alloc(sizeof *s);
    *s = (struct sender){.ops = ops, .owner = owner, .kind = kind, .refs = 1, .login = s};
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
        reply_grants_free(s->grants);
        free(s->unacked);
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

const struct permissions *sender_rights_in(const struct sender *s, const struct account *a)
{
    bool elsewhere = s == NULL || (s->login->account != NULL && s->login->account != a);
    return elsewhere ? permissions_none() : s->login->rights;
}

const struct permissions *sender_rights(const struct message *m)
{
    return m->imported ? permissions_none() : sender_rights_in(m->from, m->account);
}
