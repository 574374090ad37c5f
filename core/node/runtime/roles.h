/* The roles that this node's modules depend on, as listed in their `requires` and `bootstraps`
 * fields. */
#pragma once

#include "core/node/runtime/node_struct.h"

/* Iterates over the roles in the modules' `bootstraps` lists, without duplicates. Start with
 * `*cursor` 0. Returns NULL at the end. */
const char *hm_roles_next_bootstrap(const struct hm_node *node, size_t *cursor);
/* Iterates over the roles whose members this node must know: `control`, `host` if this node is a
 * consumer, and the roles in the modules' `bootstraps` and `requires` lists. A role can appear
 * twice. Returns NULL at the end. */
const char *hm_roles_next_wanted(const struct hm_node *node, size_t *cursor);
/* Returns true if all modules of this node serve the current catalog. */
bool hm_roles_all_serve(const struct hm_node *node);
