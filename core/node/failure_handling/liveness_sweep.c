/* Liveness sweep after a recovery of the control plane: pings all members before unresponsive
 * members can be declared failed. */
#include "core/node/failure_handling/failure_handling.h"

#include "core/base/hash.h"
#include "core/node/runtime/peers.h"

#define SPARED_MS         15000u /* initial grace period; a working member follows much sooner */
#define SIGN_MS           10000u /* grace period after a message from the old generation */
#define STEP_MS           20u
#define STEP_PINGS_MAX    64u  /* members that are pinged in one step */
#define ROUND_MS          500u /* interval after the first round; later intervals are longer */
#define ROUND_BACKOFF_MAX 16u  /* maximum interval, in units of ROUND_MS */

struct hm_roll_entry {
    struct hm_id id;
    hm_ms spared_until; /* failure reports are ignored until then */
    bool follows;       /* the member has responded in this generation, or was removed */
};

/* A zeroed struct means that no sweep is in progress. */
struct hm_liveness_sweep {
    struct hm_roll_entry *entries;
    size_t count;
    size_t missing; /* members that have not responded in this generation yet */
    struct hm_index by_id;
    uint64_t term;  /* term in which the last sweep started */
    unsigned round; /* number of the current round, from 0 */
    size_t next;    /* index of the next entry to ping in this round */
    hm_ms next_at;
};

static struct hm_roll_entry *find_entry(const struct hm_node *node, const struct hm_id *id)
{
    const struct hm_liveness_sweep *roll = node->liveness_sweep;
    uint32_t at = HM_INDEX_FIND(&roll->by_id, hm_hash_id(0, id), slot,
                                hm_id_equal(&roll->entries[slot].id, id));
    return at == HM_INDEX_END ? NULL : &roll->entries[at];
}

static void end_roll(struct hm_node *node)
{
    struct hm_liveness_sweep *roll = node->liveness_sweep;
    hm_free(roll->entries);
    hm_index_fini(&roll->by_id);
    *roll = (struct hm_liveness_sweep){.term = roll->term};
}

static void remove_entry(struct hm_node *node, struct hm_roll_entry *entry)
{
    node->liveness_sweep->missing -= !entry->follows;
    entry->follows = true;
    if (node->liveness_sweep->missing == 0) {
        end_roll(node);
    }
}

static void begin_roll(struct hm_node *node)
{
    struct hm_liveness_sweep *roll = node->liveness_sweep;
    const struct hm_members *members = &node->view->members;
    /* Only the survivor of the recovery grants a grace period. A later leader repeats the sweep
     * for members that have not followed, but accepts failure reports about them. */
    hm_ms spared_until = hm_peers_is_only_voter(node) ? node->now + SPARED_MS : 0;
    end_roll(node);
    roll->term = hm_raft_term(node->control.raft);
    roll->entries = hm_alloc(members->count, sizeof *roll->entries);
    for (size_t i = 0; i < members->count; i++) {
        const struct hm_id *id = &members->items[i]->id;
        if (!hm_id_equal(id, &node->id)) {
            hm_index_add(&roll->by_id, hm_hash_id(0, id), (uint32_t)roll->count);
            roll->entries[roll->count++] =
                (struct hm_roll_entry){.id = *id, .spared_until = spared_until};
        }
    }
    roll->missing = roll->count;
    if (roll->missing == 0) {
        end_roll(node);
    }
}

/* Pings a member. Every live member responds, and the response contains its generation (see
 * handle_other_generation in dispatch.c). */
static void call_member(struct hm_node *node, struct hm_roll_entry *entry)
{
    const struct hm_member *member = hm_members_find(&node->view->members, &entry->id);
    if (!member) {
        remove_entry(node, entry);
        return;
    }
    struct hm_peer peer = {member->id, member->addr};
    hm_swim_greet(&node->swim, node->now, &peer);
}

/* Pings the members in steps, to avoid thousands of simultaneous responses. */
static void go_on(struct hm_node *node)
{
    struct hm_liveness_sweep *roll = node->liveness_sweep;
    unsigned requested = 0;
    roll->next_at = node->now + STEP_MS;
    while (roll->missing && roll->next < roll->count && requested < STEP_PINGS_MAX) {
        struct hm_roll_entry *entry = &roll->entries[roll->next++];
        if (!entry->follows) {
            call_member(node, entry);
            requested++;
        }
    }
    if (roll->missing && roll->next == roll->count) {
        unsigned apart = roll->round < 4 ? 1u << roll->round : ROUND_BACKOFF_MAX;
        roll->next = 0;
        roll->round++;
        roll->next_at = node->now + (hm_ms)apart * ROUND_MS;
    }
}

static void tick_roll(struct hm_node *node)
{
    const struct hm_liveness_sweep *roll = node->liveness_sweep;
    /* The new generation is durable, and its first entry is applied. */
    bool settled = node->generation && node->generation_durable == node->generation &&
                   node->view->epoch >= node->generation >> 32;
    if (settled && roll->term != hm_raft_term(node->control.raft)) {
        begin_roll(node);
    }
    if (roll->missing && node->now >= roll->next_at) {
        go_on(node);
    }
}

static hm_ms roll_deadline(const struct hm_node *node)
{
    return node->liveness_sweep->missing ? node->liveness_sweep->next_at : HM_NEVER;
}

void hm_liveness_sweep_answered(struct hm_node *node, const struct hm_id *id)
{
    struct hm_roll_entry *entry = find_entry(node, id);
    if (entry) {
        remove_entry(node, entry);
    }
}

void hm_liveness_sweep_is_alive(struct hm_node *node, const struct hm_id *id)
{
    struct hm_roll_entry *entry = find_entry(node, id);
    if (entry && entry->spared_until < node->now + SIGN_MS) {
        entry->spared_until = node->now + SIGN_MS;
    }
}

/* A refused connection shows that the machine is running but the process is not. Failure reports
 * about the member are accepted immediately. */
static void end_sparing(struct hm_node *node, const struct hm_addr *,
                        const struct hm_member *member)
{
    struct hm_roll_entry *entry = member ? find_entry(node, &member->id) : NULL;
    if (entry) {
        entry->spared_until = 0;
    }
}

bool hm_liveness_sweep_spares(const struct hm_node *node, const struct hm_id *id)
{
    const struct hm_roll_entry *entry = find_entry(node, id);
    return entry && !entry->follows && node->now < entry->spared_until;
}

const struct hm_subsystem hm_subsystem_liveness_sweep = {
    .refused = end_sparing,
    .size = sizeof(struct hm_liveness_sweep),
    .needs = HM_NEEDS_LEAD,
    .tick = tick_roll,
    .deadline = roll_deadline,
    .fini = end_roll,
};
