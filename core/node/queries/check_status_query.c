/* Queries a host for the reasons why its health checks fail, for `hivemind services NAME`. */
#include "core/node/queries/query_handlers.h"

#include "core/node/modules.h"
#include "core/node/runtime/incoming_requests.h"
#include "core/node/runtime/io_queue.h"
#include "core/node/runtime/outgoing_requests.h"

#define WAIT_MS 1000u

void hm_check_status_send_query(struct hm_node *node, struct hm_call *call)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_message query;
    const struct hm_member *host = NULL;
    if (hm_message_decode_only(hm_buf_view(&call->message), HM_MSG_checks_query, &arena, &query) ==
        HM_OK) {
        host = hm_members_find_name(&node->view->members, &query.checks_query.host);
    }
    if (host) {
        call->peer = (struct hm_peer){host->id, host->addr};
        hm_io_queue_send_bytes(node, &call->peer, hm_buf_view(&call->message));
    }
    hm_calls_try_at(&node->calls, call, HM_NEVER);
}

void hm_check_status_on_query(struct hm_node *node, const struct hm_request *request)
{
    const struct hm_name *name = &request->message->checks_query.host;
    const struct hm_member *host = hm_members_find_name(&node->view->members, name);
    if (hm_name_equal_nocase(name, &node->config.name)) {
        if (hm_modules_offer_request(node, request) != HM_OK) {
            hm_incoming_answer_status(node, request->token, HM_NOT_FOUND,
                                      "node %s runs no health checks", name->text);
        }
    } else if (!node->control.raft && hm_id_is_none(&request->from)) {
        hm_outgoing_forward(node, request->token, request->message);
    } else if (!node->control.raft || !host) {
        hm_incoming_answer_status(node, request->token, HM_NOT_FOUND, "cannot query node %s",
                                  name->text);
    } else {
        struct hm_message onward = *request->message;
        hm_outgoing_query(node, HM_CALL_CHECKS, request->token, node->now + WAIT_MS, &onward);
    }
}
