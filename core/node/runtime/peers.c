/* Finds peers among the members and voters that this node knows. */
#include "core/node/runtime/peers.h"

#include "core/state/authorization/authorization.h"
#include "core/state/membership/feature_hold.h"
#include "core/wire/legacy_phrases.h"

#include <stdio.h>

#define SPREAD_MEMBERS 100u /* a smaller cluster cannot overload its control nodes with retries */
#define SPREAD_DOUBLINGS_MAX 5u
#define SPREAD_FIRST_MS      4u /* for each SPREAD_MEMBERS members */

constexpr uint32_t CONFIG_RETRY_US = 300; /* for each member */

hm_ms hm_peers_spread_retry(struct hm_node *node, uint32_t attempt)
{
    hm_ms first_ms = hm_min(node->view->total, UINT16_MAX) / SPREAD_MEMBERS * SPREAD_FIRST_MS;
    if (first_ms == 0 || node->carries_state) {
        return 0;
    }
    return hm_random_below(&node->random, first_ms << hm_min(attempt, SPREAD_DOUBLINGS_MAX));
}

uint32_t hm_peers_config_retry_ms(const struct hm_node *node)
{
    return (uint32_t)hm_min(node->view->total, HM_AUTHORIZATIONS_MAX) * CONFIG_RETRY_US / 1000;
}

struct hm_member hm_peers_own_member(const struct hm_node *node, struct hm_label *roles)
{
    struct hm_member member = {.id = node->id,
                               .name = node->config.name,
                               .addr = node->config.addr,
                               .roles = roles,
                               .roles_count = (uint32_t)node->config.role_count,
                               .boot = node->boot,
                               .feature = node->config.feature};
    for (size_t i = 0; i < node->config.role_count; i++) {
        roles[i].name = node->config.roles[i];
    }
    member.feeds = (uint8_t)((node->carries_state ? HM_MEMBER_CARRIES_STATE : 0) |
                             (node->is_consumer ? HM_MEMBER_CONSUMES : 0) |
                             (node->gives_up_control ? HM_MEMBER_LEAVES_CONTROL : 0));
    if (node->control.state) {
        hm_feature_hold_lower_level(node->control.state, &member);
    }
    return member;
}

size_t hm_peers_with_role(const struct hm_node *node, const char *role, struct hm_peer *out,
                          size_t capacity)
{
    struct hm_members_walk walk = {0};
    const struct hm_member *member;
    size_t count = 0;
    while (count < capacity && (member = hm_members_next(&node->view->members, role, &walk))) {
        out[count++] = (struct hm_peer){member->id, member->addr};
    }
    return count;
}

bool hm_peers_find(const struct hm_node *node, const struct hm_id *id, struct hm_peer *out)
{
    const struct hm_member *member = hm_members_find(&node->view->members, id);
    if (member) {
        *out = (struct hm_peer){member->id, member->addr};
        return true;
    }
    /* A voter's address is known before its member record is applied. */
    const struct hm_voter *voter = hm_raft_voter(node->control.raft, id);
    if (!voter || hm_addr_is_none(&voter->addr)) {
        return false;
    }
    *out = (struct hm_peer){voter->id, voter->addr};
    return true;
}

bool hm_peers_is_only_voter(const struct hm_node *node)
{
    size_t count = 0;
    return hm_raft_voter(node->control.raft, &node->id) &&
           hm_raft_voters(node->control.raft, &count) && count == 1;
}

size_t hm_peers_consumers(const struct hm_node *node, const struct hm_id *behind,
                          struct hm_peer *out, size_t capacity)
{
    const struct hm_members *members = &node->view->members;
    size_t all = members->state_rings.count;
    HM_AUTO_FREE uint32_t *numbers = hm_alloc(all, sizeof *numbers);
    size_t count = 0;
    all = hm_rings_neighbors(&members->state_rings, 0, behind, true, numbers, all);
    for (size_t i = 0; i < all && count < capacity; i++) {
        const struct hm_member *member = hm_members_at(members, numbers[i]);
        if (member->feeds & HM_MEMBER_CONSUMES) {
            out[count++] = (struct hm_peer){member->id, member->addr};
        }
    }
    return count;
}

bool hm_node_is_leader(const struct hm_node *node)
{
    return node->control.raft && hm_raft_role(node->control.raft) == HM_RAFT_LEADER;
}

bool hm_peers_find_leader(const struct hm_node *node, struct hm_peer *out)
{
    struct hm_id leader = hm_raft_leader(node->control.raft);
    return hm_raft_has_quorum(node->control.raft, node->now) && !hm_id_is_none(&leader) &&
           hm_peers_find(node, &leader, out);
}

bool hm_peers_is_control(const struct hm_node *node, const struct hm_id *id)
{
    const struct hm_member *member = hm_members_find(&node->view->members, id);
    return member && (hm_member_has_role(member, "control") || hm_id_equal(id, &node->id));
}

bool hm_peers_stays_control(const struct hm_node *node, const struct hm_id *id)
{
    return hm_peers_is_control(node, id) &&
           !(hm_members_find(&node->view->members, id)->feeds & HM_MEMBER_LEAVES_CONTROL);
}

/* Returns true if the node is suspected, stopping or failed. Other nodes are then preferred. */
static bool is_suspect_peer(const struct hm_node *node, const struct hm_id *id)
{
    enum hm_swim_state state = hm_swim_state(&node->swim, id);
    return state == HM_SWIM_STATE_SUSPECT || state == HM_SWIM_STATE_STOPPING ||
           state == HM_SWIM_STATE_GONE;
}

bool hm_peers_pick_control(struct hm_node *node, uint32_t attempt, struct hm_peer *out)
{
    if (node->control.raft && hm_peers_find_leader(node, out)) {
        return true;
    }
    return hm_peers_pick_with_role(node, "control", attempt, out);
}

bool hm_peers_pick_with_role(struct hm_node *node, const char *role, uint32_t attempt,
                             struct hm_peer *out)
{
    struct hm_peer peers[HM_PEERS_MAX];
    size_t count = hm_peers_with_role(node, role, peers, HM_PEERS_MAX);
    size_t start = attempt ? attempt : (size_t)hm_random_below(&node->random, HM_PEERS_MAX);
    /* The first pass accepts only nodes that appear alive. On the first attempt it also skips
     * nodes with an older release, which may not support the request. The second pass accepts
     * any node that appears alive, and the third pass accepts any node. */
    for (size_t i = 0; i < 3 * count; i++) {
        *out = peers[(start + i) % count];
        bool is_older = i < count && attempt == 0 &&
                        hm_member_supported_level(hm_members_find(&node->view->members, &out->id)) <
                            node->config.feature;
        if (!hm_id_equal(&out->id, &node->id) && !is_older &&
            (i >= 2 * count || !is_suspect_peer(node, &out->id))) {
            return true;
        }
    }
    return false;
}

struct hm_other_voters hm_peers_other_voters(const struct hm_node *node, const struct hm_id *id,
                                             bool leaves, hm_ms since)
{
    const struct hm_raft *raft = node->control.raft;
    struct hm_other_voters others = {0};
    size_t count = 0;
    const struct hm_voter *voters =
        raft && hm_raft_votes(raft, id) ? hm_raft_voters(raft, &count) : NULL;
    HM_EACH(voters, count, voter) {
        const struct hm_member *member = hm_members_find(&node->view->members, &voter->id);
        if (!voter->voting || hm_id_equal(&voter->id, id) || (leaves && !member)) {
            continue;
        }
        others.count++;
        bool has_responded = !since || hm_raft_answered_after(raft, &voter->id, since);
        if (hm_id_equal(&voter->id, &node->id) ||
            (has_responded && !(leaves && is_suspect_peer(node, &voter->id)))) {
            others.available++;
        } else {
            others.missing = member ? member->name : hm_name_of(HM_IP_TEXT(&voter->addr));
        }
    }
    return others;
}

bool hm_peers_lack_quorum(const struct hm_other_voters *others, bool leaves, struct hm_outcome *out)
{
    bool lack = others->count && 2 * others->available <= others->count;
    if (lack) {
        out->status = HM_DENIED;
        snprintf(out->reason, sizeof out->reason,
                 "control node %s is offline or cannot write to its disk, and without %s "
                 "there " HM_PHRASE_QUORUM_AT_RISK ": bring it back, or %s",
                 others->missing.text, leaves ? "this node" : "that vote",
                 leaves ? "try again after it has been removed"
                        : "join another machine; otherwise see `hivemind help recovery`");
    }
    return lack;
}
