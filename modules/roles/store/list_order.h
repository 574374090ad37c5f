/* Manually ordered lists (fractional indexing). Each row has a position field that the list is
 * sorted by. */
#pragma once

#include "modules/roles/store/sqlite_file.h"

/* Appends a position that sorts between `before` and `next`. An empty bound means the start or
 * end of the list. The position consists of digits and capital letters, some of them random so
 * that two replicas do not generate the same position. Returns false if a bound contains another
 * character, or if the position would be too long. */
HM_MUST_USE bool hm_list_order_between(struct hm_bytes before, struct hm_bytes next,
                                       struct hm_buf *out);

/* For each change that specifies `by`, sets that field to a position between the row `behind`
 * and the next row. A list consists of the rows whose keys are equal up to the last colon. The
 * new JSON is allocated in `arena`; invalid JSON is left unchanged. On HM_NOT_FOUND,
 * HM_BAD_ARGUMENT and HM_TOO_LARGE, `why` contains the reason. */
HM_MUST_USE enum hm_status hm_list_order_set(struct hm_store_file *file,
                                             struct hm_store_write *write, int64_t now_ms,
                                             struct hm_arena *arena, struct hm_buf *why);
