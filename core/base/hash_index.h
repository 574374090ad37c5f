/* A hash index that maps 64-bit hashes to slots, which are indexes into the caller's array. The
 * index stores no keys, so the caller compares them. */
#pragma once

#include <stddef.h>
#include <stdint.h>

struct hm_index_cell;

/* A zeroed struct is a valid empty index. */
struct hm_index {
    struct hm_index_cell *cells; /* linear probing; capacity is 0 or a power of two */
    size_t capacity;
    size_t used; /* cells that hold a slot; 4 * used <= 3 * capacity */
};

/* hm_index_next iterates over the slots for a hash. Start with a cursor of 0, and stop at
 * HM_INDEX_END. */
#define HM_INDEX_END UINT32_MAX
uint32_t hm_index_next(const struct hm_index *index, uint64_t hash, size_t *cursor);
/* Evaluates to the first slot for `hash` that satisfies `is_it`, or HM_INDEX_END. `is_it` is an
 * expression that compares the caller's item at index `slot` with the key. */
#define HM_INDEX_FIND(index, hash, slot, is_it)           \
    ({                                                    \
        const uint64_t hash_ = (hash);                    \
        size_t cursor_ = 0;                               \
        uint32_t slot;                                    \
        do {                                              \
            slot = hm_index_next(index, hash_, &cursor_); \
        } while (slot != HM_INDEX_END && !(is_it));       \
        slot;                                             \
    })

/* Adds `slot` under `hash`. The pair must not exist yet. */
void hm_index_add(struct hm_index *index, uint64_t hash, uint32_t slot);

/* Removes the pair, which must exist. */
void hm_index_remove(struct hm_index *index, uint64_t hash, uint32_t slot);

/* Replaces the existing slot `from` with `to`, after the caller has moved the item. */
void hm_index_move(struct hm_index *index, uint64_t hash, uint32_t from, uint32_t to);

void hm_index_clear(struct hm_index *index);
void hm_index_fini(struct hm_index *index);
