/* Tests which addresses the routing table lists for the guarded blocks and the private names. */
#include "core/state/authorization/authorization.h"
#include "core/wire/message.h"
#include "ngx_hivemind/routing/admitted_peers.h"
#include "ngx_hivemind/routing/route_builder.h"
#include "tests/unit/nginx/ngx_table.h"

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
    fixture->catalog = hm_catalog_new(&fixture->view, nullptr, on_change, fixture);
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

static struct hm_addr parse_address(const char *text)
{
    struct hm_addr addr;
    assert_true(hm_addr_parse(text, 9611, &addr));
    return addr;
}

/* Deletes the record if `value` is nullptr. */
static void change_record(struct fixture *fixture, const char *scope, const char *key,
                          const struct hm_message *value)
{
    HM_LOCAL(hm_buf, encoded);
    HM_LOCAL(hm_buf, body);
    if (value) {
        hm_message_encode(&encoded, value);
    }
    const struct hm_change change = {.scope = hm_name_of(scope),
                                     .key = hm_bytes_of_text(key),
                                     .present = value != nullptr,
                                     .value = hm_buf_view(&encoded)};
    hm_message_encode(&body, &HM_MSG(record_changed, .change = change));
    const uint64_t position = ++fixture->view.index;
    const struct hm_event event = {.index = position,
                                   .members_position = position,
                                   .state_position = position,
                                   .body = hm_buf_view(&body)};
    assert_int_equal(hm_view_apply_event(&fixture->view, &event), HM_OK);
    hm_catalog_record(fixture->catalog, &change.scope, change.key, 0);
}

static void put_member(struct fixture *fixture, const char *name, const char *role,
                       const char *address, bool has_failed)
{
    struct hm_label roles[] = {{hm_name_of(role)}};
    change_record(fixture, HM_SCOPE_CONSUMERS, name,
                  &HM_MSG(consumer, .addr = parse_address(address), .roles = roles,
                          .roles_count = 1, .failed = has_failed));
}

static bool admits(struct fixture *fixture, const char *address)
{
    hm_route_builder_publish(&fixture->builder, &fixture->writer, fixture->catalog, &fixture->view,
                             nullptr, 0);
    assert_true(hm_route_builder_is_idle(&fixture->builder));
    struct hm_addr peer = parse_address(address);
    peer.port = 40000;
    return hm_admitted_peers_contain(&fixture->table, &peer);
}

TEST(only_nginx_members_and_this_machine_are_admitted, set_up, tear_down)
{
    struct fixture *fixture = *test_state;
    const struct hm_link_addr links[] = {{.addr = parse_address("172.17.0.1")},
                                         {.addr = parse_address("10.0.0.99"), .is_floating = true}};
    fixture->builder.links = links;
    fixture->builder.link_count = HM_COUNT(links);
    assert_false(admits(fixture, "10.0.0.1"));
    put_member(fixture, "w1", "nginx", "10.0.0.1", false);
    put_member(fixture, "w2", "nginx", "2001:db8::2", false);
    put_member(fixture, "d1", "dns", "10.0.0.3", false);
    assert_true(admits(fixture, "10.0.0.1"));
    assert_true(admits(fixture, "2001:db8::2"));
    assert_true(admits(fixture, "172.17.0.1"));
    assert_false(admits(fixture, "10.0.0.3"));
    assert_false(admits(fixture, "10.0.0.99"));
    assert_false(admits(fixture, "a00:1::")); /* has the bytes of 10.0.0.1 */
    assert_false(hm_table_has_rules(&fixture->table));

    put_member(fixture, "w1", "nginx", "10.0.0.11", false);
    assert_true(admits(fixture, "10.0.0.11"));
    assert_false(admits(fixture, "10.0.0.1"));
}

TEST(a_failed_member_stays_until_it_is_forgotten_or_revoked, set_up, tear_down)
{
    struct fixture *fixture = *test_state;
    struct hm_label roles[] = {{hm_name_of("nginx")}};
    const struct hm_message authorized = HM_MSG(authorization, .roles = roles, .roles_count = 1);
    change_record(fixture, HM_SCOPE_PERMITS, "node/w1", &authorized);
    change_record(fixture, HM_SCOPE_PERMITS, "node/w2", &authorized);
    put_member(fixture, "w1", "nginx", "10.0.0.1", true);
    put_member(fixture, "w2", "nginx", "10.0.0.2", true);
    assert_true(admits(fixture, "10.0.0.1"));

    change_record(fixture, HM_SCOPE_CONSUMERS, "w1", nullptr);
    assert_false(admits(fixture, "10.0.0.1"));
    assert_true(admits(fixture, "10.0.0.2"));

    change_record(fixture, HM_SCOPE_PERMITS, "node/w2", nullptr);
    assert_false(admits(fixture, "10.0.0.2"));
}

/* Removes the member if `address` is nullptr. */
static void change_member(struct fixture *fixture, uint8_t number, const char *role,
                          const char *address)
{
    struct hm_label roles[] = {{hm_name_of(role)}};
    struct hm_member member = {.id = {{number}}, .roles = roles, .roles_count = 1};
    const char name[] = {(char)('a' + number), '\0'};
    member.name = hm_name_of(name);
    if (address) {
        member.addr = parse_address(address);
        hm_members_put(&fixture->view.members, &member);
    } else {
        assert_true(hm_members_remove(&fixture->view.members, &member.id));
    }
    hm_catalog_refresh(fixture->catalog, &member.id);
}

static bool lists_host(struct fixture *fixture, const char *address)
{
    assert_false(admits(fixture, address));
    const struct hm_addr peer = parse_address(address);
    return hm_public_hosts_contain(&fixture->table, &peer);
}

TEST(the_public_hosts_follow_the_members_and_open_no_block, set_up, tear_down)
{
    struct fixture *fixture = *test_state;
    static const char *const hosts[] = {"203.0.113.9", "2001:db8::2", "192.0.2.7", "198.51.100.1",
                                        "192.0.2.1"};
    put_member(fixture, "w1", "nginx", "10.0.0.1", false);
    for (size_t i = 0; i < HM_COUNT(hosts); i++) {
        assert_false(lists_host(fixture, hosts[i]));
        change_member(fixture, (uint8_t)(i + 1), "host", hosts[i]);
    }
    change_member(fixture, 9, "dns", "192.0.2.53");
    HM_EACH(hosts, HM_COUNT(hosts), host) {
        assert_true(lists_host(fixture, *host));
    }
    assert_false(lists_host(fixture, "192.0.2.53"));
    assert_false(hm_table_has_rules(&fixture->table));

    change_member(fixture, 1, "host", "203.0.113.10");
    assert_true(lists_host(fixture, "203.0.113.10"));
    assert_false(lists_host(fixture, hosts[0]));
    change_member(fixture, 2, "dns", hosts[1]);
    assert_false(lists_host(fixture, hosts[1]));
    change_member(fixture, 3, "host", nullptr);
    assert_false(lists_host(fixture, hosts[2]));
    assert_true(lists_host(fixture, hosts[3]));

    change_member(fixture, 6, "host", hosts[3]);
    assert_true(lists_host(fixture, hosts[3]));
    change_member(fixture, 4, "host", nullptr);
    assert_true(lists_host(fixture, hosts[3]));
    change_member(fixture, 6, "host", "10.0.0.6");
    assert_false(lists_host(fixture, hosts[3]));
}

TEST(a_change_of_one_host_reads_no_other_member, set_up, tear_down)
{
    struct fixture *fixture = *test_state;
    change_member(fixture, 1, "host", "203.0.113.1");
    assert_true(lists_host(fixture, "203.0.113.1"));
    assert_true(hm_members_remove(&fixture->view.members, &(struct hm_id){{1}}));
    change_member(fixture, 2, "host", "203.0.113.2");
    assert_true(lists_host(fixture, "203.0.113.2"));
    assert_true(lists_host(fixture, "203.0.113.1"));
    fixture->builder.all = true;
    assert_false(lists_host(fixture, "203.0.113.1"));
}
