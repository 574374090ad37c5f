/* For the fuzzers whose input is a sequence of steps. */
#pragma once

#include "core/base/bytes.h"

/* Reads a little-endian size or offset of two bytes. */
static inline uint16_t read_size(struct hm_reader *in)
{
    uint8_t low = hm_get_u8(in);
    return (uint16_t)(hm_get_u8(in) << 8 | low);
}
