/* The codes behind a node's health summary and phase. Programs read these codes, never the text. */
#pragma once

#include "core/wire/message.h"

/* The status field that lists the names of the conditions, separated by spaces. The field is for
 * programs, so human-readable output omits it. */
#define HM_NODE_CONDITIONS_FIELD "conditions"

/* The prefix of further fields that only programs read. */
#define HM_CODE_FIELD_PREFIX "codes."
/* The instances whose undrain waits for a health check, separated by spaces. For the syntax of an
 * instance, see hm_instance_key_print. */
#define HM_PENDING_UNDRAINS_FIELD HM_CODE_FIELD_PREFIX "pending_undrains"
/* The key of the field that describes the first zone whose settings, or whose zone file, differ
 * from the committed version. `hivemind dns commit` resolves both differences. */
#define HM_UNCOMMITTED_ZONE_FIELD HM_CODE_FIELD_PREFIX "uncommitted_zone"
#define HM_UNCOMMITTED_FILE_FIELD HM_CODE_FIELD_PREFIX "uncommitted_file"

/* The field PREFIX ZONE has the time at which the zone's previous key will be removed. */
#define HM_KEY_REMOVAL_FIELD_PREFIX "dns.key-removal."

/* The leader's status has a field PREFIX NAME with the address of each node that a restored backup
 * lacks, and the second field if it omits some of these nodes. */
#define HM_UNADMITTED_FIELD_PREFIX  "control.unadmitted."
#define HM_UNADMITTED_OMITTED_FIELD "control.unadmitted_omitted"

/* While the node's disk hangs, its status has this field with the duration in seconds. */
#define HM_DISK_HUNG_FIELD "disk.hung_seconds"

/* A set of conditions is a bit mask. */
enum hm_node_condition {
    HM_NODE_IS_MEMBER = 1 << 0,
    HM_NODE_IS_JOINING = 1 << 1,
    HM_NODE_LACKS_ADDRESS = 1 << 2,
    HM_NODE_HAS_WARNING = 1 << 3, /* the status is HM_OK, but the summary has a problem */
    HM_NODE_IS_PARTITIONED = 1 << 4,
    HM_NODE_IS_UNAUTHORIZED = 1 << 5,
    HM_NODE_MISSED_RESTORE = 1 << 6,     /* a restored control plane has not admitted the node */
    HM_NODE_REVOKED_IN_RESTORE = 1 << 7, /* a restored control plane has revoked the node */
    HM_NODE_HAS_EPOCH_CONFLICT = 1 << 8, /* fenced by another recovery with the same epoch */
    /* The remedies that the summary proposes. */
    HM_NODE_NEEDS_ALLOW = 1 << 9,  /* `hivemind allow` on a control node */
    HM_NODE_NEEDS_TOKEN = 1 << 10, /* a new join token for the node's name */
    HM_NODE_NEEDS_JOIN = 1 << 11,  /* `hivemind join` on this machine */
    HM_NODE_NEEDS_UPGRADE = 1 << 12,
};

/* Appends the value of the status field. */
void hm_node_conditions_print(unsigned conditions, struct hm_buf *out);
/* Returns the conditions that a node reports, and 0 for a zeroed reply. Ignores unknown names. */
unsigned hm_node_conditions_read(const struct hm_status_reply *reply);

/* Returns true if only programs read the field, so that human-readable output omits it. */
[[nodiscard]] bool hm_status_field_is_code(struct hm_bytes key);
/* Returns the value of a status field, or an empty value if the reply lacks the field. */
struct hm_bytes hm_status_field(const struct hm_status_reply *reply, const char *key);
