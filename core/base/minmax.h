/* Minimum and maximum of two unsigned numbers. Each argument is evaluated once. */
#pragma once

#include <stdint.h>

#define hm_min(a, b) _Generic((a) + (b), uint64_t : hm_min_u64, default : hm_min_u32)(a, b)
#define hm_max(a, b) _Generic((a) + (b), uint64_t : hm_max_u64, default : hm_max_u32)(a, b)

static inline uint64_t hm_min_u64(uint64_t a, uint64_t b)
{
    return a < b ? a : b;
}

static inline uint32_t hm_min_u32(uint32_t a, uint32_t b)
{
    return a < b ? a : b;
}

static inline uint64_t hm_max_u64(uint64_t a, uint64_t b)
{
    return a > b ? a : b;
}

static inline uint32_t hm_max_u32(uint32_t a, uint32_t b)
{
    return a > b ? a : b;
}
