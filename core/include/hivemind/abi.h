/* The version of the plugin API. One number covers all of its headers. Every struct that a module
 * exports begins with this number, and a release loads modules built for HM_ABI_OLDEST or later.
 *
 * The headers are therefore append-only: a release may add functions, hooks, and fields at the end
 * of a struct. Each such change increments HM_ABI, which core/include/abi.py checks. */
#ifndef HIVEMIND_ABI_H
#define HIVEMIND_ABI_H

#include <stdbool.h>
#include <stdint.h>

#define HM_ABI        18u /* release 3.1 */
#define HM_ABI_OLDEST 16u /* release 2.0 */

/* Returns true if this release can load a module that was built for `abi`. */
static inline bool hm_abi_is_supported(uint32_t abi)
{
    return abi >= HM_ABI_OLDEST && abi <= HM_ABI;
}

#endif
