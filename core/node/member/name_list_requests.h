/* The commands that set and list name lists (core/state/authorization/name_lists.h). */
#pragma once

#include "core/node/runtime/node_struct.h"

/* Handle the messages names_command, restricted_token_change and name_lists_query. */
void hm_name_list_requests_on_allow(struct hm_node *node, const struct hm_request *request);
void hm_name_list_requests_on_token(struct hm_node *node, const struct hm_request *request);
void hm_name_list_requests_on_query(struct hm_node *node, const struct hm_request *request);
