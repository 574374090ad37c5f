/* The event log (log 0) on a control node. Its state machine is the cluster state.
 * core/state/state.h defines how many old events are retained. */
#include "core/node/control/event_log.h"
#include "core/node/control/event_log_internal.h"
#include "core/node/control/member_removal.h"

#include "core/crypto/signatures.h"
#include "core/node/control/join_requests.h"
#include "core/node/control/proposals.h"
#include "core/node/control/recovery.h"
#include "core/node/log_management/backup.h"
#include "core/node/log_management/log_requests.h"
#include "core/node/log_management/named_logs.h"
#include "core/node/runtime/data_directory.h"
#include "core/node/runtime/data_format.h"
#include "core/node/runtime/generation.h"
#include "core/node/runtime/io_queue.h"
#include "core/node/runtime/node_permissions.h"
#include "core/node/runtime/outgoing_requests.h"
#include "core/node/runtime/peers.h"
#include "core/node/runtime/phase.h"
#include "core/state/authorization/authorization.h"
#include "core/state/membership/feature_hold.h"

#define SILENCE_MS       3000u
#define VOTER_SILENCE_MS 1000u
#define SUBMIT_START_MS  1000u
#define COMMIT_SAVE_MS   1000u
/* No further entry is applied in a turn of the event loop after this many entries and events, which
 * take about 15 ms. Otherwise a burst would delay the heartbeats, and cause an election. */
#define SLICE_WORK_MAX 256u

enum hm_status hm_event_log_open(struct hm_node *node, const struct hm_disk_file *files,
                                 size_t count, struct hm_buf *error)
{
    struct hm_control *control = &node->control;
    HM_LOCAL(hm_buf, report);
    control->state = hm_state_new();
    hm_state_keep_rings(control->state, node->config.rings);
    node->view = hm_state_view(control->state);
    control->logs = hm_logs_new(&(struct hm_logs_config){.self = {node->id, node->config.addr},
                                                         .seed = hm_random_u64(&node->random),
                                                         .secret = node->config.secret,
                                                         .durable = node->config.durable,
                                                         .has_side_output = true});
    hm_logs_set_wall(control->logs, node->now, node->now + node->wall_offset);
    enum hm_status status = hm_logs_recover(control->logs, node->now, files, count,
                                            hm_named_logs_use, node, error, &report);
    if (report.size) {
        hm_io_queue_log(node, HM_LOG_WARN, "journal recovered", "report=\"%s\"",
                        hm_buf_text(&report));
    }
    control->log = hm_logs_find(control->logs, 0);
    if (status == HM_OK && !control->log && node->journal_begun && node->cluster) {
        hm_buf_printf(error, "the journal is empty, so this node's votes are lost: the node will "
                             "rejoin with a new ID");
        status = HM_STALE;
    }
    if (!control->log) {
        struct hm_participant_config config = {0};
        (void)hm_named_logs_use(node, 0, &config);
        control->log = hm_logs_open(control->logs, node->now, &config);
    }
    control->raft = hm_participant_raft(control->log);
    *hm_named_logs_event_log(node) =
        (struct hm_named_log){.name = hm_name_of(HM_EVENT_LOG),
                              .participant = control->log,
                              .selection = {.raft = control->raft, .log = HM_EVENT_LOG}};
    hm_named_logs_adopt(node);
    return status;
}

static void close_control(struct hm_node *node)
{
    struct hm_control *control = &node->control;
    hm_logs_free(control->logs);
    hm_state_free(control->state);
}

/* Responds to the node whose request was committed or rejected. A node that is no longer the
 * leader does not respond, and the requester retries with the new leader. */
static void answer_pending(struct hm_node *node, uint64_t token, const struct hm_outcome *outcome)
{
    struct hm_pending_proposal pending;
    if (!hm_proposals_take_pending(node, token, &pending)) {
        /* The token belongs to a read: call ids are higher than proposal tokens. */
        hm_log_calls_outcome(node, token, outcome);
    } else if (pending.is_join) {
        hm_join_requests_decided(node, pending.call, outcome);
    } else if (pending.call && outcome->status != HM_NOT_LEADER) {
        hm_proposals_answer(node, &pending, outcome);
    }
}

/* ---- log effects ---- */

/* Publishes an event to the feeds. Old events that are replayed at startup are not signed,
 * because that would take seconds. A node that lacks such an event receives it over this node's
 * signed stream (member/feeds.c). */
static void publish_event(struct hm_node *node, const struct hm_event *event)
{
    HM_LOCAL(hm_buf, body);
    struct hm_event with_signature;
    if (node->caught_up) {
        with_signature = hm_event_sign(hm_node_own_key(node), node->cluster, event, &body);
        event = &with_signature;
    }
    if (event->members_position) {
        hm_feed_publish(&node->feeds[HM_FEED_MEMBERS], node->now, event);
    }
    if (event->state_position) {
        hm_feed_publish(&node->feeds[HM_FEED_STATE], node->now, event);
    }
}

static void learn_cluster(struct hm_node *node)
{
    if (node->cluster == 0 && node->view->cluster) {
        node->cluster = node->view->cluster;
        hm_generation_adopt(node, hm_raft_generation(node->control.raft));
        hm_data_save_identity(node);
        if (node->phase < HM_PHASE_STOPPING) {
            hm_phase_enter(node, HM_PHASE_ADOPTING, "cluster found in the log");
        }
    }
}

static void on_applied(struct hm_node *node, const struct hm_outcome *outcome)
{
    uint64_t newest = node->view->index;
    node->event_log->slice_work += outcome->events;
    learn_cluster(node);
    for (uint64_t i = newest - outcome->events + 1; i <= newest; i++) {
        const struct hm_event *event = hm_state_event(node->control.state, i);
        HM_ASSERT(event != NULL);
        publish_event(node, event);
        node->callbacks->event(node, event);
    }
}

/* Restarts the feeds after a snapshot, from the oldest retained event of this epoch, so that
 * lagging nodes can still fetch those events. */
static void restart_feeds(struct hm_node *node)
{
    const struct hm_state *state = node->control.state;
    struct hm_feed_position cursors[HM_FEED_COUNT] = {
        {node->view->epoch, node->view->members_position},
        {node->view->epoch, node->view->state_position}};
    uint64_t oldest;
    uint64_t newest;
    hm_state_events_held(state, &oldest, &newest);
    for (uint64_t i = newest; i >= oldest && i > 0; i--) {
        const struct hm_event *event = hm_state_event(state, i);
        if (event->epoch != node->view->epoch) {
            oldest = i + 1;
            break;
        }
        if (event->members_position) {
            cursors[HM_FEED_MEMBERS].position = event->members_position - 1;
        }
        if (event->state_position) {
            cursors[HM_FEED_STATE].position = event->state_position - 1;
        }
    }
    hm_feed_start(&node->feeds[HM_FEED_MEMBERS], cursors[HM_FEED_MEMBERS]);
    hm_feed_start(&node->feeds[HM_FEED_STATE], cursors[HM_FEED_STATE]);
    for (uint64_t i = oldest; i <= newest; i++) {
        publish_event(node, hm_state_event(state, i));
    }
}

static void on_snapshot_installed(struct hm_node *node)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_missed missed = {0};
    struct hm_feed_position reported = hm_feed_current_position(&node->feeds[HM_FEED_MEMBERS]);
    hm_named_logs_on_state_replaced(node);
    learn_cluster(node);
    restart_feeds(node);
    node->callbacks->replaced(node);
    if (node->caught_up) {
        hm_missed_events_find(node, reported,
                              hm_feed_current_position(&node->feeds[HM_FEED_MEMBERS]), &arena,
                              &missed);
        hm_missed_events_deliver(node, &missed);
    }
}

static void on_log_failure(struct hm_node *node, uint64_t index)
{
    hm_io_queue_log(node, HM_LOG_ERROR, "cannot decode log entry",
                    "index=%llu consequence=\"stopping to avoid inconsistent state\"",
                    (unsigned long long)index);
    hm_phase_end(node, HM_PHASE_STOPPED, HM_DAMAGED, node->now, "corrupt log");
}

static void role_changed(struct hm_node *node, const struct hm_log_effect *effect)
{
    struct hm_event_log *event_log = node->event_log;
    bool leads = hm_raft_role(node->control.raft) == HM_RAFT_LEADER;
    const struct hm_member *leader = hm_members_find(&node->view->members, &effect->peer.id);
    if (leads != event_log->was_leader || leader) {
        const char *leader_name = "none";
        if (leads) {
            leader_name = node->config.name.text;
        } else if (leader) {
            leader_name = leader->name.text;
        }
        hm_io_queue_log(node, HM_LOG_INFO, leads ? "became leader" : "became follower",
                        "term=%llu leader=%s", (unsigned long long)effect->number, leader_name);
    }
    if (node->phase == HM_PHASE_JOINING && !hm_id_is_none(&effect->peer.id)) {
        node->callbacks->schedule_join(
            node, NULL); /* the leader can admit this node at its new address */
    }
    if (event_log->was_leader && !leads) {
        hm_member_removal_clear_reports(node);
    }
    if (event_log->was_leader != leads) {
        hm_join_requests_on_leader_change(node);
    }
    event_log->was_leader = leads;
}

static void handle_notice(struct hm_node *node, const struct hm_log_effect *effect)
{
    switch (effect->notice) {
    case HM_RAFT_ROLE_CHANGED:
        role_changed(node, effect);
        break;
    case HM_RAFT_SNAPSHOT_WANTED:
        hm_io_queue_log(node, HM_LOG_DEBUG, "snapshot", "index=%llu",
                        (unsigned long long)hm_raft_snapshot_index(node->control.raft));
        break;
    case HM_RAFT_OTHER_GENERATION:
        /* The notice does not include the key that signed the message, so the claim is
         * unverified. */
        hm_recovery_on_other_generation(node, &(struct hm_sender){.peer = effect->peer},
                                        effect->number);
        break;
    case HM_RAFT_FORGOTTEN:
        hm_stale_data_directory_note_rollback(node, "reported by the leader");
        break;
    case HM_RAFT_CONTRADICTED:
        hm_recovery_on_log_conflict(node, &effect->peer, &hm_named_logs_event_log(node)->name);
        break;
    case HM_RAFT_REMOVED:
        hm_io_queue_log(node, HM_LOG_INFO, "removed from the voters", "name=%s",
                        node->config.name.text);
        if (node->phase == HM_PHASE_LEAVING && !hm_named_logs_votes(node)) {
            node->stop_at = node->now;
        }
        break;
    default:
        break;
    }
}

/* Handles the effects of named logs. All logs of a node share one data directory, so a rollback
 * that one log detects applies to all logs. */
static void on_named_effect(struct hm_node *node, const struct hm_log_effect *effect)
{
    if (effect->kind == HM_LOG_NOTICE && effect->notice == HM_RAFT_FORGOTTEN) {
        hm_stale_data_directory_note_rollback(node, "reported by the leader of a named log");
    }
    const struct hm_named_log *named =
        effect->kind == HM_LOG_NOTICE ? hm_named_logs_at(node, effect->log) : NULL;
    if (named && effect->notice == HM_RAFT_CONTRADICTED &&
        hm_peers_is_control(node, &effect->peer.id)) {
        hm_recovery_on_log_conflict(node, &effect->peer, &named->name);
    }
    if (effect->kind != HM_LOG_ANSWER) {
        hm_named_logs_on_effect(node, effect);
    } else if (hm_named_logs_at(node, effect->log)) {
        hm_log_calls_outcome(node, effect->token, effect->outcome);
    }
}

/* Returns true if the hold has begun or ended since this node's record was written. */
static bool has_outdated_level(const struct hm_node *node)
{
    const struct hm_member *own = hm_members_find(&node->view->members, &node->id);
    if (!own || !node->event_log->start_is_accepted) {
        return false;
    }
    bool holds_level = own->feeds & HM_MEMBER_HOLDS_LEVEL;
    return holds_level != hm_feature_hold_applies(node->control.state, node->config.feature);
}

/* Submits this node's address, roles and boot number to the log. The log records each start, so
 * that a rolled-back data directory can be detected. That check runs first, and only after this
 * node has applied all committed entries. */
static void submit_start(struct hm_node *node)
{
    struct hm_label roles[HM_NODE_ROLES_MAX];
    bool is_due = (!node->event_log->start_is_submitted || has_outdated_level(node)) &&
                  node->now >= node->event_log->submit_start_at && node->phase == HM_PHASE_MEMBER;
    if (!is_due || !hm_generation_knows_log(node)) {
        return;
    }
    const struct hm_member *own = hm_members_find(&node->view->members, &node->id);
    node->event_log->start_is_submitted = true;
    node->event_log->start_is_accepted = false;
    if (own) { /* the event of the last start may be in a snapshot instead */
        hm_stale_data_directory_note_start(node, &own->id, own->boot);
    }
    hm_outgoing_submit(
        node,
        &HM_MSG(request_join, .member = hm_peers_own_member(node, roles), .cluster = node->cluster),
        HM_CALL_START, 0, HM_NEVER);
}

/* Pops the next effect of the logs. When there is none, applies the next committed entry, unless
 * this turn has done enough work. */
static bool next_effect(struct hm_node *node, struct hm_log_effect *out)
{
    struct hm_event_log *event_log = node->event_log;
    if (event_log->slice_at != node->now) {
        event_log->slice_at = node->now;
        event_log->slice_work = 0;
    }
    while (!hm_logs_output(node->control.logs, node->now, out)) {
        if (event_log->slice_work >= SLICE_WORK_MAX || !hm_raft_has_unapplied(node->control.raft)) {
            return false;
        }
        event_log->slice_work++;
        hm_raft_apply_next(node->control.raft);
    }
    return true;
}

static void pump_logs(struct hm_node *node)
{
    struct hm_log_effect effect;
    hm_recovery_report_generation(node);
    while (hm_generation_participates_in_log(node) && next_effect(node, &effect)) {
        if (effect.kind == HM_LOG_ANSWER && hm_backup_index_answered(node, &effect)) {
            continue;
        }
        if (effect.log != 0 && effect.kind != HM_LOG_SEND) {
            on_named_effect(node, &effect);
            continue;
        }
        switch (effect.kind) {
        case HM_LOG_SEND: {
            /* A named log learns new addresses from its leader, but may need the addresses to
             * elect a leader. */
            const struct hm_member *member =
                effect.log != 0 ? hm_members_find(&node->view->members, &effect.peer.id) : NULL;
            if (member) {
                effect.peer.addr = member->addr;
            }
            struct hm_peer to = hm_moved_voters_locate(node, &effect.peer);
            hm_io_queue_send_bytes(node, &to, effect.message);
            break;
        }
        case HM_LOG_APPLIED:
            if (effect.outcome) {
                on_applied(node, effect.outcome);
            }
            break;
        case HM_LOG_INSTALLED:
            on_snapshot_installed(node);
            break;
        case HM_LOG_ANSWER:
            answer_pending(node, effect.token, effect.outcome);
            break;
        case HM_LOG_NOTICE:
            handle_notice(node, &effect);
            break;
        case HM_LOG_BROKEN:
            on_log_failure(node, effect.number);
            break;
        case HM_LOG_PERSIST:
            break; /* persistence is handled inside hm_logs */
        }
    }
    if (node->control.logs) {
        hm_named_logs_defer(node);
        hm_named_logs_sync(node);
        submit_start(node);
    }
}

/* Returns true if the message is from a generation other than the generation that admitted this
 * node. An empty log would otherwise adopt the first generation that contacts it. Messages of
 * the event log itself do reach a node that has a log, because recovery.c must decide which
 * generation prevails. */
static bool is_from_other_generation(const struct hm_node *node, const struct hm_message *message)
{
    uint64_t theirs = hm_raft_generation_of(message);
    /* All Raft messages begin with the log number. */
    bool is_event_log = message->append.log == 0;
    return theirs && theirs != node->generation && !(is_event_log && hm_recovery_has_log(node));
}

/* Returns true if this node must not write its log until the file `identity` is durable.
 * Otherwise a power failure could leave a voter without a cluster id. Readmitting the node might
 * then require its own vote, which it could not cast. */
static bool awaits_identity(const struct hm_node *node)
{
    return node->phase == HM_PHASE_ADOPTING && hm_raft_last_index(node->control.raft) == 0 &&
           !hm_data_files_are_durable(node);
}

/* Returns true if the sender may send messages for this log. A message from another generation
 * is also accepted, because it is only a claim, which recovery.c evaluates. */
static bool is_from_participant(struct hm_node *node, const struct hm_peer *from,
                                const struct hm_message *message)
{
    const struct hm_participant *log = hm_logs_find(node->control.logs, message->append.log);
    const struct hm_raft *raft = log ? hm_participant_raft(log) : NULL;
    bool is_claim = raft && hm_raft_last_index(raft) > 0 &&
                    hm_raft_generation_of(message) != hm_raft_generation(raft);
    return raft && (is_claim || hm_permissions_raft(node, &from->id, raft));
}

/* Returns true if this message may come from a voter of a named log that is no longer a control
 * node. Not if this node is excluded from that log, because its list of voters is then outdated.
 * Never for the message `forgotten`, which affects all logs of this node. */
static bool accepts_from_voters(const struct hm_node *node, const struct hm_message *message)
{
    const struct hm_named_log *named = hm_named_logs_at(node, message->append.log);
    return !named || (message->kind != HM_MSG_forgotten && !hm_named_logs_is_excluded(node, named));
}

bool hm_event_log_accepts_sender(struct hm_node *node, const struct hm_id *id,
                                 const struct hm_message *message)
{
    if (!node->control.logs) {
        return false;
    }
    const struct hm_participant *log = hm_logs_find(node->control.logs, message->append.log);
    return hm_permissions_raft(
        node, id, log && accepts_from_voters(node, message) ? hm_participant_raft(log) : NULL);
}

/* Returns true if the sender participates in the same log and generation as this node. Records a
 * conflicting leader. */
static bool check_sender(struct hm_node *node, const struct hm_sender *sender,
                         const struct hm_message *message)
{
    return !hm_recovery_detects_other_leader(node, sender, message) &&
           !is_from_other_generation(node, message) &&
           is_from_participant(node, &sender->peer, message);
}

/* A node without a log accepts entries only after it has adopted a digest, which gives the node its
 * cluster and generation. */
static bool awaits_digest(const struct hm_node *node)
{
    return node->phase == HM_PHASE_JOINING && !hm_recovery_has_log(node);
}

void hm_event_log_on_message(struct hm_node *node, const struct hm_sender *sender,
                             const struct hm_message *message)
{
    bool accepts_log_messages = node->control.logs && node->phase != HM_PHASE_FENCED &&
                                !awaits_identity(node) && !awaits_digest(node);
    if (!accepts_log_messages || !check_sender(node, sender, message) ||
        hm_logs_input(node->control.logs, node->now, &sender->peer, message) != HM_OK) {
        node->dropped++;
    }
}

/* ---- after a restart ---- */

void hm_event_log_start_submitted(struct hm_node *node, const struct hm_call *,
                                  const struct hm_submitted *answer)
{
    struct hm_event_log *event_log = node->event_log;
    if (answer->status == HM_STALE) {
        hm_stale_data_directory_note_rollback(node, "the log records a later start of this node");
        return;
    }
    /* The log rejects the address while it belongs to another member. That member may have
     * failed and be about to be removed, so retry. */
    event_log->start_is_submitted = answer->status == HM_OK;
    event_log->start_is_accepted = answer->status == HM_OK;
    event_log->submit_start_at = node->now + SUBMIT_START_MS;
    if (answer->status != HM_OK && !event_log->refused) {
        event_log->refused = true;
        hm_io_queue_log(node, HM_LOG_ERROR, "restart not accepted", "status=%s reason=\"%.*s\"",
                        hm_status_name((enum hm_status)answer->status), HM_TEXT(answer->reason));
    }
}

/* Detects that this node was removed while it was stopped or partitioned, which no other node
 * may report. A node that has a leader but is not in the member list rejoins.
 *
 * Without a leader, a node that is a voter or a member according to its own log remains a member
 * and keeps serving, because usually the control plane has just lost its quorum. However, the
 * cluster may also have removed this node long ago, and then the leader never contacts it. The
 * node therefore sends joins to one address after another. A leader that receives the join
 * admits the node and resumes replication. If the leader rejects the join, the node has been
 * removed (see hm_joining_on_joined). */
static void notice_removal(struct hm_node *node)
{
    /* A leader may send one last heartbeat to a node that was removed from the log while it was
     * offline. */
    bool in_contact =
        hm_raft_has_quorum(node->control.raft, node->now) && hm_raft_is_current(node->control.raft);
    bool known = hm_members_find(&node->view->members, &node->id) != NULL;
    bool votes = !in_contact && hm_raft_votes(node->control.raft, &node->id);
    hm_ms silence = votes ? VOTER_SILENCE_MS : SILENCE_MS;
    if (node->phase != HM_PHASE_MEMBER || (in_contact && known) ||
        node->event_log->silent_at == 0) {
        node->event_log->silent_at = node->now + silence;
    } else if (node->now >= node->event_log->silent_at) {
        node->event_log->silent_at = node->now + silence;
        if (votes || (!in_contact && known)) {
            node->callbacks->schedule_join(node, NULL);
        } else {
            hm_phase_enter(node, HM_PHASE_JOINING, "not a member");
        }
    }
}

/* Stops the node and returns true if the cluster's feature level is higher than this release
 * supports. The node would otherwise apply entries differently from the other nodes. */
static bool stop_if_level_unsupported(struct hm_node *node)
{
    uint32_t level = hm_state_feature(node->control.state);
    if (level <= node->config.feature) {
        hm_data_format_update(node);
        return false;
    }
    if (node->phase != HM_PHASE_STOPPED) {
        hm_io_queue_log(
            node, HM_LOG_ERROR, "feature level not supported",
            "level=%u supported=%u consequence=\"stopping to avoid inconsistent state\" "
            "hint=\"upgrade this node\"",
            level, node->config.feature);
        hm_phase_end(node, HM_PHASE_STOPPED, HM_WRONG_FEATURE, node->now, "feature level too high");
    }
    return true;
}

/* Writes the commit indexes to disk, at most once per second. A control node that restarts
 * without a quorum can then serve the committed state, and does not let a rolled-back leader
 * overwrite it. */
static void persist_commit_indexes(struct hm_node *node)
{
    struct hm_event_log *event_log = node->event_log;
    uint64_t commit = hm_raft_commit(node->control.raft) +
                      HM_SUM(hm_named_logs_all(node), hm_named_logs_count(node), named,
                             hm_raft_commit((*named)->selection.raft));
    if (event_log->commit_at == 0 && commit != event_log->commit) {
        event_log->commit_at = node->now + COMMIT_SAVE_MS;
    } else if (event_log->commit_at != 0 && node->now >= event_log->commit_at) {
        event_log->commit_at = 0;
        event_log->commit = commit;
        hm_named_logs_persist_commits(node);
    }
}

static void tick_control(struct hm_node *node)
{
    const struct hm_control *control = &node->control;
    hm_moved_voters_forget(node);
    if (control->raft && !stop_if_level_unsupported(node) &&
        hm_generation_participates_in_log(node)) {
        hm_named_logs_defer(node);
        hm_logs_tick(control->logs, node->now);
        persist_commit_indexes(node);
        notice_removal(node);
    }
}

static hm_ms control_deadline(const struct hm_node *node)
{
    if (!hm_generation_participates_in_log(node)) {
        return HM_NEVER;
    }
    hm_ms silent_at = node->phase == HM_PHASE_MEMBER ? node->event_log->silent_at : HM_NEVER;
    hm_ms apply_at = hm_raft_has_unapplied(node->control.raft) ? node->now + 1 : HM_NEVER;
    return hm_min(hm_logs_deadline(node->control.logs), hm_min(silent_at, apply_at));
}

static void reset_peer(struct hm_node *node, const struct hm_addr *, const struct hm_member *member)
{
    if (member && node->control.logs) {
        hm_logs_peer_reset(node->control.logs, node->now, &member->id);
    }
}

const struct hm_subsystem hm_subsystem_event_log = {
    .size = sizeof(struct hm_event_log),
    .tick = tick_control,
    .deadline = control_deadline,
    .pump = pump_logs,
    .stream_down = reset_peer,
    .fini = close_control,
};
