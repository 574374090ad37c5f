/* Lets a fuzzer assert a bound on the memory of the code under test. libFuzzer's own limit is too
 * coarse to detect a buffer that grows slowly. */
#pragma once

#include <stddef.h>

/* libFuzzer's own thread allocates a little memory when it starts. */
#define HEAP_NOISE_BYTES 1024

size_t __sanitizer_get_current_allocated_bytes(void);

/* Returns the total size of all live allocations. */
static inline size_t heap_bytes(void)
{
    return __sanitizer_get_current_allocated_bytes();
}
