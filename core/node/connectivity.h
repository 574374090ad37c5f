/* Tests how messages get from this node to the control nodes and back, for `hivemind doctor`: over
 * UDP with small and full datagrams, and over TCP. */
#pragma once

#include "core/node/shared/node_struct.h"

/* Forms of a message: bits of the fields of struct hm_path. */
enum { HM_PATH_DATAGRAM = 1, HM_PATH_FULL = 2, HM_PATH_STREAM = 4, HM_PATH_ALL = 7 };

void hm_connectivity_on_paths(struct hm_node *node, const struct hm_request *request);
/* Message `path`: a question, which is answered in the same form and over a stream, or an
 * answer. */
void hm_connectivity_on_path(struct hm_node *node, const struct hm_sender *sender,
                             const struct hm_message *message);

/* Hooks of HM_CALL_PATHS. */
void hm_connectivity_try(struct hm_node *node, struct hm_call *call);
void hm_connectivity_tell(struct hm_node *node, const struct hm_call *call);
