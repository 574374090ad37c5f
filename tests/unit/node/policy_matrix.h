/* The policy matrix sends every message, from every class of sender, to every class of receiver,
 * in every situation, using real nodes. The expected result of each cell is computed from a copy
 * of the policy table and from the fixture's own description of its nodes. */
#pragma once

#include "core/node/runtime/policy.h"
#include "tests/unit/node_cluster.h"

#define MATRIX_KINDS 1024u

struct matrix {
    struct cluster cluster;
    size_t revoked;                       /* number of the node that was revoked */
    struct hm_policy table[MATRIX_KINDS]; /* as it was in matrix_init() */
    size_t allowed_cells;
    size_t denied_cells;
    char failure[256]; /* the first cell that did not match; empty: all did */
};

void matrix_init(struct matrix *matrix);
void matrix_fini(struct matrix *matrix);
/* Runs the cells of one message. False: see `failure`. A denied message must be counted, must leave
 * the digest of the receiver unchanged, and must cause no disk write and no reply except a refusal.
 * An allowed message must pass the checks; its handler is not run. */
bool matrix_check(struct matrix *matrix, enum hm_message_kind kind);
/* Does `row` give another result than the table's row in any cell of this message? */
bool matrix_distinguishes(struct matrix *matrix, enum hm_message_kind kind,
                          const struct hm_policy *row);
