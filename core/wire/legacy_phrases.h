/* Phrases that are wire format: nodes or commands of release 3.0 send them without a code, or
 * search for them, and the stored record of a certificate order contains one. They must not change,
 * and tests/unit/wire/test_legacy_phrases.c pins them.
 *
 * The producer of a text uses the macro. One decoder turns the phrase into a code where the text
 * arrives, and all other logic reads the code. A new decision needs a code, not a phrase. The store
 * uses only the public API, and repeats its phrases; test_script_phrases.py compares the copies. */
#pragma once

#include "core/base/bytes.h"

#include <string.h>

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

/* ---- refused lite clients ---- */

/* If the reason of a keepalive_reply with HM_NAME_TAKEN contains this option, or `--names`, the
 * reason includes advice, and the client adds no advice of its own. */
#define HM_PHRASE_NAME_OPTION "--name"

/* Inline, because the lite client does not link the other decoders. */
static inline bool hm_phrase_advises_on_name(const char *reason)
{
    return strstr(reason, HM_PHRASE_NAME_OPTION) != NULL;
}

/* ---- DNS records ---- */

/* Part of a line in the response to an import: a generated record shadows a static record. */
#define HM_PHRASE_GENERATED_NAME " of the cluster, which generates "

/* Returns true if any line of such a response reports a generated record. */
bool hm_phrase_reports_generated_name(struct hm_bytes lines);

/* ---- certificate orders ---- */

/* The end of the record of a running order. */
#define HM_PHRASE_ORDER_RUNNING " asks the authority "

/* Returns true if `record`, the value of an order's record, belongs to a running order. */
bool hm_phrase_reports_running_order(struct hm_bytes record);

/* ---- the status of a node ---- */

/* The key of a status field that lists "NAME:PORT" or "NAME:PORT at IP", separated by ", ". */
#define HM_PHRASE_UNDRAIN_PENDING  "undrain pending"
#define HM_PHRASE_INSTANCE_ADDRESS " at "
/* Part of the status field of a zone whose settings or file differ from the committed version. */
#define HM_PHRASE_COMMIT_ZONE "`hivemind dns commit "
/* In the field dns.ds-before.ZONE, precedes the time at which the old key is removed. */
#define HM_PHRASE_DS_UNTIL " until "

/* Returns true if such a list has the instance. `ip` is its custom address, or NULL. */
bool hm_phrase_lists_instance(const char *list, const char *service, uint16_t port, const char *ip);
bool hm_phrase_reports_uncommitted_zone(struct hm_bytes value);
/* Returns the time, which points into `value`, or NULL if the key's removal is not scheduled. */
const char *hm_phrase_find_key_removal_time(const char *value);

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

/* ---- shell scripts ---- */

/* The scripts repeat these phrases; tests/system/install/test_script_phrases.py compares the
 * copies. debian/hivemind.prerm distinguishes the refusals of a leave, which share their status
 * codes: */
#define HM_PHRASE_NO_OTHER       "no other " /* another machine or the data depends on this node */
#define HM_PHRASE_QUORUM_AT_RISK "would be no quorum"
#define HM_PHRASE_LAST_VOTER     "whole control plane"
/* modules/commands/setup/role.sh reads the status field `unreplicated`, and `hivemind
 * check-config`: */
#define HM_PHRASE_DATASET       "dataset "
#define HM_PHRASE_NEEDS_RESTART "require a restart"
