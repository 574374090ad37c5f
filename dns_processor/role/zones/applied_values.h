/* Hashes of a zone's values from the time when this node last applied its configuration. They tell
 * a start which values were edited, and whether the cluster has changed the same values. */
#pragma once

#include <hivemind/codec.h>

/* The six settings, one option, the records of one name, or the zone file. A hash is 0 if the value
 * is absent. */
struct hm_dns_value_hashes {
    uint64_t key; /* never 0 */
    uint64_t configured;
    uint64_t committed; /* differs from `configured` if the node has reported a difference */
};

/* A zeroed struct is valid, and means that the node knows no earlier configuration of the zone. */
struct hm_dns_applied_values {
    struct hm_dns_value_hashes *items; /* sorted by key; without the zone file */
    size_t count;
    struct hm_dns_value_hashes file; /* `key` is 0 if the zone file is not known */
};

/* Hashes the two versions of a record. A version that is nullptr is absent. */
struct hm_dns_value_hashes hm_dns_hash_value(const char *scope, struct hm_bytes key,
                                             const struct hm_bytes *configured,
                                             const struct hm_bytes *committed);
/* Returns true if a start must commit the value: the configuration has changed since `before`, and
 * the cluster has nothing that the edit would overwrite. Returns false if `before` is zeroed. */
bool hm_dns_is_edit_since(const struct hm_dns_value_hashes *before,
                          const struct hm_dns_value_hashes *now);
/* Like hm_dns_is_edit_since, for the item of `applied` with the key of `now`. */
bool hm_dns_applied_has_edit(const struct hm_dns_applied_values *applied,
                             const struct hm_dns_value_hashes *now);
/* Replaces the items, and takes ownership of `items`, which may be unsorted but not empty. */
void hm_dns_applied_set(struct hm_dns_applied_values *applied, struct hm_dns_value_hashes *items,
                        size_t count);
void hm_dns_applied_write(const struct hm_dns_applied_values *applied, struct hm_buf *out);
/* Returns values that the caller owns. They are zeroed if the bytes are invalid. */
struct hm_dns_applied_values hm_dns_applied_read(struct hm_reader *in);
void hm_dns_applied_fini(struct hm_dns_applied_values *applied);
