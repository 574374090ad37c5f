/* Tests the guards that declarations give a service, and the clients that the guards admit. */
#include "core/base/words.h"
#include "core/sites/service_guards.h"
#include "tests/unit/test.h"

#define OFFICE  "192.0.2.1"
#define PARTNER "192.0.2.2"

static struct hm_bytes read_allow(struct hm_bytes word)
{
    return hm_text_is(word, "-") ? hm_bytes_of_text("") : word;
}

static void read_keys(struct hm_bytes line, struct hm_declared_route *route)
{
    for (struct hm_bytes key; (key = hm_text_word(&line)).size;) {
        route->strip |= hm_text_is(key, "strip");
        route->options.states_login |= hm_text_is(key, "login") || hm_text_is(key, "nologin");
        if (hm_text_is(key, "login")) {
            route->options.login = (struct hm_site_login){.service = hm_name_of("sso"),
                                                          .path = hm_bytes_of_text("/check")};
        } else if (hm_text_is(key, "redirect")) {
            route->redirect = hm_bytes_of_text("/elsewhere");
        }
    }
}

/* Each line is "PREFIX SERVICE ALLOW KEY..". The prefix "/" begins a site. A hyphen stands for an
 * omitted value, and the keys are strip, login, nologin and redirect. */
static void write_guards(const char *text, struct hm_buf *out)
{
    HM_LOCAL(hm_arena, arena);
    HM_AUTO_FREE struct hm_site_declaration *sites = nullptr;
    size_t count = 0;
    for (struct hm_bytes rest = hm_bytes_of_text(text), line; hm_text_line(&rest, &line);) {
        struct hm_declared_route route = {.prefix = hm_text_word(&line)};
        assert_true(hm_text_name(&line, &route.service));
        if (hm_name_is(&route.service, "-")) {
            route.service = (struct hm_name){};
        }
        route.allow = read_allow(hm_text_word(&line));
        route.omits_allow = route.allow.size == 0;
        read_keys(line, &route);
        if (hm_text_is(route.prefix, "/")) {
            HM_APPEND(sites, count) = (struct hm_site_declaration){
                .service = route.service,
                .allow = route.allow,
                .options = route.options,
                .routes = hm_arena_alloc(&arena, HM_SITE_ROUTES_MAX, sizeof route)};
        } else if (count) {
            struct hm_site_declaration *site = &sites[count - 1];
            site->routes[site->routes_count++] = route;
        }
    }
    const struct hm_name service = hm_name_of("WEB");
    hm_guards_write(sites, count, &service, out);
}

static void expect_clients(const char *sites, const char *path, const char *clients)
{
    HM_LOCAL(hm_buf, guards);
    HM_LOCAL(hm_buf, allow);
    write_guards(sites, &guards);
    hm_guards_find_clients(hm_buf_view(&guards), hm_bytes_of_text(path), &allow);
    if (!hm_text_is(hm_buf_view(&allow), clients)) {
        fail_msg("%.200s\nadmits \"%s\" to %s, and not \"%s\"", sites, hm_buf_text(&allow), path,
                 clients);
    }
}

TEST(a_guard_covers_every_spelling_and_only_a_literal_prefix_replaces_it)
{
    static const char site[] =
        "/ web any\n/admin - " OFFICE "\n/admin/help - any\n/admin.css web any\n/index.php web any";
    static const char *const closed[] = {
        "/admin",          "/ADMIN/users", "/%61dmin",      "/admin.json",
        "/admin.php/x",    "/admin//help", "/ADMIN/help",   "/admin/help/%2e%2e/users",
        "//host/admin",    "/x/../admin",  "/admin;x/help", "/admin.CSS",
        "/index.php/admin"};
    static const char *const open[] = {"/",          "/administrator", "/admin/help/page",
                                       "/admin.css", "/admin.3f2a.js", "/x/admin"};
    HM_EACH(closed, HM_COUNT(closed), path) {
        expect_clients(site, *path, OFFICE);
    }
    HM_EACH(open, HM_COUNT(open), path) {
        expect_clients(site, *path, "any");
    }
}

TEST(a_guard_admits_the_clients_to_which_some_declaration_offers_the_path)
{
    static const struct {
        const char *sites, *path, *clients;
    } rows[] = {
        {"/ web " OFFICE "\n/ web " PARTNER, "/page", OFFICE "," PARTNER},
        {"/ web " OFFICE "\n/ web any", "/page", "any"},
        {"/ web " OFFICE "\n/ web any\n/admin - " PARTNER, "/admin", OFFICE "," PARTNER},
        {"/ web private\n/admin - 10.0.0.1," OFFICE, "/admin", "10.0.0.1/32"},
        /* logins */
        {"/ web any login\n/hooks - - nologin", "/", ""},
        {"/ web any login\n/hooks - - nologin", "/hooks/push", "any"},
        {"/ web any login\n/hooks - - nologin", "/hooks.json", ""},
        {"/ web any\n/app - - login\n/ web " OFFICE, "/app", OFFICE},
        /* routes from another service's site */
        {"/ www any\n/api web " OFFICE, "/api/items", OFFICE},
        {"/ www any\n/api web " OFFICE, "/items", "any"},
        {"/ www " OFFICE "\n/api web - strip", "/items", OFFICE},
        {"/ www any\n/api web - strip\n/api/admin - " OFFICE, "/admin", OFFICE},
        {"/ www any\n/api web - strip\n/api/admin - " OFFICE, "/api/admin", "any"},
        {"/ www any\n/api web - strip\n/admin - " OFFICE, "/admin", "any"},
        {"/ web any\n/admin - " OFFICE "\n/v1 web - strip", "/admin", OFFICE},
        /* A route that leads elsewhere restricts its prefix, but offers no page. */
        {"/ web any\n/admin other " OFFICE, "/admin", OFFICE},
        {"/ web any\n/admin other - login", "/admin", ""},
        {"/ web any\n/api other -\n/ web " OFFICE, "/api", "any"},
        {"/ web any\n/admin other -\n/ web any\n/admin - " OFFICE, "/admin", OFFICE},
        {"/ web any\n/admin - - redirect\n/ web any\n/admin - " OFFICE, "/admin", OFFICE},
        {"/ web any\n/old - any redirect\n/admin - " OFFICE, "/old", "any"},
        {"/ web any login\n/oauth2 sso - nologin", "/oauth2", ""},
    };
    HM_EACH(rows, HM_COUNT(rows), row) {
        expect_clients(row->sites, row->path, row->clients);
    }
}

TEST(a_service_whose_pages_are_all_public_has_no_guards)
{
    static const char *const files[] = {"/ web any\n/api api -", "/ web " OFFICE "\n/ web any",
                                        "/ www any\n/admin - " OFFICE "\n/api web -"};
    HM_EACH(files, HM_COUNT(files), file) {
        HM_LOCAL(hm_buf, guards);
        write_guards(*file, &guards);
        assert_int_equal(guards.size, 0);
    }
}

TEST(guards_close_a_name_only_if_no_path_admits_all_of_its_clients)
{
    static const struct {
        const char *sites;
        bool closes_public, closes_private;
    } rows[] = {
        {"/ web private", true, false},
        {"/ web " OFFICE, true, true},
        {"/ web any login", true, true},
        {"/ web any login\n/hooks - - nologin", false, false},
        {"/ web any\n/admin - " OFFICE, false, false},
        {"/ www any\n/api web " OFFICE, false, false},
    };
    HM_EACH(rows, HM_COUNT(rows), row) {
        HM_LOCAL(hm_buf, text);
        write_guards(row->sites, &text);
        const struct hm_bytes guards = hm_buf_view(&text);
        assert_int_equal(hm_guards_close_name(guards, hm_bytes_of_text("pr.example.com")),
                         row->closes_public);
        assert_int_equal(hm_guards_close_name(guards, hm_bytes_of_text("pr.home.arpa")),
                         row->closes_private);
    }
}

TEST(beyond_a_limit_the_guards_admit_fewer_clients)
{
    HM_LOCAL(hm_buf, sites);
    for (size_t i = 1; i < HM_GUARDS_MAX; i++) {
        hm_buf_printf(&sites, "/ www any\n/p%zu web " OFFICE "\n", i);
    }
    hm_buf_append_text(&sites, "/ www any\n/admin web " OFFICE "\n");
    expect_clients(hm_buf_text(&sites), "/page", "any");
    expect_clients(hm_buf_text(&sites), "/p1", OFFICE);
    hm_buf_append_text(&sites, "/ www any\n/last web " OFFICE "\n");
    expect_clients(hm_buf_text(&sites), "/page", "");

    HM_LOCAL(hm_buf, guards);
    hm_buf_clear(&sites);
    for (unsigned i = 0; i < 10'000; i++) {
        hm_buf_printf(&sites, "/ web 2001:db8::%x\n", i);
    }
    write_guards(hm_buf_text(&sites), &guards);
    assert_true(guards.size <= HM_GUARDS_BYTES_MAX);
    assert_true(hm_guards_close_all_paths(hm_buf_view(&guards), hm_bytes_of_text(OFFICE)));
}

TEST(a_malformed_guard_refuses_every_request)
{
    static const char *const texts[] = {"\n", "\n/admin", "\nadmin any", "\n/x any\n"};
    HM_EACH(texts, HM_COUNT(texts), text) {
        HM_LOCAL(hm_buf, allow);
        hm_guards_find_clients(hm_bytes_of_text(*text), hm_bytes_of_text("/page"), &allow);
        assert_int_equal(allow.size, 0);
    }
}
