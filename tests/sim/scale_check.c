/* Checks the invariants of all partial views, and measures the memory of the simulation. */
#include "tests/sim/scale.h"

#include <malloc.h>

bool scale_views_seem_complete(const struct scale *scale)
{
    uint64_t position = hm_state_view(scale->state)->members_position;
    for (uint32_t i = 0; i < scale->count; i++) {
        const struct scale_node *node = &scale->nodes[i];
        if (!node->dead && node->life == SCALE_IN &&
            (node->slice.position != position || !hm_partial_view_is_complete(&node->slice))) {
            return false;
        }
    }
    return true;
}

int scale_check(const struct scale *scale, uint32_t node)
{
    const struct hm_partial_view *slice = &scale->nodes[node].slice;
    const struct hm_view *view = hm_state_view(scale->state);
    const struct hm_members *members = &view->members;
    if (slice->position != view->members_position) {
        return 1;
    }
    for (uint32_t side = 0; side < 2 * slice->config.rings; side++) {
        uint32_t numbers[HM_RINGS_DEPTH];
        struct hm_peer known[HM_RINGS_DEPTH];
        size_t all = hm_rings_neighbors(&members->rings, side / 2, &slice->config.self,
                                        side % 2 == 0, numbers, HM_RINGS_DEPTH);
        size_t count = hm_partial_view_side_peers(slice, side / 2, side % 2 == 0, known);
        for (size_t i = 0; i < count; i++) {
            if (i >= all || !hm_id_equal(&hm_members_at(members, numbers[i])->id, &known[i].id)) {
                return 0;
            }
        }
    }
    return hm_partial_view_is_complete(slice) ? 2 : 1;
}

size_t scale_heap_bytes(void)
{
    return mallinfo2().uordblks + mallinfo2().hblkhd;
}
