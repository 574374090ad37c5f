/* When the leader sends the marks of unresponsive members. A mark expires on the servers, so all
 * marks are repeated once a second, and changes are sent in between. The inquiries
 * (failure_decision.h) and the roll call (roll_call.h) each have a schedule. When its deadline has
 * come, the owner begins a round: it adds each marked member, and then ends the round. */
#pragma once

#include "core/effects/effect.h"

struct hm_mark_schedule {
    hm_ms changes_at; /* when to send the changed marks, or HM_NEVER; the owner sets this time */
    hm_ms repeat_at;  /* when to send all marks, or HM_NEVER */
};

/* Marks to send to the nodes with a catalog, and changes to log. A zeroed struct is empty. */
struct hm_failure_marks {
    struct hm_node_ref *unresponsive;
    size_t unresponsive_count;
    struct hm_node_ref *recovered; /* send these first, because a member may be in both lists */
    size_t recovered_count;
    struct hm_node_ref *begun; /* the members of `unresponsive` whose mark is new */
    size_t begun_count;
    /* Members whose mark is no longer repeated, although no observer has found them alive. They
     * have rejoined or were removed, or the reports about them have expired. */
    struct hm_node_ref *closed;
    size_t closed_count;
};

/* Initializes a schedule in which no round is due. */
void hm_mark_schedule_init(struct hm_mark_schedule *schedule);
/* Returns the time of the next round, or HM_NEVER. */
hm_ms hm_mark_schedule_deadline(const struct hm_mark_schedule *schedule);
/* Adds a marked member to `out` if its mark is new, or if this round repeats all marks. */
void hm_mark_schedule_add(const struct hm_mark_schedule *schedule, hm_ms now,
                          const struct hm_id *id, bool is_new, struct hm_failure_marks *out);
/* Ends a round. Marks are repeated for as long as `has_marks` is true. */
void hm_mark_schedule_end_round(struct hm_mark_schedule *schedule, hm_ms now, bool has_marks);

void hm_failure_marks_fini(struct hm_failure_marks *marks);
