/* Array helpers that only the core uses. The allocator is in hivemind/base.h. */
#pragma once

#include <hivemind/base.h>

/* Like HM_APPEND, but inserts at index `at` and shifts the later items. */
#define HM_INSERT(array, count, at)                          \
    (*({                                                     \
        const size_t at_ = (at);                             \
        (array) = hm_grow(array, count, sizeof *(array));    \
        hm_open_gap(array, (count)++, at_, sizeof *(array)); \
        &(array)[at_];                                       \
    }))
void hm_open_gap(void *array, size_t count, size_t at, size_t size);

/* Like HM_APPEND, for a queue whose `count` items start at index `first`. When the array is
 * full, the items move to the front if that frees enough space. */
#define HM_ENQUEUE(array, first, count)                                       \
    (*((array) = hm_make_queue_room(array, &(first), count, sizeof *(array)), \
       &(array)[(first) + (count)++]))
void *hm_make_queue_room(void *array, size_t *first, size_t count, size_t size);

/* Evaluates the cleanup expression `end` for each item, then frees the array. */
#define HM_FREE_ALL(array, count, item, end) \
    do {                                     \
        HM_EACH(array, count, item) {        \
            end;                             \
        }                                    \
        hm_free(array);                      \
    } while (0)

/* Evaluates to the minimum of `value` over an array, or UINT64_MAX if the array is empty. */
#define HM_MIN_OF(array, count, item, value)              \
    ({                                                    \
        uint64_t least_ = UINT64_MAX;                     \
        for (size_t i_ = 0; i_ < (count); i_++) {         \
            typeof(*(array)) *item = &(array)[i_];        \
            least_ = (value) < least_ ? (value) : least_; \
        }                                                 \
        least_;                                           \
    })

/* Shrinks an array that is less than a quarter full, but not below 32 KiB. Returns the array. */
void *hm_shrink(void *array, size_t count, size_t size);

/* Converts the expansion of a macro to a string literal. */
#define HM_AS_TEXT(macro) HM_AS_TEXT_(macro)
#define HM_AS_TEXT_(text) #text
