/* Tests how declarations reach the routing table and the availability of sites. */
#include "core/node/catalog/outages.h"
#include "ngx_hivemind/routing/guard_lookup.h"
#include "ngx_hivemind/routing/route_builder.h"
#include "ngx_hivemind/routing/site_rules.h"
#include "tests/unit/state/sites/site_world.h"

/* An nginx node that follows the events of a state machine. */
struct proxy {
    struct world world;
    uint64_t index; /* of the last event that the catalog has */
    struct hm_catalog *catalog;
    struct hm_route_builder builder;
    struct hm_table table;
    struct hm_writer writer;
    struct hm_site site;
};

static void on_change(void *builder, const struct hm_change_note *note)
{
    hm_route_builder_mark_outdated(builder, note);
}

static struct world *start_proxy(struct proxy *proxy)
{
    begin_with_hosts(&proxy->world);
    proxy->catalog = hm_catalog_new(view_of(&proxy->world), NULL, on_change, &proxy->builder);
    assert_int_equal(hm_table_create(&proxy->table), HM_OK);
    assert_int_equal(hm_writer_open(&proxy->writer, &proxy->table), HM_OK);
    return &proxy->world;
}

static void proxy_fini(struct proxy *proxy)
{
    hm_site_fini(&proxy->site);
    hm_catalog_free(proxy->catalog);
    hm_route_builder_fini(&proxy->builder);
    hm_writer_close(&proxy->writer);
    hm_table_close(&proxy->table);
    world_fini(&proxy->world);
}

/* Publishes one batch with the new events, and returns its work. */
static size_t publish(struct proxy *proxy)
{
    struct world *world = &proxy->world;
    while (proxy->index < view_of(world)->index) {
        HM_LOCAL(hm_arena, arena);
        struct hm_message body;
        const struct hm_event *event = hm_state_event(world->state, ++proxy->index);
        assert_int_equal(hm_message_decode_first(event->body, &arena, &body), HM_OK);
        struct hm_records_changed records = {0};
        if (body.kind == HM_MSG_records_changed) {
            records = body.records_changed;
        } else if (body.kind == HM_MSG_record_changed) {
            records = (struct hm_records_changed){&body.record_changed.change, 1};
        }
        HM_EACH(records.changes, records.changes_count, change) {
            hm_catalog_record(proxy->catalog, &change->scope, change->key, 0);
        }
    }
    for (uint16_t key = FIRST; key <= SECOND; key++) {
        const struct hm_id host = id_of(world, key);
        hm_catalog_refresh(proxy->catalog, &host);
    }
    return hm_route_builder_publish(&proxy->builder, &proxy->writer, proxy->catalog, view_of(world),
                                    NULL, 0);
}

static bool is_closed(struct proxy *proxy, enum hm_route_kind kind, const char *name)
{
    publish(proxy);
    hm_site_find(&proxy->table, kind, hm_bytes_of_text(name), &proxy->site);
    assert_int_equal(proxy->site.status, HM_OK);
    return proxy->site.is_closed;
}

TEST(a_change_among_many_sites_rebuilds_two_routes)
{
    HM_LOCAL(proxy, proxy);
    struct world *world = start_proxy(&proxy);
    assert_true(announce(world, FIRST, "shop", "", ""));
    publish(&proxy);
    declare(world, SHOP, "shop", "any");
    size_t work = publish(&proxy);
    for (unsigned i = 0; i < 2000; i++) {
        char name[32];
        snprintf(name, sizeof name, "s%u.example", i);
        declare(world, name, "shop", "any");
    }
    publish(&proxy);
    assert_true(hm_route_builder_is_idle(&proxy.builder));
    assert_false(hm_table_details(&proxy.table).has_rules);
    declare(world, SHOP, "shop", "private");
    assert_int_equal(publish(&proxy), work);
    assert_true(is_closed(&proxy, HM_ROUTE_VHOST, SHOP));
}

static void declare_with_login(struct world *world, const char *networks)
{
    struct hm_site_change change = declaration_of(world, SHOP, "shop", networks);
    change.site.options = (struct hm_site_options){
        .states_login = true, .login = {hm_name_of("sso"), hm_bytes_of_text("/check")}};
    assert_int_equal(change_site(world, change), 0);
}

static bool removes_identity(struct proxy *proxy, const char *name)
{
    (void)is_closed(proxy, HM_ROUTE_VHOST, name);
    return proxy->site.declaration.options.states_login;
}

TEST(only_the_first_and_last_login_of_a_service_rebuild_its_other_sites)
{
    HM_LOCAL(proxy, proxy);
    struct world *world = start_proxy(&proxy);
    declare_with_login(world, "any");
    publish(&proxy);
    declare_with_login(world, "10.0.0.1");
    size_t work = publish(&proxy);
    declare(world, WWW, "shop", "any");
    assert_true(removes_identity(&proxy, WWW));
    declare_with_login(world, "10.0.0.2");
    assert_int_equal(publish(&proxy), work);
    declare(world, SHOP, "shop", "any");
    assert_false(removes_identity(&proxy, WWW));
    declare_with_login(world, "any");
    assert_true(removes_identity(&proxy, WWW));
}

TEST(a_service_has_the_allowlists_of_its_sites)
{
    HM_LOCAL(proxy, proxy);
    struct world *world = start_proxy(&proxy);
    assert_true(announce(world, FIRST, "shop", SHOP, ""));
    declare(world, SHOP, "shop", "any");
    assert_false(is_closed(&proxy, HM_ROUTE_SERVICE, "shop"));
    declare(world, WWW, "shop", "");
    assert_true(is_closed(&proxy, HM_ROUTE_SERVICE, "shop"));
    declare(world, WWW, "other", "");
    assert_false(is_closed(&proxy, HM_ROUTE_SERVICE, "shop"));
}

static bool has_guards(struct proxy *proxy, const char *service, const char *expected)
{
    static struct hm_guard_lookup lookup;
    const struct hm_name name = hm_name_of(service);
    (void)is_closed(proxy, HM_ROUTE_SERVICE, service);
    assert_int_equal(proxy->site.has_guards, *expected != '\0');
    return hm_text_is(hm_guard_lookup_find(&proxy->table, &name, &lookup), expected);
}

TEST(the_route_of_a_service_has_its_current_guards)
{
    HM_LOCAL(proxy, proxy);
    struct world *world = start_proxy(&proxy);
    assert_true(announce(world, FIRST, "api", "", ""));
    struct hm_site_change change = declaration_of(world, SHOP, "shop", "any");
    change.site.routes = &(struct hm_declared_route){.prefix = hm_bytes_of_text("/api"),
                                                     .service = hm_name_of("api"),
                                                     .allow = hm_bytes_of_text("private")};
    change.site.routes_count = 1;
    assert_int_equal(change_site(world, change), 0);
    assert_true(has_guards(&proxy, "api", "\n/api private"));
    assert_string_equal(proxy.site.rules, ""); /* all that release 2.1 reads */
    declare(world, WWW, "api", "10.0.0.1");
    assert_true(has_guards(&proxy, "api", "\n/ 10.0.0.1\n/api 10.0.0.1,private"));
    declare(world, WWW, "api", "any");
    assert_true(has_guards(&proxy, "api", ""));
}

TEST(a_service_without_instances_has_its_guards)
{
    HM_LOCAL(proxy, proxy);
    struct world *world = start_proxy(&proxy);
    declare(world, SHOP, "shop", "10.0.0.1");
    assert_true(has_guards(&proxy, "shop", "\n/ 10.0.0.1"));
    declare(world, SHOP, "shop", "any");
    publish(&proxy);
    hm_site_find(&proxy.table, HM_ROUTE_SERVICE, hm_bytes_of_text("shop"), &proxy.site);
    assert_int_equal(proxy.site.status, HM_NOT_FOUND);
}

TEST(a_pause_needs_no_instance_and_an_invalid_pause_exempts_no_client)
{
    static const struct {
        const char *value;
        uint64_t end_ms;
        const char *except;
        const char *message;
    } rows[] = {
        {"5000 10.0.0.1,private  two  spaces ", 5000, "10.0.0.1,private", " two  spaces "},
        {"5000 - ", 5000, "", ""},
        {"5000 private a\nonly=any", 0, "", ""},
        {"5000 0.0.0.0/0 a", 0, "", ""},
        {"5000 any a", 0, "", ""},
        {"99999999999999999999 private a", 0, "", ""},
        {"soon", 0, "", ""},
    };
    HM_LOCAL(proxy, proxy);
    struct world *world = start_proxy(&proxy);
    publish(&proxy);
    assert_false(hm_table_has_pauses(&proxy.table));
    HM_EACH(rows, HM_COUNT(rows), row) {
        struct hm_pause pause;
        assert_int_equal(write_record(world, HM_SCOPE_PAUSES, "shop", row->value), HM_OK);
        assert_false(is_closed(&proxy, HM_ROUTE_SERVICE, "Shop"));
        assert_true(hm_table_has_pauses(&proxy.table));
        assert_true(hm_site_find_pause(&proxy.site, &pause));
        assert_int_equal(pause.end_ms, row->end_ms);
        assert_true(hm_text_is(pause.except, row->except));
        assert_true(hm_text_is(pause.message, row->message));
    }
}

TEST(a_withdrawn_name_of_a_paused_service_keeps_its_route)
{
    HM_LOCAL(proxy, proxy);
    struct world *world = start_proxy(&proxy);
    const struct hm_bytes name = hm_bytes_of_text(SHOP);
    assert_true(announce(world, FIRST, "shop", SHOP, ""));
    publish(&proxy);
    assert_true(announce(world, FIRST, "other", "", ""));
    publish(&proxy);
    hm_catalog_tick(proxy.catalog, 60'000);
    publish(&proxy);
    assert_int_equal(hm_site_find(&proxy.table, HM_ROUTE_VHOST, name, &proxy.site)->status,
                     HM_NOT_FOUND);
    assert_int_equal(write_record(world, HM_SCOPE_PAUSES, "shop", "5000 - "), HM_OK);
    assert_false(is_closed(&proxy, HM_ROUTE_VHOST, SHOP));
    assert_string_equal(proxy.site.declaration.service.text, "shop");
    struct hm_change resumption = {hm_name_of(HM_SCOPE_PAUSES), hm_bytes_of_text("shop")};
    assert_int_equal(
        apply(world, &HM_MSG(request_write, .changes = &resumption, .changes_count = 1)), HM_OK);
    publish(&proxy);
    assert_int_equal(hm_site_find(&proxy.table, HM_ROUTE_VHOST, name, &proxy.site)->status,
                     HM_NOT_FOUND);
    assert_false(hm_table_has_pauses(&proxy.table));
}

TEST(undeclared_subdomains_follow_a_declared_wildcard)
{
    HM_LOCAL(proxy, proxy);
    struct world *world = start_proxy(&proxy);
    struct hm_change allowed[] = {{hm_name_of(HM_SCOPE_VHOSTS_ALLOW), hm_bytes_of_text("z a"), true,
                                   hm_bytes_of_text("example")},
                                  {hm_name_of(HM_SCOPE_VHOSTS_ALLOW), hm_bytes_of_text("z b"), true,
                                   hm_bytes_of_text("*.example")}};
    assert_int_equal(apply(world, &HM_MSG(request_write, .changes = allowed, .changes_count = 2)),
                     0);
    assert_true(announce(world, FIRST, "blog", WWW, ""));
    declare(world, SHOP, "shop", "any");
    assert_false(is_closed(&proxy, HM_ROUTE_VHOST, WWW));
    declare(world, "*.example", "shop", "private");
    assert_true(is_closed(&proxy, HM_ROUTE_VHOST, WWW));
    assert_true(is_closed(&proxy, HM_ROUTE_SERVICE, "blog"));
    assert_false(is_closed(&proxy, HM_ROUTE_VHOST, SHOP));
    fail_host(world, FIRST);
    assert_true(is_closed(&proxy, HM_ROUTE_VHOST, WWW));
    declare(world, "*.example", "shop", "any");
    assert_false(is_closed(&proxy, HM_ROUTE_VHOST, WWW));
}

static bool is_private(struct proxy *proxy, const char *name)
{
    (void)is_closed(proxy, HM_ROUTE_VHOST, name);
    bool is_marked = proxy->site.marks & HM_ROUTE_PRIVATE;
    assert_int_equal(hm_table_has_private_names(&proxy->table), is_marked);
    assert_false(hm_table_has_rules(&proxy->table));
    return is_marked;
}

TEST(a_private_name_is_marked_while_it_is_undeclared)
{
    static const char name[] = "photos.home.arpa";
    HM_LOCAL(proxy, proxy);
    struct world *world = start_proxy(&proxy);
    struct hm_change allowed = {hm_name_of(HM_SCOPE_VHOSTS_ALLOW), hm_bytes_of_text("z a"), true,
                                hm_bytes_of_text("home.arpa")};
    assert_int_equal(apply(world, &HM_MSG(request_write, .changes = &allowed, .changes_count = 1)),
                     0);
    assert_true(announce(world, FIRST, "photos", name, ""));
    proxy.builder.own = (struct hm_addr){.family = 4, .ip = {192, 0, 2, 80}};
    assert_true(is_private(&proxy, name));
    hm_writer_close(&proxy.writer); /* as in a reload */
    assert_int_equal(hm_writer_open(&proxy.writer, &proxy.table), HM_OK);
    assert_true(is_private(&proxy, name));
    declare(world, name, "photos", "any");
    assert_false(is_private(&proxy, name));
}

TEST(an_invalid_record_denies_all_clients)
{
    HM_LOCAL(proxy, proxy);
    struct world *world = start_proxy(&proxy);
    declare(world, SHOP, "shop", "any");
    *(uint8_t *)record_of(world, HM_SCOPE_SITES, SHOP)->value.data = 0;
    assert_true(is_closed(&proxy, HM_ROUTE_VHOST, SHOP));
    assert_false(hm_site_allows(&(struct hm_parsed_allowlists){}, &proxy.site, NULL,
                                &(struct hm_addr){.family = 4, .ip = {127}}, false));
}

static enum hm_cause find_outage(struct proxy *proxy)
{
    HM_LOCAL(hm_outages, outages);
    publish(proxy);
    hm_outages_collect(proxy->catalog, &outages);
    return outages.count ? (enum hm_cause)outages.items->cause : HM_CAUSE_NONE;
}

TEST(a_site_without_a_matching_instance_is_unavailable)
{
    HM_LOCAL(proxy, proxy);
    struct world *world = start_proxy(&proxy);
    struct hm_site_change change = declaration_of(world, SHOP, "shop", "any");
    change.site.redirects = &(struct hm_domain){hm_bytes_of_text(WWW)};
    change.site.redirects_count = 1;
    assert_int_equal(change_site(world, change), 0);
    assert_int_equal(find_outage(&proxy), HM_CAUSE_NONE);
    assert_true(announce(world, FIRST, "shop", SHOP, ""));
    assert_int_equal(find_outage(&proxy), HM_CAUSE_NONE);
    declare(world, PREVIEW, "shop", "any");
    assert_int_equal(find_outage(&proxy), HM_CAUSE_NO_INSTANCE);
    assert_true(announce(world, SECOND, "shop", "", ""));
    assert_int_equal(find_outage(&proxy), HM_CAUSE_NONE);
}

TEST(a_route_to_instances_with_virtual_hosts_is_unavailable)
{
    HM_LOCAL(proxy, proxy);
    HM_LOCAL(hm_outages, outages);
    struct world *world = start_proxy(&proxy);
    struct hm_site_change change = declaration_of(world, SHOP, "shop", "any");
    change.site.routes = &(struct hm_declared_route){
        .prefix = hm_bytes_of_text("/api"), .service = hm_name_of("api"), .omits_allow = true};
    change.site.routes_count = 1;
    assert_int_equal(change_site(world, change), 0);
    assert_true(announce(world, FIRST, "api", PREVIEW, ""));
    publish(&proxy);
    hm_outages_collect(proxy.catalog, &outages);
    assert_int_equal(outages.count, 1);
    assert_true(hm_text_is(outages.items->vhost, SHOP "/api") && outages.items->alerts);
    assert_true(announce(world, SECOND, "api", "", ""));
    assert_int_equal(find_outage(&proxy), HM_CAUSE_NONE);
}

TEST(an_unknown_key_in_the_rules_denies_the_site)
{
    static const char *const lines[] = {"\nheader=\nkey=novelty 1", "\nkey=novelty 1",
                                        "\nheader=\nkey=response_headers A:b",
                                        "\nheader=\nkey=", "\nheader="};
    static struct hm_site site;
    HM_EACH(lines, HM_COUNT(lines), line) {
        HM_LOCAL(hm_buf, rules);
        hm_buf_append_text(&rules, "\ndeclared\nnovelty=1");
        hm_site_set_rules(&site, hm_buf_view(&rules));
        assert_false(site.is_closed);
        hm_buf_append_text(&rules, *line);
        hm_site_set_rules(&site, hm_buf_view(&rules));
        assert_true(site.is_closed);
    }
}

TEST(a_site_without_a_service_reaches_the_workers_only_from_level_14)
{
    for (uint32_t level = HM_FEATURE_3_0; level <= HM_FEATURE_3_1; level++) {
        HM_LOCAL(proxy, proxy);
        proxy.world.feature = level;
        struct world *world = start_proxy(&proxy);
        struct hm_site_change change = declaration_of(world, SHOP, HM_SITE_NO_SERVICE, "any");
        assert_int_equal(change_site(world, change), HM_SITE_REFUSAL_INVALID);
        change.site.options.redirect = hm_bytes_of_text("https://new.example");
        if (level == HM_FEATURE_3_0) {
            assert_int_equal(change_site(world, change), HM_SITE_REFUSAL_FEATURE);
            continue;
        }
        assert_int_equal(change_site(world, change), 0);
        assert_false(is_closed(&proxy, HM_ROUTE_VHOST, SHOP));
        assert_true(hm_text_is(proxy.site.declaration.options.redirect, "https://new.example"));
    }
}

TEST(a_denylist_reaches_the_workers_only_from_level_13)
{
    for (uint32_t level = HM_FEATURE_2_1; level <= HM_FEATURE_3_0; level++) {
        HM_LOCAL(proxy, proxy);
        proxy.world.feature = level;
        struct world *world = start_proxy(&proxy);
        struct hm_site_change change = declaration_of(world, SHOP, "shop", "any");
        change.site.options.deny = hm_bytes_of_text("203.0.113.7");
        if (level == HM_FEATURE_2_1) {
            assert_int_equal(change_site(world, change), HM_SITE_REFUSAL_FEATURE);
            continue;
        }
        assert_int_equal(change_site(world, change), 0);
        assert_false(is_closed(&proxy, HM_ROUTE_VHOST, SHOP));
        assert_true(hm_text_is(proxy.site.declaration.options.deny, "203.0.113.7"));
        assert_string_equal(proxy.site.rules, "\ndeclared\nheader=\nkey=deny 203.0.113.7");
    }
}
