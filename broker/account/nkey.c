#include "broker/account/nkey.h"

#include <openssl/evp.h>
#include <string.h>

#include "store/base/base64.h"
#include "store/base/limits.h"

#define RAW_BYTES 35 /* kind, key, checksum */

static_assert(RAW_BYTES * 8 == NKEY_TEXT_BYTES * 5, "whole characters");

/* A key's first byte has its first letter, and three zeros. */
static const char kinds[] = "OAUNCX";
static const char base32[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZ234567";

static uint16_t crc16(const uint8_t *at, size_t bytes)
{
    uint16_t crc = 0;
    for (size_t i = 0; i < bytes; i++) {
        crc = (uint16_t)(crc ^ (at[i] << 8));
        for (int bit = 0; bit < 8; bit++)
            crc = (uint16_t)((crc & 0x8000) != 0 ? (crc << 1) ^ 0x1021 : crc << 1);
    }
    return crc;
}

/* Decodes exactly so many bytes, and checks the checksum in the last two. */
static bool base32_decode(struct text text, uint8_t *raw, size_t raw_bytes)
{
    uint32_t bits = 0, count = 0;
    size_t bytes = 0;
    if (text.bytes != (raw_bytes * 8 + 4) / 5) return false;
    for (size_t i = 0; i < text.bytes; i++) {
        const char *digit = memchr(base32, text.at[i], sizeof base32 - 1);
        if (digit == NULL) return false;
        bits = bits << 5 | (uint32_t)(digit - base32);
        count += 5;
        if (count < 8) continue;
        count -= 8;
        raw[bytes++] = (uint8_t)(bits >> count);
    }
    return crc16(raw, raw_bytes - 2) == (uint16_t)(raw[raw_bytes - 2] | raw[raw_bytes - 1] << 8);
}

bool nkey_decode(struct text text, struct nkey *out)
{
    uint8_t raw[RAW_BYTES];
    *out = (struct nkey){0};
    if (!base32_decode(text, raw, sizeof raw)) return false;
    if ((raw[0] & 7) == 0 && strchr(kinds, text.at[0]) != NULL) out->kind = text.at[0];
    memcpy(out->key, raw + 1, sizeof out->key);
    return out->kind != 0;
}

void nkey_encode(const struct nkey *k, char *out)
{
    uint8_t raw[RAW_BYTES] = {(uint8_t)((k->kind - 'A') << 3)};
    memcpy(raw + 1, k->key, sizeof k->key);
    uint16_t crc = crc16(raw, RAW_BYTES - 2);
    raw[RAW_BYTES - 2] = (uint8_t)crc;
    raw[RAW_BYTES - 1] = (uint8_t)(crc >> 8);
    uint32_t bits = 0, count = 0;
    for (size_t i = 0; i < RAW_BYTES; i++) {
        bits = bits << 8 | raw[i];
        for (count += 8; count >= 5; count -= 5)
            *out++ = base32[bits >> (count - 5) & 31];
    }
    *out = '\0';
}

/* ---- signatures ---- */

bool nkey_verify(const struct nkey *k, struct text message, struct text signature)
{
    uint8_t raw[NKEY_SIGNATURE_BYTES];
    size_t bytes;
    if (!base64_decode(signature, raw, sizeof raw, &bytes) || bytes != sizeof raw) return false;
    EVP_PKEY *key = EVP_PKEY_new_raw_public_key(EVP_PKEY_ED25519, NULL, k->key, sizeof k->key);
    EVP_MD_CTX *ctx = EVP_MD_CTX_new();
    bool good =
        key != NULL && ctx != NULL && EVP_DigestVerifyInit(ctx, NULL, NULL, NULL, key) == 1 &&
        EVP_DigestVerify(ctx, raw, sizeof raw, (const unsigned char *)message.at, message.bytes) ==
            1;
    EVP_MD_CTX_free(ctx);
    EVP_PKEY_free(key);
    return good;
}

bool nkey_sign_raw(const uint8_t *seed, struct text message, struct nkey *k, uint8_t *signature)
{
    size_t key_bytes = sizeof k->key;
    size_t bytes = NKEY_SIGNATURE_BYTES;
    EVP_PKEY *key = EVP_PKEY_new_raw_private_key(EVP_PKEY_ED25519, NULL, seed, key_bytes);
    EVP_MD_CTX *ctx = EVP_MD_CTX_new();
    bool good = key != NULL && ctx != NULL &&
                EVP_PKEY_get_raw_public_key(key, k->key, &key_bytes) == 1 &&
                EVP_DigestSignInit(ctx, NULL, NULL, NULL, key) == 1 &&
                EVP_DigestSign(ctx, signature, &bytes, (const unsigned char *)message.at,
                               message.bytes) == 1;
    EVP_MD_CTX_free(ctx);
    EVP_PKEY_free(key);
    return good;
}

/* A seed has two bytes for its kind: 5 bits for S, 5 for the letter of its key, and 6 zeros. */
bool nkey_sign(struct text seed, struct text message, struct nkey *k, uint8_t *signature)
{
    uint8_t raw[RAW_BYTES + 1] = {0};
    if (!base32_decode(seed, raw, sizeof raw) || memcmp(seed.at, "SU", 2) != 0) return false;
    k->kind = 'U';
    return nkey_sign_raw(raw + 2, message, k, signature);
}
