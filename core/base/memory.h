/* Allocation that cannot fail: a process that is out of memory ends. */
#pragma once

#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

/* A copy of a text, freed with hm_free; NULL stays NULL. */
char *hm_copy_text(const char *text);
/* Zeroed memory for `count` items of `size` bytes; freed with hm_free. Aborts if there is none. */
void *hm_alloc(size_t count, size_t size);

/* Resizes an array; what is new is not zeroed. `array` may be NULL. Aborts when there is none. */
void *hm_resize(void *array, size_t count, size_t size);

/* Frees what hm_alloc or hm_resize gave; NULL is fine. */
void hm_free(void *memory);

/* Makes room for one more item in an array of `count` items, which is NULL at first. Its capacity
 * is a power of two, and follows from the count: nobody has to keep it. */
void *hm_grow(void *array, size_t count, size_t size);
/* A new last item of an array, to assign it: `HM_APPEND(items, count) = item;`. */
#define HM_APPEND(array, count) \
    (*((array) = hm_grow(array, count, sizeof *(array)), &(array)[(count)++]))

/* The same at place `at`: those behind it move on. */
#define HM_INSERT(array, count, at)                          \
    (*({                                                     \
        const size_t at_ = (at);                             \
        (array) = hm_grow(array, count, sizeof *(array));    \
        hm_open_gap(array, (count)++, at_, sizeof *(array)); \
        &(array)[at_];                                       \
    }))
void hm_open_gap(void *array, size_t count, size_t at, size_t size);

/* The same for a queue, whose `count` items begin at place `first`. When the array is full, they
 * move to its begin if that makes much room. */
#define HM_ENQUEUE(array, first, count)                                       \
    (*((array) = hm_make_queue_room(array, &(first), count, sizeof *(array)), \
       &(array)[(first) + (count)++]))
void *hm_make_queue_room(void *array, size_t *first, size_t count, size_t size);

/* A loop over the items of an array, each as the pointer `item`. The array must not move meanwhile.
 */
#define HM_EACH(array, count, item) \
    for (typeof(*(array)) *item = (array); item && item < (array) + (count); item++)

/* Frees an array, after `end`, an expression that frees what each item has. */
#define HM_FREE_ALL(array, count, item, end) \
    do {                                     \
        HM_EACH(array, count, item) {        \
            end;                             \
        }                                    \
        hm_free(array);                      \
    } while (0)

/* The first item of an array that is the wanted one, as a pointer; NULL: there is none. `is_it` is
 * an expression about the pointer `item`. */
#define HM_FIND(array, count, item, is_it)                   \
    ({                                                       \
        typeof(*(array)) *found_ = NULL;                     \
        for (size_t i_ = 0; i_ < (count) && !found_; i_++) { \
            typeof(*(array)) *item = &(array)[i_];           \
            found_ = (is_it) ? item : NULL;                  \
        }                                                    \
        found_;                                              \
    })

/* The sum of an expression about each item of an array, which is the pointer `item`; of a
 * condition, for how many it is true. */
#define HM_SUM(array, count, item, value)          \
    ({                                             \
        size_t sum_ = 0;                           \
        for (size_t i_ = 0; i_ < (count); i_++) {  \
            typeof(*(array)) *item = &(array)[i_]; \
            sum_ += (size_t)(value);               \
        }                                          \
        sum_;                                      \
    })
/* The least value of such an expression; UINT64_MAX: there are no items. */
#define HM_LEAST(array, count, item, value)               \
    ({                                                    \
        uint64_t least_ = UINT64_MAX;                     \
        for (size_t i_ = 0; i_ < (count); i_++) {         \
            typeof(*(array)) *item = &(array)[i_];        \
            least_ = (value) < least_ ? (value) : least_; \
        }                                                 \
        least_;                                           \
    })

/* Takes `many` items out of an array of `count` items, from place `at` on. Those behind move up,
 * and `count` is lowered. */
#define HM_TAKE_OUT(array, count, at, many) \
    ((count) -= (many), hm_close_gap(array, count, at, many, sizeof *(array)))
/* The rest of HM_TAKE_OUT: `count` items are left. */
void hm_close_gap(void *array, size_t count, size_t at, size_t many, size_t size);

/* Leaves only those items in an array that are wanted, in their order. `is_wanted` is an expression
 * about the pointer `item`. */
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

/* Sorts an array as qsort does, which takes no NULL. */
#define HM_SORT(array, count, compare) hm_sort(array, count, sizeof *(array), compare)
void hm_sort(void *array, size_t count, size_t size, int (*compare)(const void *, const void *));
/* Gives memory of an array back if less than a quarter of it is used, but not below 32 KiB. */
void *hm_shrink(void *array, size_t count, size_t size);

/* Closes a descriptor; -1 is fine. `errno` stays that of what failed before. */
void hm_close(int fd);
/* Overwrites a secret. The compiler does not remove this. */
void hm_wipe(void *memory, size_t size);

/* The number of items of an array. */
/* What a macro stands for, as text. */
#define HM_AS_TEXT(macro) HM_AS_TEXT_(macro)
#define HM_AS_TEXT_(text) #text

#define HM_COUNT(array) (sizeof(array) / sizeof *(array))
/* A struct of the block that declares it, all zero at first: its function TYPE_fini is called where
 * the block ends, whichever way. */
#define HM_LOCAL(type, name) struct type name __attribute__((cleanup(type##_fini))) = {0}

/* Formats the arguments behind `format`, those of a variadic function, into the array `text`. */
#define HM_FORMAT(text, format)                           \
    do {                                                  \
        va_list arguments;                                \
        va_start(arguments, format);                      \
        vsnprintf(text, sizeof(text), format, arguments); \
        va_end(arguments);                                \
    } while (0)

/* Stands before the declaration of a variable with an initial value: `function` is called with the
 * variable's address where the block ends, whichever way, and after a result has been computed. */
#define HM_AUTO(function) __attribute__((cleanup(function)))
/* The same for a pointer, which goes to hm_free, and for a descriptor, which goes to hm_close. */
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
