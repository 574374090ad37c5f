#include "core/name_registry/map.h"

#include "core/base/memory.h"

#include <search.h>
#include <stddef.h>
#include <string.h>

#define BLOCK_NAMES 256u

struct names_block {
    uint16_t count; /* number of entries; > 0 while the block is in a map */
    uint8_t users;  /* reference count: the map, its frozen view, or both */
    struct names_entry *names[BLOCK_NAMES];
};

/* A frozen view of a map: its blocks at that time, and the removed items that they may still
 * reference. */
struct names_frozen_view {
    struct names_block **blocks;
    size_t blocks_count;
    size_t visited; /* number of blocks that names_map_visit_frozen has visited */
    void **removed;
    size_t removed_count;
};

struct hm_bytes names_name(const struct names_entry *entry)
{
    return (struct hm_bytes){entry->text, entry->size};
}

struct hm_bytes names_owner(const struct names_entry *entry)
{
    return (struct hm_bytes){entry->owner->text, entry->owner->size};
}

/* ---- positions ---- */

struct position {
    size_t block;
    size_t at; /* index in the block; may equal the block's count */
    struct names_entry *found;
};

/* Finds a name or its insertion point. Between two blocks, prefers the end of the first. */
static struct position find_position(const struct names_map *map, struct hm_bytes name)
{
    if (map->blocks_count == 0) {
        return (struct position){0};
    }
    /* Find the last block whose first name is <= `name`, or else the first block. */
    size_t index = HM_SEARCH(map->blocks_count - 1, i,
                             hm_bytes_compare(names_name(map->blocks[i + 1]->names[0]), name) <= 0);
    const struct names_block *block = map->blocks[index];
    size_t at = HM_SEARCH(block->count, i, hm_bytes_compare(names_name(block->names[i]), name) < 0);
    bool is_found = at < block->count && hm_bytes_equal(names_name(block->names[at]), name);
    return (struct position){index, at, is_found ? block->names[at] : NULL};
}

const struct names_entry *names_map_find(const struct names_map *map, struct hm_bytes name)
{
    return find_position(map, name).found;
}

/* ---- changes ---- */

static void drop_block(struct names_block *block)
{
    if (--block->users == 0) {
        hm_free(block);
    }
}

/* Returns a writable block, copying it first if the frozen view shares it. */
static struct names_block *writable_block(struct names_map *map, size_t at)
{
    struct names_block *block = map->blocks[at];
    if (block->users > 1) {
        map->blocks[at] = hm_alloc(1, sizeof *block);
        *map->blocks[at] = *block;
        map->blocks[at]->users = 1;
        drop_block(block);
    }
    return map->blocks[at];
}

/* Makes space for an insertion. A full block is split in half, except on an append, so that
 * sorted insertions fill their blocks. */
static struct position make_room(struct names_map *map, struct position position)
{
    struct names_block *block = map->blocks_count ? writable_block(map, position.block) : NULL;
    if (block && block->count < BLOCK_NAMES) {
        return position;
    }
    struct names_block *next = hm_alloc(1, sizeof *next);
    next->users = 1;
    size_t left = 0;
    if (block) {
        left = position.at == BLOCK_NAMES ? BLOCK_NAMES : BLOCK_NAMES / 2;
        next->count = (uint16_t)(BLOCK_NAMES - left);
        memcpy(next->names, block->names + left, next->count * sizeof *next->names);
        block->count = (uint16_t)left;
    }
    HM_INSERT(map->blocks, map->blocks_count, position.block + (block != NULL)) = next;
    bool moved = block && position.at >= left;
    return moved ? (struct position){position.block + 1, position.at - left, NULL} : position;
}

static int compare_owners(const void *a, const void *b)
{
    const struct names_owner *one = a;
    const struct names_owner *other = b;
    return hm_bytes_compare((struct hm_bytes){one->text, one->size},
                            (struct hm_bytes){other->text, other->size});
}

static struct names_owner *acquire_owner(struct names_map *map, struct hm_bytes text)
{
    struct names_owner *owner = hm_alloc(1, offsetof(struct names_owner, text) + text.size);
    owner->size = (uint8_t)text.size;
    memcpy(owner->text, text.data, text.size);
    struct names_owner **known = tsearch(owner, &map->owners, compare_owners);
    HM_ASSERT(known != NULL);
    if (*known != owner) {
        hm_free(owner);
    }
    (*known)->names++;
    return *known;
}

const struct names_entry *names_map_add(struct names_map *map, struct hm_bytes name,
                                        struct hm_bytes owner, uint64_t index, uint64_t time_ms)
{
    HM_ASSERT(name.size >= 1 && name.size <= NAMES_TEXT_BYTES_MAX);
    HM_ASSERT(owner.size >= 1 && owner.size <= NAMES_TEXT_BYTES_MAX);
    struct names_entry *entry = hm_alloc(1, offsetof(struct names_entry, text) + name.size);
    entry->owner = acquire_owner(map, owner);
    entry->index = index;
    entry->time_ms = time_ms < NAMES_TIME_MAX ? time_ms : NAMES_TIME_MAX;
    entry->size = (uint8_t)name.size;
    memcpy(entry->text, name.data, name.size);
    struct position position = make_room(map, find_position(map, name));
    struct names_block *block = map->blocks[position.block];
    hm_open_gap(block->names, block->count++, position.at, sizeof *block->names);
    block->names[position.at] = entry;
    map->count++;
    map->text_bytes += name.size + (entry->owner->names == 1 ? owner.size : 0);
    return entry;
}

/* Frees a removed item, or defers that while a frozen view may reference it. */
static void free_removed(struct names_map *map, void *removed)
{
    if (map->past) {
        HM_APPEND(map->past->removed, map->past->removed_count) = removed;
    } else {
        hm_free(removed);
    }
}

bool names_map_erase(struct names_map *map, struct hm_bytes name)
{
    struct position position = find_position(map, name);
    if (!position.found) {
        return false;
    }
    struct names_owner *owner = position.found->owner;
    struct names_block *block = writable_block(map, position.block);
    HM_REMOVE(block->names, block->count, position.at, 1);
    if (block->count == 0) {
        HM_REMOVE(map->blocks, map->blocks_count, position.block, 1);
        drop_block(block);
    }
    map->count--;
    map->text_bytes -= name.size;
    free_removed(map, position.found);
    if (--owner->names == 0) {
        map->text_bytes -= owner->size;
        tdelete(owner, &map->owners, compare_owners);
        free_removed(map, owner);
    }
    return true;
}

void names_map_walk(const struct names_map *map, struct hm_bytes from,
                    bool (*visit)(void *context, const struct names_entry *entry), void *context)
{
    struct position position = find_position(map, from);
    for (; position.block < map->blocks_count; position.block++, position.at = 0) {
        const struct names_block *block = map->blocks[position.block];
        for (; position.at < block->count; position.at++) {
            if (!visit(context, block->names[position.at])) {
                return;
            }
        }
    }
}

/* ---- the frozen view ---- */

void names_map_freeze(struct names_map *map)
{
    HM_ASSERT(!map->past);
    map->past = hm_alloc(1, sizeof *map->past);
    map->past->blocks = hm_alloc(map->blocks_count, sizeof *map->blocks);
    for (size_t i = 0; i < map->blocks_count; i++) {
        map->past->blocks[i] = map->blocks[i];
        map->blocks[i]->users++;
    }
    map->past->blocks_count = map->blocks_count;
}

bool names_map_visit_frozen(struct names_map *map,
                            bool (*visit)(void *context, const struct names_entry *entry),
                            void *context)
{
    struct names_frozen_view *past = map->past;
    if (past->visited == past->blocks_count) {
        return false;
    }
    const struct names_block *block = past->blocks[past->visited++];
    for (size_t i = 0; i < block->count; i++) {
        visit(context, block->names[i]);
    }
    return true;
}

void names_map_forget(struct names_map *map)
{
    struct names_frozen_view *past = map->past;
    if (past) {
        HM_FREE_ALL(past->blocks, past->blocks_count, block, drop_block(*block));
        HM_FREE_ALL(past->removed, past->removed_count, removed, hm_free(*removed));
        hm_free(past);
        map->past = NULL;
    }
}

static void free_block(struct names_block *block)
{
    for (size_t i = 0; i < block->count; i++) {
        hm_free(block->names[i]);
    }
    drop_block(block);
}

void names_map_fini(struct names_map *map)
{
    names_map_forget(map);
    HM_FREE_ALL(map->blocks, map->blocks_count, block, free_block(*block));
    tdestroy(map->owners, hm_free);
    *map = (struct names_map){0};
}
