/* Cluster bootstrap: control nodes that are not in a cluster agree on the node that
 * creates the cluster.
 *
 * Each node promises one candidate that it may bootstrap, and persists the promise before
 * sending it. A candidate bootstraps when it has promises from a majority of the control nodes
 * under `join`, including itself. Any two majorities overlap, so only one node bootstraps. A
 * promise is valid for one round of the candidate. Only the candidate can release the promise,
 * by starting a higher round. It does so when it yields to another candidate, and never uses the
 * promises of an earlier round. See docs/explanation/consistency.md. */
#include "core/node/control/cluster_bootstrap.h"
#include "core/node/control/cluster_bootstrap_internal.h"
#include "core/node/control/event_log.h"

#include "core/node/control/proposals.h"
#include "core/node/runtime/data_directory.h"
#include "core/node/runtime/incoming_requests.h"
#include "core/node/runtime/io_queue.h"
#include "core/node/runtime/peers.h"
#include "core/node/runtime/phase.h"
#include "core/node/runtime/trusted_nodes.h"

#include <string.h>

#define OLDER_JOIN_MS        30000u
#define ANNOUNCE_INTERVAL_MS 2500u
/* A node that sends nothing for this long is considered offline. */
#define OFFLINE_AFTER_MS 8000u

/* ---- the electorate ---- */

bool hm_cluster_bootstrap_is_undone(const struct hm_node *node)
{
    const struct hm_raft *raft = node->control.raft;
    return raft && node->phase == HM_PHASE_JOINING && node->cluster == 0 &&
           hm_raft_last_index(raft) == 0 && hm_raft_snapshot_index(raft) == 0;
}

bool hm_cluster_bootstrap_is_own_addr(const struct hm_node *node, const struct hm_addr *addr)
{
    const struct hm_addr *own = &node->config.addr;
    return hm_addr_equal(addr, own) ||
           (hm_addr_is_loopback(addr) && !hm_addr_is_loopback(own) && addr->port == own->port);
}

static bool is_applicant_reachable(const struct hm_node *node, const struct hm_applicant *applicant)
{
    return node->now < applicant->last_seen_at + OFFLINE_AFTER_MS;
}

const struct hm_applicant *hm_cluster_bootstrap_applicant(const struct hm_node *node,
                                                          const struct hm_id *id)
{
    const struct hm_cluster_bootstrap *cluster_bootstrap = node->cluster_bootstrap;
    const struct hm_applicant *applicant =
        HM_FIND(cluster_bootstrap->applicants, cluster_bootstrap->applicant_count, one,
                hm_id_equal(&one->peer.id, id));
    return applicant && is_applicant_reachable(node, applicant) ? applicant : NULL;
}

static bool has_promised(const struct hm_node *node, const struct hm_applicant *applicant)
{
    return hm_id_equal(&applicant->promise.node, &node->id) &&
           applicant->promise.round == node->cluster_bootstrap->round;
}

/* Updates the seats when the addresses under `join` change, because the names are resolved
 * repeatedly. Retains the state of each address that is still listed. */
static void update_join_slots(struct hm_node *node)
{
    struct hm_cluster_bootstrap *cluster_bootstrap = node->cluster_bootstrap;
    struct hm_join_slot old[HM_NODE_JOIN_MAX];
    memcpy(old, cluster_bootstrap->join_slots, sizeof old);
    for (size_t i = 0; i < HM_NODE_JOIN_MAX; i++) {
        struct hm_join_slot *join_slot = &cluster_bootstrap->join_slots[i];
        struct hm_addr addr =
            i < node->config.join_count ? node->config.join[i] : (struct hm_addr){0};
        if (hm_addr_equal(&join_slot->addr, &addr)) {
            continue;
        }
        *join_slot = (struct hm_join_slot){.addr = addr, .call = ++cluster_bootstrap->last_call};
        for (size_t j = 0; j < HM_NODE_JOIN_MAX && !hm_addr_is_none(&addr); j++) {
            if (hm_addr_equal(&old[j].addr, &addr)) {
                *join_slot = old[j];
            }
        }
    }
}

/* Counts the unresponsive machines of one `join` entry. A name can have several addresses: the
 * IPv4 and IPv6 addresses of one machine, or the addresses of several machines. */
static size_t count_silent(const struct hm_node *node, size_t first)
{
    size_t all[2] = {0, 0};
    size_t silent[2] = {0, 0};
    for (size_t i = first; i < node->config.join_count; i++) {
        const struct hm_join_slot *join_slot = &node->cluster_bootstrap->join_slots[i];
        if (node->config.join_entry[i] == node->config.join_entry[first]) {
            size_t family = join_slot->addr.family == 6;
            all[family]++;
            if (hm_id_is_none(&join_slot->id) &&
                !hm_cluster_bootstrap_is_own_addr(node, &join_slot->addr)) {
                silent[family]++;
            }
        }
    }
    if (all[0] && all[1]) {
        return hm_min(silent[0], silent[1]);
    }
    return silent[0] + silent[1];
}

static bool is_first_of_entry(const struct hm_node *node, size_t join_slot)
{
    size_t i = 0;
    while (node->config.join_entry[i] != node->config.join_entry[join_slot]) {
        i++;
    }
    return i == join_slot;
}

static bool is_first_of_node(const struct hm_node *node, size_t join_slot)
{
    const struct hm_join_slot *join_slots = node->cluster_bootstrap->join_slots;
    size_t i = 0;
    while (!hm_id_equal(&join_slots[i].id, &join_slots[join_slot].id)) {
        i++;
    }
    return i == join_slot;
}

struct hm_electorate hm_cluster_bootstrap_electorate(const struct hm_node *node)
{
    const struct hm_cluster_bootstrap *cluster_bootstrap = node->cluster_bootstrap;
    struct hm_electorate all = {
        .total = 1 + node->config.join_missing,
        .reachable = 1,
        .promised = hm_id_equal(&cluster_bootstrap->promise.node, &node->id),
    };
    for (size_t i = 0; i < node->config.join_count; i++) {
        const struct hm_join_slot *join_slot = &cluster_bootstrap->join_slots[i];
        if (is_first_of_entry(node, i)) {
            all.total += count_silent(node, i);
        }
        if (!hm_id_is_none(&join_slot->id) && join_slot->control && is_first_of_node(node, i)) {
            const struct hm_applicant *applicant =
                hm_cluster_bootstrap_applicant(node, &join_slot->id);
            all.total++;
            if (applicant != NULL) {
                all.reachable++;
            }
            if (applicant && has_promised(node, applicant)) {
                all.promised++;
            }
        }
    }
    return all;
}

static bool is_majority(size_t count, const struct hm_electorate *all)
{
    return 2 * count > all->total;
}

/* ---- the promise ---- */

static void persist_promise(struct hm_node *node)
{
    const struct hm_cluster_bootstrap *cluster_bootstrap = node->cluster_bootstrap;
    HM_LOCAL(hm_buf, bytes);
    hm_message_encode(&bytes,
                      &HM_MSG(bootstrap_promise, .own = node->id, .round = cluster_bootstrap->round,
                              .promise = cluster_bootstrap->promise));
    hm_data_save_file(node, HM_NODE_PROMISE_FILE, hm_buf_view(&bytes));
}

/* A corrupt file is treated as a promise to an unknown node, because it may have contained a
 * promise. `hivemind control bootstrap` overrides that promise. */
void hm_cluster_bootstrap_load_promise(struct hm_node *node, struct hm_bytes content)
{
    struct hm_cluster_bootstrap *cluster_bootstrap = node->cluster_bootstrap;
    HM_LOCAL(hm_arena, arena);
    struct hm_message message;
    if (hm_message_decode_only(content, HM_MSG_bootstrap_promise, &arena, &message) != HM_OK) {
        memset(cluster_bootstrap->promise.node.bytes, 0xff,
               sizeof cluster_bootstrap->promise.node.bytes);
        cluster_bootstrap->promise.round = UINT64_MAX;
    } else if (hm_id_equal(&message.bootstrap_promise.own, &node->id)) {
        cluster_bootstrap->round = message.bootstrap_promise.round;
        cluster_bootstrap->promise = message.bootstrap_promise.promise;
    }
}

/* Releases the promise to another node when that node has started a higher round. */
static void end_promise(struct hm_node *node)
{
    struct hm_promise *promise = &node->cluster_bootstrap->promise;
    const struct hm_applicant *applicant = hm_cluster_bootstrap_applicant(node, &promise->node);
    if (applicant && applicant->round > promise->round) {
        *promise = (struct hm_promise){0};
    }
}

/* Returns true if this node is a candidate. Its configuration must allow bootstrapping, and a
 * majority must be reachable, so that few promises are wasted. The node first waits for a while,
 * in case a cluster already exists. */
static bool is_bootstrap_candidate(const struct hm_node *node, const struct hm_electorate *all)
{
    const struct hm_cluster_bootstrap *cluster_bootstrap = node->cluster_bootstrap;
    const struct hm_id *promised = &cluster_bootstrap->promise.node;
    /* Previously known addresses indicate that a cluster may exist: a node that yielded to
     * another cluster retains that cluster's address. */
    bool has_no_join_address = all->reachable == all->total && node->known_count == 0;
    bool listened =
        has_no_join_address || node->now >= cluster_bootstrap->began_at + HM_NODE_LISTEN_MS;
    /* A token implies an existing cluster. Only `hivemind init` or a configured root key
     * overrides that. */
    bool expects_new_cluster =
        cluster_bootstrap->marked || node->config.root_key || !hm_trust_endorsement(node).size;
    bool may_bootstrap = node->config.bootstrap && expects_new_cluster;
    bool found_no_cluster = listened && hm_addr_is_none(&cluster_bootstrap->existing_member);
    bool has_own_vote = hm_id_is_none(promised) || hm_id_equal(promised, &node->id);
    return may_bootstrap && found_no_cluster && has_own_vote && is_majority(all->reachable, all);
}

/* Makes a promise to the candidate with the lowest id. A node that is a candidate itself yields
 * to a candidate with a lower id, and starts a new round. */
static void make_promise(struct hm_node *node, bool stands)
{
    struct hm_cluster_bootstrap *cluster_bootstrap = node->cluster_bootstrap;
    bool own = hm_id_equal(&cluster_bootstrap->promise.node, &node->id);
    struct hm_promise best = {0};
    if ((!own && !hm_id_is_none(&cluster_bootstrap->promise.node)) ||
        !hm_addr_is_none(&cluster_bootstrap->existing_member)) {
        return;
    }
    if (stands) {
        best = (struct hm_promise){node->id, cluster_bootstrap->round, node->config.name,
                                   node->config.addr};
    }
    HM_EACH(cluster_bootstrap->applicants, cluster_bootstrap->applicant_count, one) {
        if (one->is_candidate && is_applicant_reachable(node, one) &&
            (hm_id_is_none(&best.node) || hm_id_compare(&one->peer.id, &best.node) < 0)) {
            best = (struct hm_promise){one->peer.id, one->round, one->name, one->peer.addr};
        }
    }
    if (!hm_id_is_none(&best.node) && !hm_id_equal(&best.node, &cluster_bootstrap->promise.node)) {
        cluster_bootstrap->round += own;
        cluster_bootstrap->promise = best;
        cluster_bootstrap->announce_at = node->now;
        persist_promise(node);
    }
}

/* ---- messages ---- */

static void send_candidacy(struct hm_node *node, const struct hm_peer *to, uint64_t call,
                           bool answer)
{
    const struct hm_cluster_bootstrap *cluster_bootstrap = node->cluster_bootstrap;
    struct hm_message message =
        HM_MSG(candidacy, .call = call, .answer = answer, .name = node->config.name);
    if (node->is_control) {
        message.candidacy.control = true;
        message.candidacy.bootstrap = node->config.bootstrap;
        message.candidacy.stands = cluster_bootstrap->has_announced_candidacy;
        message.candidacy.round = cluster_bootstrap->round;
        message.candidacy.promise = cluster_bootstrap->promise;
        message.candidacy.certificate = hm_trust_certify(node, 0);
    }
    hm_io_queue_send(node, to, &message);
}

static void broadcast_candidacy(struct hm_node *node)
{
    struct hm_cluster_bootstrap *cluster_bootstrap = node->cluster_bootstrap;
    cluster_bootstrap->announce_at = node->now + ANNOUNCE_INTERVAL_MS;
    HM_EACH(cluster_bootstrap->join_slots, node->config.join_count, join_slot) {
        if (!hm_addr_is_none(&join_slot->addr) &&
            !hm_cluster_bootstrap_is_own_addr(node, &join_slot->addr)) {
            send_candidacy(node, &(struct hm_peer){.addr = join_slot->addr}, join_slot->call,
                           false);
        }
    }
}

/* Returns the slot for applicant `id`: its existing slot, a free slot, or the slot of the least
 * recently seen applicant. */
static struct hm_applicant *slot_for(struct hm_cluster_bootstrap *cluster_bootstrap,
                                     const struct hm_id *id)
{
    struct hm_applicant *oldest = cluster_bootstrap->applicants;
    HM_EACH(cluster_bootstrap->applicants, cluster_bootstrap->applicant_count, one) {
        if (hm_id_equal(&one->peer.id, id)) {
            return one;
        }
        if (one->last_seen_at < oldest->last_seen_at) {
            oldest = one;
        }
    }
    return cluster_bootstrap->applicant_count < HM_NODE_APPLICANTS_MAX
               ? &cluster_bootstrap->applicants[cluster_bootstrap->applicant_count++]
               : oldest;
}

/* A node proves its address by echoing the call id, which was sent only to that address. A node
 * with a control certificate needs no such proof. */
static void bind_join_slot(struct hm_node *node, const struct hm_peer *who, uint64_t call,
                           bool control, bool is_certified)
{
    struct hm_cluster_bootstrap *cluster_bootstrap = node->cluster_bootstrap;
    HM_EACH(cluster_bootstrap->join_slots, node->config.join_count, join_slot) {
        bool echoes_call = call && join_slot->call == call;
        bool has_address =
            !hm_addr_is_none(&who->addr) && hm_addr_equal(&join_slot->addr, &who->addr);
        if (echoes_call || (is_certified && has_address)) {
            join_slot->id = who->id;
            join_slot->control = control;
        }
    }
}

void hm_cluster_bootstrap_on_message(struct hm_node *node, const struct hm_sender *sender,
                                     const struct hm_message *message)
{
    const struct hm_candidacy *reported = &message->candidacy;
    struct hm_cluster_bootstrap *cluster_bootstrap = node->cluster_bootstrap;
    bool joins = node->phase == HM_PHASE_JOINING && node->cluster == 0;
    if (!joins || (node->is_control && !hm_cluster_bootstrap_is_undone(node))) {
        return; /* a node that is in a cluster reports the cluster in its response to a join */
    }
    bool is_certified =
        node->is_control && hm_trust_is_certified(node, sender, 0, reported->certificate);
    if (node->is_control) {
        update_join_slots(node);
        bind_join_slot(node, &sender->peer, reported->answer ? reported->call : 0,
                       reported->control, is_certified);
    }
    if (node->is_control && reported->control) {
        *slot_for(cluster_bootstrap, &sender->peer.id) =
            (struct hm_applicant){.peer = sender->peer,
                                  .name = reported->name,
                                  .bootstrap = is_certified && reported->bootstrap,
                                  .is_candidate = is_certified && reported->stands,
                                  .round = reported->round,
                                  .promise = reported->promise,
                                  .last_seen_at = node->now};
        if (hm_addr_equal(&cluster_bootstrap->existing_member, &sender->peer.addr) &&
            is_certified) {
            /* The node at that address was in a cluster, and has restarted with an empty disk. */
            cluster_bootstrap->existing_member = (struct hm_addr){0};
        }
    }
    if (!reported->answer && hm_data_files_are_durable(node)) {
        send_candidacy(node, &sender->peer, reported->call, true);
    }
}

void hm_cluster_bootstrap_on_joiner(struct hm_node *node, const struct hm_join *join)
{
    struct hm_cluster_bootstrap *cluster_bootstrap = node->cluster_bootstrap;
    if (join->member.feature >= HM_FEATURE_PEER_OLDEST &&
        join->member.feature < node->config.feature) {
        cluster_bootstrap->feature = join->member.feature;
    }
}

void hm_cluster_bootstrap_on_cluster_seen(struct hm_node *node, const struct hm_addr *addr)
{
    if (!hm_addr_is_none(addr)) { /* a sender without an address must not clear the record */
        node->cluster_bootstrap->existing_member = *addr;
    }
}

/* ---- bootstrapping ---- */

void hm_cluster_bootstrap_begin(struct hm_node *node)
{
    node->cluster_bootstrap->began_at = node->cluster_bootstrap->announce_at = node->now;
}

void hm_cluster_bootstrap_end_mark(struct hm_node *node)
{
    if (node->cluster_bootstrap->marked) {
        node->cluster_bootstrap->marked = false;
        hm_data_drop_file(node, HM_NODE_BOOTSTRAP_FILE);
    }
}

void hm_cluster_bootstrap_tick(struct hm_node *node)
{
    struct hm_cluster_bootstrap *cluster_bootstrap = node->cluster_bootstrap;
    /* A promise must be durable before it is sent, and before a bootstrap relies on it. */
    if (!hm_cluster_bootstrap_is_undone(node) || !hm_data_files_are_durable(node)) {
        return;
    }
    update_join_slots(node);
    end_promise(node);
    struct hm_electorate all = hm_cluster_bootstrap_electorate(node);
    bool stands = is_bootstrap_candidate(node, &all);
    if (stands && (all.total == 1 || is_majority(all.promised, &all))) {
        hm_cluster_bootstrap_create(node);
        return;
    }
    make_promise(node, stands);
    if (stands != cluster_bootstrap->has_announced_candidacy) {
        cluster_bootstrap->has_announced_candidacy = stands;
        cluster_bootstrap->announce_at = node->now;
    }
    if (node->now >= cluster_bootstrap->announce_at && hm_data_files_are_durable(node)) {
        broadcast_candidacy(node);
    }
}

static hm_ms bootstrap_deadline(const struct hm_node *node)
{
    const struct hm_cluster_bootstrap *cluster_bootstrap = node->cluster_bootstrap;
    hm_ms listened = cluster_bootstrap->began_at + HM_NODE_LISTEN_MS;
    if (!hm_cluster_bootstrap_is_undone(node) || !hm_data_files_are_durable(node)) {
        return HM_NEVER;
    }
    return node->now < listened && listened < cluster_bootstrap->announce_at
               ? listened
               : cluster_bootstrap->announce_at;
}

void hm_cluster_bootstrap_create(struct hm_node *node)
{
    struct hm_control *control = &node->control;
    if (!control->raft || hm_raft_bootstrap(control->raft, node->now) != HM_OK) {
        hm_io_queue_log(node, HM_LOG_ERROR, "cannot bootstrap a cluster",
                        "reason=\"requires the control role and an empty data directory\"");
        return;
    }
    hm_cluster_bootstrap_continue(node);
    hm_io_queue_log(node, HM_LOG_INFO, "bootstrapping a cluster", "cluster=%016llx",
                    (unsigned long long)node->cluster_bootstrap->cluster);
}

void hm_cluster_bootstrap_continue(struct hm_node *node)
{
    hm_phase_enter(node, HM_PHASE_BOOTSTRAPPING, "bootstrapping a cluster");
    do {
        node->cluster_bootstrap->cluster = hm_random_u64(&node->random);
    } while (node->cluster_bootstrap->cluster == 0);
}

/* Submits this node's supported feature level, some time after the cluster was bootstrapped at
 * the level of an older release. The waiting nodes of that release have joined by then. */
static void submit_feature_level(struct hm_node *node)
{
    if (node->cluster_bootstrap->feature_at && node->now >= node->cluster_bootstrap->feature_at) {
        node->cluster_bootstrap->feature_at = 0;
        hm_event_log_resubmit_start(node);
    }
}

/* Proposes the first entry of a new cluster, as soon as this bootstrapping node is the leader. */
static void propose_bootstrap(struct hm_node *node)
{
    struct hm_cluster_bootstrap *cluster_bootstrap = node->cluster_bootstrap;
    submit_feature_level(node);
    struct hm_label roles[HM_NODE_ROLES_MAX];
    struct hm_member first_member = hm_peers_own_member(node, roles);
    if (!cluster_bootstrap->cluster || hm_raft_role(node->control.raft) != HM_RAFT_LEADER) {
        return;
    }
    /* Nodes of an older release are waiting to join, so the cluster starts at their feature
     * level. Once they are members, the level stays there until they are upgraded. */
    if (cluster_bootstrap->feature) {
        first_member.feature = cluster_bootstrap->feature;
        first_member.feeds |= HM_MEMBER_HOLDS_LEVEL; /* this node is not of the older release */
        hm_event_log_defer_start(node);
        cluster_bootstrap->feature_at = node->now + OLDER_JOIN_MS;
    }
    struct hm_message request =
        HM_MSG(request_bootstrap, .cluster = cluster_bootstrap->cluster,
               .history = hm_random_id(&node->random), .first_member = first_member,
               .key = {hm_node_own_key(node)->public_key, HM_PUBLIC_KEY_BYTES});
    if (hm_proposals_propose_own(node, &request) == HM_OK) {
        cluster_bootstrap->cluster = 0;
    }
}

/* ---- `hivemind control bootstrap` ---- */

void hm_cluster_bootstrap_on_command(struct hm_node *node, const struct hm_request *request)
{
    const struct hm_cluster_bootstrap *cluster_bootstrap = node->cluster_bootstrap;
    const struct hm_promise *promised = &cluster_bootstrap->promise;
    if (!node->is_control) {
        hm_incoming_answer_status(node, request->token, HM_NOT_FOUND,
                                  "cannot bootstrap a cluster: node %s does not have the control "
                                  "role. Run the command on a control node",
                                  node->config.name.text);
    } else if (!hm_cluster_bootstrap_is_undone(node)) {
        hm_incoming_answer_status(
            node, request->token, HM_DENIED,
            "cannot bootstrap a cluster: node %s is or was a member of a cluster, so its data "
            "directory is not empty. See `hivemind status`",
            node->config.name.text);
    } else if (!hm_addr_is_none(&cluster_bootstrap->existing_member)) {
        hm_incoming_answer_status(
            node, request->token, HM_DENIED,
            "cannot bootstrap a cluster: %s already belongs to a cluster, which this node is "
            "joining. If that cluster has permanently lost its quorum, run `hivemind control "
            "recover` on one of its control nodes. If no control node is left, remove that address "
            "from `join`",
            HM_ADDR_TEXT(&cluster_bootstrap->existing_member));
    } else if (!hm_root_key_is_set(hm_trust_root_key(node))) {
        hm_incoming_answer_status(node, request->token, HM_DENIED,
                                  "cannot bootstrap a cluster: " HM_BOOTSTRAP_NEEDS_ROOT_KEY);
    } else if (request->message->bootstrap_command.now) {
        hm_incoming_answer_status(node, request->token, HM_OK, "%s", "");
        hm_cluster_bootstrap_create(node);
    } else {
        bool other = !hm_id_is_none(&promised->node) && !hm_id_equal(&promised->node, &node->id);
        hm_incoming_answer_status(
            node, request->token, HM_OK,
            "Node %s will bootstrap a cluster now, without a majority of the control nodes listed "
            "under `join`. Nodes that are not in a cluster will join it. If another node has "
            "already bootstrapped a cluster, there will be two clusters (split brain). Make sure "
            "that %s%s%s has not done so, or stays offline permanently.",
            node->config.name.text, other ? promised->name.text : "each missing node",
            other && promised->name.size ? " at " : "",
            other && promised->name.size ? HM_ADDR_TEXT(&promised->addr) : "");
    }
}

void hm_cluster_bootstrap_set_marked(struct hm_node *node)
{
    node->cluster_bootstrap->marked = true;
}

bool hm_cluster_bootstrap_is_marked(const struct hm_node *node)
{
    return node->cluster_bootstrap->marked;
}

const struct hm_subsystem hm_subsystem_cluster_bootstrap = {
    .size = sizeof(struct hm_cluster_bootstrap),
    .needs = HM_NEEDS_LOG,
    .tick = propose_bootstrap,
    .deadline = bootstrap_deadline,
};
