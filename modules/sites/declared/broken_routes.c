#include "modules/sites/declared/broken_routes.h"

#include "core/node/catalog/service_index.h"
#include "core/node/runtime/node_struct.h"
#include "core/state/sites/declared_sites.h"
#include "core/wire/setting_review.h"

#define LINES_BYTES_MAX (128u << 10)

/* Appends a route or login of the site to `target`, or returns false if there is none. */
static bool add_route(const struct hm_module_ctx *ctx, struct hm_bytes name,
                      const struct hm_name *target, struct hm_buf *out)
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
        if (hm_name_equal(&route->service, target)) {
            hm_buf_printf(out, "%.*s %s " HM_DECLARED_ROUTE_UNAVAILABLE " route=%.*s=%s\n",
                          HM_TEXT(name), owner.text, HM_TEXT(route->prefix), target->text);
            return true;
        }
    }
    if (hm_site_has_login_service(&declared.site, target)) {
        hm_buf_printf(out, "%.*s %s " HM_DECLARED_ROUTE_UNAVAILABLE " login=%s\n", HM_TEXT(name),
                      owner.text, target->text);
        return true;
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
    if (offer && hm_instance_set_evaluate(&hm_catalog_availability(catalog, offer)->all).cause ==
                     HM_CAUSE_NONE) {
        return;
    }
    struct hm_range sites = hm_site_uses_of(records, target, HM_SITE_USE_ROUTE);
    for (size_t i = sites.first; i < sites.end; i++) {
        if (add_route(ctx, hm_site_use_name(records->items[i]->key), target, out)) {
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
