/* The rules of one nginx node before and after a site command, while that node keeps rules from
 * before a restore (core/state/sites/kept_rules.h). */
#pragma once

#include "core/state/sites/kept_rules.h"

/* A zeroed struct is valid. */
struct hm_decision_preview {
    struct hm_site_preview before; /* has only `records` */
    struct hm_site_preview after;  /* its batch also has the names that stop being kept */
};

/* Fills a zeroed preview. `change` is the command's effect on `records`, and `decided` has the
 * command's names on separate lines. Removes those names from `kept`. The preview points into
 * `records` and `change`. */
void hm_decision_preview_make(struct hm_decision_preview *preview, const struct hm_records *records,
                              const struct hm_site_preview *change, struct hm_bytes decided,
                              struct hm_kept_rules *kept);
void hm_decision_preview_fini(struct hm_decision_preview *preview);
