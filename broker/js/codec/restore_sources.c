#include "broker/js/codec/restore_sources.h"

#include "store/base/codec/header.h"
#include "store/base/text.h"
#include "store/state/stream/backup.h"

/* NULL: no source, or it isn't clear which. Twins differ by their filter. */
static struct stream_source *
source_named(const struct stream_config *c, struct text name, struct text filter)
{
    struct stream_source *found = NULL;
    size_t count = 0;
    for (size_t i = 0; i < c->source_count; i++) {
        struct stream_source *s = &c->sources[i];
        struct text own = s->transform_count != 0 ? s->transforms[0].src : s->filter_subject;
        if (!text_equal(s->name, name)) continue;
        if (text_equal(own.bytes == 0 ? TEXT(">") : own, filter)) return s;
        found = s;
        count++;
    }
    return count == 1 ? found : NULL;
}

/* `Nats-Stream-Source: ORDERS 7 filter destination subject`; behind the name may stand a colon and
 * whose stream it is. */
static void note_source(struct stream_config *config, struct text header)
{
    struct text line = header_find(header, "Nats-Stream-Source");
    uint64_t seq = 0;
    if (line.bytes == 0) return;
    struct text whose = text_cut(&line, ' '), name = text_cut(&whose, ':');
    struct text number = text_cut(&line, ' ');
    if (number.bytes > 18 || !text_to_u64(number, &seq) || seq == 0) return;
    struct stream_source *s = source_named(config, name, text_cut(&line, ' '));
    if (s == NULL || s->consumer.bytes != 0) return; /* its consumer keeps the place */
    s->opt_start_seq = seq + 1;
    s->opt_start_time_ns = INT64_MIN;
}

void restore_sources_note(struct stream_config *config, struct text records)
{
    size_t bytes = 0;
    uint8_t kind = 0;
    if (config->source_count == 0) return;
    while (backup_record(records, &bytes, &kind) == 0 && bytes != 0) {
        struct store_msg m;
        struct reader r = reader_of(records.at + BACKUP_RECORD_BYTES, bytes - BACKUP_RECORD_BYTES);
        if (kind == BACKUP_MESSAGE && backup_get_message(r, &m) && m.header.bytes != 0)
            note_source(config, m.header);
        records = (struct text){records.at + bytes, records.bytes - bytes};
    }
}
