#include "broker/js/stream/key_owner.h"

#include "broker/core/sender.h"
#include "store/base/codec/header.h"

#define MACHINE_BYTES_MAX 100
#define NUMBER_BYTES_MAX 20

bool key_owner_applies(const struct stream *s)
{
    const struct stream_config *c = &s->config;
    return c->owned_keys && c->mirror_count == 0 && !c->sealed &&
           state_level(s->state) >= LEVEL_LOSS;
}

uint64_t key_owner_process(const struct engine *e)
{
    return map_hash(e->boots, text_of(e->o.server_id)) | 1;
}

bool key_owner_fits(const struct js_stream *js, size_t header_bytes, size_t body_bytes)
{
    int64_t most = js->stream->config.max_msg_size;
    size_t bytes = header_bytes + body_bytes;
    return header_bytes <= LIMIT_HEADER_BYTES && bytes <= js->engine->o.max_payload &&
           (most <= 0 || bytes <= (uint64_t)most);
}

/* Before level 7, the loss of a writer makes only its own account look for its keys. */
static bool find_owner(const struct js_stream *js, const struct message *m, struct key_owner *out)
{
    const struct front_request *r = m->request;
    if (m->from == NULL) return false;
    if (m->imported && state_level(js->stream->state) < LEVEL_WITHDRAWALS) return false;
    if (r != NULL) {
        if (r->channel == 0) return false;
        *out = (struct key_owner){r->epoch->holder, r->channel ^ r->epoch->salt,
                                  text_of(r->epoch->name)};
    } else if (m->from->kind == SENDER_CLIENT) {
        const struct engine *e = js->engine;
        *out = (struct key_owner){key_owner_process(e), m->from->id, text_of(e->o.server_name)};
    } else {
        return false;
    }
    m->from->owns_keys = true;
    return out->process != 0 && out->client != 0;
}

static void put_owner(struct writer *w, const struct key_owner *owner)
{
    char value[2 * NUMBER_BYTES_MAX + 2 + MACHINE_BYTES_MAX];
    size_t bytes = text_put_u64(value, owner->process);
    value[bytes++] = '.';
    bytes += text_put_u64(value + bytes, owner->client);
    value[bytes++] = ' ';
    for (size_t i = 0; i < owner->machine.bytes && i < MACHINE_BYTES_MAX; i++) {
        char c = owner->machine.at[i];
        value[bytes++] = (char)(c > ' ' && c <= '~' ? c : '_');
    }
    header_put_line(w, KEY_OWNER_HEADER, (struct text){value, bytes});
}

bool key_owner_is_header(struct text name)
{
    return text_has_word(TEXT(KEY_OWNER_HEADER " " KEY_OWNER_WITHDRAWN " " KEY_OWNER_VALUE
                                               " " KEY_OWNER_WRITTEN " " KEY_OWNER_KEPT),
                         name);
}

struct text key_owner_stamp(const struct js_stream *js,
                            const struct message *m,
                            struct text header,
                            struct writer *scratch)
{
    struct writer w;
    struct key_owner owner;
    struct header_field field;
    writer_init(&w, header.bytes + 200);
    writer_put(&w, "NATS/1.0\r\n", 10);
    for (struct text rest = header_fields(header); header_next(&rest, &field);) {
        if (!key_owner_is_header(field.name)) writer_put(&w, field.line.at, field.line.bytes);
    }
    size_t without_owner = w.bytes;
    bool deletes = header_find(header, "KV-Operation").bytes != 0;
    if (!deletes && find_owner(js, m, &owner)) put_owner(&w, &owner);
    /* The owner's line must not make a put fail. */
    if (!key_owner_fits(js, w.bytes + 2, m->body.bytes)) w.bytes = without_owner;
    writer_put(&w, "\r\n", 2);
    writer_free(scratch);
    *scratch = w;
    return w.bytes == HEADER_EMPTY_BYTES ? (struct text){0} : writer_all(scratch);
}

bool key_owner_read(struct text header, struct key_owner *out)
{
    struct text rest = header_find(header, KEY_OWNER_HEADER);
    if (rest.bytes == 0 || !text_to_u64(text_cut(&rest, '.'), &out->process) || rest.at == NULL)
        return false;
    bool valid = text_to_u64(text_cut(&rest, ' '), &out->client);
    out->machine = rest;
    return valid;
}

bool key_owner_is_marker(const struct store_msg *m)
{
    return m->body.bytes == 0 || header_find(m->header, KEY_OWNER_WITHDRAWN).bytes != 0;
}
