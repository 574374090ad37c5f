/* A case-insensitive set of name pairs, searchable by either name. Uses:
 * - host and address, for PTR records;
 * - synthetic host and service, because several services can use one address;
 * - virtual host and service, so that a service change need not scan all virtual hosts. */
#pragma once

#include "core/base/hash_index.h"
#include "core/base/ids.h"

/* Pairs with the same right name form a linked list, because a service may have thousands of
 * pairs. */
struct hm_dns_pair {
    struct hm_bytes left; /* owned, at most HM_DOMAIN_MAX bytes; NULL in a free slot */
    struct hm_name right;
    uint32_t next;   /* next slot + 1 in the list or the free list; 0: end */
    uint32_t before; /* previous slot + 1; 0: head of the list */
};

/* A zeroed struct is a valid empty set. */
struct hm_dns_pairs {
    struct hm_dns_pair *items;
    size_t count;        /* number of slots, including free slots */
    uint32_t first_free; /* the first free slot + 1, 0: none */
    struct hm_index by_left;
    struct hm_index by_right; /* indexes the head of each list */
};

/* Adds a pair. Returns false if it already exists. */
bool hm_dns_pairs_add(struct hm_dns_pairs *pairs, struct hm_bytes left,
                      const struct hm_name *right);
/* Removes one pair with this left name and stores its right name in `right`. Returns false if
 * there is no such pair. */
bool hm_dns_pairs_take(struct hm_dns_pairs *pairs, struct hm_bytes left, struct hm_name *right);
/* Removes a pair, which must exist. */
void hm_dns_pairs_remove(struct hm_dns_pairs *pairs, struct hm_bytes left,
                         const struct hm_name *right);
/* Returns true if any pair has this left name. */
bool hm_dns_pairs_has(const struct hm_dns_pairs *pairs, struct hm_bytes left);
/* Iterates over the left names paired with `right`. Start with `*cursor` 0. Returns false at the
 * end. Any modification invalidates `left` and the cursor. */
bool hm_dns_pairs_next(const struct hm_dns_pairs *pairs, const struct hm_name *right,
                       uint32_t *cursor, struct hm_bytes *left);
void hm_dns_pairs_fini(struct hm_dns_pairs *pairs);
