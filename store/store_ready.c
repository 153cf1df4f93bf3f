/* store_ready.c - lets apply wait for the disk without blocking the loop. Each function runs the
 * look-ups of the real operation with a patient cursor, which starts the reads that are missing.
 * Thread: loop. Source: store.md 4, rule 8. */
#include "store/base/err.h"
#include "store/subjects/store_scan.h"

/* After this many waits without progress, the cache is too small for the command or a read fails.
 * Apply then reads on the loop. */
#define ROUNDS_MAX 16

struct probe {
    struct store_stream *ss;
    struct store_cursor cursor;
};

static struct probe probe_begin(struct store_stream *ss)
{
    pages_trim(&ss->store->pages);
    ss->store->fetches.for_apply = true;
    return (struct probe){.ss = ss, .cursor = {.patient = true}};
}

/* Every result but E_BUSY counts as ready: the real operation reports errors. */
static bool probe_end(struct probe *p, int rc)
{
    store_cursor_close(&p->cursor);
    p->ss->store->fetches.for_apply = false;
    return rc != E_BUSY;
}

static bool gives_up(const struct store_stream *ss)
{
    return ss->store->fetches.rounds >= ROUNDS_MAX;
}

/* Finds the message that a publish to the subject pushes out. */
static int probe_oldest(struct probe *p, uint64_t hash, struct text subject)
{
    struct store_stream *ss = p->ss;
    struct store_head head;
    const struct subject_row *row = subjects_find(ss, hash, subject);
    if (row == NULL || row->count < ss->history) return 0;
    if (subject_row_whole(row)) {
        stream_seq oldest = row->listed == 0 ? row->last : subject_row_items(row)[0].seq;
        struct store_msg m;
        if (!list_empty(&ss->watches)) return store_read_get(ss, oldest, &p->cursor, &m);
        return block_map_ready(ss, oldest, true) ? 0 : E_BUSY;
    }
    struct scan s = scan_of(ss, filter_set_of(&subject, 1), &p->cursor, UINT32_MAX);
    stream_seq from = row->first;
    return scan_forward(&s, &from, row->last, &head);
}

bool store_ready_publish(struct store_stream *ss, struct text subject)
{
    const struct subjects *all = &ss->subjects;
    bool rows = all->index.resident == all->count || !all->durable;
    if ((rows && ss->history == 0 && ss->open != NULL) || gives_up(ss)) return true;
    struct probe p = probe_begin(ss);
    uint64_t hash = subjects_hash(ss, subject);
    int rc = subjects_ready(ss, hash, subject) ? 0 : E_BUSY;
    if (rc == 0 && ss->history != 0) rc = probe_oldest(&p, hash, subject);
    /* Sealing the block that this message opens appends to the last leaf. */
    if (ss->open == NULL && !block_map_ready(ss, ss->last + 1, true)) rc = E_BUSY;
    return probe_end(&p, rc);
}

static int probe_remove(struct probe *p, stream_seq seq)
{
    struct store_stream *ss = p->ss;
    struct store_head head, before;
    struct scan any = scan_of(ss, filter_set_of(NULL, 0), &p->cursor, UINT32_MAX);
    int rc = scan_forward(&any, &seq, ss->last, &head);
    if (rc != 0) return rc;
    uint64_t hash = subjects_hash(ss, head.subject);
    if (!subjects_ready(ss, hash, head.subject)) return E_BUSY;
    if (head.seq == ss->first && !block_map_ready(ss, head.seq + 1, true)) return E_BUSY;
    const struct subject_row *row = subjects_find(ss, hash, head.subject);
    if (row == NULL || row->last != head.seq || subject_row_whole(row)) return 0;
    /* The subject's previous message becomes its last. The first cursor holds head.subject. */
    struct store_cursor second = {.patient = true};
    struct scan back = scan_of(ss, filter_set_of(&head.subject, 1), &second, UINT32_MAX);
    stream_seq upto = head.seq - 1;
    rc = scan_back(&back, row->first, &upto, &before);
    store_cursor_close(&second);
    return rc;
}

bool store_ready_remove(struct store_stream *ss, stream_seq seq)
{
    if (gives_up(ss)) return true;
    struct probe p = probe_begin(ss);
    return probe_end(&p, probe_remove(&p, seq));
}

bool store_ready_get(struct store_stream *ss, stream_seq seq)
{
    struct store_msg m;
    if (gives_up(ss)) return true;
    struct probe p = probe_begin(ss);
    return probe_end(&p, store_read_get(ss, seq, &p.cursor, &m));
}

bool store_ready_last(struct store_stream *ss, struct text filter)
{
    stream_seq seq;
    if (gives_up(ss)) return true;
    struct probe p = probe_begin(ss);
    return probe_end(&p, scan_last(ss, filter, 0, &p.cursor, &seq));
}
