/* Memory allocation, dynamic arrays and scoped cleanup. Allocation aborts the process if it
 * fails. */
#pragma once

#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

/* Returns a copy of a string, to be freed with hm_free, or NULL if `text` is NULL. */
char *hm_copy_text(const char *text);
/* Allocates zeroed memory for `count` items of `size` bytes, to be freed with hm_free. */
void *hm_alloc(size_t count, size_t size);

/* Resizes an array, which may be NULL. New items are not zeroed. */
void *hm_resize(void *array, size_t count, size_t size);

/* Frees memory from hm_alloc or hm_resize. Accepts NULL. */
void hm_free(void *memory);

/* Ensures capacity for one more item in an array of `count` items, initially NULL. The capacity
 * is a power of two derived from the count, so the caller need not store it. */
void *hm_grow(void *array, size_t count, size_t size);
/* Appends an item and yields it as an lvalue: `HM_APPEND(items, count) = item;`. */
#define HM_APPEND(array, count) \
    (*((array) = hm_grow(array, count, sizeof *(array)), &(array)[(count)++]))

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

/* Iterates over an array with the pointer `item`. The array must not be reallocated during the
 * loop. */
#define HM_EACH(array, count, item) \
    for (typeof(*(array)) *item = (array); item && item < (array) + (count); item++)

/* Evaluates the cleanup expression `end` for each item, then frees the array. */
#define HM_FREE_ALL(array, count, item, end) \
    do {                                     \
        HM_EACH(array, count, item) {        \
            end;                             \
        }                                    \
        hm_free(array);                      \
    } while (0)

/* Evaluates to a pointer to the first item that satisfies `is_it`, or NULL. `is_it` is an
 * expression that uses the pointer `item`. */
#define HM_FIND(array, count, item, is_it)                   \
    ({                                                       \
        typeof(*(array)) *found_ = NULL;                     \
        for (size_t i_ = 0; i_ < (count) && !found_; i_++) { \
            typeof(*(array)) *item = &(array)[i_];           \
            found_ = (is_it) ? item : NULL;                  \
        }                                                    \
        found_;                                              \
    })

/* Sums the expression `value`, which uses the pointer `item`, over an array. A condition gives
 * the number of matching items. */
#define HM_SUM(array, count, item, value)          \
    ({                                             \
        size_t sum_ = 0;                           \
        for (size_t i_ = 0; i_ < (count); i_++) {  \
            typeof(*(array)) *item = &(array)[i_]; \
            sum_ += (size_t)(value);               \
        }                                          \
        sum_;                                      \
    })
/* Evaluates to the minimum of `value` over an array, or UINT64_MAX if the array is empty. */
#define HM_LEAST(array, count, item, value)               \
    ({                                                    \
        uint64_t least_ = UINT64_MAX;                     \
        for (size_t i_ = 0; i_ < (count); i_++) {         \
            typeof(*(array)) *item = &(array)[i_];        \
            least_ = (value) < least_ ? (value) : least_; \
        }                                                 \
        least_;                                           \
    })

/* Removes `many` items starting at index `at`, shifts the later items, and decreases `count`. */
#define HM_TAKE_OUT(array, count, at, many) \
    ((count) -= (many), hm_close_gap(array, count, at, many, sizeof *(array)))
/* Helper for HM_TAKE_OUT. `count` is the number of remaining items. */
void hm_close_gap(void *array, size_t count, size_t at, size_t many, size_t size);

/* Filters an array in place, preserving the order. `is_wanted` is an expression that uses the
 * pointer `item`. */
#define HM_KEEP(array, count, item, is_wanted) \
    do {                                       \
        size_t kept_ = 0;                      \
        HM_EACH(array, count, item) {          \
            if (is_wanted) {                   \
                (array)[kept_++] = *item;      \
            }                                  \
        }                                      \
        (count) = (typeof(count))kept_;        \
    } while (0)

/* Sorts an array like qsort, but also accepts an empty array that is NULL. */
#define HM_SORT(array, count, compare) hm_sort(array, count, sizeof *(array), compare)
void hm_sort(void *array, size_t count, size_t size, int (*compare)(const void *, const void *));
/* Shrinks an array that is less than a quarter full, but not below 32 KiB. Returns the array. */
void *hm_shrink(void *array, size_t count, size_t size);

/* Closes a descriptor unless it is -1, and preserves `errno`. */
void hm_close(int fd);
/* Zeroes a secret in a way that the compiler cannot optimize away. */
void hm_wipe(void *memory, size_t size);

/* Converts the expansion of a macro to a string literal. */
#define HM_AS_TEXT(macro) HM_AS_TEXT_(macro)
#define HM_AS_TEXT_(text) #text

/* The number of items in a fixed-size array. */
#define HM_COUNT(array) (sizeof(array) / sizeof *(array))
/* Declares a zeroed local struct, and calls TYPE_fini on any exit from the enclosing block. */
#define HM_LOCAL(type, name) struct type name __attribute__((cleanup(type##_fini))) = {0}

/* Formats the variadic arguments that follow `format` into the array `text`. */
#define HM_FORMAT(text, format)                           \
    do {                                                  \
        va_list arguments;                                \
        va_start(arguments, format);                      \
        vsnprintf(text, sizeof(text), format, arguments); \
        va_end(arguments);                                \
    } while (0)

/* Prefix for the declaration of an initialized variable. Calls `function` with the variable's
 * address on any exit from the block, after the return value has been computed. */
#define HM_AUTO(function) __attribute__((cleanup(function)))
/* Variants of HM_AUTO that pass a pointer to hm_free, or a descriptor to hm_close. */
#define HM_AUTO_FREE  HM_AUTO(hm_free_variable)
#define HM_AUTO_CLOSE HM_AUTO(hm_close_variable)

static inline void hm_free_variable(void *pointer)
{
    hm_free(*(void **)pointer);
}

static inline void hm_close_variable(const int *fd)
{
    hm_close(*fd);
}
