/* claims_table.h - every claim of a NATS JWT, and what Gannet does with it: the claim is enforced,
 * or has no effect and is named in the log, or makes the JWT invalid here. The manual's page of
 * config keys is generated from the rows. Thread: any. */
#pragma once

#include <stdbool.h>

#include "store/base/slice.h"

#define CLAIMS_TABLE_ROWS_MAX 128

struct jwt;

/* The claims without effect that a JWT sets, or that have been reported. */
struct claims_unused {
    bool rows[CLAIMS_TABLE_ROWS_MAX];
    char unknown[64]; /* The first claim that has no row; "": none. */
};

/* Fills j->unused. kind: "operator", "account", "user" or "activation". Returns NULL, or why the
 * JWT is refused. */
const char *claims_table_check(struct jwt *j, const char *kind);
/* Calls `report` with a log line for each unused claim of j that is not in *reported, and adds it.
 * label: the claim only describes the JWT, so the line is no warning. */
void claims_table_report(const struct jwt *j,
                         struct claims_unused *reported,
                         void (*report)(void *ctx, const char *line, bool label),
                         void *ctx);
