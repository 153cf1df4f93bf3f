#include "broker/auth/issuers/key_source.h"

#include <errno.h>

#include "store/base/file.h"

struct fetch {
    const struct issuer_options *o;
    const struct https_get_patience *patience;
    struct arena *arena;
    const char *why; /* NULL until something fails. */
};

struct text key_source_token(const char *path, struct arena *a)
{
    char *bytes = arena_alloc(a, JWS_BYTES_MAX + 1);
    ptrdiff_t got = file_read_external(path, bytes, JWS_BYTES_MAX);
    struct text all = {.at = bytes, .bytes = got < 0 ? 0 : (size_t)got};
    return arena_text(a, text_trim(all, " \t\r\n"));
}

/* Returns the body of the answer, or sets f->why. */
static struct text download(struct fetch *f, const char *url)
{
    struct https_get_request request = {.url = url,
                                        .ca_file = f->o->ca_file,
                                        .body_bytes_max = JWS_KEY_SET_BYTES_MAX,
                                        .patience = f->patience};
    struct text body = TEXT("");
    if (f->o->token_file != NULL) {
        struct text token = key_source_token(f->o->token_file, f->arena);
        if (token.bytes == 0 || strpbrk(token.at, "\r\n") != NULL) {
            f->why = arena_print(f->arena, "%s holds no token", f->o->token_file);
            return body;
        }
        request.bearer = token.at;
    }
    f->why = https_get(&request, f->arena, &body);
    return body;
}

/* Returns the address of the keys, or sets f->why. */
static const char *discover(struct fetch *f)
{
    struct text issuer = text_of(f->o->issuer), base = text_trim(issuer, "/");
    const char *url =
        arena_print(f->arena, "%.*s/.well-known/openid-configuration", (int)base.bytes, base.at);
    struct text json = download(f, url);
    json_t *document = json_loadb(json.at, json.bytes, 0, NULL);
    if (f->why == NULL && !text_equal(jws_string(document, "issuer"), issuer))
        f->why = arena_print(f->arena, "%s does not describe this issuer", url);
    url = arena_string(f->arena, jws_string(document, "jwks_uri"));
    json_decref(document);
    return url;
}

static struct text read_file(struct fetch *f)
{
    char *at = arena_alloc(f->arena, JWS_KEY_SET_BYTES_MAX);
    ptrdiff_t got = file_read_external(f->o->keys_file, at, JWS_KEY_SET_BYTES_MAX);
    if (got < 0) f->why = arena_print(f->arena, "%s: %s", f->o->keys_file, strerror(errno));
    return text_skip_byte_order_mark((struct text){.at = at, .bytes = got < 0 ? 0 : (size_t)got});
}

struct jws_keys *key_source_read(const struct issuer_options *o,
                                 const struct https_get_patience *patience,
                                 struct arena *a,
                                 struct text *json,
                                 const char **why)
{
    struct fetch f = {.o = o, .patience = patience, .arena = a};
    if (o->keys_file != NULL) {
        *json = read_file(&f);
    } else {
        const char *url = o->keys_url != NULL ? o->keys_url : discover(&f);
        if (f.why == NULL) *json = download(&f, url);
    }
    struct jws_keys *keys = f.why != NULL ? NULL : jws_keys_new(*json);
    *why = f.why;
    if (keys != NULL || f.why != NULL) return keys;
    json_error_t error;
    json_t *root = json_loadb(json->at, json->bytes, 0, &error);
    *why = root != NULL
               ? "it is no JWK set, {\"keys\":[...]}"
               : arena_print(a, "it is no JWK set, {\"keys\":[...]}: line %d has no valid JSON",
                             error.line);
    json_decref(root);
    return NULL;
}
