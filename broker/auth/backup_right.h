/* backup_right.h - which users of the system account may back up and restore (`backup_users`).
 *
 * The data of every account passes through the system account then, so refusing the requests is not
 * enough: the other users must not receive that traffic either. They get additional deny entries,
 * which every path of a message already obeys. */
#pragma once

#include "broker/account/permissions.h"
#include "broker/auth/auth.h"

/* The tools receive a backup's files under this prefix. */
#define BACKUP_RIGHT_INBOX "_INBOX.BACKUP."

/* Returns the user's permissions without that right, or NULL if they stay as they are. The caller
 * frees the result. */
struct permissions *backup_right_withhold(const struct broker_options *o,
                                          const struct auth_identity *who);
/* Returns true if the subject belongs to backups or restores. */
bool backup_right_covers(struct text subject);
/* Returns true if `backup_users` is not set, although the system account has several users. */
bool backup_right_unrestricted(const struct broker_options *o);
