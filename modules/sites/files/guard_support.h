/* Names the nginx nodes whose release has no guards, for all output that states guards. */
#pragma once

#include "core/wire/message.h"
#include "modules/sites/files/site_inventory.h"

/* Appends a warning of one line, without a newline, if one of the members is such a node. Returns
 * false, with `out` unchanged, if there is no such node. */
[[nodiscard]] bool hm_guard_support_write_warning(struct hm_member *const *members, size_t count,
                                                  struct hm_buf *out);
/* Returns the query for the members that hm_guard_support_read_members needs. */
[[nodiscard]] struct hm_message hm_guard_support_make_query();
/* Appends the same warning for a list of members, or nothing. If `reply` is null or an error, the
 * warning says that the nodes are unknown. */
void hm_guard_support_read_members(const struct hm_members_reply *reply, struct hm_buf *out);

/* Returns true if the name has guards or refuses public peers. An older nginx enforces neither.
 * `guards` is a result of hm_site_inventory_list_guards. */
[[nodiscard]] bool hm_guard_support_is_needed(const struct hm_name_rules *rules,
                                              const json_t *guards);
/* Returns true if that holds for a name of the complete inventory. */
[[nodiscard]] bool hm_guard_support_is_needed_by_any(const struct hm_site_inventory *inventory);
/* Sets `guard_warning` for those names in `sites`, the result of hm_site_inventory_to_json. */
void hm_guard_support_add_warning(const struct hm_site_inventory *inventory, const char *warning,
                                  json_t *sites);
