/* conf_value.c - see conf_value.h. Sections wait on a list and are walked one after another: a
 * config never makes the loader recurse. */
#include "cmd/conf/conf_value.h"

#include <ctype.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "broker/auth/claims.h"
#include "cmd/conf/conf_lex.h"
#include "store/base/codec/url.h"
#include "store/base/duration.h"

#define SECRET_KEY_CHARS_MIN 16 /* A seed that was cut short is still a secret. */

#define DIGITS "0123456789"
#define DAY_MS 86400000

#define ERRORS_MAX 20     /* shown; the rest would only be noise */
#define WARNINGS_MAX 1000 /* More than a config has that sets every key without effect. */

static const char *const kind_texts[] = {
    [CONF_MAP] = "a map",    [CONF_ARRAY] = "an array", [CONF_STRING] = "a string",
    [CONF_INT] = "a number", [CONF_FLOAT] = "a number", [CONF_BOOL] = "a boolean",
    [CONF_TIME] = "a date",
};

/* ---- reports ---- */

static const char *place_text(struct conf *c, const struct conf_node *n)
{
    if (n == NULL) return "";
    /* Line 0 is a flag or an environment variable. */
    if (n->line == 0) return arena_print(&c->arena, "%s: ", n->file);
    return arena_print(&c->arena, "%s:%d:%d: ", n->file, n->line, n->column);
}

void conf_value_error(struct conf *c, const struct conf_node *n, const char *fmt, ...)
{
    size_t at = strlen(c->error);
    if (++c->errors > ERRORS_MAX) return;
    const char *newline = at == 0 ? "" : "\n";
    int used = snprintf(c->error + at, sizeof c->error - at, "%s%s", newline, place_text(c, n));
    if (used < 0 || (size_t)used >= sizeof c->error - at) return;
    at += (size_t)used;
    va_list args;
    va_start(args, fmt);
    vsnprintf(c->error + at, sizeof c->error - at, fmt, args);
    va_end(args);
}

static void texts_add(struct arena *a, struct conf_texts *t, const char *text)
{
    const char **grown = arena_alloc(a, (t->count + 1) * sizeof *grown);
    if (t->count != 0) memcpy(grown, t->at, t->count * sizeof *grown);
    grown[t->count] = text;
    t->at = grown;
    t->count++;
}

void conf_value_warn(struct conf *c, const struct conf_node *n, const char *fmt, ...)
{
    char text[512];
    va_list args;
    if (c->warnings.count >= WARNINGS_MAX) return;
    va_start(args, fmt);
    vsnprintf(text, sizeof text, fmt, args);
    va_end(args);
    texts_add(&c->arena, &c->warnings, arena_print(&c->arena, "%s%s", place_text(c, n), text));
}

void conf_value_note(struct conf *c, const char *text)
{
    texts_add(&c->arena, &c->notes, arena_string(&c->arena, text_of(text)));
}

void conf_value_unknown(struct conf *c, const char *section, const struct conf_node *n)
{
    if (n->used) return;
    if (c->errors >= ERRORS_MAX) { /* not shown: 20,000 took seconds to be compared */
        c->errors++;
        return;
    }
    struct text near = conf_keys_nearest(section, n->key);
    if (near.bytes == 0)
        conf_value_error(c, n, "unknown field \"%s\"", n->key);
    else
        conf_value_error(c, n, "unknown field \"%s\", did you mean \"%.*s\"?", n->key,
                         (int)near.bytes, near.at);
}

static const char *key_of(const struct conf_node *n)
{
    return n->key == NULL ? "value" : n->key;
}

static bool wrong_kind(struct conf *c, const struct conf_node *n, const char *expected)
{
    conf_value_error(c, n, "%s: expected %s, but got %s", key_of(n),
                     expected, kind_texts[n->kind]);
    return false;
}

/* ---- parts ---- */

bool conf_value_expect(struct conf *c, const struct conf_node *n, enum conf_kind kind)
{
    if (n->kind == kind) return true;
    conf_value_error(c, n, "%s: expected %s", n->key == NULL ? "value" : n->key,
                     kind == CONF_MAP ? "a map" : "a list");
    return false;
}

bool conf_value_text(struct conf *c, const struct conf_node *n, const char **out)
{
    if (n->kind == CONF_MAP || n->kind == CONF_ARRAY) return wrong_kind(c, n, "a string");
    *out = n->text;
    return true;
}

/* Returns the node as what its text means, because a number or a boolean may stand in quotes. */
static struct conf_node unquoted(const struct conf_node *n)
{
    struct conf_node word = *n;
    return n->kind == CONF_STRING && conf_lex_classify(&word) == NULL ? word : *n;
}

bool conf_value_bool(struct conf *c, const struct conf_node *n, bool *out)
{
    struct conf_node word = unquoted(n);
    if (word.kind != CONF_BOOL) return wrong_kind(c, n, "a boolean");
    *out = word.number != 0;
    return true;
}

/* Returns whether the text begins with a number such as 100.000, whose point may separate thousands. */
static bool has_thousands(const char *text)
{
    size_t whole = strspn(text, DIGITS);
    if (whole == 0 || whole > 3 || text[0] == '0' || text[whole] != '.') return false;
    const char *behind = text + whole + 4;
    if (strspn(text + whole + 1, DIGITS) != 3) return false;
    return !((*behind == 'e' || *behind == 'E') && strspn(behind + 1, "+-" DIGITS) != 0);
}

/* Warns about the spellings that a release has accepted, and refuses the others. */
static bool check_point(struct conf *c, const struct conf_node *n, bool released)
{
    if (!has_thousands(n->text)) return true;
    (released ? conf_value_warn : conf_value_error)(
        c, n, "%s: the point in %.40s %s; write the number without a point", key_of(n), n->text,
        released ? "is read as a decimal point, not as a separator of thousands"
                 : "may be a decimal point or separate thousands");
    return released;
}

/* Splits 1.5GB into 1.5 and a node for 1GB. Returns false if the text has another form. */
static bool
split_fraction(struct conf *c, const struct conf_node *n, double *times, struct conf_node *one)
{
    size_t whole = n->kind == CONF_STRING ? strspn(n->text, DIGITS) : 0;
    if (whole == 0 || n->text[whole] != '.') return false;
    size_t fraction = strspn(n->text + whole + 1, DIGITS);
    const char *unit = n->text + whole + 1 + fraction;
    if (fraction == 0 || *unit == '\0' || strpbrk(unit, "." DIGITS) != NULL) return false;
    *times = strtod(n->text, NULL);
    *one = *n;
    one->text = arena_print(&c->arena, "1%s", unit);
    return true;
}

/* JetStream's sizes in quotes: "10G" is 10 GiB, as nats-server has it. */
static bool quoted_size(const char *text, int64_t *out)
{
    static const char letters[] = "KMGT";
    char *end;
    if (text[0] < '0' || text[0] > '9') return false;
    long long value = strtoll(text, &end, 10);
    char letter = (char)(*end >= 'a' && *end <= 'z' ? *end - 32 : *end);
    const char *at = *end == 0 || end[1] != 0 ? NULL : strchr(letters, letter);
    if (at == NULL) return false;
    return !__builtin_mul_overflow(value, INT64_C(1) << (10 * (at - letters + 1)), out);
}

static bool whole_number(const struct conf_node *n, bool size, int64_t *out)
{
    if (size && n->quoted && quoted_size(n->text, out)) return true;
    struct conf_node word = unquoted(n);
    if (word.kind == CONF_INT) *out = word.number;
    return word.kind == CONF_INT;
}

static bool read_number(struct conf *c, const struct conf_node *n, bool size, int64_t *out)
{
    struct conf_node one;
    double times = 0;
    int64_t unit = 0;
    if (whole_number(n, size, out)) return check_point(c, n, true);
    if (!split_fraction(c, n, &times, &one) || !whole_number(&one, size, &unit))
        return wrong_kind(c, n, "a number");
    double value = times * (double)unit;
    if (!(value >= 1 && value < 9.2e18)) return wrong_kind(c, n, "a number");
    *out = (int64_t)(value + 0.5);
    return check_point(c, n, false);
}

bool conf_value_i64(struct conf *c, const struct conf_node *n, int64_t *out)
{
    return read_number(c, n, false, out);
}

bool conf_value_size(struct conf *c, const struct conf_node *n, int64_t *out)
{
    return read_number(c, n, true, out);
}

/* Takes a number with this unit from the start of the text. Returns its days, or 0 without one. */
static double take_days(const char **text, char unit, double days)
{
    char *end = NULL;
    size_t bytes = strspn(*text, "." DIGITS);
    double number = strtod(*text, &end);
    if (bytes == 0 || end != *text + bytes || *end != unit) return 0;
    *text = end + 1;
    return number * days;
}

/* Reads 2w, 30d or 1d12h. Go has no such units, and duration.h must keep to Go's. */
static bool long_duration(const char *text, int64_t *ns)
{
    const char *rest = text;
    int64_t more_ns = 0;
    double days = take_days(&rest, 'w', 7);
    days += take_days(&rest, 'd', 1);
    if (rest == text || *rest == '-' || *rest == '+') return false;
    if (*rest != '\0' && (strcmp(rest, "0") == 0 || !duration_parse(text_of(rest), &more_ns)))
        return false;
    double ms = days * DAY_MS;
    if (!(ms < 9.2e12) || (days > 0 && ms < 1)) return false;
    return !__builtin_add_overflow((int64_t)(ms + 0.5) * (int64_t)NS_PER_MS, more_ns, ns);
}

bool conf_value_duration(const char *text, int64_t *ns)
{
    char *unit = NULL;
    if (((*text < '0' || *text > '9') && *text != '.') || strcmp(text, "0") == 0) return false;
    if (duration_parse(text_of(text), ns) || long_duration(text, ns)) return true;
    /* Unlike Go, a config file may give the number with an exponent: "1e3ms". */
    double value = strtod(text, &unit);
    value *= (double)duration_unit(text_of(unit));
    if (!(value > 0 && value < 9.2e18)) return false;
    *ns = (int64_t)(value + 0.5);
    return true;
}

bool conf_value_ns(struct conf *c, const struct conf_node *n, int64_t *out)
{
    bool scalar = n->kind != CONF_MAP && n->kind != CONF_ARRAY;
    bool minus = scalar && n->text[0] == '-'; /* "-1s": for ever, where that can be said */
    /* By its text: a bare 2m is two minutes, not two million seconds. */
    if (scalar && conf_value_duration(n->text + minus, out)) {
        if (minus) *out = -*out;
        return check_point(c, n, strpbrk(n->text, "dw") == NULL);
    }
    struct conf_node word = unquoted(n);
    if (word.kind == CONF_STRING) {
        conf_value_error(c, n, "%s: \"%.40s\" is no duration; write it like \"2s\", \"5m\" or \"24h\"",
                         key_of(n), n->text);
        return false;
    }
    double seconds = word.kind == CONF_INT ? (double)word.number : word.real;
    if ((word.kind != CONF_INT && word.kind != CONF_FLOAT) || !(seconds > -9e9 && seconds < 9e9))
        return wrong_kind(c, n, "a duration like \"2s\"");
    *out = (int64_t)(seconds * 1e9);
    if (seconds != 0 && isalpha((unsigned char)n->text[strlen(n->text) - 1]))
        conf_value_warn(c, n, "%s: %.40s is read as %.0f seconds; the units of time are s, m, h, d and w",
                        key_of(n), n->text, seconds);
    return check_point(c, n, true);
}

bool conf_value_texts(struct conf *c, const struct conf_node *n, struct conf_texts *out)
{
    struct conf_texts t = {0};
    if (n->kind == CONF_MAP) return wrong_kind(c, n, "a string or a list of strings");
    const struct conf_node *item = n->kind == CONF_ARRAY ? n->first : n;
    size_t count = n->kind == CONF_ARRAY ? n->count : 1;
    t.at = arena_alloc(&c->arena, count * sizeof *t.at);
    for (; t.count < count; item = item->next) {
        if (!conf_value_text(c, item, &t.at[t.count])) return false;
        t.count++;
    }
    *out = t;
    return true;
}

/* A whole number from -1 to 65535. */
static bool port_number(const char *text, int64_t *port)
{
    char *end;
    if (*text == 0) return false;
    long value = strtol(text, &end, 10);
    *port = value;
    return *end == 0 && value >= -1 && value <= UINT16_MAX;
}

bool conf_value_host_port(struct arena *a, const char *text, const char **host, int64_t *port)
{
    if (port_number(text, port)) return true;
    struct url u = url_split(text_of(text));
    if (u.address.bytes != strlen(text) || u.port.at == NULL || u.ambiguous) return false;
    if (!port_number(u.port.at, port)) return false;
    if (u.host.bytes != 0) *host = arena_string(a, u.host);
    return true;
}

bool conf_value_is_nkey(const char *text, char kind)
{
    struct nkey key;
    return nkey_decode(text_of(text), &key) && key.kind == kind;
}

bool conf_value_is_account(const struct conf *c, const char *name)
{
    for (size_t i = 0; i < c->account_count; i++) {
        if (strcmp(c->accounts[i].name, name) == 0) return true;
    }
    for (size_t i = 0; i < c->account_claims_count; i++) {
        if (strcmp(c->account_claims[i]->jwt.subject_text.at, name) == 0) return true;
    }
    return false;
}

const char *conf_value_shown(const char *key)
{
    size_t base32 = strspn(key, "ABCDEFGHIJKLMNOPQRSTUVWXYZ234567");
    bool secret = (key[0] == 'S' || key[0] == 'P') && base32 >= SECRET_KEY_CHARS_MIN;
    return secret ? "[a seed or private key, not shown]" : key;
}

const char *conf_value_shown_address(const char *address)
{
    const char *sign = strrchr(address, '@');
    return sign == NULL ? address : sign + 1;
}

static void value_listen(struct conf *c, const struct conf_node *n, struct conf_listen *out)
{
    const char *text;
    if (conf_value_text(c, n, &text) &&
        !conf_value_host_port(&c->arena, text, &out->host, &out->port))
        conf_value_error(c, n, "%s: could not parse address string \"%s\"", n->key,
                         conf_value_shown_address(text));
}

/* ---- one value ---- */

static struct conf_node initial_node(const struct conf_key *k)
{
    struct conf_node n = {
        .kind = CONF_STRING, .text = k->initial, .file = "default", .key = k->names};
    const char *wrong = conf_lex_classify(&n);
    CHECK(wrong == NULL);
    return n;
}

/* 0 where it makes no sense is 'not given', as in a nats-server. */
static bool take_initial(struct conf *c, const struct conf_key *k, int64_t *to)
{
    if (*to != 0 || k->min <= 0 || k->initial == NULL) return false;
    const struct conf_node n = initial_node(k);
    return k->type == CONF_T_NS ? conf_value_ns(c, &n, to) : conf_value_i64(c, &n, to);
}

static void
check_bounds(struct conf *c, const struct conf_key *k, const struct conf_node *n, int64_t *to)
{
    if ((k->min == 0 && k->max == 0) || (*to >= k->min && *to <= k->max)) return;
    if (take_initial(c, k, to)) return;
    if (k->type == CONF_T_NS)
        conf_value_error(c, n, "%s: must be from %gs to %gs", n->key, (double)k->min / 1e9,
                         (double)k->max / 1e9);
    else
        conf_value_error(c, n, "%s: must be from %lld to %lld", n->key, (long long)k->min,
                         (long long)k->max);
}

static void set_list(struct conf *c, const struct conf_key *k, const struct conf_node *n, void *to)
{
    if (!conf_value_expect(c, n, CONF_ARRAY)) return;
    char *section = (char *)to - k->offset;
    char *item = arena_alloc(&c->arena, n->count * k->item_bytes);
    *(void **)to = item;
    *(size_t *)(void *)(section + k->count_at) = n->count;
    for (const struct conf_node *m = n->first; m != NULL; m = m->next, item += k->item_bytes) {
        ((struct conf_item *)(void *)item)->node = m;
        conf_value_defaults(c, k->note, item);
        conf_value_section(c, m, k->note, item);
    }
}

static void set_value(struct conf *c, const struct conf_key *k, const struct conf_node *n, void *to)
{
    switch (k->parse != NULL ? CONF_T_CUSTOM : k->type) {
    case CONF_T_BOOL:
        conf_value_bool(c, n, to);
        break;
    case CONF_T_INT:
        if (conf_value_i64(c, n, to)) check_bounds(c, k, n, to);
        break;
    case CONF_T_SIZE:
        if (conf_value_size(c, n, to)) check_bounds(c, k, n, to);
        break;
    case CONF_T_NS:
        if (conf_value_ns(c, n, to)) check_bounds(c, k, n, to);
        break;
    case CONF_T_TEXT:
        conf_value_text(c, n, to);
        break;
    case CONF_T_TEXTS:
        conf_value_texts(c, n, to);
        break;
    case CONF_T_LISTEN:
        value_listen(c, n, to);
        break;
    case CONF_T_NODE:
        *(const struct conf_node **)to = n;
        break;
    case CONF_T_SECTION:
        conf_value_section(c, n, k->note, to);
        break;
    case CONF_T_LIST:
        set_list(c, k, n, to);
        break;
    case CONF_T_CUSTOM:
        k->parse(c, n, to);
        break;
    case CONF_T_NONE:
        break;
    }
}

/* ---- sections ---- */

struct conf_section_work {
    struct conf_section_work *next;
    const struct conf_node *node;
    const char *section;
    void *base;
};

/* Switching off a feature that isn't built is neither an error nor worth a warning. */
static bool wants_none(const struct conf_node *n)
{
    return (n->kind == CONF_BOOL && n->number == 0) || (n->kind == CONF_STRING && n->text[0] == 0);
}

void conf_value_member(struct conf *c, const char *section, const struct conf_node *n, void *base)
{
    const struct conf_key *k = conf_keys_find(section, n->key);
    if (k == NULL) {
        conf_value_unknown(c, section, n);
    } else if (k->effect == CONF_REFUSED) {
        if (!wants_none(n)) conf_value_error(c, n, "%s: %s", n->key, k->note);
    } else {
        if (k->effect == CONF_ACCEPTED && !wants_none(n))
            conf_value_warn(c, n, "%s has no effect: %s", n->key, k->note);
        void *field = conf_keys_field(k, c, base);
        struct conf_origin *o = arena_alloc(&c->arena, sizeof *o);
        *o = (struct conf_origin){.earlier = c->origins, .key = k, .node = n, .field = field};
        c->origins = o;
        set_value(c, k, n, field);
    }
}

void conf_value_walk(struct conf *c)
{
    for (struct conf_section_work *w = c->todo; w != NULL; w = w->next) {
        for (const struct conf_node *n = w->node->first; n != NULL; n = n->next)
            conf_value_member(c, w->section, n, w->base);
    }
    c->todo = NULL;
}

void conf_value_check_members(struct conf *c, const char *section, const struct conf_node *map)
{
    if (map == NULL || map->kind != CONF_MAP) return;
    for (const struct conf_node *n = map->first; n != NULL; n = n->next) {
        const struct conf_key *k = conf_keys_find(section, n->key);
        if (k == NULL && !n->used)
            conf_value_warn(c, n, "%s has no effect: it is unknown in %s", n->key, section);
        if (k != NULL && k->effect == CONF_ACCEPTED)
            conf_value_warn(c, n, "%s has no effect: %s", n->key, k->note);
    }
}

void conf_value_section(struct conf *c, const struct conf_node *n, const char *section, void *base)
{
    if (n->kind != CONF_MAP) {
        wrong_kind(c, n, "a map");
        return;
    }
    *(bool *)base = true; /* `given` */
    struct conf_section_work *w = arena_alloc(&c->arena, sizeof *w);
    *w = (struct conf_section_work){.node = n, .section = section, .base = base};
    *(c->todo == NULL ? &c->todo : &c->todo_last->next) = w;
    c->todo_last = w;
}

void conf_value_defaults(struct conf *c, const char *section, void *base)
{
    /* A section lies in the struct of its parent: depth is bounded by the table. */
    struct {
        const char *section;
        uint8_t *base;
    } todo[32] = {{section, base}};
    for (size_t at = 0, count = 1; at < count; at++) {
        for (size_t i = 0; i < conf_keys_count; i++) {
            const struct conf_key *k = &conf_keys[i];
            if (!conf_keys_in(k, todo[at].section) || k->effect >= CONF_ACCEPTED) continue;
            uint8_t *to = conf_keys_field(k, c, todo[at].base);
            if (k->type == CONF_T_SECTION) {
                CHECK(count < ARRAY_COUNT(todo));
                todo[count].section = k->note;
                todo[count++].base = to;
            } else if (k->initial != NULL) {
                struct conf_node n = initial_node(k);
                set_value(c, k, &n, to);
            }
        }
    }
}
