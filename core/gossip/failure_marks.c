/* The marks of the members whose inquiry is in its grace period. */
#include "core/gossip/failure_decision.h"

constexpr hm_ms MARK_REPEAT_MS = 1000; /* interval at which all marks are repeated */

void hm_failure_decision_marks(struct hm_failure_decision *decision, hm_ms now,
                               struct hm_failure_marks *out)
{
    HM_EACH(decision->closed, decision->closed_count, member) {
        HM_APPEND(out->closed, out->closed_count) = *member;
    }
    decision->closed_count = 0;
    if (now < hm_min(decision->new_marks_at, decision->repeat_marks_at)) {
        return;
    }
    bool repeats = now >= decision->repeat_marks_at;
    bool has_grace = false;
    HM_EACH(decision->inquiries, decision->count, inquiry) {
        if (inquiry->grace != HM_FAILURE_GRACE_STARTED) {
            continue;
        }
        has_grace = true;
        if (inquiry->decided && (repeats || !inquiry->is_marked)) {
            if (!inquiry->is_marked) {
                HM_APPEND(out->begun, out->begun_count).id = inquiry->target.id;
            }
            inquiry->is_marked = true;
            HM_APPEND(out->unresponsive, out->unresponsive_count).id = inquiry->target.id;
        }
    }
    HM_EACH(decision->recovered, decision->recovered_count, member) {
        HM_APPEND(out->recovered, out->recovered_count) = *member;
    }
    decision->recovered_count = 0;
    decision->marked_at = now;
    decision->new_marks_at = HM_NEVER;
    if (!has_grace) {
        decision->repeat_marks_at = HM_NEVER;
    } else if (repeats || decision->repeat_marks_at == HM_NEVER) {
        decision->repeat_marks_at = now + MARK_REPEAT_MS;
    }
}

void hm_failure_marks_fini(struct hm_failure_marks *marks)
{
    hm_free(marks->unresponsive);
    hm_free(marks->recovered);
    hm_free(marks->begun);
    hm_free(marks->closed);
}
