/* backup_tools.h - `gannet backup` and `gannet restore`, as the subcommands of cmd/tool/tools.h. */
#pragma once

int tool_backup(int argc, char **argv);
int tool_restore(int argc, char **argv);
