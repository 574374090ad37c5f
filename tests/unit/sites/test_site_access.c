/* Tests the rules of a name, and the clients that they admit to a path. */
#include "core/base/words.h"

#include "core/sites/site_access.h"
#include "core/sites/site_messages.h"
#include "tests/unit/test.h"

#define OFFICE  "192.0.2.1"
#define PARTNER "192.0.2.2"

/* Returns a public site of the service shop. Each line of `routes` is "PREFIX SERVICE ALLOW",
 * optionally followed by "strip". A hyphen stands for an omitted key. */
static struct hm_site_declaration make_site(const char *routes, struct hm_arena *arena)
{
    struct hm_site_declaration site = {hm_bytes_of_text("*.example"), hm_name_of("shop"),
                                       hm_bytes_of_text(HM_ALLOW_ANY)};
    site.routes = hm_arena_alloc(arena, HM_SITE_ROUTES_MAX, sizeof *site.routes);
    for (struct hm_bytes text = hm_bytes_of_text(routes), line; hm_text_line(&text, &line);) {
        struct hm_declared_route *route = &site.routes[site.routes_count++];
        route->prefix = hm_text_word(&line);
        assert_true(hm_text_name(&line, &route->service));
        if (hm_name_is(&route->service, "-")) {
            route->service = (struct hm_name){0};
        }
        route->allow = hm_text_word(&line);
        route->omits_allow = hm_text_is(route->allow, "-");
        if (route->omits_allow) {
            route->allow.size = 0;
        }
        route->strip = hm_text_word(&line).size > 0;
    }
    assert_true(hm_site_declaration_is_valid(&site, &(struct hm_site_error){0}));
    return site;
}

TEST(a_route_without_allow_changes_no_allowlist)
{
    static const struct {
        const char *routes, *path, *clients;
    } rows[] = {
        {"/api api -", "/api", "any"},
        {"/admin - " OFFICE "\n/admin/reports reports -", "/admin/reports", OFFICE},
        {"/admin - " OFFICE "\n/admin/reports reports any", "/admin/reports", "any"},
        {"/a - " OFFICE "\n/a/b b -\n/a/b/help - any", "/a/b/help", "any"},
        {"/a a " OFFICE "\n/a/b b -\n/a/b/c - " PARTNER, "/a/b/c", ""},
        /* suffixes */
        {"/admin - " OFFICE "\n/admin.css shop -", "/admin.css", OFFICE},
        {"/admin - " OFFICE "\n/admin.css shop any", "/admin.css", "any"},
        {"/Admin - " OFFICE "\n/admin.css - " PARTNER, "/admin.css", PARTNER},
        {"/admin - " OFFICE "\n/admin.css shop any", "/admin.json", OFFICE},
        {"/admin - " OFFICE "\n/admin. shop any", "/admin.", OFFICE},
        {"/admin - " OFFICE "\n/admin.php shop any", "/admin.php/users", "any"},
        {"/admin - " OFFICE "\n/admin.php shop any", "/admin.php/admin", OFFICE},
        {"/a shop any\n/a/admin - " OFFICE, "/a/admin.json", OFFICE},
        {"/admin - " OFFICE "\n/admin.css api any\n/v1 shop - strip", "/v1/admin.css", OFFICE},
        {"/admin - " OFFICE "\n/v1 shop - strip\n/v1/admin.css - " PARTNER, "/v1/admin.css",
         PARTNER},
        /* aliases */
        {"/admin - " OFFICE "\n/v1 shop - strip", "/v1/admin", OFFICE},
        {"/admin - " OFFICE "\n/admin/x shop -\n/v1 shop - strip", "/v1/admin/x", OFFICE},
        {"/admin - " OFFICE "\n/admin/x shop any\n/v1 shop - strip", "/v1/admin/x", "any"},
        {"/admin - " OFFICE "\n/admin/x api -\n/api api - strip", "/api/admin/x", OFFICE},
        {"/admin - " OFFICE "\n/admin/x api -\n/api api - strip", "/api/admin", "any"},
    };
    HM_EACH(rows, HM_COUNT(rows), row) {
        HM_LOCAL(hm_arena, arena);
        HM_LOCAL(hm_buf, clients);
        const struct hm_site_declaration site = make_site(row->routes, &arena);
        hm_site_find_clients(&site, hm_bytes_of_text(row->path), &clients);
        assert_string_equal(hm_buf_text(&clients), row->clients);
    }
}

static bool has_conflict(const char *routes)
{
    HM_LOCAL(hm_arena, arena);
    const struct hm_site_declaration site = make_site(routes, &arena);
    const struct hm_declared_route *earlier;
    return hm_site_find_conflicting_alias(&site, &earlier) != NULL;
}

TEST(aliases_of_one_service_need_the_same_clients)
{
    assert_true(has_conflict("/api api any strip\n/staff api " OFFICE " strip"));
    assert_true(has_conflict("/api api - strip\n/staff - " OFFICE "\n/staff/api api - strip"));
    assert_false(has_conflict("/api api any strip\n/v1 api - strip"));
    assert_false(has_conflict("/a - " OFFICE "\n/a.v2 api - strip\n/v1 api - strip"));
    assert_false(has_conflict("/api api any strip\n/staff api " OFFICE));
}

static bool find_wildcard(const void *site, struct hm_bytes name, struct hm_arena *,
                          struct hm_declared_name *out)
{
    const struct hm_site_declaration *wildcard = site;
    if (!hm_bytes_equal(name, wildcard->name)) {
        return false;
    }
    *out = (struct hm_declared_name){.site = *wildcard};
    return true;
}

TEST(a_name_below_a_wildcard_replaces_its_service)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_site_declaration wildcard = make_site("/api api -\n/v1 shop - strip", &arena);
    const struct hm_name next = hm_name_of("next");
    wildcard.allow = hm_bytes_of_text(OFFICE);
    struct hm_name_rules rules = hm_name_rules_find(find_wildcard, &wildcard,
                                                    hm_bytes_of_text("a.b.example"), &next, &arena);
    assert_int_equal(rules.traits, HM_SITE_RESTRICTED);
    assert_string_equal(rules.site.routes[0].service.text, "api");
    assert_string_equal(rules.site.routes[1].service.text, "next");
    rules =
        hm_name_rules_find(find_wildcard, &wildcard, hm_bytes_of_text("example"), &next, &arena);
    assert_true(rules.traits == 0 && rules.site.routes_count == 0);
}

static enum hm_message_kind find_record_kind(const char *routes)
{
    HM_LOCAL(hm_arena, arena);
    HM_LOCAL(hm_buf, value);
    const struct hm_declared_name name = {.site = make_site(routes, &arena)};
    struct hm_declared_name decoded;
    struct hm_message message;
    hm_declared_name_encode(&name, &value);
    assert_true(hm_declared_name_decode(hm_buf_view(&value), &arena, &decoded));
    assert_int_equal(decoded.site.routes->omits_allow, name.site.routes->omits_allow);
    assert_int_equal(hm_message_decode_first(hm_buf_view(&value), &arena, &message), HM_OK);
    return message.kind;
}

TEST(release_1_3_can_read_every_record_that_omits_no_allow)
{
    assert_int_equal(find_record_kind("/api api any"), HM_MSG_declared_name_1_3);
    assert_int_equal(find_record_kind("/api api -"), HM_MSG_declared_name_2_0);
}

TEST(a_stored_site_with_exclusive_services_is_decoded)
{
    HM_LOCAL(hm_arena, arena);
    HM_LOCAL(hm_buf, value);
    struct hm_label exclusive = {hm_name_of("shop")};
    const struct hm_site_declaration_1_3 stored = {.name = hm_bytes_of_text("shop.example"),
                                                   .service = hm_name_of("shop"),
                                                   .allow = hm_bytes_of_text(OFFICE),
                                                   .exclusive = &exclusive,
                                                   .exclusive_count = 1};
    struct hm_declared_name decoded;
    hm_message_encode(&value, &HM_MSG(declared_name_1_3, .site = stored));
    assert_true(hm_declared_name_decode(hm_buf_view(&value), &arena, &decoded));
    assert_true(hm_text_is(decoded.site.allow, OFFICE));
}

TEST(a_wildcard_passes_on_its_login_and_no_alias_avoids_it)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_site_declaration wildcard = make_site("/files files - strip", &arena);
    wildcard.options =
        (struct hm_site_options){true, {hm_name_of("shop"), hm_bytes_of_text("/check")}};
    wildcard.routes->options.states_login = true;
    const struct hm_bytes path = hm_bytes_of_text("/files/a");
    assert_null(hm_site_find_login(&wildcard, path).login);

    /* The exempt route now leads to the name's own service. A preview never checks its own login.
     */
    const struct hm_name service = hm_name_of("files");
    const struct hm_name_rules rules = hm_name_rules_find(
        find_wildcard, &wildcard, hm_bytes_of_text("a.example"), &service, &arena);
    assert_string_equal(hm_site_find_login(&rules.site, path).login->service.text, "shop");
}

TEST(release_1_3_cannot_decode_a_declaration_with_an_option)
{
    HM_LOCAL(hm_arena, arena);
    HM_LOCAL(hm_buf, value);
    struct hm_message message;
    struct hm_declared_name name = {.site = make_site("/api api any", &arena)};
    name.site.routes->options.states_login = true;
    hm_declared_name_encode(&name, &value);
    assert_int_equal(
        hm_message_decode_only(hm_buf_view(&value), HM_MSG_declared_name_2_0, &arena, &message),
        HM_OK);
}

TEST(a_redirect_without_a_prefix_is_invalid)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_site_declaration site = make_site("/api api any", &arena);
    *site.routes = (struct hm_declared_route){.redirect = hm_bytes_of_text("https://a.example")};
    assert_false(hm_site_declaration_is_valid(&site, &(struct hm_site_error){0}));
}
