/* Recovery from the permanent loss of a majority of the control nodes. `hivemind control
 * recover` lets one survivor continue alone, in a new generation of the log. Control nodes of
 * the old generation are fenced when they encounter the new generation, and no longer vote or
 * commit. See docs/how-to/quorum-loss.md. */
#include "core/node/control/recovery.h"
#include "core/node/control/event_log.h"

#include "core/node/cluster_repair/cluster_repair.h"
#include "core/node/control/control_status.h"
#include "core/node/log_management/named_logs.h"
#include "core/node/runtime/data_directory.h"
#include "core/node/runtime/generation.h"
#include "core/node/runtime/incoming_requests.h"
#include "core/node/runtime/io_queue.h"
#include "core/node/runtime/peers.h"
#include "core/node/runtime/phase.h"
#include "core/node/runtime/trusted_nodes.h"
#include "core/state/retained_events.h"
#include "core/state/sites/restore_records.h"

#include <stdio.h>
#include <string.h>

#define ANNOUNCE_INTERVAL_MS 2000u
#define LAPSE_MS             3000u /* a shorter loss of quorum is treated as an election */
#define SETTLED_MS           5000u /* a quorum that has lasted longer does not yield to a claim */
/* After this long without a quorum, any claim is accepted. */
#define NO_QUORUM_MS 10000u
#define CLAIM_MS     600000u /* how long the last claim is shown in the status */
/* How long a leader's claim is shown; the leader repeats the claim. */
#define LEADER_MS 3000u
#define STRAY_MS  60000u /* how long the report of a stray member is shown */
/* One recovery reconnects a stray member that is at most this many recoveries ahead. */
#define STRAYS_MAX   16u
#define CLAIM_LOG_MS 60000u

/* A zeroed struct is a valid initial state. */
struct hm_recovery {
    hm_ms announce_at;   /* when to notify the nodes of the old generation again */
    uint64_t token;      /* the command whose recovery is not durable yet; 0: none */
    uint64_t index;      /* Raft index of the recovery's last entry in the event log */
    struct hm_buf reply; /* the encoded response to that command */
    /* Since when this generation has had a quorum, ignoring gaps of less than 3 s; 0: never. */
    hm_ms quorum_since;
    hm_ms quorum_seen; /* when there last was a quorum, or when this node started */
    struct hm_generation_claim claim;
    struct hm_generation_claim stray; /* a member that has not followed the restore */
    hm_ms claim_log_at;               /* earliest time to log the next claim */
    hm_ms correct_at; /* earliest time for the next correction of a provisional marker */
    /* The control nodes from before a restore, which the backup may lack. Retained until the
     * next start. */
    struct hm_addr former_controls[HM_NODE_KNOWN_MAX];
    size_t former_control_count;
};

static uint64_t epoch_of(uint64_t generation)
{
    return generation >> 32;
}

bool hm_recovery_has_log(const struct hm_node *node)
{
    return node->control.raft && hm_raft_last_index(node->control.raft) > 0;
}

/* ---- fencing ---- */

static void persist_fence(struct hm_node *node, uint64_t generation)
{
    HM_LOCAL(hm_buf, bytes);
    node->generation_seen = generation;
    hm_message_encode(&bytes, &HM_MSG(fenced_by, .generation = generation));
    hm_data_save_file(node, HM_NODE_FENCED_FILE, hm_buf_view(&bytes));
}

/* A corrupt file also fences the node, because the node was fenced or was about to be fenced. */
void hm_recovery_load_fence(struct hm_node *node, struct hm_bytes content)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_message message;
    bool read = hm_message_decode_only(content, HM_MSG_fenced_by, &arena, &message) == HM_OK;
    node->generation_seen = read ? message.fenced_by.generation : 1;
}

static void fence_node(struct hm_node *node, uint64_t generation)
{
    if (node->phase == HM_PHASE_FENCED) {
        return;
    }
    persist_fence(node, generation);
    hm_io_queue_log(node, HM_LOG_ERROR, "fenced", "epoch=%llu met_epoch=%llu reason=\"%s\"",
                    (unsigned long long)node->view->epoch, (unsigned long long)epoch_of(generation),
                    hm_generation_fence_text());
    hm_phase_enter(node, HM_PHASE_FENCED, "found another control plane generation");
}

/* ---- claims of another generation ----
 *
 * A node that claims a recovery of the control plane may itself be outdated. A control node with
 * a log therefore checks the claim against its own state: if it has a quorum, it was not
 * excluded from a recovery. */

/* Tracks since when this generation has or has not had a quorum. Called on each tick. */
static void note_quorum(struct hm_node *node)
{
    struct hm_recovery *recovery = node->recovery;
    if (hm_raft_has_quorum(node->control.raft, node->now)) {
        bool again = recovery->quorum_since && node->now < recovery->quorum_seen + LAPSE_MS;
        if (!again) {
            recovery->quorum_since = node->now;
        }
        recovery->quorum_seen = node->now;
    } else if (recovery->quorum_seen == 0) {
        recovery->quorum_seen = node->now; /* this node has just started */
    }
}

bool hm_recovery_may_claim(const struct hm_node *node, const struct hm_sender *sender)
{
    return hm_trust_is_control(node, &sender->key) && !hm_sender_is_revoked(sender);
}

/* Returns true if a recovery has excluded this node. A node with a quorum was not excluded,
 * unless the quorum is less than 5 s old and the claim comes from a trusted control node: the
 * excluded nodes may just have restarted together. */
static bool is_left_behind(struct hm_node *node, const struct hm_sender *sender)
{
    const struct hm_recovery *recovery = node->recovery;
    note_quorum(node);
    bool quorum = hm_raft_has_quorum(node->control.raft, node->now);
    if (hm_recovery_may_claim(node, sender)) {
        return !quorum || node->now < recovery->quorum_since + SETTLED_MS;
    }
    return !quorum && node->now >= recovery->quorum_seen + NO_QUORUM_MS;
}

static void note_claim(struct hm_node *node, const struct hm_sender *sender, uint64_t generation,
                       hm_ms for_ms)
{
    struct hm_recovery *recovery = node->recovery;
    struct hm_generation_claim claim = {.generation = generation,
                                        .by = sender->peer.addr,
                                        .until = node->now + for_ms,
                                        .is_from_control_node =
                                            hm_recovery_may_claim(node, sender)};
    if (hm_recovery_claim(node) && recovery->claim.is_from_control_node &&
        !claim.is_from_control_node) {
        return; /* an unverified claim does not replace the claim of a trusted control node */
    }
    if (node->now >= recovery->claim_log_at) {
        recovery->claim_log_at = node->now + CLAIM_LOG_MS;
        hm_io_queue_log(
            node, HM_LOG_WARN, "conflicting control plane reported",
            "by=%s epoch=%llu their_epoch=%llu next=\"continuing; to join the other control "
            "plane, run `hivemind control rejoin` here\"",
            HM_ADDR_TEXT(&sender->peer.addr), (unsigned long long)node->view->epoch,
            (unsigned long long)epoch_of(generation));
    }
    recovery->claim = claim;
}

const struct hm_generation_claim *hm_recovery_claim(const struct hm_node *node)
{
    const struct hm_generation_claim *claim = &node->recovery->claim;
    bool is_claim_valid = node->now < claim->until &&
                          epoch_of(claim->generation) >= epoch_of(node->generation) &&
                          (claim->generation != node->generation || claim->log.size ||
                           hm_raft_is_sole_voter(node->control.raft));
    return is_claim_valid ? claim : NULL;
}

void hm_recovery_note_stray(struct hm_node *node, const struct hm_peer *from, uint64_t generation)
{
    if (epoch_of(generation) >= epoch_of(node->generation) &&
        hm_members_find_addr(&node->view->members, &from->addr)) {
        node->recovery->stray =
            (struct hm_generation_claim){generation, from->addr, node->now + STRAY_MS};
    }
}

bool hm_recovery_stray_text(const struct hm_node *node, char *text, size_t size)
{
    const struct hm_generation_claim *stray = &node->recovery->stray;
    const struct hm_member *member = hm_members_find_addr(&node->view->members, &stray->by);
    bool is_claim_current = node->now < stray->until && node->generation &&
                            epoch_of(stray->generation) >= epoch_of(node->generation);
    if (!is_claim_current || !member || !hm_peers_is_only_voter(node)) {
        return false;
    }
    snprintf(text, size,
             "healthy, but %s (and possibly other nodes) follows a different restore or recovery "
             "and is disconnected from this control plane. If this control plane is the correct "
             "one, run `hivemind control recover` here to reconnect those nodes",
             member->name.text);
    return true;
}

bool hm_recovery_detects_other_leader(struct hm_node *node, const struct hm_sender *sender,
                                      const struct hm_message *message)
{
    struct hm_raft *raft = node->control.raft;
    /* The current leader may be removing itself from the voters. */
    struct hm_id leader = hm_raft_leader(raft);
    bool is_other_leader = message->kind == HM_MSG_append && message->append.log == 0 &&
                           message->append.generation == node->generation &&
                           hm_raft_is_sole_voter(raft) && !hm_id_equal(&leader, &sender->peer.id);
    if (is_other_leader) {
        hm_raft_defer_sole_voter(raft, node->now);
        note_claim(node, sender, node->generation, LEADER_MS);
    }
    return is_other_leader;
}

void hm_recovery_on_log_conflict(struct hm_node *node, const struct hm_peer *leader,
                                 const struct hm_name *log)
{
    const struct hm_generation_claim *claim = hm_recovery_claim(node);
    if (!claim) {
        hm_io_queue_log(
            node, HM_LOG_ERROR, "log diverges from the leader",
            "log=%s leader=%s next=\"not participating in this log; see `hivemind status`\"",
            log->text, HM_ADDR_TEXT(&leader->addr));
    }
    if (!claim || claim->log.size) {
        node->recovery->claim = (struct hm_generation_claim){.generation = node->generation,
                                                             .by = leader->addr,
                                                             .until = node->now + LEADER_MS,
                                                             .is_from_control_node = true,
                                                             .log = *log};
    }
}

void hm_recovery_on_other_generation(struct hm_node *node, const struct hm_sender *sender,
                                     uint64_t generation)
{
    bool is_active = hm_recovery_has_log(node) && node->cluster != 0 &&
                     node->phase >= HM_PHASE_JOINING && node->phase < HM_PHASE_FENCED;
    bool is_competing =
        generation != node->generation && epoch_of(generation) >= epoch_of(node->generation);
    if (!is_active || !is_competing) {
        return;
    }
    /* If two nodes were recovered independently, either both are fenced or both continue. The
     * operator must decide which node prevails. */
    if (is_left_behind(node, sender)) {
        fence_node(node, generation);
    } else {
        note_claim(node, sender, generation, CLAIM_MS);
    }
}

static void notify_address(struct hm_node *node, const struct hm_addr *addr)
{
    if (!hm_addr_is_none(addr) && !hm_addr_equal(addr, &node->config.addr) &&
        !hm_members_find_addr(&node->view->members, addr)) {
        hm_generation_send_refusal(node, &(struct hm_peer){.addr = *addr}, HM_STALE,
                                   hm_generation_fence_text());
    }
}

/* On the leader of a recovered control plane, notifies the excluded control nodes and the
 * addresses under `join`, except for addresses of members. Those nodes send nothing to the new
 * generation, and do not know any of its members if it started on another machine. */
static void notify_generation(struct hm_node *node)
{
    struct hm_excluded_voter left[HM_RAFT_VOTERS_MAX];
    if (node->generation_durable == 0 || node->now < node->recovery->announce_at) {
        return;
    }
    node->recovery->announce_at = node->now + ANNOUNCE_INTERVAL_MS;
    size_t count = hm_lost_voters_find_excluded(node, left);
    HM_EACH(left, count, one) {
        notify_address(node, &one->addr);
    }
    HM_EACH(node->recovery->former_controls, node->recovery->former_control_count, addr) {
        notify_address(node, addr);
    }
    HM_EACH(node->config.join, node->config.join_count, addr) {
        notify_address(node, addr);
    }
}

void hm_recovery_record_restored_identity(struct hm_node *node)
{
    memcpy(node->recovery->former_controls, node->known, sizeof node->known);
    node->recovery->former_control_count = node->known_count;
}

/* ---- the survivor ---- */

/* Returns the epoch for the next generation, which is higher than every epoch that this node
 * knows. A survivor that has just started may not have applied its whole log, so the epoch of
 * its generation is considered in addition to the epoch of its state. */
static uint64_t next_epoch(const struct hm_node *node)
{
    uint64_t epoch = HM_EPOCH_FIRST;
    const struct hm_generation_claim *claim = hm_recovery_claim(node);
    uint64_t claimed = claim ? epoch_of(claim->generation) : 0;
    /* Any member can report a stray generation, and must not be able to exhaust the epochs. */
    uint64_t stray = hm_min(epoch_of(node->recovery->stray.generation),
                            epoch_of(node->generation) + STRAYS_MAX * HM_EPOCH_RECOVERY);
    uint64_t known[] = {node->view->epoch, epoch_of(node->generation),
                        epoch_of(node->generation_seen), claimed, stray};
    for (size_t i = 0; i < HM_COUNT(known); i++) {
        /* A forged claim can contain any number. */
        bool possible = known[i] < UINT32_MAX - HM_EPOCH_RECOVERY;
        if (known[i] > epoch && possible) {
            epoch = known[i];
        }
    }
    return epoch + HM_EPOCH_RECOVERY;
}

static enum hm_status begin_generation(struct hm_node *node, uint64_t epoch)
{
    struct hm_label roles[HM_NODE_ROLES_MAX];
    struct hm_id history = hm_random_id(&node->random);
    HM_LOCAL(hm_buf, body);
    uint32_t chance;
    memcpy(&chance, history.bytes, sizeof chance);
    uint64_t generation = epoch << 32 | chance;
    hm_message_encode(&body,
                      &HM_MSG(request_recover, .epoch = epoch, .history = history,
                              .survivor = hm_peers_own_member(node, roles),
                              .key = {hm_node_own_key(node)->public_key, HM_PUBLIC_KEY_BYTES}));
    HM_LOCAL(hm_buf, marker);
    const struct hm_restore_marker provisional = {
        generation, node->view->state_epoch, node->view->state_position, .is_provisional = true,
        .level = hm_state_feature(node->control.state)};
    hm_restore_marker_write_request(&provisional, &marker);
    const struct hm_bytes requests[] = {hm_buf_view(&body), hm_buf_view(&marker)};
    const size_t count = HM_COUNT(requests);
    enum hm_status status =
        hm_participant_recover(node->control.log, node->now, generation, requests, count);
    for (size_t i = 0; status == HM_OK && i < hm_named_logs_count(node); i++) {
        struct hm_named_log *named = hm_named_logs_all(node)[i];
        enum hm_status one = hm_named_logs_recover(node, named, generation);
        if (one != HM_OK) {
            hm_io_queue_log(node, HM_LOG_ERROR, "log not recovered", "log=%s reason=\"%s\"",
                            named->name.text, hm_status_text(one));
        }
    }
    if (status == HM_OK) {
        if (node->generation_seen) {
            persist_fence(node, 0);
        }
        /* A node that was fenced, or was joining, becomes a member. */
        if (node->phase != HM_PHASE_MEMBER) {
            hm_phase_enter(node, HM_PHASE_ADOPTING, "recovering the control plane");
        }
        hm_event_log_reset_join_timer(node);
        node->generation = generation;
        hm_io_queue_log(node, HM_LOG_WARN, "recovering the control plane",
                        "epoch=%llu last=%llu commit=%llu", (unsigned long long)epoch,
                        (unsigned long long)hm_raft_last_index(node->control.raft),
                        (unsigned long long)hm_raft_commit(node->control.raft));
    }
    return status;
}

static enum hm_status may_recover(const struct hm_node *node, char *reason, size_t size)
{
    const struct hm_raft *raft = node->control.raft;
    if (!raft || hm_raft_last_index(raft) == 0 || node->cluster == 0) {
        snprintf(reason, size,
                 "cannot recover: node %s has no Raft log. Run the command on a control node",
                 node->config.name.text);
        return HM_NOT_FOUND;
    }
    if (node->recovery->token) {
        snprintf(reason, size,
                 "a recovery is already in progress on node %s and is being written to disk",
                 node->config.name.text);
        return HM_BUSY;
    }
    /* The only voter may recover despite its quorum if another generation is claimed, so that
     * the operator can make this control plane prevail. After a restore it may always recover,
     * because members that followed an earlier restore cannot make a claim. */
    bool decides = hm_peers_is_only_voter(node) && (hm_recovery_claim(node) || node->generation);
    if (node->phase != HM_PHASE_FENCED && hm_raft_has_quorum(raft, node->now) && !decides) {
        snprintf(reason, size,
                 "nothing to recover: the control plane has a quorum, and a recovery would fence "
                 "the working control nodes. See `hivemind control status`");
        return HM_DENIED;
    }
    if (node->phase != HM_PHASE_MEMBER && node->phase != HM_PHASE_FENCED &&
        node->phase != HM_PHASE_JOINING) {
        snprintf(reason, size, "node %s is starting or stopping", node->config.name.text);
        return HM_NOT_READY;
    }
    return HM_OK;
}

static void list_fenced(const struct hm_node *node, struct hm_recover_reply *reply)
{
    size_t count;
    const struct hm_voter *voters = hm_raft_voters(node->control.raft, &count);
    for (size_t i = 0; i < count; i++) {
        if (!hm_id_equal(&voters[i].id, &node->id)) {
            reply->fenced[reply->fenced_count++] = hm_control_status_voter(node, &voters[i]);
        }
    }
}

/* Defers the response until the recovery is durable, so that a power failure cannot undo a
 * confirmed recovery. The survivor is the only voter, so committed entries are on its disk. The
 * named logs are recovered after the event log, which lists some of them (see
 * hm_named_logs_sync), and must also be durable. */
static void answer_when_durable(struct hm_node *node, uint64_t token, struct hm_message *message)
{
    struct hm_recovery *recovery = node->recovery;
    recovery->token = token;
    recovery->index = hm_raft_last_index(node->control.raft);
    hm_buf_clear(&recovery->reply);
    hm_message_encode(&recovery->reply, message);
}

/* The new generation is published only when it is durable. Otherwise a power failure could undo
 * the recovery, and the next recovery would get the same epoch. Nodes that had seen both
 * generations would then fence the survivor. */
void hm_recovery_report_generation(struct hm_node *node)
{
    if (node->generation_durable != node->generation &&
        hm_raft_commit(node->control.raft) >= node->recovery->index) {
        hm_generation_adopt(node, node->generation);
    }
}

/* Responds to the recovery command when the recovery is durable, or when the disk has failed. */
static void pump_recovery(struct hm_node *node)
{
    struct hm_recovery *recovery = node->recovery;
    HM_LOCAL(hm_arena, arena);
    struct hm_message message;
    bool failed = recovery->token && hm_logs_disk_failed(node->control.logs);
    bool durable = recovery->token &&
                   hm_participant_applied(node->control.log) >= recovery->index &&
                   hm_named_logs_are_recovered(node);
    if (!recovery->token || (!failed && !durable)) {
        return;
    }
    enum hm_status status = hm_message_decode_only(hm_buf_view(&recovery->reply),
                                                   HM_MSG_recover_reply, &arena, &message);
    HM_ASSERT(status == HM_OK);
    if (failed) {
        message.recover_reply.status = HM_IO;
        message.recover_reply.reason = hm_bytes_of_text(
            "cannot write to the disk: the recovery has started and takes effect when the disk "
            "works again. A restart before then cancels the recovery");
    }
    hm_incoming_answer(node, recovery->token, &message);
    recovery->token = 0;
    hm_buf_fini(&recovery->reply);
}

void hm_recovery_on_recover(struct hm_node *node, const struct hm_request *request)
{
    char reason[256] = "";
    struct hm_control_node fenced[HM_RAFT_VOTERS_MAX];
    struct hm_message message = HM_MSG(recover_reply, .epoch = node->view->epoch, .fenced = fenced);
    struct hm_recover_reply *reply = &message.recover_reply;
    enum hm_status status = may_recover(node, reason, sizeof reason);
    if (status == HM_OK) {
        reply->next_epoch = next_epoch(node);
        reply->index = node->view->index;
        reply->last = hm_raft_last_index(node->control.raft);
        reply->commit = hm_raft_commit(node->control.raft);
        reply->logs = (uint32_t)hm_named_logs_count(node);
        list_fenced(node, reply);
    }
    if (status == HM_OK && request->message->recover.now) {
        status = begin_generation(node, reply->next_epoch);
        if (status != HM_OK) {
            snprintf(reason, sizeof reason, "cannot recover the log of node %s: %s",
                     node->config.name.text, hm_status_text(status));
        }
    }
    reply->status = (uint16_t)status;
    reply->reason = hm_bytes_of_text(reason);
    if (status == HM_OK && request->message->recover.now) {
        answer_when_durable(node, request->token, &message);
    } else {
        hm_incoming_answer(node, request->token, &message);
    }
}

/* ---- the excluded nodes ---- */

void hm_recovery_on_rejoin(struct hm_node *node, const struct hm_request *request)
{
    const struct hm_generation_claim *claim = hm_recovery_claim(node);
    if (node->phase != HM_PHASE_FENCED && !claim) {
        hm_incoming_answer_status(node, request->token, HM_DENIED,
                                  "node %s is not fenced and does not need to rejoin",
                                  node->config.name.text);
        return;
    }
    if (!request->message->rejoin.now && node->phase == HM_PHASE_FENCED) {
        hm_incoming_answer_status(node, request->token, HM_OK,
                                  "Node %s will move its control data to a quarantine directory "
                                  "and join the recovered control plane.",
                                  node->config.name.text);
        return;
    }
    if (!request->message->rejoin.now && claim->log.size) {
        const struct hm_name *only = hm_named_logs_find_sole_replica(node);
        hm_incoming_answer_status(
            node, request->token, HM_OK,
            "Node %s will move its control data to a quarantine directory and adopt the history of "
            "%s. Changes that only this node has committed will be lost%s%s.",
            node->config.name.text, HM_ADDR_TEXT(&claim->by), only ? ", including all of log " : "",
            only ? only->text : "");
        return;
    }
    if (!request->message->rejoin.now) {
        hm_incoming_answer_status(
            node, request->token, HM_OK,
            "Node %s has a quorum, but will move its control data to a quarantine directory and "
            "join the control plane that %s reported.",
            node->config.name.text, HM_ADDR_TEXT(&claim->by));
        return;
    }
    hm_incoming_answer_status(node, request->token, HM_OK, "%s is restarting to rejoin the cluster",
                              node->config.name.text);
    if (claim) {
        hm_data_save_rejoin_address(node, &claim->by);
    }
    hm_phase_end(node, HM_PHASE_STOPPING, HM_STALE, node->now, "rejoins");
}

/* ---- the marker of a recovery ---- */

/* Sets the position of a marker to the event before its recovery, if that event is retained. */
static void find_position(const struct hm_state *state, struct hm_restore_marker *marker)
{
    const struct hm_event *first = hm_state_event(state, marker->index);
    const struct hm_event *previous = first;
    while (previous && previous->epoch == first->epoch) {
        first = previous;
        previous = hm_state_event(state, first->index - 1);
    }
    if (previous) {
        marker->epoch = previous->epoch;
        marker->position = first->state_position - 1;
    }
}

static void correct_markers(struct hm_node *node)
{
    if (node->now < node->recovery->correct_at) {
        return;
    }
    struct hm_restore_marker marker;
    for (size_t cursor = 0; hm_restore_marker_next(&node->view->records, &cursor, &marker);) {
        if (!marker.is_provisional) {
            continue;
        }
        HM_LOCAL(hm_buf, request);
        find_position(node->control.state, &marker);
        marker.is_provisional = false;
        hm_restore_marker_write_request(&marker, &request);
        (void)!hm_participant_propose(
            node->control.log, node->now,
            &(struct hm_submission){.session = node->id, .request = hm_buf_view(&request)});
        node->recovery->correct_at = node->now + ANNOUNCE_INTERVAL_MS;
    }
}

static void tick_recovery(struct hm_node *node)
{
    note_quorum(node);
    if (hm_raft_role(node->control.raft) == HM_RAFT_LEADER) {
        notify_generation(node);
        correct_markers(node);
    }
}

static void free_recovery(struct hm_node *node)
{
    hm_buf_fini(&node->recovery->reply);
}

const struct hm_subsystem hm_subsystem_recovery = {
    .size = sizeof(struct hm_recovery),
    .needs = HM_NEEDS_LOG,
    .tick = tick_recovery,
    .settle = pump_recovery,
    .fini = free_recovery,
};
