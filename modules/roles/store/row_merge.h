/* Merging of rows. A row is a list of versioned cells (message store_row). Rows are merged cell
 * by cell, last writer wins, so the result does not depend on the order in which changes arrive. */
#pragma once

#include "modules/roles/store/limits.h"
#include "modules/roles/store/version_vector.h"

#include <jansson.h>

/* Merges `changes` into `row`, allocating the cell list in `arena`. Tombstones up to the
 * timestamp `forgotten` have been purged, so cells of rows older than that are dropped. Returns
 * false if nothing changed. */
bool hm_row_merge(struct hm_store_row *row, const struct hm_store_row *changes, uint64_t forgotten,
                  struct hm_arena *arena);
/* Returns the cells of `row` that are not covered by the version vector `has`, allocated in
 * `arena`. */
struct hm_store_row hm_row_missing_cells(const struct hm_store_row *row,
                                         const struct hm_store_vector *has, struct hm_arena *arena);
/* Compares two cells by name, for qsort and bsearch. */
int hm_row_compare_cells(const void *left, const void *right);
/* Returns true if `row` contains this version of a cell, or a change that supersedes it. */
bool hm_row_includes(const struct hm_store_row *row, const struct hm_store_cell *cell);
/* Returns true if the row exists and is not deleted. It may have expired. */
bool hm_row_exists(const struct hm_store_row *row);
/* Returns a new reference to the value of a field, or NULL. `name` must be encoded as a JSON
 * string. */
json_t *hm_row_value(const struct hm_store_row *row, struct hm_bytes name);
/* Converts the value of an `until` field to Unix milliseconds. INT64_MAX means no expiry. */
int64_t hm_expiry_ms(const json_t *value);
/* Returns the row's expiry time in Unix milliseconds: 0 if the row does not exist, INT64_MAX if
 * it never expires. */
int64_t hm_row_ends_ms(const struct hm_store_row *row);
/* Returns the timestamp of the row's latest change. */
uint64_t hm_row_time(const struct hm_store_row *row);
/* Returns the row's checksum: the XOR of hashes of each field's name and version. Returns 0 if
 * the row does not exist. */
uint64_t hm_row_sum(const struct hm_store_row *row, struct hm_bytes key);
/* Appends the fields as a JSON object. */
void hm_row_print(const struct hm_store_row *row, struct hm_buf *out);
/* Appends the next part of a row as a JSON object: as many fields after the encoded name `after` as
 * one write may have. An empty `after` selects the first part. Each part repeats the row's expiry
 * time, so that no part outlives the others. Returns the `after` of the next part, which points
 * into `row`, or empty bytes after the last part. */
[[nodiscard]] struct hm_bytes hm_row_print_part(const struct hm_store_row *row,
                                                struct hm_bytes after, struct hm_buf *out);
/* Returns true if the fields, including deleted fields, are within `factor` times the limits. */
[[nodiscard]] bool hm_row_fits(const struct hm_store_row *row, uint32_t factor);
/* Appends a text as a JSON string. */
void hm_row_quote(struct hm_bytes text, struct hm_buf *out);

/* Parses a client's change into cells, allocated in `arena`. The cells have no version yet:
 * their `time` is 0. Returns HM_BAD_ARGUMENT, with the reason in `why`, if the JSON is invalid. */
HM_MUST_USE enum hm_status hm_row_read_change(const struct hm_store_change *change, int64_t now_ms,
                                              struct hm_arena *arena, struct hm_store_row *out,
                                              struct hm_buf *why);
/* Returns true if changes from another replica have valid JSON names and values, sorted by name. */
bool hm_row_is_valid(const struct hm_store_row *changes);
