/* tool_import.h - the entry point of `gannet import`, like those in cmd/tool/tools.h. */
#pragma once

int tool_import(int argc, char **argv);
