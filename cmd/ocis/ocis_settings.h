/* ocis_settings.h - the settings of the nats service of ocis and OpenCloud, read from their
 * environment variables and YAML files. Thread: the program's, before the loop. */
#pragma once

#include <stdbool.h>

#include "store/base/arena.h"
#include "store/base/check.h"

#define OCIS_WARNINGS_MAX 24

enum ocis_value {
    OCIS_HOST,
    OCIS_PORT,
    OCIS_CLUSTER_ID,
    OCIS_STORE_DIR,
    OCIS_TLS_CERT,
    OCIS_TLS_KEY,
    OCIS_TLS_SKIP_VERIFY,
    OCIS_ENABLE_TLS,
    OCIS_AUTH_USER,
    OCIS_AUTH_PASSWORD,
    OCIS_LOG_LEVEL,
    OCIS_LOG_PRETTY,
    OCIS_LOG_COLOR,
    OCIS_LOG_FILE,
    OCIS_DEBUG_ADDR,
    OCIS_DEBUG_TOKEN,
    OCIS_MONITORING,
    OCIS_MONITORING_HOST,
    OCIS_MONITORING_PORT,
    OCIS_MONITORING_TLS,
    OCIS_PROFILE,
    OCIS_POLICIES,
    OCIS_SERVER_NAME,
    OCIS_CLUSTER_LISTEN,
    OCIS_CLUSTER_ROUTES,
    OCIS_CLUSTER_EXPECTED,
    OCIS_CLUSTER_REMOTE,
    OCIS_CLUSTER_ADVERTISE,
    OCIS_CLUSTER_USER,
    OCIS_CLUSTER_PASSWORD,
    OCIS_CLUSTER_TLS_CERT,
    OCIS_CLUSTER_TLS_KEY,
    OCIS_CLUSTER_TLS_CA,
    OCIS_CLUSTER_VOTER_WAIT,
    OCIS_READ_LEASES,
    OCIS_SAFE_MODE,
    OCIS_DEFERRED_SYNC,
    OCIS_ALLOW_NON_TLS,
    OCIS_MEMORY_BUDGET,
    OCIS_MAX_PAYLOAD,
    OCIS_ADMIN_PASSWORD,
    OCIS_FRONT_LISTEN,
    OCIS_HUB,
    OCIS_HUB_USER, /* From here to OCIS_HUB_TLS_KEY, they need OCIS_HUB. */
    OCIS_HUB_PASSWORD,
    OCIS_HUB_CREDS,
    OCIS_HUB_TOKEN_FILE,
    OCIS_HUB_TLS_CA,
    OCIS_HUB_TLS_CERT,
    OCIS_HUB_TLS_KEY,
    OCIS_STORE_KEY,
    OCIS_STORE_KEY_FILE,
    OCIS_STORE_PREV_KEY,
    OCIS_STORE_PREV_KEY_FILE,
    OCIS_VALUES
};

enum ocis_type { OCIS_TEXT, OCIS_SECRET, OCIS_BOOL, OCIS_DATA_PATH };

struct ocis_row {
    const char *variables; /* Separated by blanks; the last one that is set wins. */
    const char *yaml;
    enum ocis_type type;
    const char *initial; /* For OCIS_DATA_PATH: below the data folder. */
    const char *conf;    /* The config key that takes the value; NULL: ocis.c uses it. */
};
extern const struct ocis_row ocis_settings_rows[OCIS_VALUES];

struct ocis_setting {
    const char *text;    /* Never NULL. A boolean is "true" or "false". */
    const char *origin;  /* A variable, file:line, or "default". */
    const char *written; /* A YAML value before its variables were replaced; or NULL. */
    bool given;          /* Not a default. */
    bool by_opencloud;   /* Given in a file that only OpenCloud has. */
    const char *missing; /* A variable that the YAML value names and that is not set; or NULL. */
};

struct ocis {
    struct ocis_setting values[OCIS_VALUES];
    const char *warnings[OCIS_WARNINGS_MAX];
    size_t warning_count;
    struct arena arena; /* Holds all texts. */
    char error[1024];
};

/* Reads, the stronger last: defaults, ocis.yaml or opencloud.yaml, nats.yaml, the environment.
 * Writes no file. On an error o->error has place and cause. The texts live until the program ends.
 */
NODISCARD int ocis_settings_read(struct ocis *o);
/* Tells whether the environment has a variable that only this profile reads. */
bool ocis_settings_in_environment(void);
/* Returns true if the variable is a setting of the service, or one of the YAML values names it. */
bool ocis_settings_reads(const struct ocis *o, struct text variable);
bool ocis_settings_on(const struct ocis *o, enum ocis_value value);
bool ocis_settings_clustered(const struct ocis *o);
