#include "core/node/member/feature_level.h"

#include "core/node/runtime/io_queue.h"
#include "core/state/membership/feature_gate.h"
#include "core/state/membership/feature_hold.h"

/* Pause between two queries, with up to 100% jitter. All members poll until the level is raised. */
#define REQUEST_MS 20000u
/* The pause while the level is unknown. Afterwards, the pause doubles up to REQUEST_MS. */
#define QUERY_FIRST_MS 500u

uint32_t hm_feature_level(const struct hm_node *node)
{
    return node->control.state ? hm_state_feature(node->control.state) : node->level;
}

void hm_feature_level_warn_if_unsupported(struct hm_node *node)
{
    uint32_t level = node->control.state ? hm_state_feature(node->control.state) : 0;
    if (level == 0 || level >= HM_FEATURE_PEER_OLDEST) {
        return;
    }
    hm_io_queue_log(node, HM_LOG_WARN, "feature level too low",
                    "level=%u required=%u consequence=\"the cluster admits nodes of release %s, "
                    "which this release does not support\" hint=\"upgrade those nodes, and run "
                    "`hivemind upgrade finalize`\"",
                    level, HM_FEATURE_PEER_OLDEST, hm_feature_release(level));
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

void hm_feature_level_on_member(struct hm_node *node, const struct hm_member *member,
                                bool is_removed)
{
    if (!needs_query(node) || node->level == 0) {
        return;
    }
    if (!is_removed && hm_member_supported_level(member) < node->config.feature) {
        return;
    }
    /* The upgrade may be complete. All members reach that point together, so the queries are spread
     * over one millisecond per member. */
    const struct hm_members *members = &node->view->members;
    if (!hm_feature_hold_find_member(members) &&
        hm_outdated_members_find(members, node->config.feature).total == 0) {
        hm_ms jitter_ms = hm_random_below(&node->random, node->view->total + 1);
        node->level_at = hm_min(node->level_at, node->now + QUERY_FIRST_MS + jitter_ms);
    }
}

/* The node polls a control node until the level is the highest that this node supports. */
static hm_ms level_deadline(const struct hm_node *node)
{
    return needs_query(node) ? node->level_at : HM_NEVER;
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
    } else if (message->kind == HM_MSG_level_query && node->control.state) {
        hm_io_queue_send(node, &sender->peer,
                         &HM_MSG(level_reply, .level = hm_feature_level(node)));
    }
}

const struct hm_subsystem hm_subsystem_feature_level = {
    .phases = HM_IN(MEMBER),
    .tick = tick_level,
    .deadline = level_deadline,
};
