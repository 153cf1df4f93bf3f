#include "broker/js/common/asset_memory.h"

#include "broker/account/subject.h"
#include "broker/js/common/asset_memory_codes.h"
#include "store/base/logger.h"

#define BUDGET_BYTES_MIN MIB(128)
#define SHARE 3 /* An account may hold so many times the free part of the budget. */
#define LOG_NS (60 * NS_PER_S)

/* These are rounded from the growth of a node's resident memory. */
#define STREAM_BYTES 3200
#define CONSUMER_BYTES 2700
#define CONFIG_COPIES 3 /* Of its JSON: decoded, as the store's row, and in the store's cache. */
#define TOKEN_BYTES 300 /* A token of a stream's subject is a node in the router's trie. */
#define SOURCE_BYTES 512
#define FILTER_BYTES 224 /* Also of a transform. */
#define ELEMENT_BYTES 48 /* Of any other list in a config. */

struct asset_memory {
    uint64_t budget_bytes, bytes;
    struct mono logged; /* The time of the last warning; 0: none. */
};

void asset_memory_init(struct engine *e)
{
    uint64_t bytes = 2 * store_stats(state_store(e->o.state)).budget_bytes;
    e->assets = arena_alloc(&e->parts, sizeof *e->assets);
    e->assets->budget_bytes = bytes > BUDGET_BYTES_MIN ? bytes : BUDGET_BYTES_MIN;
}

uint64_t asset_memory_budget(const struct engine *e)
{
    return e->assets->budget_bytes;
}

/* Frees `j`. */
static uint64_t config_bytes(struct json_out *j)
{
    uint64_t bytes = CONFIG_COPIES * json_out_all(j).bytes;
    json_out_free(j);
    return bytes;
}

uint64_t asset_memory_of_stream(const struct stream_config *config)
{
    struct json_out j;
    json_out_new(&j);
    stream_config_encode(config, &j, NULL);
    uint64_t bytes = STREAM_BYTES + config_bytes(&j);
    for (size_t i = 0; i < config->subject_count; i++)
        bytes += TOKEN_BYTES * (1 + subject_token_count(config->subjects[i]));
    for (size_t i = 0; i < config->mirror_count + config->source_count; i++) {
        const struct stream_source *source =
            i < config->source_count ? &config->sources[i] : config->mirror;
        bytes += SOURCE_BYTES + FILTER_BYTES * source->transform_count;
    }
    return bytes;
}

uint64_t asset_memory_of_consumer(const struct consumer_config *config)
{
    struct json_out j;
    json_out_new(&j);
    consumer_config_encode(config, &j, NULL);
    return CONSUMER_BYTES + config_bytes(&j) + FILTER_BYTES * config->filter_count +
           ELEMENT_BYTES * (config->backoff_count + config->priority_group_count);
}

void asset_memory_count(struct engine *e, struct js_account *ja, uint64_t *counted, uint64_t bytes)
{
    if (!e->started || bytes == *counted) return; /* A stopped engine may have freed the account. */
    CHECK(ja->asset_bytes >= *counted && e->assets->bytes >= ja->asset_bytes);
    ja->asset_bytes = ja->asset_bytes - *counted + bytes;
    e->assets->bytes = e->assets->bytes - *counted + bytes;
    *counted = bytes;
}

static void log_refusal(const struct js_account *ja, uint64_t growth)
{
    struct asset_memory *all = ja->engine->assets;
    struct mono now = env_mono(ja->engine->o.env);
    if (all->logged.ns != 0 && now.ns - all->logged.ns < LOG_NS) return;
    all->logged = now;
    LOG_CODE(WRN, LOG_ASSET_MEMORY,
             "Refused a stream or consumer of account %s: it needs %llu bytes of memory, and the "
             "account has %llu of the %llu bytes for streams and consumers. Delete some, or raise "
             "jetstream.memory_budget",
             ja->account->name, (unsigned long long)growth, (unsigned long long)ja->asset_bytes,
             (unsigned long long)all->budget_bytes);
}

bool asset_memory_reserve(struct js_account *ja,
                          uint64_t *reserved,
                          uint64_t before,
                          uint64_t after)
{
    const struct asset_memory *all = ja->engine->assets;
    asset_memory_count(ja->engine, ja, reserved, 0);
    if (after <= before) return true;
    uint64_t growth = after - before;
    uint64_t used = all->bytes + growth;
    if (used > all->budget_bytes || ja->asset_bytes + growth > SHARE * (all->budget_bytes - used)) {
        log_refusal(ja, growth);
        return false;
    }
    asset_memory_count(ja->engine, ja, reserved, growth);
    return true;
}
