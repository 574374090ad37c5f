/* Fuzzes the record of a declared name. A worker must read back exactly the declared rules. */
#include "ngx_hivemind/routing/declared_rules.h"
#include "ngx_hivemind/routing/site_rules.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void compare_routes(const struct hm_site_declaration *declared, const struct hm_site *site)
{
    size_t route_cursor = 0, restriction_cursor = 0;
    struct hm_path_route route;
    struct hm_restriction restriction;
    HM_EACH(declared->routes, declared->routes_count, expected) {
        HM_ASSERT(hm_site_strips(site, expected->prefix) == expected->strip);
        if (expected->service.size) {
            HM_ASSERT(hm_site_next_route(site, &route_cursor, &route));
            HM_ASSERT(hm_bytes_equal(route.prefix, expected->prefix));
            HM_ASSERT(hm_bytes_equal(route.service, hm_name_bytes(&expected->service)));
        }
        if (!hm_site_allow_is_public(expected->allow)) {
            HM_ASSERT(hm_site_next_restriction(site, &restriction_cursor, &restriction));
            HM_ASSERT(hm_bytes_equal(restriction.prefix, expected->prefix));
            HM_ASSERT(hm_bytes_equal(restriction.networks, expected->allow));
        }
    }
    HM_ASSERT(!hm_site_next_route(site, &route_cursor, &route));
    HM_ASSERT(!hm_site_next_restriction(site, &restriction_cursor, &restriction));
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    HM_LOCAL(hm_arena, arena);
    HM_LOCAL(hm_buf, encoded);
    HM_LOCAL(hm_buf, rules);
    const struct hm_bytes value = {data, size};
    struct hm_declared_name name;
    if (!hm_declared_name_decode(value, &arena, &name)) {
        return 0;
    }
    hm_declared_name_encode(&name, &encoded);
    HM_ASSERT(hm_bytes_equal(hm_buf_view(&encoded), value));

    struct hm_site site = {.is_declared = true, .strips = true};
    hm_site_declaration_sort(&name.site);
    hm_rules_write_declared(&name, &rules);
    HM_ASSERT(hm_text_copy(hm_bytes_of_text(hm_buf_text(&rules)), site.rules, sizeof site.rules));
    HM_ASSERT(hm_site_is_closed(&site) != hm_site_allow_is_public(name.site.allow));
    HM_ASSERT(hm_bytes_equal(hm_site_target(NULL, &site, NULL), name.target));
    compare_routes(&name.site, &site);
    return 0;
}
