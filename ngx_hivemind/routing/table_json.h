/* The routing table as JSON. */
#pragma once

#include "ngx_hivemind/routing/router_scores.h"
#include "ngx_hivemind/routing/table/table.h"

/* Appends one JSON object, and sets `is_complete` to the object's key `complete`. HM_BUSY: the
 * table cannot be read, and `out` is unchanged. */
HM_MUST_USE enum hm_status hm_table_json(const struct hm_table *table, struct hm_buf *out,
                                         bool *is_complete);

/* Appends the figures and scores of instances, the elements of a list. */
void hm_scores_json(const struct hm_score *scores, size_t count, struct hm_buf *out);
