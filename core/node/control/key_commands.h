/* The leader's part in authorization: admitting nodes that join, `hivemind allow` and `revoke`. */
#pragma once

#include "core/node/shared/node_struct.h"

/* The values of `what` in a message key_command are in core/wire/limits.h. */
void hm_key_commands_on_command(struct hm_node *node, const struct hm_request *request);
/* Decides a join that the leader has received from the joining node itself. On a refusal `why` may
 * get the reason.
 *
 *   HM_OK        the key is authorized for this name, or its admission was proposed
 *   HM_REMOVED   it is not authorized
 *   HM_EXISTS    its token admits it once the member that has its name is removed
 *   HM_CONFLICT  the key was revoked
 *   HM_BUSY      the admission could not be proposed */
enum hm_status hm_key_commands_admit(struct hm_node *node, const struct hm_sender *sender,
                                     const struct hm_member *joiner, struct hm_buf *why);
