/* Tests that the cost of a change on a leader with the dns role does not grow with the cluster.
 * Costs are numbers of calls of basic functions, which the linker wraps (meson.build). */
#include "core/base/memory.h"
#include "core/node/modules.h"
#include "core/node/runtime/module_internal.h"
#include "dns_processor/adapter/catalog_sync.h"
#include "tests/unit/dns/large_cluster.h"
#include "tests/unit/test.h"

#include <hivemind/sites.h>

#define SMALL 40u
#define LARGE (4 * SMALL)

#define PLAIN_ZONE  "[{name: " LARGE_CLUSTER_ZONE "}]"
#define CONSUL_ZONE "[{name: " LARGE_CLUSTER_ZONE ", compat: consul}]"
#define IMAGE_ZONE  "[{name: " LARGE_CLUSTER_ZONE ", update: [{tsig: k, names: [x]}]}]"

static struct cost {
    size_t reads;   /* messages and records that were decoded or searched */
    size_t steps;   /* comparisons and lookups */
    size_t records; /* DNS records that were built */
    size_t names;   /* names that were written to the answer map */
} cost;

#define WRAP(counter, type, function, parameters, arguments) \
    type __real_##function parameters;                       \
    type __wrap_##function parameters;                       \
    type __wrap_##function parameters                        \
    {                                                        \
        cost.counter++;                                      \
        return __real_##function arguments;                  \
    }
WRAP(reads, enum hm_status, hm_message_decode_only,
     (struct hm_bytes bytes, enum hm_message_kind kind, struct hm_arena *arena,
      struct hm_message *out),
     (bytes, kind, arena, out))
WRAP(steps, bool, hm_name_equal_nocase, (const struct hm_name *a, const struct hm_name *b), (a, b))
WRAP(steps, bool, hm_addr_same_ip, (const struct hm_addr *a, const struct hm_addr *b), (a, b))
WRAP(steps, uint32_t, hm_index_next, (const struct hm_index *index, uint64_t hash, size_t *cursor),
     (index, hash, cursor))
WRAP(reads, void *, memmem, (const void *all, size_t size, const void *part, size_t part_size),
     (all, size, part, part_size))
WRAP(records, void, hm_dns_set_add,
     (struct hm_dns_set * set, struct hm_bytes rdata, bool preferred, struct hm_bytes extra),
     (set, rdata, preferred, extra))
WRAP(names, void, hm_dns_writer_put,
     (struct hm_dns_writer * writer, const struct hm_dns_name_write *put,
      const struct hm_dns_set *sets, size_t count),
     (writer, put, sets, count))

/* These tests measure rebuilds. For splices, see test_splices.c. */
size_t __wrap_hm_splice_instances_min(void);
size_t __wrap_hm_splice_instances_min(void)
{
    return SIZE_MAX;
}

static void start(struct large_cluster *cluster, const char *zones,
                  struct large_cluster_shape shape, uint32_t hosts)
{
    *cluster = (struct large_cluster){.shape = shape};
    large_cluster_start(cluster, zones);
    large_cluster_grow(cluster, 0, hosts);
}

/* Returns the cost of the requests that were proposed. */
static struct cost measure(struct large_cluster *cluster)
{
    cost = (struct cost){0};
    large_cluster_settle(cluster);
    return cost;
}

/* Returns the cost of a failed check of the instance at `position` in a config. */
static struct cost measure_change(const char *zones, struct large_cluster_shape shape,
                                  uint32_t hosts, uint32_t position)
{
    struct large_cluster cluster;
    start(&cluster, zones, shape, hosts);
    large_cluster_publish(&cluster, 7, position);
    struct cost result = measure(&cluster);
    large_cluster_stop(&cluster);
    return result;
}

static void fail_first(struct large_cluster *cluster, uint32_t count)
{
    HM_AUTO_FREE uint32_t *hosts = hm_alloc(count, sizeof *hosts);
    for (uint32_t i = 0; i < count; i++) {
        hosts[i] = i;
    }
    large_cluster_fail(cluster, hosts, count);
}

TEST(test_a_small_service_costs_the_same_in_any_cluster)
{
    const struct large_cluster_shape shape = {
        .services = 3, .web = 1, .common_tags = 2, .vhosts = 2};
    struct cost small = measure_change(CONSUL_ZONE, shape, SMALL, 1);
    struct cost large = measure_change(CONSUL_ZONE, shape, LARGE, 1);
    assert_true(small.records >= 2 * (LARGE_CLUSTER_GROUP - 1));
    assert_int_equal(large.records, small.records);
    assert_int_equal(large.reads, small.reads);
    assert_in_range(large.steps, 1, small.steps * 11 / 10);
}

TEST(test_a_service_does_not_pay_for_the_other_services_of_its_hosts)
{
    const struct large_cluster_shape shape = {.services = 30, .web = 1};
    size_t small = measure_change(PLAIN_ZONE, shape, SMALL, 0).steps;
    size_t large = measure_change(PLAIN_ZONE, shape, LARGE, 0).steps;
    assert_in_range(large, 1, small + 2 * (LARGE - SMALL));
}

TEST(test_a_change_rebuilds_only_the_tags_and_addresses_of_its_instance)
{
    const struct large_cluster_shape shape = {
        .services = 1, .web = 1, .has_unique_tags = true, .has_addresses = true};
    struct cost small = measure_change(CONSUL_ZONE, shape, SMALL, 0);
    struct cost large = measure_change(CONSUL_ZONE, shape, LARGE, 0);
    assert_int_equal(large.names, small.names);
    assert_in_range(large.steps, 1, 4 * small.steps);
}

static struct cost measure_burst(const char *zones, uint32_t failures)
{
    struct large_cluster cluster;
    start(&cluster, zones, (struct large_cluster_shape){.services = 60, .web = 60}, LARGE);
    fail_first(&cluster, failures);
    struct cost result = measure(&cluster);
    large_cluster_stop(&cluster);
    return result;
}

TEST(test_a_burst_does_not_rebuild_a_service_for_each_host)
{
    /* Each instance has an SRV record. The first change is built immediately, the others together.
     */
    const size_t one_build = LARGE * (60 + 1);
    assert_in_range(measure_burst(PLAIN_ZONE, 40).records, one_build, 2 * one_build);
    assert_in_range(measure_burst(IMAGE_ZONE, 40).records, 2 * one_build, 4 * one_build);
}

TEST(test_the_large_names_of_a_service_are_spread_over_turns)
{
    struct large_cluster cluster;
    const size_t instances = LARGE * 30;
    start(&cluster, CONSUL_ZONE,
          (struct large_cluster_shape){.services = 30, .web = 30, .common_tags = 20}, LARGE);
    large_cluster_publish(&cluster, 7, 0);
    cost = (struct cost){0};
    large_cluster_turn(&cluster);
    assert_in_range(cost.records, instances, 8 * instances);
    assert_true(measure(&cluster).records > 15 * instances);
    large_cluster_stop(&cluster);
}

TEST(test_the_synthetic_hosts_of_a_service_are_spread_over_turns)
{
    struct large_cluster cluster;
    const uint32_t hosts = 1500;
    size_t most_names = 0;
    start(&cluster, PLAIN_ZONE,
          (struct large_cluster_shape){.services = 1, .web = 1, .has_addresses = true}, hosts);
    hm_modules_catalog_changed(cluster.node, &(struct hm_change_note){.kind = HM_CHANGE_ALL});
    while (hm_dns_catalog_sync_is_rebuilding(cluster.dns)) {
        cost = (struct cost){0};
        large_cluster_turn(&cluster);
        most_names = hm_max(most_names, cost.names);
    }
    assert_in_range(most_names, 1, hosts - 1);
    large_cluster_stop(&cluster);
}

/* Returns the reads of a failure and of a join, while the removal brake holds a quarter of all
 * hosts, and the virtual hosts of another quarter are reserved. */
static size_t measure_failure_and_join(uint32_t hosts)
{
    struct large_cluster cluster;
    start(&cluster, PLAIN_ZONE, (struct large_cluster_shape){.services = 4, .vhosts = 8}, hosts);
    fail_first(&cluster, hosts / 4);
    large_cluster_settle(&cluster);
    large_cluster_release(&cluster);
    large_cluster_settle(&cluster);
    cluster.now += 60000; /* these failures no longer count */
    fail_first(&cluster, hosts / 2);
    large_cluster_settle(&cluster);
    cluster.now += 60000;
    large_cluster_fail(&cluster, (uint32_t[]){hosts - 1, hosts - 2, hosts - 3}, 3);
    large_cluster_settle(&cluster);
    large_cluster_publish(&cluster, hosts - 5, 0);
    large_cluster_fail(&cluster, &(uint32_t){hosts - 4}, 1);
    large_cluster_join(&cluster, hosts, NULL);
    large_cluster_commit_config(&cluster, hosts, &(struct hm_host_config){0});
    size_t reads = measure(&cluster).reads;
    large_cluster_stop(&cluster);
    return reads;
}

TEST(test_a_failure_and_a_join_cost_the_same_in_any_cluster)
{
    size_t small = measure_failure_and_join(4 * LARGE_CLUSTER_GROUP);
    size_t large = measure_failure_and_join(16 * LARGE_CLUSTER_GROUP);
    assert_int_equal(large, small);
}

static size_t count_records(const struct large_cluster *cluster, const char *scope)
{
    struct hm_range range = hm_records_range(&hm_node_view(cluster->node)->records, scope);
    return range.end - range.first;
}

/* The removal brake must hold all hosts from the first batch on, although that batch alone has less
 * than half of the instances. */
TEST(test_a_mass_failure_is_removed_and_released_in_batches)
{
    struct large_cluster cluster;
    start(&cluster, PLAIN_ZONE, (struct large_cluster_shape){.services = 1, .web = 1}, 300);
    const struct hm_view *view = hm_node_view(cluster.node);
    const struct hm_name hosts_scope = hm_name_of(HM_SCOPE_HOSTS);
    uint64_t hosts_version = hm_records_version(&view->records, &hosts_scope);
    uint64_t last_index = hm_raft_last_index(cluster.node->control.raft);
    fail_first(&cluster, 280);
    large_cluster_settle(&cluster);
    assert_int_equal(hm_raft_last_index(cluster.node->control.raft), last_index + 3);
    assert_int_equal(view->members.count, 1 + 20);
    assert_int_equal(count_records(&cluster, HM_SCOPE_BRAKED), 280);
    assert_int_equal(hm_records_version(&view->records, &hosts_scope), hosts_version);
    large_cluster_release(&cluster);
    large_cluster_settle(&cluster);
    assert_int_equal(count_records(&cluster, HM_SCOPE_BRAKED), 280 - 128);
    large_cluster_stop(&cluster);
}

/* The committed hosts are read over several turns, while hosts keep changing. */
TEST(test_a_zone_image_of_many_hosts_is_complete)
{
    struct large_cluster cluster;
    struct hm_dns_name apex;
    struct hm_dns_image_walk walk;
    const struct hm_dns_image_name *old, *now;
    start(&cluster, IMAGE_ZONE,
          (struct large_cluster_shape){.services = 10, .web = 1, .common_tags = 20}, LARGE);
    assert_int_equal(hm_dns_name_parse(LARGE_CLUSTER_ZONE, &apex), HM_OK);
    struct hm_dns_image *before = hm_dns_committed_get(cluster.dns->committed_zones, &apex);
    for (uint32_t host = 0; host < SMALL; host++) {
        large_cluster_publish(&cluster, host, 0);
    }
    large_cluster_settle(&cluster);
    cost = (struct cost){0};
    hm_modules_catalog_changed(cluster.node, &(struct hm_change_note){.kind = HM_CHANGE_ALL});
    assert_in_range(cost.reads, 1, 3 * LARGE / 2); /* a host has three messages */
    for (uint32_t host = 0; host < SMALL; host++) {
        large_cluster_publish(&cluster, host, UINT32_MAX);
    }
    large_cluster_settle(&cluster);
    struct hm_dns_image *after = hm_dns_committed_get(cluster.dns->committed_zones, &apex);
    hm_dns_image_walk_begin(&walk, before, after);
    assert_false(hm_dns_image_walk_next(&walk, &old, &now));
    hm_dns_image_release(before);
    hm_dns_image_release(after);
    large_cluster_stop(&cluster);
}

/* Returns the cost of building a virtual host that resolves to this number of nginx nodes. */
static size_t measure_vhost(uint32_t nginx_count)
{
    struct large_cluster cluster;
    struct hm_service nginx = {.name = hm_name_of(HM_SITES_SERVICE), .port = 80, .weight = 100};
    start(&cluster, PLAIN_ZONE, (struct large_cluster_shape){.services = 1, .vhosts = 1}, 1);
    for (uint32_t i = 1; i <= nginx_count; i++) {
        large_cluster_join(&cluster, i, "nginx");
        large_cluster_commit_config(
            &cluster, i, &(struct hm_host_config){.services = &nginx, .services_count = 1});
    }
    large_cluster_settle(&cluster);
    large_cluster_publish(&cluster, 0, 0);
    struct cost result = measure(&cluster);
    assert_true(result.records >= nginx_count);
    large_cluster_stop(&cluster);
    return result.steps;
}

TEST(test_a_vhost_is_linear_in_the_nginx_nodes)
{
    assert_in_range(measure_vhost(40), 1, 4 * measure_vhost(10));
}

TEST(test_a_queue_that_is_never_empty_does_not_grow)
{
    struct hm_dns_rebuild_queue queue = {0};
    struct hm_dns_rebuild_item item;
    const char *const names[] = {"api", "web"};
    hm_dns_rebuild_queue_add(&queue,
                             &(struct hm_dns_rebuild_item){.text = hm_bytes_of_text(names[0])});
    for (unsigned i = 0; i < 5 * HM_DNS_SLICE; i++) {
        hm_dns_rebuild_queue_add(
            &queue, &(struct hm_dns_rebuild_item){.text = hm_bytes_of_text(names[(i + 1) % 2])});
        assert_true(hm_dns_rebuild_queue_take(&queue, &item));
        assert_string_equal((const char *)item.text.data, names[i % 2]);
    }
    assert_in_range(queue.count, 1, 2 * HM_DNS_SLICE);
    hm_dns_rebuild_queue_fini(&queue);
}
