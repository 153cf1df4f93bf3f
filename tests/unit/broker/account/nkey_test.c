#include "tests/unit/broker/fake.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

#include "broker/account/nkey.h"
#include "store/base/base64.h"

static struct text hex(const char *digits, uint8_t *room)
{
    size_t bytes = strlen(digits) / 2;
    for (size_t i = 0; i < bytes; i++) {
        const char pair[] = {digits[2 * i], digits[2 * i + 1], '\0'};
        room[i] = (uint8_t)strtoul(pair, NULL, 16);
    }
    return (struct text){.at = (const char *)room, .bytes = bytes};
}

static void a_public_key_is_read_and_written_back(void **state)
{
    (void)state;
    static const struct {
        const char *text;
        char kind;
    } cases[] = {
        {"UDXU4RCSJNZOIQHZNWXHXORDPRTGNJAHAHFRGZNEEJCPQTT2M7NLCNF4", 'U'},
        {"UDFNOIRYVF5OGB5TRHPSZXHOCXDWZFHHJBQXJ5HWR2AQTLYLL3HNPAUQ", 0},
        {"UDXU4RCSJNZOIQHZNWXHXORDPRTGNJAHAHFRGZNEEJCPQTT2M7NLCNF5", 0},
        {"udxu4rcsjnzoiqhznwxhxordprtgnjahahfrgzneejcpqtt2m7nlcnf4", 0},
        {"UDXU4RCSJNZOIQHZNWXHXORDPRTGNJAHAHFRGZNEEJCPQTT2M7NLCNF", 0},
        {"SUACSSL3UAHUDXKFSNVUZRF5UHPMWZ6BFDTJ7M6USDXIEDNPPQYYYCU3VY", 0},
        {"", 0},
    };
    for (size_t i = 0; i < ARRAY_COUNT(cases); i++) {
        struct nkey k;
        char out[NKEY_TEXT_BYTES + 1];
        bool good = nkey_decode(text_of(cases[i].text), &k);
        if (good != (cases[i].kind != 0)) fail_msg("'%s' gave %d", cases[i].text, good);
        if (!good) continue;
        assert_int_equal(k.kind, cases[i].kind);
        nkey_encode(&k, out);
        assert_string_equal(out, cases[i].text);
    }
}

static void every_flipped_character_is_noticed(void **state)
{
    (void)state;
    char text[] = "UDXU4RCSJNZOIQHZNWXHXORDPRTGNJAHAHFRGZNEEJCPQTT2M7NLCNF4";
    struct nkey k;
    for (size_t i = 0; i < NKEY_TEXT_BYTES; i++) {
        char old = text[i];
        text[i] = old == 'A' ? 'B' : 'A';
        assert_false(nkey_decode(text_of(text), &k));
        text[i] = old;
    }
    assert_true(nkey_decode(text_of(text), &k));
}

/* RFC 8032, section 7.1. */
static void signatures_are_those_of_the_rfc(void **state)
{
    (void)state;
    static const struct {
        const char *key, *message, *signature;
    } cases[] = {
        {"d75a980182b10ab7d54bfed3c964073a0ee172f3daa62325af021a68f707511a", "",
         "e5564300c360ac729086e2cc806e828a84877f1eb8e5d974d873e06522490155"
         "5fb8821590a33bacc61e39701cf9b46bd25bf5f0595bbe24655141438e7a100b"},
        {"3d4017c3e843895a92b70aa74d1b7ebc9c982ccf2ec4968cc0cd55f12af4660c", "72",
         "92a009a9f0d4cab8720e820b5f642540a2b27b5416503f8fb3762223ebdb69da"
         "085ac1e43e15996e458f3613d0f11d8c387b2eaeb4302aeeb00d291612bb0c00"},
    };
    for (size_t i = 0; i < ARRAY_COUNT(cases); i++) {
        struct nkey k = {.kind = 'U'};
        uint8_t key[32], message[64], raw[NKEY_SIGNATURE_BYTES];
        char signature[100];
        (void)hex(cases[i].key, key);
        (void)hex(cases[i].signature, raw);
        memcpy(k.key, key, sizeof key);
        struct text m = hex(cases[i].message, message);
        base64_encode_url(raw, sizeof raw, signature);
        assert_true(nkey_verify(&k, m, text_of(signature)));
        assert_false(nkey_verify(&k, TEXT("other"), text_of(signature)));
        signature[3] = signature[3] == 'A' ? 'B' : 'A';
        assert_false(nkey_verify(&k, m, text_of(signature)));
    }
}

static void base64_takes_both_alphabets_and_any_padding(void **state)
{
    (void)state;
    static const struct {
        const char *text;
        size_t bytes, room;
        bool good;
    } cases[] = {
        {"", 0, 4, true},      {"Zg", 1, 4, true},     {"Zg==", 1, 4, true},
        {"Zm8=", 2, 4, true},  {"Zm9v", 3, 4, true},   {"-_+/", 3, 4, true},
        {"Z", 0, 4, false},    {"Zm9v!", 0, 8, false}, {"Zm9vZg", 4, 3, false},
        {"Z=g=", 0, 4, false},
    };
    for (size_t i = 0; i < ARRAY_COUNT(cases); i++) {
        uint8_t out[8];
        size_t bytes;
        bool good = base64_decode(text_of(cases[i].text), out, cases[i].room, &bytes);
        if (good != cases[i].good) fail_msg("'%s' gave %d", cases[i].text, good);
        if (good) assert_int_equal(bytes, cases[i].bytes);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_public_key_is_read_and_written_back),
        cmocka_unit_test(every_flipped_character_is_noticed),
        cmocka_unit_test(signatures_are_those_of_the_rfc),
        cmocka_unit_test(base64_takes_both_alphabets_and_any_padding),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
