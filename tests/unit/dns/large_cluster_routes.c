#include "tests/unit/dns/large_cluster_routes.h"

#include "core/node/modules.h"

static struct large_cluster_routes *follower;

/* NOLINTBEGIN(bugprone-reserved-identifier): the linker option --wrap requires these names. */
typeof(hm_modules_catalog_changed) __real_hm_modules_catalog_changed,
    __wrap_hm_modules_catalog_changed;

void __wrap_hm_modules_catalog_changed(void *context, const struct hm_change_note *note)
{
    if (follower) {
        hm_route_builder_mark_outdated(&follower->builder, note);
    }
    __real_hm_modules_catalog_changed(context, note);
}
/* NOLINTEND(bugprone-reserved-identifier) */

struct large_cluster_routes *large_cluster_routes_new()
{
    HM_ASSERT(!follower);
    follower = hm_alloc(1, sizeof *follower);
    follower->builder.all = true;
    const bool is_open = hm_table_create(&follower->table) == HM_OK &&
                         hm_writer_open(&follower->writer, &follower->table) == HM_OK;
    HM_ASSERT(is_open);
    return follower;
}

void large_cluster_routes_free(struct large_cluster_routes *routes)
{
    follower = nullptr;
    hm_route_builder_fini(&routes->builder);
    hm_writer_close(&routes->writer);
    hm_table_close(&routes->table);
    hm_free(routes);
}

void large_cluster_routes_publish(struct large_cluster_routes *routes,
                                  const struct large_cluster *cluster)
{
    while (!hm_route_builder_is_idle(&routes->builder)) {
        (void)hm_route_builder_publish(&routes->builder, &routes->writer,
                                       hm_node_catalog(cluster->node), hm_node_view(cluster->node),
                                       &routes->known, cluster->now);
    }
}
