/* Tests the dns role through the module interface: YAML settings, changes and UDP responses. */
#include "core/base/memory.h"
#include "core/role_support/clock_check.h"
#include "core/wire/message.h"
#include "dns_processor/protocol/messages.h"
#include "dns_processor/role/subsystems.h"
#include "dns_processor/role/transfer_states.h"
#include "dns_processor/role/zones/zone_servers.h"
#include "dns_processor/settings/server_settings.h"
#include "dns_processor/settings/zone_options.h"
#include "tests/unit/dns/dns_node.h"
#include "tests/unit/test.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

/* A notified secondary that transfers from no node is reported as a problem, unless the change
 * is very recent or the secondary shows up at a different port of the same address. */
TEST(test_a_secondary_that_never_transfers_is_reported)
{
    static const struct {
        const char *states;
        const char *problem; /* expected in the first entry; NULL: no problem */
    } rows[] = {
        {"[{'zone': 'a', 'to': '10.0.0.5', 'changed_s': 90, 'quiet_s': 400}]", "TCP port 53"},
        {"[{'zone': 'a', 'to': '10.0.0.5', 'changed_s': 90}]", "TCP port 53"},
        {"[{'zone': 'a', 'to': '10.0.0.5', 'changed_s': 90, 'quiet_s': 91}]", NULL},
        {"[{'zone': 'a', 'to': '10.0.0.5', 'changed_s': 30, 'quiet_s': 400}]", NULL},
        {"[{'zone': 'a', 'to': '10.0.0.5', 'quiet_s': 400}]", NULL},
        {"[{'zone': 'a', 'to': '10.0.0.5', 'changed_s': 90},"
         " {'zone': 'a', 'to': '10.0.0.5:5353', 'quiet_s': 89}]",
         NULL},
        {"[{'zone': 'a', 'to': '[fd00::5]:5353', 'changed_s': 90},"
         " {'zone': 'a', 'to': 'fd00::5', 'quiet_s': 89}]",
         NULL},
        {"[{'zone': 'a', 'to': '10.0.0.5', 'changed_s': 90},"
         " {'zone': 'b', 'to': '10.0.0.5', 'quiet_s': 89}, {'zone': 'a', 'to': 'fd00::5', "
         "'quiet_s': 89},"
         " {'zone': 'a', 'to': '10.0.0.55', 'quiet_s': 89}]",
         "TCP port 53"},
        /* A node that was started after the change, or does not answer, may have sent the zone to
           the secondary. */
        {"[{'zone': 'a', 'to': '10.0.0.5', 'changed_s': 90},"
         " {'zone': 'a', 'to': '10.0.0.5', 'state': 'notified 60 s ago'}]",
         NULL},
        {"[{'zone': 'a', 'to': '10.0.0.5', 'changed_s': 90},"
         " {'node': 'dns2', 'problem': 'role dns did not respond within 1.5 s'}]",
         NULL},
        {"[{'zone': 'a', 'to': '10.0.0.5', 'changed_s': 90},"
         " {'zone': 'a', 'to': '10.0.0.5', 'problem': 'it does not answer notifications'}]",
         "TCP port 53"},
    };
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        char text[512];
        snprintf(text, sizeof text, "%s", rows[i].states);
        for (char *at = text; *at; at++) {
            *at = *at == '\'' ? '"' : *at;
        }
        json_t *states = json_loads(text, 0, NULL);
        hm_dns_transfer_find_problems(states);
        const json_t *first = json_array_get(states, 0);
        const char *problem = json_string_value(json_object_get(first, "problem"));
        assert_int_equal(problem != NULL, rows[i].problem != NULL);
        assert_true(!problem || strstr(problem, rows[i].problem));
        assert_null(json_object_get(first, "changed_s"));
        json_decref(states);
    }
}

/* Every entry is compared with all others, and a peer controls the number of entries. */
TEST(test_only_a_bounded_number_of_transfers_is_evaluated)
{
    json_t *states = json_array();
    for (size_t i = 0; i < 2100; i++) {
        json_array_append_new(states, json_pack("{s:s, s:i}", "zone", "a", "changed_s", 90));
    }
    hm_dns_transfer_find_problems(states);
    assert_non_null(json_object_get(json_array_get(states, 0), "problem"));
    assert_null(json_object_get(json_array_get(states, 2099), "problem"));
    json_decref(states);
}

TEST(test_settings_are_parsed)
{
    struct running running = {0};
    struct hm_dns_settings settings;
    struct hm_conf_errors errors = {0};
    read_section(&running, "listen: [10.0.0.11, '[2001:db8::11]:5353']\n"
                           "zones:\n"
                           "  - name: Corp.internal\n"
                           "    nameservers: {ns1: [10.0.0.11, '2001:db8::11'],\n"
                           "                  NS2.corp.internal: 10.0.0.12}\n"
                           "    ttl: {service: 10s, host: 60s}\n"
                           "    reverse: [10.9.0.0/16, 10.0.0.0/16]\n"
                           "    none_healthy: nodata\n"
                           "  - name: home.arpa\n"
                           "threads: 3\n"
                           "udp_payload: 1400\n");
    hm_dns_settings_read(running.section, NULL, &settings, &errors);
    assert_int_equal(errors.count, 0);
    assert_int_equal(settings.listen_count, 2);
    assert_int_equal(settings.listen[0].port, 53);
    assert_int_equal(settings.listen[1].port, 5353);
    assert_int_equal(settings.threads, 3);
    assert_int_equal(settings.udp_payload, 1400);
    assert_int_equal(settings.tcp_connections, 256);
    assert_int_equal(settings.tcp_idle_ms, 10000);
    assert_int_equal(settings.zone_count, 2);
    assert_string_equal(settings.zones[0].name, "corp.internal");
    const struct hm_zone_settings *zone = &settings.zones[0].settings;
    assert_int_equal(zone->ttl_service, 10);
    assert_int_equal(zone->ttl_zone, 3600);
    assert_int_equal(zone->ttl_negative, 5);
    assert_int_equal(zone->max_answers, 8);
    assert_true(zone->none_healthy_nodata);
    assert_int_equal(zone->reverse_count, 2);
    assert_int_equal(zone->reverse[0].addr.ip[1], 0); /* in order */
    assert_int_equal(zone->reverse[0].bits, 16);
    assert_int_equal(zone->nameservers_count, 2);
    assert_true(hm_bytes_equal(zone->nameservers[0].name, hm_bytes_of_text("ns1.corp.internal")));
    assert_int_equal(zone->nameservers[0].addresses_count, 2);
    assert_true(hm_bytes_equal(zone->nameservers[1].name, hm_bytes_of_text("ns2.corp.internal")));
    assert_int_equal(zone->vhosts_allow_count, 1);
    assert_true(hm_bytes_equal(zone->vhosts_allow[0], hm_bytes_of_text("corp.internal")));
    zone = &settings.zones[1].settings;
    assert_int_equal(zone->nameservers_count, 0);
    assert_int_equal(zone->ttl_service, 5);
    assert_false(zone->none_healthy_nodata);
    hm_dns_settings_fini(&settings);
    end_section(&running);
}

/* Checks the errors that validation reports for a section. */
static void expect_findings(const char *text, const char *findings)
{
    struct running running = {0};
    struct hm_conf_errors errors = {0};
    struct hm_buf reported = {0};
    read_section(&running, text);
    hm_module.check(running.section, NULL, &errors);
    hm_conf_errors_print(&errors, &reported);
    hm_put_u8(&reported, 0);
    assert_string_equal((const char *)reported.data, findings);
    hm_buf_fini(&reported);
    hm_conf_errors_fini(&errors);
    end_section(&running);
}

TEST(test_invalid_settings_are_reported)
{
    struct hm_conf_errors errors = {0};
    hm_module.check(NULL, NULL, &errors);
    assert_int_equal(errors.count, 1);
    hm_conf_errors_fini(&errors);
    expect_findings("zones: [{name: a.internal, reverse: [10.0.0.0/8, 11.0.0.0/8]}]\n", "");
    expect_findings("zones:\n"
                    "- {name: a.internal, reverse: [10.0.0.0/7, 11.0.0.0/8]}\n"
                    "- {name: b.internal}\n"
                    "- {name: A.Internal}\n"
                    "- {name: 10.in-addr.arpa}\n",
                    "dns.yaml:2:22: duplicate reverse zone '10.in-addr.arpa': remove one entry\n"
                    "dns.yaml:2:22: duplicate reverse zone '11.in-addr.arpa': remove one entry\n"
                    "dns.yaml:4:3: duplicate zone 'a.internal': remove one entry\n");
    expect_findings("zones: [{name: a.internal, reverse: [128.0.0.0/1, 10.0.0.0/9, 32.0.0.0/4]}]\n",
                    "dns.yaml:1:63: these prefixes need more than 256 reverse zones: use prefix "
                    "lengths on a label boundary, such as /8, /16 or /24\n");
    expect_findings(
        "zones:\n"
        "- {name: host.corp.internal}\n"
        "- {name: corp.internal}\n"
        "- {name: web-1.Host.corp.internal}\n"
        "- {name: ghost.corp.internal}\n",
        "dns.yaml:2:3: zone 'host.corp.internal' conflicts with the host names of zone "
        "'corp.internal' (NAME.host.corp.internal): rename or remove one of the zones\n"
        "dns.yaml:4:3: zone 'web-1.host.corp.internal' conflicts with the host names of zone "
        "'corp.internal' (NAME.host.corp.internal): rename or remove one of the zones\n");
    expect_findings("zones: [{name: a.internal, ttl: {service: 500ms, host: 0s, zone: 1500ms}}]\n",
                    "dns.yaml:1:34: service is 500ms, but a TTL must be whole seconds: use 1s\n"
                    "dns.yaml:1:60: zone is 1500ms, but a TTL must be whole seconds: use 2s\n");
    expect_findings("zones: [{name: a.internal, nameservers: {ns1: [10.0.0.1, 0.0.0.0]}}]\n",
                    "dns.yaml:1:58: nameservers: 0.0.0.0 is not a unicast address: use the "
                    "address of a DNS node, or remove the entry\n");
    expect_findings(
        "zones:\n"
        "- {name: a.internal, show: {tags: [public, '']}}\n"
        "- {name: c.internal, show: {tags: [x]}, sources: [records]}\n"
        "- {name: d.internal, show: {tags: [a, b, c, d, e, f, g, h, A, i]}}\n",
        "dns.yaml:2:44: tags: '' is not a tag: use 1 to 63 bytes of text without "
        "control characters\n"
        "dns.yaml:3:22: show: the zone does not publish services or hosts: add `cluster` to its "
        "`sources`, or remove `show`\n"
        "dns.yaml:4:60: tags: more than 8 tags: use one common tag for everything that the zone "
        "publishes\n");
}

TEST(test_a_node_answers_after_its_initial_sync)
{
    struct running running = {0};
    set_catalog();
    put_vhost(&running, "shop.corp.internal", 1);
    start(&running, free_port(), "zones: [{name: corp.internal, reverse: [10.0.0.0/8]}]\n");
    put_consumer(&running, 1, "d1", "dns", false);
    change(&running, HM_CHANGE_SERVICE, "web"); /* a change while the state is incomplete */
    hm_module.tick(&running.ctx, 5000);         /* queries stop waiting for the state */
    expect(&running, "web.corp.internal", LDNS_RR_TYPE_A, LDNS_RCODE_SERVFAIL, NULL);
    change(&running, HM_CHANGE_ALL, ""); /* a member now, but nothing has been fetched */
    expect(&running, "web.corp.internal", LDNS_RR_TYPE_A, LDNS_RCODE_SERVFAIL, NULL);
    running.ctx.view.state_position = 1;
    assert_int_equal(running.ctx.writes, 0);
    change(&running, HM_CHANGE_ALL, ""); /* state is loaded, but the zone does not exist */
    expect(&running, "web.corp.internal", LDNS_RR_TYPE_A, LDNS_RCODE_SERVFAIL, NULL);
    expect(&running, "5.0.0.10.in-addr.arpa", LDNS_RR_TYPE_PTR, LDNS_RCODE_SERVFAIL, NULL);
    expect_fact(&running, "dns.zone.corp.internal=not committed yet: not served\n");
    assert_false(hm_module.is_serving(&running.ctx)); /* the node is not healthy yet */
    commit(&running);
    expect(&running, "web.corp.internal", LDNS_RR_TYPE_A, 0, "web.corp.internal. 5 IN A 10.0.0.5");
    expect(&running, "_web._tcp.corp.internal", LDNS_RR_TYPE_SRV, 0,
           "_web._tcp.corp.internal. 5 IN SRV 10 7 8080 h1.host.corp.internal.");
    expect(&running, "h1.host.corp.internal", LDNS_RR_TYPE_TXT, 0,
           "h1.host.corp.internal. 60 IN TXT \"ssd\"");
    expect(&running, "5.0.0.10.in-addr.arpa", LDNS_RR_TYPE_PTR, 0,
           "5.0.0.10.in-addr.arpa. 60 IN PTR h1.host.corp.internal.");
    expect(&running, "corp.internal", LDNS_RR_TYPE_NS, 0,
           "corp.internal. 3600 IN NS d1.host.corp.internal.");
    expect(&running, "d1.host.corp.internal", LDNS_RR_TYPE_A, 0,
           "d1.host.corp.internal. 3600 IN A 127.0.0.1");
    expect(&running, "shop.corp.internal", LDNS_RR_TYPE_A, 0,
           "shop.corp.internal. 5 IN A 10.0.0.5"); /* without nginx, resolves to the instances */
    put_consumer(&running, 2, "n1", "nginx", false);
    put_consumer(&running, 4, "n2", "nginx,no-sites", false);
    put_consumer(&running, 3, "d0", "dns", false);
    put_namer(&running, "corp.internal d0");
    put_vhost(&running, "corp.internal", 2);
    change(&running, HM_CHANGE_VHOST, "corp.internal");
    expect(&running, "shop.corp.internal", LDNS_RR_TYPE_A, 0,
           "shop.corp.internal. 5 IN A 127.0.0.2");
    expect(&running, "corp.internal", LDNS_RR_TYPE_A, 0, "corp.internal. 5 IN A 127.0.0.2");
    expect(&running, "d0.host.corp.internal", LDNS_RR_TYPE_A, 0,
           "d0.host.corp.internal. 3600 IN A 127.0.0.3");
    expect(&running, "corp.internal", LDNS_RR_TYPE_SOA, 0, /* 2 vhosts, 4 consumers, 1 zone, 3 */
           "corp.internal. 3600 IN SOA d0.host.corp.internal. hostmaster.corp.internal. "
           "10 60 10 604800 5");
    /* Nameservers and virtual hosts point only to running nodes. */
    put_consumer(&running, 3, "d0", "dns", true);
    put_consumer(&running, 2, "n1", "nginx", true);
    expect(&running, "corp.internal", LDNS_RR_TYPE_NS, 0,
           "corp.internal. 3600 IN NS d1.host.corp.internal.");
    expect(&running, "d0.host.corp.internal", LDNS_RR_TYPE_A, LDNS_RCODE_NXDOMAIN, NULL);
    expect(&running, "shop.corp.internal", LDNS_RR_TYPE_A, 0,
           "shop.corp.internal. 5 IN A 10.0.0.5");
    catalog.healthy = false;
    expect_fact(&running, "dns.services_none_healthy=1\n");
    expect_fact(&running, "dns.servfail=4\n");
    catalog.has_host = false; /* a different history, without the host */
    change(&running, HM_CHANGE_ALL, "");
    expect(&running, "web.corp.internal", LDNS_RR_TYPE_A, LDNS_RCODE_NXDOMAIN, NULL);
    expect(&running, "_web._tcp.corp.internal", LDNS_RR_TYPE_SRV, LDNS_RCODE_NXDOMAIN, NULL);
    expect(&running, "h1.host.corp.internal", LDNS_RR_TYPE_TXT, LDNS_RCODE_NXDOMAIN, NULL);
    expect(&running, "shop.corp.internal", LDNS_RR_TYPE_A, LDNS_RCODE_NXDOMAIN, NULL);
    expect(&running, "5.0.0.10.in-addr.arpa", LDNS_RR_TYPE_PTR, LDNS_RCODE_NXDOMAIN, NULL);
    stop(&running);
}

/* Machines look up wpad automatically, and send their traffic to the proxy that it identifies. */
TEST(test_a_host_with_a_special_name_has_only_the_long_one)
{
    static const char *const names[] = {"h1", "wpad"};
    for (size_t i = 0; i < 2; i++) {
        struct running running = {0};
        char name[64];
        char answer[96];
        set_catalog();
        catalog.host.name = hm_name_of(names[i]);
        start(&running, free_port(), "zones: [{name: corp.internal}]\n");
        complete(&running);
        commit(&running);
        snprintf(name, sizeof name, "%s.host.corp.internal", names[i]);
        snprintf(answer, sizeof answer, "%s. 60 IN A 10.0.0.5", name);
        expect(&running, name, LDNS_RR_TYPE_A, 0, answer);
        expect(&running, "h1.corp.internal", LDNS_RR_TYPE_A, i ? LDNS_RCODE_NXDOMAIN : 0,
               i ? NULL : "h1.corp.internal. 60 IN A 10.0.0.5");
        expect(&running, "wpad.corp.internal", LDNS_RR_TYPE_A, LDNS_RCODE_NXDOMAIN, NULL);
        stop(&running);
    }
}

/* A cluster may have thousands of virtual hosts, and services change constantly. */
TEST(test_a_service_change_visits_only_its_own_virtual_hosts)
{
    struct running running = {0};
    size_t requested = 0;
    set_catalog();
    start(&running, free_port(), "zones: [{name: corp.internal}]\n");
    put_vhost(&running, "shop.corp.internal", 1);
    for (uint64_t i = 0; i < 1000; i++) {
        char name[32];
        snprintf(name, sizeof name, "v%03u.corp.internal", (unsigned)i);
        put_vhost(&running, name, 2 + i);
    }
    complete(&running);
    commit(&running);
    settle(&running);
    catalog.vhost_lookups = &requested;
    change(&running, HM_CHANGE_SERVICE, "api");
    change(&running, HM_CHANGE_SERVICE, "Web");
    settle(&running);
    assert_in_range(requested, 1, 10);
    /* Not an nginx node, so virtual hosts are unaffected. */
    put_consumer(&running, 3, "d3", "dns", false);
    assert_in_range(requested, 1, 10);
    stop(&running);
}

/* Returns the number of jobs that the writer thread has received since the last call. */
static uint64_t count_orders(struct running *running)
{
    static uint64_t before;
    uint64_t last = hm_dns_writer_last(((struct hm_dns *)running->ctx.state)->synthesis.writer);
    uint64_t count = last - before;
    before = last;
    return count;
}

/* The cost does not depend on the other content of the zones. */
TEST(test_the_cost_of_a_change_is_independent_of_zone_size)
{
    struct running running = {0};
    set_catalog();
    start(&running, free_port(),
          "zones: [{name: a.internal, reverse: [10.0.0.0/8]}, {name: b.internal}]\n");
    put_consumer(&running, 1, "d1", "dns", false);
    complete(&running);
    while (running.ctx.write.size) {
        commit(&running);
    }
    for (uint64_t i = 0; i < 100; i++) {
        char name[32];
        snprintf(name, sizeof name, "v%03u.a.internal", (unsigned)i);
        put_vhost(&running, name, 2 + i);
    }
    change(&running, HM_CHANGE_SERVICE, "web");
    count_orders(&running);
    change(&running, HM_CHANGE_SERVICE, "web"); /* web and _web._tcp of two zones */
    assert_int_equal(count_orders(&running), 4);
    put_consumer(&running, 7, "h7", "host", false); /* only the serial changes */
    assert_int_equal(count_orders(&running), 1);
    stop(&running);
}

static void expect_nameserver(struct running *running, int number, bool listed)
{
    char name[64], record[128];
    snprintf(name, sizeof name, "e%02d.host.corp.internal", number);
    snprintf(record, sizeof record, "%s. 3600 IN A 127.0.0.%d", name, number);
    expect(running, name, LDNS_RR_TYPE_A, listed ? 0 : LDNS_RCODE_NXDOMAIN, listed ? record : NULL);
}

/* The nameservers are the running nodes that serve the zone, up to as many as fit in a datagram. */
TEST(test_nameservers_are_the_nodes_that_serve_the_zone)
{
    struct running running = {0};
    set_catalog();
    start(&running, free_port(), "zones: [{name: corp.internal}]\n");
    complete(&running);
    commit(&running);
    for (uint8_t i = 0; i < 15; i++) {
        char name[8], key[32];
        snprintf(name, sizeof name, "e%02d", i);
        snprintf(key, sizeof key, "%s %s", i == 1 ? "lab.internal" : "corp.internal", name);
        put_namer(&running, key);
        put_consumer(&running, i, name, "dns", true);
    }
    expect_nameserver(&running, 0, true); /* all have failed: better than none */
    expect_nameserver(&running, 1, false);
    expect_nameserver(&running, 13, true);
    expect_nameserver(&running, 14, false);
    put_consumer(&running, 1, "e01", "dns", false);
    put_consumer(&running, 14, "e14", "dns", false);
    expect_nameserver(&running, 0, false);
    expect_nameserver(&running, 1, false);
    expect_nameserver(&running, 14, true);
    put_namer(&running, "corp.internal e01");
    expect_nameserver(&running, 1, true);
    stop(&running);
}

static void expect_records(const ldns_rr_list *list, const char *const *records)
{
    size_t count = 0;
    for (; records[count]; count++) {
        assert_string_equal(dns_rr_text(list, count), records[count]);
    }
    assert_int_equal(ldns_rr_list_rr_count(list), count);
}

#define RECORDS(...) ((const char *const[]){__VA_ARGS__, NULL})

/* A nameserver's address is where its DNS server listens, not its cluster or service address. */
TEST(test_nameservers_use_their_listen_addresses)
{
    struct running running = {0};
    set_catalog();
    start(&running, free_port(), "zones: [{name: corp.internal}]\n");
    put_consumer(&running, 1, "d1", "dns", true);
    complete(&running);
    commit(&running);
    put_consumer(&running, 2, "d2", "dns", false);
    put_listening_namer(&running, "corp.internal d2", RECORDS("10.0.0.53", "2001:db8::53"));
    expect(&running, "d2.host.corp.internal", LDNS_RR_TYPE_A, 0,
           "d2.host.corp.internal. 3600 IN A 10.0.0.53");
    expect(&running, "d2.host.corp.internal", LDNS_RR_TYPE_AAAA, 0,
           "d2.host.corp.internal. 3600 IN AAAA 2001:db8::53");
    running.are_hosts = true;
    put_consumer(&running, 2, "d2", "dns", false);
    ldns_pkt *answer = query_dns(&running, "corp.internal", LDNS_RR_TYPE_NS);
    expect_records(ldns_pkt_answer(answer),
                   RECORDS("corp.internal. 3600 IN NS d2.ns.host.corp.internal."));
    expect_records(ldns_pkt_additional(answer),
                   RECORDS("d2.ns.host.corp.internal. 3600 IN A 10.0.0.53",
                           "d2.ns.host.corp.internal. 3600 IN AAAA 2001:db8::53"));
    ldns_pkt_free(answer);
    expect(&running, "d2.ns.host.corp.internal", LDNS_RR_TYPE_A, 0,
           "d2.ns.host.corp.internal. 3600 IN A 10.0.0.53");
    /* A server that reports no listen addresses is listed under its host name. */
    put_namer(&running, "corp.internal d2");
    expect(&running, "corp.internal", LDNS_RR_TYPE_NS, 0,
           "corp.internal. 3600 IN NS d2.host.corp.internal.");
    expect(&running, "d2.host.corp.internal", LDNS_RR_TYPE_A, 0,
           "d2.host.corp.internal. 3600 IN A 127.0.0.2");
    /* A server that other machines can reach is also reachable from this machine. */
    put_consumer(&running, 200, "d2", "dns", false);
    put_listening_namer(&running, "corp.internal d2", RECORDS("127.0.0.1", "10.0.0.53"));
    expect(&running, "d2.ns.host.corp.internal", LDNS_RR_TYPE_A, 0,
           "d2.ns.host.corp.internal. 3600 IN A 10.0.0.53");
    stop(&running);
}

static void expect_referral(struct running *running, const char *name, ldns_rr_type type)
{
    ldns_pkt *answer = query_dns(running, name, type);
    assert_int_equal(ldns_pkt_get_rcode(answer), LDNS_RCODE_NOERROR);
    assert_false(ldns_pkt_aa(answer));
    assert_int_equal(ldns_pkt_ancount(answer), 0);
    expect_records(ldns_pkt_authority(answer),
                   RECORDS("lab.corp.internal. 0 IN NS d2.host.lab.corp.internal."));
    expect_records(ldns_pkt_additional(answer),
                   RECORDS("d2.host.lab.corp.internal. 0 IN A 10.0.0.53"));
    ldns_pkt_free(answer);
}

static void expect_no_data(struct running *running, const char *name, ldns_rr_type type,
                           const char *zone)
{
    ldns_pkt *answer = query_dns(running, name, type);
    assert_int_equal(ldns_pkt_get_rcode(answer), LDNS_RCODE_NOERROR);
    assert_true(ldns_pkt_aa(answer));
    assert_int_equal(ldns_pkt_ancount(answer), 0);
    assert_int_equal(ldns_pkt_nscount(answer), 1);
    assert_int_equal(strncmp(dns_rr_text(ldns_pkt_authority(answer), 0), zone, strlen(zone)), 0);
    ldns_pkt_free(answer);
}

TEST(test_a_subzone_on_other_servers_is_delegated)
{
    struct running running = {0};
    set_catalog();
    start(&running, free_port(), "zones: [{name: corp.internal}, {name: own.corp.internal}]\n");
    complete(&running);
    commit(&running);
    commit(&running);
    put_consumer(&running, 2, "d2", "dns", false);
    put_zone(&running, "lab.corp.internal", 5, NULL);
    put_zone(&running, "host.corp.internal", 5, NULL); /* must not shadow the host names */
    put_zone(&running, "a.lab.corp.internal", 5, NULL);
    put_zone(&running, "lab.internal", 5, NULL);
    expect(&running, "x.lab.corp.internal", LDNS_RR_TYPE_A, LDNS_RCODE_NXDOMAIN, NULL);
    put_namer(&running, "host.corp.internal d2");
    put_namer(&running, "a.lab.corp.internal d2");
    put_namer(&running, "lab.internal d2");
    put_listening_namer(&running, "lab.corp.internal d2", RECORDS("10.0.0.53"));
    expect_referral(&running, "lab.corp.internal", LDNS_RR_TYPE_A);
    expect_referral(&running, "lab.corp.internal", LDNS_RR_TYPE_NS);
    expect_referral(&running, "lab.corp.internal", LDNS_RR_TYPE_SOA);
    expect_referral(&running, "x.y.lab.corp.internal", LDNS_RR_TYPE_A);
    expect_referral(&running, "d2.host.lab.corp.internal", LDNS_RR_TYPE_A);
    expect_referral(&running, "a.lab.corp.internal", LDNS_RR_TYPE_DS);
    expect_no_data(&running, "lab.corp.internal", LDNS_RR_TYPE_DS, "corp.internal. ");
    expect_no_data(&running, "own.corp.internal", LDNS_RR_TYPE_DS, "corp.internal. ");
    expect_no_data(&running, "corp.internal", LDNS_RR_TYPE_DS, "corp.internal. ");
    expect(&running, "h1.host.corp.internal", LDNS_RR_TYPE_TXT, 0,
           "h1.host.corp.internal. 60 IN TXT \"ssd\"");
    expect(&running, "web.corp.internal", LDNS_RR_TYPE_A, 0, "web.corp.internal. 5 IN A 10.0.0.5");
    expect(&running, "lab.internal", LDNS_RR_TYPE_A, LDNS_RCODE_REFUSED, NULL);
    /* No node serves the zone any more. */
    put_consumer(&running, 2, "d2", "nginx", false);
    expect(&running, "x.lab.corp.internal", LDNS_RR_TYPE_A, LDNS_RCODE_NXDOMAIN, NULL);
    stop(&running);
}

TEST(test_a_bootstrap_node_does_not_wait)
{
    struct running running = {.ctx = {.id = {{1}}, .config = {.bootstrap = true}}};
    set_catalog();
    start(&running, free_port(),
          "zones: [{name: corp.internal, nameservers: {ns1: [10.0.0.1]}}]\n"
          "vhosts_allow: [a.corp.internal]\n");
    hm_module.tick(&running.ctx, 5000); /* queries stop waiting for the zones */
    expect(&running, "web.corp.internal", LDNS_RR_TYPE_A, LDNS_RCODE_SERVFAIL, NULL);
    struct hm_member member = {.id = {{1}}, .name = hm_name_of("all")};
    hm_members_put(&running.ctx.view.members, &member);
    running.ctx.view.state_position = 1;
    change(&running, HM_CHANGE_ALL, "");
    settle(&running);
    hm_module.tick(&running.ctx, hm_module_now(&running.ctx));
    assert_true(running.ctx.wake == HM_NEVER);
    commit(&running);
    expect(&running, "web.corp.internal", LDNS_RR_TYPE_A, 0, "web.corp.internal. 5 IN A 10.0.0.5");
    expect(&running, "ns1.corp.internal", LDNS_RR_TYPE_A, 0,
           "ns1.corp.internal. 3600 IN A 10.0.0.1");
    catalog.has_host = false;
    change(&running, HM_CHANGE_SERVICE, "web");
    change(&running, HM_CHANGE_HOST, "h1");
    expect(&running, "web.corp.internal", LDNS_RR_TYPE_A, LDNS_RCODE_NXDOMAIN, NULL);
    expect(&running, "h1.host.corp.internal", LDNS_RR_TYPE_A, LDNS_RCODE_NXDOMAIN, NULL);
    stop(&running);
}

TEST(test_a_cluster_without_state_is_trusted_in_time)
{
    struct running running = {0};
    catalog = (struct hm_catalog){0};
    start(&running, free_port(), "zones: [{name: corp.internal}]\n");
    hm_module.tick(&running.ctx, 5000); /* no state received yet */
    expect(&running, "x.corp.internal", LDNS_RR_TYPE_A, LDNS_RCODE_SERVFAIL, NULL);
    change(&running, HM_CHANGE_ALL, "");
    hm_module.tick(&running.ctx, hm_module_now(&running.ctx) + 999);
    expect(&running, "x.corp.internal", LDNS_RR_TYPE_A, LDNS_RCODE_SERVFAIL, NULL);
    hm_module.tick(&running.ctx, running.ctx.wake);
    commit(&running);
    expect(&running, "x.corp.internal", LDNS_RR_TYPE_A, LDNS_RCODE_NXDOMAIN, NULL);
    stop(&running);
}

TEST(test_a_refused_claim_is_reported)
{
    struct running running = {0};
    set_catalog();
    start(&running, free_port(),
          "zones: [{name: corp.internal, nameservers: {shop: [10.0.0.1]}}]\n");
    complete(&running);
    commit(&running);
    change(&running, HM_CHANGE_VHOST, "corp.internal");
    change(&running, HM_CHANGE_VHOST, "other.corp.internal");
    assert_false(was_logged(&running, "virtual host not served"));
    change(&running, HM_CHANGE_VHOST, "shop.corp.internal");
    assert_true(was_logged(&running, "virtual host not served vhost=shop.corp.internal "
                                     "service=web reason=\"a nameserver has the same name\""));
    stop(&running);
}

/* A fenced node serves neither its old records nor NXDOMAIN. */
TEST(test_a_fenced_node_answers_nothing)
{
    struct running running = {0};
    set_catalog();
    start(&running, free_port(), "zones: [{name: corp.internal}]\n");
    put_zone(&running, "corp.internal", 9, NULL);
    complete(&running);
    expect(&running, "web.corp.internal", LDNS_RR_TYPE_A, 0, "web.corp.internal. 9 IN A 10.0.0.5");
    change(&running, HM_CHANGE_INVALIDATED, "");
    assert_true(was_logged(&running, "stopped serving zones reason=\"this node is fenced"));
    expect(&running, "web.corp.internal", LDNS_RR_TYPE_A, LDNS_RCODE_SERVFAIL, NULL);
    expect_fact(&running, "dns.complete=no: fenced\n");
    change(&running, HM_CHANGE_SERVICE, "web");
    hm_module.tick(&running.ctx, hm_module_now(&running.ctx) + 5000);
    expect(&running, "web.corp.internal", LDNS_RR_TYPE_A, LDNS_RCODE_SERVFAIL, NULL);
    expect(&running, "nobody.corp.internal", LDNS_RR_TYPE_A, LDNS_RCODE_SERVFAIL, NULL);
    complete(&running); /* recovered: a member again, with the full state */
    expect(&running, "web.corp.internal", LDNS_RR_TYPE_A, 0, "web.corp.internal. 9 IN A 10.0.0.5");
    stop(&running);
}

/* Zones are added and removed, and the node is fenced and stopped, while changes are queued for
 * the writer thread. Responses must reflect the latest state, and no freed map may be written
 * (checked by AddressSanitizer). */
TEST(test_maps_change_while_changes_wait)
{
    struct running running = {0};
    set_catalog();
    start(&running, free_port(), "zones: [{name: corp.internal}]\n");
    put_zone(&running, "corp.internal", 9, NULL);
    complete(&running);
    for (uint32_t i = 1; i <= 50; i++) {
        catalog.healthy = i % 2;
        change(&running, HM_CHANGE_SERVICE, "web");
        put_zone(&running, "corp.internal", 9 + i, NULL);
        change(&running, HM_CHANGE_HOST, "h1");
        if (i % 10 == 0) {
            change(&running, HM_CHANGE_INVALIDATED, "");
            complete(&running);
        }
    }
    expect(&running, "web.corp.internal", LDNS_RR_TYPE_A, 0, "web.corp.internal. 59 IN A 10.0.0.5");
    put_zone(&running, "corp.internal", 8, NULL);
    change(&running, HM_CHANGE_SERVICE, "web");
    stop(&running);
}

TEST(test_committed_settings_are_served)
{
    struct running running = {0};
    set_catalog();
    start(&running, free_port(), "zones: [{name: corp.internal, nameservers: {a: [10.0.0.1]}}]\n");
    put_zone(&running, "corp.internal", 9, NULL);
    put_record(&running, "dns.zone_options", "corp.internal host_names", hm_bytes_of_text("yes"));
    put_listening_namer(&running, "corp.internal d1", RECORDS("127.0.0.1"));
    complete(&running);
    expect(&running, "web.corp.internal", LDNS_RR_TYPE_A, 0, "web.corp.internal. 9 IN A 10.0.0.5");
    expect_fact(&running, "dns.zone.corp.internal=served as committed at log index 1,");
    expect_fact(&running, "(ttl.service 5s in the file, 9s committed; ttl.host ");
    expect_fact(&running, "; nameservers; vhosts_allow): update the configuration");
    expect_fact(&running, "`hivemind dns commit corp.internal`\n");
    assert_true(was_logged(&running, "differs zone=corp.internal state=\"served as committed"));
    hm_buf_clear(&running.ctx.logs);
    /* The warning is logged again only when a different configuration is committed. */
    change(&running, HM_CHANGE_ALL, "");
    assert_false(was_logged(&running, "zone configuration differs"));
    put_zone(&running, "corp.internal", 8, NULL);
    assert_true(was_logged(&running, "zone configuration differs"));
    expect(&running, "web.corp.internal", LDNS_RR_TYPE_A, 0, "web.corp.internal. 8 IN A 10.0.0.5");
    /* Only a reload that changes the zone in the file causes a write. */
    assert_int_equal(running.ctx.writes, 0);
    hm_buf_clear(&running.ctx.logs);
    struct hm_dns *dns = running.ctx.state;
    dns->settings.threads = 4; /* as many as the machine had processors */
    reload(&running, "zones: [{name: corp.internal, ttl: {service: 3s}}]\n");
    assert_int_equal(dns->settings.threads, 4);
    assert_int_equal(running.ctx.writes, 1);
    assert_false(was_logged(&running, "zone configuration differs"));
    expect(&running, "web.corp.internal", LDNS_RR_TYPE_A, 0, "web.corp.internal. 8 IN A 10.0.0.5");
    commit(&running);
    expect(&running, "web.corp.internal", LDNS_RR_TYPE_A, 0, "web.corp.internal. 3 IN A 10.0.0.5");
    expect_fact(&running, "dns.zone.corp.internal=matches the configuration (log index 5)\n");
    /* `hivemind dns commit` succeeds without a write if the zone is already committed. */
    struct hm_buf body = {0};
    hm_dns_zone_operation_write(
        &(struct hm_dns_zone_operation){.zone = hm_bytes_of_text("corp.internal")}, &body);
    send_role_request(&running, HM_DNS_REQUEST_COMMIT, &body);
    assert_true(hm_bytes_has_prefix(hm_buf_view(&running.ctx.answer),
                                    hm_bytes_of_text("status=0 index=5")));
    assert_int_equal(running.ctx.writes, 1);
    put_zone(&running, "old.internal", 5, NULL);
    put_record(&running, HM_DNS_SCOPE_OPTIONS, "old.internal signing", hm_bytes_of_text("x"));
    hm_dns_zone_operation_write(
        &(struct hm_dns_zone_operation){.zone = hm_bytes_of_text("old.internal")}, &body);
    send_role_request(&running, HM_DNS_REQUEST_FORGET, &body);
    hm_put_u8(&running.ctx.answer, 0);
    assert_non_null(strstr((char *)running.ctx.answer.data, "first remove the DS record"));
    stop(&running);
}

TEST(test_a_node_rechecks_a_zone_after_a_write_conflict)
{
    struct running running = {0};
    struct hm_reply conflict = {.status = HM_CONFLICT};
    set_catalog();
    start(&running, free_port(), "zones: [{name: corp.internal}, {name: lab.internal}]\n");
    put_listening_namer(&running, "corp.internal d1", RECORDS("127.0.0.1"));
    complete(&running);
    assert_int_equal(running.ctx.writes, 1); /* one at a time */
    hm_module.written(&running.ctx, 1, &conflict);
    assert_int_equal(running.ctx.writes, 2);
    commit(&running);
    expect(&running, "web.lab.internal", LDNS_RR_TYPE_A, 0, "web.lab.internal. 5 IN A 10.0.0.5");
    assert_int_equal(running.ctx.writes, 2); /* waits for the conflicting write */
    assert_int_equal(running.ctx.wake, 2000);
    hm_module.tick(&running.ctx, 1999);
    assert_int_equal(running.ctx.writes, 2);
    running.ctx.now = 2000;
    hm_module.tick(&running.ctx, 2000); /* that write never arrived */
    assert_int_equal(running.ctx.writes, 3);
    put_zone(&running, "corp.internal", 9, NULL);
    hm_module.written(&running.ctx, 3, &conflict);
    assert_int_equal(running.ctx.writes, 3);
    assert_true(running.ctx.wake == HM_NEVER);
    expect(&running, "web.corp.internal", LDNS_RR_TYPE_A, 0, "web.corp.internal. 9 IN A 10.0.0.5");
    stop(&running);
}

/* Counters stay with their zone, even if a reload changes the order of the zones. */
TEST(test_answers_are_counted_by_zone)
{
    struct running running = {0};
    set_catalog();
    start(&running, free_port(), "zones: [{name: corp.internal}]\n");
    put_zone(&running, "corp.internal", 9, NULL);
    complete(&running);
    expect(&running, "web.corp.internal", LDNS_RR_TYPE_A, 0, "web.corp.internal. 9 IN A 10.0.0.5");
    expect(&running, "x.corp.internal", LDNS_RR_TYPE_LOC, LDNS_RCODE_NXDOMAIN, NULL);
    expect(&running, "example.org", LDNS_RR_TYPE_AAAA, LDNS_RCODE_REFUSED, NULL);
    expect_fact(&running, "hivemind_dns_queries_total (none) AAAA REFUSED=1\n");
    expect_fact(&running, "hivemind_dns_queries_total corp.internal A NOERROR=1\n");
    expect_fact(&running, "hivemind_dns_queries_total corp.internal other NXDOMAIN=1\n");
    put_zone(&running, "a.internal", 9, NULL);
    reload(&running, "zones: [{name: a.internal}, {name: corp.internal}]\n");
    ldns_pkt_free(query_dns(&running, "a.internal", LDNS_RR_TYPE_SOA));
    expect(&running, "web.corp.internal", LDNS_RR_TYPE_A, 0, "web.corp.internal. 9 IN A 10.0.0.5");
    expect_fact(&running, "hivemind_dns_queries_total corp.internal A NOERROR=2\n");
    expect_fact(&running, "hivemind_dns_queries_total a.internal SOA NOERROR=1\n");
    stop(&running);
}

TEST(test_a_reload_adds_and_removes_zones)
{
    struct running running = {0};
    set_catalog();
    start(&running, free_port(),
          "zones: [{name: corp.internal}]\nvhosts_allow: [a.internal, b.internal]\n");
    reload(&running, "zones: [{name: corp.internal}]\nvhosts_allow: [a.internal, b.internal]\n");
    complete(&running);
    commit(&running);
    struct hm_name allowed = hm_name_of(HM_SCOPE_VHOSTS_ALLOW);
    const struct hm_records *records = &running.ctx.view.records;
    assert_non_null(
        hm_records_find(records, &allowed, hm_bytes_of_text("corp.internal a.internal")));
    reload(&running, "zones: [{name: lab.internal}, {name: corp.internal}]\n"
                     "vhosts_allow: [b.internal, c.internal]\n");
    expect(&running, "web.corp.internal", LDNS_RR_TYPE_A, 0, "web.corp.internal. 5 IN A 10.0.0.5");
    expect(&running, "web.lab.internal", LDNS_RR_TYPE_A, LDNS_RCODE_SERVFAIL, NULL);
    commit(&running);
    expect(&running, "web.lab.internal", LDNS_RR_TYPE_A, 0, "web.lab.internal. 5 IN A 10.0.0.5");
    commit(&running);
    assert_null(hm_records_find(records, &allowed, hm_bytes_of_text("corp.internal a.internal")));
    const struct hm_record *record =
        hm_records_find(records, &allowed, hm_bytes_of_text("corp.internal c.internal"));
    assert_true(record && hm_bytes_equal(record->value, hm_bytes_of_text("c.internal")));
    reload(&running, "zones: [{name: lab.internal}]\nvhosts_allow: [b.internal, c.internal]\n");
    expect(&running, "web.corp.internal", LDNS_RR_TYPE_A, LDNS_RCODE_REFUSED, NULL);
    expect(&running, "web.lab.internal", LDNS_RR_TYPE_A, 0, "web.lab.internal. 5 IN A 10.0.0.5");
    /* The node also records that it no longer serves a zone. */
    assert_int_equal(running.ctx.writes, 4);
    assert_non_null(find(&running, HM_DNS_SCOPE_NAMED, "corp.internal d1"));
    commit(&running);
    assert_null(find(&running, HM_DNS_SCOPE_NAMED, "corp.internal d1"));
    assert_non_null(find(&running, HM_DNS_SCOPE_NAMED, "lab.internal d1"));
    assert_int_equal(running.ctx.writes, 4);
    /* A reload that changes no zone rebuilds nothing, since rebuilding many zones is slow. */
    (void)count_orders(&running);
    reload(&running, "zones: [{name: lab.internal}]\nvhosts_allow: [b.internal, c.internal]\n");
    assert_int_equal(count_orders(&running), 0);
    stop(&running);
}

TEST(test_malformed_committed_settings_are_tolerated)
{
    struct running running = {0};
    struct hm_zone_prefix ten = {.addr = {4, {10}, 0}, .bits = 8};
    struct hm_zone_prefix none = {.addr = {4, {10}, 0}, .bits = 33};
    set_catalog();
    start(&running, free_port(), "zones: [{name: a.internal}, {name: b.internal}]\n");
    put_record(&running, HM_DNS_SCOPE_ZONES, "a.internal", hm_bytes_of_text("not settings"));
    put_zone(&running, "b.internal", 5, &none);
    put_listening_namer(&running, "a.internal d1", RECORDS("127.0.0.1"));
    put_listening_namer(&running, "b.internal d1", RECORDS("127.0.0.1"));
    complete(&running);
    expect(&running, "web.a.internal", LDNS_RR_TYPE_A, LDNS_RCODE_SERVFAIL, NULL);
    expect(&running, "web.b.internal", LDNS_RR_TYPE_A, LDNS_RCODE_SERVFAIL, NULL);
    expect_fact(&running, "dns.zone.a.internal=cannot read the settings committed at log index 1");
    assert_int_equal(running.ctx.writes, 0);
    /* If two zones claim one reverse zone, the first zone gets it. */
    put_zone(&running, "a.internal", 5, &ten);
    put_zone(&running, "b.internal", 5, &ten);
    expect(&running, "5.0.0.10.in-addr.arpa", LDNS_RR_TYPE_PTR, 0,
           "5.0.0.10.in-addr.arpa. 0 IN PTR h1.host.a.internal.");
    expect(&running, "web.b.internal", LDNS_RR_TYPE_A, 0, "web.b.internal. 5 IN A 10.0.0.5");
    expect_fact(&running, "; its reverse zones are not served");
    /* A reload replaces unreadable settings. */
    put_record(&running, HM_DNS_SCOPE_ZONES, "a.internal", hm_bytes_of_text("not settings"));
    expect(&running, "web.a.internal", LDNS_RR_TYPE_A, 0, "web.a.internal. 5 IN A 10.0.0.5");
    expect_fact(&running, ": served with the previous settings; reload");
    reload(&running, "zones: [{name: a.internal}, {name: b.internal}]\n");
    commit(&running);
    expect(&running, "web.a.internal", LDNS_RR_TYPE_A, 0, "web.a.internal. 5 IN A 10.0.0.5");
    stop(&running);
}

/* The sum may exceed 32 bits, in which case the serial wraps around (RFC 1982). */
TEST(test_serials_wrap_around)
{
    struct running running = {0};
    struct hm_scope hosts = {.name = hm_name_of(HM_SCOPE_HOSTS), .version = UINT32_MAX - 3};
    struct hm_scope other = {.name = hm_name_of("other"), .version = 1000};
    set_catalog();
    start(&running, free_port(), "zones: [{name: corp.internal, nameservers: {a: [10.0.0.1]}}]\n");
    hm_records_load_scope(&running.ctx.view.records, &hosts);
    hm_records_load_scope(&running.ctx.view.records, &other); /* no zone depends on this scope */
    complete(&running);
    commit(&running);
    expect(&running, "corp.internal", LDNS_RR_TYPE_SOA, 0,
           "corp.internal. 3600 IN SOA a.corp.internal. hostmaster.corp.internal. "
           "4294967295 60 10 604800 5");
    put_record(&running, HM_SCOPE_HOSTS, "h", hm_bytes_of_text(""));
    put_record(&running, "other", "h", hm_bytes_of_text(""));
    expect(&running, "corp.internal", LDNS_RR_TYPE_SOA, 0,
           "corp.internal. 3600 IN SOA a.corp.internal. hostmaster.corp.internal. "
           "0 60 10 604800 5");
    stop(&running);
}

/* The other roles of the node do not wait for the port. */
TEST(test_a_port_in_use_does_not_block_other_roles)
{
    struct running running = {0};
    struct running second = {0};
    uint16_t port = free_port();
    start(&running, port, "zones: [{name: corp.internal}]\n");
    start(&second, port, "zones: [{name: a.internal}]\n");
    assert_true(was_logged(&second, "dns cannot listen"));
    stop(&running);
    for (int i = 0; i < 10; i++) { /* the other program may just be restarting */
        second.ctx.now += 1000;
        hm_module.tick(&second.ctx, second.ctx.now);
        assert_false(was_logged(&second, "dns listening"));
    }
    second.ctx.now += 30000;
    hm_module.tick(&second.ctx, second.ctx.now);
    assert_true(was_logged(&second, "dns listening"));
    stop(&second);
}

/* --- Clocks ----------------------------------------------------------------------------------- */

/* `others` has one letter per peer: "c" for a control node and "n" for any other node. Upper
 * case means that the peer's clock differs, and "?" is a control node that has not replied. */
static bool is_right(bool is_control, const char *others)
{
    struct hm_path paths[4];
    uint64_t off_ms;
    uint32_t count = 0;
    for (const char *at = others; *at; at++) {
        bool differs = *at == 'C' || *at == 'N';
        paths[count++] = (struct hm_path){.control = *at != 'n' && *at != 'N',
                                          .wall_ms = *at == '?' ? 0
                                                     : differs  ? 9000000
                                                                : 1000000,
                                          .own_ms = 1000001};
    }
    struct hm_paths reported = {.paths = paths, .paths_count = count};
    bool right = hm_clock_evaluate(&reported, is_control, &off_ms) == HM_CLOCK_AGREES;
    assert_int_equal(off_ms, strpbrk(others, "CN") ? 7999999 : 0);
    return right;
}

TEST(test_the_majority_of_clocks_decides)
{
    assert_true(is_right(true, "")); /* a cluster of one */
    assert_true(is_right(true, "cC"));
    assert_true(is_right(false, "cnN"));
    assert_false(is_right(true, "CC"));
    assert_true(is_right(false, "Cn")); /* the control node is wrong */
    assert_false(is_right(false, "CCCn"));
    /* No peer has replied yet, as right after a start. */
    assert_false(is_right(false, ""));
    assert_false(is_right(false, "???"));
    assert_false(is_right(true, "??"));
    /* When two nodes disagree, only one of them may trust its clock. */
    assert_false(is_right(true, "C"));
    assert_true(is_right(true, "N"));
    assert_false(is_right(false, "C"));
    assert_false(is_right(true, "NN"));
}
