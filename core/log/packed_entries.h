/* A compact FIFO queue of log entries. Entries are stored in blocks and delta-encoded against
 * the previous entry. */
#pragma once

#include "core/wire/message.h"

struct hm_packed_block;

/* A zeroed struct is a valid empty queue. */
struct hm_packed {
    struct hm_packed_block *blocks; /* oldest first, at first .. first + count; none is empty */
    size_t first;
    size_t count;
    size_t items;         /* number of entries in all blocks */
    struct hm_buf open;   /* bytes of the newest block, to which entries are added */
    uint32_t open_count;  /* number of entries added to `open`, including dropped entries */
    struct hm_id session; /* session and time of the newest entry */
    uint64_t time_ms;
};

/* Appends an entry, whose index must directly follow the newest entry's. */
void hm_packed_add(struct hm_packed *packed, const struct hm_log_item *item);
/* Drops the oldest entry and returns the size of its data. The queue must not be empty. */
size_t hm_packed_drop_oldest(struct hm_packed *packed);
/* Gets the entry at `index`, which must exist. Its data is valid until the next change. */
void hm_packed_find(const struct hm_packed *packed, uint64_t index, struct hm_log_item *out);
/* Returns the index of the newest entry with this session and seq, or 0. */
uint64_t hm_packed_written(const struct hm_packed *packed, const struct hm_id *session,
                           uint64_t seq);
/* Returns a hash of a session and a seq, which lets a search skip entries without decoding them. */
uint32_t hm_packed_mark(const struct hm_id *session, uint64_t seq);
void hm_packed_fini(struct hm_packed *packed);
