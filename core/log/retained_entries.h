/* The retained entries of a log: the newest entries, which clients can read. Entries still in
 * the Raft log are looked up there. Older entries are stored here in packed form. */
#pragma once

#include "core/log/packed_entries.h"
#include "core/log/state_machine.h"

/* The limits ensure that a snapshot fits in one message. */
#define HM_KEEP_ENTRIES     65536u /* default number of retained entries */
#define HM_KEEP_ENTRIES_MAX 131072u
#define HM_KEEP_BYTES_MAX   (8u << 20)

/* Retention limits of a log. Zero retains nothing. */
struct hm_log_retention {
    uint32_t entries; /* maximum number of retained entries; <= HM_KEEP_ENTRIES_MAX */
    /* Maximum size of the retained entries; <= HM_KEEP_BYTES_MAX. The newest entry is always
     * retained. */
    uint32_t bytes;
};

/* A retained entry that is still in the Raft log. */
struct hm_retained_raft_entry {
    uint64_t raft_index;
    uint64_t time_ms;
    uint32_t bytes; /* size of the entry's data */
    uint32_t mark;  /* hm_packed_mark of the entry's session and seq */
};

/* Gets the encoded log_request at a Raft index. Returns false if the entry was compacted. */
typedef bool hm_retained_body(void *context, uint64_t raft_index, struct hm_bytes *out);

/* Retained entries with contiguous ascending indexes: first `packed`, then `locations`. A zeroed
 * struct is valid and retains nothing. */
struct hm_retained_entries {
    struct hm_log_retention keep;
    /* Reads an entry's body from the Raft log; NULL: all entries are packed. */
    hm_retained_body *body;
    void *context; /* passed to `body` */
    uint64_t last; /* index of the newest entry */
    struct hm_packed packed;
    /* Entries held in the Raft log: `location_count` items from index `location_first`. */
    struct hm_retained_raft_entry *locations;
    size_t location_first;
    size_t location_count;
    uint64_t bytes;
};

/* Changes the limits, and immediately drops the oldest entries that exceed them. */
void hm_retained_limit(struct hm_retained_entries *retained, struct hm_log_retention keep);
/* Appends the next entry. `raft_index` is the index at which `body` finds the entry. */
void hm_retained_add(struct hm_retained_entries *retained, const struct hm_log_entry *entry,
                     uint64_t raft_index);
size_t hm_retained_count(const struct hm_retained_entries *retained);
/* Gets an entry, whose data is valid until the next change. Returns false if it is not retained. */
bool hm_retained_find(const struct hm_retained_entries *retained, uint64_t index,
                      struct hm_log_item *out);
/* Returns the index of the newest retained entry with this session and seq, or 0. */
uint64_t hm_retained_written(const struct hm_retained_entries *retained,
                             const struct hm_id *session, uint64_t seq);
/* Copies the entries up to `raft_index` out of the Raft log. Call before Raft drops them. */
void hm_retained_pack(struct hm_retained_entries *retained, uint64_t raft_index);
/* Replaces the retained entries. Returns HM_BAD_BYTES, and changes nothing, if the indexes have
 * gaps or do not end at `last`. */
HM_MUST_USE enum hm_status hm_retained_load(struct hm_retained_entries *retained,
                                            struct hm_log_retention keep,
                                            const struct hm_log_item *items, size_t count,
                                            uint64_t last);
void hm_retained_entries_fini(struct hm_retained_entries *retained);
