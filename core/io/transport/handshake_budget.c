#include "core/io/transport/handshake_budget.h"

#include <hivemind/base.h>

#define TURN_STEPS_MAX 100u /* of each kind; limits the messages that the new streams deliver */
/* Further steps for control nodes, so that an election does not wait for all hosts. */
#define RESERVE_STEPS 8u
/* Fewer waiting steps are not a backlog; one pause of the process can delay them. */
#define BACKLOG_STEPS_MIN 8u

/* In a queue that is longer than the timeout, every handshake would be performed too late. */
static bool is_too_late(const struct hm_handshake_budget *budget, enum hm_handshake_step step,
                        hm_ms age_ms)
{
    bool needs_peer = step != HM_HANDSHAKE_VERIFY;
    return needs_peer && budget->usage[step].had_waiting && age_ms > budget->timeout_ms * 3 / 5;
}

static bool has_time(const struct hm_handshake_budget *budget, enum hm_handshake_step step)
{
    const struct hm_handshake_usage *usage = &budget->usage[step];
    /* Verifying costs more than accepting, so the proofs would otherwise accumulate and expire. */
    bool yields_to_proofs = step == HM_HANDSHAKE_ACCEPT && usage->run_count > 0 &&
                            budget->usage[HM_HANDSHAKE_VERIFY].had_waiting;
    return usage->used_us < budget->turn_us && usage->run_count < TURN_STEPS_MAX &&
           !yields_to_proofs;
}

enum hm_handshake_decision hm_handshake_budget_request(struct hm_handshake_budget *budget,
                                                       enum hm_handshake_step step, hm_ms age_ms,
                                                       bool has_priority)
{
    struct hm_handshake_usage *usage = &budget->usage[step];
    if (!has_priority && is_too_late(budget, step, age_ms)) {
        return HM_HANDSHAKE_ABANDON;
    }
    if (has_time(budget, step)) {
        return HM_HANDSHAKE_RUN;
    }
    if (has_priority && budget->reserve_used < RESERVE_STEPS) {
        budget->reserve_used++;
        return HM_HANDSHAKE_RUN;
    }
    usage->waiting_count++;
    usage->longest_wait_ms = hm_max(usage->longest_wait_ms, age_ms);
    return HM_HANDSHAKE_WAIT;
}

void hm_handshake_budget_charge(struct hm_handshake_budget *budget, enum hm_handshake_step step,
                                uint64_t took_us)
{
    budget->usage[step].used_us += took_us;
    budget->usage[step].run_count++;
}

/* The cost of the waiting steps shows a burst immediately. Their age also reflects the node's other
 * work. */
static hm_ms estimate_backlog(const struct hm_handshake_usage *usage)
{
    if (usage->waiting_count < BACKLOG_STEPS_MIN) {
        return 0;
    }
    uint64_t step_us = usage->used_us / hm_max(usage->run_count, 1u);
    return hm_max(usage->waiting_count * step_us / 1000, usage->longest_wait_ms);
}

hm_ms hm_handshake_budget_end_turn(struct hm_handshake_budget *budget)
{
    hm_ms backlog_ms = estimate_backlog(&budget->usage[HM_HANDSHAKE_CONNECT]);
    HM_EACH(budget->usage, HM_HANDSHAKE_STEPS, usage) {
        *usage = (struct hm_handshake_usage){.had_waiting = usage->waiting_count > 0};
    }
    budget->reserve_used = 0;
    return backlog_ms;
}
