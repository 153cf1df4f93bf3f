#include "store/state/common/row_access.h"

#include "store/base/err.h"

struct key rows_deadline_key(char letter, uint32_t stream, struct expiry_entry e)
{
    struct key k = row_key_stream(letter, stream);
    key_add(&k, (uint64_t)e.due_ns, 8);
    key_add(&k, e.seq, 8);
    return k;
}

struct expiry_entry rows_deadline_of(struct text key)
{
    return (struct expiry_entry){.due_ns = (int64_t)key_number(key, 5, 8),
                                 .seq = key_number(key, 13, 8)};
}

/* Rows are deleted only inside a flush; until then their keys wait. */
void rows_delete(struct state *s, struct key key)
{
    writer_text16(&s->gone_rows, key_text(&key));
    writer_u16(&s->gone_rows, 0);
}

void rows_delete_range(struct state *s, struct key from, struct key until)
{
    writer_text16(&s->gone_rows, key_text(&from));
    writer_text16(&s->gone_rows, key_text(&until));
}

/* The store's caches make way for the memory that is charged. A flush brings the figure up to date,
 * since it visits every object that has changed. */
void rows_charge(struct state *s, uint64_t *charged, uint64_t bytes)
{
    store_charge(s->store, (int64_t)(bytes - *charged));
    *charged = bytes;
}

void rows_charge_stream(struct stream *s)
{
    struct stream_apply *apply = s->apply;
    rows_charge(s->state, &apply->charged,
                (apply->ttl.resident.max + apply->schedules.max) * sizeof(struct expiry_entry));
}

static void drop_all(struct stream *s, char letter)
{
    rows_delete_range(s->state, row_key_stream(letter, s->id), row_key_stream(letter, s->id + 1));
}

/* A deleted range slows reads down until it is compacted, so only ranges that may have rows are. */
void rows_drop_stream(struct stream *s)
{
    struct stream_apply *apply = s->apply;
    const struct dedup_index *index = &apply->dedup.index;
    const struct expiry *ttls = &apply->ttl.resident;
    rows_delete(s->state, row_key_stream('s', s->id));
    rows_charge(s->state, &apply->charged, 0);
    if (apply->bulk.saved) rows_delete(s->state, row_key_stream('b', s->id));
    if (apply->times_saved) rows_delete(s->state, row_key_stream('w', s->id));
    if (apply->markers.from != 0) rows_delete(s->state, row_key_stream('k', s->id));
    if (apply->dedup.tail != 0) drop_all(s, 'd');
    if (index->count != 0 || index->dropped) {
        drop_all(s, 'i');
        rows_delete(s->state, row_key_stream('j', s->id));
    }
    if (apply->ttl.paged || ttls->count + ttls->gone_count != 0) drop_all(s, 'x');
    if (apply->schedules.count + apply->schedules.gone_count != 0) drop_all(s, 't');
}

void rows_check_read(int rc)
{
    if (rc == 0 || rc == E_NOTFOUND) return;
    FATAL(err_exit(rc),
          "Cannot read the JetStream state from the store: %s. Check the disk and start the node "
          "again; a cluster member replaces a corrupt store with a peer's checkpoint",
          err_text(rc));
}

void rows_corrupt(char letter)
{
    FATAL(
        EXIT_CORRUPT,
        "A row of kind '%c' of the JetStream state is missing or corrupt. Start the node again; a "
        "cluster member fetches a checkpoint from a peer, and a single node needs a backup",
        letter);
}

bool rows_read(struct store *store, const struct key *key, struct reader *out)
{
    struct text value;
    int rc = row_cache_get(store, row_key_query(key), &value);
    rows_check_read(rc);
    if (rc != 0) return false;
    *out = reader_of(value.at, value.bytes);
    if (reader_u8(out) != ROW_FORMAT) rows_corrupt((char)key->at[0]);
    return true;
}
