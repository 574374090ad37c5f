/* The parsed configuration tree. Each value references its schema row and its source position.
 * Modules include hivemind/conf.h instead. */
#pragma once

#include "core/base/ids.h"
#include "core/conf/error_list.h"

/* Returns the schema row with this name, or NULL. */
const struct hm_conf_key *hm_conf_row(const struct hm_conf_schema *schema, const char *name);
/* Returns the child with this name, or NULL. `map` may be NULL. */
struct hm_conf_node *hm_conf_child(const struct hm_conf_node *map, const char *name);
