/* This node's copy of the rules by which it routes. If the copy is later than the state
 * from which a restore or recovery continues, the node keeps the rules that differ
 * (core/state/sites/kept_rules.h). A node that has no copy after a restore inherits the rules that
 * the other nodes report. No I/O: the caller stores `saved` in a file. */
#pragma once

#include "core/state/sites/kept_rules.h"

/* A zeroed struct is valid, and has no copy. */
struct hm_rule_copy {
    struct hm_buf saved;       /* the encoded copy; a corrupt copy is ignored */
    struct hm_kept_rules kept; /* the result of the last update */
    /* The last update has left `saved` as it was, because the records were unverified or a marker
     * was provisional. The next update can have a different result. */
    bool is_tentative;
    /* The node had no copy when it found a marker, and markers have existed ever since. Reports can
     * add to `kept`. */
    bool is_inheriting;
};

/* Sets `kept` from `saved` and a complete view. Replaces `saved` unless the result is tentative.
 * Call it before routing by a view whose rules or records of restores have changed, or whose
 * reports have changed while `is_inheriting` is set. */
void hm_rule_copy_update(struct hm_rule_copy *copy, const struct hm_view *view, bool is_verified);
void hm_rule_copy_fini(struct hm_rule_copy *copy);
