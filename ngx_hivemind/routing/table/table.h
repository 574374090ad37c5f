/* The routing table, which the node writes and every nginx worker reads: routes in shared memory,
 * with a hash index.
 *
 * Routes are immutable: a new version gets its own memory and replaces the old one in the index
 * with one atomic store, so the table stays valid if the writer dies at any point. Readers take no
 * lock and read in place. The writer raises the counter `reuses` before it overwrites memory of
 * removed routes, and a reader that finds the counter changed at its end must start again. The
 * memory has no name in the file system and is sealed against shrinking, so no file operation can
 * take it from the workers. Only the writer's process can write there: a reader's map cannot be
 * made writable, and nginx's workers do not have the descriptor. */
#pragma once

#include "ngx_hivemind/routing/table/table_route.h"

#include <sys/types.h>

struct hm_table {
    int fd;           /* descriptor of the shared memory; passed to the next writer process */
    uint8_t *map;     /* the mapped memory; NULL when the table is closed */
    size_t map_bytes; /* reserved address space; the memory behind it grows */
};

/* Creates an empty table. HM_IO, with errno: no memory, and the table is closed. */
HM_MUST_USE enum hm_status hm_table_create(struct hm_table *table);
/* Replaces the current mapping with a read-only mapping, or with one that only this process can
 * write. */
HM_MUST_USE bool hm_table_map(struct hm_table *table, bool writable);
void hm_table_close(struct hm_table *table);

/* One read of the table, from hm_table_begin to hm_table_end. */
struct hm_table_reader {
    const struct hm_table *table;
    uint64_t reuses;
};

/* False when there is no table. */
HM_MUST_USE bool hm_table_begin(const struct hm_table *table, struct hm_table_reader *reading);
/* False: no such route. */
HM_MUST_USE bool hm_table_find(const struct hm_table_reader *reading,
                               const struct hm_route_key *key, struct hm_route *out);
/* Finds the route for a domain name, or else the nearest wildcard route. A wildcard certificate
 * matches only one label. */
HM_MUST_USE bool hm_table_find_domain(const struct hm_table_reader *reading,
                                      enum hm_route_kind kind, struct hm_bytes name,
                                      struct hm_route *out);
/* Iterates over the routes, from *cursor = 0; false at the end. If the table changes meanwhile, a
 * route may be seen twice or missed. */
HM_MUST_USE bool hm_table_next(const struct hm_table_reader *reading, uint64_t *cursor,
                               struct hm_route *out);
/* True if everything that was read since hm_table_begin is valid. Otherwise discard it and begin
 * again. */
HM_MUST_USE bool hm_table_end(const struct hm_table_reader *reading);

/* Reads to attempt before giving up. For all of them to fail, the writer must reuse memory during
 * each. */
#define HM_TABLE_ATTEMPTS 64

struct hm_table_details {
    uint64_t generation; /* number of changes */
    uint64_t bytes;      /* memory in use or reserved */
    bool is_complete;    /* the table has held the complete state at some point */
    bool current; /* the node has the current state, so a missing route does not exist; false until
                     the node has synchronized after startup */
    bool has_rules;     /* false: no route has rules (site_rules.h) */
    hm_ms abandoned_at; /* see hm_writer_abandon; 0 once another writer has opened the table */
};

/* All zero when there is no table. */
struct hm_table_details hm_table_details(const struct hm_table *table);
/* Return only the fields that every request needs several times. */
uint64_t hm_table_generation(const struct hm_table *table);
bool hm_table_has_rules(const struct hm_table *table);
/* Returns false if no route has HM_ROUTE_PRIVATE. */
bool hm_table_has_private_names(const struct hm_table *table);
/* Returns false if no service is paused. */
bool hm_table_has_pauses(const struct hm_table *table);
