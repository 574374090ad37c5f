#include "modules/sites/route_listing.h"

#include "core/node/modules.h"
#include "core/service/instance_pager.h"
#include "core/state/outages/outage_records.h"
#include "core/state/sites/declared_sites.h"
#include "modules/sites/declared/broken_routes.h"

#include <hivemind/records.h>

#include <stdlib.h>

#define ROUTES_MAX 128u

/* Appends the routes and logins to a service, and counts them in `count`. Omits the routes of the
 * service's own sites, which have the instances of their site. */
static void add_routes(const struct hm_records *records, const struct hm_name *target,
                       size_t *count, struct hm_buf *out)
{
    struct hm_range sites = hm_site_uses_of(records, target, HM_SITE_USE_ROUTE);
    for (size_t i = sites.first; i < sites.end && *count < ROUTES_MAX; i++) {
        HM_LOCAL(hm_arena, arena);
        struct hm_bytes site = hm_site_use_name(records->items[i]->key);
        struct hm_declared_name declared;
        if (!hm_declared_name_find(records, site, &arena, &declared) ||
            hm_name_equal_nocase(&declared.site.service, target)) {
            continue;
        }
        struct hm_bytes prefix;
        size_t cursor = 0;
        while (*count < ROUTES_MAX &&
               hm_site_next_dependent_prefix(&declared.site, target, &cursor, &prefix)) {
            hm_buf_printf(out, "%s %.*s %.*s\n", target->text, HM_TEXT(site), HM_TEXT(prefix));
            (*count)++;
        }
    }
}

static void list_routes(const struct hm_module_ctx *ctx, struct hm_bytes services,
                        struct hm_buf *out)
{
    struct hm_name name;
    size_t count = 0;
    for (size_t i = 0; i < HM_LISTED_SERVICES_MAX && hm_text_name(&services, &name); i++) {
        add_routes(hm_module_records(ctx), &name, &count, out);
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
    } else if (hm_module_index(ctx) < strtoull(index.text, NULL, 10)) {
        status = HM_BUSY;
    } else {
        list_routes(ctx, rest, &routes);
    }
    hm_module_reply(ctx, request->token,
                    &(struct hm_reply){.status = status, .body = hm_buf_view(&routes)});
}

static void list_expired_outages(struct hm_module_ctx *ctx, const char *scope, struct hm_buf *out)
{
    const struct hm_module_record *record;
    for (size_t cursor = 0; (record = hm_role_next_record(ctx, scope, &cursor));) {
        hm_buf_printf(out, "%s %.*s\n", scope, HM_TEXT(record->key));
    }
}

void hm_broken_routes_on_request(struct hm_module_ctx *ctx, const struct hm_role_request *request)
{
    HM_LOCAL(hm_buf, lines);
    hm_list_broken_declared_routes(ctx, &lines);
    list_expired_outages(ctx, HM_SCOPE_EXPIRED_SERVICES, &lines);
    list_expired_outages(ctx, HM_SCOPE_EXPIRED_SITES, &lines);
    hm_module_reply(ctx, request->token, &(struct hm_reply){.body = hm_buf_view(&lines)});
}
