/* The notices of this node (core/wire/notice.h), which exist only in memory. Modules raise them
 * through core/private_api/notice_calls.h. */
#pragma once

#include "core/node/runtime/node_struct.h"

/* Removes all notices. The hourly limit of the log stays in effect. */
void hm_notices_clear(struct hm_node *node);
/* Answers a module's HM_NOTICES_REQUEST to the role of a rule, so that the role needs no handler.
 * Returns false for any other request. */
[[nodiscard]] bool hm_notices_answer_request(struct hm_node *node, const struct hm_request *request,
                                             const struct hm_role_call *role_call);
