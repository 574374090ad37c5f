/* The warning about `allow: any` in a route of a restricted site. */
#include "modules/sites/declared/open_route_review.h"
#include "modules/sites/site_file/site_file.h"
#include "tests/unit/test.h"

#define SITE(allow, routes) \
    "{name: shop.example, service: shop, allow: " allow ", routes: [" routes "]}"
#define HOOK "{prefix: /hook, service: shop, allow: any}"

static struct hm_site_declaration parse_site(const char *site, struct hm_site_file *file)
{
    HM_LOCAL(hm_buf, text);
    HM_LOCAL(hm_conf_errors, errors);
    hm_buf_printf(&text, "sites: [%s]", site);
    assert_true(hm_site_file_parse(file, "sites.yaml", hm_buf_view(&text), &errors));
    return file->count ? file->sites[0] : (struct hm_site_declaration){};
}

static size_t count_warnings(const char *before, const char *after)
{
    HM_LOCAL(hm_site_file, old_file);
    HM_LOCAL(hm_site_file, new_file);
    const struct hm_site_declaration old_site = parse_site(before, &old_file);
    const struct hm_site_declaration new_site = parse_site(after, &new_file);
    json_auto_t *warnings = json_array();
    hm_open_route_review_warn(&old_site, &new_site, warnings);
    return json_array_size(warnings);
}

TEST(a_new_open_route_of_a_restricted_site_causes_a_warning)
{
    assert_int_equal(count_warnings("", SITE("private", HOOK)), 1);
    assert_int_equal(count_warnings(SITE("private", ""), SITE("private", HOOK)), 1);
    assert_int_equal(
        count_warnings(SITE("private", "{prefix: /hook, service: shop}"), SITE("private", HOOK)),
        1);
    assert_int_equal(count_warnings(SITE("any", HOOK), SITE("private", HOOK)), 1);
    assert_int_equal(
        count_warnings(SITE("private", HOOK),
                       SITE("private", HOOK ", {prefix: /api, service: api, allow: any}")),
        1);
}

TEST(other_routes_cause_no_warning)
{
    assert_int_equal(count_warnings("", SITE("any", HOOK)), 0);
    assert_int_equal(count_warnings("", SITE("private", "{prefix: /api, service: api}")), 0);
    assert_int_equal(
        count_warnings("", SITE("private", HOOK ", {prefix: /admin, allow: 10.0.0.1}")), 0);
    assert_int_equal(count_warnings(SITE("private", HOOK), SITE("10.0.0.0/8", HOOK)), 0);
}
