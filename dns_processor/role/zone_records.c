#include "dns_processor/role/zone_records.h"

#include "dns_processor/settings/zone_options.h"

#include <string.h>

const char *hm_dns_copy_text(struct hm_arena *arena, struct hm_bytes text)
{
    return (const char *)hm_arena_copy(arena, text).data;
}

/* ---- keys ---- */

struct hm_bytes hm_dns_zone_key(struct hm_arena *arena, const char *zone, struct hm_bytes tail)
{
    size_t size = strlen(zone);
    uint8_t *key = hm_arena_alloc(arena, size + 1 + tail.size, 1);
    memcpy(key, zone, size);
    key[size] = ' ';
    if (tail.size) {
        memcpy(key + size + 1, tail.data, tail.size);
    }
    return (struct hm_bytes){key, size + 1 + tail.size};
}

struct hm_bytes hm_dns_key_zone(struct hm_bytes key)
{
    const uint8_t *space = key.size ? memchr(key.data, ' ', key.size) : NULL;
    return (struct hm_bytes){key.data, space ? (size_t)(space - key.data) : key.size};
}

struct hm_bytes hm_dns_key_tail(struct hm_bytes key)
{
    const uint8_t *space = key.size ? memchr(key.data, ' ', key.size) : NULL;
    return space ? (struct hm_bytes){space + 1, key.size - (size_t)(space - key.data) - 1}
                 : (struct hm_bytes){0};
}

bool hm_dns_zone_tail(struct hm_bytes key, const char *zone, struct hm_bytes *tail)
{
    size_t size = strlen(zone);
    if (key.size <= size || memcmp(key.data, zone, size) != 0 || key.data[size] != ' ') {
        return false;
    }
    *tail = (struct hm_bytes){key.data + size + 1, key.size - size - 1};
    return true;
}

/* ---- records ---- */

const struct hm_module_record *hm_dns_record_find(const struct hm_records *records,
                                                  const char *scope, struct hm_bytes key)
{
    struct hm_name name = hm_name_of(scope);
    return hm_module_find_record(records, &name, key);
}

bool hm_dns_zone_option(const struct hm_records *records, const char *zone, const char *option,
                        struct hm_bytes *value)
{
    HM_LOCAL(hm_arena, arena);
    const struct hm_module_record *record = hm_dns_record_find(
        records, HM_DNS_SCOPE_OPTIONS, hm_dns_zone_key(&arena, zone, hm_bytes_of_text(option)));
    if (record && value) {
        *value = record->value;
    }
    return record != NULL;
}

struct hm_dns_walk hm_dns_walk(const struct hm_records *records, const char *scope,
                               const char *zone)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_dns_walk walk = {records, hm_name_of(scope), zone, 0};
    struct hm_bytes before = {0};
    if (zone) {
        before = hm_dns_zone_key(&arena, zone, before);
    }
    walk.next_index = hm_module_records_after(records, &walk.scope, before);
    return walk;
}

const struct hm_module_record *hm_dns_walk_next(struct hm_dns_walk *walk, struct hm_bytes *tail)
{
    struct hm_bytes key;
    const struct hm_module_record *at =
        hm_module_record_at(walk->records, &walk->scope, walk->next_index);
    if (!at || (walk->zone && !hm_dns_zone_tail(at->key, walk->zone, &key))) {
        return NULL;
    }
    if (tail) {
        *tail = walk->zone ? key : at->key;
    }
    walk->next_index++;
    return at;
}

size_t hm_dns_record_count(const struct hm_records *records, const char *scope, const char *zone)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_dns_walk walk = hm_dns_walk(records, scope, zone);
    struct hm_bytes end = hm_dns_zone_key(&arena, zone ? zone : "\xff", (struct hm_bytes){0});
    ((uint8_t *)end.data)[end.size - 1]++; /* the first key after all keys with this prefix */
    return hm_module_records_after(records, &walk.scope, end) - walk.next_index;
}

/* ---- writes ---- */

struct hm_module_write hm_dns_write_new(struct hm_arena *arena, size_t capacity)
{
    struct hm_module_write write = {0};
    write.conditions = hm_arena_alloc(arena, capacity, sizeof *write.conditions);
    write.changes = hm_arena_alloc(arena, capacity, sizeof *write.changes);
    return write;
}

void hm_dns_write_change(struct hm_module_write *write, const char *scope, struct hm_bytes key,
                         bool present, struct hm_bytes value)
{
    if (write->changes_count < HM_DNS_CHANGES_MAX) {
        write->changes[write->changes_count++] =
            (struct hm_module_change){hm_name_of(scope), key, present, value};
    }
}

void hm_dns_write_if(struct hm_module_write *write, const char *scope, struct hm_bytes key,
                     uint64_t index)
{
    write->conditions[write->conditions_count++] =
        (struct hm_module_condition){hm_name_of(scope), key, index};
}

void hm_dns_write_if_same(struct hm_module_write *write, const struct hm_records *records,
                          const char *scope, struct hm_bytes key)
{
    const struct hm_module_record *record = hm_dns_record_find(records, scope, key);
    hm_dns_write_if(write, scope, key, record ? record->index : 0);
}
