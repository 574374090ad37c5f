/* A control node finds the user events that another node has missed, and that node delivers them
 * to its roles. */
#include "core/node/cluster_repair/cluster_repair.h"

#include "core/node/runtime/io_queue.h"

static bool is_user_event(const struct hm_event *event)
{
    struct hm_reader in = hm_reader_of(event->body);
    return hm_get_varint(&in) == HM_MSG_user_event;
}

void hm_missed_events_find(const struct hm_node *node, struct hm_feed_position reported,
                           struct hm_feed_position now, struct hm_arena *arena,
                           struct hm_missed *out)
{
    uint64_t oldest;
    uint64_t newest;
    *out = (struct hm_missed){0};
    if (!node->control.state || reported.position == 0 || !hm_feed_is_ahead(now, reported)) {
        return;
    }
    hm_state_events_held(node->control.state, &oldest, &newest);
    /* After a recovery, `reported` can refer to events that the new generation does not have. */
    out->lost = now.position > reported.position ? now.position - reported.position : 0;
    out->events = hm_arena_alloc(arena, newest + 1 - oldest, sizeof *out->events);
    for (uint64_t i = oldest; i <= newest; i++) {
        const struct hm_event *event = hm_state_event(node->control.state, i);
        struct hm_feed_position cursor = {event->epoch, event->members_position};
        if (cursor.position == 0 || !hm_feed_is_ahead(cursor, reported)) {
            continue;
        }
        if (out->lost > 0) {
            out->lost--;
        }
        if (is_user_event(event)) {
            out->events[out->events_count++] = *event;
        }
    }
}

void hm_missed_events_deliver(struct hm_node *node, const struct hm_missed *missed)
{
    if (missed->lost) {
        hm_io_queue_log(
            node, HM_LOG_WARN, "events missed",
            "count=%llu reason=\"this node was disconnected for too long, and no node retains the "
            "events\" consequence=\"user events among them are not delivered to roles\"",
            (unsigned long long)missed->lost);
    }
    for (uint32_t i = 0; i < missed->events_count; i++) {
        /* The list comes from another node, so validate it. */
        if (is_user_event(&missed->events[i])) {
            node->callbacks->event(node, &missed->events[i]);
        }
    }
}
