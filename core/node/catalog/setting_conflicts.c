#include "core/node/catalog/setting_conflicts.h"

static struct hm_vhost_routes *find_vhost(const struct hm_setting_conflicts *conflicts,
                                          struct hm_bytes vhost)
{
    uint32_t slot = HM_INDEX_FIND(&conflicts->by_vhost, hm_hash(0, vhost), at,
                                  hm_bytes_equal(conflicts->vhosts[at].vhost, vhost));
    return slot == HM_INDEX_END ? NULL : &conflicts->vhosts[slot];
}

static void merge_routes(struct hm_vhost_routes *vhost, const struct hm_site_settings *routes)
{
    if (!hm_site_settings_find_extra(routes, &vhost->routes)) {
        return;
    }
    if (vhost->is_shared) {
        struct hm_site_settings copy = {0};
        hm_site_settings_merge_set(&copy, &vhost->routes);
        vhost->routes = copy;
        vhost->is_shared = false;
    }
    hm_site_settings_merge_set(&vhost->routes, routes);
}

void hm_setting_conflicts_add(struct hm_setting_conflicts *conflicts,
                              const struct hm_service *instance, const struct hm_split *split)
{
    HM_LOCAL(hm_site_settings, routes);
    size_t earlier_vhost_count = conflicts->vhost_count;
    hm_site_settings_merge_service(&conflicts->of_service, split, instance);
    hm_site_settings_merge_routes(&routes, instance);
    HM_EACH(instance->vhosts, routes.count ? instance->vhosts_count : 0, vhost) {
        struct hm_vhost_routes *known = find_vhost(conflicts, vhost->name);
        if (known) {
            merge_routes(known, &routes);
        } else {
            hm_index_add(&conflicts->by_vhost, hm_hash(0, vhost->name),
                         (uint32_t)conflicts->vhost_count);
            HM_APPEND(conflicts->vhosts, conflicts->vhost_count) =
                (struct hm_vhost_routes){.vhost = vhost->name, .routes = routes, .is_shared = true};
        }
    }
    if (conflicts->vhost_count > earlier_vhost_count) {
        HM_APPEND(conflicts->shared, conflicts->shared_count) = routes;
        routes = (struct hm_site_settings){0};
    }
}

const char *hm_setting_conflicts_find(const struct hm_setting_conflicts *conflicts,
                                      const struct hm_service *instance)
{
    HM_LOCAL(hm_site_settings, own);
    HM_LOCAL(hm_site_settings, own_routes);
    hm_site_settings_merge_service(&own, NULL, instance);
    hm_site_settings_merge_routes(&own_routes, instance);
    const char *tag = hm_site_settings_find_extra(&conflicts->of_service, &own);
    for (uint32_t i = 0; !tag && conflicts->vhost_count && i < instance->vhosts_count; i++) {
        const struct hm_vhost_routes *known = find_vhost(conflicts, instance->vhosts[i].name);
        tag = known ? hm_site_settings_find_extra(&known->routes, &own_routes) : NULL;
    }
    return tag;
}

void hm_setting_conflicts_fini(struct hm_setting_conflicts *conflicts)
{
    HM_EACH(conflicts->vhosts, conflicts->vhost_count, one) {
        if (!one->is_shared) {
            hm_site_settings_fini(&one->routes);
        }
    }
    HM_FREE_ALL(conflicts->shared, conflicts->shared_count, routes, hm_site_settings_fini(routes));
    hm_free(conflicts->vhosts);
    hm_index_fini(&conflicts->by_vhost);
    hm_site_settings_fini(&conflicts->of_service);
    *conflicts = (struct hm_setting_conflicts){0};
}
