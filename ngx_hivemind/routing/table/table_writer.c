#include "ngx_hivemind/routing/table/table_writer.h"

#include "ngx_hivemind/routing/table/table_layout.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>

/* Least growth of the table's memory. */
#define GROWTH_BYTES (256u << 10)

/* ---- memory ---- */

static unsigned class_of(uint64_t bytes)
{
    unsigned class = 0;
    while (((uint64_t)UNIT << class) < bytes) {
        class ++;
    }
    return class;
}

static void add_free_block(struct hm_free_blocks *free_blocks, uint64_t unit_offset)
{
    HM_APPEND(free_blocks->items, free_blocks->count) = (uint32_t)unit_offset;
}

/* Releases the memory of removed routes for new ones. The counter `reuses` is raised first: a
 * reader that sees any byte written there afterwards also sees the new count, and a reader that
 * starts with the new count finds no route in that memory. */
static void reuse_freed(struct hm_writer *writer)
{
    struct hm_table_header *header = header_of(writer->table);
    __atomic_store_n(&header->reuses, header->reuses + 1, __ATOMIC_RELEASE);
    __atomic_thread_fence(__ATOMIC_SEQ_CST);
    for (unsigned class = 0; class < HM_WRITER_CLASSES; class ++) {
        struct hm_free_blocks *freed = &writer->freed[class];
        for (size_t i = 0; i < freed->count; i++) {
            add_free_block(&writer->free_blocks[class], freed->items[i]);
        }
        freed->count = 0;
    }
}

/* Takes a free place of this size class, splitting a larger one if necessary; 0: there is none. */
static uint64_t allocate_free_block(struct hm_writer *writer, unsigned class)
{
    unsigned from = class;
    while (from < HM_WRITER_CLASSES && writer->free_blocks[from].count == 0) {
        from++;
    }
    if (from == HM_WRITER_CLASSES) {
        return 0;
    }
    uint64_t unit_offset = writer->free_blocks[from].items[--writer->free_blocks[from].count];
    while (from > class) {
        from--;
        add_free_block(&writer->free_blocks[from], unit_offset + (1ull << from));
    }
    return unit_offset;
}

/* Allocates the memory now, so that a later write cannot fail with SIGBUS. */
static bool grow_table(int fd, uint64_t from, uint64_t to)
{
    return posix_fallocate(fd, (off_t)from, (off_t)(to - from)) == 0;
}

static uint64_t allocate_new_block(struct hm_writer *writer, unsigned class)
{
    struct hm_table_header *header = header_of(writer->table);
    uint64_t bytes = (uint64_t)UNIT << class, end = writer->end + bytes;
    if (end > header->size) {
        uint64_t size = end > header->size + GROWTH_BYTES ? end : header->size + GROWTH_BYTES;
        size = hm_min(size, writer->table->map_bytes);
        if (end > size || !grow_table(writer->table->fd, header->size, size)) {
            return 0;
        }
        __atomic_store_n(&header->size, size, __ATOMIC_RELEASE);
    }
    uint64_t unit_offset = writer->end / UNIT;
    writer->end = end;
    return unit_offset;
}

/* Allocates `bytes`. Returns the place in units; 0: no memory. */
static uint64_t allocate_block(struct hm_writer *writer, uint64_t bytes)
{
    unsigned class = class_of(bytes);
    if (class >= HM_WRITER_CLASSES) {
        return 0;
    }
    if (writer->free_blocks[class].count == 0 && writer->freed[class].count > 0) {
        reuse_freed(writer);
    }
    uint64_t unit_offset = allocate_free_block(writer, class);
    if (unit_offset == 0) {
        unit_offset = allocate_new_block(writer, class);
    }
    if (unit_offset == 0) {
        reuse_freed(writer);
        unit_offset = allocate_free_block(writer, class);
    }
    return unit_offset;
}

static void free_block(struct hm_writer *writer, uint64_t unit_offset, uint64_t bytes)
{
    add_free_block(&writer->freed[class_of(bytes)], unit_offset);
}

/* ---- the counts in the header ---- */

struct route_counts {
    uint64_t ruled;
    uint64_t private_names;
    uint64_t paused;
};

static struct route_counts count_route(const struct hm_route *route)
{
    return (struct route_counts){hm_route_rules(route).size > 0,
                                 (hm_route_marks(route) & HM_ROUTE_PRIVATE) != 0,
                                 hm_route_is_paused(route)};
}

static void raise_counts(struct hm_writer *writer, struct route_counts counts)
{
    struct hm_table_header *header = header_of(writer->table);
    (void)__atomic_fetch_add(&header->routes_with_rules, counts.ruled, __ATOMIC_RELEASE);
    (void)__atomic_fetch_add(&header->private_names, counts.private_names, __ATOMIC_RELEASE);
    (void)__atomic_fetch_add(&header->paused_services, counts.paused, __ATOMIC_RELEASE);
}

static void lower_counts(struct hm_writer *writer, struct route_counts counts)
{
    raise_counts(writer,
                 (struct route_counts){-counts.ruled, -counts.private_names, -counts.paused});
}

/* ---- memory state after the previous writer ---- */

struct extent {
    uint64_t unit_offset, units;
};

static int compare_extents(const void *a, const void *b)
{
    const struct extent *first = a, *second = b;
    return first->unit_offset < second->unit_offset ? -1 : first->unit_offset > second->unit_offset;
}

/* Adds the memory between two places in use to the freed one. */
static void free_gap(struct hm_writer *writer, uint64_t from, uint64_t to)
{
    while (from < to) {
        unsigned class = 0;
        while (class + 1 < HM_WRITER_CLASSES && from + (2ull << class) <= to) {
            class ++;
        }
        add_free_block(&writer->freed[class], from);
        from += 1ull << class;
    }
}

static void find_memory(struct hm_writer *writer)
{
    uint64_t count = 0;
    const uint64_t *slots = hm_table_slots(writer->table, &count);
    HM_ASSERT(slots);
    HM_AUTO_FREE struct extent *used = hm_alloc(count + 1, sizeof *used);
    size_t used_count = 1;
    struct route_counts total = {};
    used[0].unit_offset = (uint64_t)((const uint8_t *)slots - writer->table->map) / UNIT;
    used[0].units = 1ull << class_of(count * sizeof *slots);
    for (uint64_t i = 0; i < count; i++) {
        struct hm_route route;
        if (slots[i] != SLOT_FREE) {
            writer->used_slots++;
        }
        if (slots[i] != SLOT_FREE && slots[i] != SLOT_GONE &&
            hm_table_route(writer->table, slots[i], &route)) {
            writer->routes++;
            const struct route_counts counts = count_route(&route);
            total.ruled += counts.ruled;
            total.private_names += counts.private_names;
            total.paused += counts.paused;
            used[used_count].unit_offset = slots[i] & UINT32_MAX;
            used[used_count++].units = 1ull << class_of(route.size);
        }
    }
    struct hm_table_header *header = header_of(writer->table);
    __atomic_store_n(&header->routes_with_rules, total.ruled, __ATOMIC_RELEASE);
    __atomic_store_n(&header->private_names, total.private_names, __ATOMIC_RELEASE);
    __atomic_store_n(&header->paused_services, total.paused, __ATOMIC_RELEASE);
    HM_SORT(used, used_count, compare_extents);
    uint64_t at = HEADER_BYTES / UNIT;
    for (size_t i = 0; i < used_count; i++) {
        free_gap(writer, at, used[i].unit_offset);
        at = used[i].unit_offset + used[i].units;
    }
    writer->end = at * UNIT;
}

/* Locks the table for this process. A lock of flock(2) would be shared by every process that
 * inherited the descriptor. */
static bool lock_table(const struct hm_table *table, short type)
{
    struct flock lock = {.l_type = type, .l_whence = SEEK_SET};
    return fcntl(table->fd, F_SETLK, &lock) == 0;
}

enum hm_status hm_writer_open(struct hm_writer *writer, struct hm_table *table)
{
    if (!table->map) {
        return HM_NOT_FOUND;
    }
    if (!lock_table(table, F_WRLCK)) {
        return errno == EAGAIN || errno == EACCES ? HM_BUSY : HM_IO;
    }
    if (!hm_table_map(table, true)) {
        return HM_IO;
    }
    *writer = (struct hm_writer){.table = table};
    __atomic_store_n(&header_of(table)->abandoned_at, 0, __ATOMIC_RELAXED);
    find_memory(writer);
    return HM_OK;
}

void hm_writer_close(struct hm_writer *writer)
{
    for (unsigned class = 0; class < HM_WRITER_CLASSES; class ++) {
        hm_free(writer->free_blocks[class].items);
        hm_free(writer->freed[class].items);
    }
    hm_route_keys_fini(&writer->changes);
    if (writer->table) {
        (void)!lock_table(writer->table, F_UNLCK);
        (void)!hm_table_map(writer->table, false);
    }
    *writer = (struct hm_writer){0};
}

/* ---- changes ---- */

static void set_slot(struct hm_writer *writer, uint64_t *at, uint64_t slot)
{
    struct hm_table_header *header = header_of(writer->table);
    __atomic_store_n(at, slot, __ATOMIC_RELEASE);
    __atomic_store_n(&header->generation, header->generation + 1, __ATOMIC_RELEASE);
}

static uint64_t *free_slot(uint64_t *slots, uint64_t count, uint64_t hash)
{
    uint64_t at = hash & (count - 1);
    while (slots[at] != SLOT_FREE) {
        at = (at + 1) & (count - 1);
    }
    return &slots[at];
}

/* Replaces the index by one with enough room and without slots of removed routes. */
static bool renew_index(struct hm_writer *writer)
{
    uint64_t count = 0, log = 6;
    const uint64_t *old = hm_table_slots(writer->table, &count);
    while ((1ull << log) < writer->routes * 2 + 2) {
        log++;
    }
    uint64_t bytes = sizeof *old << log, unit_offset = allocate_block(writer, bytes);
    if (unit_offset == 0) {
        return false;
    }
    uint64_t *slots = (uint64_t *)(void *)(writer->table->map + unit_offset * UNIT);
    memset(slots, 0, bytes);
    for (uint64_t i = 0; i < count; i++) {
        struct hm_route route;
        struct hm_route_key key;
        if (old[i] != SLOT_FREE && old[i] != SLOT_GONE &&
            hm_table_route(writer->table, old[i], &route) &&
            hm_route_key_set(&key, route.kind, hm_route_name(&route))) {
            *free_slot(slots, 1ull << log, key.hash) = old[i];
        }
    }
    uint64_t old_block = (uint64_t)((const uint8_t *)old - writer->table->map) / UNIT;
    __atomic_store_n(&header_of(writer->table)->index, unit_offset << 8 | log, __ATOMIC_RELEASE);
    free_block(writer, old_block, count * sizeof *old);
    writer->used_slots = writer->routes;
    return true;
}

/* The slot for a key that is not in the index; NULL: no memory for a larger index. */
static uint64_t *new_slot(struct hm_writer *writer, uint64_t hash)
{
    uint64_t count = 0;
    uint64_t *slots = hm_table_slots(writer->table, &count);
    if ((writer->used_slots + 1) * 4 > count * 3) {
        /* One slot must stay free, because it ends a search. */
        if (!renew_index(writer) && writer->used_slots + 2 > count) {
            return NULL;
        }
        slots = hm_table_slots(writer->table, &count);
    }
    HM_ASSERT(writer->used_slots < count);
    return free_slot(slots, count, hash);
}

static uint64_t write_route(struct hm_writer *writer, struct hm_bytes route)
{
    uint64_t unit_offset = allocate_block(writer, route.size);
    if (unit_offset) {
        memcpy(writer->table->map + unit_offset * UNIT, route.data, route.size);
    }
    return unit_offset;
}

static enum hm_status replace_route(struct hm_writer *writer, uint64_t *at,
                                    const struct hm_route *old, uint64_t hash,
                                    struct hm_bytes route)
{
    uint64_t old_block = *at & UINT32_MAX, unit_offset = write_route(writer, route);
    if (unit_offset == 0 && class_of(route.size) > class_of(old->size)) {
        return HM_FULL;
    }
    free_block(writer, old_block, old->size);
    if (unit_offset == 0) {
        /* Reuse the memory of the old route. For an instant readers find neither. */
        set_slot(writer, at, SLOT_GONE);
        unit_offset = write_route(writer, route);
        HM_ASSERT(unit_offset);
    }
    set_slot(writer, at, slot_of(hash, unit_offset));
    return HM_OK;
}

enum hm_status hm_writer_put(struct hm_writer *writer, struct hm_bytes bytes)
{
    struct hm_route route, old;
    struct hm_route_key key;
    bool possible = hm_route_open(&route, bytes) && route.size == bytes.size &&
                    hm_route_key_set(&key, route.kind, hm_route_name(&route));
    HM_ASSERT(possible && !route.gone);
    uint64_t *at = hm_table_slot(writer->table, &key, &old);
    if (at && hm_bytes_equal((struct hm_bytes){old.data, old.size}, bytes)) {
        return HM_OK;
    }
    const struct route_counts counts = count_route(&route);
    raise_counts(writer, counts);
    if (at) {
        const struct route_counts old_counts = count_route(&old);
        enum hm_status status = replace_route(writer, at, &old, key.hash, bytes);
        lower_counts(writer, status == HM_OK ? old_counts : counts);
        if (status != HM_OK) {
            return status;
        }
    } else {
        uint64_t *slot = new_slot(writer, key.hash),
                 unit_offset = slot ? write_route(writer, bytes) : 0;
        if (unit_offset == 0) {
            lower_counts(writer, counts);
            return HM_FULL;
        }
        set_slot(writer, slot, slot_of(key.hash, unit_offset));
        writer->used_slots++;
        writer->routes++;
    }
    hm_route_keys_add(&writer->changes, &key);
    return HM_OK;
}

void hm_writer_remove(struct hm_writer *writer, const struct hm_route_key *key)
{
    struct hm_route old;
    uint64_t *at = hm_table_slot(writer->table, key, &old);
    if (at) {
        HM_ASSERT(writer->routes > 0);
        free_block(writer, *at & UINT32_MAX, old.size);
        set_slot(writer, at, SLOT_GONE);
        lower_counts(writer, count_route(&old));
        writer->routes--;
        hm_route_keys_add(&writer->changes, key);
    }
}

void hm_writer_mark_complete(struct hm_writer *writer)
{
    __atomic_store_n(&header_of(writer->table)->is_complete, 1, __ATOMIC_RELAXED);
}

void hm_writer_current(struct hm_writer *writer, bool current)
{
    if (current) {
        hm_writer_mark_complete(writer);
    }
    __atomic_store_n(&header_of(writer->table)->current, current, __ATOMIC_RELEASE);
}

void hm_writer_abandon(struct hm_writer *writer, hm_ms now)
{
    __atomic_store_n(&header_of(writer->table)->abandoned_at, now, __ATOMIC_RELAXED);
}
