/* The rings are K pseudo-random orderings of all members, by a hash of the ring number and node
 * id (Rapid, ATC'18, section 4.1). Control nodes store the complete rings; other nodes store
 * only their neighbors (see partial_view.h). Members are small integers that the caller maps to
 * ids. */
#pragma once

#include "core/base/ids.h"

#define HM_RINGS_MAX     32u
#define HM_RINGS_DEFAULT 8u
/* Members tracked per direction. The nearest is the observer or subject; the second is its
 * backup. */
#define HM_RINGS_DEPTH     2u
#define HM_RINGS_SLICE_MAX (2u * HM_RINGS_DEPTH * HM_RINGS_MAX)

/* Returns the hash of an id for hm_ring_position. All nodes compute the same value. */
uint64_t hm_ring_hash(const struct hm_id *id);
/* Returns a node's position on ring `ring`, counted from 0. Rings are sorted by position, then
 * id. */
uint64_t hm_ring_position(uint32_t ring, uint64_t hash);

struct hm_rings_config {
    uint32_t rings; /* number of rings, 1..HM_RINGS_MAX; 0: HM_RINGS_DEFAULT */
    /* Returns the id of a member, which must not change while the member is on the rings. */
    const struct hm_id *(*id_of)(const void *context, uint32_t member);
    const void *context;
};

/* Consecutive members of one ring. */
struct hm_rings_block {
    uint32_t *members;
    uint32_t count; /* number of members in the block; at least 1 */
};

/* One ring, in blocks, so that adding or removing a member moves one block at most. */
struct hm_rings_ring {
    struct hm_rings_block *blocks;
    size_t count;
};

/* A zeroed struct is valid and has no rings; adding a member to it has no effect. */
struct hm_rings {
    struct hm_rings_config config;
    struct hm_rings_ring rings[HM_RINGS_MAX];
    size_t count; /* number of members */
};

void hm_rings_init(struct hm_rings *rings, const struct hm_rings_config *config);
void hm_rings_fini(struct hm_rings *rings);

/* Add a new member or remove an existing member, in O(log members) comparisons per ring. */
void hm_rings_add(struct hm_rings *rings, uint32_t member);
void hm_rings_remove(struct hm_rings *rings, uint32_t member);

/* Writes up to `capacity` distinct successors of `id` on a ring, or predecessors if `forward` is
 * false, nearest first. Excludes `id`, which need not be on the rings. Returns the count. */
size_t hm_rings_neighbors(const struct hm_rings *rings, uint32_t ring, const struct hm_id *id,
                          bool forward, uint32_t *out, size_t capacity);
/* Writes up to `capacity` distinct observers of `id`: on each ring, the nearest predecessor for
 * which `is_live` is true (NULL accepts all). `id` need not be on the rings. Returns the count. */
size_t hm_rings_observers(const struct hm_rings *rings, const struct hm_id *id,
                          bool (*is_live)(void *context, const struct hm_id *id), void *context,
                          uint32_t *out, size_t capacity);
/* Writes the distinct members in the slice of `id` and returns the count. `out` must hold
 * HM_RINGS_SLICE_MAX entries. */
size_t hm_rings_slice(const struct hm_rings *rings, const struct hm_id *id, uint32_t *out);
