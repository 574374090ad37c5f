/* Tests which allowlists apply to the spellings of a path. */
#include "core/base/random.h"
#include "ngx_hivemind/routing/site_rules.h"
#include "tests/unit/nginx/ngx_table.h"

#include <stdlib.h>
#include <string.h>

#define REJECTED "rejected"

/* The allowlist of each route is named after its service. */
static const struct hm_site_declaration *find_site(void)
{
    static struct hm_site site;
    hm_site_set_rules(
        &site,
        hm_bytes_of_text("\ndeclared\nroute=/admin=A\nrestrict=/admin A"
                         "\nroute=/admin/help=shop\nroute=/admin/é=shop"
                         "\nroute=/api=B\nrestrict=/api B"
                         "\nroute=/api/keys=C\nrestrict=/api/keys C"
                         "\nroute=/büro=D\nrestrict=/büro D\nroute=/v;1=E\nrestrict=/v;1 E"));
    return &site.declaration;
}

/* Writes REJECTED, or the names of the services whose allowlists apply. */
static void list_services(struct hm_bytes text, struct hm_buf *out)
{
    uint8_t *buffer = malloc(text.size + 1);
    struct hm_request_path path = hm_request_path_parse(text, buffer);
    const struct hm_site_declaration *site = find_site();
    if (path.has_dot_segment) {
        hm_buf_append_text(out, REJECTED);
    } else {
        for (hm_route_set set = hm_site_find_restrictions(site, &path); set; set &= set - 1) {
            hm_buf_append_text(out, site->routes[__builtin_ctz(set)].service.text);
        }
    }
    free(buffer);
}

/* `paths` is separated by spaces. */
static void expect_services(const char *expected, const char *paths)
{
    struct hm_bytes rest = hm_bytes_of_text(paths), path;
    while ((path = hm_text_word(&rest)).size) {
        HM_LOCAL(hm_buf, services);
        list_services(path, &services);
        if (strcmp(hm_buf_text(&services), expected) != 0) {
            fail_msg("%.*s: '%s' instead of '%s'", HM_TEXT(path), hm_buf_text(&services), expected);
        }
    }
}

TEST(dot_segments_are_rejected)
{
    expect_services(REJECTED, "/. /.. /x/./y /x/../y /x/..;/y /x/.;a/y /x/..%3b/y /x/%2e%2E/y");
    expect_services(REJECTED, "/x%2f..%2fy /x\\..\\y /x%5c.%2e /%252e%252e /%25%32%65 /x/..%20/y");
    expect_services(REJECTED, "/.%09./y /x#/../y /x/..#y /x;a%2fb/../y /%c0%ae%c0%ae /..%2500");
}

TEST(every_spelling_of_a_prefix_matches)
{
    expect_services("A", "/admin /admin/ /ADMIN /admin;x/y /;x/admin /admin%3Bx /%2561dmin");
    expect_services("A", "//admin /admin%2fx /admin\\x /\\admin /admin#x /admin%3f /admin%0a");
    expect_services("A", "/admin. /%20admin%20/ /admin\xa0 /admin%c2%85 /adm%C4%B1n /.../admin");
    expect_services("A", "//host/admin /\\host/admin ///host/admin /index.php/admin");
    expect_services("A", "/index.phpadmin /app.PHP%61dmin/x /a.phpb.php/admin //a.phpb/admin");
    expect_services("BC", "/api/index.phpkeys /index.phpapi/keys");
    expect_services("D", "/b%C3%BCro /B%C3%9CRO /b%FCro");
    expect_services("E", "/v;1 /V;1/x");
}

TEST(a_suffix_without_a_further_dot_matches)
{
    expect_services("A", "/admin.json /ADMIN.Json/ /admin.json;a.b /admin.json. /admin%2ejson");
    expect_services("A", "/admin.php/x/y /index.php/admin.json /index.phpadmin.a //host/admin.a");
    /* Rails matches the path before it decodes the path. */
    expect_services("A", "/admin.a%2eb /admin.%2ea /admin.a%2fb /admin.a\\b%2f%2fc/");
    expect_services("BC", "/api/keys.json");
    expect_services("D", "/B%C3%9CRO.json");
    expect_services("", "/admin.3f2a.js /admin.css/x /admin.v2/a%2fb /admins.json /x/admin.json");
    expect_services("", "/admin.a%20b.js /admin.a%2f/b /api.json/keys /admin/help/a.json");
    expect_services("A", "/admin/help.json");
}

TEST(other_paths_do_not_match)
{
    expect_services("", "/ // /administrator /admi /admin-x /.admin /x/admin /ad%20min");
    expect_services("", "/;jsessionid=1 /x;admin /x;a%2fb/admin /.well-known /a..b /... /..a /%");
    expect_services("", "/b%C3%A4ro /index.php /index.php/x/admin /%e2%84");
    expect_services("B", "/api/a%2Fb /api//x /api/x;jsessionid=a%2Fb /api/http://x/admin");
}

TEST(only_a_literal_prefix_overrides_a_shorter_route)
{
    expect_services("", "/admin/help /admin/help//a%2Fb;c /admin/%C3%A9/x");
    expect_services("A", "/admin//help /admin/%68elp /admin/HELP /admin/help%2fx /admin/help;x");
    expect_services("C", "/api/keys/x");
    expect_services("BC", "/api/KEYS /api;x/keys /api/;x/keys /api/index.php/keys");
}

TEST(any_segment_can_follow_an_ambiguous_separator)
{
    expect_services("BC", "/api;a%2fb/keys /api;a%2fkeys /api;a\\b%2fkeys");
    expect_services("ABCDE", "/;a%2fb/admin //a%2fb/admin");
}

TEST(the_selected_route_applies_to_random_paths)
{
    static const char *const pieces[] = {"/",  "/admin", "/help", "/api", "/keys", "%",
                                         "25", "2f",     ".",     ";",    "\\",    " ",
                                         "\t", "\xc0",   "\xaf",  "\xf0"};
    struct hm_random random;
    hm_random_init(&random, 1);
    for (int i = 0; i < 20000; i++) {
        HM_LOCAL(hm_buf, path);
        HM_LOCAL(hm_buf, services);
        for (int piece = 0; piece < i % 8; piece++) {
            hm_buf_append_text(&path, pieces[hm_random_below(&random, HM_COUNT(pieces))]);
        }
        list_services(hm_buf_view(&path), &services);
        const struct hm_declared_route *selected =
            hm_site_find_route(find_site(), hm_buf_view(&path));
        if (strcmp(hm_buf_text(&services), REJECTED) != 0 && selected &&
            hm_site_route_has_allowlist(selected)) {
            assert_non_null(strstr(hm_buf_text(&services), selected->service.text));
        }
    }
}
