/* Role requests. An incoming request goes to the module that provides the role, which responds
 * with the request's token. An outgoing request of a module is a call of this node. */
#include "core/node/role_messages.h"

#include "core/node/log_management/named_logs.h"
#include "core/node/notices.h"
#include "core/node/request_table.h"
#include "core/node/runtime/incoming_requests.h"
#include "core/node/runtime/outgoing_requests.h"
#include "core/node/runtime/trusted_nodes.h"
#include "core/wire/role_request.h"
#include "core/wire/secret_requests.h"

#include <hivemind/pending_requests.h>

#define WAIT_MS 5000u

_Static_assert(HM_ROLE_REQUEST_BYTES_MAX == HM_MODULE_REQUEST_BYTES_MAX, "one limit");

/* ---- incoming requests ---- */

bool hm_role_messages_has_role(const struct hm_node *node, const struct hm_name *role)
{
    return HM_FIND(node->config.roles, node->config.role_count, own, hm_name_equal(own, role)) !=
           NULL;
}

/* Returns the module that handles requests for a role of this node, or NULL. */
static struct hm_module_ctx *find_module(const struct hm_node *node, const struct hm_name *role)
{
    for (size_t i = 0; i < node->config.module_count && hm_role_messages_has_role(node, role);
         i++) {
        const struct hm_module *module = node->config.modules[i];
        for (const char *const *name = module->roles; module->role_request && name && *name;
             name++) {
            if (hm_name_is(role, *name)) {
                return &node->modules[i];
            }
        }
    }
    return NULL;
}

bool hm_role_messages_accepts_other_cluster(const struct hm_node *node,
                                            const struct hm_role_call *request)
{
    const struct hm_module_ctx *ctx = find_module(node, &request->role);
    const struct hm_request_type *type =
        ctx ? hm_request_table_find(ctx->module, request->number) : NULL;
    return type && type->senders & HM_SENT_BY_OTHER_CLUSTER && hm_id_is_none(&request->node);
}

/* Returns the HM_SENT_BY_* flag for the sender of a request, or 0 for an unknown source.
 * hm_permissions_role_request has already verified the source. */
static uint32_t classify_sender(const struct hm_role_call *request, bool is_federated)
{
    static const uint32_t flags[] = {[HM_SOURCE_CLIENT] = HM_SENT_BY_CLIENT,
                                     [HM_SOURCE_MODULE] = HM_SENT_BY_MODULE,
                                     [HM_SOURCE_PEER] = HM_SENT_BY_PEER};
    if (is_federated) {
        return HM_SENT_BY_OTHER_CLUSTER;
    }
    return request->source < HM_COUNT(flags) ? flags[request->source] : 0;
}

/* Applies the module's request table. Replies with an error if it returns false. */
static bool authorize_request(struct hm_module_ctx *ctx, const struct hm_role_request *request,
                              uint32_t sender)
{
    struct hm_node *node = ctx->node;
    const struct hm_request_type *type = hm_request_table_find(ctx->module, request->number);
    if (!type) {
        hm_incoming_answer_status(
            node, request->token, HM_WRONG_FEATURE,
            "role %s on node %s does not support request %u: the node runs a different release, or "
            "the module's .requests has no row for the request",
            request->role, node->config.name.text, request->number);
        return false;
    }
    if (!(type->senders & sender)) {
        node->denied++;
        hm_incoming_answer_status(
            node, request->token, HM_DENIED, "role %s does not accept request '%s' from %s",
            request->role, type->name, sender == HM_SENT_BY_CLIENT ? "a client" : "this node");
        return false;
    }
    return type->access == HM_ACCESS_ANY || hm_module_authorize_command(ctx, request);
}

enum hm_status hm_role_messages_offer(struct hm_node *node, const struct hm_request *request,
                                      const struct hm_role_call *parameters)
{
    struct hm_module_ctx *ctx = find_module(node, &parameters->role);
    bool is_for_us = hm_id_is_none(&parameters->node) || hm_id_equal(&parameters->node, &node->id);
    if (parameters->body.size > HM_ROLE_REQUEST_BYTES_MAX) {
        hm_incoming_answer_status(node, request->token, HM_TOO_LARGE,
                                  "a message for role %s has %zu bytes, but the limit is %u",
                                  parameters->role.text, parameters->body.size,
                                  HM_ROLE_REQUEST_BYTES_MAX);
        return HM_OK;
    }
    if (is_for_us && hm_role_messages_has_role(node, &parameters->role) &&
        hm_notices_answer_request(node, request, parameters)) {
        return HM_OK;
    }
    if (!ctx || !is_for_us) {
        return HM_NOT_FOUND;
    }
    const struct hm_origin *origin = hm_incoming_origin(node, request->token);
    bool federated = origin && origin->local && origin->connection & HM_NODE_OTHER_CLUSTER;
    if (federated && hm_node_is_refused(node)) {
        hm_incoming_answer_status(node, request->token, HM_NOT_READY,
                                  "this node is not a cluster member");
        return HM_OK;
    }
    const struct hm_role_request delivered = {.from = request->from,
                                              .is_privileged = origin && origin->owner,
                                              .is_federated = federated,
                                              .role = parameters->role.text,
                                              .number = parameters->number,
                                              .body = parameters->body,
                                              .token = request->token};
    if (authorize_request(ctx, &delivered, classify_sender(parameters, federated))) {
        ctx->module->role_request(ctx, &delivered);
    }
    return HM_OK;
}

void hm_module_reply(struct hm_module_ctx *ctx, uint64_t token, const struct hm_reply *reply)
{
    const struct hm_origin *origin = hm_incoming_origin(ctx->node, token);
    struct hm_answer answer = {.status = (uint16_t)reply->status,
                               .reason = reply->reason,
                               .index = reply->index,
                               .data = reply->body};
    if (!origin) {
        return;
    }
    answer = hm_role_answer_bounded(answer);
    answer.reason.size = hm_min(answer.reason.size, HM_WIRE_TEXT_BYTES_MAX);
    hm_incoming_answer(ctx->node, token,
                       &(struct hm_message){.kind = HM_MSG_answer, .answer = answer});
}

bool hm_module_reply_is_awaited(const struct hm_module_ctx *ctx, uint64_t token)
{
    const struct hm_node *node = ctx->node;
    const struct hm_origin *origin = hm_incoming_origin(node, token);
    if (!origin) {
        return false;
    }
    if (!origin->local && hm_id_equal(&origin->peer.id, &node->id)) {
        const struct hm_call *call = hm_calls_find(&node->calls, origin->call);
        return call && !call->is_abandoned;
    }
    return origin->awaited_until == 0 || node->now < origin->awaited_until;
}

bool hm_module_authorize_command(struct hm_module_ctx *ctx, const struct hm_role_request *request)
{
    return request->is_federated ||
           hm_incoming_may_command(ctx->node, request->token, &request->from, request->role);
}

bool hm_role_messages_authorize_control(struct hm_module_ctx *ctx,
                                        const struct hm_role_request *request)
{
    return hm_incoming_may_command(ctx->node, request->token, &request->from, NULL);
}

/* ---- outgoing requests ---- */

/* Returns the source that an outgoing request declares. */
static enum hm_request_source choose_source(const struct hm_module_ctx *ctx,
                                            const struct hm_role_call *request,
                                            const struct hm_addr *cluster)
{
    if (!hm_addr_is_none(cluster)) {
        return HM_SOURCE_CLIENT; /* the other cluster identifies the sender by the connection */
    }
    const struct hm_request_type *type = hm_request_table_find(ctx->module, request->number);
    bool is_own_role = find_module(ctx->node, &request->role) == ctx;
    return is_own_role && type && type->senders & HM_SENT_BY_PEER ? HM_SOURCE_PEER
                                                                  : HM_SOURCE_MODULE;
}

static enum hm_status send_request(struct hm_module_ctx *ctx, const struct hm_addr *cluster,
                                   const struct hm_outgoing_request *request, uint64_t *number)
{
    struct hm_node *node = ctx->node;
    struct hm_role_call wanted = {
        .node = request->node, .number = request->number, .body = request->body};
    uint32_t wait_ms = request->timeout_ms ? request->timeout_ms : WAIT_MS;
    if (request->body.size > HM_ROLE_REQUEST_BYTES_MAX ||
        !hm_name_set(&wanted.role, request->role, strlen(request->role))) {
        return HM_TOO_LARGE;
    }
    if (ctx->pending_request_count == HM_MODULE_REQUESTS_MAX) {
        return HM_FULL;
    }
    wanted.timeout_ms = hm_min(wait_ms, HM_MODULE_REQUEST_TIMEOUT_MS_MAX);
    wanted.source = (uint8_t)choose_source(ctx, &wanted, cluster);
    struct hm_message message = {.kind = HM_MSG_role_call, .role_call = wanted};
    struct hm_recipient recipient = {.role = wanted.role,
                                     .node = wanted.node,
                                     .wait_ms = wanted.timeout_ms,
                                     .cluster = *cluster};
    if (wanted.role.size == 0 ||
        (hm_id_is_none(&recipient.node) && find_module(node, &wanted.role))) {
        recipient.node = node->id;
    }
    recipient.by_control = hm_role_request_is_secret(&wanted);
    ctx->pending_request_count++;
    *number = hm_outgoing_query_recipient(node, HM_CALL_ROLE, (uint64_t)(ctx - node->modules),
                                          &recipient, &message);
    return HM_OK;
}

enum hm_status hm_module_request(struct hm_module_ctx *ctx,
                                 const struct hm_outgoing_request *request, uint64_t *number)
{
    return send_request(ctx, &(struct hm_addr){0}, request, number);
}

void hm_module_abandon_request(struct hm_module_ctx *ctx, uint64_t id)
{
    struct hm_call *call = hm_calls_find(&ctx->node->calls, id);
    if (call && call->kind == HM_CALL_ROLE) {
        call->is_abandoned = true;
    }
}

enum hm_status hm_module_request_cluster(struct hm_module_ctx *ctx, const struct hm_addr *to,
                                         const struct hm_outgoing_request *request,
                                         uint64_t *number)
{
    return hm_node_is_refused(ctx->node) ? HM_REMOVED : send_request(ctx, to, request, number);
}

enum hm_status hm_module_request_machine(struct hm_module_ctx *ctx, bool is_entry,
                                         struct hm_bytes request, uint32_t timeout_ms,
                                         uint64_t *number)
{
    struct hm_name log = hm_named_logs_name_of_role(ctx->module->name);
    struct hm_message message = HM_MSG(log_query, .name = log, .data = request);
    HM_LOCAL(hm_buf, body);
    if (is_entry) {
        message = HM_MSG(log_write, .name = log, .data = request);
    }
    hm_message_encode(&body, &message);
    return hm_module_request(ctx,
                             &(struct hm_outgoing_request){
                                 .role = "", .body = hm_buf_view(&body), .timeout_ms = timeout_ms},
                             number);
}

static void deliver_reply(struct hm_node *node, uint64_t module, uint64_t call,
                          const struct hm_reply *reply)
{
    struct hm_module_ctx *ctx = &node->modules[module];
    ctx->pending_request_count--;
    if (ctx->module->role_reply) {
        ctx->module->role_reply(ctx, call, reply);
    }
}

void hm_role_messages_answered(struct hm_node *node, struct hm_call *call,
                               const struct hm_message *message)
{
    if (message->kind != HM_MSG_answer) {
        return; /* invalid response: the call stays open until its deadline */
    }
    struct hm_answer answer = hm_call_recipient(call)->role.size
                                  ? hm_role_answer_bounded(message->answer)
                                  : message->answer;
    hm_calls_take(&node->calls, call);
    deliver_reply(node, call->user, call->id,
                  &(struct hm_reply){.status = (enum hm_status)answer.status,
                                     .reason = answer.reason,
                                     .index = answer.index,
                                     .body = answer.data});
    hm_call_free(call);
}

void hm_role_messages_expired(struct hm_node *node, const struct hm_call *call)
{
    const struct hm_recipient *recipient = hm_call_recipient(call);
    HM_LOCAL(hm_buf, reason);
    enum hm_status status = HM_TIMEOUT;
    if (call->message.size == 0) {
        status = hm_outgoing_explain_no_destination(node, &reason);
    } else {
        hm_buf_printf(&reason, "%s %s did not respond within %g s",
                      recipient->role.size ? "role" : "node",
                      recipient->role.size ? recipient->role.text : node->config.name.text,
                      recipient->wait_ms / 1e3);
    }
    deliver_reply(node, call->user, call->id,
                  &(struct hm_reply){.status = status, .reason = hm_buf_view(&reason)});
}

bool hm_module_post(struct hm_module_ctx *ctx,
                    void (*run)(struct hm_module_ctx *ctx, void *argument), void *argument)
{
    const struct hm_module_io *io = ctx->node->config.io;
    if (!io || !io->post) {
        return false;
    }
    io->post(io->context, ctx, run, argument);
    return true;
}
