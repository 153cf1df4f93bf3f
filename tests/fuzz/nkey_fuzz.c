/* nkey_fuzz.c - public keys and base64 as text: what decodes is encoded and must come out alike. */
#include <stdlib.h>
#include <string.h>

#include "broker/account/nkey.h"
#include "store/base/base64.h"
#include "store/base/check.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t bytes);

static void fuzz_key(struct text t)
{
    struct nkey k;
    char out[NKEY_TEXT_BYTES + 1];
    if (!nkey_decode(t, &k)) return;
    nkey_encode(&k, out);
    CHECK(text_equal(t, text_of(out)));
    CHECK(!nkey_verify(&k, t, t));
}

/* Whatever the alphabet and the padding were, the bytes come back from our own writing. */
static void fuzz_base64(struct text t)
{
    size_t got, again;
    uint8_t *raw = malloc(t.bytes + 1), *back = malloc(t.bytes + 1);
    char *out = malloc(t.bytes * 2 + 8);
    if (base64_decode(t, raw, t.bytes, &got)) {
        CHECK(got <= t.bytes / 4 * 3 + 2);
        base64_encode_url(raw, got, out);
        CHECK(base64_decode(text_of(out), back, t.bytes + 1, &again));
        CHECK_EQ(again, got);
        CHECK(memcmp(raw, back, got) == 0);
    }
    (void)base64_decode(t, raw, t.bytes / 2, &got);
    CHECK(got <= t.bytes / 2);
    free(raw);
    free(back);
    free(out);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t bytes)
{
    struct text t = {.at = (const char *)data, .bytes = bytes};
    fuzz_key(t);
    fuzz_base64(t);
    return 0;
}
