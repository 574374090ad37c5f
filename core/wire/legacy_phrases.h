/* Phrases that are wire format: nodes or commands of release 3.0 send them without a code, or
 * search for them. They must not change, and tests/unit/wire/test_legacy_phrases.c pins them.
 *
 * The producer of a text uses the macro. One decoder turns the phrase into a code where the text
 * arrives, and all other logic reads the code. A new decision needs a code, not a phrase. The store
 * uses only the public API, and repeats its phrases; test_script_phrases.py compares the copies. */
#pragma once

#include "core/base/bytes.h"

/* ---- refused joins ---- */

/* The field `reason` of the message `joined` for a clone contains both phrases. The argument is the
 * address of the original node. */
#define HM_PHRASE_CLONE_REFUSED "does not admit a clone"
#define HM_PHRASE_CLONE_OF                                                                    \
    "a node with this identity is already running at %s; if this machine is a clone of that " \
    "machine, give the clone a different `name` and an empty data directory"

/* Returns true if `reason` refuses a clone. The caller must authenticate the sender. */
bool hm_phrase_refuses_clone(struct hm_bytes reason);
/* Returns true if `reason` refuses a clone of the node at the address `original`. */
bool hm_phrase_refuses_clone_of(struct hm_bytes reason, const char *original);

/* ---- the status of the control plane ---- */

/* Part of the summary of a control_reply. The argument is the address of the voter. */
#define HM_PHRASE_VOTER_REVOKED "(%s) was revoked"

bool hm_phrase_reports_revoked_voter(struct hm_bytes summary, const char *address);

/* ---- refused virtual hosts ---- */

/* The field `reason` of a claim_refusal names what resolves the refusal. */
#define HM_PHRASE_TAKE_OVER "--take-over"
#define HM_PHRASE_SITE_FILE "site file"

enum hm_claim_obstacle {
    HM_CLAIM_OBSTACLE_OTHER,
    HM_CLAIM_OBSTACLE_RESERVED,   /* the name is reserved for an offline service */
    HM_CLAIM_OBSTACLE_UNDECLARED, /* the claim waits for a declaration */
};

enum hm_claim_obstacle hm_phrase_decode_claim_obstacle(struct hm_bytes reason);

/* Returns the first refused name, with which a reason in the message `refusals` begins. */
struct hm_bytes hm_phrase_find_refused_vhost(struct hm_bytes reason);

/* ---- refused leaves ---- */

/* These refusals share their status codes, so debian/hivemind.prerm repeats the phrases.
 * tests/system/install/test_script_phrases.py compares the copies. */
#define HM_PHRASE_NO_OTHER       "no other " /* another machine or the data depends on this node */
#define HM_PHRASE_QUORUM_AT_RISK "would be no quorum"
#define HM_PHRASE_LAST_VOTER     "whole control plane"
