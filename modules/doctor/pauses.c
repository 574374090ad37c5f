/* Finds nodes that were removed as failed and rejoined without a restart, as after a pause of a
 * virtual machine. */
#include "core/base/hash.h"
#include "core/base/hash_index.h"
#include "core/base/memory.h"
#include "modules/doctor/doctor.h"

#include <hivemind/system.h>

#define HISTORY_MS      86400000u
#define ABSENCE_MAX_MS  300000u /* a longer absence is an outage, which should cause a removal */
#define CLOCK_SKEW_S    10u
#define MARGIN_S        5u /* added to the suggestion, because a pause begins before the removal */
#define EVENT_PAGES_MAX 16u

/* The latest removal of a node. */
struct removal {
    struct hm_id id;
    uint64_t boot;
    uint64_t time_ms; /* Unix time; 0: the node has rejoined since */
};

struct pause_history {
    struct removal *removals;
    size_t removal_count;
    struct hm_index by_id;
    size_t pause_count;
    uint64_t longest_absence_ms;
    struct hm_name latest_node;
};

static struct removal *find_removal(const struct pause_history *history, const struct hm_id *id)
{
    uint32_t index = HM_INDEX_FIND(&history->by_id, hm_hash_id(0, id), slot,
                                   hm_id_equal(&history->removals[slot].id, id));
    return index == HM_INDEX_END ? NULL : &history->removals[index];
}

static void record_removal(struct pause_history *history, const struct hm_member *member,
                           uint64_t time_ms)
{
    struct removal *removal = find_removal(history, &member->id);
    if (!removal) {
        hm_index_add(&history->by_id, hm_hash_id(0, &member->id), (uint32_t)history->removal_count);
        removal = &HM_APPEND(history->removals, history->removal_count);
    }
    *removal = (struct removal){member->id, member->boot, time_ms};
}

/* The log does not record every restart, so the boot number in a removal may be outdated. However,
 * a boot number is at least the Unix time of the start, in seconds. */
static bool started_before_removal(const struct hm_member *member, const struct removal *removal)
{
    return member->boot == removal->boot || member->boot + CLOCK_SKEW_S < removal->time_ms / 1000;
}

static void record_join(struct pause_history *history, const struct hm_member *member,
                        uint64_t time_ms)
{
    struct removal *removal = find_removal(history, &member->id);
    if (!removal || removal->time_ms == 0) {
        return;
    }
    uint64_t absence_ms = time_ms - removal->time_ms;
    if (absence_ms <= ABSENCE_MAX_MS && started_before_removal(member, removal)) {
        history->pause_count++;
        history->longest_absence_ms = hm_max(history->longest_absence_ms, absence_ms);
        history->latest_node = member->name;
    }
    removal->time_ms = 0;
}

static void record_events(struct pause_history *history, const struct hm_events_reply *page)
{
    uint64_t now_ms = hm_wall_ms();
    HM_EACH(page->events, page->events_count, event) {
        HM_LOCAL(hm_arena, arena);
        struct hm_message body;
        if (event->time_ms + HISTORY_MS < now_ms ||
            hm_message_decode_first(event->body, &arena, &body) != HM_OK) {
            continue;
        }
        if (body.kind == HM_MSG_member_failed) {
            record_removal(history, &body.member_failed.member, event->time_ms);
        } else if (body.kind == HM_MSG_member_joined) {
            record_join(history, &body.member_joined.member, event->time_ms);
        }
    }
}

/* Reads the retained events. The check `services` reports a failure of the same query. */
static void read_history(struct hm_doctor *doctor, struct pause_history *history)
{
    uint64_t next = 0;
    for (unsigned page = 0; page < EVENT_PAGES_MAX && next <= doctor->control.index; page++) {
        struct hm_message query = HM_MSG(events_query, .from = next);
        struct hm_message reply;
        if (!hm_doctor_query(doctor, &query, HM_MSG_events_reply, &reply) ||
            reply.events_reply.events_count == 0) {
            return;
        }
        record_events(history, &reply.events_reply);
        next = reply.events_reply.next;
    }
}

void hm_check_pauses(struct hm_doctor *doctor)
{
    struct pause_history history = {0};
    if (!doctor->has_control || doctor->control.status != HM_OK) {
        return;
    }
    read_history(doctor, &history);
    if (history.pause_count > 0) {
        unsigned absence_s = (unsigned)(history.longest_absence_ms / 1000 + 1);
        hm_doctor_note(doctor,
                       "a node was removed and rejoined without a restart %zu time%s in the last "
                       "24 hours (most recently %s; longest absence %u s). To tolerate such pauses "
                       "of a machine or the network, raise `control.unresponsive_grace` (default: "
                       "0s) by %us on all control nodes, and restart them one at a time",
                       history.pause_count, history.pause_count == 1 ? "" : "s",
                       history.latest_node.text, absence_s, absence_s + MARGIN_S);
    }
    hm_index_fini(&history.by_id);
    hm_free(history.removals);
}
