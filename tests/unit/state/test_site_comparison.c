/* Tests the comparison with which the site commands refuse a change, or warn of its effects. */
#include "modules/control/declared_sites/effect_text.h"
#include "modules/lib/sites/site_file.h"
#include "tests/unit/state/site_world.h"

#define INSTANCES_MAX 8

#define SITE(name, service, allow, more) \
    "{name: '" name ".example', service: " service ", allow: " allow ", " more "}, "
#define ADMIN_ROUTE     "{prefix: /admin, allow: private}"
#define SHOP_WITH(more) SITE("shop", "shop", "any", more)
#define GUARDED_SHOP    SHOP_WITH("routes: [" ADMIN_ROUTE "]")

struct cluster {
    struct world world;
    struct hm_service instances[INSTANCES_MAX];
    size_t instance_count;
    struct hm_buf findings; /* of the last change: "KIND NAME/PATH", separated by commas */
    struct hm_buf messages; /* of the last change, including the differences */
};

static struct cluster cluster;

static int set_up(void **)
{
    cluster = (struct cluster){0};
    begin_with_hosts(&cluster.world);
    return 0;
}

static int tear_down(void **)
{
    hm_buf_fini(&cluster.findings);
    hm_buf_fini(&cluster.messages);
    world_fini(&cluster.world);
    return 0;
}

/* `vhosts` has at most two names, separated by a space. The hosts claim one name each. */
static struct hm_service *add_instance(const char *service, const char *vhosts, const char *tags)
{
    struct world *world = &cluster.world;
    struct hm_service *instance = &cluster.instances[cluster.instance_count++];
    *instance = (struct hm_service){.name = hm_name_of(service)};
    instance->tags = split_roles(world, tags, &instance->tags_count);
    instance->vhosts = hm_arena_alloc(&world->arena, 2, sizeof *instance->vhosts);
    for (struct hm_bytes rest = hm_bytes_of_text(vhosts), word;
         (word = hm_text_word(&rest)).size;) {
        struct hm_bytes name = hm_arena_copy(&world->arena, word);
        (void)announce(world, (uint16_t)(FIRST + instance->vhosts_count), service,
                       (const char *)name.data, tags);
        instance->vhosts[instance->vhosts_count++].name = name;
    }
    return instance;
}

static void add_checked_instance(const char *service, enum hm_health health)
{
    struct hm_service *instance = add_instance(service, "", "");
    instance->checked = true;
    instance->health = (uint8_t)health;
}

static void visit_instances(const void *, const struct hm_name *service,
                            hm_instance_visitor *visitor, void *context)
{
    HM_EACH(cluster.instances, cluster.instance_count, instance) {
        if (hm_name_equal(&instance->name, service)) {
            visitor(context, instance);
        }
    }
}

static void record_effects(const struct hm_site_effects *effects)
{
    json_auto_t *list = hm_site_effects_to_json(effects);
    json_t *effect;
    size_t i;
    hm_buf_clear(&cluster.findings);
    hm_buf_clear(&cluster.messages);
    json_array_foreach(list, i, effect) {
        const char *kind, *site, *path, *message;
        assert_int_equal(json_unpack(effect, "{s:s, s:s, s:s, s:s}", "kind", &kind, "site", &site,
                                     "path", &path, "message", &message),
                         0);
        hm_buf_printf(&cluster.messages, "%s\n", message);
        if (strcmp(kind, "changed") != 0) {
            hm_buf_printf(&cluster.findings, "%s%s %.*s%s", cluster.findings.size ? ", " : "", kind,
                          (int)(*site ? strlen(site) - strlen(".example") : 0), site, path);
        }
    }
}

/* Compares and commits a change that declares `sites`, and deletes the site `deleted` unless that
 * name is NULL. Returns the findings. */
static const char *change(const char *sites, const char *deleted)
{
    struct world *world = &cluster.world;
    HM_LOCAL(hm_buf, text);
    HM_LOCAL(hm_site_file, file);
    HM_LOCAL(hm_conf_errors, errors);
    HM_LOCAL(hm_site_preview, preview);
    HM_LOCAL(hm_site_effects, effects);
    hm_buf_printf(&text, "sites: [%s]", sites);
    assert_true(hm_site_file_parse(&file, "sites.yaml", hm_buf_view(&text), &errors));
    HM_AUTO_FREE struct hm_site_change *changes = hm_alloc(file.count + 1, sizeof *changes);
    uint32_t count = 0;
    HM_EACH(file.sites, file.count, site) {
        changes[count] = declaration_of(world, (const char *)site->name.data, "", "");
        changes[count++].site = *site;
    }
    if (deleted) {
        changes[count] = declaration_of(world, deleted, "", "");
        changes[count++].action = HM_SITE_DELETE;
    }
    assert_true(hm_site_preview_make(&preview, world->state,
                                     &(struct hm_request_sites){changes, count, true}));
    hm_sites_compare(&view_of(world)->records, &preview,
                     &(struct hm_instance_source){visit_instances}, &effects);
    record_effects(&effects);
    assert_int_equal(change_sites(world, changes, count, true), 0);
    return hm_buf_text(&cluster.findings);
}

#define ASSERT_CHANGE(sites, findings) assert_string_equal(change(sites, NULL), findings)

static void assert_message(const char *part)
{
    if (!strstr(hm_buf_text(&cluster.messages), part)) {
        fail_msg("no message contains \"%s\":\n%s", part, hm_buf_text(&cluster.messages));
    }
}

static size_t count_in_messages(const char *part)
{
    size_t count = 0;
    for (const char *at = hm_buf_text(&cluster.messages); (at = strstr(at, part)); at++) {
        count++;
    }
    return count;
}

/* ---- instances ---- */

#define SHOP_OF(service, more) SITE("shop", service, "any", more)
#define LOGIN                  "login: {service: sso, path: /check}"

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

TEST(one_instance_that_takes_clients_is_enough, set_up, tear_down)
{
    add_instance("shop", "", "");
    add_instance("green", "", "")->draining = true;
    add_checked_instance("green", HM_HEALTH_FAILING);
    add_checked_instance("green", HM_HEALTH_CLOSED);
    ASSERT_CHANGE(SHOP_WITH(""), "");
    ASSERT_CHANGE(SHOP_OF("green", ""), "");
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
#define GUARDED "routes: [" ADMIN_ROUTE "]"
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

TEST(another_name_of_a_newly_restricted_page_only_warns, set_up, tear_down)
{
    add_instance("wiki", "wiki.example docs.example", "");
    ASSERT_CHANGE(SITE("wiki", "wiki", "private", ""), "bypassed wiki/");
    assert_message("docs.example/ (allow any) reaches the same pages as wiki.example/");
}

TEST(a_restricted_alias_warns_of_its_original, set_up, tear_down)
{
    add_instance("shop", "", "");
    ASSERT_CHANGE(SHOP_WITH("routes: [{prefix: /v1, service: shop, strip: true}, " GUARD "]"),
                  "bypassed shop/v1/admin");
    assert_message("shop.example/admin (allow any) reaches the same pages");
}

static void allow_wildcard(void)
{
    assert_int_equal(write_record(&cluster.world, HM_SCOPE_VHOSTS_ALLOW, "a", "example"), HM_OK);
    assert_int_equal(write_record(&cluster.world, HM_SCOPE_VHOSTS_ALLOW, "b", "*.dev.example"),
                     HM_OK);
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

/* ---- logins ---- */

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
