/* Distinguishes the boots of this machine. */
#pragma once

#include <stdint.h>

/* Returns a value that changes with every boot, or 0 if /proc cannot be read. Data directories and
 * saved routing tables contain values that derive from the result. */
[[nodiscard]] uint64_t hm_boot_id(void);
