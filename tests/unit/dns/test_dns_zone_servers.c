/* Tests how dns nodes record which servers serve a zone, and the deletion of unserved zones. */
#include "core/base/random.h"
#include "dns_processor/protocol/messages.h"
#include "dns_processor/role/machine_addresses.h"
#include "dns_processor/role/zones/zone_servers.h"
#include "tests/unit/dns/dns_node.h"
#include "tests/unit/test.h"

#include <stdio.h>
#include <string.h>

TEST(test_a_node_that_configures_a_zone_is_recorded_as_its_server)
{
    struct running running = {0};
    set_catalog();
    start(&running, free_port(), "zones: [{name: corp.internal}]\n");
    put_zone(&running, "corp.internal", 9, NULL);
    put_consumer(&running, 2, "d2", "dns", false);
    put_consumer(&running, 3, "d3", "dns", true); /* a failed server stays recorded */
    put_consumer(&running, 4, "n1", "nginx", false);
    put_namer(&running, "corp.internal d2");
    put_namer(&running, "corp.internal d3");
    put_namer(&running, "corp.internal d4");
    put_namer(&running, "corp.internal n1"); /* formerly a dns node */
    put_namer(&running, "lab.internal d1");
    put_namer(&running, "nothing");
    complete(&running);
    commit(&running);
    assert_non_null(find(&running, HM_DNS_SCOPE_NAMED, "corp.internal d1"));
    assert_non_null(find(&running, HM_DNS_SCOPE_NAMED, "corp.internal d2"));
    assert_non_null(find(&running, HM_DNS_SCOPE_NAMED, "corp.internal d3"));
    assert_null(find(&running, HM_DNS_SCOPE_NAMED, "corp.internal d4"));
    assert_null(find(&running, HM_DNS_SCOPE_NAMED, "corp.internal n1"));
    assert_null(find(&running, HM_DNS_SCOPE_NAMED, "lab.internal d1"));
    assert_null(find(&running, HM_DNS_SCOPE_NAMED, "nothing"));
    assert_int_equal(running.ctx.writes, 1);
    /* If the record is deleted, the node rewrites it after a delay. */
    struct hm_name scope = hm_name_of(HM_DNS_SCOPE_NAMED);
    hm_records_delete(&running.ctx.view.records, &scope, hm_bytes_of_text("corp.internal d1"), 99);
    put_namer(&running, "corp.internal d5");
    assert_int_equal(running.ctx.writes, 1);
    assert_int_equal(running.ctx.wake, 2000);
    running.ctx.now = 2000;
    hm_module.tick(&running.ctx, 2000);
    assert_int_equal(running.ctx.writes, 2);
    /* d5 joins meanwhile, which invalidates the pending write. */
    put_consumer(&running, 5, "d5", "dns", false);
    assert_int_equal(decide(&running), HM_CONFLICT);
    running.ctx.now = 3000;
    hm_module.tick(&running.ctx, 3000);
    commit(&running);
    assert_non_null(find(&running, HM_DNS_SCOPE_NAMED, "corp.internal d1"));
    assert_non_null(find(&running, HM_DNS_SCOPE_NAMED, "corp.internal d5"));
    assert_int_equal(running.ctx.writes, 3);
    stop(&running);
}

/* Another node removes 20,000 zones from its file. Scanning all zones after each change would
 * take a minute. */
TEST(test_zone_changes_of_other_nodes_cause_no_full_scan)
{
    struct running running = {0};
    char key[32];
    set_catalog();
    start(&running, free_port(), "zones: [{name: corp.internal}]\n");
    complete(&running);
    commit(&running);
    running.quiet = true;
    for (unsigned i = 0; i < 20000; i++) {
        snprintf(key, sizeof key, "z%u.example", i);
        put_zone(&running, key, 9, NULL);
    }
    running.quiet = false;
    for (unsigned i = 0; i < 20000; i++) {
        snprintf(key, sizeof key, "z%u.example d2", i);
        put_namer(&running, key);
    }
    expect(&running, "web.corp.internal", LDNS_RR_TYPE_A, 0, "web.corp.internal. 5 IN A 10.0.0.5");
    stop(&running);
}

/* Another dns node records thousands of zones, many per event. This node scans all records to
 * decide whether it must write, and must not repeat the scan for each zone. */
TEST(test_many_servers_are_scanned_in_one_batch)
{
    struct running running = {0};
    char key[32];
    set_catalog();
    start(&running, free_port(), "zones: [{name: corp.internal}]\n");
    put_consumer(&running, 2, "d2", "dns", false);
    complete(&running);
    commit(&running);
    hm_module.tick(&running.ctx, running.ctx.now += 2000);
    for (unsigned i = 0; i < 1000; i++) {
        snprintf(key, sizeof key, "z%u.example d2", i);
        put_namer(&running, key);
    }
    uint64_t writes = running.ctx.writes;
    put_namer(&running, "corp.internal d3"); /* not a member */
    assert_int_equal(running.ctx.writes, writes);
    assert_in_range(running.ctx.wake, running.ctx.now + 1, running.ctx.now + 20);
    hm_module.tick(&running.ctx, running.ctx.now = running.ctx.wake);
    commit(&running);
    assert_null(find(&running, HM_DNS_SCOPE_NAMED, "corp.internal d3"));
    stop(&running);
}

/* With very many zones, settings changes are batched. A constant stream of server records from
 * other nodes must not delay them. */
TEST(test_server_records_do_not_delay_settings_changes)
{
    struct running running = {0};
    struct hm_buf zones = {0};
    char key[32];
    set_catalog();
    hm_buf_append_text(&zones, "zones: [{name: corp.internal}");
    for (unsigned i = 0; i < 100; i++) {
        hm_buf_printf(&zones, ", {name: z%u.example, sources: [records]}", i);
    }
    hm_buf_append_text(&zones, "]\n");
    start(&running, free_port(), hm_buf_text(&zones));
    complete(&running);
    commit(&running);
    expect(&running, "web.corp.internal", LDNS_RR_TYPE_A, 0, "web.corp.internal. 5 IN A 10.0.0.5");
    for (unsigned i = 0; i < 2; i++) { /* flush startup changes and the pause after them */
        running.ctx.now += 1000;
        hm_module.tick(&running.ctx, running.ctx.now);
    }
    for (unsigned i = 0; i < 100; i++) {
        snprintf(key, sizeof key, "z%u.example d2", i);
        put_namer(&running, key);
        hm_module.tick(&running.ctx, ++running.ctx.now);
    }
    put_zone(&running, "corp.internal", 9, NULL);
    hm_module.tick(&running.ctx, running.ctx.now);
    expect(&running, "web.corp.internal", LDNS_RR_TYPE_A, 0, "web.corp.internal. 9 IN A 10.0.0.5");
    hm_buf_fini(&zones);
    stop(&running);
}

/* Requests the deletion of a zone, and checks the reply. `answer` is NULL if no reply is
 * expected yet. */
static void request_forget(struct running *running, const char *zone, bool now, const char *answer)
{
    struct hm_buf body = {0};
    hm_dns_zone_operation_write(&(struct hm_dns_zone_operation){.zone = hm_bytes_of_text(zone),
                                                                .now = now,
                                                                .timeout_ms = 4000},
                                &body);
    send_role_request(running, HM_DNS_REQUEST_FORGET, &body);
    hm_put_u8(&running->ctx.answer, 0);
    const char *reply_text = (const char *)running->ctx.answer.data;
    if (answer ? !strstr(reply_text, answer) : reply_text[0] != '\0') {
        fail_msg("not %s but %s", answer ? answer : "silent", reply_text);
    }
}

static void request_zones(struct running *running, const char *after)
{
    struct hm_buf body = {0};
    hm_dns_zones_request_write(&(struct hm_dns_zones_request){hm_bytes_of_text(after)}, &body);
    send_role_request(running, HM_DNS_REQUEST_ZONES, &body);
}

static void expect_answer(struct running *running, const char *answer)
{
    hm_put_u8(&running->ctx.answer, 0);
    running->ctx.answer.size--;
    if (!strstr((const char *)running->ctx.answer.data, answer)) {
        fail_msg("no %s in %s", answer, (const char *)running->ctx.answer.data);
    }
}

TEST(test_a_zone_that_no_server_configures_is_removed)
{
    struct running running = {0};
    set_catalog();
    start(&running, free_port(), "zones: [{name: corp.internal}]\n");
    put_zone(&running, "corp.internal", 9, NULL);
    put_zone(&running, "lab.internal", 9, NULL);
    put_record(&running, HM_SCOPE_VHOSTS_ALLOW, "corp.internal a", hm_bytes_of_text("a"));
    put_record(&running, HM_SCOPE_VHOSTS_ALLOW, "lab.internal a", hm_bytes_of_text("a"));
    put_consumer(&running, 1, "d1", "dns", false);
    put_consumer(&running, 2, "d2", "dns", false);
    put_consumer(&running, 3, "d3", "dns", true);
    put_namer(&running, "lab.internal d2");
    put_namer(&running, "lab.internal d3");
    request_forget(&running, "lab.internal", true, "not loaded the cluster's zones yet");
    complete(&running);
    /* The node's own zone cannot be deleted, either before or after the node is recorded as its
     * server. */
    request_forget(&running, "corp.internal", true, "still configured on D1");
    commit(&running);
    request_forget(&running, "corp.internal", true, "still configured on d1");
    request_forget(&running, "lab.internal", true, "zone lab.internal is still configured on d2.");
    request_forget(&running, "lab", true, "zone lab does not exist");
    request_zones(&running, "");
    expect_answer(&running, "zone=\"lab.internal\" index=2 zone_servers=[ node=\"d2\" failed=no; "
                            "node=\"d3\" failed=yes ]");
    /* d2 fails, and is back before the write is decided. */
    put_consumer(&running, 2, "d2", "dns", true);
    request_forget(&running, "lab.internal", false, "d2, d3 had the zone configured and failed");
    request_forget(&running, "lab.internal", true, NULL);
    assert_int_equal(running.ctx.deadline, 5000);
    put_consumer(&running, 2, "d2", "dns", false);
    assert_int_equal(decide(&running), HM_CONFLICT);
    expect_answer(&running, "changed concurrently");
    assert_non_null(find(&running, HM_DNS_SCOPE_ZONES, "lab.internal"));
    /* Without a quorum, the command does not wait for the commit. */
    put_consumer(&running, 2, "d2", "dns", true);
    request_forget(&running, "lab.internal", true, NULL);
    struct hm_reply expired = {.status = HM_NO_QUORUM};
    hm_module.written(&running.ctx, running.ctx.writes, &expired);
    expect_answer(&running, "cannot confirm");
    request_forget(&running, "lab.internal", true, NULL);
    commit(&running);
    expect_answer(&running, "status=0");
    assert_null(find(&running, HM_DNS_SCOPE_ZONES, "lab.internal"));
    assert_null(find(&running, HM_DNS_SCOPE_NAMED, "lab.internal d2"));
    assert_null(find(&running, HM_DNS_SCOPE_NAMED, "lab.internal d3"));
    assert_null(find(&running, HM_SCOPE_VHOSTS_ALLOW, "lab.internal a"));
    assert_non_null(find(&running, HM_SCOPE_VHOSTS_ALLOW, "corp.internal a"));
    assert_non_null(find(&running, HM_DNS_SCOPE_ZONES, "corp.internal"));
    request_forget(&running, "lab.internal", true, "zone lab.internal does not exist");
    /* The number of pending commands is limited. */
    for (size_t i = 0; i < 128; i++) {
        put_zone(&running, "lab.internal", 9, NULL);
        request_forget(&running, "lab.internal", true, NULL);
    }
    request_forget(&running, "lab.internal", true, "too many commands");
    stop(&running);
}

/* Adds failed servers in bulk, as a starting node receives them. */
static void put_failed(struct running *running, int from, int count)
{
    running->quiet = true;
    for (int i = from; i < from + count; i++) {
        char name[HM_NAME_MAX + 1];
        char key[HM_NAME_MAX + 32];
        snprintf(name, sizeof name, "a-name-that-is-not-as-short-as-it-could-be-%04d", i);
        snprintf(key, sizeof key, "lab.internal %s", name);
        put_consumer(running, 2, name, "dns", true);
        put_namer(running, key);
    }
    running->quiet = false;
    change(running, HM_CHANGE_ALL, "");
}

static size_t count_scope(const struct running *running, const char *text)
{
    const struct hm_records *records = &running->ctx.view.records;
    size_t count = 0;
    for (size_t i = 0; i < records->count; i++) {
        count += hm_name_is(&records->items[i]->scope, text);
    }
    return count;
}

/* The zone has more servers than fit into one write or into one error message. */
TEST(test_deleting_a_zone_deletes_all_its_server_records)
{
    struct running running = {0};
    set_catalog();
    start(&running, free_port(), "zones: [{name: corp.internal}]\n");
    put_zone(&running, "corp.internal", 9, NULL);
    put_zone(&running, "lab.internal", 9, NULL);
    put_consumer(&running, 1, "d1", "dns", false);
    put_failed(&running, 0, 600);
    for (int i = 0; i < 40; i++) {
        char key[64];
        snprintf(key, sizeof key, "lab.internal %02d.internal", i);
        put_record(&running, HM_SCOPE_VHOSTS_ALLOW, key, hm_bytes_of_text("x"));
    }
    complete(&running);
    commit(&running); /* d1's own server record */
    request_forget(&running, "lab.internal", false,
                   " and 592 others had the zone configured and failed");
    size_t before = running.ctx.writes;
    request_forget(&running, "lab.internal", true, NULL);
    commit(&running);
    /* A conflict is detected between two writes, and the zone is still intact at that point. */
    put_consumer(&running, 2, "a-name-that-is-not-as-short-as-it-could-be-0599", "dns", false);
    assert_int_equal(decide(&running), HM_OK);
    expect_answer(&running, "still configured on a-name-that-is-not-as-short-as-it-could-be-0599");
    assert_non_null(find(&running, HM_DNS_SCOPE_ZONES, "lab.internal"));
    assert_int_equal(count_scope(&running, HM_SCOPE_VHOSTS_ALLOW), 40);
    request_forget(&running, "lab.internal", true,
                   "configured on a-name-that-is-not-as-short-as-it-");
    put_consumer(&running, 2, "a-name-that-is-not-as-short-as-it-could-be-0599", "dns", true);
    put_failed(&running, 0, 600);
    before = running.ctx.writes;
    request_forget(&running, "lab.internal", true, NULL);
    for (int i = 0; i < 3; i++) {
        assert_int_equal(running.ctx.writes - before, i + 1);
        commit(&running);
    }
    expect_answer(&running, "status=0");
    assert_null(find(&running, HM_DNS_SCOPE_ZONES, "lab.internal"));
    assert_int_equal(count_scope(&running, HM_SCOPE_VHOSTS_ALLOW), 0);
    assert_int_equal(count_scope(&running, HM_DNS_SCOPE_NAMED), 1);
    stop(&running);
}

/* The view is updated after the reply. Until then, the node must not repeat the same write. */
TEST(test_a_lagging_view_causes_no_repeated_write)
{
    struct running running = {0};
    set_catalog();
    start(&running, free_port(), "zones: [{name: corp.internal}]\n");
    put_zone(&running, "lab.internal", 9, NULL);
    put_failed(&running, 0, 300);
    complete(&running);
    request_forget(&running, "lab.internal", true, NULL);
    size_t before = running.ctx.writes;
    struct hm_reply taken = {.status = HM_OK, .index = running.ctx.index + 1 + 45};
    hm_module.written(&running.ctx, running.ctx.writes, &taken);
    put_record(&running, HM_SCOPE_VHOSTS_ALLOW, "corp.internal a", hm_bytes_of_text("a"));
    assert_int_equal(running.ctx.writes, before);
    commit(&running);
    assert_int_equal(running.ctx.writes, before + 1);
    struct hm_arena arena = {0};
    struct hm_message last;
    assert_int_equal(hm_message_decode_only(hm_buf_view(&running.ctx.write), HM_MSG_request_write,
                                            &arena, &last),
                     HM_OK);
    assert_int_equal(last.request_write.changes_count, 256);
    assert_int_equal(last.request_write.conditions_count, 256);
    commit(&running);
    expect_answer(&running, "status=0");
    hm_arena_fini(&arena);
    stop(&running);
}

/* Any node can write a record whose key is as long as a whole error message. */
TEST(test_an_overlong_zone_name_does_not_overflow_an_error)
{
    struct running running = {0};
    char zone[HM_WIRE_TEXT_BYTES_MAX - 2];
    char zone_server[HM_WIRE_TEXT_BYTES_MAX + 1];
    memset(zone, 'z', sizeof zone - 1);
    zone[sizeof zone - 1] = '\0';
    snprintf(zone_server, sizeof zone_server, "%s d2", zone);
    set_catalog();
    start(&running, free_port(), "zones: [{name: corp.internal}]\n");
    put_zone(&running, zone, 9, NULL);
    put_consumer(&running, 2, "d2", "dns", true);
    put_namer(&running, zone_server);
    complete(&running);
    request_forget(&running, zone, false, "zz (log index 1) is not configured");
    expect_answer(&running, "d2 had the zone configured and failed");
    put_consumer(&running, 2, "d2", "dns", false);
    request_forget(&running, zone, true, "zz is still configured on d2.");
    stop(&running);
}

TEST(test_zones_are_listed_in_pages)
{
    struct running running = {0};
    set_catalog();
    start(&running, free_port(), "zones: [{name: corp.internal}]\n");
    for (int i = 0; i < 130; i++) {
        char name[32];
        snprintf(name, sizeof name, "z%03d.internal", i);
        put_zone(&running, name, 9, NULL);
    }
    put_zone(&running, "lab.internal", 9, NULL);
    put_failed(&running, 0, 300);
    complete(&running);
    request_zones(&running, "");
    expect_answer(&running, " ] more=44; zone=\"z000.internal\"");
    expect_answer(&running, " ] more=yes");
    request_zones(&running, "z127.internal");
    expect_answer(&running, "zones=[ zone=\"z128.internal\"");
    expect_answer(&running, "more=0 ] more=no");
    stop(&running);
}

/* The encoding never changes, and arbitrary input is either parsed or rejected. */
TEST(test_message_encoding_is_stable)
{
    static const uint8_t golden[] = "\x01\x06"
                                    "a.test"
                                    "\x96\x01"
                                    "\x02"
                                    "\x02"
                                    "d1\x00"
                                    "\x02"
                                    "d2\x01"
                                    "\x07"
                                    "\x01";
    const struct hm_bytes bytes = {golden, sizeof golden - 1};
    struct hm_arena arena = {0};
    struct hm_buf out = {0};
    struct hm_random random;
    struct hm_dns_list list;
    assert_true(hm_dns_list_read(bytes, &arena, &list));
    assert_int_equal(list.zones_count, 1);
    assert_int_equal(list.zones[0].index, 150);
    assert_int_equal(list.zones[0].more, 7);
    assert_true(list.more && !list.zones[0].zone_servers[0].failed &&
                list.zones[0].zone_servers[1].failed);
    hm_dns_list_write(&list, &out);
    assert_true(hm_bytes_equal(hm_buf_view(&out), bytes));
    hm_random_init(&random, 1);
    for (size_t round = 0; round < 20000; round++) {
        struct hm_buf changed = {0};
        hm_buf_append(&changed, golden, (size_t)hm_random_below(&random, sizeof golden));
        for (size_t i = hm_random_below(&random, 3); i > 0 && changed.size; i--) {
            changed.data[hm_random_below(&random, changed.size)] = (uint8_t)hm_random_u64(&random);
        }
        hm_buf_clear(&out);
        if (hm_dns_list_read(hm_buf_view(&changed), &arena, &list)) {
            hm_dns_list_write(&list, &out);
            assert_true(hm_bytes_equal(hm_buf_view(&out), hm_buf_view(&changed)));
        }
        hm_buf_fini(&changed);
        hm_arena_clear(&arena);
    }
    struct hm_dns_zone_operation forget;
    hm_buf_clear(&out);
    hm_buf_append(&out,
                  "\x06"
                  "a.test"
                  "\x01"
                  "\xa0\x1f",
                  10);
    assert_true(hm_dns_zone_operation_read(hm_buf_view(&out), NULL, &forget));
    assert_true(forget.now && forget.timeout_ms == 4000 && forget.zone.size == 6);
    hm_buf_fini(&out);
    hm_arena_fini(&arena);
}

static void expect_reached(const char *const *listen, bool configured, const char *own,
                           const char *expected)
{
    struct hm_addr addresses[8], node;
    struct hm_addr *reached;
    struct hm_buf text = {0};
    size_t count = 0;
    for (; listen[count]; count++) {
        assert_true(hm_addr_parse(listen[count], 53, &addresses[count]));
    }
    assert_true(hm_addr_parse(own, 9610, &node));
    struct hm_link_list machine;
    machine.count = hm_route_link_addrs(machine.items);
    count = hm_dns_reachable_addresses(&machine, addresses, count, configured, &node, &reached);
    for (size_t i = 0; i < count; i++) {
        char one[HM_ADDR_TEXT_BYTES];
        assert_int_equal(reached[i].port, 0);
        hm_buf_printf(&text, "%s ", hm_addr_format_ip(&reached[i], one));
    }
    hm_put_u8(&text, 0);
    assert_string_equal((const char *)text.data, expected);
    hm_buf_fini(&text);
    hm_free(reached);
}

#define LIST(...) ((const char *const[]){__VA_ARGS__, NULL})

TEST(test_only_reachable_listen_addresses_are_published)
{
    expect_reached(LIST("2001:db8::53", "192.0.2.2", "127.0.0.1", "::1", "fe80::1", "192.0.2.1",
                        "192.0.2.3:5353", "192.0.2.2"),
                   true, "192.0.2.9", "192.0.2.1 192.0.2.2 2001:db8::53 ");
    expect_reached(LIST("192.0.2.1:5353", "127.0.0.1"), true, "192.0.2.9", "192.0.2.1 ");
    expect_reached(LIST("127.0.0.2:5353"), true, "127.0.0.1", "127.0.0.2 ");
    /* The machine no longer has this address. */
    expect_reached(LIST("192.0.2.1"), false, "192.0.2.9", "");
    expect_reached(LIST("192.0.2.9"), false, "192.0.2.9", "192.0.2.9 ");
    assert_true(hm_dns_machine_has(&(struct hm_addr){.family = 4, .ip = {127, 0, 0, 1}}));
    assert_false(hm_dns_machine_has(&(struct hm_addr){.family = 4, .ip = {192, 0, 2, 1}}));
    assert_false(hm_dns_machine_has(&(struct hm_addr){.family = 6, .ip = {0x20, 1, 0xd, 0xb8}}));
}
