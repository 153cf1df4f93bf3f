/* callout.h - authorization callout: a service in an account decides about a login.
 * Source: NATS ADR-26. Thread: loop. */
#pragma once

#include "broker/auth/auth.h"
#include "broker/auth/callout_subjects.h"

struct callout;

/* Asks the service in that account. Returns AUTH_PENDING or AUTH_DENIED. */
enum auth_verdict callout_start(struct auth *a, struct auth_request *r, struct account *account);
/* Accepts NULL. No login may be waiting. */
void callout_free(struct callout *c);
