/* Builds a write that succeeds only if the records that it changes are still as the writer read
 * them (compare-and-swap). The write refers to the keys that are passed in; it does not copy them.
 */
#pragma once

#include "core/state/view/records.h"

#define HM_WRITE_CHANGES_MAX 256u /* maximum number of changes, and of conditions, in one write */

/* Initializes an empty write with space for HM_WRITE_CHANGES_MAX changes, allocated in `arena`. */
void hm_write_begin(struct hm_request_write *write, struct hm_arena *arena);
/* Adds the condition that the record is still unchanged. The write must have space for it. */
void hm_write_require(const struct hm_records *records, const char *scope, struct hm_bytes key,
                      struct hm_request_write *write);
/* Adds a change of a record, and the condition that the record is still unchanged. `value` is
 * copied into `arena`; NULL deletes the record. The write must have space for both. */
void hm_write_change(const struct hm_records *records, const char *scope, struct hm_bytes key,
                     const struct hm_buf *value, struct hm_arena *arena,
                     struct hm_request_write *write);
