/* The records that let nginx keep its rules after a restore or a recovery. They are
 * written by ordinary writes, at any feature level, so that voters of release 2.1 have them too.
 * The keys in HM_SCOPE_RESTORE are:
 *
 * - "marker GENERATION": a restore or recovery, and the position from which it continues.
 * - "WORD NAME", with the word of a kind in kept_kinds.h: a decision. After the earlier markers,
 *   the name follows the cluster.
 * - "settled": the log time since which no nginx has reported a differing name.
 *
 * No I/O. */
#pragma once

#include "core/sites/restore_scopes.h"
#include "core/state/view/records.h"

/* How long the records outlast the last differing name, for an nginx that is switched off. */
constexpr uint64_t HM_RESTORE_RETENTION_MS = 86'400'000;

struct hm_restore_marker {
    uint64_t generation; /* of the log that the restore begins; its upper half is the new epoch */
    uint64_t epoch;      /* with `position`: the last event of feed `state` before the restore */
    uint64_t position;
    /* The survivor of a recovery may not have applied its whole log, so the position can be too
     * early. The leader corrects such a marker. */
    bool is_provisional;
    uint32_t level; /* the feature level of the restored state; the record omits a level below 14 */
    uint64_t index; /* of the record; not part of its value */
};

/* Appends an encoded request_write that sets the marker. */
void hm_restore_marker_write_request(const struct hm_restore_marker *marker, struct hm_buf *out);
/* Iterates over the valid markers, from the oldest. Start with *cursor = 0. Returns false at the
 * end, with `out` unchanged. */
[[nodiscard]] bool hm_restore_marker_next(const struct hm_records *records, size_t *cursor,
                                          struct hm_restore_marker *out);
/* Return a zeroed marker if there is no such marker. */
[[nodiscard]] struct hm_restore_marker hm_restore_marker_newest(const struct hm_records *records);
[[nodiscard]] struct hm_restore_marker hm_restore_marker_find(const struct hm_records *records,
                                                              uint64_t generation);

/* Returns the key of a decision, in `arena`. `scope` belongs to a kept kind. */
[[nodiscard]] struct hm_bytes hm_restore_decision_key(const char *scope, struct hm_bytes name,
                                                      struct hm_arena *arena);
/* Returns true if a marker exists, and the decision with this key is missing or older. */
[[nodiscard]] bool hm_restore_needs_decision(const struct hm_records *records, struct hm_bytes key);

/* Returns the leader's next step toward deleting the records, which has no changes if no step is
 * due. `now_ms` is the log time. The write points into `records` and `arena`. */
[[nodiscard]] struct hm_request_write hm_restore_plan_cleanup(const struct hm_records *records,
                                                              bool has_differing_names,
                                                              uint64_t now_ms,
                                                              struct hm_arena *arena);
