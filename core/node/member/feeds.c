/* The feeds: ordered streams of log events that this node receives and forwards by gossip. */
#include "core/node/member/feeds.h"

#include "core/crypto/signatures.h"
#include "core/gossip/datagram_batch.h"
#include "core/node/consumer/initial_sync.h"
#include "core/node/member/known_members.h"
#include "core/node/runtime/generation.h"
#include "core/node/runtime/io_queue.h"
#include "core/node/runtime/phase.h"
#include "core/node/runtime/policy.h"
#include "core/node/runtime/trusted_nodes.h"

#define LEAP_EVENTS   1000u /* a node that lags by more member events fetches a new slice */
#define REQUEST_MS    1000u /* interval between pulls of rejected events from control nodes */
#define FORGERIES_MAX 100u  /* invalid signatures per interval, after which verification stops */
#define UNANSWERED_PULLS_MAX 2u /* unanswered pulls before the feed is restarted */

/* Events that this node has rejected. They may be genuine: the signer may be a control node that
 * this node does not know yet, or an event may be unsigned because its control node published it
 * again after a restart. */
struct hm_refused_events {
    struct refused_event {
        uint64_t position;         /* position of the last rejected event; 0: already requested */
        uint32_t unanswered_pulls; /* pulls since a control node last responded */
    } items[HM_FEED_COUNT];
    uint32_t forgeries;
    bool is_from_control; /* hm_feed_input() is handling a stream that a control node signed */
    hm_ms request_at;     /* 0: no event was rejected recently */
};

void hm_feeds_on_message(struct hm_node *node, const struct hm_sender *sender,
                         const struct hm_message *message)
{
    /* All feed messages start with the feed number, so any member of the union can be used to
     * read it. */
    uint8_t number = message->feed_event.feed;
    if (number != HM_FEED_MEMBERS && (number != HM_FEED_STATE || !node->carries_state)) {
        return;
    }
    /* A control node that may lag behind the log ignores a pull from a later position. Otherwise
     * the requester would conclude that its own events are invalid (feed_checks.c). */
    if (message->kind == HM_MSG_feed_pull && node->is_control && !hm_generation_knows_log(node) &&
        hm_feed_is_ahead(message->feed_pull.after,
                         hm_feed_current_position(&node->feeds[number]))) {
        return;
    }
    if (hm_policy_of(message->kind)->quotas & HM_QUOTA_REPLIES &&
        hm_outbox_is_congested(&node->feeds[number].outbox)) {
        node->dropped++; /* the requester will pull again */
        return;
    }
    if (message->kind == HM_MSG_feed_range) {
        hm_feed_checks_on_range(node, &sender->peer, &message->feed_range);
        if (hm_trust_is_control(node, &sender->key)) {
            node->refused_events->items[number].unanswered_pulls = 0;
        }
    }
    node->refused_events->is_from_control = hm_trust_is_control(node, &sender->key);
    (void)hm_feed_input(&node->feeds[number], node->now, &sender->peer, message);
    node->refused_events->is_from_control = false;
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
    *event = hm_event_unsigned(event);
    struct hm_reader body = hm_reader_of(event->body);
    /* An event that is in both feeds arrives twice. Each time, use only its position in the feed
     * that delivered it. */
    bool is_of_members = message.feed_event.feed == HM_FEED_MEMBERS;
    *(is_of_members ? &event->state_position : &event->members_position) = 0;
    uint64_t kind = hm_get_varint(&body);
    bool fits = !is_of_members ||
                (kind <= UINT16_MAX && hm_view_reports_members((enum hm_message_kind)kind));
    if (fits && hm_initial_sync_apply_event(node, event) == HM_OK) {
        node->callbacks->event(node, event);
    } else if (!is_of_members) { /* not fatal in feed `members`, which a host may have relayed */
        hm_io_queue_log(
            node, HM_LOG_ERROR, "unknown event type",
            "index=%llu consequence=\"stopping to avoid inconsistent state\" hint=\"upgrade "
            "this node\"",
            (unsigned long long)event->index);
        hm_phase_end(node, HM_PHASE_STOPPED, HM_WRONG_FEATURE, node->now, "unknown event");
    }
}

static void feed_is_behind(struct hm_node *node, unsigned feed)
{
    bool members = feed == HM_FEED_MEMBERS;
    hm_io_queue_log(node, HM_LOG_INFO, "too far behind", "feed=%s next=\"%s\"",
                    members ? "members" : "state",
                    members ? "reloading the member list" : "reloading the cluster state");
    if (node->is_control || node->phase != HM_PHASE_MEMBER) {
        return;
    }
    if (members) {
        /* Rate-limit the refresh: a control node without a quorum may return a slice that is
         * already outdated. */
        hm_known_members_refresh_limited(node, REQUEST_MS);
    } else {
        hm_initial_sync_start(node, true);
    }
}

/* ---- event authentication ---- */

/* Accepts an event if a control node has signed either the event or the stream that delivers it. */
static bool accept_event(void *context, uint8_t feed, const struct hm_event *event,
                         uint64_t position)
{
    struct hm_node *node = context;
    struct hm_refused_events *refused = node->refused_events;
    if (refused->is_from_control) {
        return true;
    }
    struct hm_id signer = hm_signature_signer(event->body);
    if (hm_trust_is_control(node, &signer) && refused->forgeries < FORGERIES_MAX) {
        if (hm_event_is_signed(event, node->cluster)) {
            return true;
        }
        refused->forgeries++;
    }
    node->dropped++;
    refused->items[feed].position = position;
    /* The random delay spreads the cluster's pulls to about 1000 per second. */
    if (!refused->request_at) {
        refused->request_at = node->now + 1 + hm_random_below(&node->random, node->view->total + 1);
    }
    return false;
}

/* Pulls the rejected events from a control node, unless they have arrived meanwhile. If no
 * control node responds, this node's list of control nodes may be outdated, and restarting the
 * feed discovers the current control nodes. */
static void pull_refused_events(struct hm_node *node)
{
    struct hm_refused_events *refused = node->refused_events;
    struct hm_peer control;
    if (!refused->request_at || node->now < refused->request_at) {
        return;
    }
    refused->request_at = refused->forgeries = 0;
    for (uint8_t feed = 0; feed < HM_FEED_COUNT; feed++) {
        struct refused_event *one = &refused->items[feed];
        struct hm_feed_position cursor = hm_feed_current_position(&node->feeds[feed]);
        if (one->position) {
            refused->request_at =
                node->now + REQUEST_MS + hm_random_below(&node->random, node->view->total + 1);
        }
        if (one->position <= cursor.position) {
            one->unanswered_pulls = 0;
        } else if (one->unanswered_pulls++ == UNANSWERED_PULLS_MAX) {
            one->unanswered_pulls = 0;
            feed_is_behind(node, feed);
        } else if (hm_trust_pick_control(node, &control)) {
            hm_io_queue_send(node, &control, &HM_MSG(feed_pull, .feed = feed, .after = cursor));
        }
        one->position = 0;
    }
}

static hm_ms refused_deadline(const struct hm_node *node)
{
    return node->refused_events->request_at ? node->refused_events->request_at : HM_NEVER;
}

const struct hm_subsystem hm_subsystem_refused_events = {
    .size = sizeof(struct hm_refused_events),
    .phases = HM_IN_CLUSTER,
    .tick = pull_refused_events,
    .deadline = refused_deadline,
};

/* ---- part hooks ---- */

static void send_payload(void *context, const struct hm_peer *to, struct hm_bytes messages)
{
    hm_io_queue_send_bytes(context, to, messages);
}

/* A parcel (a batch of messages) must not mix feeds, because its first message determines who
 * may receive it. */
static void pump_feeds(struct hm_node *node)
{
    struct hm_datagram_batches batches = {.post = send_payload, .context = node};
    for (unsigned feed = 0; feed < HM_FEED_COUNT; feed++) {
        struct hm_effect effect;
        while (hm_outbox_pop(&node->feeds[feed].outbox, &effect)) {
            if (effect.kind == HM_EFFECT_SEND) {
                hm_datagram_batches_add(&batches, &effect);
            } else if (effect.kind == HM_EFFECT_APPLY) {
                apply_event(node, effect.message);
            } else if (effect.kind == HM_EFFECT_NOTIFY && effect.notice == HM_FEED_BEHIND) {
                feed_is_behind(node, feed);
            }
        }
        hm_datagram_batches_close(&batches);
    }
}

static void start_feeds(struct hm_node *node)
{
    for (unsigned feed = 0; feed < HM_FEED_COUNT; feed++) {
        struct hm_feed_config config = {.feed = (uint8_t)feed,
                                        .source = node->is_control,
                                        .accepts = accept_event,
                                        .context = node};
        if (feed == HM_FEED_MEMBERS && !node->is_control) {
            config.lag_max = LEAP_EVENTS;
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

const struct hm_subsystem hm_subsystem_feeds = {
    .start = start_feeds,
    .phases = HM_IN_CLUSTER,
    .tick = tick_feeds,
    .deadline = feeds_deadline,
    .pump = pump_feeds,
    .fini = free_feeds,
};
