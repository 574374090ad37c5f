/* The site rules that release 1.3 has stored outside of declarations. A cluster that was upgraded
 * from that release can still have these records in its journals, snapshots and backups. Nothing
 * can write the records, and this release ignores them. Their deletion emits events, so every voter
 * and every replay of a journal must make the same deletion. */
#pragma once

#include "core/state/state.h"

/* The key is "SITE SERVICE HOST". Each line of the value is a rule of a failed host. */
#define HM_SCOPE_RETAINED_RULES  "vhosts_retained"
#define HM_SCOPE_ALLOWLIST_ORDER "vhosts_order"

/* Returns true for the two scopes above, and for HM_SCOPE_VHOST_ALLOWLISTS. */
bool hm_scope_has_obsolete_rules(const struct hm_name *scope);
/* Deletes all such records, and the marks of exclusive services in HM_SCOPE_SITE_USES. Every change
 * of a site calls this function, because the records would no longer match the declarations. */
void hm_obsolete_rules_delete(struct hm_state *state, struct hm_outcome *out);
