/* pending_page.c - see pending_page.h.
 *
 * A page has two rows, whose keys end in u32 stream, u32 consumer, u8 kind, u64 from:
 *   p  its summary as six varints, which start-up loads into the directory
 *   q  its items, which are read when they are needed
 * An item is a byte with one bit for each field, then a zigzag varint for each bit that is set: the
 * field's distance from the value that the previous item predicts. The messages of one delivery
 * take one byte each. */
#include "store/state/paged/pending_page.h"

#include <stdlib.h>
#include <string.h>

#include "store/state/common/row_access.h"

#define FIELDS 8          /* The last one is 0 below LEVEL_HOLDERS, so it takes no byte there. */
#define COUNTING_FIELDS 3 /* The first fields are predicted to count up. */
#define DELETES_MAX 16    /* More pages are deleted as a range, which slows reads down. */
#define ITEMS_PER_WORK 16 /* Decoding so many items costs about as much as a subject's row. */

/* ---- bytes ---- */

static void predict(uint64_t *fields)
{
    for (size_t i = 0; i < COUNTING_FIELDS; i++) {
        fields[i]++;
    }
}

static void put_items(struct writer *w, const struct pending_page *page)
{
    uint64_t expected[FIELDS] = {0};
    for (const struct consumer_pending *p = page->items; p < page->items + page->count; p++) {
        if (p->hole) continue;
        const uint64_t fields[FIELDS] = {p->sseq,
                                         p->cseq,
                                         p->first_cseq,
                                         p->more,
                                         (uint64_t)p->time_ns,
                                         (uint64_t)p->delay_ns,
                                         p->deliveries,
                                         p->holder};
        size_t flags_at = w->bytes;
        writer_u8(w, 0);
        for (size_t i = 0; i < FIELDS; i++) {
            uint64_t distance = fields[i] - expected[i];
            if (distance == 0) continue;
            w->base[flags_at] |= (uint8_t)(1U << i);
            writer_varint(w, distance << 1 ^ (0 - (distance >> 63)));
            expected[i] = fields[i];
        }
        predict(expected);
    }
}

/* Fills a page that has space for exactly the items that the summary describes. */
static void get_items(struct pending_page *page, struct reader r, const struct pending_summary *sum)
{
    uint64_t fields[FIELDS] = {0};
    stream_seq last = 0;
    page->count = page->max = sum->items;
    page->holes = 0;
    page->items = page->base = check_alloc(page->max * sizeof *page->base);
    for (struct consumer_pending *p = page->items; p < page->items + page->count; p++) {
        unsigned flags = reader_u8(&r);
        for (size_t i = 0; flags >> i != 0 && i < FIELDS; i++) {
            uint64_t zigzag = (flags >> i & 1) != 0 ? reader_varint(&r) : 0;
            fields[i] += zigzag >> 1 ^ (0 - (zigzag & 1));
        }
        *p = (struct consumer_pending){
            fields[0],          fields[1],           fields[2], fields[3], (int64_t)fields[4],
            (int64_t)fields[5], (uint32_t)fields[6], false,     fields[7]};
        if (p->sseq <= last || p->more > UINT64_MAX - p->sseq) r.bad = true;
        last = p->sseq + p->more;
        predict(fields);
    }
    struct pending_summary found = pending_page_summary(page);
    if (r.bad || reader_left(&r) != 0 || memcmp(&found, sum, sizeof found) != 0) rows_corrupt('q');
}

/* clang-format off */
static const struct wire_field *const summary_fields = WIRE_LIST(
    WIRE(VARINT, pending_summary, first), WIRE(VARINT, pending_summary, last), WIRE(VARINT, pending_summary, first_cseq),
    WIRE(VARINT, pending_summary, messages), WIRE(VARINT, pending_summary, redelivered), WIRE(VARINT, pending_summary, items));
/* clang-format on */

bool pending_page_get_summary(struct reader *r, struct pending_summary *out)
{
    wire_get(r, summary_fields, out);
    if (r->bad || out->items == 0 || out->items > PENDING_PAGE_ITEMS) return false;
    return out->first != 0 && out->first <= out->last && out->items <= out->messages &&
           out->messages - 1 <= out->last - out->first && out->redelivered <= out->messages;
}

static struct key key_of(char letter, const struct pending_home *home, stream_seq from)
{
    struct key key = row_key_stream(letter, home->stream);
    key_add(&key, home->consumer, 4);
    key_add(&key, home->kind, 1);
    key_add(&key, from, 8);
    return key;
}

/* ---- the page class ---- */

static struct pending_page *page_of(struct page *p)
{
    return CONTAINER_OF(p, struct pending_page, page);
}

static uint64_t page_bytes(const struct pending_page *page)
{
    return sizeof *page + page->max * sizeof *page->base + page->packed.bytes;
}

static struct reader packed_items(const struct pending_page *page)
{
    return reader_of(page->packed.at, page->packed.bytes);
}

static struct page *page_clone(const struct page *p)
{
    const struct pending_page *from = (const struct pending_page *)p;
    struct pending_page *to = check_alloc(sizeof *to);
    *to = (struct pending_page){.page.class = p->class, .slot = from->slot, .key = from->key};
    if (from->items == NULL) {
        get_items(to, packed_items(from), &from->summary);
    } else {
        to->count = to->max = from->count;
        to->holes = from->holes;
        to->items = to->base = check_alloc(to->max * sizeof *to->base);
        memcpy(to->items, from->items, to->count * sizeof *to->items);
    }
    to->page.bytes = page_bytes(to);
    return &to->page;
}

static void page_install(struct page *from, struct page *to)
{
    struct pending_slot *slot = page_of(from)->slot;
    slot->page = to == NULL ? NULL : page_of(to);
    slot->set->evicted += to == NULL;
}

static void page_free(struct page *p)
{
    struct pending_page *page = page_of(p);
    free(page->base);
    slice_release(&page->packed);
    free(page);
}

static void page_write(const struct page *p, struct kv *kv, struct kv_batch *b, struct writer *w)
{
    const struct pending_page *page = (const struct pending_page *)p;
    struct key key = page->key;
    bool packed = page->items == NULL;
    w->bytes = 0;
    writer_u8(w, ROW_FORMAT);
    if (packed) {
        writer_put(w, page->packed.at, page->packed.bytes);
    } else {
        put_items(w, page);
    }
    kv->ops->batch_put(b, KV_STATE, key_text(&key), writer_all(w));
    w->bytes = 1;
    struct pending_summary summary = packed ? page->summary : pending_page_summary(page);
    wire_put(w, summary_fields, &summary);
    key.at[0] = 'p';
    kv->ops->batch_put(b, KV_STATE, key_text(&key), writer_all(w));
}

/* Acks in random order change many pages, and none can be evicted before the next flush. */
static void page_pack(struct page *p)
{
    struct pending_page *page = page_of(p);
    struct writer w;
    writer_init(&w, KIB(4));
    put_items(&w, page);
    page->packed = slice_copy(w.base, w.bytes);
    page->summary = page->slot->summary;
    writer_free(&w);
    free(page->base);
    page->items = page->base = NULL;
    page->max = 0;
    pages_resized(page->slot->set->cache, p, page_bytes(page));
}

static const struct page_class page_class = {.clone = page_clone,
                                             .install = page_install,
                                             .free = page_free,
                                             .write = page_write,
                                             .shed = page_pack};

static void cache_add(struct pending_slot *slot, bool dirty)
{
    struct pending_page *page = slot->page;
    page->slot = slot;
    page->key = key_of('q', &slot->set->home, slot->from);
    page->page = (struct page){.class = &page_class, .bytes = page_bytes(page)};
    pages_add(slot->set->cache, &page->page, dirty);
}

static void read_row(struct pending_slot *slot)
{
    struct store *store = slot->set->home.state->store;
    struct key key = key_of('q', &slot->set->home, slot->from);
    struct reader r;
    if (!rows_read(store, &key, &r)) rows_corrupt('q');
    slot->page = check_alloc(sizeof *slot->page);
    get_items(slot->page, r, &slot->summary);
    row_cache_forget(store, row_key_query(&key));
    cache_add(slot, false);
    slot->set->evicted--;
}

static void unpack(struct pages *cache, struct pending_page *page)
{
    if (pages_frozen(cache, &page->page)) {
        (void)pages_modify(cache, &page->page);
        return;
    }
    get_items(page, packed_items(page), &page->summary);
    slice_release(&page->packed);
    pages_resized(cache, &page->page, page_bytes(page));
    if (!page->page.dirty) return;
    list_remove(&page->page.node); /* It leaves the lean pages, so that it can be packed again. */
    list_push_back(&cache->dirty, &page->page.node);
}

/* ---- the interface ---- */

struct pending_slot *pending_page_new(stream_seq from, size_t max)
{
    struct pending_slot *slot = check_alloc(sizeof *slot);
    slot->from = from;
    slot->page = check_alloc(sizeof *slot->page);
    slot->page->slot = slot;
    pending_page_resize(slot->page, max);
    return slot;
}

void pending_page_free(struct pending_slot *slot)
{
    if (slot->set == NULL) {
        page_free(&slot->page->page);
    } else if (slot->page != NULL) {
        pages_drop(slot->set->cache, &slot->page->page);
    } else {
        slot->set->evicted--;
    }
    free(slot);
}

void pending_page_enter(struct pending_slot *slot, struct pending *set)
{
    slot->set = set;
    slot->born = set->cache->epoch;
    cache_add(slot, true);
}

void pending_page_delete(struct pending_slot *const *slots, size_t count)
{
    const struct pending *set = slots[0]->set;
    struct state *state = set->home.state;
    state->work += count;
    for (const char *letter = "pq"; *letter != '\0'; letter++) {
        if (count > DELETES_MAX) {
            rows_delete_range(state, key_of(*letter, &set->home, slots[0]->from),
                              key_of(*letter, &set->home, slots[count]->from));
            continue;
        }
        for (size_t i = 0; i < count; i++) {
            bool written = slots[i]->born != set->cache->epoch;
            if (written) rows_delete(state, key_of(*letter, &set->home, slots[i]->from));
        }
    }
}

struct pending_page *pending_page_load(struct pending_slot *slot)
{
    struct pages *cache = slot->set->cache;
    slot->set->home.state->pending_loads++;
    if (slot->page == NULL) {
        read_row(slot);
    } else {
        unpack(cache, slot->page);
    }
    slot->set->home.state->work += slot->summary.items / ITEMS_PER_WORK;
    return slot->page;
}

void pending_trim(struct state *s)
{
    for (; s->pending_loads != 0; s->pending_loads--) {
        pages_trim(row_cache_pages(s->store));
    }
}

struct pending_page *pending_page_modify(struct pending_slot *slot)
{
    return page_of(pages_modify(slot->set->cache, &pending_page_read(slot)->page));
}

void pending_page_resize(struct pending_page *page, size_t max)
{
    size_t count = 0;
    for (size_t i = 0; i < page->count; i++) {
        if (!page->items[i].hole) page->base[count++] = page->items[i];
    }
    CHECK(count <= max);
    page->count = count;
    page->holes = 0;
    if (max != page->max) page->base = check_realloc(page->base, max * sizeof *page->base);
    page->items = page->base;
    page->max = max;
    const struct pending *set = page->slot->set;
    if (set != NULL) pages_resized(set->cache, &page->page, page_bytes(page));
}

struct pending_summary pending_page_summary(const struct pending_page *page)
{
    const struct consumer_pending *items = page->items;
    struct pending_summary sum = {.first = items[0].sseq,
                                  .first_cseq = items[0].first_cseq,
                                  .items = page->count - page->holes};
    for (const struct consumer_pending *p = items; p < items + page->count; p++) {
        if (p->hole) continue;
        sum.last = p->sseq + p->more;
        sum.messages += 1 + p->more;
        sum.redelivered += p->deliveries > 1 ? 1 + p->more : 0;
    }
    return sum;
}

bool pending_page_available(const struct pending_slot *slot,
                            bool (*start)(struct store *s, struct row_query q))
{
    if (slot->page != NULL) return true;
    struct key key = key_of('q', &slot->set->home, slot->from);
    return start(slot->set->home.state->store, row_key_query(&key));
}
