#include "modules/dns/update/update_grants.h"

#include "core/base/search.h"
#include "dns_processor/records/static_records.h"
#include "dns_processor/wire/record_types.h"

#include <hivemind/codec.h>

#include <string.h>

#define GRANTS_MAX 64u
#define WORDS_MAX  64u /* maximum number of names, and of types, in one grant */

static const struct hm_conf_key keys[] = {
    {"tsig", HM_CONF_DOMAIN, .required = true,
     .help = "name of the TSIG key that signs the updates (see `hivemind dns key add`)"},
    {"names", HM_CONF_TEXT, HM_CONF_LIST, .absent = "all names of the zone",
     .help = "names that the key may update: relative to the zone, or fully qualified with a "
             "trailing dot for its reverse zones. A `*` label matches zero or more labels: "
             "`_acme-challenge.*` matches every name that starts with that label, and `*.dev` "
             "matches dev and its subdomains"},
    {"types", HM_CONF_TEXT, HM_CONF_LIST, .absent = "all types",
     .help = "record types that the key may update, such as TXT"},
};
const struct hm_conf_schema hm_dns_update_schema = {
    keys, HM_COUNT(keys),
    "Permits dynamic updates (DNS UPDATE) signed with a key. Updates can change only static "
    "records, not records from the cluster or from a file."};

/* ---- from the configuration ---- */

/* Finds the label `*` in a name; returns the size of the name if there is none. */
static size_t find_star(const struct hm_dns_name *name)
{
    size_t at = 0;
    while (at < name->size && !(name->wire[at] == 1 && name->wire[at + 1] == '*')) {
        at += 1U + name->wire[at];
    }
    return at;
}

static bool has_one_star(const struct hm_dns_name *name)
{
    struct hm_dns_name rest = *name;
    size_t star = find_star(name);
    if (star == name->size) {
        return true;
    }
    rest.size = (uint8_t)(name->size - star - 2);
    memcpy(rest.wire, name->wire + star + 2, rest.size);
    return find_star(&rest) == rest.size;
}

static bool read_name(const struct hm_conf_node *word, const struct hm_dns_name *zone,
                      struct hm_dns_name *out, struct hm_conf_errors *errors)
{
    static const struct hm_dns_name arpa = {.size = 6, .wire = "\4arpa"};
    if (hm_dns_name_parse_in(word->text, zone, out) != HM_OK ||
        (hm_dns_name_labels_before(out, zone) < 0 && hm_dns_name_labels_before(out, &arpa) < 0)) {
        hm_conf_error(errors, &word->origin,
                      "names: '%s' is not a name in the zone: use a name such as "
                      "_acme-challenge.*, or @ for the zone apex",
                      word->text);
        return false;
    }
    if (!has_one_star(out)) {
        hm_conf_error(errors, &word->origin, "names: '%s' has more than one *: only one is allowed",
                      word->text);
        return false;
    }
    return true;
}

static uint16_t read_type(const struct hm_conf_node *word, struct hm_conf_errors *errors)
{
    uint16_t type = hm_dns_type_read(word->text);
    if (!hm_dns_static_accepts(type)) {
        hm_conf_error(errors, &word->origin,
                      "types: '%s' is not a record type that can be updated, such as TXT",
                      word->text);
    }
    return type;
}

/* Appends the number of items, then the items, sorted and without duplicates. */
static void put_sorted(struct hm_bytes *items, size_t count, struct hm_buf *out)
{
    size_t unique_count = hm_bytes_sort_unique(items, count);
    hm_put_varint(out, unique_count);
    for (size_t i = 0; i < unique_count; i++) {
        hm_wire_put_bytes(out, items[i]);
    }
}

static void put_words(const struct hm_conf_node *list, const struct hm_dns_name *zone,
                      struct hm_arena *arena, struct hm_buf *out, struct hm_conf_errors *errors)
{
    struct hm_bytes words[WORDS_MAX] = {0};
    size_t count = 0;
    for (const struct hm_conf_node *word = list->first; word; word = word->next) {
        if (count == WORDS_MAX) {
            hm_conf_error(errors, &word->origin,
                          "%s: more than %u entries: move the rest to another `update` entry",
                          list->key->name, WORDS_MAX);
            break;
        }
        if (zone) {
            struct hm_dns_name *name = hm_arena_alloc(arena, 1, sizeof *name);
            if (read_name(word, zone, name, errors)) {
                words[count++] = hm_dns_name_bytes(name);
            }
        } else {
            uint8_t *type = hm_arena_alloc(arena, 2, 1);
            hm_dns_put16(type, read_type(word, errors));
            words[count++] = (struct hm_bytes){type, 2};
        }
    }
    put_sorted(words, count, out);
}

void hm_dns_grants_option(const struct hm_conf_node *zone, struct hm_buf *value,
                          struct hm_conf_errors *errors)
{
    const struct hm_conf_node *list = hm_conf_get(zone, "update");
    HM_LOCAL(hm_arena, arena);
    struct hm_dns_name name = {0};
    /* The name was already validated. */
    (void)!hm_dns_name_parse(hm_conf_text(zone, "name"), &name);
    struct hm_buf grants[GRANTS_MAX] = {0};
    struct hm_bytes sorted[GRANTS_MAX];
    size_t count = 0;
    for (const struct hm_conf_node *grant = list->first; grant; grant = grant->next) {
        struct hm_dns_name key = {0};
        if (count == GRANTS_MAX) {
            hm_conf_error(errors, &grant->origin,
                          "update: more than %u entries: combine some of them", GRANTS_MAX);
            break;
        }
        if (hm_dns_name_parse(hm_conf_text(grant, "tsig"), &key) != HM_OK) {
            hm_conf_error(errors, &hm_conf_get(grant, "tsig")->origin,
                          "tsig: the key name '%s' is too long", hm_conf_text(grant, "tsig"));
        }
        hm_wire_put_bytes(&grants[count], hm_dns_name_bytes(&key));
        put_words(hm_conf_get(grant, "names"), &name, &arena, &grants[count], errors);
        put_words(hm_conf_get(grant, "types"), NULL, &arena, &grants[count], errors);
        sorted[count] = hm_buf_view(&grants[count]);
        count++;
    }
    if (count) {
        put_sorted(sorted, count, value);
    }
    for (size_t i = 0; i < count; i++) {
        hm_buf_fini(&grants[i]);
    }
}

/* ---- the committed value ---- */

static void get_name(struct hm_reader *in, struct hm_dns_name *out)
{
    *out = hm_dns_get_name(in);
    in->bad = in->bad || out->size == 0;
}

static void get_grant(struct hm_bytes bytes, struct hm_arena *arena, struct hm_dns_grant *out,
                      bool *bad)
{
    struct hm_reader in = hm_reader_of(bytes);
    get_name(&in, &out->key);
    out->name_count = hm_wire_get_count(&in, WORDS_MAX);
    out->names = hm_arena_alloc(arena, out->name_count, sizeof *out->names);
    for (uint32_t i = 0; i < out->name_count && !in.bad; i++) {
        get_name(&in, &out->names[i]);
    }
    out->type_count = hm_wire_get_count(&in, WORDS_MAX);
    out->types = hm_arena_alloc(arena, out->type_count, sizeof *out->types);
    for (uint32_t i = 0; i < out->type_count && !in.bad; i++) {
        struct hm_bytes type = hm_wire_get_sized(&in, 2);
        in.bad = in.bad || type.size != 2;
        out->types[i] = in.bad ? 0 : hm_dns_get16(type.data);
    }
    *bad = *bad || !hm_wire_is_read(&in);
}

bool hm_dns_grants_read(struct hm_bytes value, struct hm_arena *arena, struct hm_dns_grants *out)
{
    struct hm_reader in = hm_reader_of(value);
    bool bad = false;
    out->count = hm_wire_get_count(&in, GRANTS_MAX);
    out->items = hm_arena_alloc(arena, out->count, sizeof *out->items);
    for (uint32_t i = 0; i < out->count && !in.bad; i++) {
        get_grant(hm_wire_get_sized(&in, value.size), arena, &out->items[i], &bad);
    }
    return !bad && hm_wire_is_read(&in);
}

static bool pattern_matches(const struct hm_dns_name *pattern, const struct hm_dns_name *name)
{
    size_t before = find_star(pattern);
    if (before == pattern->size) {
        return hm_dns_name_equal(pattern, name);
    }
    size_t behind = (size_t)pattern->size - before - 2;
    size_t at = before;
    if (name->size < before + behind || memcmp(name->wire, pattern->wire, before) != 0) {
        return false;
    }
    while (at + behind < name->size) {
        at += 1U + name->wire[at];
    }
    return at + behind == name->size &&
           memcmp(name->wire + at, pattern->wire + before + 2, behind) == 0;
}

static bool grant_covers(const struct hm_dns_grant *grant, const struct hm_dns_name *name,
                         uint16_t type)
{
    return (grant->name_count == 0 ||
            HM_FIND(grant->names, grant->name_count, one, pattern_matches(one, name))) &&
           (grant->type_count == 0 || type == 0 ||
            HM_FIND(grant->types, grant->type_count, one, *one == type));
}

bool hm_dns_grants_have_key(const struct hm_dns_grants *grants, const struct hm_dns_name *key)
{
    return HM_FIND(grants->items, grants->count, grant, hm_dns_name_equal(&grant->key, key)) !=
           NULL;
}

bool hm_dns_grants_allow(const struct hm_dns_grants *grants, const struct hm_dns_name *key,
                         const struct hm_dns_name *name, uint16_t type)
{
    return HM_FIND(grants->items, grants->count, grant,
                   hm_dns_name_equal(&grant->key, key) && grant_covers(grant, name, type)) != NULL;
}
