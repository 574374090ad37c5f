#include "dns_processor/wire/tsig_keys.h"

#include <stdlib.h>

struct hm_dns_tsig_keys *hm_dns_tsig_keys_new(size_t count)
{
    struct hm_dns_tsig_keys *keys =
        hm_alloc(1, sizeof *keys + count * sizeof(struct hm_dns_tsig_key));
    keys->count = count;
    return keys;
}

static int compare_keys(const void *a, const void *b)
{
    const struct hm_dns_tsig_key *first = a;
    const struct hm_dns_tsig_key *second = b;
    return hm_bytes_compare(hm_dns_name_bytes(&first->name), hm_dns_name_bytes(&second->name));
}

void hm_dns_tsig_keys_sort(struct hm_dns_tsig_keys *keys)
{
    HM_SORT(keys->keys, keys->count, compare_keys);
}

void hm_dns_tsig_keys_free(struct hm_dns_tsig_keys *keys)
{
    if (keys) {
        sodium_memzero(keys->keys, keys->count * sizeof *keys->keys);
        hm_free(keys);
    }
}

bool hm_dns_tsig_keys_find(void *context, const struct hm_dns_name *name,
                           struct hm_dns_tsig_key *out)
{
    const struct hm_dns_tsig_keys *const *table = context;
    const struct hm_dns_tsig_keys *keys = *table;
    struct hm_dns_tsig_key wanted = {.name = *name};
    const struct hm_dns_tsig_key *found =
        keys ? bsearch(&wanted, keys->keys, keys->count, sizeof *keys->keys, compare_keys) : NULL;
    if (!found) {
        return false;
    }
    *out = *found;
    return true;
}
