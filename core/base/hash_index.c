#include "core/base/hash_index.h"

#include "core/base/memory.h"

struct hm_index_cell {
    uint32_t hash; /* 32 bits of the hash; the caller compares keys */
    uint32_t slot; /* the caller's value for this hash; HM_INDEX_END: the cell is free */
};

/* Folds a hash to 32 bits. The multiplication (Knuth 6.4) scatters consecutive values, which
 * would otherwise form long clusters that every removal must scan. */
static uint32_t fold_hash(uint64_t hash)
{
    return (uint32_t)((hash ^ hash >> 32) * UINT64_C(0x9E3779B97F4A7C15) >> 32);
}

static size_t home_slot(const struct hm_index *index, uint32_t hash)
{
    return hash & (index->capacity - 1);
}

static void insert_slot(struct hm_index *index, uint32_t hash, uint32_t slot)
{
    size_t at = home_slot(index, hash);
    while (index->cells[at].slot != HM_INDEX_END) {
        at = (at + 1) & (index->capacity - 1);
    }
    index->cells[at] = (struct hm_index_cell){hash, slot};
}

static void grow_table(struct hm_index *index)
{
    struct hm_index old = *index;
    index->capacity = old.capacity ? old.capacity * 2 : 16;
    index->cells = hm_alloc(index->capacity, sizeof *index->cells);
    hm_index_clear(index);
    for (size_t i = 0; i < old.capacity; i++) {
        if (old.cells[i].slot != HM_INDEX_END) {
            insert_slot(index, old.cells[i].hash, old.cells[i].slot);
        }
    }
    index->used = old.used;
    hm_free(old.cells);
}

uint32_t hm_index_next(const struct hm_index *index, uint64_t hash, size_t *cursor)
{
    uint32_t folded = fold_hash(hash);
    while (*cursor < index->capacity) {
        const struct hm_index_cell *cell =
            &index->cells[(home_slot(index, folded) + *cursor) & (index->capacity - 1)];
        ++*cursor;
        if (cell->slot == HM_INDEX_END) {
            break;
        }
        if (cell->hash == folded) {
            return cell->slot;
        }
    }
    return HM_INDEX_END;
}

void hm_index_add(struct hm_index *index, uint64_t hash, uint32_t slot)
{
    HM_ASSERT(slot != HM_INDEX_END);
    if (4 * (index->used + 1) > 3 * index->capacity) {
        grow_table(index);
    }
    insert_slot(index, fold_hash(hash), slot);
    index->used++;
    HM_ASSERT(4 * index->used <= 3 * index->capacity); /* guarantees that a search terminates */
}

/* Closes the gap left by a removed cell, which avoids tombstones (Knuth 6.4, algorithm R). */
static void close_gap(struct hm_index *index, size_t gap)
{
    size_t mask = index->capacity - 1;
    for (size_t at = (gap + 1) & mask; index->cells[at].slot != HM_INDEX_END;
         at = (at + 1) & mask) {
        size_t from_home = (at - home_slot(index, index->cells[at].hash)) & mask;
        size_t from_gap = (at - gap) & mask;
        if (from_home >= from_gap) {
            index->cells[gap] = index->cells[at];
            gap = at;
        }
    }
    index->cells[gap].slot = HM_INDEX_END;
}

void hm_index_remove(struct hm_index *index, uint64_t hash, uint32_t slot)
{
    HM_ASSERT(index->used > 0);
    size_t mask = index->capacity - 1;
    uint32_t folded = fold_hash(hash);
    size_t at = home_slot(index, folded);
    while (index->cells[at].hash != folded || index->cells[at].slot != slot) {
        HM_ASSERT(index->cells[at].slot != HM_INDEX_END);
        at = (at + 1) & mask;
    }
    close_gap(index, at);
    index->used--;
}

void hm_index_move(struct hm_index *index, uint64_t hash, uint32_t from, uint32_t to)
{
    if (from != to) {
        hm_index_remove(index, hash, from);
        hm_index_add(index, hash, to);
    }
}

void hm_index_clear(struct hm_index *index)
{
    for (size_t i = 0; i < index->capacity; i++) {
        index->cells[i].slot = HM_INDEX_END;
    }
    index->used = 0;
}

void hm_index_fini(struct hm_index *index)
{
    hm_free(index->cells);
    *index = (struct hm_index){0};
}
