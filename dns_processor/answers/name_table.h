/* A hash table of the names in a map (answer_map.h), with linear probing. Readers neither lock nor
 * allocate; a thread that calls hm_dns_name_table_find must be registered with urcu_qsbr and
 * online. All other functions are for the single writer. */
#pragma once

#include "dns_processor/wire/name.h"

struct hm_dns_node;

struct hm_dns_name_table {
    struct hm_dns_slots *slots; /* replaced when the table grows */
    size_t count;               /* number of nodes; other threads may read it */
    /* Number of non-empty slots, including tombstones, which the next rehash discards. */
    size_t used;
};

/* Returns the nonzero hash of a name in lower-case wire format. */
uint64_t hm_dns_name_hash(struct hm_bytes name);
/* Returns hm_dns_name_hash of a zone name. */
static inline uint64_t hm_dns_apex_hash(const struct hm_dns_name *apex)
{
    return hm_dns_name_hash(hm_dns_name_bytes(apex));
}

void hm_dns_name_table_init(struct hm_dns_name_table *table);
/* Frees the table, but not the nodes. There must be no readers any more. */
void hm_dns_name_table_fini(struct hm_dns_name_table *table);

/* Finds the node of a name in lower-case wire form, or NULL. It is valid until the reader's next
 * quiescent state. */
struct hm_dns_node *hm_dns_name_table_find(const struct hm_dns_name_table *table,
                                           struct hm_bytes name);

/* Prefetches the memory for a batch of lookups. In a large table, each lookup has two or three
 * cache misses; prefetching overlaps them. The names need not be valid or in lower case. */
#define HM_DNS_PREFETCH_MAX 32
void hm_dns_name_table_prefetch(const struct hm_dns_name_table *table, const struct hm_bytes *names,
                                size_t count);

/* Adds a node, or replaces the one with the same name. Returns the replaced node, which the caller
 * may free after a grace period; NULL: the name is new. */
struct hm_dns_node *hm_dns_name_table_put(struct hm_dns_name_table *table,
                                          struct hm_dns_node *node);

/* Removes a node of the table, which the caller may free after a grace period. */
void hm_dns_name_table_remove(struct hm_dns_name_table *table, const struct hm_dns_node *node);

/* Iterates over all nodes: `*at` is 0 at first. NULL at the end. */
struct hm_dns_node *hm_dns_name_table_next(const struct hm_dns_name_table *table, size_t *at);
