/* Clock skew detection. Only a node whose clock agrees with most other nodes may set
 * cluster-wide timestamps, such as signature times, or run scheduled tasks, such as certificate
 * renewal. */
#pragma once

#include <hivemind/module.h>

enum hm_clock_state {
    HM_CLOCK_UNKNOWN,   /* the other nodes have not responded yet */
    HM_CLOCK_DIFFERS,   /* this node's clock differs from most other clocks */
    HM_CLOCK_UNDECIDED, /* a tie, counting this node's clock */
    HM_CLOCK_AGREES,
};

/* All zero is a clock that was not compared yet. */
struct hm_clock_check {
    uint64_t request_id; /* id of the pending request for the other clocks; 0: none */
    hm_ms at;            /* time of the last comparison; 0: never */
    uint64_t own_ms;
    enum hm_clock_state verdict;
    uint64_t off_ms; /* difference of a clock that does not agree; 0: all agree */
};

/* Returns the cached result of the comparison. If it has expired, queries the other nodes and
 * returns HM_CLOCK_UNKNOWN; `request_id` is nonzero until the reply arrives. */
HM_MUST_USE enum hm_clock_state hm_clock_compare(struct hm_clock_check *clock,
                                                 struct hm_module_ctx *ctx);
/* Makes the next hm_clock_compare query the other nodes. */
static inline void hm_clock_expire(struct hm_clock_check *clock)
{
    clock->at = 0;
}
/* Call from the `role_reply` hook. Returns false if the reply belongs to another request. */
bool hm_clock_answered(struct hm_clock_check *clock, struct hm_module_ctx *ctx, uint64_t request_id,
                       const struct hm_reply *reply);
/* Call from the `status` hook. Adds a status field if the clock is skewed. `left_out` describes
 * the tasks that this node skips as a result. */
void hm_clock_status_field(const struct hm_clock_check *clock, struct hm_module_ctx *ctx,
                           const char *key, const char *left_out);

struct hm_paths;
/* Judges the local clock by majority. Two clocks cannot form a majority, so the clock of a sole
 * control node, which also sets the log time, takes precedence. Sets `off_ms` to the offset of a
 * disagreeing clock, or to 0. */
enum hm_clock_state hm_clock_evaluate(const struct hm_paths *paths, bool is_control,
                                      uint64_t *off_ms);
