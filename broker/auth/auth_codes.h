/* auth_codes.h - log codes of logins; see store/base/logger_codes.h. */
#pragma once

#include "store/base/logger_codes.h"

/* clang-format off */
LOGGER_CODE(ISSUER_KEYS, "ISSUER-KEYS-UNAVAILABLE",
    "The keys of a token issuer could not be read. Tokens with a known key are still accepted, and the node tries again every ten seconds.",
    "Check that the node reaches the issuer, and the issuer's `keys_file`, `keys_url`, `ca_file` and `token_file`.");
LOGGER_CODE(ACCOUNT_JWT, "ACCOUNT-JWT-REFUSED",
    "The resolver has an account JWT that this node cannot use, so the account's users cannot log in here.",
    "Give all nodes the same operator, or push a JWT that a trusted key has signed.");
LOGGER_CODE(LEAF_EXPOSED, "LEAF-EXPOSED",
    "The port for leaf nodes and fronts is less protected than the client port. A link can do all that a client can.",
    "Give `leafnodes` the `tls` block of the client port, or users of its own in `leafnodes.authorization`.");
/* clang-format on */
