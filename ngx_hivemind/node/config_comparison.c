#include "ngx_hivemind/node/config_comparison.h"

#include "core/base/hash_index.h"

#include <hivemind/sites.h>
#include <jansson.h>

#define DIFFERENCES_MAX 32u
#define ITEMS_MAX       1024u /* maximum number of items in one comparison */

/* An item that at least one node of the compared group has. */
struct expected_item {
    struct hm_local_item item; /* the item as the first node that has it publishes it */
    struct hm_bytes node;
    size_t seen_by; /* number of the last node that has the item */
};

struct comparison {
    const struct hm_module_ctx *ctx;
    /* true: compare the nodes that serve sites; false: compare the other nodes. */
    bool serves_sites;
    struct expected_item *expected;
    size_t count;
    struct hm_index by_description;
    json_t *differences;
};

/* Iterates over the nodes of the group, from *cursor = 0. Sets `items` to the node's list. */
static bool next_node(const struct comparison *comparison, size_t *cursor, struct hm_bytes *name,
                      struct hm_bytes *items)
{
    const struct hm_module_record *node;
    while ((node = hm_role_next_record(comparison->ctx, HM_SCOPE_CONSUMERS, cursor))) {
        if (hm_consumer_is_live(node, HM_NGINX_ROLE) &&
            hm_consumer_is_live(node, HM_NGINX_NO_SITES) != comparison->serves_sites) {
            const struct hm_module_record *record =
                hm_role_record(comparison->ctx, HM_LOCAL_CONFIG_SCOPE, node->key);
            *name = node->key;
            *items = record ? record->value : (struct hm_bytes){0};
            return true;
        }
    }
    return false;
}

static struct expected_item *find_expected(const struct comparison *comparison,
                                           struct hm_bytes description)
{
    uint32_t slot =
        HM_INDEX_FIND(&comparison->by_description, hm_hash(0, description), at,
                      hm_bytes_equal(comparison->expected[at].item.description, description));
    return slot == HM_INDEX_END ? NULL : &comparison->expected[slot];
}

static void collect_items(struct comparison *comparison)
{
    struct hm_bytes node, items;
    struct hm_local_item item;
    for (size_t cursor = 0; next_node(comparison, &cursor, &node, &items);) {
        while (comparison->count < ITEMS_MAX && hm_local_config_next(&items, &item)) {
            if (!find_expected(comparison, item.description)) {
                hm_index_add(&comparison->by_description, hm_hash(0, item.description),
                             (uint32_t)comparison->count);
                HM_APPEND(comparison->expected, comparison->count) =
                    (struct expected_item){.item = item, .node = node};
            }
        }
    }
}

static void add_difference(struct comparison *comparison, struct hm_bytes node,
                           const struct expected_item *expected, bool is_missing)
{
    if (json_array_size(comparison->differences) < DIFFERENCES_MAX) {
        const struct hm_local_item *item = &expected->item;
        json_array_append_new(comparison->differences,
                              json_pack("{s:s#, s:s#, s:s#, s:s#, s:b, s:b}", "node", node.data,
                                        (int)node.size, "other", expected->node.data,
                                        (int)expected->node.size, "item", item->description.data,
                                        (int)item->description.size, "file", item->file.data,
                                        (int)item->file.size, "missing", is_missing, "serves_sites",
                                        comparison->serves_sites));
    }
}

static void compare_nodes(struct comparison *comparison)
{
    struct hm_bytes node, items;
    struct hm_local_item item;
    for (size_t cursor = 0; next_node(comparison, &cursor, &node, &items);) {
        while (hm_local_config_next(&items, &item)) {
            struct expected_item *expected = find_expected(comparison, item.description);
            if (!expected || expected->seen_by == cursor) {
                continue;
            }
            expected->seen_by = cursor;
            if (!hm_bytes_equal(expected->item.checksum, item.checksum)) {
                add_difference(comparison, node, expected, false);
            }
        }
        HM_EACH(comparison->expected, comparison->count, expected) {
            if (expected->seen_by != cursor) {
                add_difference(comparison, node, expected, true);
            }
        }
    }
}

void hm_local_config_compare(const struct hm_module_ctx *ctx, struct hm_buf *json)
{
    json_auto_t *differences = json_array();
    for (int serves_sites = 1; serves_sites >= 0; serves_sites--) {
        struct comparison comparison = {ctx, serves_sites, .differences = differences};
        collect_items(&comparison);
        compare_nodes(&comparison);
        hm_free(comparison.expected);
        hm_index_fini(&comparison.by_description);
    }
    HM_AUTO_FREE char *text = json_dumps(differences, JSON_COMPACT);
    hm_buf_append_text(json, text ? text : "[]");
}
