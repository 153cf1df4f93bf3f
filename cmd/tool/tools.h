/* tools.h - the subcommands that do one job and exit. Each takes the words after its name, and
 * returns the exit status. */
#pragma once

int tool_doctor(int argc, char **argv);
int tool_failover(int argc, char **argv);
int tool_level(int argc, char **argv);
int tool_policy(int argc, char **argv);
int tool_redrive(int argc, char **argv);
int tool_resume(int argc, char **argv);
int tool_salvage(int argc, char **argv);

/* If root runs the tool, switches to the owner of the directory, because the server may be unable
 * to read what root writes. Prints the reason of an error. */
int tool_salvage_become_owner(const char *dir);
