/* Memory layout of the routing table, for table.c and table_writer.c only. */
#pragma once

#include "ngx_hivemind/routing/table/table.h"

/* Routes and indexes are aligned to this many bytes. A `unit_offset` is an offset in units of it.
 */
#define UNIT         64u
#define HEADER_BYTES 4096u

/* At the start of the memory. All fields are read and written atomically. */
struct hm_table_header {
    uint64_t size;   /* size of the memory; only grows */
    uint64_t index;  /* (offset of the index << 8) | log2(number of slots) */
    uint64_t reuses; /* how often memory of removed routes was released for new ones */
    uint64_t generation;
    uint64_t is_complete;
    uint64_t current;
    /* Number of routes with rules; raised before such a route appears, and lowered after it is
     * removed. */
    uint64_t routes_with_rules;
    uint64_t private_names; /* likewise for the routes with HM_ROUTE_PRIVATE */
    uint64_t abandoned_at;
    uint64_t paused_services; /* like `routes_with_rules`, for the services with a pause */
};

/* A slot of the index: the upper half of the key's hash, and the offset of the route. */
#define SLOT_FREE 0u
/* Marks the slot of a removed route; no route has offset 1, which is in the header. */
#define SLOT_GONE 1u

static inline struct hm_table_header *header_of(const struct hm_table *table)
{
    return (struct hm_table_header *)(void *)table->map;
}

static inline uint64_t slot_of(uint64_t hash, uint64_t unit_offset)
{
    return hash >> 32 << 32 | unit_offset;
}

/* The slots of the current index, or NULL when its offset is invalid. */
uint64_t *hm_table_slots(const struct hm_table *table, uint64_t *count);
/* Opens the route of a slot. False: the slot has none, or an invalid one. */
HM_MUST_USE bool hm_table_route(const struct hm_table *table, uint64_t slot, struct hm_route *out);
/* Finds the slot of a key, and opens its route. NULL: not found. */
uint64_t *hm_table_slot(const struct hm_table *table, const struct hm_route_key *key,
                        struct hm_route *out);
