/* Calls the parts (subsystems) of a node, in the order of core/node/runtime/subsystems.def. */
#pragma once

#include "core/node/runtime/node_struct.h"

/* Allocates a zeroed node together with the state structs of its parts, in one block. */
struct hm_node *hm_parts_new(void);
/* Called once, when the configuration is known. */
void hm_parts_init(struct hm_node *node);
/* Each of these functions calls the hook with the same name in struct hm_part. */
void hm_parts_start(struct hm_node *node);
void hm_parts_tick(struct hm_node *node);
hm_ms hm_parts_deadline(const struct hm_node *node);
void hm_parts_pump(struct hm_node *node);
void hm_parts_settle(struct hm_node *node);
void hm_parts_stream_down(struct hm_node *node, const struct hm_addr *addr);
void hm_parts_refused(struct hm_node *node, const struct hm_addr *addr);
/* Finalizes the parts and frees the node. */
void hm_parts_free(struct hm_node *node);
