/* Tests the parser of site files. */
#include "modules/sites/site_file/redirect_loops.h"
#include "modules/sites/site_file/site_file.h"
#include "tests/unit/test.h"

#define SHOP_WITH(more) "{name: 'shop.example', service: shop, allow: any, " more "}, "
#define DIGEST          "pw1-0123456789abcdef0123456789abcdef"
#define TO_NEW          "redirect: 'https://new.example', "
#define LOGIN           "login: {service: sso, path: /check}"

/* ---- keys ---- */

TEST(an_invalid_option_is_reported_with_its_line)
{
    static const struct {
        const char *keys;
        const char *message;
    } rows[] = {
        {"login: sso", "use none, or a map with the keys service, path"},
        {"login: {service: sso}", "path"},
        {"login: {users: {}}", "hivemind password"},
        {"login: {users: [alice]}", "hivemind password"},
        {"login: {users: {alice: }}", "hivemind password"},
        {"login: {users: {alice: secret}}", "hivemind password"},
        {"login: {users: {a b: " DIGEST "}}", "a user name has"},
        {"login: {users: {a: " DIGEST "}, service: sso, path: /a}", "mutually exclusive"},
        {"login: {users: {a: " DIGEST "}, sign_in: /a}", "no other keys"},
        {"login: {service: sso, path: check}", "must be a path"},
        {"login: {service: sso, path: '/a b'}", "must be a path"},
        {"login: {service: sso, path: /a%20b}", "percent-encoded"},
        {"login: {service: sso, path: /a, sign_in: //evil.example}", "`sign_in`"},
        {"login: {service: sso, path: /a, sign_in: 'javascript:a'}", "`sign_in`"},
        {"response_headers: {content-length: '1'}", "only nginx and the backend"},
        {"response_headers: {A: \"b\\r\\nSet-Cookie: c\"}", "response_headers"},
        {"response_headers: {'A B': c}", "the name of a header"},
        {"response_headers: {A: b, a: c}", "listed twice"},
        {"response_headers: {A: \"b\\tC:d\"}", "response_headers"},
        {"response_headers: {'A:b': c}", "colon"},
        {"deny: [private]", "your own proxies"},
        {"deny: [any]", "expected an address"},
        {"deny: [203.0.113.7/24]", "host bits"},
        {"deny: ['203.0.113.7,private']", "comma"},
        {"deny: ['']", "empty"},
        {"routes: [{prefix: /a, service: a, deny: [203.0.113.7]}]", "deny"},
        {"timeout: 1s", "2s"},
        {"max_body_size: -1", "size"},
        {"routes: [{prefix: /admin\u00a0, allow: private}]", "no-break space"},
        {"routes: [{prefix: /a, redirect: /a/b}]", "below the prefix"},
        {"routes: [{prefix: /a, redirect: '/\\evil.example'}]", "expected a path"},
        {"routes: [{prefix: /a, redirect: /b, service: api}]", "both"},
        {"routes: [{prefix: /a, login: none}, {prefix: /a/b, service: shop, strip: true}]\n "
         " " LOGIN,
         "every page"},
    };
    HM_EACH(rows, HM_COUNT(rows), row) {
        HM_LOCAL(hm_buf, text);
        HM_LOCAL(hm_site_file, file);
        HM_LOCAL(hm_conf_errors, errors);
        hm_buf_printf(&text, "sites:\n- name: a.example\n  service: shop\n  allow: any\n  %s\n",
                      row->keys);
        assert_false(hm_site_file_parse(&file, "sites.yaml", hm_buf_view(&text), &errors));
        hm_buf_clear(&text);
        hm_conf_errors_print(&errors, &text);
        if (!strstr(hm_buf_text(&text), "sites.yaml:5:") ||
            !strstr(hm_buf_text(&text), row->message)) {
            fail_msg("%s: %s", row->keys, hm_buf_text(&text));
        }
    }
}

/* `site apply` skips a site that equals its stored declaration. */
TEST(every_key_distinguishes_two_declarations)
{
    static const char *const keys[] = {
        "",
        "redirects: [a.example]",
        "redirects: [b.example]",
        "login: none",
        LOGIN,
        "login: {service: other, path: /check}",
        "login: {users: {a: " DIGEST "}}",
        "login: {users: {b: " DIGEST "}}",
        "login: {users: {a: pw1-00000000000000000000000000000000}}",
        "login: {users: {'null': " DIGEST ", '@a': " DIGEST "}}",
        "login: {service: sso, path: /other}",
        "login: {service: sso, path: /check, sign_in: /in}",
        "response_headers: {A: b}",
        "response_headers: {A: c}",
        "response_headers: {B: b}",
        "max_body_size: 0",
        "max_body_size: 1",
        "timeout: 5s",
        "deny: [203.0.113.7]",
        "deny: [203.0.113.7, '2001:db8::/32']",
        "routes: [{prefix: /a, service: a}]",
        "routes: [{prefix: /b, service: a}]",
        "routes: [{prefix: /a, service: b}]",
        "routes: [{prefix: /a, service: a, strip: true}]",
        "routes: [{prefix: /a, service: a, allow: none}]",
        "routes: [{prefix: /a, service: a, allow: any}]",
        "routes: [{prefix: /a, service: a, timeout: 5s}]",
        "routes: [{prefix: /a, redirect: /b}]",
        "routes: [{prefix: /a, redirect: /c}]",
    };
    struct hm_site_file files[HM_COUNT(keys)] = {0};
    for (size_t i = 0; i < HM_COUNT(keys); i++) {
        HM_LOCAL(hm_buf, text);
        HM_LOCAL(hm_conf_errors, errors);
        hm_buf_printf(&text, "sites: [" SHOP_WITH("%s") "]", keys[i]);
        assert_true(hm_site_file_parse(&files[i], "sites.yaml", hm_buf_view(&text), &errors));
        HM_LOCAL(hm_site_file, exported);
        hm_buf_clear(&text);
        hm_site_file_write(&files[i], &text);
        assert_true(hm_site_file_parse(&exported, "export.yaml", hm_buf_view(&text), &errors));
        assert_true(hm_site_declaration_equal(files[i].sites, exported.sites));
        for (size_t other = 0; other <= i; other++) {
            assert_int_equal(hm_site_declaration_equal(files[i].sites, files[other].sites),
                             i == other);
        }
    }
    HM_EACH(files, HM_COUNT(files), file) {
        hm_site_file_fini(file);
    }
}

/* ---- anchors ---- */

TEST(sites_share_values_through_anchors)
{
    HM_LOCAL(hm_site_file, file);
    HM_LOCAL(hm_conf_errors, errors);
    const char *text =
        "sites:\n"
        "- {name: a.example, service: &s a, allow: &office [private, 192.0.2.1],\n"
        "   routes: &routes [{prefix: /a, login: &sso {service: *s, path: /check}}]}\n"
        "- {name: b.example, service: b, allow: *office, login: *sso, routes: *routes}\n";
    assert_true(hm_site_file_parse(&file, "sites.yaml", hm_bytes_of_text(text), &errors));
    const struct hm_site_declaration *site = &file.sites[1];
    assert_true(hm_text_is(site->allow, "private,192.0.2.1"));
    assert_string_equal(site->options.login.service.text, "a");
    assert_true(hm_site_login_equal(&site->options.login, &site->routes[0].options.login));
}

static void assert_refused(struct hm_bytes text, const char *message)
{
    HM_LOCAL(hm_site_file, file);
    HM_LOCAL(hm_conf_errors, errors);
    assert_false(hm_site_file_parse(&file, "sites.yaml", text, &errors));
    assert_non_null(HM_FIND(errors.items, errors.count, error, strstr(error->text, message)));
}

TEST(the_expansion_of_aliases_is_bounded)
{
    HM_LOCAL(hm_buf, text);
    assert_refused(hm_bytes_of_text("sites: &a [*a]"), "no earlier, complete value");
    assert_refused(hm_bytes_of_text("sites: *a"), "no earlier, complete value");
    hm_buf_append_text(&text, "unknown: [&a0 [x, x]");
    for (unsigned i = 0; i < 25; i++) {
        hm_buf_printf(&text, ", &a%u [*a%u, *a%u]", i + 1, i, i);
    }
    hm_buf_append_text(&text, "]");
    assert_refused(hm_buf_view(&text), "more than 262144 values");
    hm_buf_clear(&text);
    hm_buf_printf(&text, "unknown: [&a %04000d", 0);
    for (unsigned i = 0; i < 2000; i++) {
        hm_buf_append_text(&text, ", *a");
    }
    hm_buf_append_text(&text, "]");
    assert_refused(hm_buf_view(&text), "more than 4 MiB");
}

/* ---- redirects ---- */

TEST(a_site_that_only_redirects_has_no_backend_and_no_restrictions)
{
    static const struct {
        const char *keys;
        const char *message;
    } rows[] = {
        {"redirect: /new", "expected a URL"},
        {"redirect: new.example", "expected a URL"},
        {"redirect: 'https://new.example/?a'", "expected a URL"},
        {"redirect: ''", "redirect"},
        {"allow: any", "one of these keys: service, redirect"},
        {TO_NEW "service: shop", "mutually exclusive"},
        {TO_NEW "routes: [{prefix: /a, service: a}]", "cannot have routes"},
        {TO_NEW "allow: private", "admits every client"},
        {TO_NEW "deny: [203.0.113.7]", "admits every client"},
        {TO_NEW LOGIN, "admits every client"},
        {TO_NEW "timeout: 5s", "has no backend"},
        {"service: '-', allow: any", "service"},
    };
    HM_EACH(rows, HM_COUNT(rows), row) {
        HM_LOCAL(hm_buf, text);
        hm_buf_printf(&text, "sites: [{name: old.example, %s}]", row->keys);
        assert_refused(hm_buf_view(&text), row->message);
    }
}

#define DOCS_WITH(more) "{name: docs.example, service: docs, allow: any, " more "}, "

TEST(only_endless_redirects_are_loops)
{
    static const struct {
        const char *sites;
        bool is_loop;
    } rows[] = {
        {"{name: new.example, " TO_NEW "}", true},
        {"{name: old.example, " TO_NEW "}", false},
        {"{name: old.example, " TO_NEW "redirects: [new.example]}", true},
        {"{name: a.example, redirect: 'http://a.example/b'}", true},
        {SHOP_WITH(
             "routes: [{prefix: /a, redirect: 'https://old.example/b'}]") "{name: "
                                                                          "old.example, redirect: "
                                                                          "'https://shop.example/"
                                                                          "a'}",
         true},
        {SHOP_WITH("routes: [{prefix: /a, redirect: /b}, {prefix: /b, redirect: /a}]"), true},
        {SHOP_WITH("routes: [{prefix: /a, redirect: /b}, {prefix: /b, redirect: /c}]"), false},
        {SHOP_WITH("routes: [{prefix: /a, redirect: /b}, {prefix: /b/x, redirect: /a/x}]"), true},
        {SHOP_WITH("routes: [{prefix: /a, redirect: /b}, {prefix: /b/x, redirect: /a/y}]"), false},
        {SHOP_WITH("routes: [{prefix: /a, redirect: /}, {prefix: /x, redirect: /a/x}]"), true},
        {SHOP_WITH("routes: [{prefix: /a, redirect: 'https://Shop.example/a/b'}]"), true},
        {SHOP_WITH("routes: [{prefix: /a, redirect: 'https://shop.example:8443/a'}]"), false},
        {SHOP_WITH("routes: [{prefix: /a, redirect: 'https://elsewhere.example/a'}]"), false},
        {SHOP_WITH("routes: [{prefix: /a, redirect: /b/c}, {prefix: /b, redirect: /a}, "
                   "{prefix: /b/c, service: api}]"),
         false},
        {SHOP_WITH("redirects: [www.example], "
                   "routes: [{prefix: /a, redirect: 'http://www.example/a'}]"),
         true},
        {SHOP_WITH("routes: [{prefix: /docs, redirect: 'https://docs.example/v1'}]")
             DOCS_WITH("routes: [{prefix: /v1, redirect: 'https://shop.example/docs'}]"),
         true},
        {SHOP_WITH("routes: [{prefix: /docs, redirect: 'https://docs.example'}]")
             DOCS_WITH("routes: [{prefix: /shop, redirect: 'https://shop.example'}]"),
         false},
    };
    HM_EACH(rows, HM_COUNT(rows), row) {
        HM_LOCAL(hm_buf, text);
        HM_LOCAL(hm_buf, why);
        HM_LOCAL(hm_site_file, file);
        HM_LOCAL(hm_conf_errors, errors);
        hm_buf_printf(&text, "sites: [%s]", row->sites);
        assert_true(hm_site_file_parse(&file, "sites.yaml", hm_buf_view(&text), &errors));
        const struct hm_declared_names names = hm_site_file_names(&file);
        if (hm_site_has_new_redirect_loop(file.sites, &names, nullptr, &why) != row->is_loop) {
            fail_msg("%s", row->sites);
        }
        assert_false(hm_site_has_new_redirect_loop(file.sites, &names, &names, &why));
    }
}
