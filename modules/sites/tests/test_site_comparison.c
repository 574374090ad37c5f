/* Tests the comparison with which the site commands refuse a change, or warn of its effects. */
#include "core/service/traffic_split.h"
#include "modules/sites/tests/site_comparison_world.h"

/* ---- instances ---- */

#define SHOP_OF(service, more) SITE("shop", service, "any", more)

TEST(a_switch_to_a_drained_or_stopped_service_is_an_outage, set_up, tear_down)
{
    add_instance("shop", "", "");
    add_instance("drained", "", "")->draining = true;
    add_checked_instance("stopped", HM_HEALTH_CLOSED);
    ASSERT_CHANGE(SHOP_WITH(""), "");
    ASSERT_CHANGE(SHOP_OF("drained", ""), "outage shop/");
    assert_message("the instances of drained are drained or stopped. Undrain or start");
    ASSERT_CHANGE(SHOP_WITH("routes: [{prefix: /api, service: shop}]"), "");
    ASSERT_CHANGE(SHOP_WITH("routes: [{prefix: /api, service: stopped}]"), "outage shop/api");
}

TEST(an_instance_that_the_split_excludes_counts_as_stopped, set_up, tear_down)
{
    add_instance("shop", "", "");
    add_instance("green", "", "v2");
    assert_int_equal(write_record(&cluster.world, HM_SCOPE_SPLITS, "green", "v1=100\n"), HM_OK);
    ASSERT_CHANGE(SHOP_WITH(""), "");
    ASSERT_CHANGE(SHOP_OF("green", ""), "outage shop/");
    assert_message("Change the split with `hivemind split green`");
    ASSERT_CHANGE(SHOP_OF("green", "timeout: 5s"), "");
    ASSERT_CHANGE(SHOP_WITH(""), "");
    add_instance("green", "", "v1");
    ASSERT_CHANGE(SHOP_OF("green", ""), "");
}

TEST(one_instance_that_takes_clients_is_enough, set_up, tear_down)
{
    add_instance("shop", "", "");
    add_instance("green", "", "")->draining = true;
    add_checked_instance("green", HM_HEALTH_FAILING);
    add_checked_instance("green", HM_HEALTH_PASSING);
    add_checked_instance("green", HM_HEALTH_CLOSED);
    ASSERT_CHANGE(SHOP_WITH(""), "");
    ASSERT_CHANGE(SHOP_OF("green", ""), "");
}

TEST(a_switch_to_a_failing_service_only_warns, set_up, tear_down)
{
    add_instance("shop", "", "");
    add_checked_instance("green", HM_HEALTH_FAILING);
    add_checked_instance("green", HM_HEALTH_CLOSED);
    add_instance("blue", "", "")->draining = true;
    ASSERT_CHANGE(SHOP_WITH("routes: [{prefix: /api, service: shop}]"), "");
    ASSERT_CHANGE(SHOP_WITH("routes: [{prefix: /api, service: green}]"), "no_instance shop/api");
    ASSERT_CHANGE(SHOP_OF("green", ""), "no_instance shop/");
    assert_message("shop.example/ can return errors: no instance of green passes a health check");
    ASSERT_CHANGE(SHOP_OF("green", ""), "");
    ASSERT_CHANGE(SHOP_OF("green", "timeout: 9s"), "");
    ASSERT_CHANGE(SHOP_OF("blue", ""), "outage shop/");
}

TEST(a_switch_to_a_port_that_refuses_only_warns, set_up, tear_down)
{
    add_instance("shop", "", "");
    add_instance("green", "", "")->health = HM_HEALTH_FAILING;
    add_instance("forwarded", "", "")->health = HM_HEALTH_UNKNOWN;
    add_instance("unchecked", "", "check=none")->health = HM_HEALTH_UNKNOWN;
    ASSERT_CHANGE(SHOP_WITH(""), "");
    ASSERT_CHANGE(SHOP_OF("forwarded", ""), "");
    ASSERT_CHANGE(SHOP_OF("unchecked", ""), "");
    ASSERT_CHANGE(SHOP_OF("green", ""), "no_instance shop/");
    ASSERT_CHANGE(SHOP_OF("green", ""), "");
}

TEST(a_removed_route_warns_if_its_path_falls_to_a_drained_service, set_up, tear_down)
{
#define TO_API "routes: [{prefix: /v1/api, service: api}]"
    struct hm_service *shop = add_instance("shop", "", "");
    struct hm_service *api = add_instance("api", "", "");
    ASSERT_CHANGE(SHOP_WITH(TO_API), "");
    shop->draining = true;
    ASSERT_CHANGE(SHOP_WITH(""), "no_instance shop/v1/api");
    assert_message("the instances of shop are drained or stopped");
    ASSERT_CHANGE(SHOP_WITH(TO_API), "");
    ASSERT_CHANGE(SHOP_WITH("routes: [{prefix: /v1, redirect: 'https://a.example/'}]"), "");
    ASSERT_CHANGE(SHOP_WITH(TO_API), "");
    api->draining = true;
    ASSERT_CHANGE(SHOP_WITH(""), "");
}

TEST(a_preview_does_not_hide_a_drained_service, set_up, tear_down)
{
    add_instance("shop", "", "");
    add_instance("blue", "", "")->draining = true;
    ASSERT_CHANGE(SHOP_WITH("") SITE("blue", "blue", "any", ""), "no_instance blue/");
    add_instance("blue", PREVIEW, "");
    ASSERT_CHANGE(SHOP_OF("blue", ""), "outage shop/");
}

TEST(a_switch_before_the_first_check_only_warns, set_up, tear_down)
{
    add_instance("shop", "", "");
    add_checked_instance("green", HM_HEALTH_UNKNOWN);
    add_instance("blue", "", "")->draining = true;
    ASSERT_CHANGE(SHOP_WITH(""), "");
    ASSERT_CHANGE(SHOP_OF("green", ""), "no_instance shop/");
    assert_message("no instance of green has passed its health check yet");
    ASSERT_CHANGE(SHOP_OF("green", "timeout: 9s"), "");
    ASSERT_CHANGE(SHOP_OF("blue", ""), "outage shop/");
    ASSERT_CHANGE(SHOP_OF("green", ""), "no_instance shop/");
}

TEST(a_drained_site_can_be_edited_but_not_mistyped, set_up, tear_down)
{
    struct hm_service *instance = add_instance("shop", "", "");
    ASSERT_CHANGE(SHOP_WITH(""), "");
    instance->draining = true;
    ASSERT_CHANGE(SHOP_WITH("timeout: 9s"), "");
    ASSERT_CHANGE(SHOP_OF("sohp", ""), "outage shop/");
    ASSERT_CHANGE(SHOP_OF("sohp", "timeout: 9s"), "no_instance shop/");
}

TEST(a_login_service_counts_like_the_service_of_the_path, set_up, tear_down)
{
    add_instance("shop", "", "");
    struct hm_service *sso = add_instance("sso", "", "");
    sso->draining = true;
    ASSERT_CHANGE(SHOP_WITH(""), "");
    ASSERT_CHANGE(SHOP_WITH(LOGIN), "outage shop/");
    assert_message("its login needs an instance of sso, but the instances of sso are drained");
    ASSERT_CHANGE(SHOP_WITH(LOGIN ", timeout: 9s"), "");
    ASSERT_CHANGE(SHOP_WITH("login: none"), "opened shop/");
    *sso = (struct hm_service){.name = sso->name, .checked = true, .health = HM_HEALTH_UNKNOWN};
    ASSERT_CHANGE(SHOP_WITH(LOGIN), "no_instance shop/");
}

TEST(the_cure_for_a_service_is_printed_once, set_up, tear_down)
{
    add_instance("shop", "", "");
    add_instance("sso", "sso.example", "");
    ASSERT_CHANGE(SHOP_WITH(""), "");
    ASSERT_CHANGE(SHOP_WITH(LOGIN ", routes: [{prefix: /oauth2, service: sso, login: none}]"),
                  "outage shop/, no_instance shop/oauth2");
    assert_int_equal(count_in_messages("every instance of sso has --vhost"), 2);
    assert_int_equal(count_in_messages("hivemind announce sso PORT"), 1);
}

TEST(a_new_site_or_route_without_instances_only_warns, set_up, tear_down)
{
    ASSERT_CHANGE(SHOP_WITH(""), "no_instance shop/");
    add_instance("shop", "", "");
    ASSERT_CHANGE(SHOP_WITH("routes: [{prefix: /api, service: api}]"), "no_instance shop/api");
    ASSERT_CHANGE(SHOP_WITH("routes: [{prefix: /api, service: apx}]"), "no_instance shop/api");
}

TEST(a_mistyped_service_is_an_outage_but_a_removed_entry_is_not, set_up, tear_down)
{
    add_instance("shop", "", "");
    add_instance("api", "", "");
    ASSERT_CHANGE(SHOP_WITH("routes: [{prefix: /api, service: api}]"), "");
    ASSERT_CHANGE(SHOP_WITH("routes: [{prefix: /api, service: apx}]"), "outage shop/api");
    ASSERT_CHANGE(SHOP_WITH("routes: [{prefix: /api, service: api}]"), "");
    ASSERT_CHANGE(SHOP_WITH(""), "");
    ASSERT_CHANGE(SITE("shop", "sohp", "any", ""), "outage shop/");
    ASSERT_CHANGE(SHOP_WITH(""), "");
    assert_string_equal(change("", SHOP), "");
    assert_message("shop.example/: shop / (1 instance, allow any) => absent");
}

TEST(a_rename_is_an_outage_while_the_instances_list_the_old_name, set_up, tear_down)
{
    add_instance("shop", SHOP, "");
    ASSERT_CHANGE(SHOP_WITH(""), "");
    assert_string_equal(change(SITE("store", "shop", "any", "redirects: [shop.example]"), SHOP),
                        "outage shop/, no_instance store/");
    assert_message("shop.example/ redirects to store.example, which returns status 502");
}

TEST(a_rename_keeps_the_restrictions_of_instances_without_a_vhost, set_up, tear_down)
{
    add_instance("shop", "", "");
    ASSERT_CHANGE(GUARDED_SHOP, "");
    assert_string_equal(
        change(SITE("store", "shop", "any", "redirects: [shop.example], routes: [" ADMIN_ROUTE "]"),
               SHOP),
        "");
}

#define RENAMED(service, allow, more) \
    SITE("store", service, allow, "redirects: [shop.example], " more)

TEST(a_rename_may_narrow_an_allowlist, set_up, tear_down)
{
    add_instance("shop", "", "");
    ASSERT_CHANGE(SITE("shop", "shop", "private", ""), "");
    assert_string_equal(change(RENAMED("shop", "10.0.0.0/8", ""), SHOP), "");
}

TEST(a_rename_must_not_widen_an_allowlist, set_up, tear_down)
{
    add_instance("shop", "", "");
    ASSERT_CHANGE(SITE("shop", "shop", "10.0.0.0/8", ""), "");
    assert_string_equal(change(RENAMED("shop", "private", ""), SHOP), "deleted_allowlist shop/");
    assert_message("state `allow: [\"10.0.0.0/8\"]` for store.example");
}

TEST(a_rename_to_another_service_must_not_forget_a_route, set_up, tear_down)
{
    add_instance("shop", "", "");
    add_instance("green", "", "");
    ASSERT_CHANGE(GUARDED_SHOP, "");
    assert_string_equal(change(RENAMED("green", "any", ""), SHOP), "deleted_allowlist shop/");
    assert_message("give store.example this route: - {prefix: \"/admin\", allow: [private]}");
}

TEST(only_force_opens_a_path_in_a_rename, set_up, tear_down)
{
    add_instance("shop", "", "");
    ASSERT_CHANGE(GUARDED_SHOP, "");
    assert_string_equal(change(RENAMED("shop", "any", ""), SHOP),
                        "side_effect store/admin, deleted_allowlist shop/");
    assert_int_equal(count_in_messages("To open the path, use --force. To keep"), 2);
}

TEST(a_rename_must_not_add_an_exemption, set_up, tear_down)
{
    add_instance("shop", "", "");
    add_instance("green", "", "");
    add_instance("sso", "", "");
    ASSERT_CHANGE(SHOP_WITH(LOGIN), "");
    assert_string_equal(
        change(RENAMED("green", "any", LOGIN ", routes: [{prefix: /a, login: none}]"), SHOP),
        "deleted_allowlist shop/");
}

TEST(a_route_to_instances_with_a_vhost_gets_a_suggested_fix, set_up, tear_down)
{
    add_instance("shop", "", "");
    add_instance("api", "api.example", "");
    ASSERT_CHANGE(SHOP_WITH("routes: [{prefix: /api, service: api}]"), "no_instance shop/api");
    assert_message("such as api.example, as a site with `service: api`");
}

TEST(an_internal_instance_is_lost_with_the_allowlist, set_up, tear_down)
{
    ASSERT_CHANGE(SITE("wiki", "wiki", "private", ""), "no_instance wiki/");
    add_instance("wiki", "wiki.example", HM_INTERNAL_TAG);
    ASSERT_CHANGE(SITE("wiki", "wiki", "any", ""), "outage wiki/, opened wiki/");
    assert_message("without --internal");
}

TEST(a_first_declaration_takes_the_instances_from_another_name, set_up, tear_down)
{
    add_instance("shop", PREVIEW, "");
    cluster.instance_count = 0; /* the name stays granted, as after the failure of its host */
    add_instance("shop", "", "");
    ASSERT_CHANGE(SHOP_WITH(""), "outage preview/");
}

/* ---- clients ---- */

TEST(a_second_site_must_state_the_restricted_prefix, set_up, tear_down)
{
    add_instance("shop", "", "");
    ASSERT_CHANGE(GUARDED_SHOP, "");
    ASSERT_CHANGE(SITE("a", "shop", "any", "routes: [" ADMIN_ROUTE "]"), "");
    ASSERT_CHANGE(SITE("b", "shop", "[10.0.0.0/8]", ""), "bypassed b/");
    ASSERT_CHANGE(SITE("store", "shop", "any", ""), "side_effect store/admin");
    assert_message("give store.example this route: - {prefix: \"/admin\", allow: [private]}");
    ASSERT_CHANGE(SITE("c", "shop", "any", ""), "");
}

/* `/ADMIN` bypasses the route `/admin`, and reaches the site's own service. */
TEST(a_route_to_another_service_hides_no_restricted_page, set_up, tear_down)
{
#define DIVERTING(name, prefix, more) \
    SITE(name, "shop", "any", "routes: [{prefix: " prefix ", service: blog" more "}]")
    add_instance("shop", "", "");
    add_instance("blog", "", "");
    ASSERT_CHANGE(SHOP_WITH("routes: [{prefix: /v1/admin, allow: private}]"), "");
    ASSERT_CHANGE(DIVERTING("a", "/v1/admin", ""), "side_effect a/v1/admin");
    assert_message("other spellings of a prefix bypass its route");
    ASSERT_CHANGE(DIVERTING("b", "/v1", ""), "side_effect b/v1/admin");
    ASSERT_CHANGE(DIVERTING("c", "/v1/admin", ", allow: any"), "opened c/v1/admin");
    ASSERT_CHANGE(DIVERTING("c", "/v1/admin", ", allow: any, timeout: 9s"), "");
}

TEST(a_route_with_the_same_allowlist_protects_the_page_that_it_hides, set_up, tear_down)
{
    add_instance("shop", "", "");
    add_instance("blog", "", "");
    ASSERT_CHANGE(GUARDED_SHOP, "");
    ASSERT_CHANGE(DIVERTING("a", "/admin", ", allow: private"), "");
    ASSERT_CHANGE(DIVERTING("shop", "/admin", ", allow: private"), "");
}

TEST(a_second_site_warns_of_a_page_that_only_a_route_has_covered, set_up, tear_down)
{
    add_instance("shop", "", "");
    add_instance("blog", "", "");
    ASSERT_CHANGE(DIVERTING("shop", "/admin", ", allow: 192.0.2.1"), "");
    ASSERT_CHANGE(DIVERTING("shop", "/admin", ", allow: 192.0.2.1, timeout: 9s"), "");
    ASSERT_CHANGE(DIVERTING("a", "/admin", ", allow: 192.0.2.1"), "");
    ASSERT_CHANGE(SITE("b", "shop", "private", ""), "opened b/admin, bypassed b/");
    ASSERT_CHANGE(SITE("store", "shop", "any", ""), "opened store/admin");
}

TEST(a_route_also_covers_a_page_of_the_enclosing_route, set_up, tear_down)
{
    add_instance("shop", "", "");
    add_instance("api", "", "");
    add_instance("blog", "", "");
    ASSERT_CHANGE(SHOP_WITH("routes: [{prefix: /api, service: api, strip: true}, "
                            "{prefix: /api/admin, service: blog, allow: private}]"),
                  "");
    ASSERT_CHANGE(SITE("api", "api", "any", ""), "opened api/admin");
    assert_message("api.example/admin (allow any) can reach a page that shop.example/api/admin "
                   "(allow private) hides with its route to blog. If that page exists, give "
                   "api.example this route: - {prefix: \"/admin\", allow: [private]}");
    ASSERT_CHANGE(SITE("public", "api", "any", ""), "");
}

TEST(a_diverted_path_to_a_newly_restricted_page_warns, set_up, tear_down)
{
    add_instance("shop", "", "");
    add_instance("blog", "", "");
    ASSERT_CHANGE(DIVERTING("store", "/admin", "") SHOP_WITH(""), "");
    ASSERT_CHANGE(GUARDED_SHOP, "bypassed shop/admin");
    assert_message("store.example/admin (allow any) reaches the same pages");
}

TEST(each_new_site_of_a_template_has_its_own_finding, set_up, tear_down)
{
    add_instance("shop", "", "");
    ASSERT_CHANGE(GUARDED_SHOP, "");
    ASSERT_CHANGE(SITE("a", "shop", "any", GUARDED) SITE("b", "shop", "any", GUARDED)
                      SITE("c", "shop", "any", "") SITE("d", "shop", "any", ""),
                  "side_effect c/admin, side_effect d/admin, bypassed a/admin, bypassed b/admin");
}

TEST(a_stated_opening_only_warns, set_up, tear_down)
{
    add_instance("shop", "", "");
    ASSERT_CHANGE(GUARDED_SHOP, "");
    ASSERT_CHANGE(
        SITE("store", "shop", "any", "routes: [{prefix: /admin, service: shop, allow: any}]"),
        "opened store/admin");
}

TEST(a_route_must_not_open_by_losing_its_allow, set_up, tear_down)
{
    add_instance("shop", "", "");
    ASSERT_CHANGE(SITE("shop", "shop", "private",
                       "routes: [{prefix: /admin, service: shop, allow: private}]"),
                  "");
    ASSERT_CHANGE(SHOP_WITH("routes: [{prefix: /admin, service: shop}]"),
                  "side_effect shop/admin, opened shop/");
}

TEST(a_page_is_restricted_before_its_service_has_an_instance, set_up, tear_down)
{
    ASSERT_CHANGE(GUARDED_SHOP, "no_instance shop/");
    ASSERT_CHANGE(SITE("store", "shop", "any", ""), "side_effect store/admin, no_instance store/");
}

TEST(sites_with_separate_instances_share_no_page, set_up, tear_down)
{
    add_instance("shop", SHOP, "");
    ASSERT_CHANGE(GUARDED_SHOP, "");
    add_instance("shop", "store.example", "");
    ASSERT_CHANGE(SITE("store", "shop", "any", ""), "");
}

TEST(a_route_without_allow_to_a_private_site_is_a_side_effect, set_up, tear_down)
{
    add_instance("shop", "", "");
    add_instance("wiki", "", "");
    ASSERT_CHANGE(SHOP_WITH("") SITE("wiki", "wiki", "private", ""), "");
    ASSERT_CHANGE(SHOP_WITH("routes: [{prefix: /docs, service: wiki, strip: true}]"),
                  "side_effect shop/docs");
    assert_message("- {prefix: \"/docs\", service: wiki, strip: true, allow: [private]}");
}

TEST(merged_allowlists_give_a_page_no_further_client, set_up, tear_down)
{
#define WIKI_ROUTE "routes: [{prefix: /docs, service: wiki, strip: true}]"
    add_instance("shop", "", "");
    add_instance("wiki", "", "");
    (void)change(SITE("a", "wiki", "192.0.2.1", "") SITE("b", "wiki", "192.0.2.2", ""), NULL);
    ASSERT_CHANGE(SITE("c", "shop", "[192.0.2.1, 192.0.2.2]", WIKI_ROUTE), "");
    ASSERT_CHANGE(SITE("d", "shop", "[192.0.2.0/30]", WIKI_ROUTE), "side_effect d/docs");
}

TEST(paths_and_aliases_follow_a_stated_allowlist, set_up, tear_down)
{
#define OTHERS \
    "{prefix: /admin/reports, service: reports}, {prefix: /v1, service: shop, strip: true}"
    add_instance("shop", "", "");
    add_instance("reports", "", "");
    ASSERT_CHANGE(SITE("shop", "shop", "private", "routes: [" ADMIN_ROUTE ", " OTHERS "]"), "");
    ASSERT_CHANGE(SHOP_WITH("routes: [" ADMIN_ROUTE ", " OTHERS "]"),
                  "opened shop/, opened shop/v1");
    ASSERT_CHANGE(SHOP_WITH("routes: [{prefix: /admin, allow: 192.0.2.1}, " OTHERS "]"),
                  "opened shop/admin, opened shop/admin/reports, opened shop/v1/admin");
    ASSERT_CHANGE(SHOP_WITH("routes: [" OTHERS "]"),
                  "side_effect shop/admin, side_effect shop/admin/reports, "
                  "side_effect shop/v1/admin");
}

TEST(a_dropped_or_mistyped_restriction_is_a_side_effect, set_up, tear_down)
{
    static const char *const sites[] = {
        SHOP_WITH(""),
        SHOP_WITH("routes: [{prefix: /admn, allow: private}]"),
        SHOP_WITH("routes: [{prefix: /admin, service: shop}]"),
        SHOP_WITH("routes: [{prefix: /admin/users, allow: private}]"),
    };
    add_instance("shop", "", "");
    HM_EACH(sites, HM_COUNT(sites), site) {
        (void)change(GUARDED_SHOP, NULL);
        ASSERT_CHANGE(*site, "side_effect shop/admin");
        assert_message("To open the path, give shop.example this route: - {prefix: \"/admin\", "
                       "service: shop, allow: any}. To keep the restriction, give shop.example");
    }
}

TEST(the_route_that_a_refusal_prints_opens_the_path, set_up, tear_down)
{
    add_instance("shop", "", "");
    ASSERT_CHANGE(GUARDED_SHOP, "");
    ASSERT_CHANGE(SHOP_WITH("routes: [{prefix: /admin, service: shop, allow: any}]"),
                  "opened shop/admin");
    ASSERT_CHANGE(SHOP_WITH(""), "");
}

TEST(a_restriction_does_not_end_with_the_service_of_its_site, set_up, tear_down)
{
    add_instance("shop", "", "");
    add_instance("green", "", "");
    ASSERT_CHANGE(SHOP_WITH("routes: [{prefix: /admin, service: shop, allow: private}]"), "");
    ASSERT_CHANGE(SHOP_OF("green", ""), "side_effect shop/admin");
}

TEST(a_redundant_restriction_can_be_dropped, set_up, tear_down)
{
    add_instance("shop", "", "");
    ASSERT_CHANGE(GUARDED_SHOP, "");
    ASSERT_CHANGE(SITE("shop", "shop", "private", ""), "");
}

TEST(an_allowlist_may_end_with_its_route_to_another_service, set_up, tear_down)
{
#define API_ROUTE   "{prefix: /api, service: api}"
#define GUARDED_API SHOP_WITH("routes: [" API_ROUTE ", {prefix: /api/metrics, allow: private}]")
    add_instance("shop", "", "");
    add_instance("api", "", "");
    ASSERT_CHANGE(GUARDED_API, "");
    ASSERT_CHANGE(SHOP_WITH(""), "opened shop/api/metrics");
    ASSERT_CHANGE(SHOP_WITH("routes: [{prefix: /api, service: api, allow: private}]"), "");
    ASSERT_CHANGE(SHOP_WITH(""), "opened shop/api");
    ASSERT_CHANGE(GUARDED_API, "");
    ASSERT_CHANGE(SHOP_WITH("routes: [" API_ROUTE "]"), "side_effect shop/api/metrics");
    ASSERT_CHANGE(GUARDED_API, "");
    ASSERT_CHANGE(SHOP_OF("api", ""), "side_effect shop/api/metrics");
}

TEST(an_allowlist_may_end_with_a_redirect, set_up, tear_down)
{
    add_instance("shop", "", "");
    ASSERT_CHANGE(SHOP_WITH("routes: [{prefix: /old, redirect: /new, allow: private}]"), "");
    ASSERT_CHANGE(SHOP_WITH(""), "opened shop/old");
    ASSERT_CHANGE(SHOP_WITH("routes: [{prefix: /old/admin, allow: private}]"), "");
    ASSERT_CHANGE(SHOP_WITH("routes: [{prefix: /old, redirect: /new}]"), "opened shop/old/admin");
}

TEST(a_moved_alias_is_a_side_effect, set_up, tear_down)
{
#define GUARD "{prefix: /v1/admin, allow: private}"
    add_instance("shop", "", "");
    add_instance("api", "", "");
    ASSERT_CHANGE(SHOP_WITH("routes: [{prefix: /v1, service: api, strip: true}, " GUARD "]"), "");
    ASSERT_CHANGE(SHOP_WITH("routes: [{prefix: /v2, service: api, strip: true}, " GUARD "]"),
                  "side_effect shop/v2/admin");
    /* A route with the service would change the path that the backend receives. */
    assert_message("To open the path, use --force.");
}

TEST(a_removed_redirect_that_instances_list_is_a_side_effect, set_up, tear_down)
{
    add_instance("shop", SHOP " " WWW, "");
    ASSERT_CHANGE(SHOP_WITH("redirects: [" WWW "], routes: [" ADMIN_ROUTE "]"), "");
    ASSERT_CHANGE(GUARDED_SHOP, "side_effect www.shop/admin");
    assert_message("- {name: \"" WWW "\", service: shop, allow: any, routes: [{prefix: \"/admin\", "
                   "allow: [private]}]}");
}

TEST(a_preview_that_gains_instances_is_a_side_effect, set_up, tear_down)
{
    add_instance("shop", "", "");
    add_instance("admin", "", "");
    ASSERT_CHANGE(SHOP_WITH("routes: [{prefix: /admin, service: admin, allow: private}]"), "");
    add_instance("admin", PREVIEW, "");
    ASSERT_CHANGE(SHOP_WITH(""), "side_effect preview/admin, opened shop/admin");
    assert_message("preview.example/: admin / (1 instance, allow any) => admin / (2 instances");
}

TEST(an_undeclared_name_bypasses_a_restriction_only_through_a_wider_guard, set_up, tear_down)
{
    add_instance("wiki", "wiki.example docs.example", "");
    add_instance("wiki", "help.example", "");
    ASSERT_CHANGE(SITE("wiki", "wiki", "private", ""), "");
    ASSERT_CHANGE(SITE("wiki", "wiki", "10.0.0.1", "") SITE("help", "wiki", "any", ""),
                  "bypassed wiki/");
    assert_message("docs.example/ (allow any) reaches the same pages as wiki.example/");
}

TEST(a_restricted_alias_warns_of_its_original, set_up, tear_down)
{
    add_instance("shop", "", "");
    ASSERT_CHANGE(SHOP_WITH("routes: [{prefix: /v1, service: shop, strip: true}, " GUARD "]"),
                  "bypassed shop/v1/admin");
    assert_message("shop.example/admin (allow any) reaches the same pages");
}

TEST(an_internal_preview_is_lost_with_the_allowlist_of_its_wildcard, set_up, tear_down)
{
    allow_wildcard();
    add_instance("shop", "", "");
    (void)change(SHOP_WITH("") SITE("*.dev", "previews", "private", ""), NULL);
    add_instance("shop", "a.dev.example", HM_INTERNAL_TAG);
    (void)change(SITE("*.dev", "previews", "any", ""), NULL);
    assert_message("a.dev.example/ loses its last instance: the instances of shop have --internal");
}

TEST(a_wildcard_with_an_allowlist_activates_a_waiting_preview, set_up, tear_down)
{
    allow_wildcard();
    add_instance("shop", "a.dev.example", HM_INTERNAL_TAG);
    ASSERT_CHANGE(SITE("*.dev", "previews", "private", ""), "no_instance *.dev/");
    assert_message("a.dev.example/: absent => shop / (1 instance, allow private)");
}

TEST(a_name_that_ends_with_its_claim_is_lost_despite_other_instances, set_up, tear_down)
{
    allow_wildcard();
    add_instance("previews", "", "");
    add_instance("shop", "", "");
    ASSERT_CHANGE(SITE("*.dev", "previews", "private", ""), "");
    add_instance("shop", "a.dev.example", HM_INTERNAL_TAG);
    ASSERT_CHANGE(SITE("*.dev", "previews", "any", ""),
                  "outage a.dev/, opened *.dev/, opened a.dev/");
    assert_message("the instances of shop have --internal");

    (void)change(SITE("*.dev", "previews", "private", ""), NULL);
    assert_true(announce(&cluster.world, SECOND, "shop", "a.dev.example", ""));
    ASSERT_CHANGE(SITE("*.dev", "previews", "any", ""), "opened *.dev/, opened a.dev/");

    (void)change(SITE("*.dev", "previews", "private", ""), NULL);
    assert_true(announce(&cluster.world, SECOND, "shop", "", ""));
    fail_host(&cluster.world, FIRST);
    cluster.instance_count--;
    ASSERT_CHANGE(SITE("*.dev", "previews", "any", ""),
                  "outage a.dev/, opened *.dev/, opened a.dev/");
}

TEST(previews_follow_their_wildcard, set_up, tear_down)
{
    allow_wildcard();
    add_instance("previews", "", "");
    add_instance("shop", "a.dev.example", "");
    ASSERT_CHANGE(SITE("*.dev", "previews", "private", ""), "");
    assert_message("a.dev.example/: shop / (1 instance, allow any) => shop / (1 instance, allow "
                   "private)");
    ASSERT_CHANGE(SITE("*.dev", "previews", "any", ""), "opened *.dev/, opened a.dev/");
    ASSERT_CHANGE(SITE("*.dev", "previews", "private", ""), "");
    assert_string_equal(change("", "*.dev.example"),
                        "side_effect a.dev/, deleted_allowlist *.dev/");
}

TEST(a_restricted_wildcard_cannot_be_renamed, set_up, tear_down)
{
    allow_wildcard();
    add_instance("shop", "", "");
    ASSERT_CHANGE(SITE("*.dev", "shop", "any", GUARDED), "");
    assert_string_equal(
        change(SHOP_WITH("redirects: ['*.dev.example'], " GUARDED), "*.dev.example"),
        "deleted_allowlist *.dev/");
}

TEST(a_declaration_must_state_the_restrictions_that_its_name_has_inherited, set_up, tear_down)
{
    allow_wildcard();
    add_instance("shop", "a.dev.example", "");
    ASSERT_CHANGE(SITE("*.dev", "previews", "any", "routes: [" ADMIN_ROUTE "]"),
                  "no_instance *.dev/");
    ASSERT_CHANGE(SITE("a.dev", "shop", "any", ""), "side_effect a.dev/admin");
}

/* ---- cost ---- */

TEST(thousands_of_sites_of_one_service_are_compared_completely, set_up, tear_down)
{
    add_instance("shop", "", "");
    add_instance("api", "", "");
    for (unsigned first = 0; first < 5000; first += 1000) {
        HM_LOCAL(hm_buf, sites);
        for (unsigned i = first; i < first + 1000; i++) {
            hm_buf_printf(&sites,
                          SITE("s%u", "shop", "any",
                               "routes: [{prefix: /api, service: api, strip: true}, " ADMIN_ROUTE
                               "]"),
                          i);
        }
        ASSERT_CHANGE(hm_buf_text(&sites), "");
    }
    ASSERT_CHANGE(SITE("store", "shop", "any", ""), "side_effect store/admin");
}

TEST(a_comparison_that_reaches_its_limit_requires_force, set_up, tear_down)
{
    HM_LOCAL(hm_buf, sites);
    add_instance("shop", "", "");
    for (unsigned i = 0; i < 1000; i++) {
        hm_buf_printf(&sites,
                      SITE("s%u", "shop", "private", "routes: [{prefix: /%u, allow: none}]"), i, i);
    }
    assert_non_null(strstr(change(hm_buf_text(&sites), NULL), "bypassed"));
    hm_buf_clear(&sites);
    for (unsigned i = 0; i < 1000; i++) {
        hm_buf_printf(&sites, SITE("t%u", "shop", "private", ""), i);
    }
    assert_non_null(strstr(change(hm_buf_text(&sites), NULL), "incomplete"));
}
