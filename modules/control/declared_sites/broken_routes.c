#include "modules/control/declared_sites/broken_routes.h"

#include "core/node/catalog/service_index.h"
#include "core/node/runtime/node_struct.h"
#include "core/service/site_settings.h"
#include "core/state/declared_sites.h"
#include "core/wire/setting_review.h"

#define LINES_BYTES_MAX (128u << 10)

static bool is_working(const struct hm_instance_set *set)
{
    return hm_instance_set_evaluate(set).cause == HM_CAUSE_NONE;
}

/* Returns true if an instance works that a public route may use. */
static bool has_public_instance(const struct hm_records *records,
                                const struct hm_service_availability *service)
{
    return is_working(&service->without_vhost) ||
           HM_FIND(service->sites, service->site_count, site,
                   is_working(&site->announced) &&
                       (site->is_declared || !hm_site_has_allowlist(records, site->vhost)));
}

/* Appends a route of the site to `target`, or returns false if no route is affected. */
static bool add_route(const struct hm_module_ctx *ctx, struct hm_bytes name,
                      const struct hm_name *target, bool only_if_public, struct hm_buf *out)
{
    HM_LOCAL(hm_arena, arena);
    const struct hm_records *records = hm_module_records(ctx);
    const struct hm_name owner = hm_site_owner_of(records, name);
    struct hm_declared_name declared;
    if (hm_name_equal(&owner, target) ||
        !hm_service_index_find(hm_catalog_offers(ctx->node->catalog), &owner) ||
        !hm_declared_name_find(records, name, &arena, &declared)) {
        return false;
    }
    HM_EACH(declared.site.routes, declared.site.routes_count, route) {
        bool is_public =
            hm_site_allow_is_public(declared.site.allow) && hm_site_allow_is_public(route->allow);
        if (hm_name_equal(&route->service, target) && (is_public || !only_if_public)) {
            hm_buf_printf(
                out, "%.*s %s %s " HM_PATH_ROUTE_TAG "%.*s=%s\n", HM_TEXT(name), owner.text,
                only_if_public ? HM_DECLARED_ROUTE_INTERNAL : HM_DECLARED_ROUTE_UNAVAILABLE,
                HM_TEXT(route->prefix), target->text);
            return true;
        }
    }
    return false;
}

static void check_target(const struct hm_module_ctx *ctx, const struct hm_name *target,
                         struct hm_buf *out)
{
    const struct hm_catalog *catalog = ctx->node->catalog;
    const struct hm_records *records = hm_module_records(ctx);
    const struct hm_indexed_service *offer =
        hm_service_index_find(hm_catalog_offers(catalog), target);
    const struct hm_service_availability *service =
        offer ? hm_catalog_availability(catalog, offer) : NULL;
    if (service && has_public_instance(records, service)) {
        return;
    }
    struct hm_range sites = hm_site_uses_of(records, target, HM_SITE_USE_ROUTE);
    for (size_t i = sites.first; i < sites.end; i++) {
        if (add_route(ctx, hm_site_use_name(records->items[i]->key), target,
                      service && is_working(&service->all), out)) {
            return;
        }
    }
}

void hm_list_broken_declared_routes(const struct hm_module_ctx *ctx, struct hm_buf *out)
{
    size_t end = out->size + LINES_BYTES_MAX;
    const struct hm_records *records = hm_module_records(ctx);
    struct hm_range uses = hm_records_range(records, HM_SCOPE_SITE_USES);
    struct hm_name checked = {0};
    for (size_t i = uses.first; ctx->node->catalog && i < uses.end && out->size < end; i++) {
        const struct hm_name service = hm_site_use_service(records->items[i]->key);
        if (!hm_name_equal(&service, &checked)) {
            checked = service;
            check_target(ctx, &service, out);
        }
    }
}
