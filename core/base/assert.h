/* Bounded invariant checks. Each engine checks its invariants with HM_ASSERT after every input, in
 * a function whose name ends in _check. */
#pragma once

#include <hivemind/base.h>

/* Maximum number of table items checked after one input, which bounds the cost. */
#define HM_CHECK_ITEMS 4u

static inline size_t hm_check_count(size_t count)
{
    return count < HM_CHECK_ITEMS ? count : HM_CHECK_ITEMS;
}

/* Returns the index of the `i`th item to check, for `i` < hm_check_count(count). `turn` should
 * vary between inputs, for example the time, so that all items are eventually checked. */
static inline size_t hm_check_at(size_t count, uint64_t turn, size_t i)
{
    return count <= HM_CHECK_ITEMS ? i : (size_t)((turn + i) % count);
}
