/* Tests static records and zone options. */
#include "dns_processor/protocol/messages.h"
#include "dns_processor/records/ldns_records.h"
#include "dns_processor/records/record_printer.h"
#include "dns_processor/records/record_summary.h"
#include "dns_processor/records/record_text.h"
#include "dns_processor/records/static_records.h"
#include "dns_processor/role/subsystems.h"
#include "dns_processor/settings/zone_options.h"
#include "modules/dns/enabled_plugins.h"
#include "tests/unit/dns/dns_node.h"
#include "tests/unit/dns/dns_test_zone.h"
#include "tests/unit/test.h"

#include <hivemind/codec.h>
#include <hivemind/dns_records.h>
#include <hivemind/dns_requests.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

/* ---- bytes ---- */

/* The encoding is stored in the log, so it must not change. */
TEST(test_settings_encoding_is_stable)
{
    static const char settings[] = "\xcc\x01\x38"
                                   "\x05\x3c\x90\x1c\x05\x08\x01"
                                   "\x01\x11ns1.corp.internal\x01\x04\x0a\x00\x00\x01\x00"
                                   "\x01\x04\x0a\x00\x00\x00\x00\x08"
                                   "\x01\x0d"
                                   "corp.internal";
    struct hm_arena arena = {0};
    struct hm_buf again = {0};
    struct hm_zone_settings read;
    struct hm_zone_listen listen;
    assert_true(hm_zone_settings_read(BYTES(settings), &arena, &read));
    assert_int_equal(read.ttl_zone, 3600);
    assert_true(read.none_healthy_nodata);
    assert_int_equal(read.nameservers[0].addresses[0].ip[3], 1);
    assert_int_equal(read.reverse[0].bits, 8);
    hm_zone_settings_write(&read, &again);
    assert_true(hm_bytes_equal(hm_buf_view(&again), BYTES(settings)));
    hm_buf_clear(&again);
    assert_true(
        hm_zone_listen_read(BYTES("\xd9\x01\x07\x01\x04\x7f\x00\x00\x01\x35"), &arena, &listen));
    assert_int_equal(listen.addresses[0].port, 53);
    hm_zone_listen_write(&listen, &again);
    assert_true(
        hm_bytes_equal(hm_buf_view(&again), BYTES("\xd9\x01\x07\x01\x04\x7f\x00\x00\x01\x35")));
    assert_false(hm_zone_listen_read(BYTES("\xd9\x01\x07\x01\x04\x7f\x00\x00\x01\x35\x00"), &arena,
                                     &listen));
    hm_buf_fini(&again);
    hm_arena_fini(&arena);
}

TEST(test_record_data_is_validated_by_type)
{
    static const struct {
        uint16_t type;
        struct hm_bytes data;
        bool sound;
    } rows[] = {
        {HM_DNS_A, BYTES("\x0a\x00\x00\x01"), true},
        {HM_DNS_A, BYTES("\x0a\x00\x00"), false},
        {HM_DNS_A, BYTES(""), false},
        {HM_DNS_AAAA, BYTES("0123456789abcdef"), true},
        {HM_DNS_AAAA, BYTES("0123456789abcdefg"), false},
        {HM_DNS_MX, BYTES("\x00\x0a\x04Mail\x00"), true},
        {HM_DNS_MX, BYTES("\x00\x0a\x04Mail"), false},
        {HM_DNS_MX, BYTES("\x00\x0a\xc0\x0c"), false}, /* compressed */
        {HM_DNS_MX, BYTES("\x00\x0a\x00\x00"), false},
        {HM_DNS_TXT, BYTES("\x01x\x00\x02yz"), true},
        {HM_DNS_TXT, BYTES("\x02x"), false},
        {65, BYTES("\x00\x01\x00"), true},
        {65, BYTES("\x00\x01\x00\x00\x01\x00\x03\x02h2"), true},
        {65280, BYTES(""), true},
        {46, BYTES("\x00\x01\x0f\x02"), false}, /* RRSIG: its TTL is read */
    };
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        uint8_t data[64] = {0};
        memcpy(data, rows[i].data.data, rows[i].data.size);
        assert_int_equal(hm_dns_static_check(rows[i].type, data, rows[i].data.size), rows[i].sound);
    }
    uint8_t name[] = "\x04MaiL";
    assert_true(hm_dns_static_check(HM_DNS_NS, name, sizeof name));
    assert_memory_equal(name, "\x04mail", sizeof name);
}

TEST(test_a_cname_excludes_other_records)
{
    struct hm_arena arena = {0};
    struct hm_buf value = {0};
    struct hm_dns_static_records own = {0};
    struct hm_dns_static_records read;
    assert_true(hm_dns_static_add(&own, &arena, HM_DNS_CNAME, 60, BYTES("\x01x\x00")));
    hm_dns_static_write(&own, &value);
    assert_true(hm_dns_static_read(hm_buf_view(&value), &arena, &read));
    assert_true(hm_dns_static_has(hm_buf_view(&value), HM_DNS_CNAME));
    assert_false(hm_dns_static_has(hm_buf_view(&value), HM_DNS_NS));
    assert_true(hm_dns_static_add(&own, &arena, HM_DNS_A, 60, BYTES("\x0a\x00\x00\x01")));
    hm_buf_clear(&value);
    hm_dns_static_write(&own, &value);
    assert_false(hm_dns_static_read(hm_buf_view(&value), &arena, &read));
    hm_buf_fini(&value);
    hm_arena_fini(&arena);
}

TEST(test_summary_shows_addresses_and_hides_text)
{
    HM_LOCAL(hm_arena, arena);
    HM_LOCAL(hm_buf, value);
    HM_LOCAL(hm_buf, text);
    struct hm_dns_static_records own = {0};
    assert_true(hm_dns_static_add(&own, &arena, HM_DNS_A, 60, BYTES("\x0a\x00\x00\x01")));
    assert_true(hm_dns_static_add(&own, &arena, HM_DNS_MX, 60, BYTES("\x00\x0a\x02mx\x00")));
    assert_true(hm_dns_static_add(&own, &arena, HM_DNS_TXT, 60, BYTES("\x05token")));
    assert_true(hm_dns_static_add(&own, &arena, 999, 60, BYTES("token")));
    hm_dns_static_write(&own, &value);
    hm_dns_summarize_records(hm_buf_view(&value), &text);
    assert_string_equal(hm_buf_text(&text), "A 10.0.0.1, MX 10 mx., TXT (6 bytes) and 1 more");
}

/* ---- changes ---- */

static void request_add(struct running *running, const char *name, uint16_t type,
                        struct hm_bytes data)
{
    struct hm_buf request = {0};
    hm_dns_edit_request_write(
        &(struct hm_dns_edit_request){.zone = hm_bytes_of_text("corp.internal"),
                                      .name = hm_bytes_of_text(name),
                                      .type = type,
                                      .ttl = 60,
                                      .rdata = data,
                                      .timeout_ms = 1000},
        &request);
    send_role_request(running, HM_DNS_REQUEST_EDIT, &request);
}

/* Two operators change one name concurrently, and both changes are applied. */
TEST(test_concurrent_edits_of_one_name_are_both_applied)
{
    struct running running = {0};
    struct hm_arena arena = {0};
    struct hm_dns_static_records others = {0};
    struct hm_buf value = {0};
    start_zone(&running, "");
    request_add(&running, "db", HM_DNS_A, BYTES("\x0a\x00\x00\x02"));
    uint64_t first = running.ctx.writes;
    struct hm_reply conflict = {.status = HM_CONFLICT};
    hm_module.written(&running.ctx, first, &conflict);
    assert_int_equal(running.ctx.writes, first); /* the conflicting write has not arrived yet */
    assert_int_equal(running.ctx.answer.size, 0);
    hm_dns_static_add(&others, &arena, HM_DNS_A, 60, BYTES("\x0a\x00\x00\x01"));
    hm_dns_static_write(&others, &value);
    put_record(&running, HM_DNS_SCOPE_RECORDS, "corp.internal db", hm_buf_view(&value));
    assert_int_equal(running.ctx.writes, first + 1);
    commit(&running);
    expect_answer(&running, "status=0");
    ldns_pkt *answer = query_dns(&running, "db.corp.internal", LDNS_RR_TYPE_A);
    assert_int_equal(ldns_pkt_ancount(answer), 2);
    ldns_pkt_free(answer);

    request_add(&running, "db", HM_DNS_A, BYTES("\x0a\x00\x00\x03"));
    hm_module.written(&running.ctx, running.ctx.writes, &conflict);
    running.ctx.now += 1000;
    hm_module.tick(&running.ctx, running.ctx.now);
    expect_answer(&running, "changed concurrently");
    hm_buf_fini(&value);
    hm_arena_fini(&arena);
    stop(&running);
}

TEST(test_a_notified_secondary_finds_the_change)
{
    struct running running = {0};
    start_zone(&running, "");
    request_add(&running, "db", HM_DNS_A, BYTES("\x0a\x00\x00\x02"));
    struct hm_reply committed = {.status = HM_OK, .index = running.ctx.view.index + 1};
    hm_module.written(&running.ctx, running.ctx.writes, &committed);
    assert_int_equal(running.ctx.answer.size, 0); /* the write is not applied locally yet */
    put_record(&running, HM_DNS_SCOPE_RECORDS, "corp.internal other", BYTES(""));
    hm_module.tick(&running.ctx, running.ctx.now);
    expect_answer(&running, "status=0");
    stop(&running);
}

static void request_challenge(struct running *running, const char *requester, const char *change)
{
    struct hm_buf request = {0};
    hm_buf_append_text(&request, change);
    running->ctx.requester = requester;
    send_role_request(running, HM_DNS_REQUEST_CHALLENGE, &request);
}

/* A compromised nginx node cannot change any name other than ACME challenge records. */
TEST(test_nginx_can_change_only_acme_challenge_records)
{
    struct running running = {0};
    start_zone(&running, "");
    request_challenge(&running, "nginx", "add corp.internal word");
    commit(&running);
    expect_answer(&running, "status=0 index=");
    settle(&running);
    expect(&running, "_acme-challenge.corp.internal", LDNS_RR_TYPE_TXT, LDNS_RCODE_NOERROR,
           "_acme-challenge.corp.internal. 0 IN TXT \"word\"");
    uint64_t writes = running.ctx.writes;
    char denied[16], not_found[16];
    snprintf(denied, sizeof denied, "status=%d ", HM_DENIED);
    snprintf(not_found, sizeof not_found, "status=%d ", HM_NOT_FOUND);
    request_add(&running, "db", HM_DNS_A, BYTES("\x0a\x00\x00\x02"));
    expect_answer(&running, denied);
    request_challenge(&running, "host", "add corp.internal word");
    expect_answer(&running, denied);
    request_challenge(&running, "nginx", "add other.example word");
    expect_answer(&running, "_acme-challenge.other.example is not in any zone");
    request_challenge(&running, "nginx", "add corp.internal");
    expect_answer(&running, not_found);
    assert_int_equal(running.ctx.writes, writes);
    request_challenge(&running, "nginx", "add corp.internal left");
    commit(&running);
    request_challenge(&running, "nginx", "remove corp.internal word");
    commit(&running);
    assert_non_null(find(&running, HM_DNS_SCOPE_RECORDS, "corp.internal _acme-challenge"));
    request_challenge(&running, "nginx", "remove corp.internal"); /* all remaining values */
    commit(&running);
    assert_null(find(&running, HM_DNS_SCOPE_RECORDS, "corp.internal _acme-challenge"));
    stop(&running);
}

TEST(test_a_host_cannot_change_records)
{
    static const uint32_t changes[] = {
        HM_DNS_REQUEST_FORGET,   HM_DNS_REQUEST_EDIT,   HM_DNS_REQUEST_IMPORT,
        HM_DNS_REQUEST_SERIAL,   HM_DNS_REQUEST_COMMIT,
#ifdef HM_DNS_WITH_SECONDARY
        HM_DNS_REQUEST_TRANSFER,
#endif
#ifdef HM_DNS_WITH_TRANSFER
        HM_DNS_REQUEST_NOTIFY,
#endif
    };
    struct running running = {0};
    char denied[16];
    snprintf(denied, sizeof denied, "status=%d ", HM_DENIED);
    start_zone(&running, "");
    running.ctx.requester = "host";
    for (size_t i = 0; i < HM_COUNT(changes); i++) {
        struct hm_buf body = {0};
        send_role_request(&running, changes[i], &body);
        expect_answer(&running, denied);
    }
    stop(&running);
}

/* `hivemind dns list` sends this request, also from a host. */
TEST(test_a_host_can_check_an_import_but_not_commit_it)
{
    struct running running = {0};
    struct hm_buf body = {0};
    struct hm_dns_list_name removal = {.name = hm_bytes_of_text("pc")};
    start_zone(&running, "");
    running.ctx.requester = "host";
    hm_dns_import_request_write(
        &(struct hm_dns_import_request){.zone = hm_bytes_of_text("corp.internal"),
                                        .names = {.items = &removal, .items_count = 1}},
        &body);
    send_role_request(&running, HM_DNS_REQUEST_CHECK_IMPORT, &body);
    expect_answer(&running, "status=0 "); /* a write would be answered only after its commit */
    stop(&running);
}

/* One malformed record would stop the whole zone at its secondaries. */
TEST(test_malformed_data_is_refused)
{
    struct running running = {0};
    start_zone(&running, "");
    request_add(&running, "nap", 35, BYTES("\0\1\0\1\1a\1b\1c\0"));
    expect_answer(&running, "the NAPTR data is malformed");
    request_add(&running, "key", 61, BYTES(""));
    expect_answer(&running, "the OPENPGPKEY data is malformed");
    stop(&running);
}

static void put_addresses(struct running *running, const char *scope, const char *key,
                          const char *service, const char *ip)
{
    HM_LOCAL(hm_buf, value);
    struct hm_dns_addresses addresses = {.ttl_s = 5, .service = hm_name_of(service), .count = 1};
    assert_true(hm_addr_parse(ip, 0, &addresses.items[0]));
    hm_dns_addresses_encode(&addresses, &value);
    put_record(running, scope, key, hm_buf_view(&value));
}

TEST(test_a_zone_serves_only_the_roles_that_it_lists)
{
    struct running running = {0};
    const char *name = "shop.corp.internal";
    start_zone(&running, "");
    put_addresses(&running, "vip.dns", "corp.internal shop", "", "10.0.0.6");
    put_addresses(&running, "geo.dns", "corp.internal shop", "", "10.0.0.7");
    expect(&running, name, LDNS_RR_TYPE_A, LDNS_RCODE_NXDOMAIN, NULL);
    put_addresses(&running, "dc.dns", "corp.internal shop", "", "10.0.0.5");
    expect(&running, name, LDNS_RR_TYPE_A, 0, "shop.corp.internal. 5 IN A 10.0.0.5");

    put_record(&running, HM_DNS_SCOPE_OPTIONS, "corp.internal records_from", BYTES("geo dc"));
    expect(&running, name, LDNS_RR_TYPE_A, 0, "shop.corp.internal. 5 IN A 10.0.0.7");
    put_record(&running, "geo.dns", "corp.internal shop",
               BYTES("\1\0\0\0\5\0\4\1")); /* truncated */
    expect(&running, name, LDNS_RR_TYPE_A, 0, "shop.corp.internal. 5 IN A 10.0.0.5");
    put_record(&running, HM_DNS_SCOPE_OPTIONS, "corp.internal records_from", BYTES("-"));
    expect(&running, name, LDNS_RR_TYPE_A, LDNS_RCODE_NXDOMAIN, NULL);
    stop(&running);
}

TEST(test_the_configuration_selects_the_roles_of_a_zone)
{
    struct running running = {0};
    start(&running, free_port(), "zones: [{name: corp.internal, records_from: []}]\n");
    complete(&running);
    commit(&running);
    put_addresses(&running, "dc.dns", "corp.internal shop", "", "10.0.0.5");
    put_addresses(&running, "geo.dns", "corp.internal shop", "", "10.0.0.7");
    expect(&running, "shop.corp.internal", LDNS_RR_TYPE_A, LDNS_RCODE_NXDOMAIN, NULL);
    reload(&running, "zones: [{name: corp.internal, records_from: [geo]}]\n");
    commit(&running);
    expect(&running, "shop.corp.internal", LDNS_RR_TYPE_A, 0,
           "shop.corp.internal. 5 IN A 10.0.0.7");
    stop(&running);
}

/* A page of `hivemind dns list` may end at any item, also between two sources of one name. */
TEST(test_a_listing_merges_the_records_of_roles)
{
    static const char *const items[] = {"", "a from=dc", "b", "b from=dc", "c"};
    struct running running = {0};
    start_zone(&running, "");
    put_addresses(&running, "dc.dns", "corp.internal a", "", "10.0.0.5");
    put_addresses(&running, "dc.dns", "corp.internal b", "", "10.0.0.5");
    put_addresses(&running, "vip.dns", "corp.internal d", "", "10.0.0.6");
    put_record(&running, HM_DNS_SCOPE_RECORDS, "corp.internal b", BYTES("x"));
    put_record(&running, HM_DNS_SCOPE_RECORDS, "corp.internal c", BYTES("x"));
    for (size_t after = 0; after < HM_COUNT(items); after++) {
        HM_LOCAL(hm_arena, arena);
        struct hm_buf body = {0};
        struct hm_dns_names names;
        hm_dns_names_request_write(&(struct hm_dns_names_request){hm_bytes_of_text("corp.internal"),
                                                                  hm_bytes_of_text(items[after])},
                                   &body);
        send_role_request(&running, HM_DNS_REQUEST_RECORDS, &body);
        assert_true(hm_dns_names_read(hm_buf_view(&running.ctx.body), &arena, &names));
        assert_int_equal(names.items_count, HM_COUNT(items) - 1 - after);
        for (size_t i = 0; i < names.items_count; i++) {
            assert_true(
                hm_bytes_equal(names.items[i].name, hm_bytes_of_text(items[after + 1 + i])));
        }
    }
    stop(&running);
}

/* Without a quorum, the dc role cannot commit a failover. The DNS server itself sees that no
 * local instance is healthy, and uses the addresses that another data center offers. */
TEST(test_a_name_of_a_federation_resolves)
{
    struct running running = {0};
    start_zone(&running, "");
    put_addresses(&running, "dc.dns", "corp.internal shop", "web", "10.0.0.5");
    put_addresses(&running, "dc.dns", "corp.internal _ber.shop", "", "203.0.113.1");
    put_addresses(&running, "dc.dns", "corp.internal _ber.other", "", "203.0.113.2");
    for (int i = 0; i < 4; i++) {
        catalog.healthy = i % 2 == 0;
        change(&running, HM_CHANGE_SERVICE, "web");
        expect(&running, "shop.corp.internal", LDNS_RR_TYPE_A, 0,
               catalog.healthy ? "shop.corp.internal. 5 IN A 10.0.0.5"
                               : "shop.corp.internal. 5 IN A 203.0.113.1");
    }
    stop(&running);
}

/* A zone at its name limit serves all its names, and rejects an additional name. */
TEST(test_a_full_zone_rejects_another_name)
{
    struct running running = {0};
    struct hm_arena arena = {0};
    struct hm_dns_static_records own = {0};
    struct hm_buf value = {0};
    start_zone(&running, "");
    assert_true(hm_dns_static_add(&own, &arena, HM_DNS_A, 60, BYTES("\x0a\x00\x00\x07")));
    hm_dns_static_write(&own, &value);
    running.quiet = true;
    for (unsigned i = 0; i < HM_DNS_STATIC_NAMES_MAX; i++) {
        char key[64];
        snprintf(key, sizeof key, "corp.internal n%u", i);
        put_record(&running, HM_DNS_SCOPE_RECORDS, key, hm_buf_view(&value));
    }
    complete(&running);
    expect(&running, "n9999.corp.internal", LDNS_RR_TYPE_A, 0,
           "n9999.corp.internal. 60 IN A 10.0.0.7");
    request_add(&running, "more", HM_DNS_A, BYTES("\x0a\x00\x00\x03"));
    expect_answer(&running, "has 10000 names with static records and has reached the limit");
    uint64_t writes = running.ctx.writes;
    request_add(&running, "n7", HM_DNS_A, BYTES("\x0a\x00\x00\x03"));
    assert_int_equal(running.ctx.writes, writes + 1);
    /* Otherwise its certificate would expire. */
    request_challenge(&running, "nginx", "add corp.internal word");
    assert_int_equal(running.ctx.writes, writes + 2);
    hm_buf_fini(&value);
    hm_arena_fini(&arena);
    stop(&running);
}

TEST(test_the_first_source_wins)
{
    struct running running = {0};
    start_zone(&running, ", records: ['web 60 A 10.9.9.9', 'web 60 AAAA fd00::9', 'web 60 MX 10 "
                         "mx', 'api 1m CNAME web']");
    expect(&running, "web.corp.internal", LDNS_RR_TYPE_A, 0, "web.corp.internal. 5 IN A 10.0.0.5");
    /* It would be another machine's. */
    expect(&running, "web.corp.internal", LDNS_RR_TYPE_AAAA, 0, NULL);
    expect(&running, "web.corp.internal", LDNS_RR_TYPE_MX, 0,
           "web.corp.internal. 60 IN MX 10 mx.corp.internal.");
    expect(&running, "api.corp.internal", LDNS_RR_TYPE_CNAME, 0,
           "api.corp.internal. 60 IN CNAME web.corp.internal.");
    expect_fact(&running, "dns.zone.corp.internal=matches the configuration (log index ");
    request_add(&running, "web", HM_DNS_A, BYTES("\x0a\x00\x00\x03"));
    expect_answer(&running, "web.corp.internal is a service of the cluster");
    request_add(&running, "api", HM_DNS_A, BYTES("\x0a\x00\x00\x03"));
    expect_answer(&running, "api.corp.internal has CNAME records in the zone's configuration");

    reload(&running, "zones: [{name: corp.internal, nameservers: {ns1: [10.0.0.1]}, "
                     "sources: [records, cluster], records: ['web 60 A 10.9.9.9']}]\n");
    expect_fact(
        &running,
        "differs from the configuration (records; sources): update the configuration to match");
    commit(&running);
    expect(&running, "web.corp.internal", LDNS_RR_TYPE_A, 0, "web.corp.internal. 60 IN A 10.9.9.9");
    expect(&running, "api.corp.internal", LDNS_RR_TYPE_CNAME, LDNS_RCODE_NXDOMAIN, NULL);
    expect_fact(&running, "dns.zone.corp.internal=matches the configuration (log index ");

    reload(&running, "zones: [{name: corp.internal, nameservers: {ns1: [10.0.0.1]}, "
                     "sources: [records, cluster], records: ['web 60 AAAA fd00::9']}]\n");
    commit(&running);
    expect(&running, "web.corp.internal", LDNS_RR_TYPE_A, 0, NULL);
    reload(&running, "zones: [{name: corp.internal, nameservers: {ns1: [10.0.0.1]}, "
                     "sources: [records, cluster], records: ['web 60 A 10.9.9.9']}]\n");
    commit(&running);

    /* If a newer release writes an unknown source order, the last valid order stays in effect. */
    put_record(&running, HM_DNS_SCOPE_OPTIONS, "corp.internal sources",
               hm_bytes_of_text("of_tomorrow"));
    put_record(&running, HM_DNS_SCOPE_OPTIONS, "corp.internal of_tomorrow", hm_bytes_of_text("x"));
    expect(&running, "web.corp.internal", LDNS_RR_TYPE_A, 0, "web.corp.internal. 60 IN A 10.9.9.9");

    reload(&running, "zones: [{name: corp.internal, nameservers: {ns1: [10.0.0.1]}, "
                     "sources: [records], records: ['db 60 A 10.9.9.9']}]\n");
    commit(&running);
    assert_non_null(find(&running, HM_DNS_SCOPE_OPTIONS, "corp.internal of_tomorrow"));
    expect(&running, "web.corp.internal", LDNS_RR_TYPE_A, LDNS_RCODE_NXDOMAIN, NULL);
    expect(&running, "db.corp.internal", LDNS_RR_TYPE_A, 0, "db.corp.internal. 60 IN A 10.9.9.9");
    stop(&running);
}

/* A compromised DNS server may have left more records than one write can delete. */
TEST(test_leftover_records_do_not_displace_the_configuration)
{
    struct running running = {0};
    start(&running, free_port(), "zones: [{name: corp.internal, sources: [records]}]\n");
    complete(&running);
    commit(&running);
    for (unsigned i = 0; i < HM_DNS_CHANGES_MAX; i++) {
        char key[64];
        snprintf(key, sizeof key, "corp.internal s%u.example", i);
        put_record(&running, HM_SCOPE_VHOSTS_ALLOW, key, BYTES("example"));
    }
    reload(&running,
           "zones: [{name: corp.internal, ttl: {service: 9s}, records: ['a 60 A 10.0.0.1']}]\n");
    commit(&running);
    expect(&running, "a.corp.internal", LDNS_RR_TYPE_A, 0, "a.corp.internal. 60 IN A 10.0.0.1");
    assert_null(find(&running, HM_DNS_SCOPE_OPTIONS, "corp.internal sources"));
    stop(&running);
}

/* Two operators change one zone, in files on different servers. Neither reload reverts the other
 * operator's change. */
TEST(test_a_reload_commits_only_its_own_changes)
{
    struct running running = {0};
    start(&running, free_port(), "zones: [{name: corp.internal, records: ['a 60 A 10.0.0.1']}]\n");
    complete(&running);
    commit(&running);
    put_record(&running, HM_DNS_SCOPE_OPTIONS, "corp.internal sources",
               hm_bytes_of_text("records"));
    expect_fact(&running, "differs from the configuration (sources)");

    reload(&running,
           "zones: [{name: corp.internal, ttl: {service: 9s}, records: ['a 60 A 10.0.0.1']}]\n");
    commit(&running);
    assert_non_null(find(&running, HM_DNS_SCOPE_OPTIONS, "corp.internal sources"));
    expect_fact(&running, "differs from the configuration (sources)");

    reload(&running,
           "zones: [{name: corp.internal, ttl: {service: 9s}, records: ['a 60 A 10.0.0.2']}]\n");
    commit(&running);
    expect(&running, "a.corp.internal", LDNS_RR_TYPE_A, 0, "a.corp.internal. 60 IN A 10.0.0.2");
    assert_non_null(find(&running, HM_DNS_SCOPE_OPTIONS, "corp.internal sources"));

    reload(&running, "zones: [{name: corp.internal, ttl: {service: 9s}, sources: [records], "
                     "records: ['a 60 A 10.0.0.2']}]\n");
    reload(&running,
           "zones: [{name: corp.internal, ttl: {service: 9s}, records: ['a 60 A 10.0.0.2']}]\n");
    commit(&running);
    assert_null(find(&running, HM_DNS_SCOPE_OPTIONS, "corp.internal sources"));
    expect_fact(&running, "dns.zone.corp.internal=matches the configuration (log index ");
    stop(&running);
}

/* The request is rejected because of the name's existing records, not because of a concurrent
 * change. */
TEST(test_a_rejected_edit_is_not_reported_as_a_conflict)
{
    struct running running = {0};
    start_zone(&running, "");
    request_add(&running, "db", HM_DNS_A, BYTES("\x0a\x00\x00\x02"));
    commit(&running);
    request_add(&running, "db", HM_DNS_CNAME, BYTES("\x03web\x00"));
    expect_answer(&running, "db.corp.internal has A records, and a CNAME cannot coexist");
    expect_answer(&running, "status=11 ");
    stop(&running);
}

#define ZONE_HEX "04636f727008696e7465726e616c00"

/* A name that ends in the zone's name is absolute even without a trailing dot, both as an owner
 * and in record data. */
TEST(test_names_that_end_in_the_zone_name_are_absolute)
{
    static const struct {
        const char *type;
        const char *data;
        const char *read;
    } rows[] = {
        {"MX", "20 mail.corp.internal", "20 mail.corp.internal."},
        {"MX", "20 Mail.Corp.Internal", "20 mail.corp.internal."},
        {"MX", "20 mail.corp.internal.corp.internal.", "20 mail.corp.internal.corp.internal."},
        {"MX", "20 mail", "20 mail.corp.internal."},
        {"MX", "20 mail.example.org", "20 mail.example.org.corp.internal."},
        {"MX", "20 xcorp.internal", "20 xcorp.internal.corp.internal."},
        {"CNAME", "corp.internal", "corp.internal."},
        {"CNAME", "@", "corp.internal."},
        {"SRV", "0 5 389 ldap.corp.internal", "0 5 389 ldap.corp.internal."},
        {"RP", "admin admin.corp.internal", "admin.corp.internal. admin.corp.internal."},
#if HM_LDNS_HAS_SVCB
        {"HTTPS", "1 web.corp.internal alpn=h2", "1 web.corp.internal. alpn=h2"},
        {"HTTPS", "1 web alpn=h2", "1 web.corp.internal. alpn=h2"},
        {"SVCB", "0 web.example.org.", "0 web.example.org."},
#else
        {"HTTPS", "\\# 3 000100", "\\# 3 000100"},
#endif
        {"TXT", "mail.corp.internal", "\"mail.corp.internal\""},
        {"CAA", "0 issue \"ca.corp.internal\"", "0 issue \"ca.corp.internal\""},
        /* An unescaped quote would stay open until the end of the zone file. */
        {"NSEC", "\\\". A", "\\\". A"},
        /* NSD refuses a bare @ as a label, and \\ at the end of a label. */
        {"PTR", "\\064.example.", "\\@.example."},
        {"PTR", "a\\\\.example.", "a\\092.example."},
        {"PTR", "\\.\\\\\\\\\\.1.example.", "\\.\\092\\092\\.1.example."},
        {"CAA", "0 issue \"\"", "0 issue \"\""},
        {"APL", "1:10.0.0.0/8 !1:10.1.0.0/16", "1:10.0.0.0/8 !1:10.1.0.0/16"},
        /* The same rules apply to the names in every type. */
        {"IPSECKEY", "10 3 2 gw AQID", "10 3 2 gw.corp.internal. AQID"},
        {"IPSECKEY", "10 3 2 gw.corp.internal AQ ID", "10 3 2 gw.corp.internal. AQID"},
        {"IPSECKEY", "10 3 2 @ AQID", "10 3 2 corp.internal. AQID"},
        {"IPSECKEY", "10 3 2 gw.example. AQID", "10 3 2 gw.example. AQID"},
        {"IPSECKEY", "10 1 2 10.0.0.1 AQID", "10 1 2 10.0.0.1 AQID"},
        {"IPSECKEY", "10 0 2 . AQID", "10 0 2 . AQID"},
        {"LP", "10 l64.corp.internal", "10 l64.corp.internal."},
        {"NSAP-PTR", "a", "\\# 17 0161" ZONE_HEX},
        {"TALINK", "a a.corp.internal", "\\# 34 0161" ZONE_HEX "0161" ZONE_HEX},
        {"HIP", "2 0a AQID a.corp.internal", "\\# 25 010200030a0102030161" ZONE_HEX},
    };
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        struct hm_buf data = {0};
        struct hm_buf text = {0};
        uint16_t type;
        assert_int_equal(hm_dns_text_type(rows[i].type, &type, &text), HM_OK);
        if (hm_dns_text_read("corp.internal", rows[i].type, rows[i].data, &data, &text) != HM_OK) {
            fail_msg("%.*s", (int)text.size, (const char *)text.data);
        }
        hm_dns_print_data(type, hm_buf_view(&data), &text);
        hm_put_u8(&text, 0);
        assert_string_equal((const char *)text.data, rows[i].read);
        hm_buf_fini(&text);
        hm_buf_fini(&data);
    }
    struct running running = {0};
    start_zone(&running, ", records: ['mail.corp.internal 60 MX 10 mx.corp.internal']");
    expect(&running, "mail.corp.internal", LDNS_RR_TYPE_MX, 0,
           "mail.corp.internal. 60 IN MX 10 mx.corp.internal.");
    stop(&running);
}

/* The explanation in `dns query --trace` and in the web UI agrees with the response. */
TEST(test_why_agrees_with_the_answer)
{
    static const struct {
        const char *name;
        const char *type;
        const char *source;
    } rows[] = {
        {"web.corp.internal", "A", "\"holder\":\"service\""},
        {"_web._tcp.corp.internal", "SRV", "\"holder\":\"service\""},
        {"_web._tcp.corp.internal", NULL, "\"service\":\"web\""},
        {"web.corp.internal", "MX", "\"holder\":\"records\""},
        {"api.corp.internal", "A", "\"holder\":\"records\""},
        {"x.dev.corp.internal", "A", "\"holder\":\"records\""},
        {"x.dev.corp.internal", NULL, "\"records_of\":\"*.dev.corp.internal\""},
        {"x.old.corp.internal", "A", "\"records_of\":\"old.corp.internal\""},
        {"x.lab.corp.internal", "A", "\"holder\":\"delegation\""},
        {"corp.internal", "SOA", "\"holder\":\"zone\""},
        {"5.0.0.10.in-addr.arpa", "PTR", "\"holder\":\"host\""},
        {"nobody.corp.internal", "A", "\"holder\":\"none\""},
    };
    struct running running = {0};
    start_zone(
        &running,
        ", reverse: [10.0.0.0/8], records: ['*.dev 60 CNAME web', "
        "'api 60 CNAME web', 'web 60 MX 10 mx', 'old 60 DNAME dev', 'lab 60 NS ns.example.org.']");
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        struct hm_buf request = {0};
        hm_buf_printf(&request, "{\"name\":\"%s\"", rows[i].name);
        if (rows[i].type) {
            hm_buf_printf(&request, ",\"type\":\"%s\"", rows[i].type);
        }
        hm_buf_append_text(&request, "}");
        send_role_request(&running, HM_DNS_REQUEST_WHY, &request);
        expect_answer(&running, rows[i].source);
    }
    stop(&running);
}

/* The source that takes precedence for a name serves it. A record that an earlier release
 * accepted, and this release rejects, does not prevent a node from starting. */
TEST(test_the_source_with_precedence_serves_a_name)
{
    struct running running = {0};
    struct hm_buf request = {0};
    start_zone(&running, ", sources: [records, cluster], "
                         "records: ['web 60 A 10.9.9.9', 'old 60 DS 1 8 0 0c7']");
    assert_true(was_logged(&running, "record skipped"));
    expect(&running, "web.corp.internal", LDNS_RR_TYPE_A, 0, "web.corp.internal. 60 IN A 10.9.9.9");
    hm_buf_append_text(&request, "{\"name\":\"web.corp.internal\"}");
    send_role_request(&running, HM_DNS_REQUEST_WHY, &request);
    expect_answer(&running, "\"holder\":\"records\"");
    stop(&running);
}

TEST(test_invalid_records_in_the_configuration_are_reported)
{
    static const struct {
        const char *record;
        const char *why;
    } rows[] = {
        {"x 60 A 10.0.0", "is not valid A record data"},
        {"x 60 NOPE 1", "is not a record type"},
        {"x A 10.0.0.1", "invalid TTL"},
        {"x.example.org. 60 A 10.0.0.1", "is not a name in the zone"},
        {"'@ 60 CNAME x'", "is not allowed at this name"},
        {"'@ 60 MX 10 192.0.2.25'", "must be a name, not an IP address"},
        {"x 60 CNAME a', 'x 60 A 10.0.0.1", "cannot coexist"},
        {"x 60 SRV 0 0 99999 mail", "99999 is outside the range 0 to 65535"},
        {"x 60 MX 65546 mail", "65546 is outside the range 0 to 65535"},
        {"x 60 MX -1 mail", "-1 is outside the range 0 to 65535"},
        {"x 60 CAA 300 issue a", "300 is outside the range 0 to 255"},
        {"x 60 SSHFP 1 257 00", "257 is outside the range 0 to 255"},
        {"x 60 URI 10 65537 \"ftp://a\"", "65537 is outside the range 0 to 65535"},
        {"x 60 MX mail", "expected a form such as MX 10 mail"},
        {"x 60 TXT k=v \"x\" y", "expected a form such as TXT \"up to 255 letters\""},
    };
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        struct running running = {0};
        struct hm_conf_errors errors = {0};
        struct hm_buf text = {0};
        const char *quote = rows[i].record[0] == '\'' ? "" : "'";
        hm_buf_printf(&text, "zones: [{name: corp.internal, records: [%s%s%s]}]\n", quote,
                      rows[i].record, quote);
        hm_put_u8(&text, 0);
        read_section(&running, (const char *)text.data);
        hm_module.check(running.section, NULL, &errors);
        assert_int_equal(errors.count, 1);
        if (!strstr(errors.items[0].text, rows[i].why)) {
            fail_msg("no %s in %s", rows[i].why, errors.items[0].text);
        }
        hm_conf_errors_fini(&errors);
        hm_buf_fini(&text);
        end_section(&running);
    }
}

/* A zone that filters by tag is not served until its settings are committed. */
TEST(test_a_zone_with_a_tag_filter_waits_for_committed_settings)
{
    struct running running = {0};
    set_catalog();
    start(&running, free_port(), "zones: [{name: corp.internal, show: {tags: [b, SSD, ssd]}}]\n");
    complete(&running);
    expect(&running, "web.corp.internal", LDNS_RR_TYPE_A, LDNS_RCODE_SERVFAIL, NULL);
    commit(&running);
    const struct hm_record *option = find(&running, HM_DNS_SCOPE_OPTIONS, "corp.internal show");
    assert_true(hm_bytes_equal(option->value, BYTES("tag b\ntag ssd")));
    expect(&running, "h1.host.corp.internal", LDNS_RR_TYPE_A, 0,
           "h1.host.corp.internal. 60 IN A 10.0.0.5");
    expect(&running, "web.corp.internal", LDNS_RR_TYPE_A, LDNS_RCODE_NXDOMAIN, NULL);
    expect_fact(&running, "dns.zone.corp.internal=matches the configuration (log index ");

    /* An option written by a newer release cannot be parsed, so nothing new is published. */
    put_record(&running, HM_DNS_SCOPE_OPTIONS, "corp.internal show", BYTES("tag ssd\nzone b"));
    expect(&running, "h1.host.corp.internal", LDNS_RR_TYPE_A, 0,
           "h1.host.corp.internal. 60 IN A 10.0.0.5"); /* the last valid option applies */
    reload(&running, "zones: [{name: corp.internal}]\n");
    commit(&running);
    assert_null(find(&running, HM_DNS_SCOPE_OPTIONS, "corp.internal show"));
    expect(&running, "web.corp.internal", LDNS_RR_TYPE_A, 0, "web.corp.internal. 5 IN A 10.0.0.5");
    put_record(&running, HM_DNS_SCOPE_OPTIONS, "corp.internal show", BYTES("zone b"));
    expect(&running, "web.corp.internal", LDNS_RR_TYPE_A, LDNS_RCODE_NXDOMAIN, NULL);
    expect(&running, "h1.host.corp.internal", LDNS_RR_TYPE_A, LDNS_RCODE_NXDOMAIN, NULL);
    stop(&running);
}
