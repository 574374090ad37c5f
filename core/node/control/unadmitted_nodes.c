#include "core/node/control/unadmitted_nodes.h"

#include "core/state/authorization/authorization.h"

#define RETENTION_MS 60000u

void hm_unadmitted_nodes_fini(struct hm_unadmitted_nodes *nodes)
{
    hm_free(nodes->items);
    *nodes = (struct hm_unadmitted_nodes){0};
}

/* Returns true if the operator has already admitted or revoked a node with this name. */
static bool is_resolved(const struct hm_view *view, const struct hm_name *name)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_authorization revocation;
    return hm_members_find_name(&view->members, name) ||
           hm_authorization_get(view, hm_authorization_path("revoked", name), &arena, &revocation);
}

void hm_unadmitted_nodes_add(const struct hm_node *node, struct hm_unadmitted_nodes *nodes,
                             const struct hm_join *join)
{
    const struct hm_name *name = &join->member.name;
    bool was_member = join->cluster == node->cluster;
    bool was_restored = node->view->epoch >= HM_EPOCH_RECOVERY;
    if (!was_member || !was_restored || !hm_name_is_label(name) || is_resolved(node->view, name)) {
        return;
    }
    HM_FILTER(nodes->items, nodes->count, one,
              node->now < one->expires_at && !hm_name_equal_nocase(&one->name, name));
    if (nodes->count == HM_UNADMITTED_NODES_MAX) {
        nodes->incomplete_until = node->now + RETENTION_MS;
        return;
    }
    HM_APPEND(nodes->items, nodes->count) =
        (struct hm_unadmitted_node){*name, join->member.addr, node->now + RETENTION_MS};
}

void hm_unadmitted_nodes_prune(const struct hm_node *node, struct hm_unadmitted_nodes *nodes)
{
    HM_FILTER(nodes->items, nodes->count, one,
              node->now < one->expires_at && !is_resolved(node->view, &one->name));
}
