/* version.h - the versions that this program reports. */
#pragma once

#define VERSION_GANNET "0.4.0"

/* Clients switch features on by this version, so it is the newest nats-server whose features
 * Gannet has. Newer features are refused with the protocol's own errors. */
#define VERSION_NATS "2.14.0"

/* Returns the abbreviated commit of this build, followed by "-dirty" if the checkout had changes,
 * or "unknown" for a build without git. */
const char *version_commit(void);
