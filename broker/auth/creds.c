#include "broker/auth/creds.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "broker/account/nkey.h"
#include "store/base/base64.h"
#include "store/base/file.h"
#include "store/base/units.h"

#define FILE_BYTES_MAX KIB(256)

/* Returns the first line that starts so. A JWT starts with "eyJ" and a user's seed with "SU". */
static struct text line_starting(const char *text, const char *start)
{
    while (*text != '\0') {
        text += strspn(text, " \t\r\n");
        if (strncmp(text, start, strlen(start)) == 0)
            return (struct text){.at = text, .bytes = strcspn(text, " \t\r\n")};
        text += strcspn(text, "\n");
    }
    return (struct text){0};
}

const char *creds_sign(const char *text, bool with_jwt, struct text nonce, struct json_out *j)
{
    struct text jwt = line_starting(text, "eyJ");
    struct nkey key;
    uint8_t signature[NKEY_SIGNATURE_BYTES];
    char encoded[2 * NKEY_SIGNATURE_BYTES];
    if (nonce.bytes == 0) return "the server accepts neither nkeys nor JWTs";
    if (nonce.at[0] == '{') return "the server asks to sign a document, not a nonce";
    if (with_jwt && jwt.bytes == 0) return "it holds no JWT";
    if (!nkey_sign(line_starting(text, "SU"), nonce, &key, signature))
        return "it holds no valid seed of a user";
    base64_encode_url(signature, sizeof signature, encoded);
    json_out_string(j, "sig", encoded);
    nkey_encode(&key, encoded);
    json_out_text(j, with_jwt ? "jwt" : "nkey", with_jwt ? jwt : text_of(encoded));
    return NULL;
}

const char *creds_sign_file(const char *path, bool with_jwt, struct text nonce, struct json_out *j)
{
    char *text = check_alloc(FILE_BYTES_MAX + 1);
    bool readable = file_read_external(path, text, FILE_BYTES_MAX) >= 0;
    const char *why = readable ? creds_sign(text, with_jwt, nonce, j) : strerror(errno);
    explicit_bzero(text, FILE_BYTES_MAX);
    free(text);
    return why;
}
