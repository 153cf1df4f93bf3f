/* backup_history.h - how the backups of one folder relate to each other.
 *
 * A cluster's state lists every node that ever wrote to it, and a node with a new disk has a new
 * id. So one of those ids identifies the cluster, also in a backup of an earlier version.
 *
 * A backup supersedes an older one of the same cluster, unless the cluster was emptied or rolled
 * back in between. Only a superseded backup is ever deleted. Every call that fails has printed the
 * reason. */
#pragma once

#include "cmd/tool/backup/backup_view.h"

/* Sets list->contents for the new backup that the view shows. */
void backup_history_describe(struct backup_folder *f,
                             const struct backup_view *v,
                             struct backup_list *list);
/* Keeps `keep` backups among the new one and those that it supersedes; 0 keeps all. Then deletes
 * the files that no backup needs. */
NODISCARD int backup_history_prune(struct backup_folder *f,
                                   const struct backup_view *v,
                                   const struct backup_list *newest,
                                   size_t keep);
/* Prints a line for each backup, oldest first. */
NODISCARD int backup_history_print(struct backup_folder *f);
/* Loads the newest backup for a restore. Fails if it has no streams while an older one has. */
NODISCARD int backup_history_choose(struct backup_folder *f, struct backup_list *out);
