/* import_stream.h - copies one stream and its durable consumers for `gannet import`. Every call
 * that returns false has printed the reason. */
#pragma once

#include "cmd/tool/import/import_compare.h"
#include "cmd/tool/import/import_info.h"
#include "store/base/map.h"

struct import {
    struct import_server from, to;
    bool resumable;              /* Unfinished streams stay at the target, and are continued. */
    bool follows;                /* The tool compares messages as soon as it has copied them. */
    struct map known;            /* struct import_known, by a hash of the stream's name. */
    struct arena arena;          /* Holds those. */
    struct import_totals totals; /* Of the streams that IMPORT_COMPARE has accepted. */
};

struct source_list {
    struct arena arena; /* The caller frees it. After a failure it is empty. */
    struct import_list streams;
};

enum import_step {
    IMPORT_PREVIEW, /* Says what the target's policies will delete. */
    IMPORT_FOLLOW,  /* Copies new messages, and leaves the stream unfinished. */
    IMPORT_FORGET,  /* Deletes the unfinished stream at the target, if the source has deleted it. */
    IMPORT_FINISH,  /* Copies the rest and the consumers, and makes the stream usable. */
    IMPORT_COMPARE, /* Compares the finished stream with the source. */
};

/* Prints a line about a stream, or about the import if the name is empty, to standard error. */
void import_say(const char *stream, const char *what);
bool import_list(struct import *im, struct source_list *out);
bool import_stream(struct import *im, const struct import_info *listed, enum import_step step);
/* Names the target's unfinished streams that are not in the source's list, and returns the number
 * of errors. It deletes none, because they may belong to another import or restore. */
unsigned import_leftovers(struct import *im, const struct import_list *source);
