/* apply.c - one command: the table of commands, their results and what they leave to be flushed.
 * apply_entry.c takes them out of entries. A command that can't be decoded was committed all the
 * same, so the node stops. */
#include "store/state/apply.h"

#define XXH_INLINE_ALL
#include <xxhash.h>

#include "store/state/command/level.h"
#include "store/state/common/apply_result.h"
#include "store/state/common/state_lookup.h"
#include "store/state/stream/apply_remove.h"

static void tell_removed(struct state *s, struct stream *stream)
{
    if (stream == NULL || !stream->apply->removed) return;
    stream->apply->removed = false;
    WATCH(s, removed, stream);
}

/* Replicas compare the digest (design 4.4), so it takes only numbers, in a fixed order. */
static void finish_command(struct apply *a, uint8_t type)
{
    struct state *s = a->state;
    const struct apply_result *r = &a->result;
    const uint64_t outcome[] = {
        (uint64_t)type << 32 | a->stream,
        (uint64_t)r->error << 2 | (uint64_t)r->duplicate << 1 | r->created,
        r->seq,
        r->count,
    };
    s->digest = XXH3_64bits_withSeed(outcome, sizeof outcome, s->digest);
    if (s->terminations.bytes != 0) apply_remove_report(s);
    WATCH_ORIGIN(s, result, r);
    if (a->stream != 0) tell_removed(s, state_stream_by_id(s, a->stream));
}

void apply_level(struct apply *a, struct command_level *c)
{
    if (c->level > level_build.speaks) FATAL(EXIT_USAGE, LEVEL_REFUSAL, c->level, level_build.speaks);
    if (c->level > a->state->level) a->state->level = c->level;
    state_level_reached(a->state);
}

/* Reports the result of the command before this one, with its reply subject. */
void apply_reply(struct apply *a, struct command_reply *c)
{
    struct state *s = a->state;
    struct state_reply reply = {.origin = s->entry.origin,
                                .incarnation = s->entry.incarnation,
                                .batch = s->entry.number,
                                .note = *c,
                                .type = s->last.type,
                                .stream = state_stream_by_id(s, s->last.stream),
                                .result = &s->last.result};
    if (s->last.type != 0) WATCH(s, reply, &reply);
}

static void apply_survey_needs(struct needs *n, const struct command_survey *c)
{
    struct stream *s = state_stream_by_id(n->state, c->stream);
    if (s != NULL && needs_begin(n))
        needs_end(n, store_prepare_part(s->store, filter_set_of(c->filters, c->count), n->position));
}

void apply_survey(struct apply *a, struct command_survey *c)
{
    struct stream *s = apply_stream(a, c->stream);
    /* Replicas may differ in this, which only the proposer uses. */
    if (s != NULL)
        a->result.rest.from = !store_survey_part(s->store, filter_set_of(c->filters, c->count));
}

#define NEEDS(type, level, member, needs, apply)                                                   \
    case COMMAND_##type:                                                                           \
        needs(n, &c->member);                                                                      \
        break;
#define APPLY(type, level, member, needs, apply)                                                   \
    case COMMAND_##type:                                                                           \
        apply(a, &c->member);                                                                      \
        break;

void apply_needs(struct needs *n, const struct command *c)
{
    if (!c->decoded) return;
    switch (c->type) {
        COMMAND_TABLE(NEEDS)
    }
}

/* The switch has no default, so the compiler reports a type that has no row. */
static void run(struct apply *a, struct command *c)
{
    if (!c->decoded) apply_undecodable(a->state, "a command");
    switch ((enum command_type)c->type) {
        COMMAND_TABLE(APPLY)
    case COMMAND_LEVELED:
    case COMMAND_TAGGED:
    case COMMAND_TYPES:
        break;
    }
}

void apply_command(struct state *s, struct slice payload, struct command *c)
{
    struct apply reply;
    struct apply *a = c->type == COMMAND_REPLY ? &reply : &s->last;
    *a = (struct apply){.state = s,
                        .payload = payload,
                        .fields = {(const char *)c->fields.at, reader_left(&c->fields)},
                        .type = c->type,
                        .result = {.detail = ""}};
    struct session *session = c->tag.session != 0 ? session_admit(s, &c->tag) : NULL;
    if (c->tag.session != 0 && session == NULL) {
        (void)apply_refuse(a, JS_CLUSTER_NOT_AVAILABLE);
    } else if (c->level_needed > s->level) {
        (void)apply_refuse(a, JS_REQUIRED_API_LEVEL);
    } else {
        bulk_allow_command(s);
        s->removal = 0;
        s->deferred = false;
        s->purging = c->type == COMMAND_STREAM_PURGE || c->type == COMMAND_PURGE_ON;
        run(a, c);
        a->result.removal = s->removal;
        a->result.deferred = s->deferred;
    }
    if (c->type == COMMAND_MSG_DELETE && c->msg_delete.erase && a->result.count != 0)
        parked_answers_erase(s, state_stream_by_id(s, a->stream)->account);
    if (session != NULL) session_keep_result(session, &c->tag, a);
    if (s->pending_loads != 0) pending_trim(s);
    finish_command(a, c->type);
    command_free(c);
}
