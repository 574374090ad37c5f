#include "core/node/log_management/leader_queries.h"

#include "core/node/runtime/incoming_requests.h"
#include "core/state/view/scopes.h"

bool hm_leader_query_is_allowed(struct hm_node *node, const struct hm_request *request)
{
    struct hm_message query;
    bool is_valid = hm_message_decode_only(request->message->log_query.data, HM_MSG_leader_query,
                                           NULL, &query) == HM_OK;
    return hm_incoming_may_command(node, request->token, &request->from,
                                   is_valid ? query.leader_query.role.text : "control");
}

void hm_leader_query_answer(struct hm_node *node, struct hm_bytes bytes, struct hm_buf *out)
{
    const struct hm_control_sides *sides = node->config.control_sides;
    struct hm_message query;
    if (!sides || hm_message_decode_only(bytes, HM_MSG_leader_query, NULL, &query) != HM_OK) {
        return;
    }
    for (size_t i = 0; i < sides->count; i++) {
        const struct hm_control_hooks *hooks = sides->items[i].hooks;
        if (hooks->query && hm_name_is(&query.leader_query.role, hooks->role)) {
            hooks->query(&node->modules[node->config.module_count + i],
                         hm_raft_term(node->control.raft), query.leader_query.body, out);
            return;
        }
    }
}
