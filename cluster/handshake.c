/* handshake.c - body of a FRAME_HELLO:
 *
 *   u32 magic | u16 version | u8 kind | u8 reason or link | then, by kind:
 *   greet:  u64 session, id, incarnation, boots | u32 level, epoch | cluster, name, user, password,
 * client_urls, target, listen, each u16 bytes and text | u8 bystander | url_user,
 * url_password | u8 blind | u8 remote | u8 held level | u8 count, and as many u64 members |
 * u8 failover | a history (raft/history.h).
 * Those from bystander on may be missing: bystander and the URL's credentials came with feature
 * level 4, the members with 6, the history with 7, the others with 5.
 *   accept: u64 session
 *
 * What follows in a longer body is ignored: later versions may say more. */
#include "cluster/handshake.h"

#include "store/base/err.h"
#include "store/base/reader.h"

#define HANDSHAKE_MAGIC UINT32_C(0x31544e47) /* "GNT1" */
#define HANDSHAKE_VERSION 1
#define HANDSHAKE_URLS_BYTES 1023
#define HANDSHAKE_LISTEN_BYTES 270

const char *handshake_reason_text(enum hello_reason r)
{
    static const char *const texts[] = {
#define HELLO_REASON_ROW(name, text) [REASON_##name] = (text),
        HELLO_REASON_TABLE(HELLO_REASON_ROW)
#undef HELLO_REASON_ROW
    };
    CHECK((size_t)r < ARRAY_COUNT(texts));
    return texts[r];
}

static void greet_encode(struct writer *w, const struct hello *h)
{
    writer_u64(w, h->session);
    writer_u64(w, h->id);
    writer_u64(w, h->incarnation);
    writer_u64(w, h->boots);
    writer_u32(w, h->level);
    writer_u32(w, h->epoch);
    const struct text texts[] = {h->cluster,     h->name,   h->user,  h->password,
                                 h->client_urls, h->target, h->listen};
    for (const struct text *t = texts; t < ARRAY_END(texts); t++)
        writer_text16(w, *t);
    bool facts = h->history.process != 0;
    bool newest = h->blind || h->remote || h->held_level != 0 || h->member_count != 0 || facts;
    bool more = h->url_password.bytes != 0 || newest;
    if (h->bystander || more) writer_u8(w, h->bystander);
    if (!more) return;
    writer_text16(w, h->url_user);
    writer_text16(w, h->url_password);
    if (!newest) return;
    writer_u8(w, h->blind);
    writer_u8(w, h->remote);
    writer_u8(w, h->held_level);
    if (h->member_count == 0 && !facts) return;
    writer_u8(w, h->member_count);
    for (size_t i = 0; i < h->member_count; i++)
        writer_u64(w, h->members[i]);
    writer_u8(w, h->failover);
    if (facts) history_encode(w, &h->history);
}

void handshake_encode(struct writer *w, const struct hello *h)
{
    writer_u32(w, HANDSHAKE_MAGIC);
    writer_u16(w, HANDSHAKE_VERSION);
    writer_u8(w, (uint8_t)h->kind);
    writer_u8(w, (uint8_t)(h->kind == HELLO_GREET ? (int)h->link : (int)h->reason));
    if (h->kind == HELLO_GREET) greet_encode(w, h);
    if (h->kind == HELLO_ACCEPT) writer_u64(w, h->session);
}

static int greet_decode(struct reader *r, struct hello *out)
{
    out->session = reader_u64(r);
    out->id = reader_u64(r);
    out->incarnation = reader_u64(r);
    out->boots = reader_u64(r);
    out->level = reader_u32(r);
    out->epoch = reader_u32(r);
    struct {
        struct text *text;
        size_t bytes_max;
    } rows[] = {
        {&out->cluster, HANDSHAKE_NAME_BYTES},     {&out->name, HANDSHAKE_NAME_BYTES},
        {&out->user, HANDSHAKE_NAME_BYTES},        {&out->password, HANDSHAKE_NAME_BYTES},
        {&out->client_urls, HANDSHAKE_URLS_BYTES}, {&out->target, HANDSHAKE_NAME_BYTES},
    };
    for (size_t i = 0; i < ARRAY_COUNT(rows); i++) {
        struct text t = reader_text16(r);
        /* A 0 would make a name look like another one in every C string. */
        if (t.bytes > rows[i].bytes_max || (t.bytes != 0 && memchr(t.at, 0, t.bytes) != NULL))
            return E_MALFORMED;
        *rows[i].text = t;
    }
    out->listen = reader_text16(r);
    if (out->listen.bytes > HANDSHAKE_LISTEN_BYTES) return E_MALFORMED;
    out->bystander = reader_left(r) != 0 && reader_u8(r) == 1;
    struct reader rest = *r; /* What doesn't decode here is an addition of a later version. */
    struct text url_user = reader_text16(&rest), url_password = reader_text16(&rest);
    if (!rest.bad && url_password.bytes != 0 &&
        memchr(url_password.at, 0, url_password.bytes) == NULL) {
        out->url_user = url_user;
        out->url_password = url_password;
    }
    out->blind = reader_u8(&rest) == 1;
    out->remote = reader_u8(&rest) == 1;
    out->held_level = reader_u8(&rest);
    uint8_t members = reader_u8(&rest);
    for (size_t i = 0; i < members && i < HANDSHAKE_MEMBERS_MAX; i++) {
        out->members[i] = reader_u64(&rest);
        out->member_count += !rest.bad;
    }
    if (members != out->member_count) rest.bad = true;
    out->failover = reader_u8(&rest) == 1 && members != 0 && !rest.bad;
    history_decode(&rest, &out->history);
    if (rest.bad) out->history = (struct history_facts){0};
    out->history.epoch = out->epoch;
    if (out->id == 0 || out->name.bytes == 0 || out->link > HELLO_DATA) return E_MALFORMED;
    return r->bad ? E_MALFORMED : 0;
}

int handshake_decode(struct slice body, struct hello *out)
{
    *out = (struct hello){0};
    struct reader r = reader_of(body.at, body.bytes);
    uint32_t magic = reader_u32(&r);
    uint16_t version = reader_u16(&r);
    uint8_t kind = reader_u8(&r);
    uint8_t detail = reader_u8(&r);
    if (r.bad || magic != HANDSHAKE_MAGIC || kind == 0 || kind >= HELLO_KINDS) return E_MALFORMED;
    out->kind = (enum hello_kind)kind;
    if (out->kind == HELLO_REFUSE || out->kind == HELLO_BYE)
        out->reason = detail < HELLO_REASONS ? (enum hello_reason)detail : REASON_NONE;
    if (version != HANDSHAKE_VERSION) return E_VERSION;
    if (out->kind == HELLO_GREET) {
        out->link = (enum hello_link)detail;
        return greet_decode(&r, out);
    }
    if (out->kind == HELLO_ACCEPT) out->session = reader_u64(&r);
    return r.bad ? E_MALFORMED : 0;
}

static int age_compare(uint64_t incarnation, uint64_t boots, uint64_t than, uint64_t than_boots)
{
    if (incarnation != than) return incarnation < than ? -1 : 1;
    if (boots != than_boots) return boots < than_boots ? -1 : 1;
    return 0;
}

/* Two copies of one store may have the same start count. */
static bool is_other_process(const struct hello *h, int age, uint64_t process)
{
    return age != 0 || (process != 0 && h->history.process != 0 && h->history.process != process);
}

/* Somebody who has our own name: ourselves, a copy, our successor, or the node that we succeed. */
static struct handshake_verdict judge_namesake(const struct hello *self, const struct hello *h)
{
    int age = age_compare(h->incarnation, h->boots, self->incarnation, self->boots);
    if (h->id == self->id) {
        bool twin = is_other_process(h, age, self->history.process);
        return (struct handshake_verdict){.refuse = twin ? REASON_TWIN : REASON_SELF};
    }
    /* Data doesn't give way to a config that was copied: it may be what the majority depends on. */
    bool succeeds = (h->epoch != 0 || self->epoch == 0) && !self->history.works;
    if (age > 0) return (struct handshake_verdict){.refuse = REASON_NAME_TAKEN, .fenced = succeeds};
    return (struct handshake_verdict){.refuse = REASON_FENCED};
}

/* A connected node keeps its place. If its machine has failed, its link ends within seconds. */
static enum hello_reason judge_twin(const struct handshake_known *known, const struct hello *h)
{
    int age = age_compare(h->incarnation, h->boots, known->incarnation, known->boots);
    if (h->history.copy) return REASON_TWIN;
    if (!known->up || h->id != known->id || !is_other_process(h, age, known->process))
        return REASON_NONE;
    return known->outlives ? REASON_TWIN : REASON_CHECKING;
}

static bool has_member(const struct hello *self, node_id id)
{
    for (size_t i = 0; i < self->member_count; i++) {
        if (self->members[i] == id) return true;
    }
    return false;
}

/* A greeting that crosses a link may be older than what has come over that link. */
static enum hello_reason
judge_history(const struct hello *self, const struct handshake_known *known, const struct hello *h)
{
    if (history_forked(&self->history, &h->history)) return REASON_EPOCH;
    bool related = has_member(self, h->id) || has_member(h, self->id);
    if (known->up || h->link != HELLO_CONTROL || !related) return REASON_NONE;
    return history_contradicts(&self->history, &h->history) ? REASON_DIVERGED : REASON_NONE;
}

static struct handshake_verdict judge_known(const struct handshake_known *known,
                                            const struct hello *h)
{
    int age = age_compare(h->incarnation, h->boots, known->incarnation, known->boots);
    if (h->id == known->id) {
        /* An older copy of the disk has forgotten what it promised since, so it may not vote. One
         * that follows a leader has been admitted by the others, and is getting all that back. */
        bool outdated = age < 0 && !h->history.works;
        return (struct handshake_verdict){.refuse = outdated ? REASON_OUTDATED : REASON_NONE};
    }
    /* Two disks, one name. Whoever is here stays: the other may be a copy of its configuration. */
    if (known->up) return (struct handshake_verdict){.refuse = REASON_NAME_TAKEN};
    /* Incarnations are wall clocks of different starts, so the fence ends: a clock that was set
     * back must not keep an emptied node out for ever. */
    if (age < 0 && known->gone_ns < HANDSHAKE_FENCE_NS)
        return (struct handshake_verdict){.refuse = REASON_FENCED};
    return (struct handshake_verdict){0};
}

struct handshake_verdict handshake_judge(const struct hello *self,
                                         const struct handshake_known *known,
                                         const struct hello *h)
{
    bool secret = text_equal_secret(h->password, self->password);
    if (!text_equal_secret(h->user, self->user) || !secret)
        return (struct handshake_verdict){.refuse = REASON_AUTH};
    if (!text_equal(h->cluster, self->cluster))
        return (struct handshake_verdict){.refuse = REASON_CLUSTER};
    if (text_equal(h->name, self->name)) return judge_namesake(self, h);
    if (h->target.bytes != 0 && !text_equal(h->target, self->name))
        return (struct handshake_verdict){.refuse = REASON_OTHER_NODE};
    enum hello_reason refuse = judge_twin(known, h);
    if (refuse == REASON_NONE) refuse = judge_history(self, known, h);
    if (refuse != REASON_NONE) return (struct handshake_verdict){.refuse = refuse};
    if (known->id == 0) return (struct handshake_verdict){0};
    struct handshake_verdict verdict = judge_known(known, h);
    /* The refused node gives up its store. If this node has less, that may be the only copy. */
    bool has_less = self->epoch == 0 || self->history.last < h->history.witness.index;
    if (verdict.refuse == REASON_OUTDATED && has_less) verdict.refuse = REASON_NONE;
    return verdict;
}
