/* The kept entries of a log: the newest ones, which can be read. An entry that Raft's log still has
 * is looked up there; the others are packed here. */
#pragma once

#include "core/log/packed_entries.h"
#include "core/log/state_machine.h"

/* Limits with which a snapshot fits one message. */
#define HM_KEEP_ENTRIES     65536u /* of a log that says nothing else */
#define HM_KEEP_ENTRIES_MAX 131072u
#define HM_KEEP_BYTES_MAX   (8u << 20)

/* How many entries of a log are kept; zeros: none. */
struct hm_keep {
    uint32_t entries; /* <= HM_KEEP_ENTRIES_MAX */
    uint32_t bytes;   /* <= HM_KEEP_BYTES_MAX; the newest entry is kept whatever its size */
};

/* A kept entry that is in Raft's log. */
struct hm_kept_in_raft {
    uint64_t raft_index;
    uint64_t time_ms;
    uint32_t bytes; /* of its data */
    uint32_t mark;  /* hm_packed_mark */
};

/* Gives the encoded log_request at a Raft index. False: a snapshot has replaced that part of the
 * log. */
typedef bool hm_kept_body(void *context, uint64_t raft_index, struct hm_bytes *out);

/* Kept entries, by rising index without a gap: first `packed`, then `places`. All zero is a valid
 * empty value that keeps nothing. */
struct hm_kept {
    struct hm_keep keep;
    hm_kept_body *body; /* NULL: all are packed */
    void *context;      /* of `body` */
    uint64_t last;      /* index of the newest */
    struct hm_packed packed;
    struct hm_kept_in_raft *places; /* at place_first .. place_first + place_count */
    size_t place_first;
    size_t place_count;
    uint64_t bytes;
};

/* Changes the limits, and drops the oldest entries at once if there are too many. */
void hm_kept_limit(struct hm_kept *kept, struct hm_keep keep);
/* Adds the entry behind the newest. `raft_index`: where `body` finds it. */
void hm_kept_add(struct hm_kept *kept, const struct hm_log_entry *entry, uint64_t raft_index);
size_t hm_kept_count(const struct hm_kept *kept);
/* False: the entry is not kept. What `out` points to is valid until the next change. */
bool hm_kept_find(const struct hm_kept *kept, uint64_t index, struct hm_log_item *out);
/* The index of the newest entry with this session and seq; 0: none is kept. */
uint64_t hm_kept_written(const struct hm_kept *kept, const struct hm_id *session, uint64_t seq);
/* Copies the entries up to this index of Raft's log, which is about to drop them. */
void hm_kept_pack(struct hm_kept *kept, uint64_t raft_index);
/* Replaces the kept entries. HM_BAD_BYTES: their indexes have gaps or do not end at `last`, and
 * nothing has changed. */
HM_MUST_USE enum hm_status hm_kept_load(struct hm_kept *kept, struct hm_keep keep,
                                        const struct hm_log_item *items, size_t count,
                                        uint64_t last);
void hm_kept_fini(struct hm_kept *kept);
