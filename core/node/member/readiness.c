/* Readiness. A node is ready when it has joined and caught up, and when each role that its own
 * roles require has a live node. A member with such a role may be outside this node's slice.
 * SWIM then probes it in addition to the slice: one member per role while that member responds,
 * and more members otherwise. Only this node's own probes matter, because a node that only
 * others can reach is useless here. */
#include "core/node/member/known_members.h"

#include "core/node/consumer/initial_sync.h"
#include "core/node/runtime/io_queue.h"
#include "core/node/runtime/roles.h"

#include <string.h>

#define CHECK_INTERVAL_MS 5000u /* check interval; shorter than SWIM retains a temporary member */
#define FAST_CHECK_INTERVAL_MS 500u /* interval while a role is missing, or may be */
/* A role is missing only after its members have been down for this long, which tolerates quick
 * restarts. */
#define ROLE_GRACE_MS    2000u
#define SERVING_CHECK_MS 1000u
#define SETTLE_MS        1000u /* longer than most elections */
#define SETTLE_CHECK_MS  10u

struct hm_required_role {
    const char *role;
    /* A member with the role has responded to this node. Becomes false when no member has the
     * role, or when all such members have been down for 2 s. A suspicion or a quick restart does
     * not change the value. */
    bool live;
    /* When the last member with the role went down; HM_NEVER: not all members are down. */
    hm_ms gone_at;
};

struct hm_required_roles {
    struct hm_required_role *roles;
    size_t count;
    bool changed; /* a SWIM result, or the set of members with the roles, has changed */
    hm_ms next_check_at;
};

static void open_required(struct hm_node *node)
{
    struct hm_required_roles *required = node->required_roles;
    for (size_t i = 0; i < node->config.module_count; i++) {
        const char *const *role = node->config.modules[i]->required_roles;
        for (; role && *role; role++) {
            if (!HM_FIND(required->roles, required->count, known,
                         strcmp(known->role, *role) == 0)) {
                HM_APPEND(required->roles, required->count) =
                    (struct hm_required_role){.role = *role, .gone_at = HM_NEVER};
            }
        }
    }
    required->changed = true;
    hm_node_set_busy(node, HM_ROW_required_roles, required->count > 0);
}

static void close_required(struct hm_node *node)
{
    hm_free(node->required_roles->roles);
}

/* ---- members with a required role ---- */

static bool is_responsive(const struct hm_node *node, const struct hm_id *id)
{
    return hm_id_equal(id, &node->id) || (hm_swim_state(&node->swim, id) != HM_SWIM_STATE_UNKNOWN &&
                                          hm_swim_state(&node->swim, id) != HM_SWIM_STATE_GONE &&
                                          hm_swim_incarnation(&node->swim, id) > 0);
}

enum peer_state { RESPONSIVE, UNRESPONSIVE, GONE, NO_PEER };

/* Returns the best state among all members that have the role. */
static enum peer_state find_role(const struct hm_node *node, const char *role)
{
    struct hm_members_walk walk = {0};
    const struct hm_member *member;
    enum peer_state found = NO_PEER;
    while (found != RESPONSIVE && (member = hm_members_next(&node->view->members, role, &walk))) {
        bool gone = hm_swim_state(&node->swim, &member->id) == HM_SWIM_STATE_GONE;
        enum peer_state one = UNRESPONSIVE;
        if (is_responsive(node, &member->id)) {
            one = RESPONSIVE;
        } else if (gone) {
            one = GONE;
        }
        found = hm_min(one, found);
    }
    return found;
}

/* Makes SWIM probe the members with the role, one after another, until a member responds. */
static void probe_role_members(struct hm_node *node, const struct hm_required_role *required)
{
    struct hm_members_walk walk = {0};
    const struct hm_member *member;
    while ((member = hm_members_next(&node->view->members, required->role, &walk))) {
        if (hm_id_equal(&member->id, &node->id)) {
            return;
        }
        hm_swim_monitor_temporarily(&node->swim, node->now,
                                    &(struct hm_peer){member->id, member->addr});
        if (hm_swim_state(&node->swim, &member->id) == HM_SWIM_STATE_ALIVE) {
            return;
        }
    }
}

/* ---- part hooks ---- */

void hm_required_roles_schedule_check(struct hm_node *node)
{
    if (node->required_roles->count) {
        node->required_roles->changed = true;
        node->required_roles->next_check_at = node->now;
    }
}

static bool are_required_roles_live(const struct hm_required_roles *required)
{
    return !HM_FIND(required->roles, required->count, role,
                    !role->live || role->gone_at != HM_NEVER);
}

static void tick_required(struct hm_node *node)
{
    struct hm_required_roles *required = node->required_roles;
    if (node->now < required->next_check_at) {
        return;
    }
    required->changed = true;
    required->next_check_at =
        node->now +
        (are_required_roles_live(required) ? CHECK_INTERVAL_MS : FAST_CHECK_INTERVAL_MS);
    for (size_t i = 0; i < required->count; i++) {
        probe_role_members(node, &required->roles[i]);
    }
}

/* Nodes that SWIM does not monitor are probed periodically. */
static hm_ms required_deadline(const struct hm_node *node)
{
    return node->required_roles->next_check_at;
}

static void check_required_role(struct hm_node *node, struct hm_required_role *role)
{
    enum peer_state found = find_role(node, role->role);
    bool live = role->live;
    if (found != GONE) {
        role->gone_at = HM_NEVER;
    } else if (role->gone_at == HM_NEVER) {
        role->gone_at = node->now;
    }
    if (found == RESPONSIVE) {
        live = true;
    } else if (found == NO_PEER || (found == GONE && node->now >= role->gone_at + ROLE_GRACE_MS)) {
        live = false;
    }
    if (live != role->live && node->ready_reported) {
        hm_io_queue_log(node, live ? HM_LOG_INFO : HM_LOG_WARN,
                        live ? "ready again" : "no longer ready",
                        "reason=\"a live node with role %s is required\"", role->role);
    }
    role->live = live;
}

static void pump_required(struct hm_node *node)
{
    struct hm_required_roles *required = node->required_roles;
    if (required->changed || !are_required_roles_live(required)) {
        for (size_t i = 0; i < required->count; i++) {
            check_required_role(node, &required->roles[i]);
        }
        required->changed = false;
    }
}

const char *hm_required_roles_missing(const struct hm_node *node)
{
    const struct hm_required_role *found =
        HM_FIND(node->required_roles->roles, node->required_roles->count, role, !role->live);
    return found ? found->role : NULL;
}

const struct hm_subsystem hm_subsystem_required_roles = {
    .size = sizeof(struct hm_required_roles),
    .init = open_required,
    .phases = HM_IN(MEMBER),
    .tick = tick_required,
    .deadline = required_deadline,
    .pump = pump_required,
    .fini = close_required,
};

/* ---- readiness ---- */

bool hm_node_is_ready(const struct hm_node *node)
{
    /* A control node that has only just joined has no log yet. */
    bool caught_up =
        node->view->cluster != 0 && (!node->is_consumer || hm_initial_sync_is_done(node));
    return node->phase == HM_PHASE_MEMBER && caught_up && !hm_required_roles_missing(node);
}

/* Returns true while readiness should be delayed. A restarted node needs a few milliseconds
 * after joining to contact its leader and start serving. A client that acts immediately on an
 * earlier readiness signal would find no quorum or no data. A delay of more than a second is a
 * fault, which `hivemind status` reports. */
static bool is_settling(struct hm_node *node)
{
    const struct hm_raft *raft = node->control.raft;
    if ((!raft || hm_raft_has_quorum(raft, node->now)) && hm_roles_all_serve(node)) {
        return false;
    }
    if (node->settled_by == 0) {
        node->settled_by = node->now + SETTLE_MS;
    }
    return node->now < node->settled_by;
}

static void check_ready(struct hm_node *node)
{
    if (!node->ready_reported && hm_node_is_ready(node) && !is_settling(node)) {
        node->ready_reported = true;
        hm_io_queue_log(node, HM_LOG_INFO, "ready", "name=%s members=%llu", node->config.name.text,
                        (unsigned long long)node->view->total);
        hm_io_queue_add(node, &(struct hm_io_action){.kind = HM_IO_ACTION_READY});
    }
}

/* A role needs a few milliseconds to apply a change, which is not a fault. The node therefore
 * records since when every check has found a role that is not serving. */
static void check_roles_serving(struct hm_node *node)
{
    if (node->ready_reported && node->now >= node->serving_check_at) {
        node->serving_check_at = node->now + SERVING_CHECK_MS;
        if (hm_roles_all_serve(node)) {
            node->unserved_since = 0;
            node->has_served = true;
        } else if (!node->unserved_since) {
            node->unserved_since = node->now;
        }
    }
}

static void settle_ready(struct hm_node *node)
{
    check_ready(node);
    check_roles_serving(node);
}

static hm_ms ready_deadline(const struct hm_node *node)
{
    if (!node->ready_reported && node->now < node->settled_by) {
        return hm_min(node->settled_by, node->now + SETTLE_CHECK_MS);
    }
    return node->unserved_since ? node->serving_check_at : HM_NEVER;
}

const struct hm_subsystem hm_subsystem_ready = {.settle = settle_ready, .deadline = ready_deadline};
