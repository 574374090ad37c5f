/* Verifies a consumer's recent events by reading them again from a control node over a stream.
 * The events can differ, for example, if the control nodes were restored from VM snapshots. If
 * an event differs, this node resynchronizes, and accepts events only from control nodes for an
 * hour. */
#include "core/node/consumer/initial_sync.h"
#include "core/node/member/feeds.h"
#include "core/node/member/known_members.h"
#include "core/node/runtime/io_queue.h"
#include "core/node/runtime/node_permissions.h"
#include "core/node/runtime/trusted_nodes.h"

#define CHECK_MS  60000u
#define STRICT_MS 3600000u
/* Interval in strict mode, where the checks are the only source of events. */
#define REPEAT_MS          1000u
#define LAGGING_CHECKS_MAX 4u  /* checks in which the control nodes may lag behind this node */
#define OVERLAP_EVENTS     64u /* number of verified events that a check reads again */
/* After this many unanswered checks, the control plane may have moved. */
#define UNANSWERED_CHECKS_MAX 8u
#define SILENT_MS                                                                  \
    5000u /* interval between checks after UNANSWERED_CHECKS_MAX unanswered checks \
           */

struct hm_feed_checks {
    struct feed_check {
        struct hm_feed_position verified; /* events up to this position are verified */
        struct hm_feed_position known;    /* this node's position at the time of the check */
        unsigned ahead;                   /* consecutive checks that found the log behind `known` */
        bool is_counted;                  /* `ahead` includes the latest check */
    } items[HM_FEED_COUNT];
    hm_ms check_at;
    unsigned silent; /* consecutive unanswered checks */
    hm_ms repeat_at; /* when to repeat the unanswered check; 0: none is pending */
};

/* Only consumers run these checks, because hosts detect invalid members differently. The checks
 * also run during an initial sync, which can be blocked by forged members or by events that the
 * control nodes have lost. */
static bool is_checked(const struct hm_node *node, uint8_t number)
{
    return node->is_consumer && !node->is_control &&
           (!hm_initial_sync_is_running(node) || number == HM_FEED_MEMBERS ||
            hm_initial_sync_is_loading(node));
}

bool hm_feed_checks_are_silent(const struct hm_node *node)
{
    return node->feed_checks->silent > UNANSWERED_CHECKS_MAX;
}

static void query_control(struct hm_node *node, uint8_t number, const struct hm_peer *control)
{
    struct feed_check *check = &node->feed_checks->items[number];
    struct hm_feed_position *verified = &check->verified;
    const struct hm_feed *feed = &node->feeds[number];
    struct hm_feed_position first = hm_feed_position_at(feed, feed->first_held - 1);
    if (hm_feed_is_ahead(first, *verified) || hm_feed_is_ahead(*verified, feed->cursor)) {
        *verified = first; /* the feed was restarted, or has dropped events */
    }
    /* While this node is ahead, it pulls from its own position, so that only a control node with
     * a quorum responds (feeds.c). */
    hm_io_queue_send(
        node, control,
        &HM_MSG(feed_pull, .feed = number, .after = check->ahead ? check->known : *verified));
}

/* Reads verified events again, because control nodes that were rolled back assign the same
 * positions to different events. This is a separate pull, because a control node that no longer
 * retains these events returns no events at all. */
static void reread_events(struct hm_node *node, uint8_t number, const struct hm_peer *control)
{
    const struct feed_check *check = &node->feed_checks->items[number];
    const struct hm_feed *feed = &node->feeds[number];
    if (check->verified.position >= feed->first_held && !check->ahead &&
        node->now >= node->strict_until) {
        uint64_t held = check->verified.position - feed->first_held + 1;
        struct hm_feed_position after =
            hm_feed_position_at(feed, check->verified.position - hm_min(held, OVERLAP_EVENTS));
        hm_io_queue_send(node, control, &HM_MSG(feed_pull, .feed = number, .after = after));
    }
}

/* Reloads both the members and the records, because a recently restarted feed retains no events
 * in which a difference could be detected. */
static void reload_state(struct hm_node *node)
{
    HM_EACH(node->feed_checks->items, HM_FEED_COUNT, check) {
        *check = (struct feed_check){0};
    }
    node->strict_until = node->now + STRICT_MS;
    hm_known_members_schedule_refresh(node, 0);
    hm_initial_sync_start(node, false);
    node->provenance.services = HM_STATE_FROM_PEER;
}

static void tick_checks(struct hm_node *node)
{
    struct hm_feed_checks *checks = node->feed_checks;
    struct hm_peer control;
    if (checks->repeat_at && node->now >= checks->repeat_at) {
        checks->repeat_at = 0;
        checks->check_at = node->now;
    }
    if (node->now < checks->check_at || !is_checked(node, HM_FEED_MEMBERS)) {
        return;
    }
    bool begins = checks->check_at == 0;
    checks->check_at = node->now + (node->now < node->strict_until ? REPEAT_MS : CHECK_MS);
    if (begins) {
        return;
    }
    if (checks->silent <= UNANSWERED_CHECKS_MAX) {
        checks->silent++; /* reset when a response arrives */
    }
    checks->repeat_at = node->now + (hm_feed_checks_are_silent(node) ? SILENT_MS : REPEAT_MS);
    if (hm_feed_checks_are_silent(node)) {
        hm_view_refresh_renew_soon(node);
    }
    for (uint8_t i = 0; i < HM_FEED_COUNT && hm_trust_pick_control(node, &control); i++) {
        checks->items[i].is_counted = false;
        if (checks->items[i].ahead == 0) {
            checks->items[i].known = node->feeds[i].cursor;
        }
        if (is_checked(node, i)) {
            query_control(node, i, &control);
            reread_events(node, i, &control);
        }
    }
}

static hm_ms checks_deadline(const struct hm_node *node)
{
    const struct hm_feed_checks *checks = node->feed_checks;
    hm_ms check_at = hm_min(checks->check_at, checks->repeat_at ? checks->repeat_at : HM_NEVER);
    return is_checked(node, HM_FEED_MEMBERS) ? check_at : HM_NEVER;
}

/* Counts at most one response per check, because repeated checks can wait for a busy control node.
 * Only a response without events confirms a lag. The other responses belong to pulls from earlier
 * positions, which a control node also serves without a quorum. */
static void count_lag(struct feed_check *check, const struct hm_feed_range *range)
{
    if (!hm_feed_is_ahead(check->known, range->latest)) {
        check->ahead = 0;
    } else if (check->ahead == 0 || (!check->is_counted && range->events_count == 0)) {
        check->ahead++;
        check->is_counted = true;
    }
}

void hm_feed_checks_on_range(struct hm_node *node, const struct hm_peer *from,
                             const struct hm_feed_range *range)
{
    struct feed_check *check = &node->feed_checks->items[range->feed];
    struct hm_feed *feed = &node->feeds[range->feed];
    if (!is_checked(node, range->feed) || !hm_permissions_is_control(node, &from->id)) {
        return;
    }
    node->feed_checks->silent = 0;
    node->feed_checks->repeat_at = 0;
    count_lag(check, range);
    bool differs = !hm_feed_agrees(feed, range);
    if (check->ahead == LAGGING_CHECKS_MAX || differs) {
        hm_io_queue_log(node, HM_LOG_WARN, "invalid events",
                        "feed=%s reason=\"%s\" next=\"resynchronizing, and trusting only control "
                        "nodes for an hour\"",
                        range->feed == HM_FEED_STATE ? "state" : "members",
                        differs ? "the events differ from the control plane's events: its data was "
                                  "rolled back, or a machine is compromised"
                                : "the control plane lacks events that this node has received: the "
                                  "control plane lags, or its data was rolled back");
        reload_state(node);
        return;
    }
    if (check->ahead) {
        node->feed_checks->check_at = hm_min(node->feed_checks->check_at, node->now + REPEAT_MS);
    }
    struct hm_feed_position end =
        hm_feed_position_at(feed, range->after.position + range->events_count);
    if (range->after.position <= check->verified.position &&
        hm_feed_is_ahead(end, check->verified)) {
        check->verified = end;
        if (hm_feed_is_ahead(feed->cursor, end)) {
            query_control(node, range->feed, from); /* the events did not fit into one response */
        }
    }
}

const struct hm_subsystem hm_subsystem_feed_checks = {
    .size = sizeof(struct hm_feed_checks),
    .phases = HM_IN(MEMBER),
    .tick = tick_checks,
    .deadline = checks_deadline,
};
