/* Phrases that are wire format: nodes or commands of release 1.1 send them without a code, or
 * search for them. They must not change while such a release is supported, and
 * tests/unit/wire/test_legacy_phrases.c pins them.
 *
 * The producer of a text uses the macro. One decoder turns the phrase into a code where the text
 * arrives, and all other logic reads the code. A new decision needs a code, not a phrase. */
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

/* Commands of release 1.1 search the status summary of a joining node for these phrases. */
#define HM_PHRASE_NOT_AUTHORIZED "this node is not authorized"
#define HM_PHRASE_UNVERIFIED     "reason given, without proof of its origin: "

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

/* ---- listings of instances ---- */

/* The field `reason` of a legacy_instance_view begins with the condition of the instance. The
 * decoder is hm_legacy_listing_decode. */
#define HM_PHRASE_SUSPECT  "suspect"
#define HM_PHRASE_BRAKED   "host failed, retained by the removal brake"
#define HM_PHRASE_FAILING  "failing its health check"
#define HM_PHRASE_CLOSED   "nothing listens on its port"
#define HM_PHRASE_WAITING  "waiting for its health check to pass"
#define HM_PHRASE_DRAINING "draining"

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

/* A node of release 1.1 reports no conditions. Its field `phase` or its summary begins with: */
#define HM_PHRASE_READY          "ready"
#define HM_PHRASE_MEMBER         "member"
#define HM_PHRASE_JOINING        "joining"
#define HM_PHRASE_NO_ADDRESS     "waiting for an address"
#define HM_PHRASE_WARNING        "healthy, but"
#define HM_PHRASE_PARTITIONED    "cut off"
#define HM_PHRASE_EPOCH_CONFLICT "fenced: another restore or recovery has the same epoch"
/* Its summary contains: */
#define HM_PHRASE_MISSED_RESTORE     "the control plane was restored there"
#define HM_PHRASE_REVOKED_IN_RESTORE "the control plane was restored at"
#define HM_PHRASE_RUN_ALLOW          "hivemind allow "
#define HM_PHRASE_CREATE_TOKEN       "`hivemind token create "
#define HM_PHRASE_RUN_JOIN           "`hivemind join TOKEN`"
#define HM_PHRASE_UPGRADE            "upgrade it"

/* Returns a mask of enum hm_node_condition. Only for hm_node_conditions_read. */
unsigned hm_phrase_decode_conditions(struct hm_bytes phase, struct hm_bytes summary);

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

/* ---- lost services ---- */

/* The field `reason` of a successful instances_reply for all services lists the services whose last
 * host failed, separated by ", ". Further names after HM_LOST_SERVICES_BYTES_MAX bytes are only
 * counted, in words that are not valid service names. Release 1.2 reads the list. */
#define HM_PHRASE_LOST_SERVICES         "services that lost their last host: "
#define HM_PHRASE_LOST_SERVICES_END     "."
#define HM_PHRASE_LOST_SERVICES_OMITTED " (%zu more)"
#define HM_LOST_SERVICES_BYTES_MAX      3500u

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

/* ---- the list of certificates ---- */

/* An nginx of release 1.1 reports no `details`. These phrases are part of `fix` and `state`. */
#define HM_PHRASE_INSTALL_UACME "install uacme"
#define HM_PHRASE_NOT_READABLE  "not readable"

bool hm_phrase_reports_missing_uacme(const char *fix);
bool hm_phrase_reports_unreadable_certificate(const char *state);

/* ---- shell scripts ---- */

/* The scripts repeat these phrases; tests/system/install/test_script_phrases.py compares the
 * copies. debian/hivemind.prerm distinguishes the refusals of a leave, which share their status
 * codes: */
#define HM_PHRASE_NO_OTHER       "no other " /* another machine or the data depends on this node */
#define HM_PHRASE_QUORUM_AT_RISK "would be no quorum"
#define HM_PHRASE_LAST_VOTER     "whole control plane"
/* modules/setup/backup.sh reads the refusal to create a dataset: */
#define HM_PHRASE_REPLICAS_OFFLINE "replicas are offline"
/* modules/setup/role.sh reads the status field `unreplicated`, and `hivemind check-config`: */
#define HM_PHRASE_DATASET       "dataset "
#define HM_PHRASE_NEEDS_RESTART "require a restart"
