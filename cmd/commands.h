/* commands.h - the table of subcommands, and the choice of what a command line runs. */
#pragma once

/* Returns the exit status: 0, EXIT_USAGE, or one by reason (store/base/check.h). */
int commands_main(int argc, char **argv);
