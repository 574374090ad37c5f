/* Collects changes of records before they are emitted, because each event moves the records. */
#pragma once

#include "core/base/hash_index.h"
#include "core/state/state.h"

/* A zeroed struct is an empty batch. Only the first change of a record counts. */
struct hm_change_batch {
    struct hm_change *items;
    size_t count;
    struct hm_index by_key;
    struct hm_arena arena;
};

/* Copies the key and the value. */
void hm_change_batch_put(struct hm_change_batch *batch, const char *scope, struct hm_bytes key,
                         struct hm_bytes value);
/* Does nothing if `record` is NULL. */
void hm_change_batch_delete(struct hm_change_batch *batch, const struct hm_record *record);
/* Emits the changes in as few events as possible. The index of the outcome is unchanged. */
void hm_change_batch_emit(struct hm_state *state, struct hm_change_batch *batch,
                          struct hm_outcome *out);
void hm_change_batch_fini(struct hm_change_batch *batch);

/* Deletes all but the newest `kept` records of a scope. The index of the outcome is unchanged. */
void hm_state_evict_oldest(struct hm_state *state, const char *scope, size_t kept,
                           struct hm_outcome *out);
