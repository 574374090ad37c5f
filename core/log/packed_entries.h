/* A compact queue of log entries: blocks, in which an entry stores only what differs from the one
 * before it. Entries are added at one end and dropped at the other. */
#pragma once

#include "core/wire/message.h"

struct hm_packed_block;

/* All zero is a valid empty queue. */
struct hm_packed {
    struct hm_packed_block *blocks; /* oldest first, at first .. first + count; none is empty */
    size_t first;
    size_t count;
    size_t items;         /* in all blocks */
    struct hm_buf open;   /* bytes of the newest block, to which entries are added */
    uint32_t open_count;  /* entries added to it, dropped ones included */
    struct hm_id session; /* of the newest entry */
    uint64_t time_ms;
};

/* Adds an entry, whose index is one above that of the newest. */
void hm_packed_add(struct hm_packed *packed, const struct hm_log_item *item);
/* Drops the oldest entry, of which there must be one. Returns the size of its data. */
size_t hm_packed_drop_oldest(struct hm_packed *packed);
/* The entry at `index`, which must exist. What `out` points to is valid until the next change. */
void hm_packed_find(const struct hm_packed *packed, uint64_t index, struct hm_log_item *out);
/* The index of the newest with this session and seq; 0: none has. */
uint64_t hm_packed_written(const struct hm_packed *packed, const struct hm_id *session,
                           uint64_t seq);
/* A hash of a session and a seq, so that a search need not decode the other entries. */
uint32_t hm_packed_mark(const struct hm_id *session, uint64_t seq);
void hm_packed_fini(struct hm_packed *packed);
