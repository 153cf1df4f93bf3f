/* sock_ws.c - see sock_ws.h.
 *
 * In: below reads into the loop's shared buffer -> libwslay, which unmasks a piece -> the owner's
 * buffer. Messages mean nothing here: payloads of all data frames are one stream, as they were cut
 * anywhere. When the owner pauses, the piece stays with libwslay, what it hasn't taken in memory of
 * the connection's own, and below isn't read.
 * Out: what the owner writes becomes one frame of at most FRAME_BYTES_MAX, its head and the owner's
 * parts in one write. The kernel may take less: then the rest of the frame is what the owner offers
 * next, as a sock's owner writes on where it stopped. Pongs and the last word go between frames.
 *
 *   OPEN -> CLOSED (below is closing) */
#include "cluster/net/sock_ws.h"

#include <openssl/evp.h>
#include <stdlib.h>
#include <string.h>
#include <wslay/wslay.h>

#include "store/base/err.h"
#include "store/base/limits.h"

#define FRAME_BYTES_MAX (64u << 10)
#define HEAD_BYTES_MAX 10
#define CONTROL_BYTES_MAX 125
#define PONGS_MAX 8 /* written for one read: a ping has six bytes, its answer costs a system call */
#define FIN 0x80
#define PARTS_MAX 64
#define KEY_GUID "258EAFA5-E914-47DA-95CA-C5AB0DC85B11"

struct sock_ws {
    struct sock sock; /* first */
    struct sock *below;
    struct env *env;
    bool closed; /* below is closing */
    bool decided;
    int rc; /* what closed will tell, when decided */
    enum sock_ws_status status;
    struct env_defer turn;
    /* in */
    wslay_frame_context_ptr frames;
    uint8_t *buffer;
    const uint8_t *in; /* came from below, not yet libwslay's */
    size_t in_bytes;
    uint8_t *kept;        /* where in points when the owner pauses; else NULL */
    const uint8_t *piece; /* of a payload, not yet the owner's */
    size_t piece_bytes;
    uint64_t frame_got; /* payload of the frame that is being read */
    bool in_message;    /* the next data frame continues it */
    bool paused, pumping;
    uint8_t control[CONTROL_BYTES_MAX]; /* payload of a control frame */
    size_t control_bytes;
    /* out */
    uint8_t head[HEAD_BYTES_MAX]; /* of the frame that is being written */
    size_t head_at, head_bytes;
    uint64_t frame_left; /* payload that its head promises */
    uint8_t pong[2 + CONTROL_BYTES_MAX];
    size_t pong_at, pong_bytes;
    unsigned pings; /* in this read */
    bool short_of; /* a write took less than all: drained is due */
};

static struct sock_ws *ws_of(struct sock *s)
{
    return CONTAINER_OF(s, struct sock_ws, sock);
}

/* ---- ends ---- */

static bool ws_at_edge(const struct sock_ws *w)
{
    return w->frame_left == 0 && w->head_bytes == 0 && w->pong_at == 0;
}

/* A last frame only where one may begin. */
static void ws_end(struct sock_ws *w, int rc)
{
    if (w->closed) return;
    uint8_t last[] = {FIN | WSLAY_CONNECTION_CLOSE, 2, (uint8_t)(w->status >> 8),
                      (uint8_t)w->status};
    const struct sock_part part = {.at = last, .bytes = sizeof last};
    w->closed = true;
    if (!w->decided) w->rc = rc;
    w->decided = true;
    if (ws_at_edge(w)) (void)w->below->ops->write(w->below, &part, 1);
    w->below->ops->close(w->below);
}

static void ws_refuse(struct sock_ws *w)
{
    w->status = SOCK_WS_PROTOCOL;
    ws_end(w, E_MALFORMED);
}

/* ---- in ---- */

static ssize_t on_recv(uint8_t *to, size_t room, int flags, void *user_data)
{
    struct sock_ws *w = user_data;
    size_t bytes = w->in_bytes < room ? w->in_bytes : room;
    (void)flags;
    if (bytes == 0) return -1; /* not now */
    memcpy(to, w->in, bytes);
    w->in += bytes;
    w->in_bytes -= bytes;
    return (ssize_t)bytes;
}

static void ws_flush_pong(struct sock_ws *w)
{
    if (w->pong_bytes == 0 || w->frame_left != 0 || w->head_bytes != 0) return;
    const struct sock_part part = {.at = w->pong + w->pong_at, .bytes = w->pong_bytes - w->pong_at};
    ptrdiff_t n = w->below->ops->write(w->below, &part, 1);
    if (n < 0) return; /* its end is on the way */
    w->pong_at += (size_t)n;
    if (w->pong_at == w->pong_bytes) w->pong_at = w->pong_bytes = 0;
}

/* One that waits is replaced by the answer to a later ping, unless a part of it is out (RFC 6455
 * 5.5.3). */
static void ws_pong(struct sock_ws *w)
{
    if (w->pong_at != 0) return;
    w->pong[0] = FIN | WSLAY_PONG;
    w->pong[1] = (uint8_t)w->control_bytes;
    memcpy(w->pong + 2, w->control, w->control_bytes);
    w->pong_bytes = 2 + w->control_bytes;
    if (++w->pings <= PONGS_MAX) ws_flush_pong(w);
}

/* Are its head's bits what a client may send here? No extension was agreed on. */
static bool frame_fits(const struct sock_ws *w, const struct wslay_frame_iocb *f)
{
    if (!f->mask || f->rsv != WSLAY_RSV_NONE) return false;
    if (wslay_is_ctrl_frame(f->opcode)) return f->opcode <= WSLAY_PONG;
    if (f->opcode > WSLAY_BINARY_FRAME) return false;
    return (f->opcode == WSLAY_CONTINUATION_FRAME) == w->in_message;
}

static void control_frame(struct sock_ws *w, const struct wslay_frame_iocb *f)
{
    bool whole = w->frame_got == f->payload_length;
    if (f->data_length > sizeof w->control - w->control_bytes) {
        ws_refuse(w);
        return;
    }
    if (f->data_length != 0) memcpy(w->control + w->control_bytes, f->data, f->data_length);
    w->control_bytes += f->data_length;
    if (!whole) return;
    if (f->opcode == WSLAY_PING) ws_pong(w);
    if (f->opcode == WSLAY_CONNECTION_CLOSE) ws_end(w, 0);
    w->control_bytes = 0;
}

/* A piece of a frame, or a whole one. */
static void ws_frame(struct sock_ws *w, const struct wslay_frame_iocb *f)
{
    bool control = wslay_is_ctrl_frame(f->opcode);
    if (w->frame_got == 0 && !frame_fits(w, f)) {
        ws_refuse(w);
        return;
    }
    w->frame_got += f->data_length;
    if (control) {
        control_frame(w, f);
    } else {
        w->piece = f->data;
        w->piece_bytes = f->data_length;
    }
    if (w->frame_got != f->payload_length) return;
    w->frame_got = 0;
    if (!control) w->in_message = !f->fin;
}

/* False: the owner has no room now. */
static bool ws_deliver(struct sock_ws *w)
{
    size_t room = 0;
    void *to = w->sock.events->room(&w->sock, &room);
    if (w->closed) return false;
    if (room == 0) {
        w->paused = true;
        return false;
    }
    size_t bytes = w->piece_bytes < room ? w->piece_bytes : room;
    memcpy(to, w->piece, bytes);
    w->piece += bytes;
    w->piece_bytes -= bytes;
    w->sock.events->data(&w->sock, bytes);
    return !w->closed;
}

/* As far as it goes: to the end of what came, or until the owner has no room. */
static void ws_pump(struct sock_ws *w)
{
    if (w->pumping) return;
    w->pumping = true;
    while (!w->closed && !w->paused) {
        if (w->piece_bytes != 0) {
            if (!ws_deliver(w)) break;
            continue;
        }
        struct wslay_frame_iocb f = {0};
        ssize_t n = wslay_frame_recv(w->frames, &f);
        if (n == WSLAY_ERR_WANT_READ) break;
        if (n < 0) {
            ws_refuse(w);
        } else {
            ws_frame(w, &f);
        }
    }
    if (w->pings > PONGS_MAX && !w->closed) ws_flush_pong(w);
    w->pings = 0;
    w->pumping = false;
}

/* Copies what nobody has taken: the buffer is the next connection's. */
static void ws_keep(struct sock_ws *w)
{
    uint8_t *old = w->kept;
    w->kept = NULL;
    if (w->in_bytes != 0 && !w->closed) {
        w->kept = check_alloc(w->in_bytes);
        memcpy(w->kept, w->in, w->in_bytes);
        w->in = w->kept;
    } else {
        w->in_bytes = 0;
    }
    free(old);
}

static void *below_room(struct sock *below, size_t *bytes)
{
    struct sock_ws *w = below->owner;
    *bytes = SOCK_WS_IN_BYTES;
    if (!w->closed && (w->paused || w->kept != NULL)) *bytes = 0;
    return w->buffer;
}

static void below_data(struct sock *below, size_t bytes)
{
    struct sock_ws *w = below->owner;
    if (w->closed) return; /* read, so that the end isn't a reset, and dropped */
    w->in = w->buffer;
    w->in_bytes = bytes;
    ws_pump(w);
    ws_keep(w);
}

static void ws_turn(struct env_defer *d)
{
    struct sock_ws *w = CONTAINER_OF(d, struct sock_ws, turn);
    if (w->closed) return;
    ws_pump(w);
    if (w->closed || w->paused) return;
    CHECK_EQ(w->in_bytes, 0);
    free(w->kept);
    w->kept = NULL;
    w->below->ops->resume(w->below);
}

/* Not from here: the owner may be in the middle of a delivery. */
static void ws_resume(struct sock *s)
{
    struct sock_ws *w = ws_of(s);
    w->paused = false;
    if (!w->closed) env_defer(w->env, &w->turn);
}

/* ---- out ---- */

static void frame_begin(struct sock_ws *w, size_t bytes)
{
    w->head[0] = FIN | WSLAY_BINARY_FRAME;
    w->head_at = 0;
    w->head_bytes = 2;
    w->frame_left = bytes;
    if (bytes < 126) {
        w->head[1] = (uint8_t)bytes;
    } else if (bytes <= UINT16_MAX) {
        w->head[1] = 126;
        w->head[2] = (uint8_t)(bytes >> 8);
        w->head[3] = (uint8_t)bytes;
        w->head_bytes = 4;
    } else {
        w->head[1] = 127;
        for (size_t i = 0; i < 8; i++)
            w->head[2 + i] = (uint8_t)((uint64_t)bytes >> (8 * (7 - i)));
        w->head_bytes = 10;
    }
}

struct ws_cursor {
    const struct sock_part *parts;
    size_t count, skip; /* bytes into the first */
};

static void cursor_move(struct ws_cursor *at, size_t bytes)
{
    for (at->skip += bytes; at->count > 0 && at->skip >= at->parts->bytes; at->count--)
        at->skip -= (at->parts++)->bytes;
}

/* What is left of the head, then payload as far as the frame goes. Returns the bytes. */
static size_t frame_gather(const struct sock_ws *w,
                           const struct ws_cursor *at,
                           struct sock_part *out,
                           size_t *used)
{
    uint64_t left = w->frame_left;
    size_t total = w->head_bytes - w->head_at, skip = at->skip;
    *used = 0;
    if (total != 0) out[(*used)++] = (struct sock_part){.at = w->head + w->head_at, .bytes = total};
    for (size_t i = 0; i < at->count && left != 0 && *used < PARTS_MAX; i++, skip = 0) {
        size_t bytes = at->parts[i].bytes - skip;
        if (bytes > left) bytes = (size_t)left;
        if (bytes == 0) continue;
        out[(*used)++] =
            (struct sock_part){.at = (const uint8_t *)at->parts[i].at + skip, .bytes = bytes};
        left -= bytes;
        total += bytes;
    }
    return total;
}

/* Bytes of payload that went, or E_NET. *all: the kernel took what it was offered. */
static ptrdiff_t frame_write(struct sock_ws *w, const struct ws_cursor *at, bool *all)
{
    struct sock_part out[PARTS_MAX];
    size_t used, head = w->head_bytes - w->head_at;
    size_t total = frame_gather(w, at, out, &used);
    ptrdiff_t n = w->below->ops->write(w->below, out, used);
    if (n < 0) return n;
    size_t took = (size_t)n;
    *all = took == total;
    if (head > took) head = took;
    w->head_at += head;
    if (w->head_at == w->head_bytes) w->head_at = w->head_bytes = 0;
    w->frame_left -= took - head;
    return (ptrdiff_t)(took - head);
}

static ptrdiff_t ws_write(struct sock *s, const struct sock_part *parts, size_t count)
{
    struct sock_ws *w = ws_of(s);
    struct ws_cursor at = {.parts = parts, .count = count};
    size_t total = 0, taken = 0;
    bool all = true;
    if (w->closed) return E_NET;
    for (size_t i = 0; i < count; i++)
        total += parts[i].bytes;
    while (taken < total && all) {
        size_t left = total - taken;
        ws_flush_pong(w);
        if (w->pong_bytes != 0 && w->frame_left == 0 && w->head_bytes == 0) break;
        if (w->frame_left == 0 && w->head_bytes == 0)
            frame_begin(w, left < FRAME_BYTES_MAX ? left : FRAME_BYTES_MAX);
        ptrdiff_t n = frame_write(w, &at, &all);
        if (n < 0) return n;
        taken += (size_t)n;
        cursor_move(&at, (size_t)n);
    }
    if (taken < total) w->short_of = true;
    return (ptrdiff_t)taken;
}

static void below_drained(struct sock *below)
{
    struct sock_ws *w = below->owner;
    if (w->closed) return;
    ws_flush_pong(w);
    if (!w->short_of) return;
    w->short_of = false;
    w->sock.events->drained(&w->sock);
}

static void ws_close(struct sock *s)
{
    ws_end(ws_of(s), E_CANCELED);
}

/* ---- life ---- */

static void below_closed(struct sock *below, int rc, bool reset)
{
    struct sock_ws *w = below->owner;
    w->closed = true;
    list_remove(&w->turn.node);
    if (w->sock.events != NULL) w->sock.events->closed(&w->sock, w->decided ? w->rc : rc, reset);
    wslay_frame_context_free(w->frames);
    free(w->kept);
    free(w);
}

static const struct sock_events below_events = {.data = below_data,
                                                .room = below_room,
                                                .drained = below_drained,
                                                .closed = below_closed};

static void ws_peer_text(struct sock *s, char *out, size_t bytes)
{
    struct sock *below = ws_of(s)->below;
    below->ops->peer_text(below, out, bytes);
}

static void ws_local_text(struct sock *s, char *out, size_t bytes)
{
    struct sock *below = ws_of(s)->below;
    below->ops->local_text(below, out, bytes);
}

static const struct sock_ops sock_ws_ops = {
    .write = ws_write,
    .resume = ws_resume,
    .close = ws_close,
    .peer_text = ws_peer_text,
    .local_text = ws_local_text,
};

struct sock *sock_ws_new(struct sock *below, const struct sock_ws_options *o)
{
    static const struct wslay_frame_callbacks callbacks = {.recv_callback = on_recv};
    struct sock_ws *w = check_alloc(sizeof *w);
    *w = (struct sock_ws){.sock = {.ops = &sock_ws_ops},
                          .below = below,
                          .env = o->env,
                          .status = SOCK_WS_NORMAL,
                          .turn = {.cb = ws_turn},
                          .buffer = o->buffer,
                          .in = o->first,
                          .in_bytes = o->first_bytes};
    int rc = wslay_frame_context_init(&w->frames, &callbacks, w);
    CHECK_EQ(rc, 0);
    below->owner = w;
    below->events = &below_events;
    ws_keep(w);
    if (w->kept != NULL) env_defer(w->env, &w->turn);
    return &w->sock;
}

void sock_ws_status(struct sock *s, enum sock_ws_status status)
{
    if (s != NULL && s->ops == &sock_ws_ops) ws_of(s)->status = status;
}

struct sock *sock_ws_below(struct sock *s)
{
    return s != NULL && s->ops == &sock_ws_ops ? ws_of(s)->below : s;
}

void sock_ws_accept(const char *key, char out[SOCK_WS_ACCEPT_BYTES])
{
    unsigned char digest[EVP_MAX_MD_SIZE];
    unsigned bytes = 0;
    EVP_MD_CTX *ctx = EVP_MD_CTX_new();
    CHECK(ctx != NULL);
    bool ok = EVP_DigestInit_ex(ctx, EVP_sha1(), NULL) == 1 &&
              EVP_DigestUpdate(ctx, key, strlen(key)) == 1 &&
              EVP_DigestUpdate(ctx, KEY_GUID, sizeof KEY_GUID - 1) == 1 &&
              EVP_DigestFinal_ex(ctx, digest, &bytes) == 1;
    CHECK(ok);
    EVP_MD_CTX_free(ctx);
    static_assert(SOCK_WS_ACCEPT_BYTES == (20 + 2) / 3 * 4 + 1, "base64 of a SHA-1");
    CHECK_EQ(bytes, 20);
    EVP_EncodeBlock((unsigned char *)out, digest, (int)bytes);
}
