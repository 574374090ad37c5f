/* Fuzzes the record of a declared name. A worker must read back exactly the declared rules. */
#include "ngx_hivemind/routing/site_rules.h"

#include "core/sites/site_messages.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void compare_options(const struct hm_site_options *expected,
                            const struct hm_site_options *options)
{
    HM_LOCAL(hm_buf, first);
    HM_LOCAL(hm_buf, second);
    hm_site_options_describe(expected, "\n", &first);
    hm_site_options_describe(options, "\n", &second);
    HM_ASSERT(hm_bytes_equal(hm_buf_view(&first), hm_buf_view(&second)));
}

static void compare_routes(const struct hm_site_declaration *declared, const struct hm_site *site)
{
    HM_ASSERT(site->declaration.routes_count == declared->routes_count);
    for (uint32_t i = 0; i < declared->routes_count; i++) {
        const struct hm_declared_route *expected = &declared->routes[i], *route = &site->routes[i];
        HM_ASSERT(hm_bytes_equal(route->prefix, expected->prefix));
        HM_ASSERT(hm_name_equal(&route->service, &expected->service));
        HM_ASSERT(hm_bytes_equal(route->allow, expected->allow));
        HM_ASSERT(route->strip == expected->strip && route->omits_allow == expected->omits_allow);
        HM_ASSERT(hm_bytes_equal(route->redirect, expected->redirect));
        compare_options(&expected->options, &route->options);
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    HM_LOCAL(hm_arena, arena);
    HM_LOCAL(hm_buf, encoded);
    HM_LOCAL(hm_buf, rules);
    HM_LOCAL(hm_buf, clients);
    static struct hm_site site;
    const struct hm_bytes value = {data, size};
    hm_site_set_rules(&site, value); /* as in a damaged table */

    struct hm_declared_name name, copy;
    if (!hm_declared_name_decode(value, &arena, &name)) {
        return 0;
    }
    hm_declared_name_encode(&name, &encoded);
    HM_ASSERT(hm_declared_name_decode(hm_buf_view(&encoded), &arena, &copy));

    hm_rules_write_name(&(struct hm_name_rules){.site = copy.site, .target = copy.target}, &rules);
    hm_site_set_rules(&site, hm_buf_view(&rules));
    HM_ASSERT(site.is_closed != hm_site_allow_is_public(name.site.allow));
    HM_ASSERT(hm_bytes_equal(site.target, name.target));
    compare_routes(&name.site, &site);
    compare_options(&name.site.options, &site.declaration.options);
    HM_ASSERT(site.has_options == hm_site_has_options(&name.site));
    HM_ASSERT(site.has_login == hm_site_has_login(&name.site));
    HM_EACH(name.site.routes, name.site.routes_count, route) {
        hm_site_find_clients(&name.site, route->prefix, &clients);
        const struct hm_login_need need = hm_site_find_login(&name.site, route->prefix);
        HM_ASSERT(need.login || !hm_site_options_login(&route->options));
    }
    return 0;
}
