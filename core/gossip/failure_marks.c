/* The marks of the members whose inquiry is in its grace period. */
#include "core/gossip/failure_decision.h"

void hm_failure_decision_marks(struct hm_failure_decision *decision, hm_ms now,
                               struct hm_failure_marks *out)
{
    HM_EACH(decision->closed, decision->closed_count, member) {
        HM_APPEND(out->closed, out->closed_count) = *member;
    }
    decision->closed_count = 0;
    if (now < hm_mark_schedule_deadline(&decision->marks)) {
        return;
    }
    bool has_grace = false;
    HM_EACH(decision->inquiries, decision->count, inquiry) {
        if (inquiry->grace != HM_FAILURE_GRACE_STARTED) {
            continue;
        }
        has_grace = true;
        if (inquiry->decided) {
            hm_mark_schedule_add(&decision->marks, now, &inquiry->target.id, !inquiry->is_marked,
                                 out);
            inquiry->is_marked = true;
        }
    }
    HM_EACH(decision->recovered, decision->recovered_count, member) {
        HM_APPEND(out->recovered, out->recovered_count) = *member;
    }
    decision->recovered_count = 0;
    decision->marked_at = now;
    hm_mark_schedule_end_round(&decision->marks, now, has_grace);
}
