/* Finds nodes that were removed as failed and rejoined without a restart, as after a pause of a
 * virtual machine. */
#include "modules/commands/doctor/checks.h"
#include "modules/commands/doctor/pause_history.h"

#include <hivemind/system.h>

#define HISTORY_MS      86400000u
#define MARGIN_S        5u /* added to the suggestion, because a pause begins before the removal */
#define EVENT_PAGES_MAX 16u

struct pause_summary {
    struct hm_pause_history history;
    size_t pause_count;
    uint64_t longest_absence_ms;
    struct hm_name latest_node;
};

static void record_events(struct pause_summary *summary, const struct hm_events_reply *page)
{
    uint64_t now_ms = hm_wall_ms();
    HM_EACH(page->events, page->events_count, event) {
        HM_LOCAL(hm_arena, arena);
        struct hm_message body;
        if (event->time_ms + HISTORY_MS < now_ms ||
            hm_message_decode_first(event->body, &arena, &body) != HM_OK) {
            continue;
        }
        uint64_t absence_ms;
        if (hm_pause_history_record(&summary->history, &body, event->time_ms, &absence_ms)) {
            summary->pause_count++;
            summary->longest_absence_ms = hm_max(summary->longest_absence_ms, absence_ms);
            summary->latest_node = body.member_joined.member.name;
        }
    }
}

/* Reads the retained events. The check `services` reports a failure of the same query. */
static void read_history(struct hm_doctor *doctor, struct pause_summary *summary)
{
    uint64_t next = 0;
    for (unsigned page = 0; page < EVENT_PAGES_MAX && next <= doctor->control.index; page++) {
        struct hm_message query = HM_MSG(events_query, .from = next);
        struct hm_message reply;
        if (!hm_doctor_query(doctor, &query, HM_MSG_events_reply, &reply) ||
            reply.events_reply.events_count == 0) {
            return;
        }
        record_events(summary, &reply.events_reply);
        next = reply.events_reply.next;
    }
}

void hm_check_pauses(struct hm_doctor *doctor)
{
    struct pause_summary summary = {0};
    if (!doctor->has_control || doctor->control.status != HM_OK) {
        return;
    }
    read_history(doctor, &summary);
    if (summary.pause_count > 0) {
        unsigned absence_s = (unsigned)(summary.longest_absence_ms / 1000 + 1);
        hm_doctor_note(doctor,
                       "a node was removed and rejoined without a restart %zu time%s in the last "
                       "24 hours (most recently %s; longest absence %u s). To tolerate such pauses "
                       "of a machine or the network, raise `control.unresponsive_grace` "
                       "by %us on all control nodes, and restart them one at a time",
                       summary.pause_count, summary.pause_count == 1 ? "" : "s",
                       summary.latest_node.text, absence_s, absence_s + MARGIN_S);
    }
    hm_pause_history_fini(&summary.history);
}
