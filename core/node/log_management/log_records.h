/* The list of named logs, which is stored as records in the state of the event log. */
#pragma once

#include "core/state/view/records.h"
#include "core/state/view/scopes.h"

#include <hivemind/base.h>

/* In HM_SCOPE_LOGS, the key is a log's name and the value is a message log_record. In
 * HM_SCOPE_LOG_IDS, the record `next` holds the id for the next log. */

struct hm_listed_log {
    struct hm_name name;
    struct hm_log_record record; /* points into the arena that was used to read it */
};

/* Iterates over the logs in order of their names. Start with `*at` 0. Skips records that this
 * release cannot read. Returns false at the end. */
bool hm_log_records_next(const struct hm_records *records, size_t *at, struct hm_arena *arena,
                         struct hm_listed_log *out);
/* Find the log with this name or this id. Return false if no such log exists. */
bool hm_log_records_find(const struct hm_records *records, const struct hm_name *name,
                         struct hm_arena *arena, struct hm_listed_log *out);
bool hm_log_records_of_id(const struct hm_records *records, uint32_t id, struct hm_arena *arena,
                          struct hm_listed_log *out);
/* Returns the number of logs, including records that this release cannot read. */
size_t hm_log_records_count(const struct hm_records *records);
/* Returns the id for the next log. A lower id without a record belongs to a deleted log. */
uint32_t hm_log_records_next_id(const struct hm_records *records);
