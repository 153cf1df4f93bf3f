/* copy.h - mirrors and sources. Thread: loop. */
#pragma once

#include "broker/js/common/js.h"

void copy_init(struct engine *e);
/* Returns the stream's mirror, or its nth source. */
const struct stream_source *copy_config(const struct js_stream *js, size_t nth);
/* Returns true if any stream may have a mirror or a source. */
bool copy_any(const struct engine *e);
/* Returns true if the stream mirrors the one of that name in its own account. */
bool copy_mirrors(const struct stream *s, struct text name);
void copy_turn(struct engine *e);
/* These have copy_turn check all streams that copy, this one, or those that copy from this one. */
void copy_wake(struct engine *e);
void copy_wake_one(struct js_stream *js);
void copy_wake_readers(const struct js_stream *js);
void copy_tick(struct engine *e);
/* Streams came, changed or went, or what accounts may have of each other. */
void copy_refresh(struct engine *e);
void copy_changed(struct engine *e, const struct stream *s); /* one stream did */
/* Takes ENGINE_COPIES. */
void copy_take_report(struct engine *e, struct reader *r);
/* How far it copied from its mirror or nth source; why it doesn't, or NULL. */
struct stream_source_info copy_info(const struct js_stream *js, size_t nth);
const char *copy_refused(const struct js_stream *js, size_t nth);
