/* The records of the replicated state: (scope, key) -> bytes, sorted. Each scope has a version,
 * which counts the events that changed it. */
#pragma once

#include "core/wire/message.h"

#define HM_SCOPES_MAX  256
#define HM_RECORDS_MAX (1u << 20) /* the most records that a snapshot can hold */

/* A zero-initialized struct is a valid empty table. */
struct hm_records {
    struct hm_record **items; /* sorted by (scope, key); each owns its key and value */
    size_t count;
    size_t bytes;            /* total size of all keys and values */
    size_t hosts_cost;       /* hm_host_config_cost of all configs in HM_SCOPE_HOSTS */
    struct hm_scope *scopes; /* in order of creation */
    size_t scope_count;      /* number of scopes; <= HM_SCOPES_MAX */
};

const struct hm_record *hm_records_find(const struct hm_records *records,
                                        const struct hm_name *scope, struct hm_bytes key);
const struct hm_record *hm_records_of(const struct hm_records *records, const char *scope,
                                      struct hm_bytes key);
/* Finds a host's record in a scope whose keys are host IDs. Returns NULL if there is none. */
const struct hm_record *hm_records_of_host(const struct hm_records *records, const char *scope,
                                           const struct hm_id *host);
/* Returns the index of the first record after (scope, key), or records->count if there is none. */
size_t hm_records_after(const struct hm_records *records, const struct hm_name *scope,
                        struct hm_bytes key);

/* The records of a scope are items first .. end - 1. */
struct hm_range {
    size_t first;
    size_t end;
};
struct hm_range hm_records_range(const struct hm_records *records, const char *scope);

/* Sets a record for the event at `index`, copying the key and the value. Always increments the
 * scope's version. Returns false, and leaves the record unchanged, if a newer record was already
 * loaded from a page. */
bool hm_records_put(struct hm_records *records, const struct hm_name *scope, struct hm_bytes key,
                    struct hm_bytes value, uint64_t index);
/* Deletes a record under the same rules as hm_records_put. Returns false if nothing was deleted. */
bool hm_records_delete(struct hm_records *records, const struct hm_name *scope, struct hm_bytes key,
                       uint64_t index);

/* Applies the changes of one event. The version of each affected scope increases by one. */
void hm_records_change(struct hm_records *records, const struct hm_change *changes, size_t count,
                       uint64_t index);

/* Loads a record from a page that another node sent. The scope's version does not change. */
void hm_records_load(struct hm_records *records, const struct hm_record *record);
void hm_records_load_scope(struct hm_records *records, const struct hm_scope *scope);

/* Adds `versions` to the version of every scope. A recovery may lose the latest changes, whose
 * versions were already published as DNS serials and must not be reused. */
void hm_records_skip(struct hm_records *records, uint64_t versions);

/* Returns the version of a scope, or 0 if the scope has never changed. */
uint64_t hm_records_version(const struct hm_records *records, const struct hm_name *scope);
bool hm_records_has_scope(const struct hm_records *records, const struct hm_name *scope);
void hm_records_fini(struct hm_records *records);
