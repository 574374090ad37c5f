/* Runs the control sides of the installed modules (hivemind/control.h). Their contexts follow the
 * contexts of the node's own modules in node->modules. */
#pragma once

#include "core/node/runtime/node_struct.h"

/* Returns the number of contexts that hm_control_sides_open needs after the node's own modules. */
size_t hm_control_sides_count(const struct hm_node *node);
void hm_control_sides_open(struct hm_node *node);
/* Calls the `fini` hooks. Does nothing for contexts that were not opened. */
void hm_control_sides_close(struct hm_node *node);
/* Calls the `status` hooks, which add fields to the status response that is being built. */
void hm_control_sides_report_status(struct hm_node *node);
/* Replaces the list of installed roles in `request` with this node's list, allocated in `arena`. */
void hm_control_sides_stamp_roles(const struct hm_node *node, struct hm_request_revoke *request,
                                  struct hm_arena *arena);
/* Replaces the advice in `revocation` with the advice of the exposed roles, allocated in `arena`.
 */
void hm_control_sides_advise(struct hm_node *node, struct hm_revocation *revocation,
                             struct hm_arena *arena);
