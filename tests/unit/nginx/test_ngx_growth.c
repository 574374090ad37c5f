/* Guards the cost of nginx's routes in a large cluster, with counts of operations at two sizes. */
#include "core/base/hash.h"
#include "core/base/memory.h"
#include "ngx_hivemind/routing/route_builder.h"
#include "ngx_hivemind/routing/site_rules.h"
#include "ngx_hivemind/routing/table_file_format.h"
#include "tests/unit/nginx/ngx_table.h"

#include <stdio.h>
#include <stdlib.h>

#define SMALL_SERVICES  16u /* on each host */
#define SMALL_INSTANCES 20u

/* Every host has the service "all" with the sites all.example and HOST.example, and some of the
 * small services s0, s1 and so on. */
struct fleet {
    struct hm_view view;
    struct hm_catalog *catalog;
    struct hm_route_builder builder;
    struct hm_table table;
    struct hm_writer writer;
    struct hm_failure_cache known;
    struct hm_balance balance;
    uint64_t version;
    uint16_t weights[2]; /* of "all" and of the first small service, for the next host config */
};

static void on_change(void *context, const struct hm_change_note *note)
{
    hm_route_builder_mark_outdated(&((struct fleet *)context)->builder, note);
}

static void apply_event(struct fleet *fleet, const struct hm_message *body)
{
    HM_LOCAL(hm_buf, bytes);
    hm_message_encode(&bytes, body);
    uint64_t position = ++fleet->view.index;
    struct hm_event event = {.index = position,
                             .members_position = position,
                             .state_position = position,
                             .body = hm_buf_view(&bytes)};
    assert_int_equal(hm_view_apply_event(&fleet->view, &event), HM_OK);
}

static void grant_site(struct fleet *fleet, const char *site)
{
    struct hm_change change = {hm_name_of(HM_SCOPE_VHOSTS), hm_bytes_of_text(site), true,
                               hm_bytes_of_text("all")};
    apply_event(fleet, &HM_MSG(record_changed, .change = change));
    hm_catalog_record(fleet->catalog, &change.scope, change.key, 0);
}

static struct hm_id id_of_host(uint32_t number)
{
    return (struct hm_id){{1, (uint8_t)(number >> 8), (uint8_t)number}};
}

static void publish_host(struct fleet *fleet, uint32_t number)
{
    char text[32], site[32];
    snprintf(site, sizeof site, "h%u.example", number);
    struct hm_domain sites[] = {{hm_bytes_of_text("all.example")}, {hm_bytes_of_text(site)}};
    struct hm_label tags[] = {{hm_name_of(number ? "stable" : "canary")}};
    struct hm_service services[1 + SMALL_SERVICES] = {{.name = hm_name_of("all"),
                                                       .port = 80,
                                                       .weight = fleet->weights[0],
                                                       .tags = tags,
                                                       .tags_count = 1,
                                                       .vhosts = sites,
                                                       .vhosts_count = 2}};
    for (uint32_t i = 0; i < SMALL_SERVICES; i++) {
        snprintf(text, sizeof text, "s%u", number / SMALL_INSTANCES * SMALL_SERVICES + i);
        services[1 + i] = (struct hm_service){.name = hm_name_of(text),
                                              .port = (uint16_t)(8000 + i),
                                              .weight = i ? 100 : fleet->weights[1]};
    }
    HM_LOCAL(hm_buf, config);
    hm_message_encode(
        &config, &HM_MSG(host_config, .services = services, .services_count = HM_COUNT(services)));
    struct hm_host_state state = {id_of_host(number), {1, ++fleet->version}, hm_buf_view(&config)};
    apply_event(fleet, &HM_MSG(host_changed, .state = state));
    hm_catalog_refresh(fleet->catalog, &state.host);
}

static struct fleet *make_fleet(uint32_t host_count)
{
    struct fleet *fleet = hm_alloc(1, sizeof *fleet);
    struct hm_label roles[] = {{hm_name_of("host")}};
    fleet->weights[0] = fleet->weights[1] = 100;
    fleet->catalog = hm_catalog_new(&fleet->view, NULL, on_change, fleet);
    assert_int_equal(hm_table_create(&fleet->table), HM_OK);
    assert_int_equal(hm_writer_open(&fleet->writer, &fleet->table), HM_OK);
    hm_balance_init(&fleet->balance, &fleet->known, 1);
    grant_site(fleet, "all.example");
    for (uint32_t number = 0; number < host_count; number++) {
        char text[32];
        snprintf(text, sizeof text, "h%u", number);
        struct hm_member member = {.id = id_of_host(number),
                                   .name = hm_name_of(text),
                                   .addr = {.family = 4,
                                            .ip = {10, 1, (uint8_t)(number >> 8), (uint8_t)number},
                                            .port = 1},
                                   .roles = roles,
                                   .roles_count = 1};
        apply_event(fleet, &HM_MSG(member_joined, .member = member));
        publish_host(fleet, number);
        snprintf(text, sizeof text, "h%u.example", number);
        grant_site(fleet, text);
    }
    return fleet;
}

static void free_fleet(struct fleet *fleet)
{
    hm_catalog_free(fleet->catalog);
    hm_view_fini(&fleet->view);
    hm_route_builder_fini(&fleet->builder);
    hm_writer_close(&fleet->writer);
    hm_table_close(&fleet->table);
    hm_free(fleet);
}

static size_t publish_batch(struct fleet *fleet)
{
    return hm_route_builder_publish(&fleet->builder, &fleet->writer, fleet->catalog, &fleet->view,
                                    &fleet->known, 1);
}

static size_t publish_all(struct fleet *fleet)
{
    size_t work = 0;
    while (!hm_route_builder_is_idle(&fleet->builder)) {
        work += publish_batch(fleet);
    }
    return work;
}

/* Returns the size of the next append to the table's file. */
static size_t collect_changes(struct fleet *fleet)
{
    struct hm_table_file file = {.writing = true, .write_fd = -1, .snapshot_bytes = UINT32_MAX};
    size_t size = hm_table_file_collect(&file, &fleet->writer);
    hm_table_file_close(&file);
    return size;
}

TEST(a_change_costs_as_much_as_its_service)
{
    size_t work[2], saved[2];
    for (uint32_t i = 0; i < 2; i++) {
        struct fleet *fleet = make_fleet(i ? 400 : 40);
        (void)publish_all(fleet);
        (void)collect_changes(fleet);
        fleet->weights[1]++;
        publish_host(fleet, 7);
        work[i] = publish_all(fleet);
        saved[i] = collect_changes(fleet);
        free_fleet(fleet);
    }
    assert_in_range(work[0], SMALL_INSTANCES, 2 * SMALL_INSTANCES);
    assert_int_equal(work[1], work[0]);
    assert_int_equal(saved[1], saved[0]);
}

TEST(a_burst_rebuilds_and_saves_a_service_once)
{
    const uint32_t host_count = 400, changed_count = 40;
    struct fleet *fleet = make_fleet(host_count);
    struct hm_route route;
    (void)publish_all(fleet);
    (void)collect_changes(fleet);
    uint64_t table_bytes = hm_table_details(&fleet->table).bytes;
    for (int round = 0; round < 50; round++) {
        fleet->weights[0]++;
        for (uint32_t number = 0; number < changed_count; number++) {
            publish_host(fleet, number);
        }
        assert_in_range(publish_all(fleet), host_count, host_count + 10 * changed_count);
    }
    assert_true(find_route(&fleet->table, HM_ROUTE_SERVICE, "all", &route));
    assert_int_equal(collect_changes(fleet), route.size);
    assert_in_range(hm_table_details(&fleet->table).bytes, table_bytes, 2 * table_bytes);
    free_fleet(fleet);
}

TEST(a_large_rebuild_takes_several_batches)
{
    const uint32_t host_count = 300;
    struct fleet *fleet = make_fleet(host_count);
    HM_LOCAL(hm_site, site);
    unsigned batch_count = 0;
    hm_ms due_at = 0;
    do {
        /* A service that changes before every batch does not starve the other services. */
        fleet->weights[0]++;
        publish_host(fleet, 0);
        assert_in_range(publish_batch(fleet), 1, HM_ROUTE_BUILDER_BATCH_WORK + 10 * host_count);
        assert_in_range(++batch_count, 1, 4);
        assert_true(hm_route_builder_due_at(&fleet->builder) > due_at);
        due_at = hm_route_builder_due_at(&fleet->builder);
    } while (fleet->builder.is_behind);
    assert_in_range(batch_count, 2, 4);
    uint32_t small_count = host_count / SMALL_INSTANCES * SMALL_SERVICES;
    assert_int_equal(fleet->writer.routes, 2 + host_count + small_count);
    hm_site_find(&fleet->table, HM_ROUTE_VHOST, hm_bytes_of_text("h7.example"), &site);
    assert_true(hm_name_is(&site.declaration.service, "all"));
    free_fleet(fleet);
}

/* Returns the mean number of endpoints that a choice reads. */
static uint64_t count_reads(struct fleet *fleet, struct hm_balance_target target,
                            const char *expected_host)
{
    const unsigned request_count = 100;
    fleet->balance.endpoints_read = 0;
    target.service = hm_name_of("all");
    for (unsigned i = 0; i < request_count; i++) {
        struct hm_balance_tries tries = {0};
        struct hm_table_endpoint chosen;
        target.hash_key = target.hash_key ? hm_hash(i, (struct hm_bytes){0}) : 0;
        assert_int_equal(
            hm_balance_choose(&fleet->balance, &fleet->table, &target, &tries, 1, &chosen), HM_OK);
        assert_true(!expected_host || hm_name_is(&chosen.host, expected_host));
        hm_balance_ended(&fleet->balance, &target, &tries, HM_BALANCE_ANSWERED, 1);
    }
    return fleet->balance.endpoints_read / request_count;
}

TEST(a_choice_does_not_scan_the_service)
{
    for (uint32_t host_count = 100; host_count <= 1000; host_count *= 10) {
        struct fleet *fleet = make_fleet(host_count);
        struct hm_route route;
        struct hm_table_endpoint last;
        (void)publish_all(fleet);
        assert_true(find_route(&fleet->table, HM_ROUTE_SERVICE, "all", &route));
        assert_true(hm_route_endpoint(&route, host_count - 1, &last));
        struct hm_balance_target common = {.site = hm_route_site(hm_bytes_of_text("all.example"))};
        struct hm_balance_target own = {.site = hm_route_site(hm_bytes_of_text("h7.example"))};
        struct hm_balance_target sticky = {.cookies = {hm_endpoint_cookie(&last)},
                                           .cookie_count = 1};
        struct hm_balance_target canary = {.tag = hm_pool_of_tag(hm_bytes_of_text("canary"))};
        assert_in_range(count_reads(fleet, canary, "h0"), 1, 3);
        own.tag = hm_pool_of_tag(hm_bytes_of_text("stable"));
        assert_in_range(count_reads(fleet, common, NULL), 1, 3);
        assert_in_range(count_reads(fleet, own, "h7"), 1, 3);
        assert_in_range(count_reads(fleet, sticky, last.host.text), 1, 8);
        assert_in_range(count_reads(fleet, (struct hm_balance_target){.hash_key = 1}, NULL), 1,
                        200);
        free_fleet(fleet);
    }
}
