#include "core/gossip/mark_schedule.h"

#include "core/base/memory.h"

constexpr hm_ms MARK_REPEAT_MS = 1000;

void hm_mark_schedule_init(struct hm_mark_schedule *schedule)
{
    *schedule = (struct hm_mark_schedule){.changes_at = HM_NEVER, .repeat_at = HM_NEVER};
}

hm_ms hm_mark_schedule_deadline(const struct hm_mark_schedule *schedule)
{
    return hm_min(schedule->changes_at, schedule->repeat_at);
}

void hm_mark_schedule_add(const struct hm_mark_schedule *schedule, hm_ms now,
                          const struct hm_id *id, bool is_new, struct hm_failure_marks *out)
{
    if (is_new) {
        HM_APPEND(out->begun, out->begun_count).id = *id;
    }
    if (is_new || now >= schedule->repeat_at) {
        HM_APPEND(out->unresponsive, out->unresponsive_count).id = *id;
    }
}

void hm_mark_schedule_end_round(struct hm_mark_schedule *schedule, hm_ms now, bool has_marks)
{
    schedule->changes_at = HM_NEVER;
    if (!has_marks) {
        schedule->repeat_at = HM_NEVER;
    } else if (now >= schedule->repeat_at || schedule->repeat_at == HM_NEVER) {
        schedule->repeat_at = now + MARK_REPEAT_MS;
    }
}

void hm_failure_marks_fini(struct hm_failure_marks *marks)
{
    hm_free(marks->unresponsive);
    hm_free(marks->recovered);
    hm_free(marks->begun);
    hm_free(marks->closed);
}
