/* The free space that a node needs on its disk. */
#pragma once

#include <stdint.h>

/* A control node's journal grows by about this much before the node compacts it. */
constexpr uint64_t HM_DISK_RESERVE_BYTES = 64u << 20;
