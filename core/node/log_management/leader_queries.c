#include "core/node/log_management/leader_queries.h"

#include "core/node/runtime/incoming_requests.h"
#include "core/state/scopes.h"

static bool decode_query(struct hm_bytes bytes, struct hm_leader_query *out)
{
    struct hm_message message;
    if (hm_message_decode_only(bytes, HM_MSG_leader_query, NULL, &message) != HM_OK) {
        return false;
    }
    *out = message.leader_query;
    return true;
}

bool hm_leader_query_is_allowed(struct hm_node *node, const struct hm_request *request)
{
    struct hm_leader_query query;
    bool is_valid = decode_query(request->message->log_query.data, &query);
    return hm_incoming_may_command(node, request->token, &request->from,
                                   is_valid ? query.role.text : "control");
}

void hm_leader_query_answer(struct hm_node *node, struct hm_bytes bytes, struct hm_buf *out)
{
    const struct hm_control_sides *sides = node->config.control_sides;
    struct hm_leader_query query;
    if (!sides || !decode_query(bytes, &query)) {
        return;
    }
    for (size_t i = 0; i < sides->count; i++) {
        const struct hm_control_hooks *hooks = sides->items[i].hooks;
        if (hooks->query && hm_name_is(&query.role, hooks->role)) {
            hooks->query(&node->modules[node->config.module_count + i],
                         hm_raft_term(node->control.raft), query.body, out);
            return;
        }
    }
}
