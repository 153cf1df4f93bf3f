/* old_ttl.c - see old_ttl.h. */
#include "store/base/codec/old_ttl.h"

#include "store/base/codec/header.h"
#include "store/base/units.h"

#define TTL_NS_MAX (INT64_MAX / 4)

static int64_t unit_of(struct text *t)
{
    static const struct {
        struct text name;
        int64_t ns;
    } units[] = {
        {{"ms", 2}, (int64_t)NS_PER_MS},
        {{"us", 2}, (int64_t)NS_PER_US},
        {{"ns", 2}, 1},
        {{"h", 1}, 3600 * (int64_t)NS_PER_S},
        {{"m", 1}, 60 * (int64_t)NS_PER_S},
        {{"s", 1}, (int64_t)NS_PER_S},
    };
    for (size_t i = 0; i < sizeof units / sizeof units[0]; i++) {
        if (!text_starts(*t, units[i].name)) continue;
        t->at += units[i].name.bytes;
        t->bytes -= units[i].name.bytes;
        return units[i].ns;
    }
    return 0;
}

/* False: none, or more than a time can be. */
static bool digits_of(struct text *t, int64_t *value)
{
    size_t left = t->bytes;
    for (*value = 0; t->bytes != 0 && t->at[0] >= '0' && t->at[0] <= '9'; t->at++, t->bytes--) {
        if (*value > TTL_NS_MAX / 10) return false;
        *value = *value * 10 + (t->at[0] - '0');
    }
    return t->bytes != left;
}

/* Behind the point: so many of `scale`. What is smaller than a millionth doesn't count. */
static void fraction_of(struct text *t, int64_t *value, int64_t *scale)
{
    *value = 0;
    *scale = 1;
    if (t->bytes == 0 || t->at[0] != '.') return;
    for (t->at++, t->bytes--; t->bytes != 0 && t->at[0] >= '0' && t->at[0] <= '9';
         t->at++, t->bytes--) {
        if (*scale == 1000000) continue;
        *value = *value * 10 + (t->at[0] - '0');
        *scale *= 10;
    }
}

int64_t old_ttl_read(struct text header)
{
    struct text t = header_find(header, "Nats-TTL");
    int64_t sum = 0;
    if (text_equal_any_case(t, TEXT("never"))) return -1;
    while (t.bytes != 0) {
        int64_t value, part, scale;
        if (!digits_of(&t, &value)) return 0;
        fraction_of(&t, &part, &scale);
        int64_t unit = t.bytes == 0 && sum == 0 ? (int64_t)NS_PER_S : unit_of(&t);
        if (unit == 0 || value >= (TTL_NS_MAX - sum) / unit) return 0;
        sum += value * unit + part * unit / scale;
    }
    return sum / (int64_t)NS_PER_S * (int64_t)NS_PER_S;
}
