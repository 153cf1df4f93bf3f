/* clang-format off */
/* front_wire.h - what a front and a hub node add to a leaf link: `EXT <word> <size>` and a payload.
 * All numbers are varints. The sides use the lower of their versions; 2 and 3 mark what those add.
 *
 *   front to hub
 *   ASK                       Can you serve?
 *   OPEN      session, epoch, known, floor, lost after; then each former node
 *                             In version 2 it comes before the activation, and in version 1 after.
 *   FLOOR     floor           All requests up to this one are complete. Also the keepalive.
 *   NEXT      number, enum front_flag, age in ns, count, position
 *                             Describes the next request, if it is not just the next number.
 *   NO_INBOXES                Before the activation: announce no inboxes; I send to all of them.
 *   INBOXES                   Announce them after all.
 * 2 BYE                       The front begins an orderly stop. The hub lifts its rate limits.
 * 2 ALIVE                     The keepalive of a link in standby.
 * 2 MARKS     consumer key and sequence, each        Before OPEN: the last deliveries that arrived.
 * 2 CLIENT    channel; text16 address, name, language, version           Opens a channel.
 * 2 RIGHTS    channel; the text of core/rights_text.h     What the client may publish at the front.
 * 2 SUB       channel; text16 sid, subject, queue    A client's subscription.
 * 2 UNSUB     channel; text16 sid
 * 2 FROM      channel         The following requests are that client's; 0: the front's own.
 * 2 CLOSE     by the client; consumer key, first sequence and count, each
 *                             A request without a message, which ends its channel. It lists the
 *                             deliveries that the client may have left unacknowledged. It implies FROM 0.
 * 2 UNHEARD   runs as in CLOSE    These deliveries found no client, just after one had left, or during a stop.
 *
 *   hub to front
 *   READY     node, index     It can serve; node 0: not before the cluster is upgraded.
 * 2           generation; then nodes that have written to its log
 *   OPENED    enum session_outcome
 *   SUBJECTS  text16 each     The subjects of the account's streams.
 *   WATCH     the subject     An ordered consumer on this node delivers there.
 *   TURN      beat, index; then for each report enum front_report, number, and two numbers
 * 2 LIMIT     number          The subscriptions that each client may have.
 * 2 DROP      channel         Close that client as a slow consumer.
 * 3 TO        router_sub_key  List the next message. That subscription is its worker, if it exists.
 *
 *   both ways
 * 2 SENT      offset          Asks for a GOT (front_window.h).
 * 2 GOT       offset
 * 2 FULL      channel, 0 or 1     Whether to stop sending the client's requests, or its deliveries.
 *
 * The front passes the messages before a TURN on only when the TURN has arrived. So it never sees
 * an answer without the report that the request is complete, nor the report without the answer. */
/* clang-format on */
#pragma once

#include "broker/leaf/leaf_link.h"

#define FRONT_VERSION 3          /* "sessions" in the "gannet" object of INFO and CONNECT. */
#define FRONT_VERSION_CHANNELS 2 /* Release 0.3.0 has version 1. */
#define FRONT_VERSION_WORKERS 3  /* Release 0.4.0 has version 2. */
#define FRONT_WINDOW 16384u      /* A request's number is at most so far above the floor. */
#define FRONT_CHANNELS 131072u   /* Of one link. Further clients count as the front itself. */
#define FRONT_MARKS 4096u /* Consumers in MARKS; runs in UNHEARD, and in version 2 in CLOSE. */
#define FRONT_CLOSE_RUNS 262144u /* Runs of deliveries in CLOSE. */
#define FRONT_ORIGINS 32u        /* Nodes in READY. */
#define FRONT_BEAT_NS (100 * NS_PER_MS)
#define FRONT_KEEPALIVE_NS (500 * NS_PER_MS)

enum front_flag {
    FRONT_AGAIN = 1,     /* It was sent in an earlier epoch. */
    FRONT_CONTINUED = 2, /* `count` and `position` are its progress. */
    FRONT_ANY_GROUP = 4, /* The front did not know the hub's queue groups, and served none. */
    FRONT_PARK = 8,      /* Version 2: an answer that waits at the hub for its client. */
};

enum front_report {
    FRONT_COMPLETED,  /* The two numbers: how many requests from this one on, and 0. */
    FRONT_PROGRESSED, /* struct front_progress */
};

/* Sends a word with a payload of at most 48 varints. */
void front_wire_send(struct leaf_link *link,
                     struct text word,
                     const uint64_t *numbers,
                     size_t count);
/* Sends FULL. */
void front_wire_send_full(struct leaf_link *link, uint64_t channel, bool full);
/* Returns the bytes of a message's texts. */
size_t front_wire_bytes(const struct leaf_message *lm);
/* Returns a copy of what a link carries of the message. Its texts lie in `room`, which has
 * front_wire_bytes. */
struct leaf_message front_wire_copy(const struct leaf_message *lm, void *room);
