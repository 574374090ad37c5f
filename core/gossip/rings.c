#include "core/gossip/rings.h"

#include "core/base/memory.h"

#include <string.h>

#define BLOCK_MAX 256u /* maximum number of members in a block */

/* The position of a member in the blocks of a ring, or its insertion point. */
struct ring_position {
    size_t block;
    size_t at;
};

/* An id and its position on a ring. */
struct key {
    const struct hm_id *id;
    uint64_t position;
};

uint64_t hm_ring_hash(const struct hm_id *id)
{
    return hm_hash_id(0, id);
}

/* The finalizer of SplitMix64 (Steele, Lea, Flood 2014): cheap, as the strong hash of the id is
 * made once for all rings. */
uint64_t hm_ring_position(uint32_t ring, uint64_t hash)
{
    uint64_t position = hash + (ring + 1) * 0x9e3779b97f4a7c15u;
    position = (position ^ position >> 30) * 0xbf58476d1ce4e5b9u;
    position = (position ^ position >> 27) * 0x94d049bb133111ebu;
    return position ^ position >> 31;
}

void hm_rings_init(struct hm_rings *rings, const struct hm_rings_config *config)
{
    *rings = (struct hm_rings){.config = *config};
    if (rings->config.rings == 0) {
        rings->config.rings = HM_RINGS_DEFAULT;
    }
    HM_ASSERT(rings->config.rings <= HM_RINGS_MAX);
}

void hm_rings_fini(struct hm_rings *rings)
{
    HM_EACH(rings->rings, rings->config.rings, ring) {
        HM_FREE_ALL(ring->blocks, ring->count, block, hm_free(block->members));
    }
    *rings = (struct hm_rings){0};
}

static struct key key_of(uint32_t ring, const struct hm_id *id)
{
    return (struct key){id, hm_ring_position(ring, hm_ring_hash(id))};
}

static bool is_before(const struct hm_rings *rings, uint32_t ring, uint32_t member,
                      const struct key *key)
{
    struct key other = key_of(ring, rings->config.id_of(rings->config.context, member));
    return other.position != key->position ? other.position < key->position
                                           : hm_id_compare(other.id, key->id) < 0;
}

/* Finds the first member that is not before the key, or the end of the ring. */
static struct ring_position find_ring_position(const struct hm_rings *rings, uint32_t number,
                                               const struct key *key)
{
    const struct hm_rings_ring *ring = &rings->rings[number];
    const struct hm_rings_block *blocks = ring->blocks;
    /* The first block whose last member is not before the key. */
    struct ring_position ring_position = {
        .block =
            HM_SEARCH(ring->count, at,
                      is_before(rings, number, blocks[at].members[blocks[at].count - 1], key))};
    if (ring_position.block < ring->count) {
        const struct hm_rings_block *block = &blocks[ring_position.block];
        ring_position.at =
            HM_SEARCH(block->count - 1, at, is_before(rings, number, block->members[at], key));
    }
    return ring_position;
}

static struct hm_rings_block *insert_block(struct hm_rings_ring *ring, size_t at)
{
    HM_INSERT(ring->blocks, ring->count, at) = (struct hm_rings_block){0};
    return &ring->blocks[at];
}

/* Blocks grow in steps of eight members: little memory is unused, few additions move a block. */
static size_t room_for(uint32_t count)
{
    return ((size_t)count + 7) / 8 * 8;
}

static void resize_block(struct hm_rings_block *block, uint32_t count)
{
    if (!block->members || room_for(count) != room_for(block->count)) {
        block->members = hm_resize(block->members, room_for(count), sizeof *block->members);
    }
    block->count = count;
}

static void split_block(struct hm_rings_ring *ring, size_t at)
{
    insert_block(ring, at + 1);
    struct hm_rings_block *first = &ring->blocks[at];
    struct hm_rings_block *second = first + 1;
    uint32_t half = first->count / 2;
    resize_block(second, first->count - half);
    memcpy(second->members, first->members + half, second->count * sizeof *second->members);
    resize_block(first, half);
}

static void add_to_ring(struct hm_rings *rings, uint32_t number, uint32_t member)
{
    struct hm_rings_ring *ring = &rings->rings[number];
    struct key key = key_of(number, rings->config.id_of(rings->config.context, member));
    struct ring_position ring_position = find_ring_position(rings, number, &key);
    if (ring->count == 0) {
        insert_block(ring, 0);
    } else if (ring_position.block == ring->count) {
        ring_position =
            (struct ring_position){ring->count - 1, ring->blocks[ring->count - 1].count};
    }
    if (ring->blocks[ring_position.block].count == BLOCK_MAX) {
        split_block(ring, ring_position.block);
        uint32_t half = ring->blocks[ring_position.block].count;
        if (ring_position.at > half) {
            ring_position =
                (struct ring_position){ring_position.block + 1, ring_position.at - half};
        }
    }
    struct hm_rings_block *block = &ring->blocks[ring_position.block];
    HM_ASSERT(block->count < BLOCK_MAX && ring_position.at <= block->count);
    HM_ASSERT(ring_position.at == 0 ||
              is_before(rings, number, block->members[ring_position.at - 1], &key));
    size_t behind = block->count - ring_position.at;
    resize_block(block, block->count + 1);
    memmove(block->members + ring_position.at + 1, block->members + ring_position.at,
            behind * sizeof *block->members);
    block->members[ring_position.at] = member;
}

void hm_rings_add(struct hm_rings *rings, uint32_t member)
{
    for (uint32_t ring = 0; ring < rings->config.rings; ring++) {
        add_to_ring(rings, ring, member);
    }
    if (rings->config.rings > 0) {
        rings->count++;
    }
}

static void remove_from_rings(struct hm_rings *rings, uint32_t number, uint32_t member)
{
    struct hm_rings_ring *ring = &rings->rings[number];
    struct key key = key_of(number, rings->config.id_of(rings->config.context, member));
    struct ring_position ring_position = find_ring_position(rings, number, &key);
    HM_ASSERT(ring_position.block < ring->count &&
              ring->blocks[ring_position.block].members[ring_position.at] == member);
    struct hm_rings_block *block = &ring->blocks[ring_position.block];
    memmove(block->members + ring_position.at, block->members + ring_position.at + 1,
            (block->count - ring_position.at - 1) * sizeof *block->members);
    if (block->count > 1) {
        resize_block(block, block->count - 1);
        return;
    }
    hm_free(block->members);
    HM_REMOVE(ring->blocks, ring->count, ring_position.block, 1);
}

void hm_rings_remove(struct hm_rings *rings, uint32_t member)
{
    for (uint32_t ring = 0; ring < rings->config.rings; ring++) {
        remove_from_rings(rings, ring, member);
    }
    if (rings->config.rings > 0) {
        rings->count--;
    }
}

/* ---- traversal ---- */

/* Returns the member at `ring_position` and advances, wrapping around at the end. */
static uint32_t step_forward(const struct hm_rings_ring *ring, struct ring_position *ring_position)
{
    if (ring_position->block >= ring->count) {
        *ring_position = (struct ring_position){0, 0};
    }
    uint32_t member = ring->blocks[ring_position->block].members[ring_position->at];
    if (++ring_position->at == ring->blocks[ring_position->block].count) {
        *ring_position = (struct ring_position){ring_position->block + 1, 0};
    }
    return member;
}

static uint32_t step_back(const struct hm_rings_ring *ring, struct ring_position *ring_position)
{
    if (ring_position->at == 0) {
        if (ring_position->block == 0) {
            ring_position->block = ring->count;
        }
        ring_position->block--;
        ring_position->at = ring->blocks[ring_position->block].count;
    }
    return ring->blocks[ring_position->block].members[--ring_position->at];
}

size_t hm_rings_neighbors(const struct hm_rings *rings, uint32_t number, const struct hm_id *id,
                          bool forward, uint32_t *out, size_t capacity)
{
    const struct hm_rings_ring *ring = &rings->rings[number];
    struct key key = key_of(number, id);
    struct ring_position ring_position = find_ring_position(rings, number, &key);
    size_t count = 0;
    for (size_t steps = 0; steps < rings->count && count < capacity; steps++) {
        uint32_t member =
            forward ? step_forward(ring, &ring_position) : step_back(ring, &ring_position);
        if (!hm_id_equal(rings->config.id_of(rings->config.context, member), id)) {
            out[count++] = member;
        } else if (steps > 0) {
            break; /* the whole ring was seen */
        }
    }
    return count;
}

static void add_distinct(uint32_t *out, size_t *count, size_t capacity, uint32_t member)
{
    if (*count < capacity && !HM_FIND(out, *count, known, *known == member)) {
        out[(*count)++] = member;
    }
}

size_t hm_rings_observers(const struct hm_rings *rings, const struct hm_id *id,
                          bool (*is_live)(void *context, const struct hm_id *id), void *context,
                          uint32_t *out, size_t capacity)
{
    size_t count = 0;
    for (uint32_t number = 0; number < rings->config.rings; number++) {
        struct key key = key_of(number, id);
        struct ring_position ring_position = find_ring_position(rings, number, &key);
        for (size_t steps = 0; steps < rings->count; steps++) {
            uint32_t member = step_back(&rings->rings[number], &ring_position);
            const struct hm_id *other = rings->config.id_of(rings->config.context, member);
            if (hm_id_equal(other, id)) {
                break; /* the whole ring was seen */
            }
            if (!is_live || is_live(context, other)) {
                add_distinct(out, &count, capacity, member);
                break;
            }
        }
    }
    return count;
}

size_t hm_rings_slice(const struct hm_rings *rings, const struct hm_id *id, uint32_t *out)
{
    size_t count = 0;
    for (uint32_t ring = 0; ring < rings->config.rings; ring++) {
        for (int forward = 0; forward < 2; forward++) {
            uint32_t neighbors[HM_RINGS_DEPTH];
            size_t found = hm_rings_neighbors(rings, ring, id, forward, neighbors, HM_RINGS_DEPTH);
            for (size_t i = 0; i < found; i++) {
                add_distinct(out, &count, HM_RINGS_SLICE_MAX, neighbors[i]);
            }
        }
    }
    return count;
}
