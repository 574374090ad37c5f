#include "modules/control/route_listing.h"

#include "core/node/catalog/service_index.h"
#include "core/node/modules.h"
#include "core/node/runtime/node_struct.h"
#include "core/service/instance_pager.h"
#include "core/service/site_settings.h"
#include "core/state/declared_sites.h"

#include <hivemind/json.h>

#include <stdlib.h>

#define ROUTES_MAX 128u
/* Limits the number of tags that a request merges into the routes of sites. */
#define MERGED_TAGS_MAX 65536u

struct listing {
    const struct hm_catalog *catalog;
    json_t *targets; /* a set of lowercase names */
    size_t merged_tags;
    size_t route_count;
    struct hm_buf *out;
};

static bool is_target(const struct listing *listing, const char *service)
{
    struct hm_name name;
    return service && hm_name_set(&name, service, strlen(service)) &&
           json_object_get(listing->targets, hm_name_lower(&name).text);
}

static void add_route(struct listing *listing, struct hm_bytes site, struct hm_bytes prefix,
                      const char *service)
{
    if (listing->route_count < ROUTES_MAX && is_target(listing, service)) {
        hm_buf_printf(listing->out, "%s %.*s %.*s\n", service, HM_TEXT(site), HM_TEXT(prefix));
        listing->route_count++;
    }
}

static void add_merged_routes(struct listing *listing, struct hm_bytes site,
                              const struct hm_site_settings *routes)
{
    HM_EACH(routes->items, routes->count, route) {
        const char *service = hm_path_route_service(route->tag);
        if (service) {
            const char *prefix = route->tag + strlen(HM_PATH_ROUTE_TAG);
            add_route(listing, site,
                      (struct hm_bytes){(const uint8_t *)prefix, (size_t)(service - 1 - prefix)},
                      service);
        }
    }
}

static bool has_route_to_target(const struct listing *listing, const struct hm_service *instance)
{
    char tag[HM_TAG_BYTES_MAX + 1];
    for (uint32_t at = 0;
         instance->vhosts_count && hm_tags_next(instance->tags, instance->tags_count, &at, tag);) {
        if (is_target(listing, hm_path_route_service(tag))) {
            return true;
        }
    }
    return false;
}

static const struct hm_service *instance_of(const struct hm_indexed_instance *item)
{
    return &item->host->config->services[item->position];
}

/* Adds the routes that the instances of one service announce for its sites. */
static void add_announced_routes(struct listing *listing, const struct hm_indexed_service *offer)
{
    const struct hm_service_availability *service =
        hm_catalog_availability(listing->catalog, offer);
    HM_AUTO_FREE struct hm_site_settings *routes = hm_alloc(service->site_count, sizeof *routes);
    struct hm_instance_facts previous = {0}; /* most instances equal their predecessor */
    for (size_t i = 0; i < offer->count && listing->merged_tags < MERGED_TAGS_MAX; i++) {
        const struct hm_service *instance = instance_of(&offer->items[i]);
        const struct hm_instance_facts facts = hm_instance_facts_of(instance, false, false);
        if (hm_instance_facts_equal(&facts, &previous)) {
            continue;
        }
        previous = facts;
        HM_EACH(instance->vhosts, instance->vhosts_count, vhost) {
            const struct hm_site_instances *site =
                hm_service_availability_find(service, vhost->name);
            if (site) {
                hm_site_settings_merge_routes(&routes[site - service->sites], instance);
            }
            listing->merged_tags += instance->tags_count + 1;
        }
    }
    for (size_t i = 0; i < service->site_count; i++) {
        const struct hm_site_instances *site = &service->sites[i];
        if (!site->is_redirect && !site->is_declared &&
            hm_catalog_is_granted(listing->catalog, site->vhost, &offer->name)) {
            add_merged_routes(listing, site->vhost, &routes[i]);
        }
        hm_site_settings_fini(&routes[i]);
    }
}

static void add_declared_routes(struct listing *listing, const struct hm_records *records,
                                const struct hm_name *target)
{
    struct hm_range sites = hm_site_uses_of(records, target, HM_SITE_USE_ROUTE);
    for (size_t i = sites.first; i < sites.end && listing->route_count < ROUTES_MAX; i++) {
        HM_LOCAL(hm_arena, arena);
        struct hm_bytes site = hm_site_use_name(records->items[i]->key);
        struct hm_declared_name declared;
        if (!hm_declared_name_find(records, site, &arena, &declared)) {
            continue;
        }
        HM_EACH(declared.site.routes, declared.site.routes_count, route) {
            if (hm_name_equal_nocase(&route->service, target)) {
                add_route(listing, site, route->prefix, route->service.text);
            }
        }
    }
}

static void list_routes(const struct hm_module_ctx *ctx, struct hm_bytes services,
                        struct hm_buf *out)
{
    json_auto_t *targets = json_object();
    struct listing listing = {.catalog = ctx->node->catalog, .targets = targets, .out = out};
    struct hm_name name;
    for (size_t i = 0; i < HM_LISTED_SERVICES_MAX && hm_text_name(&services, &name); i++) {
        json_object_set_new(targets, hm_name_lower(&name).text, json_true());
        add_declared_routes(&listing, hm_module_records(ctx), &name);
    }
    const struct hm_service_index *offers = hm_catalog_offers(listing.catalog);
    HM_EACH(offers->items, offers->count, offer) {
        if (listing.route_count < ROUTES_MAX &&
            HM_FIND(offer->items, offer->count, item,
                    has_route_to_target(&listing, instance_of(item)))) {
            add_announced_routes(&listing, offer);
        }
    }
}

void hm_route_listing_on_request(struct hm_module_ctx *ctx, const struct hm_role_request *request)
{
    HM_LOCAL(hm_buf, routes);
    struct hm_bytes rest = request->body;
    struct hm_name index;
    enum hm_status status = HM_OK;
    if (!hm_text_name(&rest, &index)) {
        status = HM_BAD_ARGUMENT;
    } else if (!ctx->node->catalog || hm_module_index(ctx) < strtoull(index.text, NULL, 10)) {
        status = HM_BUSY;
    } else {
        list_routes(ctx, rest, &routes);
    }
    hm_module_reply(ctx, request->token,
                    &(struct hm_reply){.status = status, .body = hm_buf_view(&routes)});
}
