/* Assertions detect bugs in Hivemind and stay enabled in release builds. Never use them to
 * validate a message, a committed entry or a file: every node that reads the input would crash
 * together, and again on every restart.
 *
 * Each engine checks its invariants after every input, in a function whose name ends in _check. */
#pragma once

#include <stddef.h>
#include <stdint.h>

/* Prints the failed assertion and its source location, then aborts. */
_Noreturn void hm_assert_failed(const char *claim, const char *file, int line);

#define HM_ASSERT(claim)                                  \
    do {                                                  \
        if (__builtin_expect(!(claim), 0)) {              \
            hm_assert_failed(#claim, __FILE__, __LINE__); \
        }                                                 \
    } while (0)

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
