/* ocis_folders.c - see ocis_folders.h. */
#include "cmd/ocis/ocis_folders.h"

#include <string.h>
#include <unistd.h>

#include "cmd/common/variable.h"

static bool can(struct arena *a, int mode, const char *folder, const char *file)
{
    return folder != NULL && access(arena_print(a, "%s/%s", folder, file), mode) == 0;
}

bool ocis_folders_has_store(struct arena *a, const char *store_dir)
{
    return can(a, W_OK, store_dir, "jetstream/log");
}

/* Returns $HOME/.ocis or $HOME/.opencloud with `below` appended; NULL without $HOME. */
static const char *in_home(struct arena *a, const char *product, const char *below)
{
    const char *home = variable_value("HOME");
    return home == NULL ? NULL : arena_print(a, "%s/.%s%s", home, product, below);
}

/* Returns the product's default config folder if it has a file for this service, else NULL. */
static const char *default_config(struct arena *a, const char *product)
{
    const char *home = in_home(a, product, "/config");
    const char *system = arena_print(a, "/etc/%s", product);
    const char *file = arena_print(a, "%s.yaml", product);
    if (can(a, F_OK, home, file) || can(a, F_OK, home, "nats.yaml")) return home;
    /* For a user with a home, unreadable files in /etc are those of another installation. */
    int mode = home == NULL ? F_OK : R_OK;
    return can(a, mode, system, file) || can(a, mode, system, "nats.yaml") ? system : NULL;
}

static const char *default_data(struct arena *a, const char *product)
{
    const char *home = in_home(a, product, "");
    const char *system = arena_print(a, "/var/lib/%s", product);
    return home == NULL || (!can(a, F_OK, home, ".") && can(a, W_OK, system, ".")) ? system : home;
}

static void find_config(struct arena *a, struct ocis_folders *f)
{
    const char *ocis = variable_value("OCIS_CONFIG_DIR");
    const char *opencloud = variable_value("OC_CONFIG_DIR");
    bool ocis_named = ocis != NULL;
    f->opencloud = f->opencloud || opencloud != NULL;
    if (ocis == NULL) ocis = default_config(a, "ocis");
    if (opencloud == NULL && !ocis_named && (f->opencloud || ocis == NULL))
        opencloud = default_config(a, "opencloud");
    f->opencloud = f->opencloud || opencloud != NULL || can(a, F_OK, ocis, "opencloud.yaml");
    if (ocis != NULL && opencloud != NULL && strcmp(ocis, opencloud) == 0) opencloud = NULL;
    f->config[0] = ocis_named ? opencloud : ocis;
    f->config[1] = ocis_named ? ocis : opencloud;
    f->ocis_config = ocis;
}

/* Defaults depend on what exists and on other settings, and version 0.1.0 ignored
 * OC_BASE_DATA_PATH. A store must be found again when the default changes. */
static const char *base_in_use(struct arena *a, const char *ocis, const char *opencloud)
{
    const char *home = in_home(a, "ocis", "");
    const char *bases[4] = {ocis};
    if (ocis == NULL) bases[0] = home != NULL ? home : "/var/lib/ocis";
    if (ocis == NULL && opencloud == NULL) {
        bases[1] = in_home(a, "opencloud", "");
        bases[2] = "/var/lib/ocis";
        bases[3] = "/var/lib/opencloud";
    }
    for (size_t i = 0; i < ARRAY_COUNT(bases); i++) {
        if (bases[i] != NULL && ocis_folders_has_store(a, arena_print(a, "%s/nats", bases[i])))
            return bases[i];
    }
    return NULL;
}

struct ocis_folders ocis_folders_find(struct arena *a, bool opencloud)
{
    const char *ocis_data = variable_value("OCIS_BASE_DATA_PATH");
    const char *opencloud_data = variable_value("OC_BASE_DATA_PATH");
    struct ocis_folders f = {.opencloud = opencloud || opencloud_data != NULL};
    find_config(a, &f);
    /* OpenCloud's name wins, because the systemd unit sets the other one as its default. */
    f.data = opencloud_data != NULL ? opencloud_data : ocis_data;
    f.data_origin = opencloud_data != NULL ? "OC_BASE_DATA_PATH" : "OCIS_BASE_DATA_PATH";
    if (f.data == NULL) {
        f.data = default_data(a, f.opencloud ? "opencloud" : "ocis");
        f.data_origin = "default";
    }
    f.data_in_use = base_in_use(a, ocis_data, opencloud_data);
    return f;
}
