/* Borrowing: a node of a secure cluster that starts while no control node answers takes members and
 * records from a consumer. Nothing proves them (docs/security/threat-model.md), so each is borrowed
 * only until a control node has answered once, and is replaced then.
 *
 *   members  borrowed by hm_follow_trust_takes_digest, until `was_let_in` or `is_kept_out`
 *   records  borrowed by hm_bootstrap_on_page, until `has_quorum` */
#pragma once

#include <stdbool.h>

struct hm_borrowing {
    bool members;     /* the last digest was not that of a control node; also in an open cluster */
    bool records;     /* another consumer gave a page of those that are served or loaded */
    bool was_let_in;  /* a trusted control node has let this node in since its start */
    bool is_kept_out; /* the last trusted control node that answered has refused it */
    bool has_quorum;  /* a control node with a quorum has answered since this start */
};
