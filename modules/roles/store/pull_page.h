/* Selects the rows for one response to a pull. */
#pragma once

#include "modules/roles/store/limits.h"
#include "modules/roles/store/messages.h"
#include "modules/roles/store/sqlite_file.h"

#define HM_PULL_PAGE_BYTES HM_ROW_BYTES_MAX /* maximum size of a pull response */

/* Adds the rows changed after the timestamp `after` to `out`, resuming where the previous page
 * ended. Sets the cursor in `out` if rows remain. The rows are allocated in `arena`. A read error
 * is recorded in `file`. */
void hm_pull_page_fill(struct hm_store_file *file, const struct hm_store_pull *pull, uint64_t after,
                       struct hm_arena *arena, struct hm_store_pulled *out);
