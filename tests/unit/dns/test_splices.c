/* Tests that a splice gives the same DNS records and the same route as a rebuild, and that ordinary
 * changes are spliced. HM_SEED selects other random changes. */
#include "core/base/random.h"
#include "core/service/changed_hosts.h"
#include "core/service/site_settings.h"
#include "core/service/tags/tags.h"
#include "core/service/traffic_split.h"
#include "core/sites/site_messages.h"
#include "core/state/sites/declared_sites.h"
#include "dns_processor/answers/service_splice.h"
#include "dns_processor/records/static_records.h"
#include "dns_processor/settings/zone_settings.h"
#include "tests/authorized_joins.h"
#include "tests/node_inside.h"
#include "tests/splice_oracle.h"
#include "tests/unit/dns/large_cluster_routes.h"
#include "tests/unit/test.h"

#include <stdio.h>
#include <stdlib.h>

#define PLAIN_ZONE "[{name: " LARGE_CLUSTER_ZONE "}]"
#define ALL_ZONES                                       \
    "[{name: " LARGE_CLUSTER_ZONE ", compat: consul}, " \
    "{name: public.example, show: {tags: [public]}}]"
#define PICK(random, array) (array)[hm_random_below(random, HM_COUNT(array))]

static constexpr uint32_t HOSTS = 24;
static constexpr uint32_t INSTANCES = 2; /* the most that one host has */
static constexpr unsigned ROUNDS = 600;

/* The tags up to the first without a DNS label are also part of names. */
static const char *const tags[] = {"v1",
                                   "v2",
                                   "V2",
                                   "public",
                                   HM_UDP_TAG,
                                   HM_TCP_TAG,
                                   HM_STICKY_TAG,
                                   HM_BACKEND_HTTPS_TAG,
                                   HM_BACKUP_TAG,
                                   HM_STICKY_TAG "=session",
                                   HM_INTERNAL_TAG,
                                   HM_ADDRESS_TAG "10.7.0.1",
                                   HM_ADDRESS_TAG "10.7.0.2",
                                   HM_ADDRESS_TAG "fd00::7",
                                   HM_ADDRESS_TAG "168.63.129.16"};
static constexpr size_t LABEL_TAGS = 8;
static const char *const vhosts[] = {"shop." LARGE_CLUSTER_ZONE, "a.one." LARGE_CLUSTER_ZONE,
                                     "a.two." LARGE_CLUSTER_ZONE};

struct host {
    struct hm_host_config config;
    struct hm_service services[INSTANCES];
    struct hm_label tags[INSTANCES][3];
    struct hm_domain vhosts[INSTANCES];
    struct hm_address addresses[2];
    struct hm_label location;
    uint32_t generation; /* increases when another machine takes the name */
};

struct world {
    struct large_cluster cluster;
    struct large_cluster_routes *routes;
    struct hm_random random;
    struct host hosts[HOSTS];
};

static struct hm_id id_of_host(const struct world *world, uint32_t number)
{
    return large_cluster_id(number + HOSTS * world->hosts[number].generation);
}

static void reset_host(struct host *host, uint32_t number)
{
    host->config = (struct hm_host_config){.addresses = host->addresses,
                                           .tags = &host->location,
                                           .services = host->services,
                                           .services_count = 1};
    host->location.name = hm_name_of("location=59.3,18.1");
    for (uint32_t i = 0; i < INSTANCES; i++) {
        host->tags[i][0].name = hm_name_of(number % 2 ? "v1" : "v2");
        host->tags[i][1].name = hm_name_of("public");
        host->tags[i][2].name = hm_name_of("v1");
        host->services[i] = (struct hm_service){.name = hm_name_of("web"),
                                                .port = (uint16_t)(80 + 10 * i),
                                                .weight = 100,
                                                .tags = host->tags[i],
                                                .tags_count = number % 3 ? 2 : 1,
                                                .vhosts = &host->vhosts[i],
                                                .checked = true,
                                                .health = HM_HEALTH_PASSING};
    }
}

/* Names have different lengths and letter cases, so their order differs from that of SRV targets.
 */
static void publish_host(struct world *world, uint32_t number)
{
    const struct host *host = &world->hosts[number];
    const uint32_t machine = number + HOSTS * host->generation;
    char name[32];
    snprintf(name, sizeof name, "%s%u", number % 5 ? "h" : "Host", number);
    struct hm_label role = {hm_name_of(HM_ROLE_HOST)};
    struct hm_member member = {
        .id = id_of_host(world, number),
        .name = hm_name_of(name),
        .addr = {4, {10, 1, (uint8_t)(machine * 37), (uint8_t)(1 + host->generation)}, 9610},
        .roles = &role,
        .roles_count = 1,
        .boot = 1,
        .feature = HM_FEATURE_LEVEL};
    (void)lend_authorization(world->cluster.node->control.state, &member);
    large_cluster_propose(&world->cluster, &member.id, &HM_MSG(request_join, .member = member));
    large_cluster_commit_config(&world->cluster, machine, &host->config);
}

static void change_addresses(struct hm_random *random, struct host *host)
{
    host->addresses[0].addr =
        (struct hm_addr){4, {10, 8, 0, (uint8_t)hm_random_between(random, 1, 4)}};
    host->addresses[1].addr =
        (struct hm_addr){6, {0xfd, [15] = (uint8_t)hm_random_between(random, 1, 4)}};
    host->config.addresses_count = (uint32_t)hm_random_below(random, 3);
}

static void change_host(struct hm_random *random, struct host *host, uint32_t number)
{
    static const uint16_t weights[] = {100, 200, 50, 30000};
    const uint64_t at = hm_random_below(random, INSTANCES);
    struct hm_service *service = &host->services[at];
    switch (hm_random_below(random, 16)) {
    case 0:
        host->config.services_count = (uint32_t)hm_random_below(random, INSTANCES + 1);
        break;
    case 1:
        service->health = (uint8_t)hm_random_below(random, 4);
        break;
    case 2:
        service->draining = true;
        break;
    case 3: /* the instance refuses connections */
        service->checked = false;
        service->health = HM_HEALTH_FAILING;
        break;
    case 4:
        service->weight = PICK(random, weights);
        break;
    case 5:
        service->port = (uint16_t)(80 + 10 * at + hm_random_below(random, 2));
        break;
    case 6:
    case 7:
        host->tags[at][2].name = hm_name_of(PICK(random, tags));
        service->tags_count = 3;
        break;
    case 8:
    case 11:
        host->vhosts[at].name = hm_bytes_of_text(
            hm_random_chance(random, 100) ? "web." LARGE_CLUSTER_ZONE : PICK(random, vhosts));
        service->vhosts_count = 1;
        break;
    case 9:
        change_addresses(random, host);
        break;
    case 10:
        host->config.tags_count = 1;
        service->name = hm_name_of(hm_random_chance(random, 300) ? "Web" : "web");
        break;
    default:
        reset_host(host, number);
    }
}

/* Changes the view directly, as an event would. An empty value removes the record. */
static void put_record(struct world *world, const char *scope_text, const char *key_text,
                       struct hm_bytes value)
{
    struct hm_node *node = world->cluster.node;
    struct hm_records *records = (struct hm_records *)&hm_node_view(node)->records;
    const struct hm_name scope = hm_name_of(scope_text);
    const struct hm_bytes key = hm_bytes_of_text(key_text);
    const bool has_changed = value.size
                                 ? hm_records_put(records, &scope, key, value, node->view->index)
                                 : hm_records_delete(records, &scope, key, node->view->index);
    if (has_changed) {
        hm_catalog_record(node->catalog, &scope, key, world->cluster.now);
    }
}

static void change_split(struct world *world)
{
    struct hm_split split = {};
    HM_LOCAL(hm_buf, value);
    if (hm_random_chance(&world->random, 600)) {
        assert_true(hm_split_add(&split, hm_bytes_of_text("v1=70"), nullptr));
        assert_true(hm_split_add(&split, hm_bytes_of_text("udp=30"), nullptr));
        hm_split_write(&split, &value);
    }
    put_record(world, HM_SCOPE_SPLITS, "web", hm_buf_view(&value));
}

/* The allowlists of wildcards enter the rules of the route in the order of the instances. */
static void declare_site(struct world *world)
{
    static const char *const names[] = {"shop." LARGE_CLUSTER_ZONE, "*.one." LARGE_CLUSTER_ZONE,
                                        "*.two." LARGE_CLUSTER_ZONE};
    static const char *const lists[] = {HM_ALLOW_ANY, "10.0.0.0/8", "10.1.0.0/16", "10.2.0.0/16"};
    HM_LOCAL(hm_arena, arena);
    const struct hm_node *node = world->cluster.node;
    const struct hm_bytes name = hm_bytes_of_text(PICK(&world->random, names));
    const struct hm_record *record = hm_records_of(&node->view->records, HM_SCOPE_SITES, name);
    struct hm_site_change change = {
        .site = {.name = name,
                 .service = hm_name_of("web"),
                 .allow = hm_bytes_of_text(PICK(&world->random, lists))},
        .index = record ? record->index : 0};
    const struct hm_message request =
        hm_request_sites_to_message(&(struct hm_request_sites){&change, 1, true}, &arena);
    large_cluster_propose(&world->cluster, &node->id, &request);
}

static void change_static_record(struct world *world)
{
    static const uint8_t address[] = {10, 9, 9, 9};
    static const char *const keys[] = {LARGE_CLUSTER_ZONE " web", LARGE_CLUSTER_ZONE " _web._tcp"};
    struct hm_dns_static_records records = {};
    HM_LOCAL(hm_arena, arena);
    HM_LOCAL(hm_buf, value);
    if (hm_random_chance(&world->random, 300)) {
        assert_true(hm_dns_static_add(&records, &arena, HM_DNS_A, 60,
                                      (struct hm_bytes){address, sizeof address}));
        hm_dns_static_write(&records, &value);
    }
    put_record(world, HM_DNS_SCOPE_RECORDS, PICK(&world->random, keys), hm_buf_view(&value));
}

/* `marks_per_mille` is the chance that a host whose mark is redrawn is marked afterwards. */
static void make_random_change(struct world *world, uint32_t marks_per_mille)
{
    struct hm_random *random = &world->random;
    struct hm_catalog *catalog = world->cluster.node->catalog;
    const uint32_t number = (uint32_t)hm_random_below(random, HOSTS);
    struct host *host = &world->hosts[number];
    const struct hm_id id = id_of_host(world, number);
    const uint64_t choice = hm_random_below(random, 100);
    if (choice < 10) {
        hm_catalog_suspect(catalog, &id, hm_random_chance(random, 500) ? HM_NEVER : 0);
    } else if (choice < 35) {
        hm_catalog_mark(catalog, &id, hm_random_chance(random, marks_per_mille) ? HM_NEVER : 0);
    } else if (choice < 37) {
        large_cluster_fail(&world->cluster, &(uint32_t){number + HOSTS * host->generation}, 1);
    } else if (choice < 39) {
        change_split(world);
    } else if (choice < 41) {
        change_static_record(world);
    } else if (choice < 42) {
        declare_site(world);
    } else {
        change_host(random, host, number);
        publish_host(world, number);
    }
}

/* The removal brake retains most hosts beside new machines with the same names. */
static void replace_most_hosts(struct world *world)
{
    uint32_t machines[HOSTS - 4];
    for (uint32_t i = 0; i < HM_COUNT(machines); i++) {
        machines[i] = i + HOSTS * world->hosts[i].generation++;
    }
    large_cluster_fail(&world->cluster, machines, HM_COUNT(machines));
}

static void check_name(struct world *world, const char *label, const char *rest)
{
    char name[HM_DNS_NAME_TEXT_BYTES];
    snprintf(name, sizeof name, "%s%s", label, rest);
    if (!splice_oracle_accepts_name(world->cluster.dns->synthesis.build, name)) {
        fail_msg("%s differs from a rebuild at %llu ms", name,
                 (unsigned long long)world->cluster.now);
    }
}

/* Applies the pending changes, and compares the route and the names of the first zone. */
static void check_service(struct world *world)
{
    const struct hm_name web = hm_name_of("web");
    large_cluster_settle(&world->cluster);
    large_cluster_routes_publish(world->routes, &world->cluster);
    if (!splice_oracle_accepts_route(&world->routes->builder, &world->routes->table,
                                     world->cluster.node, &web)) {
        fail_msg("the route differs from a rebuild at %llu ms",
                 (unsigned long long)world->cluster.now);
    }
    check_name(world, "web.", LARGE_CLUSTER_ZONE);
    check_name(world, "_web._tcp.", LARGE_CLUSTER_ZONE);
}

static void check_other_names(struct world *world)
{
    static const char *const names[] = {"_web._udp.", "web.service.", "at-10-7-0-1.host.",
                                        "at-10-7-0-2.host.", "at-fd00--7.host."};
    HM_EACH(names, HM_COUNT(names), name) {
        check_name(world, *name, LARGE_CLUSTER_ZONE);
        check_name(world, *name, "public.example");
    }
    check_name(world, "web.", "public.example");
    check_name(world, "_web._tcp.", "public.example");
    HM_EACH(tags, LABEL_TAGS, tag) {
        char label[HM_NAME_MAX];
        snprintf(label, sizeof label, "_web._%s", *tag);
        check_name(world, label, ".service." LARGE_CLUSTER_ZONE);
        check_name(world, *tag, ".web.service." LARGE_CLUSTER_ZONE);
    }
}

static struct world *start_world(const char *zones, size_t instances_min)
{
    struct world *world = hm_alloc(1, sizeof *world);
    splice_oracle = (struct splice_oracle){.instances_min = instances_min};
    large_cluster_start(&world->cluster, zones);
    world->routes = large_cluster_routes_new();
    return world;
}

static void stop_world(struct world *world)
{
    large_cluster_routes_free(world->routes);
    large_cluster_stop(&world->cluster);
    hm_free(world);
}

static void run_random_changes(const char *zones, bool has_all_zones)
{
    const char *seed = getenv("HM_SEED");
    struct world *world = start_world(zones, HOSTS / 2);
    hm_random_init(&world->random, seed ? strtoull(seed, nullptr, 0) : 1);
    for (uint32_t number = 0; number < HOSTS; number++) {
        reset_host(&world->hosts[number], number);
        publish_host(world, number);
    }
    for (unsigned round = 0; round < ROUNDS; round++) {
        /* In some periods, the marked hosts become the majority. */
        const bool is_outage = round % 200 >= 170;
        unsigned count = hm_random_chance(&world->random, 100) ? 6 : 1;
        for (count += is_outage ? 5 : 0; count > 0; count--) {
            make_random_change(world, is_outage ? 950 : 100);
        }
        if (round == ROUNDS - 150) {
            replace_most_hosts(world);
        } else if (round == ROUNDS - 50) {
            large_cluster_release(&world->cluster);
        }
        check_service(world);
        if (has_all_zones) {
            check_other_names(world);
        }
    }
    print_message("%llu names and %llu routes were spliced\n",
                  (unsigned long long)splice_oracle.dns_splices,
                  (unsigned long long)splice_oracle.route_splices);
    const struct hm_range sites =
        hm_records_range(&world->cluster.node->view->records, HM_SCOPE_SITES);
    assert_true(sites.first < sites.end);
    assert_true(splice_oracle.dns_splices > ROUNDS / 3);
    assert_true(splice_oracle.route_splices > ROUNDS / 8);
    stop_world(world);
}

TEST(test_random_changes_in_a_plain_zone_equal_a_rebuild)
{
    run_random_changes(PLAIN_ZONE, false);
}

TEST(test_random_changes_with_tag_names_and_a_filter_equal_a_rebuild)
{
    run_random_changes(ALL_ZONES, true);
}

static struct world *start_large_service(uint32_t hosts, bool has_addresses)
{
    struct world *world = start_world(PLAIN_ZONE, 0);
    world->cluster.shape = (struct large_cluster_shape){
        .services = 2, .web = 1, .common_tags = 1, .has_addresses = has_addresses};
    large_cluster_grow(&world->cluster, 0, hosts);
    check_service(world);
    splice_oracle = (struct splice_oracle){};
    return world;
}

TEST(test_a_failure_a_mark_a_join_and_a_removal_are_spliced)
{
    for (int has_addresses = 0; has_addresses <= 1; has_addresses++) {
        struct world *world = start_large_service(300, has_addresses);
        const struct hm_id id = large_cluster_id(8);
        large_cluster_publish(&world->cluster, 7, 0);
        check_service(world);
        hm_catalog_mark(world->cluster.node->catalog, &id, HM_NEVER);
        check_service(world);
        large_cluster_grow(&world->cluster, 300, 301);
        check_service(world);
        large_cluster_fail(&world->cluster, &(uint32_t){9}, 1);
        check_service(world);
        large_cluster_publish(&world->cluster, 10, 1); /* another service */
        check_service(world);
        assert_int_equal(splice_oracle.dns_splices, 2 * 4);
        assert_int_equal(splice_oracle.route_splices, 4);
        stop_world(world);
    }
}

/* Host 9 alone adds a rule to the route. */
static struct world *start_tagged_service()
{
    struct world *world = start_world(ALL_ZONES, HOSTS / 2);
    for (uint32_t number = 0; number < HOSTS; number++) {
        struct host *host = &world->hosts[number];
        reset_host(host, number);
        if (number == 9) {
            host->tags[0][1].name = hm_name_of(HM_STICKY_TAG);
            host->services[0].tags_count = 2;
        }
        publish_host(world, number);
    }
    check_service(world);
    splice_oracle.route_splices = 0;
    return world;
}

TEST(test_a_rule_of_one_host_does_not_prevent_splices)
{
    struct world *world = start_tagged_service();
    world->hosts[7].services[0].draining = true;
    publish_host(world, 7);
    check_service(world);
    assert_int_equal(splice_oracle.route_splices, 1);
    stop_world(world);
}

TEST(test_a_rebuild_reverts_a_splice_in_the_names_of_tags)
{
    struct world *world = start_tagged_service();
    const struct hm_name web = hm_name_of("web");
    const struct hm_id id = id_of_host(world, 7);
    for (int step = 0; step < 4; step++) {
        if (step % 2) { /* an unknown host forces a rebuild */
            hm_dns_splices_note_change(world->cluster.dns->synthesis.build, &web,
                                       (struct hm_bytes){});
        }
        hm_catalog_suspect(world->cluster.node->catalog, &id, step % 2 ? 0 : HM_NEVER);
        check_service(world);
        check_other_names(world);
    }
    stop_world(world);
}

/* The SRV records of this service need more than 64 KiB. */
TEST(test_large_records_are_correct_in_reused_memory)
{
    struct world *world = start_world(PLAIN_ZONE, 0);
    world->cluster.shape = (struct large_cluster_shape){.services = 30, .web = 30};
    large_cluster_grow(&world->cluster, 0, 40);
    check_service(world);
    for (uint32_t host = 1; host <= 6; host++) {
        large_cluster_publish(&world->cluster, host, host);
        check_service(world);
        urcu_qsbr_barrier();
    }
    stop_world(world);
}

TEST(test_a_service_is_rebuilt_after_many_splices)
{
    struct world *world = start_world(PLAIN_ZONE, 4);
    const struct hm_id id = large_cluster_id(3);
    world->cluster.shape = (struct large_cluster_shape){.services = 1, .web = 1};
    large_cluster_grow(&world->cluster, 0, 4);
    check_service(world);
    for (uint32_t i = 0; i <= HM_SPLICES_MAX + 1; i++) {
        hm_catalog_suspect(world->cluster.node->catalog, &id, i % 2 ? 0 : HM_NEVER);
        large_cluster_settle(&world->cluster);
        large_cluster_routes_publish(world->routes, &world->cluster);
    }
    assert_int_equal(splice_oracle.dns_splices, 2 * (HM_SPLICES_MAX + 1));
    assert_int_equal(splice_oracle.route_splices, HM_SPLICES_MAX + 1);
    stop_world(world);
}

TEST(test_the_pause_after_a_rebuild_delays_only_large_services)
{
    struct world *world = start_world(PLAIN_ZONE, 0);
    struct large_cluster *cluster = &world->cluster;
    struct hm_route_builder *builder = &world->routes->builder;
    const struct hm_name web = hm_name_of("web");
    const struct hm_name small = hm_name_of("s0-60");
    cluster->shape = (struct large_cluster_shape){.services = 61, .web = 60};
    large_cluster_grow(cluster, 0, 40);
    large_cluster_routes_publish(world->routes, cluster);
    const hm_ms now = cluster->now;
    large_cluster_publish(cluster, 7, 0);
    large_cluster_settle(cluster);
    assert_true(hm_route_builder_due_at(builder) >= now + 4);
    large_cluster_publish(cluster, 8, 60);
    large_cluster_settle(cluster);
    assert_int_equal(hm_route_builder_due_at(builder), now);
    (void)hm_route_builder_publish(builder, &world->routes->writer, hm_node_catalog(cluster->node),
                                   hm_node_view(cluster->node), nullptr, now);
    assert_true(hm_route_builder_has_published(builder, &small));
    assert_false(hm_route_builder_has_published(builder, &web));
    check_service(world);
    stop_world(world);
}
