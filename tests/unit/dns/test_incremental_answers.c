/* Applies random changes of hosts to a leader with the dns role, and compares everything that the
 * node maintains incrementally with the result of a full computation. Set HM_SEED for other runs.
 */
#include "core/base/memory.h"
#include "core/base/random.h"
#include "core/node/catalog/service_counts.h"
#include "core/node/modules.h"
#include "core/node/runtime/module_internal.h"
#include "core/service/site_settings.h"
#include "core/service/tags/tags.h"
#include "tests/unit/dns/large_cluster.h"
#include "tests/unit/test.h"

#include <hivemind/sites.h>

#include <stdio.h>
#include <stdlib.h>

#define HOSTS        12u
#define WITHDRAWN_MS 10000u
#define ROUNDS       150u
#define ZONES                                                                            \
    "[{name: " LARGE_CLUSTER_ZONE ", compat: consul, update: [{tsig: k, names: [x]}]}, " \
    "{name: public.example, compat: consul, show: {tags: [public]}}]"

static const char *const zones[] = {LARGE_CLUSTER_ZONE, "public.example"};
static const char *const services[] = {"web", "db", "api", HM_SITES_SERVICE};
static const char *const tags[] = {"public",
                                   "v1",
                                   "V1",
                                   "v2",
                                   HM_UDP_TAG,
                                   HM_TCP_TAG,
                                   HM_ADDRESS_TAG "10.7.0.1",
                                   HM_ADDRESS_TAG "10.7.0.2"};
static const char *const vhosts[] = {"shop." LARGE_CLUSTER_ZONE, "db." LARGE_CLUSTER_ZONE,
                                     "shop.public.example"};

#define PICK(random, array) (array)[hm_random_below(random, HM_COUNT(array))]

struct host {
    struct hm_host_config config;
    struct hm_service services[4];
    struct hm_label tags[4][3];
    struct hm_domain vhosts[4];
    struct hm_address address;
};

/* Changes one property of a host. Most changes are small, like those of real hosts. */
static void change_host(struct hm_random *random, struct host *host)
{
    uint64_t at = hm_random_below(random, HM_COUNT(host->services));
    struct hm_service *service = &host->services[at];
    switch (hm_random_below(random, 11)) {
    case 0:
        host->config.services_count = (uint32_t)hm_random_below(random, 5);
        break;
    case 1:
        service->name = hm_name_of(PICK(random, services));
        break;
    case 2:
        service->health = (uint8_t)hm_random_below(random, 4);
        break;
    case 3:
        service->draining = hm_random_chance(random, 300);
        break;
    case 4:
        service->weight = (uint16_t)hm_random_between(random, 1, 300);
        break;
    case 5:
        service->port = (uint16_t)(80 + 10 * at + hm_random_below(random, 2));
        break;
    case 6:
        PICK(random, host->tags[at]).name = hm_name_of(PICK(random, tags));
        service->tags_count = (uint32_t)hm_random_between(random, 1, 3);
        break;
    case 7:
        host->vhosts[at].name = hm_bytes_of_text(PICK(random, vhosts));
        service->vhosts_count = hm_random_chance(random, 600);
        break;
    case 8:
    case 9:
        /* The last tag affects the names of the other tags. */
        host->tags[at][2].name =
            hm_name_of(hm_random_chance(random, 500) ? HM_BACKUP_TAG : "public");
        service->tags_count = service->tags_count == 3 ? 2 : 3;
        break;
    default:
        host->address.addr =
            (struct hm_addr){4, {10, 8, 0, (uint8_t)hm_random_between(random, 1, 3)}};
        host->config.addresses_count = hm_random_chance(random, 500);
    }
}

static void init_host(struct hm_random *random, struct host *host)
{
    host->config = (struct hm_host_config){
        .addresses = &host->address, .services = host->services, .services_count = 3};
    for (size_t i = 0; i < HM_COUNT(host->services); i++) {
        host->services[i] = (struct hm_service){.name = hm_name_of(PICK(random, services)),
                                                .port = (uint16_t)(80 + 10 * i),
                                                .weight = 100,
                                                .tags = host->tags[i],
                                                .tags_count = 2,
                                                .vhosts = &host->vhosts[i],
                                                .checked = true,
                                                .health = HM_HEALTH_PASSING};
        HM_EACH(host->tags[i], HM_COUNT(host->tags[i]), tag) {
            tag->name = hm_name_of(PICK(random, tags));
        }
    }
}

static void propose_random_request(struct large_cluster *cluster, struct hm_random *random,
                                   struct host *hosts)
{
    uint32_t number = (uint32_t)hm_random_below(random, HOSTS);
    struct hm_id id = large_cluster_id(number);
    uint64_t choice = hm_random_below(random, 20);
    if (choice == 0) {
        large_cluster_fail(cluster, (uint32_t[]){number, (number + 1) % HOSTS}, 2);
    } else if (choice == 1) {
        large_cluster_release(cluster);
    } else if (choice == 2) {
        hm_catalog_suspect(cluster->node->catalog, &id,
                           hm_random_chance(random, 500) ? HM_NEVER : 0);
    } else if (choice == 3) {
        hm_catalog_mark(cluster->node->catalog, &id, hm_random_chance(random, 500) ? HM_NEVER : 0);
    } else {
        change_host(random, &hosts[number]);
        large_cluster_join(cluster, number, number < 2 ? "nginx" : NULL);
        large_cluster_commit_config(cluster, number, &hosts[number].config);
    }
}

/* ---- the catalog ---- */

static void print_instance(void *context, const struct hm_catalog_instance *instance)
{
    hm_buf_printf(context, "%s %s %d\n", instance->host->name.text, HM_ADDR_TEXT(&instance->addr),
                  hm_catalog_instance_state(instance));
}

static int compare_hosts(const void *left, const void *right)
{
    return strcmp((*(const struct hm_catalog_host *const *)left)->name.text,
                  (*(const struct hm_catalog_host *const *)right)->name.text);
}

/* Compares the index of services with the configs of all hosts. */
static void check_catalog(const struct hm_catalog *catalog)
{
    const struct hm_catalog_host *hosts[HOSTS + 1];
    size_t count = 0;
    struct hm_service_counts_tally expected = {0}, tally = {0};
    for (size_t cursor = 0; (hosts[count] = hm_catalog_next_host(catalog, &cursor));) {
        count++;
    }
    HM_SORT(hosts, count, compare_hosts);
    HM_EACH(services, HM_COUNT(services), text) {
        HM_LOCAL(hm_buf, from_configs);
        HM_LOCAL(hm_buf, from_index);
        struct hm_name name = hm_name_of(*text);
        bool is_up = false;
        HM_EACH(hosts, count, host) {
            HM_EACH((*host)->config->services, (*host)->config->services_count, service) {
                struct hm_catalog_instance instance = hm_catalog_instance_of(*host, service);
                if (hm_name_equal(&service->name, &name)) {
                    hm_catalog_instances_of(*host, service, NULL, print_instance, &from_configs);
                    expected.instances[hm_catalog_instance_state(&instance)]++;
                    is_up |= hm_catalog_instance_state(&instance) <= HM_INSTANCE_SUSPECT;
                }
            }
        }
        hm_catalog_instances(catalog, &name, print_instance, &from_index);
        assert_string_equal(hm_buf_text(&from_index), hm_buf_text(&from_configs));
        expected.services += from_configs.size > 0;
        expected.services_down += from_configs.size > 0 && !is_up;
    }
    struct hm_name lost;
    for (size_t cursor = 0; hm_catalog_next_lost_service(catalog, &cursor, &lost);) {
        expected.services++;
        expected.services_down++;
    }
    hm_service_counts_tally(catalog, &tally);
    assert_memory_equal(tally.instances, expected.instances, sizeof tally.instances);
    assert_int_equal(tally.services, expected.services);
    assert_int_equal(tally.services_down, expected.services_down);
}

/* ---- the answers ---- */

/* Lists every name that can have records, one in each line. */
static void list_names(struct hm_buf *out)
{
    HM_EACH(zones, HM_COUNT(zones), zone) {
        hm_buf_printf(out, "shop.%s\n", *zone);
        for (unsigned i = 1; i <= 2; i++) {
            hm_buf_printf(out, "at-10-7-0-%u.host.%s\nat-10-7-0-%u.node.%s\n", i, *zone, i, *zone);
        }
        for (unsigned i = 0; i < HOSTS; i++) {
            hm_buf_printf(out, "h%u.host.%s\n", i, *zone);
        }
        HM_EACH(services, HM_COUNT(services), service) {
            static const char *const forms[] = {
                "%s.%s\n",         "_%s._tcp.%s\n",         "_%s._udp.%s\n",
                "%s.service.%s\n", "_%s._tcp.service.%s\n", "_%s._udp.service.%s\n"};
            HM_EACH(forms, HM_COUNT(forms), form) {
                hm_buf_printf(out, *form, *service, *zone);
            }
            for (size_t i = 0; !strchr(tags[i], '='); i++) {
                hm_buf_printf(out, "%s.%s.service.%s\n", tags[i], *service, *zone);
                hm_buf_printf(out, "_%s._%s.service.%s\n", *service, tags[i], *zone);
            }
        }
    }
}

/* Prints a hash of the records of each name. With `builds`, first builds the name alone, which
 * does not use the labels and the snapshot of its service. */
static void print_answers(struct large_cluster *cluster, struct hm_bytes names, bool builds,
                          struct hm_buf *out)
{
    for (struct hm_bytes line; hm_text_line(&names, &line);) {
        char text[HM_DNS_NAME_TEXT_BYTES];
        struct hm_dns_name name;
        assert_true(hm_text_copy(line, text, sizeof text));
        assert_int_equal(hm_dns_name_parse(text, &name), HM_OK);
        if (builds) {
            (void)hm_dns_build_vhost(cluster->dns->synthesis.build, text);
        }
        urcu_qsbr_thread_online();
        const struct hm_dns_node *node = hm_dns_map_at(cluster->dns->map, hm_dns_name_bytes(&name));
        uint64_t hash = 0;
        for (size_t i = 0; node && i < node->set_count; i++) {
            for (uint32_t j = 0; j < node->sets[i].count; j++) {
                hash =
                    hm_hash(hash + node->sets[i].preferred, hm_dns_rrset_record(&node->sets[i], j));
            }
        }
        urcu_qsbr_thread_offline();
        if (hash) {
            hm_buf_printf(out, "%s %llx\n", text, (unsigned long long)hash);
        }
    }
}

static void expect_same_answers(const struct hm_buf *answers, const struct hm_buf *expected)
{
    struct hm_bytes rests[2] = {hm_buf_view(answers), hm_buf_view(expected)};
    while (rests[0].size || rests[1].size) {
        struct hm_bytes lines[2] = {{0}, {0}};
        (void)hm_text_line(&rests[0], &lines[0]);
        (void)hm_text_line(&rests[1], &lines[1]);
        if (!hm_bytes_equal(lines[0], lines[1])) {
            fail_msg("found '%.*s' instead of '%.*s'", HM_TEXT(lines[0]), HM_TEXT(lines[1]));
        }
    }
}

static struct hm_dns_image *get_image(struct large_cluster *cluster)
{
    struct hm_dns_name apex;
    assert_int_equal(hm_dns_name_parse(LARGE_CLUSTER_ZONE, &apex), HM_OK);
    struct hm_dns_image *image = hm_dns_committed_get(cluster->dns->committed_zones, &apex);
    assert_non_null(image);
    return image;
}

/* Rebuilds the answer map and the zone image from scratch, and checks that nothing changes. */
static void check_full_rebuild(struct large_cluster *cluster, struct hm_bytes names,
                               const struct hm_buf *answers)
{
    HM_LOCAL(hm_buf, rebuilt);
    struct hm_dns_image_walk walk;
    const struct hm_dns_image_name *old, *now;
    size_t name_count = hm_dns_map_name_count(cluster->dns->map);
    struct hm_dns_image *before = get_image(cluster);
    hm_modules_catalog_changed(cluster->node, &(struct hm_change_note){.kind = HM_CHANGE_ALL});
    large_cluster_turn(cluster);
    large_cluster_settle(cluster);
    struct hm_dns_image *after = get_image(cluster);
    print_answers(cluster, names, false, &rebuilt);
    expect_same_answers(answers, &rebuilt);
    assert_int_equal(name_count, hm_dns_map_name_count(cluster->dns->map));
    assert_int_equal(hm_dns_image_serial(before), hm_dns_image_serial(after));
    hm_dns_image_walk_begin(&walk, before, after);
    assert_false(hm_dns_image_walk_next(&walk, &old, &now));
    hm_dns_image_release(before);
    hm_dns_image_release(after);
}

TEST(test_random_changes_give_the_result_of_a_full_rebuild)
{
    const char *seed = getenv("HM_SEED");
    struct large_cluster cluster = {0};
    struct host hosts[HOSTS];
    struct hm_random random;
    HM_LOCAL(hm_buf, names);
    size_t answer_bytes = 0;
    hm_random_init(&random, seed ? strtoull(seed, NULL, 0) : 1);
    list_names(&names);
    large_cluster_start(&cluster, ZONES);
    HM_EACH(hosts, HOSTS, host) {
        init_host(&random, host);
    }
    for (unsigned round = 1; round <= ROUNDS; round++) {
        HM_LOCAL(hm_buf, answers);
        HM_LOCAL(hm_buf, built_alone);
        /* Some bursts exceed the budget of a turn. */
        for (unsigned i = hm_random_chance(&random, 50) ? 200 : 2; i > 0; i--) {
            propose_random_request(&cluster, &random, hosts);
        }
        large_cluster_settle(&cluster);
        /* A withdrawn virtual host keeps its last answer for a while, but not across a rebuild. */
        hm_catalog_tick(cluster.node->catalog, cluster.now + WITHDRAWN_MS);
        large_cluster_settle(&cluster);
        check_catalog(cluster.node->catalog);
        print_answers(&cluster, hm_buf_view(&names), false, &answers);
        print_answers(&cluster, hm_buf_view(&names), true, &built_alone);
        expect_same_answers(&answers, &built_alone);
        if (round % 15 == 0) {
            check_full_rebuild(&cluster, hm_buf_view(&names), &answers);
        }
        answer_bytes += answers.size;
    }
    assert_true(answer_bytes > ROUNDS * 2000); /* dozens of names had records */
    large_cluster_stop(&cluster);
}
