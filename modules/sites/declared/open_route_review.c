#include "modules/sites/declared/open_route_review.h"

#include "core/plugin_host/output/json.h"
#include "core/sites/site_declaration.h"

constexpr size_t WARNINGS_MAX = 64;

static bool is_open_in_vain(const struct hm_site_declaration *site, struct hm_bytes prefix)
{
    return !hm_site_allow_is_public(site->allow) &&
           HM_FIND(site->routes, site->routes_count, route,
                   hm_bytes_equal(route->prefix, prefix) && hm_site_allow_is_public(route->allow));
}

void hm_open_route_review_warn(const struct hm_site_declaration *before,
                               const struct hm_site_declaration *site, json_t *warnings)
{
    /* Beside the allowlist of another route, `allow: any` has a purpose, and may be required. */
    if (HM_FIND(site->routes, site->routes_count, route, hm_site_route_has_allowlist(route))) {
        return;
    }
    HM_EACH(site->routes, site->routes_count, route) {
        if (json_array_size(warnings) >= WARNINGS_MAX) {
            return;
        }
        if (!is_open_in_vain(site, route->prefix) || is_open_in_vain(before, route->prefix)) {
            continue;
        }
        HM_LOCAL(hm_buf, text);
        hm_buf_printf(&text,
                      "%.*s%.*s admits only the clients of the site's allowlist, because `allow: "
                      "any` in a route does not lift that list. To make the path public, give the "
                      "site `allow: any` and restrict its private paths with routes, or use "
                      "another site",
                      HM_TEXT(site->name), HM_TEXT(route->prefix));
        json_array_append_new(warnings, hm_json_text(hm_buf_view(&text)));
    }
}
