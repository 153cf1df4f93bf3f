/* crash_note.h - records what a thread was working on when the process crashed.
 *
 * A failed CHECK, a failed allocation and a signal such as SIGSEGV each append the thread's current
 * work to the file log/crashes. The next start reads that file. A kill records nothing, because it
 * says nothing about the work that it interrupts. Thread: any. */
#pragma once

#include <stddef.h>
#include <stdint.h>

#define CRASH_NOTE_WINDOW_S 3600 /* Older crashes do not count as repeated. */
#define CRASH_NOTE_REPEATED_MAX 32

/* The numbers are stored, in that file and in the log. */
enum work_kind { WORK_NONE, WORK_DELIVERY, WORK_COPY, WORK_SCHEDULE, WORK_APPLY, WORK_KINDS };

struct work {
    enum work_kind kind;
    uint32_t stream;
    uint32_t
        consumer;    /* WORK_DELIVERY: its id, which is 0 for all local consumers of the stream. */
    uint64_t number; /* WORK_APPLY: the log index. Otherwise suspension_resumes at the time. */
};

struct crash_history {
    struct work last; /* The work of the last crash, however old; WORK_NONE without one. */
    struct work repeated[CRASH_NOTE_REPEATED_MAX]; /* Work with two crashes within the window. */
    size_t repeated_count;
};

/* Makes `work` the thread's current work. Returns the previous one, which the caller passes to this
 * function again when it has finished. */
struct work crash_note_set(struct work work);
/* Reads the crashes of the node with this store_dir. A missing or unreadable file counts as none.
 */
void crash_note_read(const char *store_dir, int64_t now_s, struct crash_history *out);
/* Records crashes from now on. With NULL, a crash in apply only names its entry on standard error.
 * Call it once, on the loop's thread. */
void crash_note_start(const char *store_dir);
/* Records the current work, if there is any. It is safe in a signal handler. */
void crash_note_write(void);
/* Returns the clock of the notes, in seconds. Unlike env.h, a signal handler may call it. */
int64_t crash_note_now_s(void);
