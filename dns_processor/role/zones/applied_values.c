#include "dns_processor/role/zones/applied_values.h"

#include "core/base/hash.h"
#include "core/base/memory.h"

#include <string.h>

static uint64_t hash_version(const struct hm_bytes *value)
{
    return value ? hm_hash(0, *value) | 1 : 0;
}

struct hm_dns_value_hashes hm_dns_hash_value(const char *scope, struct hm_bytes key,
                                             const struct hm_bytes *configured,
                                             const struct hm_bytes *committed)
{
    return (struct hm_dns_value_hashes){
        .key = hm_hash(hm_hash(0, hm_bytes_of_text(scope)), key) | 1,
        .configured = hash_version(configured),
        .committed = hash_version(committed),
    };
}

bool hm_dns_is_edit_since(const struct hm_dns_value_hashes *before,
                          const struct hm_dns_value_hashes *now)
{
    bool is_edited = before->key && now->configured != before->configured;
    /* The cluster may also have adopted this node's earlier value, as after `dns commit`. */
    bool is_free = now->committed == before->committed || now->committed == before->configured;
    return is_edited && is_free && now->configured != now->committed;
}

bool hm_dns_applied_has_edit(const struct hm_dns_applied_values *applied,
                             const struct hm_dns_value_hashes *now)
{
    if (applied->count == 0) {
        return false;
    }
    const struct hm_dns_value_hashes absent = {.key = now->key};
    size_t found = HM_SEARCH(applied->count, at, applied->items[at].key < now->key);
    bool exists = found < applied->count && applied->items[found].key == now->key;
    return hm_dns_is_edit_since(exists ? &applied->items[found] : &absent, now);
}

static int compare_keys(const void *left, const void *right)
{
    const struct hm_dns_value_hashes *a = left;
    const struct hm_dns_value_hashes *b = right;
    return (a->key > b->key) - (a->key < b->key);
}

void hm_dns_applied_set(struct hm_dns_applied_values *applied, struct hm_dns_value_hashes *items,
                        size_t count)
{
    HM_SORT(items, count, compare_keys);
    /* A reload visits thousands of unchanged zones, whose new arrays would fragment the heap. */
    if (count == applied->count && memcmp(items, applied->items, count * sizeof *items) == 0) {
        hm_free(items);
        return;
    }
    hm_free(applied->items);
    applied->items = items;
    applied->count = count;
}

static void write_hashes(const struct hm_dns_value_hashes *hashes, struct hm_buf *out)
{
    hm_put_u64(out, hashes->key);
    hm_put_u64(out, hashes->configured);
    hm_put_u64(out, hashes->committed);
}

void hm_dns_applied_write(const struct hm_dns_applied_values *applied, struct hm_buf *out)
{
    write_hashes(&applied->file, out);
    hm_put_varint(out, applied->count);
    HM_EACH(applied->items, applied->count, item) {
        write_hashes(item, out);
    }
}

static struct hm_dns_value_hashes read_hashes(struct hm_reader *in)
{
    struct hm_dns_value_hashes hashes = {.key = hm_get_u64(in)};
    hashes.configured = hm_get_u64(in);
    hashes.committed = hm_get_u64(in);
    return hashes;
}

struct hm_dns_applied_values hm_dns_applied_read(struct hm_reader *in)
{
    struct hm_dns_applied_values applied = {.file = read_hashes(in)};
    for (uint64_t left = hm_get_varint(in); left > 0 && !in->bad; left--) {
        HM_APPEND(applied.items, applied.count) = read_hashes(in);
    }
    if (in->bad) {
        hm_dns_applied_fini(&applied);
    }
    return applied;
}

void hm_dns_applied_fini(struct hm_dns_applied_values *applied)
{
    hm_free(applied->items);
    *applied = (struct hm_dns_applied_values){};
}
