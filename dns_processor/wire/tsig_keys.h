/* The table of TSIG keys for the threads of the DNS server. It is immutable; a change replaces the
 * whole table. */
#pragma once

#include "dns_processor/wire/tsig.h"

struct hm_dns_tsig_keys {
    size_t count;
    struct hm_dns_tsig_key keys[]; /* sorted by hm_dns_tsig_keys_sort; names are unique */
};

/* Creates a table with `count` zeroed keys. */
struct hm_dns_tsig_keys *hm_dns_tsig_keys_new(size_t count);
/* Call this after all keys were set. */
void hm_dns_tsig_keys_sort(struct hm_dns_tsig_keys *keys);
/* Wipes and frees the table, which may be NULL. */
void hm_dns_tsig_keys_free(struct hm_dns_tsig_keys *keys);

/* Implements hm_dns_tsig_find. `context` points to a pointer to the table. */
bool hm_dns_tsig_keys_find(void *context, const struct hm_dns_name *name,
                           struct hm_dns_tsig_key *out);
