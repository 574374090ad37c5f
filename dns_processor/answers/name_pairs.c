#include "dns_processor/answers/name_pairs.h"

#include "core/base/hash.h"
#include "core/base/memory.h"

#include <hivemind/base.h>

#include <ctype.h>

#define WALKED UINT32_MAX

static uint64_t hash_left(struct hm_bytes left)
{
    uint8_t lower[HM_DOMAIN_MAX];
    size_t size = hm_min(left.size, sizeof lower);
    for (size_t i = 0; i < size; i++) {
        lower[i] = (uint8_t)tolower(left.data[i]);
    }
    return hm_hash(0, (struct hm_bytes){lower, size});
}

static bool is_pair(const struct hm_dns_pair *pair, struct hm_bytes left,
                    const struct hm_name *right)
{
    return pair->left.size == left.size &&
           strncasecmp((const char *)pair->left.data, (const char *)left.data, left.size) == 0 &&
           (!right || hm_name_equal_nocase(&pair->right, right));
}

/* Returns the slot of a pair. If `right` is NULL, any pair with this left name matches. */
static uint32_t find_slot(const struct hm_dns_pairs *pairs, struct hm_bytes left,
                          const struct hm_name *right)
{
    return HM_INDEX_FIND(&pairs->by_left, hash_left(left), slot,
                         is_pair(&pairs->items[slot], left, right));
}

/* Returns the slot of the first pair with this right name. */
static uint32_t find_first(const struct hm_dns_pairs *pairs, const struct hm_name *right)
{
    return HM_INDEX_FIND(&pairs->by_right, hm_hash_name_nocase(right), slot,
                         hm_name_equal_nocase(&pairs->items[slot].right, right));
}

/* Inserts a pair into the list of its right name, after the first one. */
static void link_pair(struct hm_dns_pairs *pairs, uint32_t slot)
{
    struct hm_dns_pair *pair = &pairs->items[slot];
    uint32_t first = find_first(pairs, &pair->right);
    if (first == HM_INDEX_END) {
        hm_index_add(&pairs->by_right, hm_hash_name_nocase(&pair->right), slot);
        return;
    }
    pair->before = first + 1;
    pair->next = pairs->items[first].next;
    if (pair->next) {
        pairs->items[pair->next - 1].before = slot + 1;
    }
    pairs->items[first].next = slot + 1;
}

static void unlink_pair(struct hm_dns_pairs *pairs, uint32_t slot)
{
    const struct hm_dns_pair *pair = &pairs->items[slot];
    uint64_t hash = hm_hash_name_nocase(&pair->right);
    if (pair->next) {
        pairs->items[pair->next - 1].before = pair->before;
    }
    if (pair->before) {
        pairs->items[pair->before - 1].next = pair->next;
    } else {
        hm_index_remove(&pairs->by_right, hash, slot);
        if (pair->next) {
            hm_index_add(&pairs->by_right, hash, pair->next - 1);
        }
    }
}

bool hm_dns_pairs_add(struct hm_dns_pairs *pairs, struct hm_bytes left, const struct hm_name *right)
{
    uint32_t slot = pairs->first_free - 1;
    if (find_slot(pairs, left, right) != HM_INDEX_END) {
        return false;
    }
    if (pairs->first_free > 0) {
        pairs->first_free = pairs->items[slot].next;
    } else {
        pairs->items = hm_grow(pairs->items, pairs->count, sizeof *pairs->items);
        slot = (uint32_t)pairs->count++;
    }
    pairs->items[slot] = (struct hm_dns_pair){.left = hm_bytes_copy(left), .right = *right};
    hm_index_add(&pairs->by_left, hash_left(left), slot);
    link_pair(pairs, slot);
    return true;
}

static void remove_pair(struct hm_dns_pairs *pairs, uint32_t slot)
{
    unlink_pair(pairs, slot);
    hm_index_remove(&pairs->by_left, hash_left(pairs->items[slot].left), slot);
    hm_bytes_free(pairs->items[slot].left);
    pairs->items[slot] = (struct hm_dns_pair){.next = pairs->first_free};
    pairs->first_free = slot + 1;
}

bool hm_dns_pairs_take(struct hm_dns_pairs *pairs, struct hm_bytes left, struct hm_name *right)
{
    uint32_t slot = find_slot(pairs, left, NULL);
    if (slot == HM_INDEX_END) {
        return false;
    }
    *right = pairs->items[slot].right;
    remove_pair(pairs, slot);
    return true;
}

void hm_dns_pairs_remove(struct hm_dns_pairs *pairs, struct hm_bytes left,
                         const struct hm_name *right)
{
    uint32_t slot = find_slot(pairs, left, right);
    HM_ASSERT(slot != HM_INDEX_END);
    remove_pair(pairs, slot);
}

bool hm_dns_pairs_has(const struct hm_dns_pairs *pairs, struct hm_bytes left)
{
    return find_slot(pairs, left, NULL) != HM_INDEX_END;
}

bool hm_dns_pairs_next(const struct hm_dns_pairs *pairs, const struct hm_name *right,
                       uint32_t *cursor, struct hm_bytes *left)
{
    uint32_t slot = *cursor == 0 ? find_first(pairs, right) : *cursor - 1;
    if (*cursor == WALKED || slot == HM_INDEX_END) {
        return false;
    }
    *left = pairs->items[slot].left;
    *cursor = pairs->items[slot].next ? pairs->items[slot].next : WALKED;
    return true;
}

void hm_dns_pairs_fini(struct hm_dns_pairs *pairs)
{
    HM_FREE_ALL(pairs->items, pairs->count, item, hm_bytes_free(item->left));
    hm_index_fini(&pairs->by_left);
    hm_index_fini(&pairs->by_right);
    *pairs = (struct hm_dns_pairs){0};
}
