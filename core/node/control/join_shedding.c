#include "core/node/control/join_shedding.h"

#include "core/base/hash.h"
#include "core/node/control/control_status.h"
#include "core/node/runtime/io_queue.h"

/* The limits for the joins of hosts. The backlog stays far below the timeouts of a join. */
#define BACKLOG_MAX_MS  300u
#define UNCOMMITTED_MAX 512u
/* Control nodes, DNS servers and nginx have higher limits. They are not exempt, because the roles
 * of a join are not verified yet. */
#define SERVER_FACTOR 6u
/* One join is accepted in this interval under any load, so that no flood can stop all joins. */
#define TRICKLE_MS 250u

#define JOINER_SLOTS   4096u
#define SERVER_SLOTS   256u
#define IN_PROGRESS_MS 30000u /* shorter than the idle timeout of the joining node's stream */

/* A leaky bucket: the node is overloaded from about 20 ignored joins, and for up to 10 s. */
#define OVERLOAD_PER_JOIN_MS  250u
#define OVERLOAD_THRESHOLD_MS 5000u
#define OVERLOAD_MAX_MS       15000u

/* With fewer waiting nodes, the joins do not explain a stall. */
#define WAITING_MIN 20u

struct slot {
    uint64_t hash;
    hm_ms until;
    struct hm_id id;
    bool is_refused;
};

/* Two caches of the accepted joins. After a collision, a join counts as new again. */
struct hm_joins_in_progress {
    struct slot joiners[JOINER_SLOTS]; /* by ID and address */
    struct slot servers[SERVER_SLOTS]; /* by IP address */
};

static uint64_t hash_ip(const struct hm_addr *addr)
{
    return hm_hash(0, (struct hm_bytes){addr->ip, hm_addr_ip_bytes(addr)});
}

static uint64_t hash_joiner(const struct hm_join *join)
{
    return hm_hash_id(hm_hash_addr(&join->member.addr), &join->member.id);
}

static bool holds_hash(const struct slot *slot, hm_ms now, uint64_t hash)
{
    return slot->hash == hash && now < slot->until;
}

void hm_join_shedding_fini(struct hm_join_shedding *shedding)
{
    hm_free(shedding->in_progress);
    *shedding = (struct hm_join_shedding){0};
}

static bool has_capacity(const struct hm_node *node, uint64_t factor)
{
    const struct hm_raft *raft = node->control.raft;
    uint64_t uncommitted =
        hm_node_is_leader(node) ? hm_raft_last_index(raft) - hm_raft_commit(raft) : 0;
    return hm_control_status_counter(node, HM_NODE_BACKLOG) <= factor * BACKLOG_MAX_MS &&
           uncommitted <= factor * UNCOMMITTED_MAX;
}

static bool is_active(const struct hm_join_shedding *shedding, hm_ms now)
{
    return shedding->overload_until > now + OVERLOAD_THRESHOLD_MS;
}

static void count_ignored_join(struct hm_node *node, struct hm_join_shedding *shedding)
{
    bool was_active = is_active(shedding, node->now);
    hm_ms until = hm_max(shedding->overload_until, node->now) + OVERLOAD_PER_JOIN_MS;
    shedding->overload_until = hm_min(until, node->now + OVERLOAD_MAX_MS);
    if (!was_active && is_active(shedding, node->now)) {
        shedding->overload_until = node->now + OVERLOAD_MAX_MS;
        hm_io_queue_log(node, HM_LOG_WARN, "overloaded",
                        "reason=\"joins arrive faster than this node can process them\" "
                        "next=\"delaying the joins of hosts\"");
    }
}

bool hm_join_shedding_accepts(struct hm_node *node, struct hm_join_shedding *shedding,
                              const struct hm_join *join)
{
    if (!shedding->in_progress) {
        shedding->in_progress = hm_alloc(1, sizeof *shedding->in_progress);
    }
    uint64_t hash = hash_joiner(join);
    struct slot *slot = &shedding->in_progress->joiners[hash % JOINER_SLOTS];
    if (holds_hash(slot, node->now, hash)) {
        /* Refused nodes retry forever, and each attempt costs the verification of a token. */
        return !slot->is_refused || !hm_join_shedding_is_overloaded(node, shedding);
    }
    bool is_server = join->member.feeds & HM_MEMBER_CARRIES_STATE;
    hm_ms *trickle_at = is_server ? &shedding->server_trickle_at : &shedding->host_trickle_at;
    if (!has_capacity(node, is_server ? SERVER_FACTOR : 1) && node->now < *trickle_at) {
        count_ignored_join(node, shedding);
        return false;
    }
    *trickle_at = node->now + TRICKLE_MS;
    *slot = (struct slot){hash, node->now + IN_PROGRESS_MS, join->member.id};
    if (is_server) {
        uint64_t ip_hash = hash_ip(&join->member.addr);
        shedding->in_progress->servers[ip_hash % SERVER_SLOTS] =
            (struct slot){ip_hash, slot->until};
    }
    return true;
}

void hm_join_shedding_note_refusal(struct hm_join_shedding *shedding, const struct hm_join *join)
{
    uint64_t hash = hash_joiner(join);
    struct slot *slot = &shedding->in_progress->joiners[hash % JOINER_SLOTS];
    slot->is_refused = slot->hash == hash;
}

bool hm_join_shedding_awaits_server(const struct hm_join_shedding *shedding, hm_ms now,
                                    const struct hm_addr *addr)
{
    uint64_t hash = hash_ip(addr);
    return shedding->in_progress &&
           holds_hash(&shedding->in_progress->servers[hash % SERVER_SLOTS], now, hash);
}

static bool has_many_waiting(const struct hm_node *node, const struct hm_join_shedding *shedding)
{
    if (!shedding->in_progress) {
        return false;
    }
    size_t count = 0;
    for (size_t i = 0; i < JOINER_SLOTS && count < WAITING_MIN; i++) {
        const struct slot *slot = &shedding->in_progress->joiners[i];
        if (node->now < slot->until && !hm_members_find(&node->view->members, &slot->id)) {
            count++;
        }
    }
    return count == WAITING_MIN;
}

bool hm_join_shedding_is_overloaded(const struct hm_node *node,
                                    const struct hm_join_shedding *shedding)
{
    bool has_stalled = node->now < node->swim.stalled_until;
    return is_active(shedding, node->now) || (has_stalled && has_many_waiting(node, shedding));
}
