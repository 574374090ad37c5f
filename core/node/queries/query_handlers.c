/* Commands about the node and the cluster: status, events, leave. A node that
 * does not have the data forwards the command to a control node. */
#include "core/node/queries/query_handlers.h"

#include "core/base/release.h"
#include "core/node/cluster_repair/cluster_repair.h"
#include "core/node/control/control_sides.h"
#include "core/node/control/control_status.h"
#include "core/node/control/join_requests.h"
#include "core/node/control/root_key_transfer.h"
#include "core/node/log_management/named_logs.h"
#include "core/node/member/feature_level.h"
#include "core/node/member/joining/joining.h"
#include "core/node/modules.h"
#include "core/node/queries/health_text.h"
#include "core/node/runtime/data_directory.h"
#include "core/node/runtime/generation.h"
#include "core/node/runtime/incoming_requests.h"
#include "core/node/runtime/node_permissions.h"
#include "core/node/runtime/outgoing_requests.h"
#include "core/node/runtime/peers.h"
#include "core/node/runtime/phase.h"
#include "core/node/runtime/trusted_nodes.h"
#include "core/service/service_summaries.h"
#include "core/state/membership/feature_hold.h"
#include "core/wire/legacy_phrases.h"
#include "core/wire/message.h"
#include "core/wire/node_conditions.h"

#include <stdio.h>
#include <string.h>

/* Timeout for a forwarded query; less than the local call's timeout. */
#define FORWARD_WAIT_MS 2000u
#define EVENTS_MAX      1024u
#define EVENTS_WAIT_MS  30000u
#define EVENTS_LAG_MAX  100u /* number of events by which a control node may lag */
#define EVENTS_BYTES    (1u << 20)
#define LEAVE_NAMED_MAX 3u /* nodes listed when the last control node refuses to leave */

/* ---- status ---- */

__attribute__((format(printf, 3, 4))) static void add_field(struct hm_node *node, const char *key,
                                                            const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    hm_modules_add_status_field(node, key, format, arguments);
    va_end(arguments);
}

/* The feature level increases only after the last member has been upgraded. Until then, the
 * status lists the members with older releases. */
static void add_feature_fields(struct hm_node *node)
{
    struct hm_outdated_members older =
        hm_outdated_members_find(&node->view->members, node->config.feature);
    add_field(node, "control.feature", "%u", hm_state_feature(node->control.state));
    if (older.total) {
        HM_LOCAL(hm_buf, names);
        hm_outdated_members_print(&older, &names);
        add_field(node, "control.older", "%s", hm_buf_text(&names));
    }
}

/* A node outside the control plane learns of a hold when the first control node is upgraded. */
static void add_hold_field(struct hm_node *node)
{
    const struct hm_state *state = node->control.state;
    const struct hm_member *holder = hm_feature_hold_find_member(&node->view->members);
    bool is_held = state ? hm_feature_hold_is_set(state) : holder != NULL;
    if (is_held) {
        uint32_t level = state ? hm_state_feature(state) : holder->feature;
        add_field(node, HM_HOLD_STATUS_FIELD, "the feature level is held at %u (release %s)", level,
                  hm_feature_release(level));
    }
}

static void add_unadmitted_fields(struct hm_node *node)
{
    const struct hm_unadmitted_nodes *nodes = hm_join_requests_list_unadmitted(node);
    HM_EACH(nodes->items, nodes->count, one) {
        char key[sizeof HM_UNADMITTED_FIELD_PREFIX + HM_NAME_MAX];
        snprintf(key, sizeof key, HM_UNADMITTED_FIELD_PREFIX "%s", one->name.text);
        add_field(node, key, "%s", HM_ADDR_TEXT(&one->addr));
    }
    if (node->now < nodes->incomplete_until) {
        add_field(node, HM_UNADMITTED_OMITTED_FIELD, "yes");
    }
}

static void add_control_fields(struct hm_node *node)
{
    struct hm_raft *raft = node->control.raft;
    size_t count;
    struct hm_id leader = hm_raft_leader(raft);
    const struct hm_member *member = hm_members_find(&node->view->members, &leader);
    const struct hm_voter *voters = hm_raft_voters(raft, &count);
    size_t voting = HM_SUM(voters, count, voter, voter->voting);
    add_field(node, "control.leader", "%s", member ? member->name.text : "none");
    add_field(node, "control.term", "%llu", (unsigned long long)hm_raft_term(raft));
    add_field(node, "control.voters", "%zu", voting);
    add_field(node, "control.learners", "%zu", count - voting);
    add_field(node, "control.commit", "%llu", (unsigned long long)hm_raft_commit(raft));
    add_field(node, "control.snapshot", "%llu", (unsigned long long)hm_raft_snapshot_index(raft));
    add_field(node, "control.journal_bytes", "%llu",
              (unsigned long long)hm_logs_journal_bytes(node->control.logs));
    add_field(node, "control.disk", "%s", hm_control_status_disk_text(node));
    add_feature_fields(node);
    add_unadmitted_fields(node);
    HM_EACH(hm_named_logs_all(node), hm_named_logs_count(node), named) {
        char key[HM_NAME_MAX + 16];
        snprintf(key, sizeof key, "failing log %s", (*named)->name.text);
        const struct hm_raft *log = (*named)->selection.raft;
        if (hm_raft_abstains(log) && !hm_raft_has_quorum(log, node->now)) {
            add_field(
                node, key,
                "this machine's disk was rolled back, and the log has no leader; # %s: `hivemind "
                "help recovery`",
                hm_raft_is_sole_voter(log)
                    ? "the log has no other voter"
                    : "start the other voters of the log; if they are running, restart this node");
        } else if (hm_generation_knows_log(node) && hm_named_logs_is_stuck(node, *named)) {
            add_field(
                node, key,
                "the log has no quorum, because its voters are offline or no longer have the "
                "log's role; # start the voters with that role. If they are permanently lost, see "
                "`hivemind help recovery`");
        }
    }
    HM_LOCAL(hm_buf, fenced);
    struct hm_excluded_voter left[HM_RAFT_VOTERS_MAX];
    count = node->generation ? hm_lost_voters_find_excluded(node, left) : 0;
    for (size_t i = 0; i < count; i++) {
        if (left[i].is_missing && !hm_members_find_addr(&node->view->members, &left[i].addr)) {
            hm_buf_printf(&fenced, "%s%s (%s)", fenced.size ? ", " : "", left[i].name.text,
                          HM_ADDR_TEXT(&left[i].addr));
        }
    }
    if (fenced.size) {
        add_field(node, "control.fenced",
                  "%s: run `hivemind control rejoin` on each of these nodes", hm_buf_text(&fenced));
    }
}

/* Adds a counter of the adapter to the status, and a warning if the disk reserve is in use. */
static void add_counter_fields(struct hm_node *node, const struct hm_node_counter *counter)
{
    add_field(node, counter->name, "%llu", (unsigned long long)*counter->value);
    if (*counter->value && strcmp(counter->name, HM_NODE_RESERVE_USED) == 0) {
        add_field(
            node, "failing disk",
            "the disk filled up, and the log has used %u of its %u MiB of reserved space. The "
            "reserve is restored within a minute after %u MiB are free; df -h /var/lib/hivemind",
            (unsigned)((*counter->value + (1u << 20) - 1) >> 20), HM_DISK_RESERVE_BYTES >> 20,
            4 * HM_DISK_RESERVE_BYTES >> 20);
    }
}

/* Lists the monitored members that respond to other nodes, but not reliably to this node. */
static void add_broken_links_field(struct hm_node *node)
{
    HM_LOCAL(hm_buf, names);
    struct hm_peer subjects[HM_RINGS_MAX];
    size_t count = hm_partial_view_subjects(&node->slice, subjects);
    HM_EACH(subjects, count, subject) {
        const struct hm_member *member = hm_members_find(&node->view->members, &subject->id);
        if (member && hm_swim_has_broken_link(&node->swim, &subject->id)) {
            hm_buf_printf(&names, "%s%s (%s)", names.size ? ", " : "", member->name.text,
                          HM_ADDR_TEXT(&member->addr));
        }
    }
    if (names.size) {
        add_field(node, "members.unreachable", "%s", hm_buf_text(&names));
    }
}

void hm_query_on_status_query(struct hm_node *node, const struct hm_request *request)
{
    char text[1024];
    HM_LOCAL(hm_buf, condition_names);
    unsigned conditions;
    enum hm_status status = hm_health_describe(node, text, sizeof text, &conditions);
    hm_node_conditions_print(conditions, &condition_names);
    add_field(node, "name", "%s", node->config.name.text);
    add_field(node, "addr", "%s", HM_ADDR_TEXT(&node->config.addr));
    add_field(node, "release", "%s", HM_VERSION);
    if (hm_feature_level(node) > 0) {
        add_field(node, HM_FEATURE_STATUS_FIELD, "%u", hm_feature_level(node));
    }
    add_hold_field(node);
    add_field(node, "phase", "%s", hm_health_phase_text(node));
    add_field(node, HM_NODE_CONDITIONS_FIELD, "%s", hm_buf_text(&condition_names));
    if (node->phase == HM_PHASE_JOINING && hm_joining_obstacle(node)) {
        add_field(node, "joining.obstacle", "%s", hm_joining_obstacle(node));
    }
    if (hm_joining_is_revoked(node)) {
        add_field(node, "joining.revoked", "yes");
    }
    if (hm_joining_is_clone(node)) {
        add_field(node, "joining.clone", "yes");
    }
    char conflicting_cluster[512];
    if (hm_split_brain_text(node, conflicting_cluster, sizeof conflicting_cluster)) {
        add_field(node, "conflicting_cluster", "%s", conflicting_cluster);
    }
    add_field(node, "cluster", "%016llx", (unsigned long long)node->cluster);
    add_field(node, "id", "%s", HM_ID_TEXT(&node->id));
    add_field(node, "node_key", "%s", HM_ID_TEXT(&hm_node_own_key(node)->id));
    add_field(node, "cluster_key", "%08x", node->config.key_id);
    if (node->config.second_key_id) {
        add_field(node, "cluster_key.second", "%08x", node->config.second_key_id);
    }
    if (node->is_control) {
        add_field(node, "root_key", "%s",
                  hm_root_key_is_set(hm_trust_root_key(node)) ? "present" : "missing");
    }
    add_field(node, "members", "%llu", (unsigned long long)node->view->total);
    add_field(node, "members.known", "%zu", node->view->members.count);
    add_broken_links_field(node);
    add_field(node, "epoch", "%llu", (unsigned long long)node->view->epoch);
    add_field(node, "index", "%llu", (unsigned long long)node->view->index);
    add_field(node, "dropped", "%llu", (unsigned long long)node->dropped);
    if (node->carries_state) {
        add_field(node, "removal_brake.hosts", "%zu", hm_health_braked_hosts(node));
    }
    for (size_t i = 0; i < node->config.counter_count; i++) {
        add_counter_fields(node, &node->config.counters[i]);
    }
    if (hm_data_hung_seconds(node)) {
        add_field(node, HM_DISK_HUNG_FIELD, "%llu", (unsigned long long)hm_data_hung_seconds(node));
    }
    if (node->lite_leases.lease_count) {
        add_field(node, "lite.leases", "%zu of %zu lite clients", node->lite_leases.lease_count,
                  node->lite_leases.count);
    }
    if (node->control.raft) {
        add_control_fields(node);
    }
    HM_MODULES_NOTIFY(node, status);
    hm_control_sides_report_status(node);
    if (hm_modules_omitted_field_count(node)) {
        add_field(node, HM_STATUS_FIELD_MORE, "%zu more details omitted",
                  hm_modules_omitted_field_count(node) + 1);
    }
    hm_incoming_answer(node, request->token,
                       &HM_MSG(status_reply, .status = (uint16_t)status,
                               .verdict = hm_bytes_of_text(text),
                               .details = hm_modules_status_fields(node),
                               .details_count = (uint32_t)hm_modules_status_field_count(node)));
    hm_modules_clear_status_fields(node);
}

void hm_node_on_settings_query(struct hm_node *node, const struct hm_request *request)
{
    const struct hm_node_config *config = &node->config;
    HM_LOCAL(hm_buf, keys);
    enum hm_status status =
        config->list_restarts ? config->list_restarts(config->list_context,
                                                      request->message->settings_query.file, &keys)
                              : HM_NOT_FOUND;
    hm_incoming_answer_status(node, request->token, status, "%s", hm_buf_text(&keys));
}

/* ---- events ---- */

/* Responds with the new events. Returns false if there are no new events yet and the request may
 * wait. */
static bool answer_events(struct hm_node *node, const struct hm_request *request, uint64_t,
                          bool now)
{
    const struct hm_events_query *query = &request->message->events_query;
    uint32_t max_count = query->max_count ? hm_min(query->max_count, EVENTS_MAX) : EVENTS_MAX;
    uint64_t oldest;
    uint64_t newest;
    hm_state_events_held(node->control.state, &oldest, &newest);
    uint64_t from = hm_max(query->from, oldest);
    if (from > newest && !now) {
        return false;
    }
    /* After a restore, the log may end before the last index that the requester has seen. Even
     * without a restore, a control node can briefly lack the last few events. */
    bool is_restored = from > newest + 1 + (query->wait_ms ? 0 : EVENTS_LAG_MAX);
    struct hm_message reply = HM_MSG(events_reply, .next = is_restored ? newest + 1 : from);
    HM_AUTO_FREE struct hm_event *events = hm_alloc(max_count, sizeof *events);
    reply.events_reply.events = events;
    HM_LOCAL(hm_arena, arena);
    size_t bytes = 0; /* EVENTS_BYTES plus one event of any size fits into a message */
    for (uint64_t i = from;
         i <= newest && reply.events_reply.events_count < max_count && bytes < EVENTS_BYTES; i++) {
        const struct hm_event *event = hm_state_event(node->control.state, i);
        events[reply.events_reply.events_count] = *event;
        hm_permissions_hide_values(node, &request->from, &events[reply.events_reply.events_count++],
                                   &arena);
        reply.events_reply.next = i + 1;
        bytes += event->body.size;
    }
    if (is_restored || (query->from && query->from < oldest)) {
        reply.events_reply.status = HM_COMPACTED;
        reply.events_reply.reason = hm_bytes_of_text(
            is_restored
                ? "the log was restored from a backup and has fewer events"
                : "older events are no longer retained; showing the oldest available events");
    }
    hm_incoming_answer(node, request->token, &reply);
    return true;
}

void hm_query_on_events_query(struct hm_node *node, const struct hm_request *request)
{
    uint32_t wait_ms = request->message->events_query.wait_ms;
    if (!node->control.raft && !hm_id_is_none(&request->from)) {
        /* Do not forward, because this node may be allowed to see more than the requester. */
        hm_incoming_answer_status(node, request->token, HM_NOT_FOUND,
                                  "node %s is not a control node: only control nodes store events",
                                  node->config.name.text);
    } else if (!node->control.raft) {
        struct hm_message onward = *request->message;
        onward.events_query.wait_ms = hm_min(wait_ms, FORWARD_WAIT_MS);
        hm_outgoing_forward(node, request->token, &onward);
    } else {
        hm_incoming_hold(node, request, 0, hm_min(wait_ms, EVENTS_WAIT_MS), answer_events);
    }
}

/* ---- leave ---- */

/* Error format for the last control node, which may not leave. Arguments: the node's name, and
 * HM_LAST_MACHINE_TEXT or an empty string. */
#define HM_LAST_CONTROL_TEXT                                    \
    "node %s is the " HM_PHRASE_LAST_VOTER                      \
    "%s: removing it would destroy the cluster. Add a control " \
    "node first, or stop the node instead"
#define HM_LAST_MACHINE_TEXT " (the control role is on " HM_PHRASE_NO_OTHER "machine)"
/* Error format for the last node that has a role's data. Arguments: the role name, three times. */
#define HM_LAST_OF_ROLE_TEXT                                  \
    "the data of role %s is on " HM_PHRASE_NO_OTHER           \
    "machine: run `hivemind role add %s` on another control " \
    "node to replicate it, or `hivemind role remove %s` here to discard it"

/* Rejects the leave and returns true if this node has data that no other machine has. */
static bool refuse_leave(struct hm_node *node, const struct hm_request *request)
{
    const struct hm_name *log = hm_named_logs_find_sole_replica(node);
    const char *role = log ? hm_named_logs_role_of(log) : NULL;
    if (log) {
        const char *name = role ? role : log->text;
        hm_incoming_answer_status(
            node, request->token, HM_DENIED,
            role ? HM_LAST_OF_ROLE_TEXT
                 : "log %s is on " HM_PHRASE_NO_OTHER
                   "machine: replicate it to another control node with "
                   "`hivemind log add %s NODE`, or delete it with `hivemind log delete %s`",
            name, name, name);
        return true;
    }
    HM_MODULES_NOTIFY(node, status);
    const struct hm_pair *only =
        HM_FIND(hm_modules_status_fields(node), hm_modules_status_field_count(node), one,
                hm_bytes_equal(one->key, hm_bytes_of_text(HM_STATUS_FIELD_UNREPLICATED)));
    if (only) {
        hm_incoming_answer_status(node, request->token, HM_DENIED, "%.*s", HM_TEXT(only->value));
    }
    hm_modules_clear_status_fields(node);
    return only;
}

/* Rejects the leave of the only voter, and lists the nodes that remain on other machines.
 * debian/hivemind.prerm matches the text of HM_LAST_MACHINE_TEXT to detect that such nodes exist.
 */
static void refuse_last_voter(struct hm_node *node, const struct hm_request *request)
{
    const struct hm_members *members = &hm_state_view(node->control.state)->members;
    HM_LOCAL(hm_buf, names);
    size_t remaining = 0;
    for (size_t i = 0; i < members->count; i++) {
        const struct hm_member *member = members->items[i];
        if (hm_addr_same_ip(&member->addr, &node->config.addr)) {
            continue;
        }
        if (remaining < LEAVE_NAMED_MAX) {
            hm_buf_printf(&names, "%s%s (%s)", remaining ? ", " : "", member->name.text,
                          HM_IP_TEXT(&member->addr));
        }
        remaining++;
    }
    if (remaining == 0) {
        hm_incoming_answer_status(node, request->token, HM_DENIED, HM_LAST_CONTROL_TEXT,
                                  node->config.name.text, "");
        return;
    }
    if (remaining > LEAVE_NAMED_MAX) {
        hm_buf_printf(&names, " and %zu more", remaining - LEAVE_NAMED_MAX);
    }
    hm_incoming_answer_status(node, request->token, HM_DENIED,
                              HM_LAST_CONTROL_TEXT
                              ". To uninstall the whole cluster, first remove the nodes that "
                              "remain on other machines: %s",
                              node->config.name.text, HM_LAST_MACHINE_TEXT, hm_buf_text(&names));
}

void hm_query_on_leave(struct hm_node *node, const struct hm_request *request)
{
    if (node->phase != HM_PHASE_MEMBER) {
        hm_incoming_answer_status(node, request->token, HM_NOT_READY, "node %s is not a member: %s",
                                  node->config.name.text, hm_health_phase_text(node));
        return;
    }
    size_t voters = 0;
    if (node->control.raft) {
        hm_raft_voters(node->control.raft, &voters);
    }
    if (voters == 1) {
        refuse_last_voter(node, request);
        return;
    }
    if (node->control.raft && hm_named_logs_has_all(node, node->control.raft)) {
        hm_incoming_answer_status(
            node, request->token, HM_BUSY,
            HM_PHRASE_NO_OTHER
            "control node is reachable and has a full copy of the log yet: try again when "
            "`hivemind control status` shows such a node");
        return;
    }
    struct hm_outcome refusal; /* the leader performs further checks */
    struct hm_other_voters others = hm_peers_other_voters(node, &node->id, true, 0);
    if (others.count && hm_raft_has_quorum(node->control.raft, node->now) &&
        hm_peers_lack_quorum(&others, true, &refusal)) {
        hm_incoming_answer_status(node, request->token, refusal.status, "%s", refusal.reason);
    } else if (!refuse_leave(node, request)) {
        hm_outgoing_leave(node, request->token, HM_OK);
    }
}

static void stay_member(struct hm_node *node, const char *why)
{
    if (node->phase == HM_PHASE_LEAVING) { /* the node may have been fenced since the request */
        hm_phase_enter(node, HM_PHASE_MEMBER, why);
        node->stop_status = HM_OK;
    }
    node->stop_at = HM_NEVER;
}

/* Appends the reason of the leader's response to a leave, with advice if a role would be lost. */
static void explain_leave(const struct hm_node *node, const struct hm_submitted *answer,
                          struct hm_buf *out)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_message refusal;
    const struct hm_name *role = &refusal.leave_refusal.role;
    if (hm_message_decode_only(answer->data, HM_MSG_leave_refusal, &arena, &refusal) != HM_OK) {
        hm_buf_append(out, answer->reason.data, answer->reason.size);
    } else if (hm_name_is(role, "control")) {
        hm_buf_printf(out, HM_LAST_CONTROL_TEXT, node->config.name.text, HM_LAST_MACHINE_TEXT);
    } else {
        hm_buf_printf(out, HM_LAST_OF_ROLE_TEXT, role->text, role->text, role->text);
    }
}

void hm_commands_leave_submitted(struct hm_node *node, const struct hm_call *call,
                                 const struct hm_submitted *answer)
{
    HM_LOCAL(hm_buf, reason);
    explain_leave(node, answer, &reason);
    hm_incoming_answer(node, call->user,
                       &HM_MSG(answer, .status = answer->status, .reason = hm_buf_view(&reason),
                               .index = answer->index));
    if (answer->status == HM_DENIED) {
        stay_member(node, "the leave was refused");
        return;
    }
    if (answer->status == HM_OK && node->stop_status == HM_OK) {
        hm_root_key_transfer_delete(node);
    }
    /* A leaving voter keeps running until it is removed from the voters or a timeout expires,
     * because a log may need its acknowledgment to commit the removal. */
    bool stays = node->is_control && (node->stop_status == HM_OK || hm_named_logs_votes(node));
    if (!stays) {
        node->stop_at = node->now;
    }
}

void hm_commands_leave_expired(struct hm_node *node, const struct hm_call *call)
{
    hm_incoming_answer_status(
        node, call->user, HM_NO_QUORUM,
        "cannot leave: the control plane has no quorum; node %s remains a member",
        node->config.name.text);
    stay_member(node, "the leave was not committed");
}
