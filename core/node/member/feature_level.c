#include "core/node/member/feature_level.h"

#include "core/node/runtime/io_queue.h"
#include "core/state/feature_hold.h"

/* Pause between two queries, with up to 100% jitter. All members poll until the level is raised. */
#define REQUEST_MS 20000u
/* The pause while the level is unknown, because a DNS server then has no committed zones. Also
 * the first pause after the members have changed; the pause then doubles, up to REQUEST_MS. */
#define QUERY_FIRST_MS 500u

uint32_t hm_feature_level(const struct hm_node *node)
{
    return node->control.state ? hm_state_feature(node->control.state) : node->level;
}

static bool needs_query(const struct hm_node *node)
{
    return !node->control.state && node->phase == HM_PHASE_MEMBER &&
           node->level < node->config.feature;
}

/* Picks a random control node. */
static bool pick_control_node(struct hm_node *node, struct hm_peer *out)
{
    struct hm_members_walk walk = {0};
    const struct hm_member *member;
    uint64_t seen = 0;
    while ((member = hm_members_next(&node->view->members, "control", &walk))) {
        if (hm_random_below(&node->random, ++seen) == 0) {
            *out = (struct hm_peer){member->id, member->addr};
        }
    }
    return seen > 0;
}

static void tick_level(struct hm_node *node)
{
    struct hm_peer reporter;
    if (!needs_query(node) || node->now < node->level_at) {
        return;
    }
    uint32_t pause_ms = hm_max(node->level_pause_ms, QUERY_FIRST_MS);
    node->level_at = node->now + pause_ms + hm_random_below(&node->random, pause_ms);
    node->level_pause_ms = node->level ? hm_min(2 * pause_ms, REQUEST_MS) : 0;
    if (pick_control_node(node, &reporter)) {
        hm_io_queue_send(node, &reporter, &HM_MSG(level_query, .level = node->level));
    }
}

/* Returns the older members that a control node has reported, or else those in this node's view. A
 * control node of release 1.0 reports none, but is itself in every view. */
static struct hm_outdated_members list_older_members(const struct hm_node *node, uint32_t level)
{
    bool has_report = !node->control.state && node->outdated_members.names_count > 0;
    if (!has_report) {
        return hm_outdated_members_find(&node->view->members, level);
    }
    struct hm_outdated_members older = node->outdated_members;
    older.is_held = hm_feature_hold_find_member(&node->view->members) != NULL;
    return older;
}

bool hm_node_refuses_feature(const struct hm_node *node, uint32_t level, const char *what,
                             struct hm_buf *why)
{
    uint32_t committed = hm_feature_level(node);
    if (committed >= level) {
        return false;
    }
    struct hm_outdated_members older = list_older_members(node, level);
    if (committed == 0 && older.total == 0 && !older.is_held) {
        return false;
    }
    hm_outdated_members_explain(&older, level, what, why);
    return true;
}

/* Brings the next query forward if no hold and no older member remain. All members reach that point
 * together, so the queries are spread over one millisecond per member. */
static void query_if_upgraded(struct hm_node *node, hm_ms delay_ms)
{
    if (!hm_feature_hold_find_member(&node->view->members) &&
        list_older_members(node, node->config.feature).total == 0) {
        hm_ms jitter_ms = hm_random_below(&node->random, node->view->total + 1);
        node->level_at = hm_min(node->level_at, node->now + delay_ms + jitter_ms);
    }
}

void hm_feature_level_on_member(struct hm_node *node, const struct hm_member *member,
                                bool is_removed)
{
    if (!needs_query(node) || node->level == 0) {
        return;
    }
    /* DNS zones wait for the level, and only a few nodes follow feed `state`. */
    if (node->carries_state && node->level_pause_ms > 0) {
        node->level_pause_ms = 0;
        node->level_at = node->now + hm_random_below(&node->random, QUERY_FIRST_MS);
    }
    if (is_removed || hm_member_supported_level(member) >= node->config.feature) {
        hm_outdated_members_remove(&node->outdated_members, &member->name);
        query_if_upgraded(node, 0);
    }
}

/* The node polls a control node until the level is the highest that this node supports. */
static hm_ms level_deadline(const struct hm_node *node)
{
    return needs_query(node) ? node->level_at : HM_NEVER;
}

static void answer_query(struct hm_node *node, const struct hm_peer *peer)
{
    const struct hm_view *view = node->view;
    const struct hm_member *member = hm_members_find(&view->members, &peer->id);
    uint32_t level = hm_feature_level(node);
    hm_io_queue_send(node, peer, &HM_MSG(level_reply, .level = level));
    if (level >= node->config.feature || !member || member->feature < HM_FEATURE_1_1) {
        return;
    }
    struct hm_outdated_members *older = &node->outdated_members;
    if (node->outdated_position != view->members_position) {
        node->outdated_position = view->members_position;
        *older = hm_outdated_members_find(&view->members, node->config.feature);
    }
    hm_io_queue_send(node, peer,
                     &HM_MSG(older_members, .unnamed = older->total - older->names_count,
                             .names = older->names, .names_count = older->names_count));
}

static void remember_older_members(struct hm_node *node, const struct hm_older_members *report)
{
    struct hm_outdated_members *older = &node->outdated_members;
    *older = (struct hm_outdated_members){0};
    HM_EACH(report->names, report->names_count, label) {
        /* The control node may not have applied the latest upgrade yet. */
        const struct hm_member *known = hm_members_find_name(&node->view->members, &label->name);
        if (!known || hm_member_supported_level(known) < node->config.feature) {
            older->names[older->names_count++] = *label;
        }
    }
    older->total = older->names_count + hm_min(report->unnamed, UINT32_MAX - HM_OLDER_NAMES_MAX);
    query_if_upgraded(node, QUERY_FIRST_MS);
}

static void remember_level(struct hm_node *node, uint32_t level)
{
    if (level > node->level && level <= node->config.feature) {
        node->level = level;
        hm_io_queue_log(node, HM_LOG_INFO, "feature level", "level=%u", node->level);
    }
}

void hm_feature_level_on_message(struct hm_node *node, const struct hm_sender *sender,
                                 const struct hm_message *message)
{
    if (message->kind == HM_MSG_level_reply) {
        remember_level(node, message->level_reply.level);
    } else if (message->kind == HM_MSG_older_members && needs_query(node)) {
        remember_older_members(node, &message->older_members);
    } else if (message->kind == HM_MSG_level_query && node->control.state) {
        answer_query(node, &sender->peer);
    }
}

const struct hm_subsystem hm_subsystem_feature_level = {
    .phases = HM_IN(MEMBER),
    .tick = tick_level,
    .deadline = level_deadline,
};
