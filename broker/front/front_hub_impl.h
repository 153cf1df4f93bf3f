/* front_hub_impl.h - what the files of a hub node's side share. */
#pragma once

#include "broker/front/front_answers.h"
#include "broker/front/front_backlog.h"
#include "broker/front/front_hub.h"
#include "broker/front/front_missing.h"
#include "broker/js/common/runtime.h"
#include "broker/js/consumer/recall.h"

struct front_hub {
    struct front_parts parts;
    struct engine *engine;
    struct list links;     /* hub_link.in_hub: those that have asked or opened. */
    struct list unturned;  /* hub_link.in_turn */
    struct map by_session; /* The newest link of each session. */
    struct front_missing missing;
    struct front_answers answers;
    struct scheduler_task admitting; /* front_channel.in_ready */
    struct scheduler_task starting;  /* hub_link.in_starting */
    struct env_timer timer;
    struct env_defer turn;
    struct read_index read;
    bool reading;
    uint64_t beat;
    log_index sent_index; /* This node has sent all its deliveries up to this entry. */
};

enum hub_state { HUB_STANDBY, HUB_OPENING, HUB_ANNOUNCING, HUB_OPEN };

struct hub_link {
    struct front_hub *hub;
    struct leaf_link *link; /* NULL: it has closed, and `proposal` is still to come back. */
    enum hub_state state;
    struct list_node in_hub, in_turn, in_starting;
    bool has_channels; /* The front has version 2. */
    bool paused;       /* The link is not read while its OPEN is in the log. */
    bool said_bye;
    uint64_t holder;
    struct front_channels channels;
    struct front_backlog backlog;
    uint64_t from;     /* The last FROM. */
    uint64_t subs_max; /* The last LIMIT. */
    struct recall recall;
    struct map marks; /* From MARKS, until the recall is done: consumer keys, and places in */
    uint64_t *marked; /* this array of sequences. */
    bool asks;
    bool recalls; /* The node that the front has left may still get deliveries for it. */
    bool guessed; /* recall_guess.h has covered the time before this epoch. */
    struct front_epoch *epoch; /* NULL before OPEN. */
    struct proposal proposal;
    bool proposing;
    uint64_t known; /* As in struct command_session. */
    uint64_t opened_beat, renewed_beat, renewed_floor, silent_beats;
    uint64_t subject_changes; /* The engine's count when SUBJECTS was sent. */
    uint64_t subjects_digest;
    struct mono floor_at;      /* When the last FLOOR arrived; 0: none has. */
    struct mono present_since; /* The first FLOOR after the last gap. */
    size_t next_consumer;      /* In the session's list, for front_consumers_beat. */
    size_t partial_bytes;      /* Of a large message that is arriving, at the last beat. */
    uint64_t number;           /* Of the last request. */
    struct front_request next; /* From NEXT; number 0 if there was none. */
    uint64_t next_flags;
    struct writer reports; /* For the next TURN, without `last`. */
    uint64_t last[4];      /* The newest report, which may still grow; number 0: none. */
};

/* ---- front_consumers.c ---- */
/* Notes that a FLOOR has arrived. */
void front_consumers_heard(struct hub_link *h);
/* Checks some of the consumers that the session of an open link lists. */
void front_consumers_beat(struct hub_link *h);

/* ---- front_hub_requests.c ---- */
/* Takes a word about requests or channels. Returns false if it is invalid. */
bool front_hub_requests_word(struct hub_link *h, struct text word, struct reader *r);
/* As leaf_link_hooks.incoming, and as front_channels.admit. */
void front_hub_requests_incoming(struct leaf_link *link, const struct leaf_message *lm);
void front_hub_requests_admit(struct leaf_link *link, const struct leaf_message *lm);
