#include "modules/sites/declared/index_script_review.h"

#include "core/plugin_host/output/json.h"
#include "core/wire/site_requests.h"
#include "modules/sites/declared/site_paths.h"

#include <string.h>
#include <strings.h>

static constexpr char SCRIPT[] = "/index.php";
static constexpr size_t SCRIPT_BYTES = sizeof SCRIPT - 1;
static constexpr size_t EFFECTS_MAX = 64;

/* Sets `path` to the prefix without its first segment index.php. Returns false if there is none.
 * The restrictions of a route ignore letter case. */
static bool remove_script(struct hm_bytes prefix, struct hm_buf *path)
{
    for (size_t start = 0; start + SCRIPT_BYTES <= prefix.size; start++) {
        const size_t end = start + SCRIPT_BYTES;
        if (strncasecmp((const char *)prefix.data + start, SCRIPT, SCRIPT_BYTES) == 0 &&
            (end == prefix.size || prefix.data[end] == '/')) {
            hm_buf_set(path, (struct hm_bytes){prefix.data, start});
            hm_buf_append(path, prefix.data + end, prefix.size - end);
            hm_buf_append_text(path, path->size ? "" : "/");
            return true;
        }
    }
    return false;
}

/* Returns true, and sets `bypass`, if the prefix without index.php admits a client that the route
 * refuses. `route` may be nullptr. */
static bool find_bypass(const struct hm_site_declaration *site,
                        const struct hm_declared_route *route, struct hm_buf *bypass)
{
    const bool restricts =
        route && (hm_site_route_has_allowlist(route) || hm_site_options_login(&route->options));
    if (!restricts || !remove_script(route->prefix, bypass)) {
        return false;
    }
    HM_LOCAL(hm_arena, arena);
    HM_LOCAL(hm_allowlist_operations, lists);
    lists.arena = &arena;
    const struct hm_site_path script = hm_site_path_resolve(&lists, site, route->prefix);
    const struct hm_site_path other = hm_site_path_resolve(&lists, site, hm_buf_view(bypass));
    return !hm_audience_includes(&lists, &script.audience, &other.audience);
}

static void describe_bypass(const struct hm_site_declaration *site,
                            const struct hm_declared_route *route, struct hm_bytes bypass,
                            struct hm_buf *out)
{
    hm_buf_printf(out,
                  "clients can bypass the restriction of %.*s%.*s, because PHP applications also "
                  "serve that page at %.*s. ",
                  HM_TEXT(site->name), HM_TEXT(route->prefix), HM_TEXT(bypass));
    if (hm_text_is(bypass, "/")) {
        hm_buf_append_text(out, "Restrict the whole site instead");
    } else {
        hm_buf_printf(out, "Restrict the prefix %.*s instead, which also covers %.*s",
                      HM_TEXT(bypass), HM_TEXT(route->prefix));
    }
}

void hm_index_script_review(const struct hm_site_declaration *before,
                            const struct hm_site_declaration *site, json_t *effects)
{
    HM_EACH(site->routes, site->routes_count, route) {
        HM_LOCAL(hm_buf, bypass);
        HM_LOCAL(hm_buf, message);
        if (json_array_size(effects) >= EFFECTS_MAX || !find_bypass(site, route, &bypass) ||
            find_bypass(before, hm_site_route_at(before, route->prefix), &bypass)) {
            continue;
        }
        describe_bypass(site, route, hm_buf_view(&bypass), &message);
        json_array_append_new(effects, json_pack("{s:s, s:s, s:o, s:o, s:o}", "kind", "ineffective",
                                                 "severity", HM_SITE_SEVERITY_FORCE, "site",
                                                 hm_json_text(site->name), "path",
                                                 hm_json_text(route->prefix), "message",
                                                 hm_json_text(hm_buf_view(&message))));
    }
}

size_t hm_index_script_list(const struct hm_site_declaration *site, struct hm_buf *out)
{
    size_t count = 0;
    HM_EACH(site->routes, site->routes_count, route) {
        HM_LOCAL(hm_buf, bypass);
        if (find_bypass(site, route, &bypass)) {
            describe_bypass(site, route, hm_buf_view(&bypass), out);
            hm_put_u8(out, '\n');
            count++;
        }
    }
    return count;
}
