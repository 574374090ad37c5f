#include "core/base/memory.h"

#include <hivemind/base.h>

#include <errno.h>
#include <malloc.h>
#include <stdbool.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

/* Smaller arrays are not shrunk. */
#define SHRINK_BYTES_MIN (32u << 10)

void *hm_alloc(size_t count, size_t size)
{
    void *memory = calloc(count ? count : 1, size ? size : 1);
    HM_ASSERT(memory != NULL);
    return memory;
}

char *hm_copy_text(const char *text)
{
    size_t size = text ? strlen(text) + 1 : 0;
    return text ? memcpy(hm_alloc(size, 1), text, size) : NULL;
}

void *hm_resize(void *array, size_t count, size_t size)
{
    HM_ASSERT(size == 0 || count <= SIZE_MAX / size);
    void *memory = realloc(array, count && size ? count * size : 1);
    HM_ASSERT(memory != NULL);
    return memory;
}

void hm_free(void *memory)
{
    free(memory);
}

/* Returns the capacity needed to append to an array of `count` items. */
static size_t capacity_for(size_t count)
{
    return count < 8 ? 8 : (size_t)2 << (63 - __builtin_clzll(count));
}

/* Queries the allocator, because the array may have been longer or may not come from hm_grow. */
static bool is_full(void *array, size_t count, size_t size)
{
    return malloc_usable_size(array) < capacity_for(count) * size;
}

void *hm_grow(void *array, size_t count, size_t size)
{
    if (is_full(array, count, size)) {
        return hm_resize(array, capacity_for(count), size);
    }
    /* The block can be larger than the size that was requested for it. Hide the pointer's origin,
     * or _FORTIFY_SOURCE=3 would check writes against that size wherever this code is inlined. */
    __asm__("" : "+r"(array));
    return array;
}

void *hm_make_queue_room(void *array, size_t *first, size_t count, size_t size)
{
    size_t end = *first + count;
    if (*first > end / 4 && is_full(array, end, size)) {
        memmove(array, (uint8_t *)array + *first * size, count * size);
        *first = 0;
    }
    return hm_grow(array, *first + count, size);
}

void hm_open_gap(void *array, size_t count, size_t at, size_t size)
{
    HM_ASSERT(at <= count);
    uint8_t *gap = (uint8_t *)array + at * size;
    memmove(gap + size, gap, (count - at) * size);
}

void hm_close_gap(void *array, size_t count, size_t at, size_t many, size_t size)
{
    HM_ASSERT(at <= count);
    if (count > at) {
        uint8_t *gap = (uint8_t *)array + at * size;
        memmove(gap, gap + many * size, (count - at) * size);
    }
}

void hm_sort(void *array, size_t count, size_t size, int (*compare)(const void *, const void *))
{
    if (count > 1) {
        qsort(array, count, size, compare);
    }
}

void *hm_shrink(void *array, size_t count, size_t size)
{
    size_t bytes = hm_max(2 * capacity_for(count) * size, SHRINK_BYTES_MIN);
    return bytes <= malloc_usable_size(array) / 2 ? hm_resize(array, bytes, 1) : array;
}

void hm_close(int fd)
{
    int why = errno;
    if (fd >= 0) {
        close(fd);
    }
    errno = why;
}

void hm_wipe(void *memory, size_t size)
{
    if (size) { /* `memory` may be NULL if the size is 0 */
        explicit_bzero(memory, size);
    }
}
