/* api.h - $JS.API: the table of endpoints, and the life of one request (section 5).
 *
 * A request is copied, waits for a linearizable read, then its handler answers from the state or
 * proposes and answers with the result. Thread: loop. */
#pragma once

#include "broker/js/api/js_info.h"
#include "broker/js/common/engine_read.h"
#include "broker/js/common/js.h"
#include "broker/js/common/peer_messages.h"
#include "store/base/json_in.h"
#include "store/base/json_out.h"

enum api_flag {
    API_STREAM = 1,        /* the first wildcard names a stream that must be there: 10059 */
    API_CONSUMER = 2,      /* the second a consumer: 10014 */
    API_BODY_REQUIRED = 4, /* 10003 without one */
    API_BODY_NONE = 8,     /* 10038 with one */
    API_CLUSTER = 16,      /* 10010 on a single node */
    API_SYSTEM = 32,       /* for the system account */
    API_TIMELY = 64,       /* not done any more when its client has given up: 10008 */
    API_SETTLED = 128,     /* The answer waits for removals in the background. */
    API_NO_AUDIT = 256,    /* A successful answer is not copied to the audit advisory. */
    API_CLIENT = 512,      /* It has advisories of its own that name the client. */
    API_COMPLETE = 1024,   /* It is refused while its stream is being restored. */
    API_BODY_JSON = 2048,  /* An optional body that is not JSON is refused, not ignored. */
    API_RIGHTS = 4096,     /* It makes the server publish for its sender, whose rights are kept. */
    API_BODY_LENIENT = 8192, /* Unknown members are always ignored. */
};
struct api_call;
/* A handler returns the error that its request is to be answered with. It returns 0 if it has
 * answered, proposed or queued the request; the call may be gone then. */
typedef int api_handler(struct api_call *c);
/* The same, for the result of a command that apply has accepted. */
typedef int api_result(struct api_call *c, const struct apply_result *r);
struct api_endpoint {
    const char *subject; /* after $JS.API.; * one token, > the rest */
    unsigned flags;
    const char *type; /* of the answer, after io.nats.jetstream.api.v1. */
    api_handler *handler;
};

#define API_TOKENS_MAX 3 /* wildcards of one endpoint */

/* A peer that has passed on a request for one of this node's local consumers. */
struct api_asker {
    node_id node; /* 0: the request is a client's. */
    uint64_t id;
};

struct api_call {
    struct list_node node; /* engine's calls */
    struct engine *engine;
    struct js_account *account; /* whose streams */
    struct account *reply_account;
    const struct api_endpoint *endpoint;
    struct js_read read;
    struct mono since;
    bool failed;
    const char *detail; /* See api_refuse. */
    struct json_out answer;
    uint16_t ticket; /* reply_note.h */
    struct front_request *request;
    struct proposal proposal;
    api_result *result;
    struct engine_ask ask;
    struct api_asker asker;
    struct arena json;
    struct text subject, reply, body; /* our own copy, behind the struct */
    struct writer client;             /* its sender, for advisories; empty: not asked for */
    struct sender *from;              /* It has a reference; NULL: a peer asks for a client. */
    struct permissions *rights;       /* With API_RIGHTS; NULL allows every subject. */
    uint64_t asset_bytes;             /* Reserved until its command is applied (asset_memory.h). */
    struct text tokens[API_TOKENS_MAX];
    struct stream *stream; /* of this moment: only in the handler */
    struct consumer *consumer;
    struct { /* api_cluster.c: a step down or a removal, which is asked for until it is done */
        struct wheel_entry timer;
        struct mono end, say;
        node_id node, leader;
        const char *removed; /* The name of the server to remove; NULL for a step down. */
    } watch;
    struct { /* what the handler keeps for its result */
        int64_t until_ns;
        char name[24];
        struct command_purge purge; /* its filter lies in json */
        uint64_t purged;
        stream_seq reset_seq; /* 0 unless the request has reset a consumer. */
        uint32_t scanned;  /* The id of the stream that read.resume refers to. */
        uint64_t prepared; /* Streams of a list whose info needs no disk. */
        bool hurried;  /* Its client will not wait much longer. */
        bool surveyed; /* Every node has done the survey that its command needs. */
        uint64_t identity; /* Of the stream, for the answer's Nats-Stream-Identity; 0: none. */
        struct js_consumer *counted;
        struct js_info_subjects subjects;
    } keep;
};

/* Any message to $JS.API.>. False: nobody serves it (no responders). */
bool api_deliver(struct js_account *ja, const struct message *m);
/* Returns true if the subject is a request with API_RIGHTS. */
bool api_needs_rights(struct text subject);
/* Opens the answer, which api_end sends. */
struct json_out *api_begin(struct api_call *c);
/* Sends it and returns 0; c is gone. */
int api_end(struct api_call *c);
/* Without an answer: the engine stops. */
void api_release(struct api_call *c);
/* Returns the code, and keeps a copy of the detail that its text takes. */
int api_refuse(struct api_call *c, int code, const char *detail);
/* Answers with a handler's error; does nothing for 0. */
void api_fail(struct api_call *c, int code);
/* Before a command for which every node looks at so many subjects or streams. Where they are many
 * an account has one such command on its way, so that others come in between. False: c is run
 * again. */
#define API_LOOKS_FEW 1024 /* of a command; they take 0.3 ms at most */
NODISCARD bool api_alone(struct api_call *c, uint64_t looks);
/* Proposes what was written since propose_open; done gets the call back by its proposal. NULL: that
 * it was done is the whole answer (api_success). */
int api_propose(struct api_call *c, api_result *done);
/* {"success":true} */
int api_success(struct api_call *c);
/* Decodes the body into a struct by the rows of its members; an absent body leaves it as it is.
 * Returns false if the request is JS_INVALID_JSON. */
#define API_DECODE(c, type, rows, out) api_decode(c, &(struct json_in_table)JSON_IN_TABLE(type, rows), out)
NODISCARD bool api_decode(struct api_call *c, const struct json_in_table *table, void *out);
enum config_origin api_config_origin(const struct api_call *c);
/* total, offset, limit. Returns the offset within total. */
uint64_t api_page(struct json_out *j, uint64_t total, uint64_t offset, uint64_t limit);
void api_free(struct engine *e);
/* Passes a request for a local consumer that isn't here to its owner, or with 0 to all peers. If
 * none answers, the handler runs again. Returns false if the caller must go on by itself. */
bool api_elsewhere(struct api_call *c, node_id owner);
/* Serves such a request. The answer is empty if the consumer isn't here. */
void api_of_peer(struct js_account *ja, struct api_asker asker, struct text subject, struct text body);
/* Writes the answer to a request of another node from its subject and its command's result. Returns
 * false for an unknown subject. */
bool api_answer_result(struct engine *e,
                       struct text subject,
                       const struct apply_result *r,
                       struct writer *out);
