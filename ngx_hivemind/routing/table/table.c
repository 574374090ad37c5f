#include "ngx_hivemind/routing/table/table.h"

#include "ngx_hivemind/routing/table/table_layout.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>

/* Limit of a table's size: more than ten million endpoints. */
#define BYTES_MAX (1u << 30)

#define MAP_BYTES_MIN (16u << 20)
#define SLOTS_LOG_MIN 6

/* Maps address space for the largest table, or for a smaller one where address space is limited. */
static bool map_memory(struct hm_table *table)
{
    for (size_t bytes = BYTES_MAX; bytes >= MAP_BYTES_MIN; bytes /= 2) {
        void *map = mmap(NULL, bytes, PROT_READ | PROT_WRITE, MAP_SHARED, table->fd, 0);
        if (map != MAP_FAILED) {
            table->map = map;
            table->map_bytes = bytes;
            return true;
        }
    }
    return false;
}

enum hm_status hm_table_create(struct hm_table *table)
{
    size_t size = HEADER_BYTES + (sizeof(uint64_t) << SLOTS_LOG_MIN);
    *table =
        (struct hm_table){.fd = memfd_create("hivemind-table", MFD_CLOEXEC | MFD_ALLOW_SEALING)};
    int error = table->fd < 0 ? errno : posix_fallocate(table->fd, 0, (off_t)size);
    if (error == 0 && (fcntl(table->fd, F_ADD_SEALS, F_SEAL_SHRINK) != 0 || !map_memory(table))) {
        error = errno;
    }
    if (error != 0) {
        hm_table_close(table);
        errno = error;
        return HM_IO;
    }
    header_of(table)->size = size;
    header_of(table)->index = (uint64_t)(HEADER_BYTES / UNIT) << 8 | SLOTS_LOG_MIN;
    return HM_OK;
}

bool hm_table_map(struct hm_table *table, bool writable)
{
    char path[32];
    snprintf(path, sizeof path, "/proc/self/fd/%d", table->fd);
    /* A mapping of a read-only descriptor can never be made writable. */
    HM_AUTO_CLOSE int fd = writable ? -1 : open(path, O_RDONLY | O_CLOEXEC);
    void *map = mmap(table->map, table->map_bytes, PROT_READ | (writable ? PROT_WRITE : 0),
                     MAP_SHARED | MAP_FIXED, fd >= 0 ? fd : table->fd, 0);
    return map != MAP_FAILED;
}

void hm_table_close(struct hm_table *table)
{
    if (table->map) {
        munmap(table->map, table->map_bytes);
    }
    hm_close(table->fd);
    *table = (struct hm_table){.fd = -1};
}

bool hm_table_begin(const struct hm_table *table, struct hm_table_reader *reading)
{
    if (!table->map) {
        return false;
    }
    reading->table = table;
    reading->reuses = __atomic_load_n(&header_of(table)->reuses, __ATOMIC_ACQUIRE);
    return true;
}

bool hm_table_end(const struct hm_table_reader *reading)
{
    __atomic_thread_fence(__ATOMIC_ACQUIRE);
    return __atomic_load_n(&header_of(reading->table)->reuses, __ATOMIC_RELAXED) == reading->reuses;
}

uint64_t *hm_table_slots(const struct hm_table *table, uint64_t *count)
{
    uint64_t index = __atomic_load_n(&header_of(table)->index, __ATOMIC_ACQUIRE);
    uint64_t size = __atomic_load_n(&header_of(table)->size, __ATOMIC_ACQUIRE);
    uint64_t at = (index >> 8) * UNIT, slots = 1ull << (index & 31);
    if (size > table->map_bytes || at > size || slots * sizeof(uint64_t) > size - at) {
        return NULL;
    }
    *count = slots;
    return (uint64_t *)(void *)(table->map + at);
}

bool hm_table_route(const struct hm_table *table, uint64_t slot, struct hm_route *out)
{
    uint64_t size = __atomic_load_n(&header_of(table)->size, __ATOMIC_ACQUIRE);
    uint64_t at = (slot & UINT32_MAX) * UNIT;
    return at >= HEADER_BYTES && at < size && size <= table->map_bytes &&
           hm_route_open(out, (struct hm_bytes){table->map + at, (size_t)(size - at)});
}

uint64_t *hm_table_slot(const struct hm_table *table, const struct hm_route_key *key,
                        struct hm_route *out)
{
    uint64_t hash = key->hash, count = 0;
    uint64_t *slots = hm_table_slots(table, &count);
    for (uint64_t tries = 0; slots && tries < count; tries++) {
        uint64_t *at = &slots[(hash + tries) & (count - 1)];
        uint64_t slot = __atomic_load_n(at, __ATOMIC_ACQUIRE);
        if (slot == SLOT_FREE) {
            return NULL;
        }
        if (slot == slot_of(hash, slot & UINT32_MAX) && hm_table_route(table, slot, out) &&
            hm_route_is(out, key)) {
            return at;
        }
    }
    return NULL;
}

bool hm_table_find(const struct hm_table_reader *reading, const struct hm_route_key *key,
                   struct hm_route *out)
{
    return hm_table_slot(reading->table, key, out) != NULL;
}

bool hm_table_find_domain(const struct hm_table_reader *reading, enum hm_route_kind kind,
                          struct hm_bytes name, struct hm_route *out)
{
    struct hm_route_key key;
    bool may_exist = hm_route_key_set(&key, kind, name);
    while (may_exist && !hm_table_find(reading, &key, out)) {
        uint8_t *end = key.name + key.size;
        uint8_t *label = key.name + (key.size >= 2 && memcmp(key.name, "*.", 2) == 0 ? 2 : 0);
        uint8_t *dot = memchr(label, '.', (size_t)(end - label));
        bool is_last = kind == HM_ROUTE_CERTIFICATE && label != key.name;
        if (dot == NULL || dot == key.name || is_last) {
            return false;
        }
        size_t rest = (size_t)(end - dot);
        key.name[0] = '*';
        memmove(key.name + 1, dot, rest);
        may_exist = hm_route_key_set(&key, kind, (struct hm_bytes){key.name, 1 + rest});
    }
    return may_exist;
}

bool hm_table_next(const struct hm_table_reader *reading, uint64_t *cursor, struct hm_route *out)
{
    uint64_t count = 0;
    const uint64_t *slots = hm_table_slots(reading->table, &count);
    while (slots && *cursor < count) {
        uint64_t slot = __atomic_load_n(&slots[(*cursor)++], __ATOMIC_ACQUIRE);
        if (slot != SLOT_FREE && slot != SLOT_GONE && hm_table_route(reading->table, slot, out)) {
            return true;
        }
    }
    return false;
}

bool hm_table_has_rules(const struct hm_table *table)
{
    return table->map &&
           __atomic_load_n(&header_of(table)->routes_with_rules, __ATOMIC_ACQUIRE) != 0;
}

bool hm_table_has_private_names(const struct hm_table *table)
{
    return table->map && __atomic_load_n(&header_of(table)->private_names, __ATOMIC_ACQUIRE) != 0;
}

bool hm_table_has_pauses(const struct hm_table *table)
{
    return table->map && __atomic_load_n(&header_of(table)->paused_services, __ATOMIC_ACQUIRE) != 0;
}

uint64_t hm_table_generation(const struct hm_table *table)
{
    return table->map ? __atomic_load_n(&header_of(table)->generation, __ATOMIC_ACQUIRE) : 0;
}

struct hm_table_details hm_table_details(const struct hm_table *table)
{
    struct hm_table_details details = {0};
    if (table->map) {
        const struct hm_table_header *header = header_of(table);
        details.generation = hm_table_generation(table);
        details.bytes = __atomic_load_n(&header->size, __ATOMIC_RELAXED);
        details.is_complete = __atomic_load_n(&header->is_complete, __ATOMIC_RELAXED);
        details.current = __atomic_load_n(&header->current, __ATOMIC_ACQUIRE);
        details.abandoned_at = __atomic_load_n(&header->abandoned_at, __ATOMIC_RELAXED);
        details.has_rules = hm_table_has_rules(table);
    }
    return details;
}
