/* Compares two parsed configurations to find the keys that a reload changes. */
#include "core/base/memory.h"
#include "core/conf/printer.h"

#include <string.h>

static bool same_names(const struct hm_conf_node *a, const struct hm_conf_node *b)
{
    for (const struct hm_conf_node *node = a->first; node; node = node->next) {
        if (!hm_conf_same(node, hm_conf_child(b, node->name))) {
            return false;
        }
    }
    return a->count == b->count;
}

static bool same_value(const struct hm_conf_node *a, const struct hm_conf_node *b)
{
    switch (a->key->type) {
    case HM_CONF_FLAG:
    case HM_CONF_INTEGER:
    case HM_CONF_SIZE:
    case HM_CONF_DURATION:
        return a->integer == b->integer;
    case HM_CONF_IP:
    case HM_CONF_ADDRESS:
    case HM_CONF_HOST:
    case HM_CONF_PREFIX:
        return a->integer == b->integer && hm_addr_equal(&a->addr, &b->addr) &&
               (a->addr.family != 0 || strcmp(a->text, b->text) == 0);
    default:
        return strcmp(a->text, b->text) == 0;
    }
}

bool hm_conf_same(const struct hm_conf_node *a, const struct hm_conf_node *b)
{
    if (a == b || !a || !b) {
        return a == b;
    }
    if (a->shape != b->shape || (a->schema == NULL) != (b->schema == NULL)) {
        return false;
    }
    bool list = a->shape == HM_CONF_LIST;
    if (!list && (a->schema || a->shape != HM_CONF_ONE)) {
        /* An empty map, such as `dnssec: {}`, differs from an absent map. */
        return !a->origin.line == !b->origin.line && same_names(a, b);
    }
    if (!list) {
        return same_value(a, b);
    }
    const struct hm_conf_node *left = a->first, *right = b->first;
    while (left && right && hm_conf_same(left, right)) {
        left = left->next;
        right = right->next;
    }
    return !left && !right;
}

static void add_change(struct hm_conf_diff *diff, const char *prefix,
                       const struct hm_conf_node *map, const struct hm_conf_node *before,
                       const struct hm_conf_node *after)
{
    const struct hm_conf_node *either = after ? after : before;
    struct hm_buf path = {0};
    hm_buf_printf(&path, "%s%s", prefix, either->name);
    HM_APPEND(diff->items, diff->count) = (struct hm_conf_change){
        .path = hm_buf_text(&path),
        .live = either->key->live,
        .map = map,
        .before = before,
        .after = after,
    };
    diff->restarts += !either->key->live;
}

static void compare_maps(const struct hm_conf_node *before, const struct hm_conf_node *after,
                         const char *prefix, struct hm_conf_diff *diff);

static bool is_map(const struct hm_conf_node *node)
{
    return node && node->schema && node->shape == HM_CONF_ONE;
}

static void compare_nodes(const struct hm_conf_node *map, const struct hm_conf_node *before,
                          const struct hm_conf_node *after, const char *prefix,
                          struct hm_conf_diff *diff)
{
    if (is_map(before) && is_map(after)) {
        HM_LOCAL(hm_buf, path);
        hm_buf_printf(&path, "%s%s.", prefix, after->name);
        compare_maps(before, after, hm_buf_text(&path), diff);
    } else if (!hm_conf_same(before, after)) {
        add_change(diff, prefix, map, before, after);
    }
}

static void compare_maps(const struct hm_conf_node *before, const struct hm_conf_node *after,
                         const char *prefix, struct hm_conf_diff *diff)
{
    for (const struct hm_conf_node *node = before->first; node; node = node->next) {
        compare_nodes(after, node, hm_conf_child(after, node->name), prefix, diff);
    }
    for (const struct hm_conf_node *node = after->first; node; node = node->next) {
        if (!hm_conf_child(before, node->name)) {
            compare_nodes(after, NULL, node, prefix, diff);
        }
    }
}

void hm_conf_diff(const struct hm_conf_node *before, const struct hm_conf_node *after,
                  struct hm_conf_diff *out)
{
    *out = (struct hm_conf_diff){0};
    compare_maps(before, after, "", out);
}

void hm_conf_diff_fini(struct hm_conf_diff *diff)
{
    HM_FREE_ALL(diff->items, diff->count, item, hm_free(item->path));
    *diff = (struct hm_conf_diff){0};
}
