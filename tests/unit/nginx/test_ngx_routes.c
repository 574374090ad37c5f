/* Tests how nginx's routing table is built from the catalog: endpoints and their states. */
#include "core/base/memory.h"

#include "core/node/catalog/service_index.h"
#include "core/service/availability.h"
#include "core/sites/site_messages.h"
#include "core/state/sites/declared_sites.h"
#include "ngx_hivemind/routing/route_builder.h"
#include "ngx_hivemind/routing/site_rules.h"
#include "tests/unit/nginx/ngx_table.h"

#include <stdio.h>
#include <string.h>

/* A manually edited view, its catalog, and the routing table that is built from it. */
struct fixture {
    struct hm_view view;
    struct hm_catalog *catalog;
    struct hm_route_builder builder;
    struct hm_table table;
    struct hm_writer writer;
};

static void on_change(void *context, const struct hm_change_note *note)
{
    struct fixture *fixture = context;
    hm_route_builder_mark_outdated(&fixture->builder, note);
}

static int set_up(void **state)
{
    struct fixture *fixture = hm_alloc(1, sizeof *fixture);
    fixture->catalog = hm_catalog_new(&fixture->view, NULL, on_change, fixture);
    assert_int_equal(hm_table_create(&fixture->table), HM_OK);
    assert_int_equal(hm_writer_open(&fixture->writer, &fixture->table), HM_OK);
    *state = fixture;
    return 0;
}

static int tear_down(void **state)
{
    struct fixture *fixture = *state;
    hm_catalog_free(fixture->catalog);
    hm_view_fini(&fixture->view);
    hm_route_builder_fini(&fixture->builder);
    hm_writer_close(&fixture->writer);
    hm_table_close(&fixture->table);
    hm_free(fixture);
    return 0;
}

static void evolve(struct fixture *fixture, const struct hm_message *body)
{
    struct hm_buf bytes = {0};
    hm_message_encode(&bytes, body);
    uint64_t position = ++fixture->view.index;
    struct hm_event event = {.index = position,
                             .members_position = position,
                             .state_position = position,
                             .body = hm_buf_view(&bytes)};
    assert_int_equal(hm_view_apply_event(&fixture->view, &event), HM_OK);
    hm_buf_fini(&bytes);
}

/* Adds a host at 10.0.0.NUMBER that offers `service`. */
static void add_host(struct fixture *fixture, uint8_t number, const char *name,
                     const struct hm_service *service)
{
    struct hm_label roles[] = {{hm_name_of("host")}};
    struct hm_id id = {{number}};
    struct hm_message body = {.kind = HM_MSG_member_joined};
    body.member_joined.member = (struct hm_member){
        .id = id,
        .name = hm_name_of(name),
        .addr = {.family = 4, .ip = {10, 0, 0, number}, .port = 9610},
        .roles = roles,
        .roles_count = 1,
    };
    evolve(fixture, &body);
    struct hm_service services[] = {*service};
    struct hm_buf bytes = {0};
    struct hm_message config = {.kind = HM_MSG_host_config};
    config.host_config.services = services;
    config.host_config.services_count = 1;
    hm_message_encode(&bytes, &config);
    body = (struct hm_message){.kind = HM_MSG_host_changed};
    body.host_changed.state =
        (struct hm_host_state){.host = id, .version = {1, 1}, .config = hm_buf_view(&bytes)};
    evolve(fixture, &body);
    hm_buf_fini(&bytes);
    hm_catalog_refresh(fixture->catalog, &id);
}

static void add_vhost(struct fixture *fixture, const char *name, const char *service)
{
    struct hm_message body = {.kind = HM_MSG_record_changed};
    body.record_changed.change = (struct hm_change){.scope = hm_name_of(HM_SCOPE_VHOSTS),
                                                    .key = hm_bytes_of_text(name),
                                                    .present = true,
                                                    .value = hm_bytes_of_text(service)};
    evolve(fixture, &body);
    hm_catalog_record(fixture->catalog, &body.record_changed.change.scope,
                      body.record_changed.change.key, 0);
}

/* Updates the table, and returns the route of the virtual host's service. */
static struct hm_route builder(struct fixture *fixture, const char *vhost)
{
    struct hm_route route, service = {0};
    hm_route_builder_publish(&fixture->builder, &fixture->writer, fixture->catalog, &fixture->view,
                             NULL, 0);
    assert_true(hm_route_builder_is_idle(&fixture->builder));
    assert_true(find_route(&fixture->table, HM_ROUTE_VHOST, vhost, &route));
    struct hm_name name = hm_route_service(&route);
    (void)!find_route(&fixture->table, HM_ROUTE_SERVICE, name.text, &service);
    return service;
}

TEST(states_follow_checks_and_drains, set_up, tear_down)
{
    struct fixture *fixture = *test_state;
    struct hm_service web = {.name = hm_name_of("web"), .port = 8080, .weight = 10};
    add_host(fixture, 1, "unchecked", &web);
    web.checked = true;
    web.health = 1;
    add_host(fixture, 2, "passing", &web);
    web.health = 2;
    add_host(fixture, 3, "failing", &web);
    web.health = 0;
    add_host(fixture, 4, "unknown", &web);
    web.health = 1;
    web.draining = true;
    add_host(fixture, 5, "draining", &web);
    add_vhost(fixture, "shop.example", "web");
    struct hm_route service = builder(fixture, "shop.example");
    assert_true(hm_bytes_equal(hm_route_name(&service), hm_bytes_of_text("web")));
    assert_int_equal(service.counts[HM_TABLE_PASSING], 2);
    assert_int_equal(service.weights[HM_TABLE_PASSING], 20);
    assert_int_equal(service.counts[HM_TABLE_SUSPECT], 1);
    assert_int_equal(service.counts[HM_TABLE_DRAINING], 2);
    struct hm_table_endpoint endpoint;
    char text[HM_ADDR_TEXT_BYTES];
    assert_true(hm_route_endpoint(&service, 0, &endpoint) && endpoint.is_port_unseen);
    assert_true(hm_route_endpoint(&service, 1, &endpoint) && !endpoint.is_port_unseen);
    assert_true(hm_route_endpoint(&service, 2, &endpoint));
    assert_true(hm_name_is(&endpoint.host, "failing"));
    assert_string_equal(hm_addr_format(&endpoint.addr, text), "10.0.0.3:8080");
    web.draining = false;
    web.health = HM_HEALTH_CLOSED;
    add_host(fixture, 6, "closed", &web);
    service = builder(fixture, "shop.example");
    for (uint32_t i = 0; hm_route_endpoint(&service, i, &endpoint); i++) {
        assert_int_equal(endpoint.failing, endpoint.addr.ip[3] >= 3 && endpoint.addr.ip[3] != 5);
        assert_int_equal(endpoint.weight, 10);
    }
}

TEST(only_the_local_host_routes_to_a_local_network, set_up, tear_down)
{
    struct fixture *fixture = *test_state;
    struct hm_link_addr docker = {
        .addr = {.family = 4, .ip = {172, 17, 0, 1}}, .prefix_bits = 16, .is_virtual = true};
    struct hm_label container[] = {{hm_name_of("own-address=172.17.0.2")}};
    struct hm_label cloud[] = {{hm_name_of("own-address=fd20:ce::254")}};
    struct hm_label translated[] = {{hm_name_of("own-address=64:ff9b::100.100.100.200")}};
    struct hm_label nginx[] = {{hm_name_of("own-address=10.0.0.9")}};
    struct hm_service web = {
        .name = hm_name_of("web"), .port = 80, .weight = 10, .tags = container, .tags_count = 1};
    fixture->builder.own = (struct hm_addr){.family = 4, .ip = {10, 0, 0, 9}};
    fixture->builder.links = &docker;
    fixture->builder.link_count = 1;
    add_vhost(fixture, "shop.example", "web");
    add_host(fixture, 1, "other", &web);
    web.tags = cloud;
    add_host(fixture, 2, "cloudy", &web);
    web.tags = translated;
    add_host(fixture, 4, "translating", &web);
    web.tags = nginx; /* behind its firewall */
    add_host(fixture, 3, "neighbor", &web);
    assert_int_equal(builder(fixture, "shop.example").endpoint_count, 0);
    assert_true(hm_route_builder_refused(&fixture->builder).size);
    web.tags = container;
    add_host(fixture, 9, "own", &web);
    assert_int_equal(builder(fixture, "shop.example").endpoint_count, 1);
    web.tags = cloud; /* from a host that only claims the address of this machine */
    fixture->builder.own.ip[3] = 10;
    web.name = hm_name_of("metadata");
    add_vhost(fixture, "evil.example", "metadata");
    add_host(fixture, 10, "liar", &web);
    assert_int_equal(builder(fixture, "evil.example").endpoint_count, 0);

    fixture->builder.link_count = 0;
    for (uint8_t number = 2; number <= 10; number++) { /* only the container remains */
        struct hm_id id = {{number}};
        assert_true(hm_route_builder_refused(&fixture->builder).size);
        HM_LOCAL(hm_buf, empty);
        hm_message_encode(&empty, &HM_MSG(host_config));
        struct hm_host_state state = {id, {1, 2}, hm_buf_view(&empty)};
        if (hm_catalog_host(fixture->catalog, &id)) {
            evolve(fixture, &HM_MSG(host_changed, .state = state));
            hm_catalog_refresh(fixture->catalog, &id);
        }
        (void)builder(fixture, "shop.example");
    }
    assert_false(hm_route_builder_refused(&fixture->builder).size);
}

/* Returns the hosts that receive requests for a virtual host, as a bit mask of host numbers. */
static unsigned hosts_of(struct fixture *fixture, const char *vhost)
{
    struct hm_failure_cache *known = hm_alloc(1, sizeof *known);
    struct hm_balance *balance = hm_alloc(1, sizeof *balance);
    struct hm_balance_target target = {.max_fails = 1, .fail_timeout = 1000};
    unsigned hosts = 0;
    (void)builder(fixture, vhost);
    hm_balance_init(balance, known, 1);
    assert_int_equal(hm_balance_find_site(&fixture->table, hm_bytes_of_text(vhost), &target),
                     HM_OK);
    for (int i = 0; i < 100; i++) {
        struct hm_balance_tries tries = {0};
        struct hm_table_endpoint chosen;
        while (hm_balance_choose(balance, &fixture->table, &target, &tries, 1, &chosen) == HM_OK) {
            hosts |= 1u << chosen.addr.ip[3]; /* includes failover targets */
            hm_balance_ended(balance, &target, &tries, HM_BALANCE_FAILED, 1);
        }
    }
    hm_free(balance);
    hm_free(known);
    return hosts;
}

TEST(a_site_has_the_instances_that_claim_it, set_up, tear_down)
{
    struct fixture *fixture = *test_state;
    struct hm_domain a[] = {{hm_bytes_of_text("a.example")}};
    struct hm_domain both[] = {{hm_bytes_of_text("b.example")}, a[0]};
    struct hm_service web = {
        .name = hm_name_of("web"), .port = 80, .weight = 10, .vhosts = both, .vhosts_count = 1};
    add_vhost(fixture, "a.example", "web");
    add_vhost(fixture, "b.example", "web");
    add_host(fixture, 2, "b", &web);
    assert_int_equal(hosts_of(fixture, "a.example"), 0); /* its machine is gone */
    struct hm_balance_target waiting = {.site = 7};      /* its site is removed meanwhile */
    assert_int_equal(
        hm_balance_find_site(&fixture->table, hm_bytes_of_text("gone.example"), &waiting),
        HM_NOT_FOUND);
    assert_int_equal(waiting.site, 7);
    web.vhosts = a;
    add_host(fixture, 1, "a", &web);
    assert_int_equal(hosts_of(fixture, "a.example"), 1 << 1);
    assert_int_equal(hosts_of(fixture, "b.example"), 1 << 2);
    web.vhosts = both;
    web.vhosts_count = 2;
    add_host(fixture, 3, "both", &web);
    web.vhosts_count = 0;
    add_host(fixture, 4, "any", &web);
    assert_int_equal(hosts_of(fixture, "a.example"), 1 << 1 | 1 << 3 | 1 << 4);
    assert_int_equal(hosts_of(fixture, "b.example"), 1 << 2 | 1 << 3 | 1 << 4);
}

TEST(a_suspected_host_comes_last, set_up, tear_down)
{
    struct fixture *fixture = *test_state;
    struct hm_service web = {.name = hm_name_of("web"), .port = 8080, .weight = 10};
    struct hm_id id = {{1}};
    add_host(fixture, 1, "a", &web);
    add_host(fixture, 2, "b", &web);
    add_vhost(fixture, "shop.example", "web");
    hm_catalog_suspect(fixture->catalog, &id, 1000);
    assert_int_equal(builder(fixture, "shop.example").counts[HM_TABLE_SUSPECT], 1);
    hm_catalog_suspect(fixture->catalog, &id, 0);
    assert_int_equal(builder(fixture, "shop.example").counts[HM_TABLE_PASSING], 2);
}

/* Fails the host, with the removal brake keeping its instances. */
static void brake(struct fixture *fixture, struct hm_id id)
{
    char key[HM_ID_TEXT_BYTES];
    struct hm_buf value = {0};
    struct hm_message body = {.kind = HM_MSG_member_failed,
                              .member_failed = {.member = {.id = id}}};
    evolve(fixture, &body);
    struct hm_message mark = {.kind = HM_MSG_braked};
    mark.braked.name = hm_name_of("a");
    mark.braked.addr = (struct hm_addr){.family = 4, .ip = {10, 0, 0, 1}, .port = 9610};
    hm_message_encode(&value, &mark);
    body = (struct hm_message){.kind = HM_MSG_record_changed};
    body.record_changed.change = (struct hm_change){.scope = hm_name_of(HM_SCOPE_BRAKED),
                                                    .key = hm_bytes_of_text(hm_id_format(&id, key)),
                                                    .present = true,
                                                    .value = hm_buf_view(&value)};
    evolve(fixture, &body);
    hm_catalog_refresh(fixture->catalog, &id);
    hm_buf_fini(&value);
}

TEST(the_brake_keeps_removed_hosts_in_the_table, set_up, tear_down)
{
    struct fixture *fixture = *test_state;
    struct hm_service web = {.name = hm_name_of("web"), .port = 8080, .weight = 10};
    struct hm_table_endpoint endpoint;
    struct hm_id id = {{1}};
    add_host(fixture, 1, "a", &web);
    add_vhost(fixture, "shop.example", "web");
    hm_catalog_suspect(fixture->catalog, &id, 1000);
    for (int removed = 0; removed < 2; removed++) {
        struct hm_route route = builder(fixture, "shop.example");
        assert_int_equal(route.counts[HM_TABLE_SUSPECT], 1);
        assert_true(hm_route_endpoint(&route, 0, &endpoint));
        assert_int_equal(endpoint.removed, removed);
        brake(fixture, id);
    }
}

TEST(a_virtual_host_outlives_its_instances, set_up, tear_down)
{
    struct fixture *fixture = *test_state;
    struct hm_service gone = {.name = hm_name_of("gone"), .port = 8080, .weight = 10};
    struct hm_host_state empty = {.host = {{1}}, .version = {1, 2}};
    struct hm_message config = {.kind = HM_MSG_host_config};
    struct hm_buf bytes = {0};
    hm_message_encode(&bytes, &config);
    empty.config = hm_buf_view(&bytes);
    add_host(fixture, 1, "a", &gone);
    add_vhost(fixture, "a.example", "gone");
    add_vhost(fixture, "b.example", "gone");
    assert_int_equal(builder(fixture, "B.example").counts[HM_TABLE_PASSING], 1);
    assert_int_equal(hm_catalog_push(fixture->catalog, &empty), HM_OK);
    assert_int_equal(builder(fixture, "B.example").counts[HM_TABLE_PASSING], 0);
    hm_buf_fini(&bytes);
}

/* A host tag sets the location of the host's instances, even if only the tag changes. */
TEST(the_location_is_a_tag, set_up, tear_down)
{
    struct fixture *fixture = *test_state;
    struct hm_service web = {.name = hm_name_of("web"), .port = 8080, .weight = 10};
    struct hm_table_endpoint endpoint;
    add_host(fixture, 1, "a", &web);
    add_vhost(fixture, "shop.example", "web");
    struct hm_route route = builder(fixture, "shop.example");
    assert_true(hm_route_endpoint(&route, 0, &endpoint) && !endpoint.is_located);
    for (uint8_t i = 1; i < 3; i++) {
        struct hm_label tags[] = {{hm_name_of("rack=7")}, {hm_name_of("location=0,18.5")}};
        struct hm_message config = {
            .kind = HM_MSG_host_config,
            .host_config = {.services = &web, .services_count = 1, .tags = tags, .tags_count = 2}};
        struct hm_buf bytes = {0};
        tags[1].name.text[9] = (char)('0' + i);
        hm_message_encode(&bytes, &config);
        struct hm_host_state located = {
            .host = {{1}}, .version = {1, 1 + i}, .config = hm_buf_view(&bytes)};
        assert_int_equal(hm_catalog_push(fixture->catalog, &located), HM_OK);
        route = builder(fixture, "shop.example");
        assert_true(hm_route_endpoint(&route, 0, &endpoint) && endpoint.is_located);
        assert_true(endpoint.location.latitude == i && endpoint.location.longitude == 18.5);
        hm_buf_fini(&bytes);
    }
}

/* One full scan removes the routes that the previous process left and the cluster no longer has. */
TEST(a_full_scan_removes_stale_routes, set_up, tear_down)
{
    struct fixture *fixture = *test_state;
    struct hm_service web = {.name = hm_name_of("web"), .port = 8080, .weight = 10};
    struct hm_route_draft draft = {0};
    struct hm_route route;
    draft_endpoint(&draft, "10.0.0.9:80", 1, HM_TABLE_PASSING);
    assert_int_equal(put_service(&fixture->writer, "old", &draft), HM_OK);
    put_vhost(&fixture->writer, "old.example", "old");
    add_host(fixture, 1, "a", &web);
    add_vhost(fixture, "shop.example", "web");
    hm_route_builder_fini(&fixture->builder);
    fixture->builder.all = true;
    assert_int_equal(builder(fixture, "shop.example").counts[HM_TABLE_PASSING], 1);
    assert_false(find_route(&fixture->table, HM_ROUTE_SERVICE, "old", &route));
    assert_false(find_route(&fixture->table, HM_ROUTE_VHOST, "old.example", &route));
}

/* Joins a host whose service intra has the site intra.example, and this tag. */
static void add_intra(struct fixture *fixture, uint8_t number, const char *tag)
{
    struct hm_label tags[HM_TAGS_MAX];
    struct hm_domain site = {hm_bytes_of_text("intra.example")};
    struct hm_service intra = {.name = hm_name_of("intra"),
                               .port = 80,
                               .weight = 1,
                               .tags = tags,
                               .vhosts = &site,
                               .vhosts_count = 1};
    char name[8];
    snprintf(name, sizeof name, "h%u", number);
    assert_true(hm_tags_add(tags, &intra.tags_count, tag));
    add_host(fixture, number, name, &intra);
}

static void set_record(struct fixture *fixture, const char *scope, const char *key,
                       struct hm_bytes value)
{
    const struct hm_change change = {hm_name_of(scope), hm_bytes_of_text(key), true, value};
    evolve(fixture, &HM_MSG(record_changed, .change = change));
    hm_catalog_record(fixture->catalog, &change.scope, change.key, 0);
}

/* Writes the records that declare a site. */
static void declare_site(struct fixture *fixture, const char *name, const char *service,
                         const char *allow)
{
    HM_LOCAL(hm_buf, value);
    HM_LOCAL(hm_buf, use);
    const struct hm_declared_name declared = {
        .site = {hm_bytes_of_text(name), hm_name_of(service), hm_bytes_of_text(allow)}};
    hm_declared_name_encode(&declared, &value);
    hm_site_use_write_key(&declared.site.service, HM_SITE_USE_SITE, declared.site.name, &use);
    set_record(fixture, HM_SCOPE_SITES, name, hm_buf_view(&value));
    set_record(fixture, HM_SCOPE_SITE_USES, hm_buf_text(&use), declared.site.allow);
    add_vhost(fixture, name, service);
}

static bool allows_colleague(struct fixture *fixture, enum hm_route_kind kind)
{
    HM_LOCAL(hm_site, site);
    HM_LOCAL(hm_parsed_allowlists, cache);
    (void)builder(fixture, "intra.example");
    hm_site_find(&fixture->table, kind,
                 hm_bytes_of_text(kind == HM_ROUTE_VHOST ? "intra.example" : "intra"), &site);
    return site.status == HM_OK &&
           hm_site_allows(&cache, &site, NULL, &(struct hm_addr){.family = 4, .ip = {10, 1, 1, 1}},
                          false);
}

TEST(rules_come_before_instances_and_are_counted, set_up, tear_down)
{
    struct fixture *fixture = *test_state;
    add_vhost(fixture, "intra.example", "intra");
    add_intra(fixture, 1, "other");
    assert_true(allows_colleague(fixture, HM_ROUTE_VHOST));
    assert_false(hm_table_details(&fixture->table).has_rules);
    hm_route_keys_fini(&fixture->writer.changes);
    add_intra(fixture, 2, HM_INTERNAL_TAG);
    declare_site(fixture, "intra.example", "intra", "private");
    assert_true(allows_colleague(fixture, HM_ROUTE_VHOST));
    assert_int_equal(fixture->writer.changes.count, 2);
    assert_int_equal(fixture->writer.changes.items[0].kind, HM_ROUTE_VHOST);
    hm_writer_close(&fixture->writer);
    assert_int_equal(hm_writer_open(&fixture->writer, &fixture->table), HM_OK);
    struct hm_route_key key = key_of(HM_ROUTE_SERVICE, "intra");
    hm_writer_remove(&fixture->writer, &key);
    assert_true(hm_table_details(&fixture->table).has_rules);
    put_vhost(&fixture->writer, "intra.example", "intra");
    assert_false(hm_table_details(&fixture->table).has_rules);
}

/* The view has no state machine, so these instances are like an uncommitted config. */
TEST(rule_tags_limit_the_names_that_an_instance_serves, set_up, tear_down)
{
    static const char *const tags[] = {"allow=any",          HM_INTERNAL_TAG, "route=/api=api",
                                       "allow=192.0.2.0/24", "only=inside",   "redirect=a.example"};
    struct fixture *fixture = *test_state;
    add_vhost(fixture, "intra.example", "intra");
    HM_EACH(tags, HM_COUNT(tags), tag) {
        add_intra(fixture, (uint8_t)(1 + tag - tags), *tag);
    }
    assert_int_equal(hosts_of(fixture, "intra.example"), 1 << 1);
    assert_int_equal(builder(fixture, "intra.example").endpoint_count, 3); /* for service= */
    assert_false(hm_table_details(&fixture->table).has_rules);
    declare_site(fixture, "*.example", "intra", "private");
    assert_int_equal(hosts_of(fixture, "intra.example"), 1 << 1 | 1 << 2);
    declare_site(fixture, "intra.example", "intra", "any");
    assert_int_equal(hosts_of(fixture, "intra.example"), 1 << 1 | 1 << 3 | 1 << 6);
    declare_site(fixture, "intra.example", "intra", "private");
    assert_int_equal(hosts_of(fixture, "intra.example"), 0x7e);
    assert_true(allows_colleague(fixture, HM_ROUTE_VHOST));
}

TEST(the_allowlist_of_another_service_protects_no_instance, set_up, tear_down)
{
    struct fixture *fixture = *test_state;
    struct hm_route route;
    declare_site(fixture, "*.example", "intra", "private");
    add_vhost(fixture, "intra.example", "other");
    add_intra(fixture, 1, HM_INTERNAL_TAG);
    (void)builder(fixture, "intra.example");
    assert_true(
        find_route(&fixture->table, HM_ROUTE_SERVICE, "intra", &route)); /* for its guards */
    assert_int_equal(route.endpoint_count, 0);
    add_vhost(fixture, "intra.example", "intra");
    assert_int_equal(builder(fixture, "intra.example").endpoint_count, 1);
}

TEST(a_saved_table_of_release_1_3_denies_names_with_rules_from_tags, set_up, tear_down)
{
    static const struct {
        const char *rules;
        bool allows;
    } rows[] = {
        {"\nroute=/admin=admin", false},
        {"\nonly=private\nhistory=1\nguards\nroute=/admin=admin\nrestricted", false},
        {"\nredirect=shop.example", false},
        {"\nwildcard\nonly=private\nonly=192.0.2.1\nhistory=1", false},
        {"\nwildcard\nonly=private\nonly=10.1.1.1\nhistory=1", true},
        {"\ndeclared\nroute=/admin=admin\nrestrict=/admin 192.0.2.1", true},
        {"\ndeclared\nrestrict=/admin", false},
    };
    struct fixture *fixture = *test_state;
    const struct hm_name service = hm_name_of("intra");
    HM_EACH(rows, HM_COUNT(rows), row) {
        HM_LOCAL(hm_buf, route);
        hm_route_put_vhost(&route, hm_bytes_of_text("intra.example"), &service, 0,
                           hm_bytes_of_text(row->rules));
        assert_int_equal(hm_writer_put(&fixture->writer, hm_buf_view(&route)), HM_OK);
        assert_int_equal(allows_colleague(fixture, HM_ROUTE_VHOST), row->allows);
    }
}

TEST(clients_wait_for_the_new_service_of_their_site, set_up, tear_down)
{
    struct fixture *fixture = *test_state;
    static struct hm_failure_cache known;
    static struct hm_balance balance;
    struct hm_balance_target target = {.service = hm_name_of("green"), .wait_ms = 10000};
    struct hm_table_endpoint endpoint;
    hm_balance_init(&balance, &known, 1);
    /* The second time the service was lost long ago. */
    for (hm_ms now = 1000; now < 100000; now += 60000) {
        struct hm_balance_tries tries = {0};
        add_vhost(fixture, "shop.example", "blue");
        (void)builder(fixture, "shop.example");
        add_vhost(fixture, "shop.example", "green");
        hm_route_builder_publish(&fixture->builder, &fixture->writer, fixture->catalog,
                                 &fixture->view, &known, now);
        assert_int_equal(
            hm_balance_choose(&balance, &fixture->table, &target, &tries, now, &endpoint),
            HM_NOT_FOUND);
        assert_true(hm_balance_should_wait(&balance, &target, &tries, now + 9999));
        assert_false(hm_balance_should_wait(&balance, &target, &tries, now + 10000));
    }
}

TEST(too_many_lists_close_a_service, set_up, tear_down)
{
    struct fixture *fixture = *test_state;
    char name[32], allow[64];
    add_vhost(fixture, "intra.example", "intra");
    add_intra(fixture, 1, "other");
    for (unsigned i = 1; i <= 250; i++) { /* duplicates count once */
        snprintf(name, sizeof name, "s%u.example", i);
        snprintf(allow, sizeof allow, "private,2001:db8:1:1::/64,203.0.113.%u",
                 i <= 130 ? i % 2 : i);
        declare_site(fixture, name, "intra", allow);
        assert_true(i > 130 || allows_colleague(fixture, HM_ROUTE_SERVICE));
    }
    assert_false(allows_colleague(fixture, HM_ROUTE_SERVICE));
}

TEST(a_full_table_drops_a_site_whose_rules_find_no_space, set_up, tear_down)
{
    struct fixture *fixture = *test_state;
    struct hm_name other = hm_name_of("other");
    struct hm_route route;
    HM_LOCAL(hm_buf, bytes);
    add_vhost(fixture, "intra.example", "intra");
    add_intra(fixture, 1, "other");
    assert_true(allows_colleague(fixture, HM_ROUTE_VHOST));
    size_t map_bytes = fixture->table.map_bytes, count = 0;
    fixture->table.map_bytes = hm_table_details(&fixture->table).bytes;
    do {
        char name[16];
        snprintf(name, sizeof name, "s%zu", count++);
        hm_buf_clear(&bytes);
        hm_route_put_vhost(&bytes, hm_bytes_of_text(name), &other, 0, (struct hm_bytes){0});
    } while (hm_writer_put(&fixture->writer, hm_buf_view(&bytes)) == HM_OK);
    declare_site(fixture, "intra.example", "intra",
                 "private,2001:db8:1:1::/64,2001:db8:1:2::/64,2001:db8:1:3::/64,2001:db8:1:4::/64");
    hm_route_builder_publish(&fixture->builder, &fixture->writer, fixture->catalog, &fixture->view,
                             NULL, 0);
    assert_false(find_route(&fixture->table, HM_ROUTE_VHOST, "intra.example", &route));
    assert_false(find_route(&fixture->table, HM_ROUTE_SERVICE, "intra", &route));
    assert_false(hm_table_details(&fixture->table).has_rules);
    fixture->table.map_bytes = map_bytes;
    assert_true(allows_colleague(fixture, HM_ROUTE_VHOST) &&
                hm_table_details(&fixture->table).has_rules);
}

/* ---- the balancer and the definition of availability ---- */

#define RANDOM_HOSTS_MAX 8u

/* Instance N is on the host 10.0.0.1 + N. */
struct random_service {
    struct hm_random random;
    struct hm_split split;
    struct hm_label tags[RANDOM_HOSTS_MAX][5];
    struct hm_domain vhosts[RANDOM_HOSTS_MAX][2];
    struct hm_instance_facts facts[RANDOM_HOSTS_MAX];
    size_t count;
};

static bool is_one_in(struct random_service *web, uint64_t count)
{
    return hm_random_below(&web->random, count) == 0;
}

static void add_random_instance(struct fixture *fixture, struct random_service *web)
{
    static const char *const tags[] = {"v1", "v2", "v3", HM_BACKUP_TAG, "redirect=a.example"};
    static const char *const vhosts[] = {"a.example", "b.example"};
    size_t at = web->count++;
    struct hm_id id = {{(uint8_t)(at + 1)}};
    struct hm_service service = {
        .name = hm_name_of("web"), .port = 80, .tags = web->tags[at], .vhosts = web->vhosts[at]};
    service.weight = is_one_in(web, 2) ? 1 : 60000;
    service.checked = is_one_in(web, 2);
    service.health = (uint8_t)hm_random_below(&web->random, HM_HEALTH_CLOSED + 1);
    service.draining = is_one_in(web, 6);
    HM_EACH(tags, HM_COUNT(tags), tag) {
        if (is_one_in(web, 3)) {
            web->tags[at][service.tags_count++].name = hm_name_of(*tag);
        }
    }
    HM_EACH(vhosts, HM_COUNT(vhosts), vhost) {
        if (is_one_in(web, 2)) {
            web->vhosts[at][service.vhosts_count++].name = hm_bytes_of_text(*vhost);
        }
    }
    bool is_suspect = is_one_in(web, 6), is_braked = at == 0 && is_one_in(web, 3);
    add_host(fixture, id.bytes[0], (char[]){(char)('a' + at), 0}, &service);
    hm_catalog_suspect(fixture->catalog, &id, is_suspect ? 1000 : 0);
    if (is_braked) {
        brake(fixture, id);
    }
    web->facts[at] = hm_instance_facts_of(&service, is_suspect, is_braked);
}

static void add_random_split(struct fixture *fixture, struct random_service *web)
{
    static const char *const splits[] = {"",
                                         "v1=100\n",
                                         "v1=0\nv2=100\n",
                                         "v1=99\nv2=1\n",
                                         "v1=50\nv2=0\nv3=50\n",
                                         "v1=100\nv2=0\nv3=0\n"};
    struct hm_bytes value =
        hm_bytes_of_text(splits[hm_random_below(&web->random, HM_COUNT(splits))]);
    const struct hm_change change = {.scope = hm_name_of(HM_SCOPE_SPLITS),
                                     .key = hm_bytes_of_text("web"),
                                     .present = true,
                                     .value = value};
    if (value.size) {
        assert_true(hm_split_read(value, &web->split, NULL));
        evolve(fixture, &HM_MSG(record_changed, .change = change));
        hm_catalog_record(fixture->catalog, &change.scope, change.key, 0);
    }
}

/* Sends requests to a site, or to the service if `vhost` is empty. Returns the best rank. */
static enum hm_rank expect_best_rank(struct fixture *fixture, struct hm_balance *balance,
                                     const struct random_service *web, struct hm_bytes vhost)
{
    struct hm_balance_target target = {.service = hm_name_of("web"), .max_fails = 1};
    const struct hm_service_availability *service = hm_catalog_availability(
        fixture->catalog,
        hm_service_index_find(hm_catalog_offers(fixture->catalog), &target.service));
    const struct hm_availability expected = hm_service_availability_of(service, vhost);
    if (vhost.size) {
        assert_int_equal(hm_balance_find_site(&fixture->table, vhost, &target), HM_OK);
    }
    for (unsigned i = 0; i < 8; i++) {
        struct hm_balance_tries tries = {0};
        struct hm_table_endpoint chosen;
        target.hash_key = i % 2 ? hm_random_u64(&balance->random) : 0;
        enum hm_status status =
            hm_balance_choose(balance, &fixture->table, &target, &tries, 1, &chosen);
        assert_int_equal(status, expected.best_rank == HM_RANK_NONE ? HM_NOT_FOUND : HM_OK);
        if (status == HM_OK) {
            const struct hm_instance_facts *facts = &web->facts[chosen.addr.ip[3] - 1];
            const struct hm_instance_scope scope =
                hm_instance_scope_of(facts->tags, facts->tag_count, facts->vhosts,
                                     facts->vhost_count, service->is_declared);
            assert_int_equal(hm_instance_rank(facts, &web->split), expected.best_rank);
            assert_true(vhost.size == 0 ||
                        hm_instance_serves(&scope, &(struct hm_destination){vhost, target.traits}));
            hm_balance_ended(balance, &target, &tries, HM_BALANCE_ANSWERED, 1);
        }
    }
    return expected.best_rank;
}

TEST(the_balancer_chooses_from_the_best_rank)
{
    static const char *const vhosts[] = {"", "a.example", "b.example", "unclaimed.example"};
    HM_AUTO_FREE struct hm_failure_cache *known = hm_alloc(1, sizeof *known);
    HM_AUTO_FREE struct hm_balance *balance = hm_alloc(1, sizeof *balance);
    unsigned cases_by_rank[HM_RANK_NONE + 1] = {0};
    hm_balance_init(balance, known, 1);
    for (uint64_t seed = 1; seed <= 500; seed++) {
        struct random_service web = {0};
        void *fixture;
        set_up(&fixture);
        hm_random_init(&web.random, seed);
        add_random_split(fixture, &web);
        for (size_t i = 1; i < HM_COUNT(vhosts); i++) {
            add_vhost(fixture, vhosts[i], "web");
        }
        if (seed % 2) {
            declare_site(fixture, "a.example", "web", "any");
        }
        while (web.count < RANDOM_HOSTS_MAX) {
            add_random_instance(fixture, &web);
            (void)builder(fixture, "a.example");
            HM_EACH(vhosts, HM_COUNT(vhosts), vhost) {
                cases_by_rank[expect_best_rank(fixture, balance, &web, hm_bytes_of_text(*vhost))]++;
            }
        }
        tear_down(&fixture);
    }
    HM_EACH(cases_by_rank, HM_COUNT(cases_by_rank), cases) {
        assert_true(*cases > 100);
    }
}
