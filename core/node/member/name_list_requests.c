#include "core/node/member/name_list_requests.h"

#include "core/node/control/key_commands.h"
#include "core/node/member/joining/join_tokens.h"
#include "core/node/runtime/incoming_requests.h"
#include "core/node/runtime/outgoing_requests.h"
#include "core/state/authorization/name_lists.h"

void hm_name_list_requests_on_allow(struct hm_node *node, const struct hm_request *request)
{
    const struct hm_names_command *command = &request->message->names_command;
    if (hm_key_commands_reach_leader(node, request, &command->request.allow.name,
                                     command->timeout_ms)) {
        hm_outgoing_command(
            node, request->token, HM_CALL_COMMAND,
            &HM_MSG(request_allow_names, command->request.allow, command->request.names),
            command->timeout_ms);
    }
}

void hm_name_list_requests_on_token(struct hm_node *node, const struct hm_request *request)
{
    const struct hm_restricted_token_change *change = &request->message->restricted_token_change;
    hm_join_tokens_submit(node, request, HM_CALL_TOKEN,
                          &HM_MSG(request_restricted_token, change->token, change->terms,
                                  change->lasts_ms, change->names),
                          change->timeout_ms);
}

void hm_name_list_requests_on_query(struct hm_node *node, const struct hm_request *request)
{
    if (!node->control.raft) {
        hm_outgoing_forward(node, request->token, request->message);
        return;
    }
    HM_LOCAL(hm_arena, arena);
    struct hm_message reply = HM_MSG(name_lists_reply);
    hm_view_name_lists(node->view, &request->message->name_lists_query, &arena,
                       &reply.name_lists_reply);
    hm_incoming_answer(node, request->token, &reply);
}
