/* Connectivity test for `hivemind doctor`: checks both directions between this node and the
 * control nodes, with small UDP datagrams, full-size UDP datagrams and TCP. */
#pragma once

#include "core/node/runtime/node_struct.h"

/* The forms of a probe, used as bits in the fields of struct hm_path. */
enum { HM_PATH_DATAGRAM = 1, HM_PATH_FULL = 2, HM_PATH_STREAM = 4, HM_PATH_ALL = 7 };

/* Starts a test and responds with its results. Responds with HM_BUSY if a test is already
 * running. */
void hm_connectivity_on_paths(struct hm_node *node, const struct hm_request *request);
/* Handles path_datagram and path_stream. The message is either a probe, which is answered in the
 * same form and over a stream, or the response to a probe. */
void hm_connectivity_on_path(struct hm_node *node, const struct hm_sender *sender,
                             const struct hm_message *message);

/* Hooks of HM_CALL_PATHS. */
void hm_connectivity_try(struct hm_node *node, struct hm_call *call);
void hm_connectivity_report(struct hm_node *node, const struct hm_call *call);
