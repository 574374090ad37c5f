/* The kinds of rules that nginx keeps after a restore (kept_rules.h). No I/O. */
#pragma once

#include "core/base/bytes.h"

struct hm_kept_kind {
    const char *scope; /* of the records, whose keys are the names */
    /* Begins the key of a decision, so it must sort after "marker" (restore_records.h). */
    const char *word;
    /* The lowest feature level of the restored state at which nginx keeps this kind. A control node
     * of an earlier release could neither report nor decide such a rule. */
    uint32_t level;
    bool (*is_name)(struct hm_bytes name);
    /* Appends the valid value by which nginx routes for an untrusted value. It is nullptr for
     * sites, which a file declares, so that no command contains a value. */
    void (*normalize)(struct hm_bytes value, struct hm_buf *out);
    /* Appends the command that decides a valid name for an untrusted value, at the Unix time
     * `now_ms`. An empty value means no rule; the value of a site must be empty. */
    void (*write_command)(const char *name, struct hm_bytes value, uint64_t now_ms,
                          struct hm_buf *out);
};

constexpr size_t HM_KEPT_KIND_COUNT = 3;

/* An encoded rule begins with the position of its kind. Add kinds only at the end, because a
 * decoder stops at the first position that it does not know. */
extern const struct hm_kept_kind hm_kept_kinds[HM_KEPT_KIND_COUNT];

/* Returns nullptr if nginx does not keep the records of this scope. */
[[nodiscard]] const struct hm_kept_kind *hm_kept_kind_find(const char *scope);
