/* The permissions that depend on the content of a request: a node may do what its roles need, and
 * only under its own identity. policy.def decides who may send each kind of message. */
#include "core/node/runtime/node_permissions.h"

#include "core/node/runtime/io_queue.h"
#include "core/node/runtime/peers.h"
#include "core/node/runtime/policy.h"
#include "core/node/runtime/trusted_nodes.h"
#include "core/state/authorization/authorization.h"
#include "core/state/membership/departures.h"
#include "core/state/view/scopes.h"
#include "core/wire/role_request.h"

#include <string.h>

/* ---- record writes ---- */

/* Applies the scope's declared ownership rule, if there is one. */
static bool is_owned(const struct hm_node *node, const struct hm_member *member,
                     const struct hm_change *change)
{
    const struct hm_scope_rules *rules =
        hm_scope_find_rules(node->config.control_sides, &change->scope);
    if (!rules || !rules->is_owned) {
        return true;
    }
    const struct hm_module_member writer = {member->id, member->name, member->addr,
                                            &member->roles->name, member->roles_count};
    return rules->is_owned(
        &writer,
        &(struct hm_module_change){change->scope, change->key, change->present, change->value},
        hm_module_find_record(&node->view->records, &change->scope, change->key));
}

static bool may_change(const struct hm_node *node, const struct hm_member *member,
                       const struct hm_change *change)
{
    struct hm_name role;
    if (!hm_scope_role(&change->scope, &role) || hm_member_has_role(member, "control")) {
        return true;
    }
    return hm_member_has_role(member, role.text) && is_owned(node, member, change);
}

static bool may_write(const struct hm_node *node, const struct hm_member *member,
                      const struct hm_request_write *write)
{
    return !HM_FIND(write->changes, write->changes_count, change,
                    !may_change(node, member, change));
}

bool hm_permissions_has_roles(const struct hm_request_write *write)
{
    return !HM_FIND(write->changes, write->changes_count, change,
                    !hm_scope_role(&change->scope, NULL));
}

/* ---- record reads ---- */

void hm_permissions_hide_values(const struct hm_node *node, const struct hm_id *from,
                                struct hm_event *event, struct hm_arena *arena)
{
    struct hm_message body;
    HM_LOCAL(hm_buf, redacted);
    if (hm_id_is_none(from) || hm_permissions_replicates_records(node, from) ||
        hm_message_decode_first(event->body, arena, &body) != HM_OK) {
        return;
    }
    bool is_one = body.kind == HM_MSG_record_changed;
    struct hm_change *changes = is_one ? &body.record_changed.change : body.records_changed.changes;
    uint32_t count =
        body.kind == HM_MSG_records_changed ? body.records_changed.changes_count : is_one;
    for (uint32_t i = 0; i < count; i++) {
        changes[i].value.size *= !hm_scope_role(&changes[i].scope, NULL);
    }
    if (count) {
        hm_message_encode(&redacted, &body);
        event->body = hm_arena_copy(arena, hm_buf_view(&redacted));
    }
}

/* ---- commands ---- */

#define NAMED_MAX 4u /* maximum number of nodes listed in a refusal */

/* Returns the roles that `auth: {commands: ..}` lists, or NULL. */
static const struct hm_conf_node *added_roles(const struct hm_node *node)
{
    const struct hm_module_ctx *found =
        HM_FIND(node->modules, node->config.module_count, ctx,
                strcmp(ctx->module->name, "auth") == 0 && ctx->section);
    return found ? hm_conf_first(found->section, "commands") : NULL;
}

static bool may_command(const struct hm_node *node, const struct hm_member *member,
                        const char *role)
{
    const struct hm_conf_node *added = added_roles(node);
    while (added && !hm_member_has_role(member, added->text)) {
        added = added->next;
    }
    return added || hm_member_has_role(member, "control") ||
           (role && (hm_member_has_role(member, role) || hm_member_has_role(member, HM_ROLE_DNS)));
}

bool hm_permissions_command(const struct hm_node *node, const struct hm_id *from, const char *role,
                            struct hm_buf *why)
{
    const struct hm_members *members = &node->view->members;
    const struct hm_member *requester = hm_members_find(members, from);
    size_t named = 0;
    if (hm_id_is_none(from) || hm_id_equal(from, &node->id) ||
        (requester && may_command(node, requester, role))) {
        return true;
    }
    hm_buf_append_text(why, "this command affects other nodes, so it requires a node with role ");
    if (role && strcmp(role, "control") != 0 && strcmp(role, HM_ROLE_DNS) != 0) {
        hm_buf_printf(why, "%s, ", role);
    }
    hm_buf_append_text(why, role ? "control or " HM_ROLE_DNS ": " : "control: ");
    for (size_t i = 0; i < members->count && named < NAMED_MAX; i++) {
        if (may_command(node, members->items[i], role)) {
            hm_buf_printf(why, "%s%s", named++ ? ", " : "run it on ", members->items[i]->name.text);
        }
    }
    hm_buf_append_text(why, "; to allow other roles, set `auth: {commands: [host]}`");
    return false;
}

/* ---- requests to the log ---- */

/* Returns true if the id belongs to a lite client. No node may join with such an id. */
static bool is_lite(const struct hm_node *node, const struct hm_id *id)
{
    struct hm_host_address host_address;
    struct hm_lite lite;
    return hm_view_host_address(node->view, id, &host_address) &&
           hm_view_lite(node->view, &host_address.name, &lite) && hm_id_equal(&lite.id, id);
}

enum hm_sender_class hm_permissions_class_of_member(const struct hm_node *node,
                                                    const struct hm_member *member)
{
    if (hm_permissions_is_control(node, &member->id)) {
        return HM_SENDER_CONTROL;
    }
    if (member->feeds & HM_MEMBER_CARRIES_STATE) {
        return HM_SENDER_READER;
    }
    return HM_SENDER_HOST;
}

/* Applies the request's policy row to the node that owns the session. Returns HM_BUSY if the
 * request requires a member and that node is not in the member list. The node may just have been
 * admitted, and will retry. */
static enum hm_status check_request(const struct hm_node *node, const struct hm_id *session,
                                    const struct hm_message *request)
{
    const struct hm_policy *policy = hm_policy_of(request->kind);
    const struct hm_member *member = hm_members_find(&node->view->members, session);
    bool is_control = hm_permissions_is_control(node, session);
    if (hm_message_class(request->kind) != HM_CLASS_REQUEST ||
        !hm_policy_is_subject(request, session)) {
        return HM_DENIED;
    }
    if (!member && hm_policy_allows(policy, HM_SENDER_READER) &&
        !hm_policy_allows(policy, HM_SENDER_UNKNOWN)) {
        return HM_BUSY;
    }
    enum hm_sender_class class = HM_SENDER_UNKNOWN;
    if (member) {
        class = hm_permissions_class_of_member(node, member);
    } else if (is_control) {
        class = HM_SENDER_CONTROL;
    }
    if (!hm_policy_allows(policy, class) || (policy->subject && is_lite(node, session))) {
        return HM_DENIED;
    }
    /* Other nodes change their address with a message `join`, so that the leader probes the new
     * address. */
    if (request->kind == HM_MSG_request_join && !is_control &&
        !(member && hm_addr_equal(&member->addr, &request->request_join.member.addr))) {
        return HM_DENIED;
    }
    if (request->kind == HM_MSG_request_write && hm_node_is_leader(node) &&
        !(member && may_write(node, member, &request->request_write))) {
        return HM_DENIED;
    }
    return HM_OK;
}

static enum hm_status deny_request(struct hm_node *node, const struct hm_id *from,
                                   enum hm_message_kind kind)
{
    node->denied++;
    hm_io_queue_log(node, HM_LOG_WARN, "request denied", "kind=%s from=%s", hm_message_name(kind),
                    HM_ID_TEXT(from));
    return HM_DENIED;
}

/* Only control nodes may forward requests of other nodes. */
enum hm_status hm_permissions_submit(struct hm_node *node, const struct hm_id *from,
                                     const struct hm_message *message)
{
    const struct hm_submit *submit = &message->submit;
    bool is_own = hm_policy_is_subject(message, from);
    if (node->view->cluster == 0) { /* the leader trusts the session in what this node forwards */
        return is_own || hm_permissions_is_control(node, from) ? HM_NOT_LEADER : HM_BUSY;
    }
    if (!is_own && !hm_peers_is_control(node, from)) {
        return deny_request(node, from, HM_MSG_submit);
    }
    HM_LOCAL(hm_arena, arena);
    struct hm_message request;
    struct hm_reader in = hm_reader_of(submit->request);
    enum hm_status status = hm_message_decode(&in, &arena, &request);
    /* The log ignores trailing bytes after a request, but they would hide the request from a
     * middleware. */
    if (status == HM_OK && hm_reader_left(&in)) {
        status = HM_DENIED;
    }
    if (status == HM_OK) {
        status = check_request(node, &submit->session, &request);
    }
    if (status == HM_DENIED) {
        (void)deny_request(node, &submit->session, request.kind);
    }
    return status;
}

/* Any member may forward the join of another node, because a joining node can contact any
 * member. */
enum hm_status hm_permissions_join(struct hm_node *node, const struct hm_id *from,
                                   const struct hm_message *message)
{
    const struct hm_join *join = &message->join;
    bool allowed = join->hops ? hm_members_find(&node->view->members, from) != NULL
                              : hm_policy_is_subject(message, from);
    return allowed && !is_lite(node, &join->member.id) ? HM_OK
                                                       : deny_request(node, from, HM_MSG_join);
}

/* A consumer that supplies the member list to another consumer could falsely claim to have the
 * same role. Therefore a request between peers is routed through a control node, which checks both
 * ends against its log. */
enum hm_status hm_permissions_role_request(struct hm_node *node, const struct hm_sender *sender,
                                           const struct hm_id *from,
                                           const struct hm_message *message)
{
    struct hm_role_call role_call;
    /* The control node that forwards a request may lag behind, for example because its disk is
     * full. */
    if (!hm_id_is_none(&sender->requester) && hm_id_equal(from, &sender->requester) &&
        !hm_permissions_find_member(node, from) && hm_authorization_is_revoked(node->view, from)) {
        return deny_request(node, from, message->kind);
    }
    if (!hm_role_request_unwrap(message, &role_call) || role_call.source == HM_SOURCE_CLIENT) {
        return HM_OK;
    }
    /* A client must not pose as a module: this node would forward the request under its own
     * identity. */
    if (hm_id_is_none(from)) {
        return deny_request(node, from, message->kind);
    }
    if (role_call.source != HM_SOURCE_PEER) {
        return HM_OK;
    }
    const struct hm_member *requester = hm_members_find(&node->view->members, from);
    const struct hm_member *requested = hm_members_find(&node->view->members, &role_call.node);
    bool may = node->is_control
                   ? requester && hm_member_has_role(requester, role_call.role.text) && requested &&
                         hm_member_has_role(requested, role_call.role.text)
                   : hm_trust_is_control(node, &sender->key);
    return may ? HM_OK : deny_request(node, from, message->kind);
}

/* ---- sender identity ---- */

bool hm_permissions_is_revoked_key(const struct hm_node *node, const struct hm_id *key,
                                   uint8_t *had)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_authorization authorization = {0};
    bool is_revoked = (node->is_control || !hm_trust_is_control(node, key)) &&
                      hm_authorization_of_key(node->view, key, &arena, &authorization) &&
                      authorization.revoked;
    *had = hm_authorization_roles_had(&authorization);
    return is_revoked;
}

const struct hm_member *hm_permissions_find_member(const struct hm_node *node,
                                                   const struct hm_id *id)
{
    uint8_t had;
    struct hm_id key = hm_key_id_in(id);
    const struct hm_member *member = hm_members_find(&node->view->members, id);
    bool follows_two_feeds = node->carries_state && !node->is_control;
    return member && follows_two_feeds && hm_permissions_is_revoked_key(node, &key, &had) ? NULL
                                                                                          : member;
}

/* ---- Raft, and other messages between nodes ---- */

/* Returns true if this id left the cluster as a control node (`hivemind leave`) at log time
 * `time_ms`. */
static bool has_left_as_control(const struct hm_node *node, const struct hm_id *id,
                                uint64_t time_ms)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_departure departure;
    return hm_departure_find(&node->view->records, id, &arena, &departure) &&
           departure.reason == HM_REMOVAL_LEFT && departure.time_ms == time_ms &&
           hm_departure_has_role(&departure, "control");
}

bool hm_permissions_keeps_vote(const struct hm_node *node, const struct hm_id *id,
                               const struct hm_authorization *authorization)
{
    return node->control.state && !authorization->revoked &&
           (hm_roles_have(authorization->roles, authorization->roles_count, "control") ||
            (authorization->had & HM_HAD_CONTROL &&
             has_left_as_control(node, id, authorization->away_ms)));
}

static bool is_true_voter(const struct hm_node *node, const struct hm_raft *raft,
                          const struct hm_id *id)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_authorization authorization;
    if (!hm_raft_voter(raft, id)) {
        return false;
    }
    struct hm_id key = hm_key_id_in(id);
    if (!hm_authorization_of_key(node->view, &key, &arena, &authorization) ||
        !(authorization.had & HM_HAD_CONTROL)) {
        return true;
    }
    return hm_permissions_keeps_vote(node, id, &authorization);
}

bool hm_permissions_is_control(const struct hm_node *node, const struct hm_id *id)
{
    /* A control node also consults its log, because the list may not have a new voter yet. */
    struct hm_id key = hm_key_id_in(id);
    return hm_trust_is_control(node, &key) || is_true_voter(node, node->control.raft, id);
}

bool hm_permissions_replicates_records(const struct hm_node *node, const struct hm_id *id)
{
    /* The check for a revocation comes last, because it is slow and most senders are hosts. */
    const struct hm_member *member = hm_members_find(&node->view->members, id);
    return (member && (member->feeds & HM_MEMBER_CARRIES_STATE) &&
            hm_permissions_find_member(node, id)) ||
           hm_permissions_is_control(node, id);
}

bool hm_permissions_reports_members(const struct hm_node *node, const struct hm_id *id)
{
    return (!node->carries_state && node->now >= node->distrusts_members_until) ||
           hm_permissions_replicates_records(node, id);
}

bool hm_permissions_raft(struct hm_node *node, const struct hm_id *from, const struct hm_raft *raft)
{
    return is_true_voter(node, raft, from) || hm_permissions_is_control(node, from);
}
