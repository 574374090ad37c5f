/* A hash with a secret key, for short authenticators and for tables whose keys an attacker
 * chooses. */
#ifndef HIVEMIND_KEYED_HASH_H
#define HIVEMIND_KEYED_HASH_H

#include <hivemind/types.h>

#ifdef __cplusplus
extern "C" {
#endif

/* Returns SipHash-2-4 (Aumasson, Bernstein 2012) with a 128-bit key, given as two little-endian
 * words. The value is the same on all machines and in all releases. Any thread may call it. */
uint64_t hm_siphash(const uint64_t key[2], struct hm_bytes bytes);

#ifdef __cplusplus
}
#endif

#endif
