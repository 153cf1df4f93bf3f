/* backup_right.c - see backup_right.h. */
#include "broker/auth/backup_right.h"

#include "broker/core/broker_options.h"
#include "store/base/subject_match.h"

static const char *const subjects[] = {
    "$SYS.REQ.BACKUP.>",
    (BACKUP_RIGHT_INBOX ">"),
    "$JS.API.ACCOUNT.RESTORE.>",
    "$JS.API.ACCOUNT.RESTORABLE",
    "$JS.*.API.ACCOUNT.RESTORE.>", /* The same with a domain. */
    "$JS.*.API.ACCOUNT.RESTORABLE",
    "$JS.SNAPSHOT.>",
};

static bool is_named(const struct broker_options *o, const struct auth_identity *who)
{
    struct text name = {0};
    if (who->claims != NULL) {
        name = who->claims->jwt.subject_text;
    } else if (who->user != NULL) {
        name = text_of(who->user->nkey != NULL ? who->user->nkey : who->user->name);
    }
    for (size_t i = 0; name.bytes != 0 && i < o->backup_user_count; i++) {
        if (text_equal(name, text_of(o->backup_users[i]))) return true;
    }
    return false;
}

struct permissions *backup_right_withhold(const struct broker_options *o,
                                          const struct auth_identity *who)
{
    if (!o->backup_restricted || !who->account->system || is_named(o, who)) return NULL;
    struct permissions *p = permissions_copy(who->permissions);
    for (size_t i = 0; i < ARRAY_COUNT(subjects); i++) {
        bool valid = permissions_add(p, PERMISSIONS_PUB_DENY, text_of(subjects[i])) &&
                     permissions_add(p, PERMISSIONS_SUB_DENY, text_of(subjects[i]));
        CHECK(valid);
    }
    return p;
}

bool backup_right_covers(struct text subject)
{
    for (size_t i = 0; i < ARRAY_COUNT(subjects); i++) {
        if (subject_subset(subject, text_of(subjects[i]))) return true;
    }
    return false;
}

bool backup_right_unrestricted(const struct broker_options *o)
{
    size_t users = 0;
    if (o->backup_restricted) return false;
    for (size_t i = 0; i < o->user_count; i++) {
        users += o->users[i].account != NULL && o->users[i].account->system;
    }
    return users > 1 || (o->operator_mode && accounts_system(o->accounts)->claims != NULL);
}
