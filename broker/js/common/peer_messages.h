/* clang-format off */
/* peer_messages.h - FRAME_ENGINE: what engines of different nodes tell each other.
 *
 *   boots     u64                 the sender's incarnation, to the leader, every second
 *   pull      u32 consumer, u64 id, i64 batch, i64 bytes, u64 sent, u8 flags, i64 min_pending,
 *             i64 min_ack_pending, u8 priority, text16 pin
 *                                 a client of the sender's waits; said again
 *   pull end  u32 consumer, u64 id, u8 expired   it is gone; or waits for a status, behind what was
 *                                 picked for it
 *   pull pause  u64 id, u8 paused   to the leader: its client has no room, or has room again (level 6)
 *   status    u64 id, u8 code, u64 sent   the leader ends a request
 *   stepdown  u64 node            to the leader: hand over, to this one (0: to anyone)
 *   remove    u64 node            to the leader: this member is to go
 *   ask       u64 id, text16 account, text16 subject, text32 body   have you this local consumer?
 *                                 for a pull request, the body begins with its text16 inbox;
 *                                 stream/new_subjects.h has one more question
 *   answer    u64 id, text32 answer   empty: no
 *   pin       u32 consumer, i64 since, text16 id   whom the leader has pinned; empty: nobody
 *   unpin     u32 consumer        to the leader
 *   flow      u32 consumer, u8 behind   to the leader: does the client that we send to keep up?
 *   leads                         from a new leader, ready: say again what you told its predecessor
 *   ordered   u64 boots, n x (text16 account, text16 inbox)   all ordered consumers of the sender
 *   locals    u8 enum locals_news, n x (u32 stream, i64 created, u8 sourcing, text16 name)
 *                                 local consumers of the sender (level 5)
 *   flow answer  text16 account, text16 subject, text32 header   it reached a node that did not ask
 *   copies    u32 stream, n x (u32 source, u64 lag, i64 silent, u32 error code, text16 its text)
 *                                 from the leader, every second: how its remote sources are doing
 *   fronts    n x (u64 holder, u8 state)   to the leader: what the sender hears of fronts (level 6)
 *
 * Any of them may be lost with a link: whoever needs one says it again, or gives up in time. */
/* clang-format on */
#pragma once

#include "broker/js/common/js.h"

enum engine_frame {
    ENGINE_BOOTS = 1,
    ENGINE_PULL,
    ENGINE_PULL_END,
    ENGINE_STATUS,
    ENGINE_STEPDOWN,
    ENGINE_ASK,
    ENGINE_ANSWER,
    ENGINE_LEADS,
    ENGINE_PIN,
    ENGINE_UNPIN,
    ENGINE_REMOVE,
    ENGINE_ORDERED,
    ENGINE_FLOW,
    ENGINE_FLOW_ANSWER,
    ENGINE_COPIES,
    ENGINE_LOCALS,
    ENGINE_PULL_PAUSE,
    ENGINE_FRONTS
};
enum locals_news {
    LOCALS_ADDED,
    LOCALS_REMOVED,
    LOCALS_ALL,
    LOCALS_ALL_AND_YOURS /* The receiver answers with LOCALS_ALL. */
};
enum pull_flag { PULL_FLAG_NO_WAIT = 1, PULL_FLAG_EXPIRES = 2, PULL_FLAG_HEARTBEAT = 4 };

struct pull_registration {
    uint32_t consumer;
    uint64_t id;
    int64_t batch, bytes; /* still to come; bytes 0: no limit */
    uint64_t sent;        /* so far */
    struct mono due;      /* when it expires, by this node's clock; isn't told to others */
    bool no_wait, has_expires, has_heartbeat;
    int64_t min_pending, min_ack_pending;
    uint8_t priority;
    struct text pin; /* the client's; empty: none */
    uint64_t holder; /* The front that has sent the request (recall.h), or 0. */
};
void engine_frames_pull(struct engine *e, const struct pull_registration *r);
void engine_frames_pull_end(struct engine *e, uint32_t consumer, uint64_t id, bool expired);
void engine_frames_pull_pause(struct engine *e, uint64_t id, bool paused);
void engine_frames_status(struct engine *e, node_id node, uint64_t id, int code, uint64_t sent);
/* To the leader: hand over, to that node or, 0, to anyone; remove that node. */
void engine_frames_stepdown(struct engine *e, node_id to);
void engine_frames_remove(struct engine *e, node_id node);
void engine_frames_leads(struct engine *e);
void engine_frames_pin(struct js_consumer *jc);   /* to all peers: who is pinned now */
void engine_frames_unpin(struct js_consumer *jc); /* to the leader */
void engine_frames_flow(struct js_consumer *jc, bool behind);
/* Starts a message that its caller encodes. */
struct writer engine_frames_begin(enum engine_frame kind);
/* Sends it to a peer, or with 0 to all, if that has the feature level; then frees it. */
void engine_frames_to_peers(struct engine *e, node_id to, uint32_t level, struct writer *frame);
/* An API request that concerns a local consumer somewhere else: all peers are asked, done once.
 * answer empty: nobody has it. */
struct engine_ask {
    struct list_node node;
    uint64_t id;
    node_id only; /* The peer to ask, set by the caller; 0 for all. */
    unsigned missing;
    struct wheel_entry timeout;
    struct engine *engine;
    void (*done)(struct engine_ask *a, struct text answer);
};
void engine_frames_ask(struct engine *e,
                       struct engine_ask *a,
                       struct account *account,
                       struct text subject,
                       struct text body);
/* A peer went lately: whether its clients still listen isn't known. */
bool engine_frames_away(const struct engine *e);
/* 0: not known, don't send there. */
uint64_t engine_frames_boots(const struct engine *e, node_id node);
void engine_frames_answer(struct engine *e, node_id to, uint64_t id, struct text answer);
/* Takes a peer's answer to a question of this node. */
void engine_frames_answered(struct engine *e, uint64_t id, struct text answer);
/* Records a peer's incarnation. Returns true if it is new. */
bool engine_frames_boots_note(struct engine *e, node_id from, uint64_t boots);
void engine_frames_boots_forget(struct engine *e);
/* Sends this node's incarnation to the leader, if that is another node. */
void engine_frames_boots_tell(struct engine *e);
/* Notes which peers went or came back, and tells this node's incarnation. Runs once a second. */
void engine_frames_tick(struct engine *e);
void peer_messages_init(struct engine *e);
/* Ends all questions without an answer. */
void peer_messages_free(struct engine *e);
