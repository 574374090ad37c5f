/* Tests DNS responses derived from the cluster state: names, health, glue and reverse zones.
 * Also tests readers that run concurrently with the writer. */
#include "core/base/memory.h"
#include "dns_processor/answers/service_records.h"
#include "dns_processor/answers/zone_builder.h"
#include "tests/unit/dns/dns_fixture.h"
#include "tests/unit/test.h"

#include <arpa/inet.h>
#include <pthread.h>
#include <stdio.h>
#include <string.h>

/* A minimal description of a cluster. A NULL name ends each list. */
struct fact_host {
    const char *name;
    const char *addresses[3];
    const char *tag;
    size_t member_at; /* 1-based index of the member address in `addresses`; 0: not listed */
};
struct fact_instance {
    const char *service;
    const char *host;
    const char *addr;
    uint32_t weight;
    bool unserved, unhealthy, suspect, is_backup;
    struct hm_name tag; /* empty: none */
};
struct fact_vhost {
    const char *name;
    const char *addr;
    const char *service;
};

struct world {
    struct dns_fixture fixture;
    struct hm_dns_writer *writer;
    struct hm_dns_build *build;
    struct fact_host hosts[8];
    struct fact_instance instances[32];
    struct fact_vhost vhosts[4];
    size_t requested; /* number of instance lookups */
};

static struct hm_addr addr_of(const char *text)
{
    struct hm_addr addr;
    assert_true(hm_addr_parse(text, 80, &addr));
    return addr;
}

static bool see_service(void *context, const struct hm_name *name, struct hm_dns_targets *out)
{
    struct world *world = context;
    bool found = false;
    world->requested++;
    for (const struct fact_instance *at = world->instances; at->service; at++) {
        if (hm_name_is(name, at->service)) {
            hm_dns_targets_add_instance(out, &(struct hm_dns_instance){
                                                 .host = hm_name_of(at->host),
                                                 .addr = addr_of(at->addr),
                                                 .weight = at->weight,
                                                 .served = !at->unserved,
                                                 .healthy = !at->unhealthy,
                                                 .suspect = at->suspect,
                                                 .is_backup = at->is_backup,
                                                 .tags = &at->tag,
                                                 .tag_count = at->tag.size > 0,
                                             });
            found = true;
        }
    }
    return found;
}

static bool see_host(void *context, const struct hm_name *name, struct hm_dns_targets *out)
{
    struct world *world = context;
    for (const struct fact_host *at = world->hosts; at->name; at++) {
        if (hm_name_is(name, at->name)) {
            for (size_t i = 0; at->addresses[i]; i++) {
                struct hm_addr addr = addr_of(at->addresses[i]);
                hm_dns_targets_add_address(out, &addr, false);
                out->addresses[out->address_count - 1].is_member_address = at->member_at == i + 1;
            }
            if (at->tag) {
                hm_dns_targets_add_tag(out, hm_bytes_of_text(at->tag));
            }
            return true;
        }
    }
    return false;
}

static bool see_vhost(void *context, const char *name, struct hm_name *service,
                      struct hm_dns_targets *out)
{
    struct world *world = context;
    for (const struct fact_vhost *at = world->vhosts; at->name; at++) {
        if (strcmp(name, at->name) == 0 && (!service->size || hm_name_is(service, at->service))) {
            struct hm_addr addr = addr_of(at->addr);
            hm_dns_targets_add_address(out, &addr, false);
            *service = hm_name_of(at->service);
            return true;
        }
    }
    return false;
}

static bool shows_host(void *context, const struct hm_name *name,
                       const struct hm_dns_tag_filter *tag_filter)
{
    struct world *world = context;
    bool shows = false;
    for (const struct fact_host *at = world->hosts; at->name; at++) {
        struct hm_name tag = hm_name_of(at->tag ? at->tag : "");
        shows =
            shows || (hm_name_is(name, at->name) && hm_dns_tag_filter_accepts(tag_filter, &tag, 1));
    }
    for (const struct fact_instance *at = world->instances; at->service; at++) {
        shows = shows ||
                (hm_name_is(name, at->host) && hm_dns_tag_filter_accepts(tag_filter, &at->tag, 1));
    }
    return shows;
}

static struct hm_dns_zone_config zone_defaults(const char *name)
{
    return (struct hm_dns_zone_config){
        .name = name,
        .settings.ttl_service = 5,
        .settings.ttl_host = 60,
        .settings.ttl_zone = 3600,
        .settings.ttl_negative = 5,
        .settings.max_answers = 8,
        .soa = {.refresh = 60, .retry = 10, .expire = 604800},
    };
}

static void start(struct world *world, const struct hm_dns_zone_config *zones, size_t count)
{
    urcu_qsbr_register_thread();
    world->writer = hm_dns_writer_new();
    world->fixture.map = hm_dns_map_new();
    world->fixture.answerer =
        (struct hm_dns_answerer){.map = world->fixture.map, .udp_payload = HM_DNS_UDP_DEFAULT};
    struct hm_dns_view view = {world, see_service, see_host, see_vhost, NULL, shows_host};
    world->build = hm_dns_build_new(world->fixture.map, world->writer, &view, zones, count);
    hm_dns_build_serial(world->build, 1);
}

static void start_plain(struct world *world)
{
    struct hm_dns_zone_config zone = zone_defaults("corp.internal");
    start(world, &zone, 1);
}

static void stop(struct world *world)
{
    hm_dns_build_free(world->build);
    hm_dns_writer_free(world->writer);
    urcu_qsbr_thread_online();
    hm_dns_map_free(world->fixture.map);
    urcu_qsbr_unregister_thread();
}

static void change_service(struct world *world, const char *name)
{
    struct hm_name service = hm_name_of(name);
    (void)hm_dns_build_service(world->build, &service);
}

static void change_host(struct world *world, const char *name)
{
    struct hm_name host = hm_name_of(name);
    hm_dns_build_host(world->build, &host);
}

/* Checks the response to a query. `wanted` is "NXDOMAIN", "NODATA", "REFUSED", or the
 * comma-separated rdata of all answer records, followed by "|" and the text of each additional
 * record. */
static void expect(struct world *world, const char *name, ldns_rr_type type, const char *wanted)
{
    urcu_qsbr_thread_online();
    world->fixture.answerer.rotation = 0;
    ldns_pkt *packet = dns_run_query(&world->fixture, &(struct dns_query_spec){name, type});
    urcu_qsbr_thread_offline();
    struct hm_buf got = {0};
    if (ldns_pkt_get_rcode(packet) != LDNS_RCODE_NOERROR) {
        char *rcode = ldns_pkt_rcode2str(ldns_pkt_get_rcode(packet));
        hm_buf_append_text(&got, rcode);
        LDNS_FREE(rcode);
    } else if (ldns_pkt_ancount(packet) == 0) {
        hm_buf_append_text(&got, "NODATA");
    }
    for (size_t i = 0; i < ldns_pkt_ancount(packet); i++) {
        const char *text = dns_rr_text(ldns_pkt_answer(packet), i);
        for (int skip = 0; skip < 4; skip++) { /* owner, TTL, class, type */
            text = strchr(text, ' ') + 1;
        }
        hm_buf_printf(&got, "%s%s", i ? "," : "", text);
    }
    for (size_t i = 0; i < ldns_pkt_arcount(packet); i++) {
        hm_buf_printf(&got, "|%s", dns_rr_text(ldns_pkt_additional(packet), i));
    }
    hm_put_u8(&got, 0);
    assert_string_equal((const char *)got.data, wanted);
    hm_buf_fini(&got);
    ldns_pkt_free(packet);
}

TEST(test_services_resolve_to_their_instances)
{
    static struct world world = {
        .instances = {{"web", "h1", "10.0.0.1:8080", 5},
                      {"web", "h1", "10.0.0.1:8081", 0},
                      {"web", "h2", "10.0.0.2:8080", 70000},
                      {"web", "h2", "[2001:db8::2]:8080", 70000}},
    };
    start_plain(&world);
    change_service(&world, "web");
    expect(&world, "web.corp.internal", LDNS_RR_TYPE_A, "10.0.0.1,10.0.0.2");
    expect(&world, "web.corp.internal", LDNS_RR_TYPE_AAAA, "2001:db8::2");
    expect(&world, "_web._tcp.corp.internal", LDNS_RR_TYPE_SRV,
           "10 5 8080 h1.host.corp.internal.,10 1 8081 h1.host.corp.internal.,"
           "10 65535 8080 h2.host.corp.internal."
           "|h1.host.corp.internal. 60 IN A 10.0.0.1" /* once for each instance */
           "|h1.host.corp.internal. 60 IN A 10.0.0.1"
           "|h2.host.corp.internal. 60 IN A 10.0.0.2"
           "|h2.host.corp.internal. 60 IN AAAA 2001:db8::2");
    expect(&world, "_tcp.corp.internal", LDNS_RR_TYPE_SRV, "NODATA");
    expect(&world, "_web._tcp.corp.internal", LDNS_RR_TYPE_A, "NODATA");
    world.instances[0].service = NULL;
    change_service(&world, "web");
    expect(&world, "web.corp.internal", LDNS_RR_TYPE_A, "NXDOMAIN");
    expect(&world, "_web._tcp.corp.internal", LDNS_RR_TYPE_SRV, "NXDOMAIN");
    expect(&world, "_tcp.corp.internal", LDNS_RR_TYPE_SRV, "NXDOMAIN");
    assert_int_equal(hm_dns_map_name_count(world.fixture.map), 1);
    stop(&world);
}

/* HAProxy converts the weight W to W / 256 + 1. */
TEST(test_srv_weights_are_scaled_for_haproxy)
{
    static struct world world = {
        .instances = {{"web", "h1", "10.0.0.1", 100}, {"web", "h2", "10.0.0.2", 100}},
    };
    static const struct {
        uint32_t weight;
        const char *first, *second;
    } cases[] = {
        {100, "100", "100"}, {200, "255", "511"}, {25600, "255", "65535"}, {25700, "100", "25700"}};
    start_plain(&world);
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        char wanted[256];
        world.instances[1].weight = cases[i].weight;
        change_service(&world, "web");
        snprintf(wanted, sizeof wanted,
                 "10 %s 80 h1.host.corp.internal.,10 %s 80 h2.host.corp.internal."
                 "|h1.host.corp.internal. 60 IN A 10.0.0.1|h2.host.corp.internal. 60 IN A 10.0.0.2",
                 cases[i].first, cases[i].second);
        expect(&world, "_web._tcp.corp.internal", LDNS_RR_TYPE_SRV, wanted);
    }
    stop(&world);
}

TEST(test_answers_prefer_healthy_instances)
{
    static struct world world = {
        .instances = {{"web", "h1", "10.0.0.1", .suspect = true},
                      {"web", "h2", "10.0.0.2", .unhealthy = true},
                      {"web", "h3", "10.0.0.3", .unserved = true},
                      {"web", "h4", "10.0.0.4"}},
    };
    struct hm_dns_zone_config zones[] = {zone_defaults("corp.internal"),
                                         zone_defaults("strict.internal")};
    zones[1].settings.none_healthy_nodata = true;
    start(&world, zones, 2);
    struct hm_name web = hm_name_of("web");
    assert_int_equal(hm_dns_build_service(world.build, &web), HM_DNS_SERVICE_HEALTHY);
    expect(&world, "web.corp.internal", LDNS_RR_TYPE_A, "10.0.0.4,10.0.0.1");
    expect(&world, "_web._tcp.corp.internal", LDNS_RR_TYPE_SRV,
           "10 1 80 h4.host.corp.internal.,20 1 80 h1.host.corp.internal."
           "|h4.host.corp.internal. 60 IN A 10.0.0.4|h1.host.corp.internal. 60 IN A 10.0.0.1");
    world.instances[0].unhealthy = true;
    world.instances[3].unhealthy = true;
    assert_int_equal(hm_dns_build_service(world.build, &web), HM_DNS_SERVICE_NONE_HEALTHY);
    expect(&world, "web.corp.internal", LDNS_RR_TYPE_A, "10.0.0.2,10.0.0.4,10.0.0.1");
    expect(&world, "web.strict.internal", LDNS_RR_TYPE_A, "NODATA");
    expect(&world, "_web._tcp.strict.internal", LDNS_RR_TYPE_SRV, "NODATA");
    for (size_t i = 0; i < 4; i++) {
        world.instances[i].unserved = true; /* all drained: none is served as a last resort */
    }
    assert_int_equal(hm_dns_build_service(world.build, &web), HM_DNS_SERVICE_HEALTHY);
    expect(&world, "web.corp.internal", LDNS_RR_TYPE_A, "NODATA");
    world.instances[0].service = NULL;
    assert_int_equal(hm_dns_build_service(world.build, &web), HM_DNS_SERVICE_GONE);
    stop(&world);
}

TEST(backups_are_returned_while_no_other_instance_is_healthy)
{
    static struct world world = {
        .instances = {{"web", "h1", "10.0.0.1"}, {"web", "h2", "10.0.0.2", .is_backup = true}},
    };
    struct hm_dns_zone_config zones[] = {zone_defaults("corp.internal")};
    struct hm_name web = hm_name_of("web");
    start(&world, zones, 1);
    const struct {
        bool *fault;
        const char *answer;
    } steps[] = {{NULL, "10.0.0.1"},
                 {&world.instances[0].suspect, "10.0.0.2,10.0.0.1"},
                 {&world.instances[0].unhealthy, "10.0.0.2"},
                 {&world.instances[1].unhealthy, "10.0.0.2,10.0.0.1"}};
    HM_EACH(steps, HM_COUNT(steps), step) {
        if (step->fault) {
            *step->fault = true;
        }
        (void)hm_dns_build_service(world.build, &web);
        expect(&world, "web.corp.internal", LDNS_RR_TYPE_A, step->answer);
    }
    stop(&world);
}

TEST(test_answers_are_limited_and_rotated)
{
    static struct world world;
    static char texts[20][16];
    for (size_t i = 0; i < 20; i++) {
        snprintf(texts[i], sizeof texts[i], "10.0.0.%zu", i + 1);
        world.instances[i] = (struct fact_instance){"web", "h", texts[i], 0, .suspect = i < 10};
    }
    start_plain(&world);
    change_service(&world, "web");
    /* Every remaining address comes first equally often, whether a client queries only this name
     * or interleaves other queries, as getaddrinfo does. */
    for (unsigned questions = 1; questions <= 4; questions++) {
        unsigned seen[21] = {0};
        for (unsigned round = 0; round < 1000 * questions; round++) {
            ldns_pkt *packet = dns_run_query(
                &world.fixture, &(struct dns_query_spec){"web.corp.internal", LDNS_RR_TYPE_A});
            assert_int_equal(ldns_pkt_ancount(packet), 8);
            const ldns_rr *first = ldns_rr_list_rr(ldns_pkt_answer(packet), 0);
            seen[ldns_rdf_data(ldns_rr_rdf(first, 0))[3]] += round % questions == 0;
            ldns_pkt_free(packet);
        }
        for (unsigned i = 1; i <= 20; i++) { /* suspects are omitted if eight others exist */
            assert_in_range(seen[i], i <= 10 ? 0 : 90, i <= 10 ? 0 : 110);
        }
    }
    stop(&world);
}

TEST(test_host_names_resolve_to_their_addresses)
{
    static struct world world = {
        .hosts = {{"h1", {"10.0.0.1", "2001:db8::1"}, "rack=1"}, {"h2", {"10.0.0.2"}}},
    };
    start_plain(&world);
    change_host(&world, "h1");
    change_host(&world, "h2");
    expect(&world, "h1.host.corp.internal", LDNS_RR_TYPE_A, "10.0.0.1");
    expect(&world, "H1.HOST.corp.internal", LDNS_RR_TYPE_AAAA, "2001:db8::1");
    expect(&world, "h1.host.corp.internal", LDNS_RR_TYPE_TXT, "\"rack=1\"");
    expect(&world, "h2.host.corp.internal", LDNS_RR_TYPE_TXT, "NODATA");
    expect(&world, "host.corp.internal", LDNS_RR_TYPE_A, "NODATA");
    world.hosts[0] = world.hosts[1];
    world.hosts[1].name = NULL;
    change_host(&world, "h1");
    expect(&world, "h1.host.corp.internal", LDNS_RR_TYPE_A, "NXDOMAIN");
    expect(&world, "host.corp.internal", LDNS_RR_TYPE_A, "NODATA"); /* h2 still exists */
    expect(&world, "h2.host.corp.internal", LDNS_RR_TYPE_A, "10.0.0.2");
    stop(&world);
}

TEST(test_virtual_hosts_follow_name_precedence)
{
    static struct world world = {
        .instances = {{"shop", "h1", "10.0.0.1"}, {"ns1", "h1", "10.0.0.1"}},
        .vhosts = {{"corp.internal", "10.0.0.8", "shop"},
                   {"shop.corp.internal", "10.0.0.8", "shop"},
                   {"a.b.corp.internal", "10.0.0.8", "shop"}},
    };
    start_plain(&world);
    struct hm_addr glue = addr_of("10.0.0.11");
    struct hm_dns_nameserver nameservers[] = {{"ns1", &glue, 1}, {"ns.example.org.", NULL, 0}};
    struct hm_buf error = {0};
    assert_int_equal(hm_dns_build_nameservers(world.build, 0, nameservers, 2, &error), HM_OK);
    change_service(&world, "shop");
    change_service(&world, "ns1");
    for (size_t i = 0; i < 3; i++) {
        hm_dns_build_vhost(world.build, world.vhosts[i].name);
    }
    hm_dns_build_vhost(world.build, "www.example.org");          /* outside the zone: ignored */
    hm_dns_build_vhost(world.build, "_shop._tcp.corp.internal"); /* not a valid virtual host */
    expect(&world, "_shop._tcp.corp.internal", LDNS_RR_TYPE_SRV,
           "10 1 80 h1.host.corp.internal.|h1.host.corp.internal. 60 IN A 10.0.0.1");
    expect(&world, "corp.internal", LDNS_RR_TYPE_A, "10.0.0.8");
    expect(&world, "corp.internal", LDNS_RR_TYPE_NS,
           "ns1.corp.internal.,ns.example.org.|ns1.corp.internal. 3600 IN A 10.0.0.11");
    expect(&world, "corp.internal", LDNS_RR_TYPE_SOA,
           "ns1.corp.internal. hostmaster.corp.internal. 1 60 10 604800 5");
    expect(&world, "shop.corp.internal", LDNS_RR_TYPE_A, "10.0.0.8");
    expect(&world, "a.b.corp.internal", LDNS_RR_TYPE_A, "10.0.0.8");
    expect(&world, "b.corp.internal", LDNS_RR_TYPE_A, "NODATA");
    expect(&world, "ns1.corp.internal", LDNS_RR_TYPE_A, "10.0.0.11");
    assert_int_equal(hm_dns_build_nameservers(world.build, 0, nameservers + 1, 1, &error), HM_OK);
    expect(&world, "ns1.corp.internal", LDNS_RR_TYPE_A, "10.0.0.1"); /* the service again */
    world.vhosts[1].name = NULL;
    hm_dns_build_vhost(world.build, "shop.corp.internal");
    expect(&world, "shop.corp.internal", LDNS_RR_TYPE_A, "10.0.0.1");
    hm_dns_build_serial(world.build, 9);
    expect(&world, "corp.internal", LDNS_RR_TYPE_SOA,
           "ns.example.org. hostmaster.corp.internal. 9 60 10 604800 5");
    nameservers[0].name = "a..b";
    assert_int_equal(hm_dns_build_nameservers(world.build, 0, nameservers, 1, &error),
                     HM_BAD_CONFIG);
    hm_buf_fini(&error);
    stop(&world);
}

/* A virtual host cannot take over the DNS name of a different service. */
TEST(test_a_virtual_host_cannot_take_the_name_of_another_service)
{
    static struct world world = {
        .hosts = {{"h1", {"10.0.0.1"}}},
        .instances = {{"web", "h1", "10.0.0.1"}},
        .vhosts = {{"web.corp.internal", "10.0.0.6", "odd"},
                   {"ns1.corp.internal", "10.0.0.6", "odd"},
                   {"h1.host.corp.internal", "10.0.0.6", "odd"}},
    };
    static const enum hm_dns_holder holders[] = {HM_DNS_HOLDER_SERVICE, HM_DNS_HOLDER_NAMESERVER,
                                                 HM_DNS_HOLDER_HOST};
    start_plain(&world);
    struct hm_addr glue = addr_of("10.0.0.11");
    struct hm_dns_nameserver nameserver = {"ns1", &glue, 1};
    struct hm_buf error = {0};
    assert_int_equal(hm_dns_build_nameservers(world.build, 0, &nameserver, 1, &error), HM_OK);
    for (size_t i = 0; i < 3; i++) {
        assert_int_equal(hm_dns_build_vhost(world.build, world.vhosts[i].name), holders[i]);
    }
    expect(&world, "web.corp.internal", LDNS_RR_TYPE_A, "10.0.0.1");
    world.instances[0].service = "api";
    change_service(&world, "web"); /* no service has this name any more */
    expect(&world, "web.corp.internal", LDNS_RR_TYPE_A, "10.0.0.6");
    world.instances[0].service = "web";
    change_service(&world, "web");
    expect(&world, "web.corp.internal", LDNS_RR_TYPE_A, "10.0.0.1");
    world.vhosts[0].service = "web";
    assert_int_equal(hm_dns_build_vhost(world.build, "web.corp.internal"), HM_DNS_HOLDER_VHOST);
    expect(&world, "web.corp.internal", LDNS_RR_TYPE_A, "10.0.0.6");
    stop(&world);
}

TEST(test_reverse_names_resolve_to_hosts)
{
    static struct world world = {
        .hosts = {{"h1", {"10.0.1.1", "2001:db8::1"}},
                  {"h2", {"10.0.1.1"}},
                  {"h3", {"10.9.0.1"}},
                  {"h4", {"192.0.2.33"}}},
    };
    struct hm_zone_prefix prefixes[] = {
        {addr_of("10.0.0.0"), 16}, {addr_of("2001:db8::"), 46}, {addr_of("192.0.2.32"), 30}};
    struct hm_dns_zone_config zone = zone_defaults("corp.internal");
    zone.settings.reverse = prefixes;
    zone.settings.reverse_count = 3;
    start(&world, &zone, 1);
    struct hm_dns_nameserver nameserver = {"ns1", NULL, 0};
    struct hm_buf error = {0};
    assert_int_equal(hm_dns_build_nameservers(world.build, 0, &nameserver, 1, &error), HM_OK);
    hm_buf_fini(&error);
    for (size_t i = 0; i < 4; i++) {
        change_host(&world, world.hosts[i].name);
    }
    expect(&world, "1.1.0.10.in-addr.arpa", LDNS_RR_TYPE_PTR,
           "h1.host.corp.internal.,h2.host.corp.internal.");
    expect(&world, "1.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.0.8.b.d.0.1.0.0.2.ip6.arpa",
           LDNS_RR_TYPE_PTR, "h1.host.corp.internal.");
    expect(&world, "33.2.0.192.in-addr.arpa", LDNS_RR_TYPE_PTR, "h4.host.corp.internal.");
    expect(&world, "33.2.0.192.in-addr.arpa", LDNS_RR_TYPE_NS, "ns1.corp.internal.");
    expect(&world, "34.2.0.192.in-addr.arpa", LDNS_RR_TYPE_PTR, "NODATA");
    expect(&world, "36.2.0.192.in-addr.arpa", LDNS_RR_TYPE_PTR, "REFUSED");
    expect(&world, "1.0.9.10.in-addr.arpa", LDNS_RR_TYPE_PTR, "REFUSED");
    expect(&world, "9.0.0.10.in-addr.arpa", LDNS_RR_TYPE_PTR, "NXDOMAIN");
    expect(&world, "0.10.in-addr.arpa", LDNS_RR_TYPE_NS, "ns1.corp.internal.");
    world.hosts[0].addresses[0] = "10.0.1.7";
    change_host(&world, "h1");
    expect(&world, "1.1.0.10.in-addr.arpa", LDNS_RR_TYPE_PTR, "h2.host.corp.internal.");
    expect(&world, "7.1.0.10.in-addr.arpa", LDNS_RR_TYPE_PTR, "h1.host.corp.internal.");
    /* A host that lists another member's address does not get that address's PTR record. */
    world.hosts[0].addresses[0] = "10.0.1.1";
    world.hosts[1].member_at = 1;
    change_host(&world, "h1");
    expect(&world, "1.1.0.10.in-addr.arpa", LDNS_RR_TYPE_PTR, "h2.host.corp.internal.");
    stop(&world);
}

TEST(test_nested_zones_answer_independently)
{
    static struct world world = {.instances = {{"web", "h1", "10.0.0.1"}}};
    const struct hm_dns_zone_config zones[] = {zone_defaults("dc1.eu.corp.internal"),
                                               zone_defaults("corp.internal")};
    start(&world, zones, 2);
    change_service(&world, "web");
    expect(&world, "web.dc1.eu.corp.internal", LDNS_RR_TYPE_A, "10.0.0.1");
    expect(&world, "web.corp.internal", LDNS_RR_TYPE_A, "10.0.0.1");
    expect(&world, "eu.corp.internal", LDNS_RR_TYPE_A, "NODATA");
    stop(&world);
}

/* In a row, `h` is a healthy instance, `f` a failing instance, and a digit an instance on that
 * unresponsive host. */
TEST(test_unresponsive_instances_are_a_last_resort)
{
    static const char *const rows[][2] = {{"h1", "h"},      {"1", "1"},    {"f1", "1"},
                                          {"h12", "h"},     {"h111", "h"}, {"hh123", "hh123"},
                                          {"hhh123", "hhh"}};
    for (size_t row = 0; row < 2 * HM_COUNT(rows); row++) {
        HM_LOCAL(hm_dns_targets, targets);
        char selected[8] = "";
        const char *instances = rows[row / 2][0];
        for (uint8_t i = 0; instances[i]; i++) {
            hm_dns_targets_add_instance(
                &targets, &(struct hm_dns_instance){.addr = {4, {10, 0, 0, i}, 80},
                                                    .served = true,
                                                    .healthy = instances[i] == 'h',
                                                    .unresponsive = instances[i] <= '9',
                                                    .announcer = (uint32_t)instances[i]});
        }
        assert_true(hm_dns_targets_select(&targets, row % 2));
        for (size_t i = 0; i < targets.instance_count; i++) {
            selected[i] = (char)targets.instances[i].announcer;
        }
        assert_string_equal(selected, rows[row / 2][1]);
    }
}

/* The instances are r: refusing, h: healthy, b: a backup, f: failing, s: suspect, d: drained. */
TEST(test_a_refusing_port_is_omitted_only_beside_a_healthy_instance)
{
    static const char *const rows[][2] = {{"rh", "h"}, {"r", "r"},   {"rr", "rr"}, {"rb", "r"},
                                          {"rf", "r"}, {"rs", "rs"}, {"rd", "r"}};
    HM_EACH(rows, HM_COUNT(rows), row) {
        HM_LOCAL(hm_dns_targets, targets);
        char selected[8] = "";
        const char *instances = (*row)[0];
        for (uint8_t i = 0; instances[i]; i++) {
            hm_dns_targets_add_instance(
                &targets, &(struct hm_dns_instance){.addr = {4, {10, 0, 0, i}, 80},
                                                    .served = instances[i] != 'd',
                                                    .healthy = instances[i] != 'f',
                                                    .suspect = instances[i] == 's',
                                                    .is_backup = instances[i] == 'b',
                                                    .refuses = instances[i] == 'r',
                                                    .announcer = (uint32_t)instances[i]});
        }
        assert_true(hm_dns_targets_select(&targets, true));
        for (size_t i = 0; i < targets.instance_count; i++) {
            selected[i] = (char)targets.instances[i].announcer;
        }
        assert_string_equal(selected, (*row)[1]);
    }
}

/* A service has more than 64 KiB of SRV records. The UDP response is truncated, and the TCP
 * response has as many records as fit. */
TEST(test_an_oversized_srv_answer_is_cut_to_fit_tcp)
{
    static struct dns_fixture fixture;
    dns_fixture_init(&fixture);
    struct hm_dns_targets targets = {0};
    for (unsigned i = 0; i < 3000; i++) {
        struct hm_dns_instance instance = {.served = true, .healthy = true};
        char name[16];
        snprintf(name, sizeof name, "h%04u", i);
        instance.host = hm_name_of(name);
        instance.addr = (struct hm_addr){4, {10, 1, (uint8_t)(i >> 8), (uint8_t)i}, 80};
        hm_dns_targets_add_instance(&targets, &instance);
    }
    assert_true(hm_dns_targets_select(&targets, false));
    struct hm_dns_set set;
    struct hm_dns_name hosts = dns_name("host.corp.internal");
    struct hm_zone_settings settings = {.ttl_service = 5, .ttl_host = 60};
    assert_true(hm_dns_targets_srv_set(&targets, &hosts, &settings, &set));
    struct hm_dns_name owner = dns_name("_big._tcp.corp.internal");
    assert_int_equal(hm_dns_map_put(fixture.map, fixture.zone, &owner, &set, 1), HM_OK);
    struct dns_query_spec query = {"_big._tcp.corp.internal", LDNS_RR_TYPE_SRV, .payload = 1232};
    ldns_pkt *packet;
    for (unsigned i = 0; i < 3; i++) { /* stable, for clients that use truncated responses */
        packet = dns_run_query(&fixture, &query);
        assert_true(ldns_pkt_tc(packet));
        assert_in_range(ldns_pkt_ancount(packet), 20, 40);
        assert_non_null(strstr(dns_rr_text(ldns_pkt_answer(packet), 0), "h0000.host"));
        ldns_pkt_free(packet);
    }
    query.tcp = true;
    packet = dns_run_query(&fixture, &query);
    assert_false(ldns_pkt_tc(packet));
    assert_in_range(ldns_pkt_ancount(packet), 1000, 2999);
    ldns_pkt_free(packet);
    hm_dns_set_fini(&set);
    /* 700 records fit, with additional records whose owners are beyond the range of compression
     * pointers. */
    targets.instance_count = 700;
    assert_true(hm_dns_targets_srv_set(&targets, &hosts, &settings, &set));
    assert_int_equal(hm_dns_map_put(fixture.map, fixture.zone, &owner, &set, 1), HM_OK);
    fixture.answerer.rotation = 0;
    packet = dns_run_query(&fixture, &query);
    assert_int_equal(ldns_pkt_ancount(packet), 700);
    assert_int_equal(ldns_pkt_arcount(packet), 700); /* ldns does not count the OPT record */
    assert_string_equal(dns_rr_text(ldns_pkt_additional(packet), 699),
                        "h0699.host.corp.internal. 60 IN A 10.1.2.187");
    ldns_pkt_free(packet);
    hm_dns_set_fini(&set);
    hm_dns_targets_fini(&targets);
    dns_fixture_fini(&fixture);
}

struct reader {
    struct hm_dns_answerer answerer;
    const bool *stop;
    uint64_t answers;
    uint64_t wrong;
};

/* Reader thread. Every response must be one of the writer's two complete sets: 10.0.0.1 to .4,
 * or .1 to .8. */
static void *read_on(void *argument)
{
    struct reader *reader = argument;
    size_t size;
    uint8_t *question =
        dns_build_query(&(struct dns_query_spec){"web.corp.internal", LDNS_RR_TYPE_A}, &size);
    uint8_t out[HM_DNS_UDP_DEFAULT];
    urcu_qsbr_register_thread();
    while (!__atomic_load_n(reader->stop, __ATOMIC_ACQUIRE) || reader->answers == 0) {
        size_t answer =
            hm_dns_answer(&reader->answerer, (struct hm_bytes){question, size}, false, out).size;
        unsigned count = hm_dns_get16(out + 6);
        unsigned sum = 0;
        for (unsigned i = 0; i < count; i++) {
            sum += out[size + (i + 1U) * 16U - 1];
        }
        bool is_consistent = answer == size + count * 16U &&
                             ((count == 4 && sum == 10) || (count == 8 && sum == 36));
        reader->wrong += !is_consistent;
        reader->answers++;
        urcu_qsbr_quiescent_state();
    }
    urcu_qsbr_unregister_thread();
    LDNS_FREE(question);
    return NULL;
}

TEST(test_readers_concurrent_with_a_writer)
{
    static struct dns_fixture fixture;
    dns_fixture_init(&fixture);
    dns_put_addresses(&fixture, "web.corp.internal", 4, 4, 0);
    bool stop = false;
    struct reader readers[2];
    pthread_t threads[2];
    for (size_t i = 0; i < 2; i++) {
        readers[i] = (struct reader){fixture.answerer, &stop, 0, 0};
        assert_int_equal(pthread_create(&threads[i], NULL, read_on, &readers[i]), 0);
    }
    for (unsigned i = 0; i < 20000; i++) {
        char other[40];
        snprintf(other, sizeof other, "n%u.sub%u.corp.internal", i % 500, i % 7);
        dns_put_addresses(&fixture, "web.corp.internal", i % 2 ? 4 : 8, 3, 0);
        if (i % 3) {
            dns_put_addresses(&fixture, other, 1, 1, 0);
        } else {
            struct hm_dns_name name = dns_name(other);
            hm_dns_map_remove(fixture.map, fixture.zone, &name);
        }
        urcu_qsbr_quiescent_state();
    }
    __atomic_store_n(&stop, true, __ATOMIC_RELEASE);
    urcu_qsbr_thread_offline();
    for (size_t i = 0; i < 2; i++) {
        assert_int_equal(pthread_join(threads[i], NULL), 0);
        assert_true(readers[i].answers > 0);
        assert_int_equal(readers[i].wrong, 0);
    }
    urcu_qsbr_thread_online();
    dns_fixture_fini(&fixture);
}

/* Tests Consul-compatible names in a zone that enables them. A tag's name exists as long as an
 * instance has the tag. */
TEST(test_consul_compatible_names_resolve)
{
    struct world world = {
        .hosts = {{"h1", {"10.0.0.1"}, NULL}, {"h2", {"10.0.0.2"}, NULL}},
        .instances = {{"web", "h1", "10.0.0.1:8080", 1, .tag = hm_name_of("v1")},
                      {"web", "h2", "10.0.0.2:8081", 1, .tag = hm_name_of("V2")}},
        .vhosts = {{"web.service.consul", "10.0.0.9", "other"}},
    };
    struct hm_dns_zone_config zones[] = {zone_defaults("consul"), zone_defaults("corp.internal")};
    zones[0].consul = true;
    start(&world, zones, 2);
    change_service(&world, "web");
    change_host(&world, "h1");
    hm_dns_build_vhost(world.build, "web.service.consul");
    expect(&world, "web.service.consul", LDNS_RR_TYPE_A, "10.0.0.1,10.0.0.2");
    expect(&world, "web.consul", LDNS_RR_TYPE_A, "10.0.0.1,10.0.0.2");
    expect(&world, "v1.web.service.consul", LDNS_RR_TYPE_A, "10.0.0.1");
    expect(&world, "v2.web.service.consul", LDNS_RR_TYPE_A, "10.0.0.2");
    expect(&world, "web.service.consul", LDNS_RR_TYPE_AAAA, "NODATA");
    expect(&world, "v1.web.service.consul", LDNS_RR_TYPE_SRV,
           "10 1 8080 h1.host.consul.|h1.host.consul. 60 IN A 10.0.0.1");
    expect(&world, "_web._v1.service.consul", LDNS_RR_TYPE_SRV,
           "10 1 8080 h1.host.consul.|h1.host.consul. 60 IN A 10.0.0.1");
    expect(&world, "_web._tcp.service.consul", LDNS_RR_TYPE_SRV,
           "10 1 8080 h1.host.consul.,10 1 8081 h2.host.consul."
           "|h1.host.consul. 60 IN A 10.0.0.1|h2.host.consul. 60 IN A 10.0.0.2");
    expect(&world, "h1.node.consul", LDNS_RR_TYPE_A, "10.0.0.1");
    expect(&world, "web.service.corp.internal", LDNS_RR_TYPE_A, "NXDOMAIN");
    expect(&world, "h1.node.corp.internal", LDNS_RR_TYPE_A, "NXDOMAIN");
    world.instances[1].tag = hm_name_of("at-10-0-0-7"); /* a tag is not a synthetic host */
    change_service(&world, "web");
    expect(&world, "at-10-0-0-7.web.service.consul", LDNS_RR_TYPE_A, "10.0.0.2");
    expect(&world, "at-10-0-0-7.host.consul", LDNS_RR_TYPE_A, "NXDOMAIN");
    world.instances[1].tag = hm_name_of("v3");
    world.instances[0].unhealthy = true;
    change_service(&world, "web");
    expect(&world, "web.service.consul", LDNS_RR_TYPE_A, "10.0.0.2");
    expect(&world, "v1.web.service.consul", LDNS_RR_TYPE_A, "NODATA");
    expect(&world, "v2.web.service.consul", LDNS_RR_TYPE_A, "NXDOMAIN");
    expect(&world, "v3.web.service.consul", LDNS_RR_TYPE_A, "10.0.0.2");
    world.instances[1].unhealthy = true;
    change_service(&world, "web");
    expect(&world, "web.service.consul", LDNS_RR_TYPE_A, "NODATA");
    expect(&world, "_web._tcp.service.consul", LDNS_RR_TYPE_SRV, "NODATA");
    expect(&world, "web.consul", LDNS_RR_TYPE_A, "10.0.0.1,10.0.0.2"); /* fails open */
    world.instances[0].service = NULL;
    world.hosts[0].name = NULL;
    change_service(&world, "web");
    change_host(&world, "h1");
    expect(&world, "web.service.consul", LDNS_RR_TYPE_A, "NXDOMAIN");
    expect(&world, "v3.web.service.consul", LDNS_RR_TYPE_A, "NXDOMAIN");
    expect(&world, "_web._tcp.service.consul", LDNS_RR_TYPE_SRV, "NXDOMAIN");
    expect(&world, "h1.node.consul", LDNS_RR_TYPE_A, "NXDOMAIN");
    stop(&world);
}

/* SRV records point to a name derived from the address, which exists only while an instance has
 * the address. A host that takes the same name does not receive the clients. */
TEST(test_instances_with_their_own_address_get_srv_targets)
{
    struct hm_dns_tag_filter tag_filter = {
        .limited = true, .count = 1, .tags = {hm_name_of("public")}};
    struct world world = {
        .hosts = {{"h1", {"10.0.0.1"}, NULL}, {"at-10-0-0-7", {"10.0.0.66"}, "public"}},
        .instances = {{"web", "h1", "10.0.0.1:80", 1},
                      {"bad", "at-10-0-0-7", "10.0.0.66:80", 1, .tag = hm_name_of("public")},
                      {"web", "at-10-0-0-7", "10.0.0.7:80", 1, .tag = hm_name_of("public")},
                      {"web", "at-10-0-0-8", "10.0.0.8:80", 1}},
    };
    struct hm_dns_zone_config zones[] = {zone_defaults("corp.internal"),
                                         zone_defaults("example.com")};
    zones[1].tag_filter = tag_filter;
    start(&world, zones, 2);
    change_service(&world, "web");
    change_service(&world, "bad");
    expect(&world, "_web._tcp.example.com", LDNS_RR_TYPE_SRV,
           "10 1 80 at-10-0-0-7.host.example.com.|at-10-0-0-7.host.example.com. 60 IN A 10.0.0.7");
    expect(&world, "at-10-0-0-7.host.example.com", LDNS_RR_TYPE_A, "10.0.0.7");
    expect(&world, "at-10-0-0-8.host.example.com", LDNS_RR_TYPE_A, "NXDOMAIN");
    expect(&world, "at-10-0-0-8.host.corp.internal", LDNS_RR_TYPE_A, "10.0.0.8");
    expect(&world, "h1.host.corp.internal", LDNS_RR_TYPE_A, "NXDOMAIN"); /* not built yet */
    world.instances[3].service = NULL;
    change_service(&world, "web");
    expect(&world, "at-10-0-0-7.host.corp.internal", LDNS_RR_TYPE_A, "10.0.0.7");
    expect(&world, "at-10-0-0-8.host.corp.internal", LDNS_RR_TYPE_A, "NXDOMAIN");
    /* Many such hosts must not take quadratic time. */
    char names[20][16];
    for (size_t i = 0; i < HM_COUNT(names); i++) {
        snprintf(names[i], sizeof names[i], "at-10-0-1-%zu", i);
        world.instances[3 + i] = (struct fact_instance){"web", names[i], "10.0.1.1:80", 1};
    }
    world.requested = 0;
    change_service(&world, "web");
    assert_in_range(world.requested, 1, 10);
    stop(&world);
}

/* An internal zone, and a second zone that shows only entries with the tag "public". */
TEST(test_a_tag_filter_limits_the_entries_of_a_zone)
{
    struct world world = {
        .hosts = {{"h1", {"10.0.0.1"}, "rack=1"},
                  {"h2", {"10.0.0.2"}, "Public"},
                  {"h3", {"10.0.0.3"}}},
        .instances = {{"web", "h1", "10.0.0.1:8080", 1, .tag = hm_name_of("public")},
                      {"web", "h3", "10.0.0.3:8080", 1},
                      {"db", "h3", "10.0.0.3:5432", 1}},
        .vhosts = {{"shop.example.com", "10.0.0.9", "web"},
                   {"admin.example.com", "10.0.0.9", "db"}},
    };
    struct hm_zone_prefix internal = {addr_of("10.0.0.0"), 24};
    struct hm_zone_prefix public = {addr_of("10.0.0.0"), 16};
    struct hm_dns_zone_config zones[] = {zone_defaults("corp.internal"),
                                         zone_defaults("example.com")};
    zones[0].settings.reverse = &internal;
    zones[0].settings.reverse_count = 1;
    zones[1].tag_filter = (struct hm_dns_tag_filter){true, 1, {hm_name_of("public")}};
    zones[1].consul = true;
    start(&world, zones, 2);
    change_service(&world, "web");
    change_service(&world, "db");
    for (size_t i = 0; i < 3; i++) {
        change_host(&world, world.hosts[i].name);
    }
    assert_int_equal(hm_dns_build_vhost(world.build, "shop.example.com"), HM_DNS_HOLDER_VHOST);
    assert_int_equal(hm_dns_build_vhost(world.build, "admin.example.com"), HM_DNS_HOLDER_NONE);
    expect(&world, "web.corp.internal", LDNS_RR_TYPE_A, "10.0.0.1,10.0.0.3");
    expect(&world, "web.example.com", LDNS_RR_TYPE_A, "10.0.0.1");
    expect(&world, "_web._tcp.example.com", LDNS_RR_TYPE_SRV,
           "10 1 8080 h1.host.example.com.|h1.host.example.com. 60 IN A 10.0.0.1");
    expect(&world, "db.corp.internal", LDNS_RR_TYPE_A, "10.0.0.3");
    expect(&world, "db.example.com", LDNS_RR_TYPE_A, "NXDOMAIN");
    expect(&world, "_db._tcp.example.com", LDNS_RR_TYPE_SRV, "NXDOMAIN");
    expect(&world, "web.service.example.com", LDNS_RR_TYPE_A, "10.0.0.1");
    expect(&world, "db.service.example.com", LDNS_RR_TYPE_A, "NXDOMAIN");
    expect(&world, "shop.example.com", LDNS_RR_TYPE_A, "10.0.0.9");
    expect(&world, "admin.example.com", LDNS_RR_TYPE_A, "NXDOMAIN");
    /* A host is visible if it has the tag, or if one of its instances does, because SRV records
     * point to the host. */
    expect(&world, "h1.host.example.com", LDNS_RR_TYPE_A, "10.0.0.1");
    expect(&world, "h2.host.example.com", LDNS_RR_TYPE_A, "10.0.0.2");
    expect(&world, "h3.host.example.com", LDNS_RR_TYPE_A, "NXDOMAIN");
    expect(&world, "h3.node.example.com", LDNS_RR_TYPE_A, "NXDOMAIN");
    expect(&world, "h1.host.corp.internal", LDNS_RR_TYPE_TXT, "\"rack=1\"");
    expect(&world, "h1.host.example.com", LDNS_RR_TYPE_TXT, "NODATA");
    expect(&world, "3.0.0.10.in-addr.arpa", LDNS_RR_TYPE_PTR, "h3.host.corp.internal.");
    /* The tag moves. */
    world.instances[0].tag = (struct hm_name){0};
    world.instances[2].tag = hm_name_of("public");
    change_service(&world, "web");
    change_service(&world, "db");
    change_host(&world, "h1");
    change_host(&world, "h3");
    expect(&world, "web.example.com", LDNS_RR_TYPE_A, "NXDOMAIN");
    expect(&world, "db.example.com", LDNS_RR_TYPE_A, "10.0.0.3");
    expect(&world, "h1.host.example.com", LDNS_RR_TYPE_A, "NXDOMAIN");
    expect(&world, "h3.host.example.com", LDNS_RR_TYPE_A, "10.0.0.3");
    stop(&world);
    /* A reverse zone follows the settings of the zone that owns it. */
    zones[0].settings.reverse_count = 0;
    zones[1].settings.reverse = &public;
    zones[1].settings.reverse_count = 1;
    start(&world, zones, 2);
    for (size_t i = 0; i < 3; i++) {
        change_host(&world, world.hosts[i].name);
    }
    expect(&world, "1.0.0.10.in-addr.arpa", LDNS_RR_TYPE_PTR, "NXDOMAIN");
    expect(&world, "2.0.0.10.in-addr.arpa", LDNS_RR_TYPE_PTR, "h2.host.example.com.");
    expect(&world, "3.0.0.10.in-addr.arpa", LDNS_RR_TYPE_PTR, "h3.host.example.com.");
    world.hosts[0].tag = "public";
    world.instances[2].tag = (struct hm_name){0};
    change_host(&world, "h1");
    change_host(&world, "h3");
    expect(&world, "1.0.0.10.in-addr.arpa", LDNS_RR_TYPE_PTR, "h1.host.example.com.");
    expect(&world, "3.0.0.10.in-addr.arpa", LDNS_RR_TYPE_PTR, "NXDOMAIN");
    stop(&world);
}
