/* The single writer of the routing table. The cost of a change depends on the size of the changed
 * route only. The table grows on demand. */
#pragma once

#include "ngx_hivemind/routing/table/route_keys.h"
#include "ngx_hivemind/routing/table/table.h"

/* Size classes of memory: powers of two, from one unit to the largest table. */
#define HM_WRITER_CLASSES 25

/* Free memory of one size class. */
struct hm_free_blocks {
    uint32_t *items;
    size_t count;
};

struct hm_writer {
    struct hm_table *table;
    uint64_t end;        /* offset from which the memory was never used */
    uint64_t used_slots; /* number of index slots that are not free */
    uint64_t routes;     /* number of index slots with a route */
    struct hm_free_blocks free_blocks[HM_WRITER_CLASSES]; /* memory that no reader can see */
    struct hm_free_blocks freed[HM_WRITER_CLASSES]; /* memory of removed routes, which a reader may
                                                  still read */
    /* The routes that were changed or removed since hm_route_keys_fini, for the table's file. */
    struct hm_route_keys changes;
};

/* Makes this process the table's writer until hm_writer_close or its end. The table is valid even
 * if the previous writer died during a change. HM_BUSY: another process is the writer. */
HM_MUST_USE enum hm_status hm_writer_open(struct hm_writer *writer, struct hm_table *table);
void hm_writer_close(struct hm_writer *writer);

/* Adds a route (made by hm_route_put_..), or replaces the one with the same key. Does nothing if
 * the route is unchanged. HM_FULL: no memory, and the table is as before; a route that is no larger
 * than the one it replaces always succeeds. */
HM_MUST_USE enum hm_status hm_writer_put(struct hm_writer *writer, struct hm_bytes route);
/* Removes the route of this key, if there is one. */
void hm_writer_remove(struct hm_writer *writer, const struct hm_route_key *key);
/* Marks the table as holding the complete cluster state. */
void hm_writer_mark_complete(struct hm_writer *writer);
/* Marks the table as current, which implies complete, or as stale. */
void hm_writer_current(struct hm_writer *writer, bool current);
/* Records that the writer exits at `now`, so that readers can notice if no writer follows. */
void hm_writer_abandon(struct hm_writer *writer, hm_ms now);
