/* tool_restore.h - `gannet restore`. */
#pragma once

int tool_restore(int argc, char **argv);
