/* tool_backup.h - `gannet backup` and `gannet backup verify`. */
#pragma once

int tool_backup(int argc, char **argv);
