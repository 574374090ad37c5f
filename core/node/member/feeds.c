/* The feeds: events of the log that reach this node by gossip, and that it forwards. */
#include "core/node/member/feeds.h"

#include "core/engine/event_parcel.h"
#include "core/node/consumer/first_copy.h"
#include "core/node/member/known_members.h"
#include "core/node/shared/act_queue.h"
#include "core/node/shared/phase.h"

#define LEAP_EVENTS 1000u /* who is further behind in member events fetches a fresh slice */

void hm_feeds_on_message(struct hm_node *node, const struct hm_peer *from,
                         const struct hm_message *message)
{
    /* All messages of feeds start with the feed's number, so it is read through any one of them. */
    uint8_t number = message->feed_event.feed;
    if (number != HM_FEED_MEMBERS && (number != HM_FEED_STATE || !node->carries_state)) {
        return;
    }
    if (message->kind == HM_MSG_feed_range) {
        hm_feed_checks_on_range(node, from, &message->feed_range);
    }
    (void)hm_feed_input(&node->feeds[number], node->now, from, message);
}

static void apply_event(struct hm_node *node, struct hm_bytes bytes)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_message message;
    if (node->is_control ||
        hm_message_decode_only(bytes, HM_MSG_feed_event, &arena, &message) != HM_OK) {
        return;
    }
    struct hm_event *event = &message.feed_event.event;
    struct hm_reader body = hm_reader_of(event->body);
    /* An event that is in both feeds arrives twice. Each time only the position of the feed by
     * which it came counts. */
    bool is_of_members = message.feed_event.feed == HM_FEED_MEMBERS;
    *(is_of_members ? &event->state_position : &event->members_position) = 0;
    uint64_t kind = hm_get_varint(&body);
    bool fits =
        !is_of_members || (kind <= UINT16_MAX && hm_view_tells_members((enum hm_message_kind)kind));
    if (fits && hm_bootstrap_evolve(node, event) == HM_OK) {
        node->upward->event(node, event);
    } else if (!is_of_members) { /* by that feed a host may have told it */
        hm_act_log(node, HM_LOG_ERROR, "event of an unknown kind",
                   "index=%llu consequence=\"this node stops rather than diverge\" "
                   "hint=\"upgrade it\"",
                   (unsigned long long)event->index);
        hm_phase_end(node, HM_PHASE_STOPPED, HM_WRONG_FEATURE, node->now, "unknown event");
    }
}

static void feed_is_behind(struct hm_node *node, unsigned feed)
{
    bool members = feed == HM_FEED_MEMBERS;
    hm_act_log(node, HM_LOG_INFO, "too far behind", "feed=%s next=\"%s\"",
               members ? "members" : "state", members ? "a fresh slice" : "bootstraps anew");
    if (node->is_control || node->phase != HM_PHASE_MEMBER) {
        return;
    }
    if (members) {
        hm_known_members_want_fresh(node, 0);
    } else {
        hm_bootstrap_start(node, true);
    }
}

static void post(void *context, const struct hm_peer *to, struct hm_bytes messages)
{
    hm_act_send_bytes(context, to, messages);
}

static void pump_feeds(struct hm_node *node)
{
    struct hm_parcels parcels = {.post = post, .context = node};
    for (unsigned feed = 0; feed < HM_FEED_COUNT; feed++) {
        struct hm_effect effect;
        while (hm_outbox_pop(&node->feeds[feed].outbox, &effect)) {
            if (effect.kind == HM_EFFECT_SEND) {
                hm_parcels_add(&parcels, &effect);
            } else if (effect.kind == HM_EFFECT_APPLY) {
                apply_event(node, effect.message);
            } else if (effect.kind == HM_EFFECT_NOTIFY && effect.notice == HM_FEED_BEHIND) {
                feed_is_behind(node, feed);
            }
        }
    }
    hm_parcels_close(&parcels);
}

static void start_feeds(struct hm_node *node)
{
    for (unsigned feed = 0; feed < HM_FEED_COUNT; feed++) {
        struct hm_feed_config config = {.feed = (uint8_t)feed, .source = node->is_control};
        if (feed == HM_FEED_MEMBERS && !node->is_control) {
            config.leap = LEAP_EVENTS;
            config.ring_events = LEAP_EVENTS;
        }
        hm_feed_init(&node->feeds[feed], &config, hm_random_u64(&node->random));
    }
}

static void tick_feeds(struct hm_node *node)
{
    for (unsigned feed = 0; feed < HM_FEED_COUNT; feed++) {
        hm_feed_tick(&node->feeds[feed], node->now);
    }
}

static hm_ms feeds_deadline(const struct hm_node *node)
{
    return hm_min(hm_feed_deadline(&node->feeds[HM_FEED_MEMBERS]),
                  hm_feed_deadline(&node->feeds[HM_FEED_STATE]));
}

static void free_feeds(struct hm_node *node)
{
    for (unsigned feed = 0; feed < HM_FEED_COUNT; feed++) {
        hm_feed_fini(&node->feeds[feed]);
    }
}

const struct hm_part hm_part_feeds = {
    .start = start_feeds,
    .phases = HM_IN_CLUSTER,
    .tick = tick_feeds,
    .deadline = feeds_deadline,
    .pump = pump_feeds,
    .fini = free_feeds,
};
