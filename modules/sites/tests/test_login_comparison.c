/* Tests how the comparison of the site commands treats logins and sign-in routes. */
#include "modules/sites/tests/site_comparison_world.h"

#define DOCS_ROUTE "routes: [{prefix: /docs, service: shop, strip: true, allow: any"

static void declare_shop_with(const char *keys)
{
    HM_LOCAL(hm_buf, site);
    add_instance("shop", "", "");
    add_instance("blog", "", "");
    add_instance("sso", "", "");
    hm_buf_printf(&site, SHOP_WITH("%s"), keys);
    ASSERT_CHANGE(hm_buf_text(&site), "");
}

TEST(only_login_none_removes_a_login_without_force, set_up, tear_down)
{
    declare_shop_with(LOGIN ", routes: [{prefix: /a, timeout: 5s}]");
    ASSERT_CHANGE(SHOP_WITH(""), "side_effect shop/, side_effect shop/a");
    assert_message("state `login: none`");
    ASSERT_CHANGE(SHOP_WITH(LOGIN), "");
    ASSERT_CHANGE(SHOP_WITH("login: none"), "opened shop/");
}

TEST(a_removed_route_does_not_end_its_login_without_force, set_up, tear_down)
{
    declare_shop_with("routes: [{prefix: /admin, " LOGIN "}]");
    ASSERT_CHANGE(SHOP_WITH("login: none"), "side_effect shop/admin");
    assert_message("this route: - {prefix: \"/admin\", allow: any, login: none}. To keep");
}

#define SIGN_IN(more) LOGIN ", routes: [{prefix: /oauth2, service: sso, login: none" more "}]"

TEST(a_public_site_may_get_the_login_of_a_private_site, set_up, tear_down)
{
    declare_shop_with("");
    ASSERT_CHANGE(SITE("blog", "blog", "private", SIGN_IN("")), "");
    ASSERT_CHANGE(SHOP_WITH(SIGN_IN("")), "opened shop/oauth2");
}

#define TO_SSO(prefix, more) \
    LOGIN ", routes: [{prefix: " prefix ", service: sso, login: none" more "}]"

TEST(a_sign_in_route_must_state_the_allow_of_a_restricted_route, set_up, tear_down)
{
    declare_shop_with("");
    ASSERT_CHANGE(SITE("sso", "sso", "any", GUARDED), "");
    ASSERT_CHANGE(SHOP_WITH(TO_SSO("/admin/api", "")), "side_effect shop/admin/api");
    ASSERT_CHANGE(SHOP_WITH(LOGIN), "");
    ASSERT_CHANGE(SHOP_WITH(TO_SSO("/admin", "")), "side_effect shop/admin");
    assert_message("- {prefix: \"/admin\", service: sso, allow: any, login: none}");
    ASSERT_CHANGE(SHOP_WITH(LOGIN), "");
    ASSERT_CHANGE(SHOP_WITH(TO_SSO("/admin", ", allow: any")), "opened shop/admin");
}

TEST(the_own_allowlist_of_a_sign_in_route_protects_its_pages, set_up, tear_down)
{
    declare_shop_with("");
    ASSERT_CHANGE(SITE("blog", "blog", "private", SIGN_IN(", allow: private")), "");
    ASSERT_CHANGE(SHOP_WITH(SIGN_IN("")), "side_effect shop/oauth2");
}

TEST(a_sign_in_route_must_not_lose_the_allowlist_of_a_shorter_route, set_up, tear_down)
{
#define USERS "{prefix: /id/users, service: sso, login: none}"
    declare_shop_with(LOGIN ", routes: [{prefix: /id, service: blog, allow: private}, " USERS "]");
    assert_non_null(strstr(change(SHOP_WITH(LOGIN ", routes: [" USERS "]"), NULL),
                           "side_effect shop/id/users"));
}

TEST(a_sign_in_route_must_not_open_the_private_site_of_its_service, set_up, tear_down)
{
    declare_shop_with("");
    ASSERT_CHANGE(SITE("sso", "sso", "private", ""), "");
    ASSERT_CHANGE(SHOP_WITH(TO_SSO("/admin", "")), "side_effect shop/admin");
}

TEST(a_sign_in_route_gets_no_advice_to_restrict_it, set_up, tear_down)
{
    declare_shop_with(SIGN_IN(""));
    ASSERT_CHANGE(SITE("blog", "blog", "private", SIGN_IN("")), "");
    ASSERT_CHANGE(SITE("sso", "sso", "any", "routes: [{prefix: /oauth2, allow: private}]"),
                  "bypassed sso/oauth2");
    assert_message("The clients of shop.example need these pages to sign in");
}

TEST(only_a_route_to_a_login_of_its_own_site_is_a_sign_in_route, set_up, tear_down)
{
    declare_shop_with("");
    ASSERT_CHANGE(SITE("sso", "sso", "private", ""), "");
    ASSERT_CHANGE(SHOP_WITH(SIGN_IN(", strip: true")), "side_effect shop/oauth2");
    ASSERT_CHANGE(SHOP_WITH("login: none"), "opened shop/");
    ASSERT_CHANGE(SHOP_WITH("routes: [{prefix: /oauth2, service: sso}]"),
                  "side_effect shop/oauth2");
}

TEST(another_path_to_the_pages_of_a_login_must_state_a_login, set_up, tear_down)
{
    declare_shop_with(LOGIN);
    ASSERT_CHANGE(SITE("store", "shop", "any", LOGIN), "");
    ASSERT_CHANGE(SITE("inner", "shop", "private", ""), "side_effect inner/");
    assert_message("state `login: {service: sso, path: \"/check\"}` for inner.example");
    ASSERT_CHANGE(SITE("blog", "blog", "any", DOCS_ROUTE "}]"), "side_effect blog/docs");
}

TEST(a_login_counts_in_a_site_that_admits_no_client, set_up, tear_down)
{
    add_instance("shop", "", "");
    add_instance("sso", "", "");
    ASSERT_CHANGE(SITE("shop", "shop", "none", "routes: [{prefix: /admin, " LOGIN "}]"), "");
    ASSERT_CHANGE(SITE("store", "shop", "any", ""), "side_effect store/admin, opened store/");
}

TEST(a_stated_exemption_in_another_site_only_warns, set_up, tear_down)
{
    declare_shop_with(LOGIN);
    ASSERT_CHANGE(SITE("blog", "blog", "any", DOCS_ROUTE ", login: none}]"), "opened blog/docs");
}

TEST(a_name_without_the_login_excuses_no_other_name, set_up, tear_down)
{
    declare_shop_with(LOGIN);
    ASSERT_CHANGE(SITE("open", "shop", "any", "login: none"), "opened open/");
    ASSERT_CHANGE(SITE("store", "shop", "any", ""), "side_effect store/");
    ASSERT_CHANGE(SHOP_WITH(""), "side_effect shop/");
}

TEST(a_login_does_not_end_with_the_instances_of_its_path, set_up, tear_down)
{
    declare_shop_with(LOGIN);
    ASSERT_CHANGE(SITE("shop", "blog", "any", ""), "side_effect shop/");
    add_instance("wiki", PREVIEW, "");
    ASSERT_CHANGE(SITE("wiki", "wiki", "any", LOGIN), "no_instance wiki/");
    ASSERT_CHANGE(SITE("wiki", "wiki", "any", ""), "side_effect wiki/, no_instance wiki/");
}

TEST(a_wider_allowlist_states_no_exemption_from_a_login, set_up, tear_down)
{
    declare_shop_with(LOGIN);
    ASSERT_CHANGE(SITE("store", "shop", "none", ""), "");
    ASSERT_CHANGE(SITE("store", "shop", "any", ""), "side_effect store/");
}

TEST(a_removed_route_or_redirect_uncovers_the_pages_of_a_login, set_up, tear_down)
{
#define STORE_WITH(routes) SITE("store", "shop", "any", "routes: [" routes "]")
    declare_shop_with("");
    ASSERT_CHANGE(STORE_WITH("{prefix: /a, service: blog}, {prefix: /b, redirect: /}"), "");
    ASSERT_CHANGE(SHOP_WITH(LOGIN), "bypassed shop/");
    ASSERT_CHANGE(STORE_WITH("{prefix: /a, service: blog}"), "side_effect store/b");
    ASSERT_CHANGE(STORE_WITH(""), "side_effect store/a");
}

TEST(a_redirected_path_excuses_no_opening, set_up, tear_down)
{
    declare_shop_with("routes: [" ADMIN_ROUTE "]");
    (void)change(STORE_WITH("{prefix: /admin, redirect: /}"), NULL);
    ASSERT_CHANGE(SITE("third", "shop", "any", ""), "side_effect third/admin");
}

TEST(a_preview_follows_the_exemption_that_its_wildcard_states, set_up, tear_down)
{
    allow_wildcard();
    declare_shop_with(LOGIN);
    add_instance("blog", "a.dev.example", "");
    ASSERT_CHANGE(SITE("*.dev", "blog", "any", DOCS_ROUTE ", login: none}]"),
                  "opened *.dev/docs, opened a.dev/docs");
}

TEST(deleting_a_site_with_a_login_requires_force, set_up, tear_down)
{
    declare_shop_with(LOGIN);
    assert_string_equal(change("", "shop.example"), "deleted_allowlist shop/");
}

TEST(a_login_without_an_instance_takes_its_site_down, set_up, tear_down)
{
    declare_shop_with("");
    add_instance("portal", "portal.example", "");
    ASSERT_CHANGE(SHOP_WITH("login: {service: portal, path: /check}"), "outage shop/");
    assert_message("its login needs an instance of portal");
}

#define ALICE           "alice: pw1-0123456789abcdef0123456789abcdef"
#define NEW_ALICE       "alice: pw1-ffffffffffffffffffffffffffffffff"
#define BOB             "bob: pw1-00000000000000000000000000000000"
#define LOGIN_OF(users) "login: {users: {" users "}}"
#define ALIASED_ADMIN(login)                                                     \
    "routes: [{prefix: /admin, " login "}, {prefix: /admin/slow, timeout: 5s}, " \
    "{prefix: /v1, service: shop, strip: true}]"

TEST(a_list_of_users_changes_without_force_and_needs_no_login_service, set_up, tear_down)
{
    add_instance("shop", "", "");
    ASSERT_CHANGE(SHOP_WITH(ALIASED_ADMIN(LOGIN_OF(ALICE))), "");
    ASSERT_CHANGE(SHOP_WITH(ALIASED_ADMIN(LOGIN_OF(ALICE ", " BOB))),
                  "opened shop/admin, opened shop/admin/slow, opened shop/v1/admin");
    ASSERT_CHANGE(SHOP_WITH(ALIASED_ADMIN(LOGIN_OF(NEW_ALICE))), "");
}

TEST(only_login_none_removes_passwords_without_force, set_up, tear_down)
{
    declare_shop_with(LOGIN_OF(ALICE));
    ASSERT_CHANGE(SHOP_WITH(""), "side_effect shop/");
    assert_message("To keep the restriction, state `" LOGIN_OF(ALICE) "`");
    ASSERT_CHANGE(SHOP_WITH(LOGIN_OF(ALICE)), "");
    ASSERT_CHANGE(SITE("beta", "shop", "any", ""), "side_effect beta/");
}

TEST(a_removed_route_does_not_fall_to_other_users_without_force, set_up, tear_down)
{
    declare_shop_with(LOGIN_OF(NEW_ALICE) ", routes: [{prefix: /admin, " LOGIN_OF(ALICE) "}]");
    ASSERT_CHANGE(SHOP_WITH(LOGIN_OF(NEW_ALICE)), "side_effect shop/admin");
    ASSERT_CHANGE(SHOP_WITH(LOGIN_OF(ALICE) ", routes: [{prefix: /admin, " LOGIN_OF(ALICE) "}]"),
                  "");
    ASSERT_CHANGE(SHOP_WITH(LOGIN_OF(ALICE)), "");
}
