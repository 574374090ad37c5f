/* A seeded pseudo-random generator (xoshiro256**, Blackman and Vigna 2018). Engines use no other
 * source of randomness, so a run can be replayed from its seed. Not cryptographically secure. */
#pragma once

#include "core/base/ids.h"

#include <stdint.h>

struct hm_random {
    uint64_t state[4]; /* never all zero */
};

void hm_random_init(struct hm_random *random, uint64_t seed);
uint64_t hm_random_u64(struct hm_random *random);
/* Returns a uniform value in 0 .. bound - 1. `bound` must not be 0. */
uint64_t hm_random_below(struct hm_random *random, uint64_t bound);
/* Returns a uniform value in low .. high, inclusive. */
uint64_t hm_random_between(struct hm_random *random, uint64_t low, uint64_t high);
/* Returns true with a probability of `permille` / 1000. */
bool hm_random_chance(struct hm_random *random, uint32_t permille);
void hm_random_fill(struct hm_random *random, void *out, size_t size);
struct hm_id hm_random_id(struct hm_random *random);
