/* latest.h - the newest message of each subject, by sequence: what a consumer with the deliver
 * policy 'last per subject' begins with. There may be millions, so they can be listed and sorted
 * part by part while the stream changes; the outcome is what it would have been at the beginning,
 * but for what store_subjects_upto leaves out. Thread: loop. */
#pragma once

#include "store/base/slice.h"
#include "store/base/units.h"
#include "store/store.h"

struct latest;

/* As of now. The filters (count 0: any) must stay until the list is taken. */
struct latest *latest_new(struct store_stream *ss, const struct text *filters, size_t count);
void latest_free(struct latest *l);
/* The next part, of up to 64 subjects a page. False: there is nothing left to do. */
bool latest_on(struct latest *l, uint32_t pages);
/* A message of the stream is gone; those before its first needn't be told. */
void latest_removed(struct latest *l, stream_seq seq);
/* Gives the list to the caller, ascending, and ends l. Returns how many of it still live; the
 * others may be among them. */
uint64_t latest_take(struct latest *l, stream_seq **list, size_t *count);
