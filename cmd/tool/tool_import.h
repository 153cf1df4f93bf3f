/* tool_import.h - `gannet import`: streams, buckets and consumers' positions from a running
 * nats-server into a running Gannet, as a client of both. */
#pragma once

/* The words behind `import`; the exit status. */
int tool_import(int argc, char **argv);
