/* The records of departed machines: members that failed, stopped or left, and lite clients whose
 * lease expired. departure_rules.c writes these records. */
#pragma once

#include "core/state/view/records.h"

/* The key is the ID. The value is a message departure_record. */
#define HM_SCOPE_DEPARTED "departed"

#define HM_DEPARTURES_MAX        4096u
#define HM_DEPARTURE_REPORTED_MS 86400000u /* one day: how long a missing node is reported */

/* The values are stored in the field `reason` of a departure, so they never change. */
enum hm_removal_reason {
    HM_REMOVAL_LEFT,
    HM_REMOVAL_FAILED,
    HM_REMOVAL_STOPPED,  /* like HM_REMOVAL_FAILED, but the member had announced a graceful stop */
    HM_REMOVAL_EXCLUDED, /* like HM_REMOVAL_FAILED, but a recovery or a restore removed the member
                          */
};

/* Decodes a record. The result points into `arena` and into the record. Returns false, with `out`
 * unchanged, if `record` is NULL or malformed. */
bool hm_departure_read(const struct hm_record *record, struct hm_arena *arena,
                       struct hm_departure *out);
/* Like hm_departure_read, for the record of a node or a lite client. */
bool hm_departure_find(const struct hm_records *records, const struct hm_id *id,
                       struct hm_arena *arena, struct hm_departure *out);
/* Decodes all records into `arena`, in the order of the departures, and returns their number. The
 * list points into the records. */
size_t hm_departures_list(const struct hm_records *records, struct hm_arena *arena,
                          struct hm_departure **out);

bool hm_departure_has_role(const struct hm_departure *departure, const char *role);
/* Returns true for a lite client, and for a node without any role other than `host`. */
bool hm_departure_is_plain_host(const struct hm_departure *departure);
/* Returns true if the machine did not leave on purpose, was not dismissed, and has no successor. */
bool hm_departure_is_missing(const struct hm_departure *departure);
