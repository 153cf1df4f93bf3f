/* import_sources.c - see import_sources.h. A server reports only a source's lag, which is stale
 * unless the source has heard from its origin since the origin's last message. */
#include "cmd/tool/import/import_sources.h"

#include "store/state/config/fields.h"
#include "store/state/config/stream_rules.h"

struct source_report {
    struct text name, external, error;
    uint64_t lag;
    int64_t active;
};
struct copy_report {
    struct js_answer_error *error;
    struct json_in_list sources;
    int64_t ts;
};
static const struct json_in_field source_rows[] = {
    JSON_IN(source_report, name, TEXT),  JSON_IN(source_report, external, RAW),
    JSON_IN(source_report, error, RAW),  JSON_IN(source_report, lag, U64),
    JSON_IN(source_report, active, I64),
};
static const struct json_in_table source_table = JSON_IN_TABLE(source_report, source_rows);
static const struct json_in_field copy_rows[] = {
    JSON_IN(copy_report, error, OBJECT, .table = &js_answer_error_table),
    JSON_IN(copy_report, sources, OBJECTS, .table = &source_table),
    JSON_IN(copy_report, ts, TIME),
};
static const struct json_in_table copy_table = JSON_IN_TABLE(copy_report, copy_rows);

static bool has_all(const struct copy_report *report, const struct import_info *origin)
{
    const struct source_report *sources = report->sources.at;
    size_t found = 0;
    for (const struct source_report *s = sources; s < sources + report->sources.count; s++) {
        if (s->external.bytes != 0 || !text_equal(s->name, origin->name)) continue;
        if (s->error.bytes != 0 || s->lag != 0 || s->active < 0 || s->active > report->ts ||
            report->ts - s->active < origin->state->last_ts)
            return false;
        found++;
    }
    return found != 0;
}

int import_sources_positions(struct import_server *from,
                             struct arena *a,
                             const struct import_info *stream,
                             struct writer *pairs)
{
    struct stream_config config;
    struct copy_report report = {0};
    if (stream_config_read(stream->config, &config) != 0) return 0; /* The restore refuses it. */
    const struct import_request request = {
        .subject = arena_print(a, "$JS.API.STREAM.INFO.%s", stream->name.at),
        .body = "",
        .table = &copy_table};
    int rc = config.source_count == 0 ? 0 : import_server_ask(from, a, &request, &report);
    for (size_t i = 0; rc == 0 && i < config.source_count && report.sources.count != 0; i++) {
        const struct stream_source *source = &config.sources[i];
        struct import_info origin = {0};
        if (source->external_count != 0 || !fields_name_valid(source->name)) continue;
        /* Without the origin, or the right to see it, the headers must do. */
        if (import_info_stream(from, a, arena_string(a, source->name), false, &origin) != 0) {
            from->client.error[0] = '\0';
        } else if (origin.state->last_seq != 0 && has_all(&report, &origin)) {
            writer_u64(pairs, stream_rules_identity(source));
            writer_u64(pairs, origin.state->last_seq);
        }
    }
    stream_config_free(&config);
    return rc;
}
