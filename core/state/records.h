/* The records of the replicated state: (scope, key) -> bytes, sorted. Each scope has a version,
 * which counts the events that changed it. */
#pragma once

#include "core/wire/message.h"

#define HM_SCOPES_MAX  256
#define HM_RECORDS_MAX (1u << 20) /* the most that fit a snapshot */

/* All zero is a valid empty table. */
struct hm_records {
    struct hm_record **items; /* by rising (scope, key); each owns its key and value */
    size_t count;
    size_t bytes;            /* of all keys and values */
    size_t hosts_cost;       /* hm_host_config_cost of all configs in HM_SCOPE_HOSTS */
    struct hm_scope *scopes; /* by first change */
    size_t scope_count;      /* <= HM_SCOPES_MAX */
};

const struct hm_record *hm_records_find(const struct hm_records *records,
                                        const struct hm_name *scope, struct hm_bytes key);
const struct hm_record *hm_records_of(const struct hm_records *records, const char *scope,
                                      struct hm_bytes key);
/* Of a scope whose keys are ids of hosts. */
const struct hm_record *hm_records_of_host(const struct hm_records *records, const char *scope,
                                           const struct hm_id *host);
/* The place of the first record after (scope, key); records->count when there is none. */
size_t hm_records_after(const struct hm_records *records, const struct hm_name *scope,
                        struct hm_bytes key);

/* The records of a scope are items first .. end - 1. */
struct hm_range {
    size_t first;
    size_t end;
};
struct hm_range hm_records_range(const struct hm_records *records, const char *scope);

/* Sets one record by the event at `index`; copied. The version of its scope rises in any case.
 * False: the record is newer already, because it came in a page, and is unchanged. */
bool hm_records_put(struct hm_records *records, const struct hm_name *scope, struct hm_bytes key,
                    struct hm_bytes value, uint64_t index);
/* Deletes a record in the same way; false: there was none. */
bool hm_records_delete(struct hm_records *records, const struct hm_name *scope, struct hm_bytes key,
                       uint64_t index);

/* Changes records together, as one event does: the version of each of their scopes rises by one. */
void hm_records_change(struct hm_records *records, const struct hm_change *changes, size_t count,
                       uint64_t index);

/* Loads a record from another node's page of records; the scope's version does not count it. */
void hm_records_load(struct hm_records *records, const struct hm_record *record);
void hm_records_load_scope(struct hm_records *records, const struct hm_scope *scope);

/* Raises the version of every scope by this. After a recovery the latest changes may be lost, but
 * their versions were seen already (as DNS serials): they must not come a second time. */
void hm_records_skip(struct hm_records *records, uint64_t versions);

/* Version of a scope; 0 when it never changed. */
uint64_t hm_records_version(const struct hm_records *records, const struct hm_name *scope);
bool hm_records_has_scope(const struct hm_records *records, const struct hm_name *scope);
void hm_records_fini(struct hm_records *records);
