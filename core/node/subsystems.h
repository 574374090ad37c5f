/* Calls the subsystems of a node, in the order of core/node/runtime/subsystems.def. */
#pragma once

#include "core/node/runtime/node_struct.h"

/* Allocates a zeroed node together with the state structs of its subsystems, in one block. */
struct hm_node *hm_subsystems_new(void);
/* Called once, when the configuration is known. */
void hm_subsystems_init(struct hm_node *node);
/* Each of these functions calls the hook with the same name in struct hm_subsystem. */
void hm_subsystems_start(struct hm_node *node);
void hm_subsystems_tick(struct hm_node *node);
hm_ms hm_subsystems_deadline(const struct hm_node *node);
void hm_subsystems_pump(struct hm_node *node);
void hm_subsystems_settle(struct hm_node *node);
void hm_subsystems_stream_down(struct hm_node *node, const struct hm_addr *addr);
void hm_subsystems_refused(struct hm_node *node, const struct hm_addr *addr);
/* Finalizes the subsystems and frees the node. */
void hm_subsystems_free(struct hm_node *node);
