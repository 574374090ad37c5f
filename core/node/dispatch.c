/* Passes each incoming message that the policy (runtime/policy.def) allows to its handler.
 * Messages between engines are handled immediately. Requests pass through the middlewares first.
 * A second table has the callbacks for this node's outgoing calls, one row for each kind. */
#include "core/node/dispatch.h"

#include "core/node/cluster_repair/cluster_repair.h"
#include "core/node/connectivity.h"
#include "core/node/consumer/initial_sync.h"
#include "core/node/consumer/lite_hosts.h"
#include "core/node/control/cluster_bootstrap.h"
#include "core/node/control/control_status.h"
#include "core/node/control/event_log.h"
#include "core/node/control/join_requests.h"
#include "core/node/control/key_commands.h"
#include "core/node/control/member_removal.h"
#include "core/node/control/proposals.h"
#include "core/node/control/recovery.h"
#include "core/node/control/root_key_transfer.h"
#include "core/node/host/local_services.h"
#include "core/node/host/propagation_report.h"
#include "core/node/log_management/backup.h"
#include "core/node/log_management/log_admin.h"
#include "core/node/log_management/log_requests.h"
#include "core/node/member/feature_level.h"
#include "core/node/member/feeds.h"
#include "core/node/member/generation_change.h"
#include "core/node/member/joining/join_tokens.h"
#include "core/node/member/joining/joining.h"
#include "core/node/member/known_members.h"
#include "core/node/member/membership.h"
#include "core/node/member/name_list_requests.h"
#include "core/node/member/trust_sync.h"
#include "core/node/member/user_events.h"
#include "core/node/metrics.h"
#include "core/node/modules.h"
#include "core/node/queries/instance_listing.h"
#include "core/node/queries/member_listing.h"
#include "core/node/queries/query_handlers.h"
#include "core/node/role_messages.h"
#include "core/node/runtime/envelope.h"
#include "core/node/runtime/generation.h"
#include "core/node/runtime/inbound_policy.h"
#include "core/node/runtime/incoming_requests.h"
#include "core/node/runtime/io_queue.h"
#include "core/node/runtime/node_permissions.h"
#include "core/node/runtime/outgoing_requests.h"
#include "core/node/runtime/peers.h"
#include "core/node/runtime/policy.h"
#include "core/node/runtime/trusted_nodes.h"
#include "core/private_api/host_services.h"
#include "core/state/authorization/authorization.h"
#include "core/state/membership/departures.h"
#include "core/wire/role_request.h"
#include "core/wire/secret_requests.h"

#include <hivemind/sites.h>

/* Exceeds the capacity of a parcel (a batch of feed messages). Other frames contain one message
 * and its attachment. */
#define FRAME_MESSAGES_MAX 512u

typedef void message_handler(struct hm_node *node, const struct hm_sender *sender,
                             const struct hm_message *message);
typedef void request_handler(struct hm_node *node, const struct hm_request *request);

struct row {
    message_handler *message; /* handles a message between engines, or a response */
    request_handler *request; /* handles a request, after the middlewares */
    const char *role; /* or this role handles the request; a node without the role forwards it */
};

/* A digest is the response to a join. The join came from a joining node, from a member that
 * needs a complete slice, or from a member that follows a recovery. */
static void on_joined(struct hm_node *node, const struct hm_sender *sender,
                      const struct hm_message *message)
{
    if (hm_joining_is_foreign_digest(node, &message->joined)) {
        node->dropped++;
        return;
    }
    hm_generation_change_note_answer(node, sender, &message->joined);
    if (hm_trust_sync_accepts_digest(node, sender, &message->joined) &&
        !hm_generation_change_on_admitted(node, sender, &message->joined) &&
        !hm_view_refresh_on_digest(node, &message->joined)) {
        hm_joining_on_joined(node, sender, message);
    }
}

static void on_refusal(struct hm_node *node, const struct hm_sender *sender,
                       const struct hm_message *message)
{
    if (!hm_generation_change_on_refusal(node, sender, &message->refusal)) {
        hm_joining_on_refusal(node, sender, message);
    }
}

/* The message role_call has no row, because only roles handle it. */
static const struct row rows[] = {
    [HM_MSG_ping] = {.message = hm_membership_on_swim},
    [HM_MSG_ack] = {.message = hm_membership_on_swim},
    [HM_MSG_probe_request] = {.message = hm_membership_on_swim},
    [HM_MSG_probe_result] = {.message = hm_membership_on_swim},
    [HM_MSG_suspect] = {.message = hm_membership_on_swim},
    [HM_MSG_alive] = {.message = hm_membership_on_swim},
    [HM_MSG_stopping] = {.message = hm_membership_on_stopping},
    [HM_MSG_member_stops] = {.message = hm_membership_on_stopping},
    [HM_MSG_neighbors_query] = {.message = hm_known_members_on_slice},
    [HM_MSG_neighbors_reply] = {.message = hm_known_members_on_slice},
    [HM_MSG_level_query] = {.message = hm_feature_level_on_message},
    [HM_MSG_level_reply] = {.message = hm_feature_level_on_message},
    [HM_MSG_report] = {.message = hm_membership_on_report},
    [HM_MSG_hint] = {.message = hm_suspicion_hints_on_hint},
    [HM_MSG_unresponsive] = {.message = hm_suspicion_hints_on_marks},
    [HM_MSG_feed_event] = {.message = hm_feeds_on_message},
    [HM_MSG_feed_pull] = {.message = hm_feeds_on_message},
    [HM_MSG_feed_range] = {.message = hm_feeds_on_message},
    [HM_MSG_feed_quiet] = {.message = hm_feeds_on_message},
    [HM_MSG_feed_news] = {.message = hm_feeds_on_message},
    [HM_MSG_feed_behind] = {.message = hm_feeds_on_message},
    [HM_MSG_push] = {.message = hm_pushed_services_on_message},
    [HM_MSG_pushed] = {.message = hm_local_services_on_pushed},
    [HM_MSG_reconcile_summary] = {.message = hm_pushed_services_on_message},
    [HM_MSG_reconcile_versions] = {.message = hm_pushed_services_on_message},
    [HM_MSG_reconcile_deltas] = {.message = hm_pushed_services_on_message},
    [HM_MSG_config_pull] = {.message = hm_local_services_on_pull},
    [HM_MSG_vote_request] = {.message = hm_event_log_on_message},
    [HM_MSG_vote_reply] = {.message = hm_event_log_on_message},
    [HM_MSG_append] = {.message = hm_event_log_on_message},
    [HM_MSG_append_reply] = {.message = hm_event_log_on_message},
    [HM_MSG_snapshot_chunk] = {.message = hm_event_log_on_message},
    [HM_MSG_snapshot_reply] = {.message = hm_event_log_on_message},
    [HM_MSG_timeout_now] = {.message = hm_event_log_on_message},
    [HM_MSG_forgotten] = {.message = hm_event_log_on_message},
    [HM_MSG_reach_datagram] = {.message = hm_joining_on_reach},
    [HM_MSG_reach_stream] = {.message = hm_joining_on_reach},
    [HM_MSG_reached] = {.message = hm_join_requests_on_reached},
    [HM_MSG_witness] = {.message = hm_join_requests_on_witness},
    [HM_MSG_moved_query] = {.message = hm_joining_on_moved_query},
    [HM_MSG_moved_reply] = {.message = hm_join_requests_on_moved_reply},
    [HM_MSG_joined] = {.message = on_joined},
    [HM_MSG_trusted_query] = {.message = hm_trust_sync_on_request},
    [HM_MSG_trusted_nodes] = {.message = hm_trust_sync_on_list},
    [HM_MSG_root_key_request] = {.message = hm_root_key_transfer_on_request},
    [HM_MSG_root_key_reply] = {.message = hm_root_key_transfer_on_reply},
    [HM_MSG_key_command] = {.request = hm_key_commands_on_command},
    [HM_MSG_names_command] = {.request = hm_name_list_requests_on_allow},
    [HM_MSG_name_lists_query] = {.request = hm_name_list_requests_on_query},
    [HM_MSG_name_lists_reply] = {.message = hm_outgoing_on_reply},
    [HM_MSG_generation] = {.message = hm_generation_change_on_generation},
    [HM_MSG_refusal] = {.message = on_refusal},
    [HM_MSG_conflicting_cluster] = {.message = hm_split_brain_on_conflict},
    [HM_MSG_cluster_yield] = {.message = hm_split_brain_on_yield},
    [HM_MSG_candidacy] = {.message = hm_cluster_bootstrap_on_message},
    [HM_MSG_submitted] = {.message = hm_outgoing_on_submitted},
    [HM_MSG_records_page] = {.message = hm_initial_sync_on_page},
    [HM_MSG_version_reply] = {.message = hm_propagation_report_on_version},
    [HM_MSG_answer] = {.message = hm_outgoing_on_reply},
    [HM_MSG_status_reply] = {.message = hm_outgoing_on_reply},
    [HM_MSG_members_reply] = {.message = hm_outgoing_on_reply},
    [HM_MSG_instances_reply] = {.message = hm_outgoing_on_reply},
    [HM_MSG_instances_page] = {.message = hm_outgoing_on_reply},
    [HM_MSG_service_summaries] = {.message = hm_outgoing_on_reply},
    [HM_MSG_events_reply] = {.message = hm_outgoing_on_reply},
    [HM_MSG_control_reply] = {.message = hm_outgoing_on_reply},
    [HM_MSG_join] = {.request = hm_join_requests_on_join},
    [HM_MSG_submit] = {.request = hm_proposals_on_submit},
    [HM_MSG_records_pull] = {.request = hm_initial_sync_on_pull},
    [HM_MSG_version_query] = {.request = hm_propagation_report_on_query},
    [HM_MSG_announcement_query] = {.request = hm_propagation_report_on_query},
    [HM_MSG_status_query] = {.request = hm_query_on_status_query},
    [HM_MSG_settings_query] = {.request = hm_node_on_settings_query},
    [HM_MSG_instances_page_query] = {.request = hm_instance_listing_on_query},
    [HM_MSG_own_instances_query] = {.request = hm_instance_listing_on_query},
    [HM_MSG_outages_query] = {.request = hm_instance_listing_on_query},
    [HM_MSG_service_summaries_query] = {.request = hm_instance_listing_on_query},
    [HM_MSG_metrics_query] = {.request = hm_metrics_on_query},
    [HM_MSG_members_query] = {.request = hm_member_listing_on_query},
    [HM_MSG_events_query] = {.request = hm_query_on_events_query},
    [HM_MSG_keepalive] = {.request = hm_lite_hosts_on_keepalive},
    [HM_MSG_announce] = {.role = "host"},
    [HM_MSG_withdraw] = {.role = "host"},
    [HM_MSG_drain] = {.role = "host"},
    [HM_MSG_change_instance] = {.role = "host"},
    [HM_MSG_host_extension_request] = {.role = "host"},
    [HM_MSG_checks_query] = {.request = hm_check_status_on_query},
    [HM_MSG_checks_reply] = {.message = hm_outgoing_on_reply},
    [HM_MSG_paths] = {.request = hm_connectivity_on_paths},
    [HM_MSG_path_datagram] = {.message = hm_connectivity_on_path},
    [HM_MSG_path_stream] = {.message = hm_connectivity_on_path},
    [HM_MSG_takeover] = {.request = hm_local_services_on_takeover},
    [HM_MSG_emit] = {.request = hm_user_events_on_emit},
    [HM_MSG_token_change] = {.request = hm_join_tokens_on_change},
    [HM_MSG_restricted_token_change] = {.request = hm_name_list_requests_on_token},
    [HM_MSG_tokens_query] = {.request = hm_join_tokens_on_query},
    [HM_MSG_tokens_reply] = {.message = hm_outgoing_on_reply},
    [HM_MSG_leave] = {.request = hm_query_on_leave},
    [HM_MSG_recover] = {.request = hm_recovery_on_recover},
    [HM_MSG_bootstrap_command] = {.request = hm_cluster_bootstrap_on_command},
    [HM_MSG_rejoin] = {.request = hm_recovery_on_rejoin},
    [HM_MSG_backup_query] = {.request = hm_backup_on_query},
    [HM_MSG_backup_piece] = {.message = hm_outgoing_on_reply},
    [HM_MSG_index_query] = {.message = hm_backup_on_index_query},
    [HM_MSG_index_reply] = {.message = hm_backup_on_index_reply},
    [HM_MSG_log_listed] = {.message = hm_outgoing_on_reply},
    [HM_MSG_log_page] = {.message = hm_outgoing_on_reply},
    [HM_MSG_log_members_reply] = {.message = hm_outgoing_on_reply},
    [HM_MSG_log_create] = {.request = hm_log_admin_on_create},
    [HM_MSG_log_delete] = {.request = hm_log_admin_on_delete},
    [HM_MSG_log_list] = {.request = hm_log_calls_on_call},
    [HM_MSG_log_write] = {.request = hm_log_calls_on_call},
    [HM_MSG_log_read] = {.request = hm_log_calls_on_call},
    [HM_MSG_log_query] = {.request = hm_log_calls_on_call},
    [HM_MSG_log_members] = {.request = hm_log_calls_on_call},
    [HM_MSG_log_change] = {.request = hm_log_calls_on_call},
    [HM_MSG_control_query] = {.request = hm_control_status_on_query},
};

const struct hm_call_hooks hm_node_call_hooks[HM_CALL_KIND_COUNT] = {
    [HM_CALL_HOST] = {.submitted = hm_modules_config_submitted},
    [HM_CALL_START] = {.submitted = hm_event_log_start_submitted},
    [HM_CALL_LEAVE] = {.submitted = hm_commands_leave_submitted,
                       .expired = hm_commands_leave_expired},
    [HM_CALL_WRITE] = {.submitted = hm_modules_written,
                       .answered = hm_modules_write_denied,
                       .expired = hm_modules_write_expired},
    [HM_CALL_COMMAND] = {.submitted = hm_outgoing_command_submitted,
                         .expired = hm_outgoing_command_expired},
    [HM_CALL_TOKEN] = {.submitted = hm_join_tokens_submitted,
                       .expired = hm_outgoing_command_expired},
    [HM_CALL_ENROLL] = {.submitted = hm_join_tokens_enrolled,
                        .expired = hm_join_tokens_enroll_expired},
    [HM_CALL_KEEP] = {.submitted = hm_lite_hosts_submitted},
    [HM_CALL_LOG_TIME] = {.answered = hm_log_calls_time_answered},
    [HM_CALL_FORWARD] = {.answered = hm_outgoing_forward_answered,
                         .expired = hm_outgoing_forward_expired},
    [HM_CALL_CHECKS] = {.send = hm_check_status_send_query,
                        .answered = hm_outgoing_forward_answered,
                        .expired = hm_outgoing_forward_expired},
    [HM_CALL_MEMBERS] = {.answered = hm_propagation_report_members,
                         .expired = hm_propagation_report_no_destination},
    [HM_CALL_VERSION] = {.send = hm_propagation_report_request},
    [HM_CALL_LOGS] = {.submitted = hm_log_admin_submitted},
    [HM_CALL_ADMIN] = {.send = hm_log_admin_resend, .expired = hm_log_admin_expired},
    [HM_CALL_LOG] = {.send = hm_log_calls_send,
                     .answered = hm_log_calls_answered,
                     .expired = hm_log_calls_expired},
    [HM_CALL_BACKUP] = {.send = hm_backup_send_call,
                        .answered = hm_backup_call_answered,
                        .expired = hm_backup_call_expired},
    [HM_CALL_CONTROL] = {.answered = hm_voter_demotion_answered},
    [HM_CALL_PATHS] = {.send = hm_connectivity_try, .expired = hm_connectivity_report},
    [HM_CALL_ROLE] = {.answered = hm_role_messages_answered, .expired = hm_role_messages_expired},
};

static const struct row *find_row(enum hm_message_kind kind)
{
    static const struct row none;
    return (size_t)kind < HM_COUNT(rows) ? &rows[kind] : &none;
}

/* ---- requests ---- */

/* Returns the destination for a request that no local role handles: a node with the required
 * role, or the node that a role request specifies. */
static struct hm_recipient recipient_of(const struct hm_message *message)
{
    struct hm_role_call role_call;
    const char *role = find_row(message->kind)->role;
    if (!hm_role_request_unwrap(message, &role_call)) {
        return (struct hm_recipient){.role = hm_name_of(role ? role : "")};
    }

    return (struct hm_recipient){.role = role_call.role,
                                 .node = role_call.node,
                                 .wait_ms = role_call.timeout_ms,
                                 .by_control = hm_role_request_is_secret(&role_call)};
}

static bool is_known(const struct hm_node *node, const struct hm_recipient *recipient)
{
    const struct hm_members *members = &node->view->members;
    return hm_id_is_none(&recipient->node)
               ? hm_members_count_role(members, recipient->role.text) > 0
               : hm_members_find(members, &recipient->node) != NULL;
}

/* Returns true if forwarding is pointless because this node is the destination. In that case the
 * role's module has no handler for requests. */
static bool is_local_destination(const struct hm_node *node, const struct hm_request *request,
                                 const struct hm_recipient *recipient)
{
    struct hm_role_call role_call;
    bool is_ours = hm_id_is_none(&request->from) || hm_id_equal(&request->from, &node->id);
    if (!hm_role_request_unwrap(request->message, &role_call) ||
        !hm_role_messages_has_role(node, &recipient->role)) {
        return false;
    }
    if (hm_id_equal(&recipient->node, &node->id)) {
        return true;
    }
    return hm_id_is_none(&recipient->node) &&
           (!is_ours || hm_members_count_role(&node->view->members, recipient->role.text) <= 1);
}

/* Returns the status for an unhandled request. A role request that did not reach its role gets
 * HM_UNREACHABLE, because statuses such as HM_NOT_FOUND have role-specific meanings. */
static enum hm_status refusal_of(const struct hm_request *request, enum hm_status status)
{
    struct hm_role_call role_call;
    bool is_for_role = hm_role_request_unwrap(request->message, &role_call) && role_call.role.size;
    return is_for_role ? HM_UNREACHABLE : status;
}

static bool misses_role(const struct hm_node *node, const char *role)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_departure *departures;
    const size_t count = hm_departures_list(&node->view->records, &arena, &departures);
    return HM_FIND(departures, count, one,
                   hm_departure_is_missing(one) && hm_departure_has_role(one, role));
}

/* Refuses a request for a role that no member has. The status is not HM_NOT_FOUND, because the
 * requested object may exist. */
static void refuse_absent_role(struct hm_node *node, const struct hm_request *request,
                               const struct hm_name *role)
{
    HM_LOCAL(hm_buf, advice);
    if (!hm_name_is(role, HM_NGINX_ROLE)) {
        hm_buf_printf(&advice, "add the role to a machine with `sudo hivemind role add %s`",
                      role->text);
    } else if (misses_role(node, HM_NGINX_ROLE)) {
        hm_buf_append_text(&advice, "start nginx");
    } else {
        hm_buf_append_text(&advice, "start nginx. If the cluster never had nginx, install it with "
                                    "its Hivemind module (see `hivemind help install`), then run "
                                    "`sudo hivemind init`");
    }
    hm_incoming_answer_status(node, request->token, HM_UNREACHABLE,
                              "no member has the %s role, which this command requires: %s",
                              role->text, hm_buf_text(&advice));
}

/* Forwards a request that no local role handles to a node with the role. If no such node is
 * known here, the request goes to a control node, which knows all members. A request is
 * therefore forwarded at most twice. */
static void forward_to_role(struct hm_node *node, const struct hm_request *request)
{
    struct hm_recipient recipient = recipient_of(request->message);
    bool knows_all = node->control.raft != NULL;
    bool is_ours = hm_id_is_none(&request->from) || hm_id_equal(&request->from, &node->id);
    bool is_forwarded = recipient.role.size &&
                        hm_policy_of(request->message->kind)->senders & HM_FROM_MEMBERS &&
                        !hm_id_equal(&recipient.node, &node->id);
    if (is_local_destination(node, request, &recipient)) {
        hm_incoming_answer_status(
            node, request->token, HM_NOT_FOUND,
            "role %s on node %s does not accept messages: its module has no .role_request handler",
            recipient.role.text, node->config.name.text);
    } else if (is_forwarded && (knows_all ? is_known(node, &recipient) : is_ours)) {
        recipient.is_direct = knows_all;
        recipient.requester = is_ours ? (struct hm_id){{0}} : request->from;
        hm_outgoing_forward_to_recipient(node, request->token, &recipient, request->message);
    } else if (is_forwarded && knows_all && !hm_id_is_none(&recipient.node)) {
        hm_incoming_answer_status(node, request->token, refusal_of(request, HM_NOT_FOUND),
                                  "the target node of the request for role %s is not a member",
                                  recipient.role.text);
    } else if (is_forwarded && knows_all) {
        refuse_absent_role(node, request, &recipient.role);
    } else {
        hm_incoming_answer_status(
            node, request->token, refusal_of(request, HM_NOT_FOUND),
            "node %s has no role that handles this command: run it on a node with the %s role",
            node->config.name.text, recipient.role.size ? recipient.role.text : "host");
    }
}

/* Rejects a command that the policy denies to this local client. Messages from other nodes were
 * checked before the request was opened. */
static bool refuses_local_client(struct hm_node *node, const struct hm_request *request)
{
    const struct hm_policy *policy = hm_policy_of(request->message->kind);
    if (hm_policy_allows(policy, request->sender->class)) {
        return false;
    }
    node->denied++;
    if (hm_policy_allows(policy, HM_SENDER_LOCAL_OWNER)) {
        hm_incoming_answer_status(node, request->token, HM_DENIED,
                                  "permission denied: only root or the daemon's user can run this "
                                  "command, because it grants the same access as the cluster key");
    } else {
        hm_incoming_answer_status(node, request->token, HM_DENIED, "message %s is not a command",
                                  hm_message_name(request->message->kind));
    }
    return true;
}

static void handle_request(struct hm_node *node, const struct hm_request *request)
{
    const struct hm_policy *policy = hm_policy_of(request->message->kind);
    if (node->phase == HM_PHASE_FENCED && !policy->when_fenced) {
        node->denied++;
        hm_incoming_answer_status(node, request->token, refusal_of(request, HM_STALE),
                                  "node %s: %s", node->config.name.text,
                                  hm_generation_fence_text());
        return;
    }
    if (node->is_rolled_back && hm_id_is_none(&request->from) && !policy->when_fenced) {
        hm_incoming_answer_status(
            node, request->token, HM_NOT_READY,
            "node %s is rejoining the cluster, because its data directory was rolled back",
            node->config.name.text);
        return;
    }
    if (refuses_local_client(node, request)) {
        return;
    }
    if (policy->conditions & HM_IF_COMMAND &&
        !hm_incoming_may_command(node, request->token, &request->from, "control")) {
        node->denied++;
        return;
    }
    enum hm_status status =
        hm_permissions_role_request(node, request->sender, &request->from, request->message);
    if (status == HM_OK) {
        status = hm_modules_run_chain(node, request);
    }
    if (status == HM_OK) {
        request_handler *handler = find_row(request->message->kind)->request;
        if (handler) {
            handler(node, request);
            return;
        }
        status = hm_modules_offer_request(node, request);
    }
    if (status == HM_NOT_FOUND) {
        forward_to_role(node, request);
    } else if (status != HM_OK && request->message->kind == HM_MSG_join) {
        hm_join_reply_send(node, &request->message->join, status,
                           "a middleware on the contacted node rejects joins: check `middlewares` "
                           "in that node's configuration");
    } else if (status != HM_OK) {
        hm_incoming_answer_status(node, request->token, status, "%s: %s",
                                  hm_message_name(request->message->kind), hm_status_text(status));
    }
}

static void open_and_request(struct hm_node *node, const struct hm_sender *sender,
                             struct hm_origin *origin, const struct hm_message *message)
{
    struct hm_message copy = *message;
    uint64_t *call = hm_incoming_call_of(&copy);
    if (!call) {
        node->dropped++;
        return;
    }
    origin->call = *call;
    origin->requested = message->kind;
    if (message->kind == HM_MSG_role_call && !origin->local && message->role_call.timeout_ms) {
        origin->awaited_until = node->now + message->role_call.timeout_ms;
    }
    struct hm_request request = {
        .message = message, .owner = origin->owner || origin->wraps_response, .sender = sender};
    request.from = origin->local || origin->wraps_response ? (struct hm_id){{0}}
                   : hm_id_is_none(&origin->requester)     ? origin->peer.id
                                                           : origin->requester;
    request.token = hm_incoming_open(node, sender, origin);
    if (request.token && hm_incoming_charge_body(node, &request)) {
        handle_request(node, &request);
    }
}

/* Handles a command that a module sends to its own node. */
static void request_command(struct hm_node *node, const struct hm_peer *from,
                            const struct hm_role_call *role_call)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_message command;
    struct hm_reader in = hm_reader_of(role_call->body);
    struct hm_origin origin = {.peer = *from, .wraps_response = true};
    if (hm_message_decode(&in, &arena, &command) == HM_OK && hm_reader_left(&in) == 0 &&
        hm_message_class(command.kind) == HM_CLASS_CONTROL && hm_incoming_call_of(&command)) {
        *hm_incoming_call_of(&command) = role_call->call;
        open_and_request(node, &(struct hm_sender){.class = HM_SENDER_LOCAL_USER}, &origin,
                         &command);
    } else {
        node->dropped++; /* the module's call will time out */
    }
}

/* ---- messages ---- */

/* Notifies a non-member why its message was denied, if the sender can act on the reason. */
static void refuse_nonmember(struct hm_node *node, const struct hm_sender *sender,
                             const struct hm_message *message)
{
    enum hm_message_kind kind = message->kind;
    if (hm_inbound_refuses_nonmembers(node)) {
        /* A consumer might not probe any control node, but it does verify its events with one
         * (feed_checks.c). */
        if ((kind == HM_MSG_ping || kind == HM_MSG_feed_pull) && node->phase == HM_PHASE_MEMBER) {
            hm_generation_refuse_peer(node, &sender->peer, HM_REMOVED, "not a member; join again");
        }
    } else if (hm_message_class(kind) == HM_CLASS_CONTROL && !find_row(kind)->message) {
        struct hm_message copy = *message;
        hm_io_queue_send(
            node, &sender->peer,
            &HM_MSG(answer, .call = *hm_incoming_call_of(&copy), .status = HM_BUSY,
                    .reason = hm_bytes_of_text("the node has just started: try again")));
    }
}

static void count_denial(struct hm_node *node)
{
    node->denied++;
    node->dropped++;
}

/* Applies the policy to a message from a node, and responds to a denial where that is useful. */
static bool admit_message(struct hm_node *node, const struct hm_sender *sender,
                          const struct hm_message *message)
{
    const struct hm_policy *policy = hm_policy_of(message->kind);
    /* The commands of this node's modules get their refusal from handle_request(). */
    bool is_own_command =
        sender->class == HM_SENDER_SELF && hm_message_class(message->kind) == HM_CLASS_CONTROL;
    if (node->phase == HM_PHASE_FENCED && !policy->when_fenced && !is_own_command) {
        node->denied++;
        hm_generation_refuse_peer(node, &sender->peer, HM_STALE, hm_generation_fence_text());
        return false;
    }
    switch (hm_inbound_check_sender(node, sender, message)) {
    case HM_INBOUND_NOT_MEMBER:
        node->denied++;
        refuse_nonmember(node, sender, message);
        return false;
    case HM_INBOUND_DENIED:
        count_denial(node);
        if (message->kind == HM_MSG_records_pull) {
            hm_initial_sync_deny(node, &sender->peer, message->records_pull.call);
        }
        return false;
    case HM_INBOUND_ALLOWED:
        break;
    }
    if (policy->conditions & HM_IF_VOTER &&
        !hm_event_log_accepts_sender(node, &sender->peer.id, message)) {
        count_denial(node);
        if (node->control
                .logs) { /* the sender may have been promoted while this node was offline */
            hm_trust_request_list(node, &sender->peer);
        }
        return false;
    }
    return true;
}

/* Returns true if the requester's roles in this node's member list could be forged. */
static bool has_unverified_roles(const struct hm_node *node, const struct hm_sender *sender)
{
    bool is_control = hm_trust_is_control(node, &sender->key) && hm_id_is_none(&sender->requester);
    return sender->class != HM_SENDER_SELF &&
           !(hm_sender_is_signed(sender) && (hm_initial_sync_is_proved(node) || is_control));
}

static void dispatch_message(struct hm_node *node, const struct hm_sender *sender,
                             const struct hm_message *message)
{
    const struct row *row = find_row(message->kind);
    if (!admit_message(node, sender, message)) {
        return;
    }
    if (row->message) {
        row->message(node, sender, message);
    } else if (sender->class == HM_SENDER_SELF && message->kind == HM_MSG_role_call &&
               message->role_call.role.size == 0) {
        request_command(node, &sender->peer, &message->role_call);
    } else {
        struct hm_origin origin = {.peer = sender->peer,
                                   .requester = sender->requester,
                                   .is_unverified = has_unverified_roles(node, sender)};
        open_and_request(node, sender, &origin, message);
    }
}

static bool admit_other_cluster(const struct hm_node *node, const struct hm_message *message)
{
    const struct hm_policy *policy = hm_policy_of(message->kind);
    return hm_policy_allows(policy, HM_SENDER_OTHER_CLUSTER) &&
           (!(policy->conditions & HM_IF_REQUEST_TABLE) ||
            (message->kind == HM_MSG_role_call &&
             hm_role_messages_accepts_other_cluster(node, &message->role_call)));
}

/* Handles a command from a local client or from another cluster. A command is a message of class
 * CONTROL; any other input is dropped. */
static void handle_command(struct hm_node *node, hm_ms now, uint64_t connection,
                           enum hm_sender_class class, struct hm_bytes bytes)
{
    node->now = now;
    struct hm_reader in = hm_reader_of(bytes);
    struct hm_message message;
    if (hm_message_decode(&in, &node->arena, &message) != HM_OK || hm_reader_left(&in)) {
        node->dropped++;
    } else if (hm_message_class(message.kind) != HM_CLASS_CONTROL ||
               (class == HM_SENDER_OTHER_CLUSTER && !admit_other_cluster(node, &message))) {
        count_denial(node);
    } else {
        struct hm_origin origin = {
            .local = true, .owner = class == HM_SENDER_LOCAL_OWNER, .connection = connection};
        open_and_request(node, &(struct hm_sender){.class = class}, &origin, &message);
    }
    hm_arena_clear(&node->arena);
    node->has_input = true;
}

void hm_node_control(struct hm_node *node, hm_ms now, uint64_t connection, struct hm_bytes message)
{
    handle_command(node, now, connection, HM_SENDER_LOCAL_USER, message);
}

void hm_node_control_owner(struct hm_node *node, hm_ms now, uint64_t connection,
                           struct hm_bytes message)
{
    handle_command(node, now, connection, HM_SENDER_LOCAL_OWNER, message);
}

void hm_node_cluster_request(struct hm_node *node, hm_ms now, uint64_t connection,
                             struct hm_bytes message)
{
    handle_command(node, now, connection | HM_NODE_OTHER_CLUSTER, HM_SENDER_OTHER_CLUSTER, message);
}

void hm_node_cluster_reply(struct hm_node *node, hm_ms now, uint64_t number, enum hm_status status,
                           struct hm_bytes message)
{
    struct hm_message answer;
    node->now = now;
    if (status != HM_OK || hm_message_decode_first(message, &node->arena, &answer) != HM_OK ||
        answer.kind != HM_MSG_answer) {
        if (status == HM_OK) {
            status = HM_BAD_BYTES;
        }
        answer = HM_MSG(answer, .status = (uint16_t)status,
                        .reason = hm_bytes_of_text(hm_status_text(status)));
    }
    answer.answer.call = number;
    hm_outgoing_on_reply(node, &(struct hm_sender){.class = HM_SENDER_OTHER_CLUSTER}, &answer);
    hm_arena_clear(&node->arena);
    node->has_input = true;
}

void hm_node_control_closed(struct hm_node *node, hm_ms now, uint64_t connection)
{
    node->now = now;
    hm_incoming_forget_requester(node, connection);
    hm_backup_reader_gone(node, connection);
}

void hm_dispatch_local_messages(struct hm_node *node)
{
    struct hm_sender self = {HM_SENDER_SELF, {node->id, node->config.addr}};
    while (node->local_messages.size) {
        struct hm_buf mail = node->local_messages;
        node->local_messages = (struct hm_buf){0};
        struct hm_reader in = hm_reader_of(hm_buf_view(&mail));
        while (hm_reader_left(&in)) {
            HM_LOCAL(hm_arena, arena);
            struct hm_message message;
            enum hm_status status =
                hm_message_decode_first(hm_get_bytes(&in, hm_get_u32(&in)), &arena, &message);
            HM_ASSERT(status == HM_OK);
            dispatch_message(node, &self, &message);
        }
        hm_buf_fini(&mail);
    }
}

void hm_module_visit_host_services(struct hm_module_ctx *ctx,
                                   void (*visit)(void *context, const struct hm_service *service),
                                   void *context)
{
    const struct hm_service *service;
    hm_dispatch_local_messages(ctx->node);
    for (size_t i = 0; (service = hm_local_services_at(ctx->node, i)); i++) {
        visit(context, service);
    }
}

/* Handles probes and acks from another generation of this cluster. Otherwise a node that has not
 * learned of a recovery would be declared failed. This node reports its generation to the
 * sender, and the node in the older generation then requests to join the newer generation. */
static void handle_other_generation(struct hm_node *node, const struct hm_sender *sender,
                                    const struct hm_message *message)
{
    struct hm_message sanitized = *message;
    bool known = hm_members_find(&node->view->members, &sender->peer.id) != NULL;
    if (node->phase < HM_PHASE_JOINING || node->phase >= HM_PHASE_FENCED) {
        return;
    }
    /* Feed positions refer to the sender's generation, and are meaningless here. */
    if (message->kind == HM_MSG_ping) {
        sanitized.ping.members = sanitized.ping.state = (struct hm_feed_position){0};
    } else if (message->kind == HM_MSG_ack) {
        sanitized.ack.members = sanitized.ack.state = (struct hm_feed_position){0};
    }
    if (known || !node->is_control || node->view->cluster == 0) {
        hm_membership_on_swim(node, sender, &sanitized);
    }
    hm_liveness_sweep_is_alive(node, &sender->peer.id);
    if (message->kind == HM_MSG_ping || message->kind == HM_MSG_ack) {
        hm_generation_notify(node, &sender->peer);
    }
}

/* Reads the attachment that follows a message into `attachment`, and records it in `sender`. The
 * attachment is the requester of a role_call that a control node forwards, or the endorsement of a
 * joining node or a lite client. Returns false if the sender forwards a request but this node
 * cannot verify the sender's control role. */
static bool read_attachment(struct hm_node *node, struct hm_sender *sender,
                            const struct hm_message *message, struct hm_reader *in,
                            struct hm_message *attachment)
{
    struct hm_reader next = *in;
    bool signs = message->kind == HM_MSG_join || message->kind == HM_MSG_keepalive;
    sender->requester = (struct hm_id){{0}};
    sender->endorsement = NULL;
    bool may_have_attachment =
        hm_reader_left(in) > 0 && (signs || message->kind == HM_MSG_role_call);
    if (!may_have_attachment || hm_message_decode(&next, &node->arena, attachment) != HM_OK ||
        attachment->kind != (signs ? HM_MSG_signed_endorsement : HM_MSG_call_origin)) {
        return true;
    }
    *in = next;
    if (signs) {
        sender->endorsement = &attachment->signed_endorsement.endorsement;
    } else if (hm_permissions_is_control(node, &sender->peer.id)) {
        sender->requester = attachment->call_origin.requester;
    } else if (hm_peers_is_control(node, &sender->peer.id)) {
        return false;
    }
    return true;
}

/* The transport's metadata for a frame. */
struct frame {
    const struct hm_addr *source; /* NULL: unknown */
    bool is_stream;
    bool is_unbound;  /* sealed only with the cluster key, which authenticates no sender */
    struct hm_id key; /* the key that signed the stream; none: unsigned */
    uint64_t cluster; /* from the frame header */
};

/* Reads the envelope and classifies the sender. Returns false if the sender's id is not
 * acceptable. */
static bool read_sender(const struct hm_node *node, const struct frame *frame, struct hm_reader *in,
                        struct hm_sender *sender)
{
    *sender = (struct hm_sender){.key = frame->key};
    if (!hm_envelope_get(in, &sender->peer) ||
        (!hm_id_is_none(&frame->key) && !hm_id_matches_key(&sender->peer.id, &frame->key))) {
        return false;
    }
    if (frame->source) {
        if (!frame->is_stream && hm_addr_is_none(&sender->peer.addr)) {
            sender->peer.addr = *frame->source;
        }
        sender->source = *frame->source;
        sender->source.port = 0;
    }
    /* Anyone with the cluster key can seal or replay an unbound frame under any id. The keepalive
     * of a lite client has a challenge, and is signed by the key from which its id is derived. */
    if (frame->is_unbound) {
        sender->class = HM_SENDER_LITE;
        return hm_lite_id_has_key(&sender->peer.id);
    }
    sender->class = hm_inbound_classify(node, &sender->peer.id, &sender->key);
    return true;
}

/* The refusal contains this node's generation, so a node in an older generation learns of the
 * recovery. */
static void refuse_other_cluster(struct hm_node *node, const struct hm_sender *sender,
                                 const struct hm_message *message)
{
    bool joins = message->kind == HM_MSG_join && message->join.cluster != node->cluster;
    hm_generation_refuse_peer(node, &sender->peer, HM_WRONG_CLUSTER,
                              joins ? "the node's data directory belongs to another cluster; "
                                      "to join this cluster, use an empty data directory"
                                    : "this is another cluster, or the cluster has been "
                                      "recovered since the last contact");
}

/* Checks and dispatches one message. Returns false if the rest of the frame must be dropped. */
static bool receive_message(struct hm_node *node, const struct frame *frame,
                            const struct hm_sender *sender, const struct hm_message *message)
{
    /* A frame with this node's own id is an echo, or comes from a clone of this machine. */
    if (hm_id_equal(&sender->peer.id, &node->id) && message->kind != HM_MSG_moved_query &&
        message->kind != HM_MSG_moved_reply) {
        count_denial(node);
        return false;
    }
    /* A request to the log is valid only inside a submit. */
    if (hm_message_class(message->kind) == HM_CLASS_REQUEST ||
        !hm_inbound_accepts_frame(node, sender, frame->is_stream, message->kind)) {
        count_denial(node);
        return true;
    }
    switch (hm_inbound_check_scope(node, frame->cluster, message)) {
    case HM_INBOUND_IN_SCOPE:
        dispatch_message(node, sender, message);
        break;
    case HM_INBOUND_LIVENESS_ONLY:
        handle_other_generation(node, sender, message);
        break;
    case HM_INBOUND_OUT_OF_SCOPE:
        node->denied++;
        if (frame->is_stream && frame->cluster && node->cluster) {
            refuse_other_cluster(node, sender, message);
            return false;
        }
        break;
    }
    return true;
}

static void receive_frame(struct hm_node *node, hm_ms now, const struct frame *frame,
                          struct hm_bytes payload)
{
    struct hm_reader in = hm_reader_of(payload);
    struct hm_sender sender;
    node->now = now;
    if (!read_sender(node, frame, &in, &sender)) {
        count_denial(node);
        return;
    }
    if (!frame->is_unbound && frame->cluster && frame->cluster == hm_generation_mark(node)) {
        hm_liveness_sweep_answered(node, &sender.peer.id);
        hm_member_removal_note_contact(node, &sender.peer.id);
    }
    for (uint32_t count = 0; hm_reader_left(&in); count++) {
        struct hm_message message;
        struct hm_message attachment;
        hm_arena_clear(&node->arena); /* a decoded list needs far more memory than its encoding */
        if (count == FRAME_MESSAGES_MAX ||
            hm_message_decode(&in, &node->arena, &message) != HM_OK ||
            !read_attachment(node, &sender, &message, &in, &attachment)) {
            node->dropped++;
            break;
        }
        if (!receive_message(node, frame, &sender, &message)) {
            break;
        }
    }
    hm_arena_clear(&node->arena);
    node->has_input = true;
}

void hm_node_receive(struct hm_node *node, hm_ms now, const struct hm_addr *from, bool stream,
                     uint64_t cluster, struct hm_bytes payload)
{
    struct frame frame = {.source = from, .is_stream = stream, .cluster = cluster};
    receive_frame(node, now, &frame, payload);
}

void hm_node_receive_signed(struct hm_node *node, hm_ms now, const struct hm_addr *from,
                            const struct hm_id *key_id, uint64_t cluster, struct hm_bytes payload)
{
    struct frame frame = {.source = from, .is_stream = true, .key = *key_id, .cluster = cluster};
    receive_frame(node, now, &frame, payload);
}

void hm_node_receive_unbound(struct hm_node *node, hm_ms now, const struct hm_addr *from,
                             uint64_t cluster, struct hm_bytes payload)
{
    struct frame frame = {.source = from, .is_unbound = true, .cluster = cluster};
    receive_frame(node, now, &frame, payload);
}
