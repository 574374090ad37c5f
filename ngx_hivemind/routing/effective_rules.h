/* Expresses the rules that workers enforce for an undeclared site as a declaration, for `hivemind
 * site export`. Such a site borrows allowlists from the targets of its routes, from retained routes
 * and from services with a common address. A declaration borrows nothing, so it lists them all. */
#pragma once

#include "core/service/site_declaration.h"
#include "ngx_hivemind/routing/table.h"

/* Sets `out->site` and `out->target` for a lowercase name, which the result borrows. All other data
 * is allocated in `arena`. A route whose target has no instance admits no client, because the
 * table lacks the allowlists of that target.
 *
 * Returns false, with `out` undefined, if the table has no undeclared site with exactly this name,
 * or if no declaration can express the rules. */
HM_MUST_USE bool hm_effective_rules_read(const struct hm_table *table, struct hm_bytes name,
                                         struct hm_arena *arena, struct hm_listed_site *out);
