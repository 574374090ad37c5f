/* Measures how persistent each critical problem is, with a leaky bucket. The level of a problem
 * rises while the problem exists, and falls a quarter as fast otherwise. A problem that exists most
 * of the time therefore reaches the full level, however often it is interrupted. */
#pragma once

#include "core/base/hash_index.h"

#include <hivemind/types.h>

struct hm_problem_level {
    struct hm_bytes id; /* owned */
    double level;       /* 0 to 1 */
    hm_ms delay_ms;     /* how long the level takes from 0 to 1 */
    bool is_present;    /* in the current survey */
    bool was_present;   /* in the previous survey */
};

/* A zeroed struct is valid and empty. */
struct hm_problem_levels {
    struct hm_problem_level *items;
    size_t count;
    struct hm_index by_id;
};

/* Notes that the current survey shows a problem. `delay_ms` is greater than 0. */
void hm_problem_levels_observe(struct hm_problem_levels *levels, const char *id, hm_ms delay_ms);
/* Completes a survey that was made `elapsed_ms` after the previous survey, and removes the absent
 * problems whose level has fallen to 0. */
void hm_problem_levels_advance(struct hm_problem_levels *levels, hm_ms elapsed_ms);
/* Returns the level of a problem, which is valid until the next change, or NULL. */
const struct hm_problem_level *hm_problem_levels_find(const struct hm_problem_levels *levels,
                                                      const char *id);
void hm_problem_levels_fini(struct hm_problem_levels *levels);
