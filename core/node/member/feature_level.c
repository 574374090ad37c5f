#include "core/node/member/feature_level.h"

#include "core/node/runtime/io_queue.h"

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

void hm_feature_level_expect(struct hm_node *node)
{
    if (needs_query(node) && node->carries_state && node->level_pause_ms > 0) {
        node->level_pause_ms = 0;
        node->level_at = node->now + hm_random_below(&node->random, QUERY_FIRST_MS);
    }
}

/* The node polls a control node until the level is the highest that this node supports. */
static hm_ms level_deadline(const struct hm_node *node)
{
    return needs_query(node) ? node->level_at : HM_NEVER;
}

void hm_feature_level_on_message(struct hm_node *node, const struct hm_sender *sender,
                                 const struct hm_message *message)
{
    if (message->kind == HM_MSG_level_query) {
        if (node->control.state) {
            hm_io_queue_send(node, &sender->peer,
                             &HM_MSG(level_reply, .level = hm_feature_level(node)));
        }
        return;
    }
    if (message->level_reply.level > node->level &&
        message->level_reply.level <= node->config.feature) {
        node->level = message->level_reply.level;
        hm_io_queue_log(node, HM_LOG_INFO, "feature level", "level=%u", node->level);
    }
}

const struct hm_subsystem hm_subsystem_feature_level = {
    .phases = HM_IN(MEMBER),
    .tick = tick_level,
    .deadline = level_deadline,
};
