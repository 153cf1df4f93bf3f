/* line_queue.h - a bounded queue of log lines, and the thread that writes them.
 *
 * A server's log often goes to another program. If that program stalls, a write blocks. So lines
 * for anything but a regular file wait here, and those that do not fit are dropped and counted.
 * Lines for a regular file are written at once, so that a kill loses none. Thread: any. */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* Switches the queue on. Its thread calls `dropped` when it has caught up after dropping lines. */
void line_queue_enable(void (*dropped)(uint64_t lines));
/* Names the descriptor of all lines from now on. The queue keeps a copy of it. */
void line_queue_use(int fd);
/* Queues or drops a line. Returns false if the caller must write the line itself. */
bool line_queue_take(const char *line, size_t bytes);
/* Waits up to a second for the queued lines. Returns whether all are written. */
bool line_queue_flush(void);
/* Returns the number of lines that were dropped since the start. */
uint64_t line_queue_dropped(void);
