/* Counts the messages that joins, changes and revocations cause in clusters with many consumers. */
#include "core/node/consumer/initial_sync.h"
#include "tests/publish_config.h"
#include "tests/unit/secure_world.h"

#include <stdio.h>

#define KINDS_MAX 1024u
#define FIRST_DNS 7u /* the consumers that are added to the cluster of seven */

/* Payloads by the kind of their first message. */
struct traffic {
    size_t of_kind[KINDS_MAX];
};

static void count_payload(void *context, struct hm_bytes payload)
{
    struct traffic *traffic = context;
    struct hm_reader in = hm_reader_of(payload);
    struct hm_peer sender;
    assert_true(hm_envelope_get(&in, &sender));
    traffic->of_kind[hm_get_varint(&in) % KINDS_MAX]++;
}

/* Counts the payloads that arrive within `duration`. */
static struct traffic record_traffic(struct cluster *cluster, hm_ms duration)
{
    struct traffic traffic = {{0}};
    cluster->observe = count_payload;
    cluster->observer = &traffic;
    run_for(cluster, duration);
    cluster->observe = NULL;
    return traffic;
}

static size_t count_reconciliation(const struct traffic *traffic)
{
    return traffic->of_kind[HM_MSG_reconcile_summary] +
           traffic->of_kind[HM_MSG_reconcile_versions] + traffic->of_kind[HM_MSG_reconcile_deltas];
}

static size_t add_consumer(struct cluster *cluster)
{
    char name[16];
    snprintf(name, sizeof name, "dns-%zu", cluster->count);
    return start(cluster, name, &dns_module, false);
}

/* Starts the cluster of seven, which has two consumers, and adds more. */
static void begin_with_consumers(struct cluster *cluster, size_t count)
{
    begin(cluster);
    for (size_t i = 2; i < count; i++) {
        add_consumer(cluster);
        run_for(cluster, 500);
    }
    run_for(cluster, 10000);
}

static void publish(struct cluster *cluster, size_t host, const char *name)
{
    struct hm_service service = {.name = hm_name_of(name), .port = 80, .weight = 100};
    hm_node_tick(cluster->nodes[host], cluster->now);
    hm_module_publish_config(cluster->nodes[host]->modules,
                             &(struct hm_host_config){.services = &service, .services_count = 1});
    hm_node_tick(cluster->nodes[host], cluster->now);
    drain(cluster, host);
}

static struct traffic measure_join(size_t consumer_count)
{
    struct cluster cluster;
    begin_with_consumers(&cluster, consumer_count);
    size_t added = add_consumer(&cluster);
    struct traffic traffic = record_traffic(&cluster, 10000);
    assert_int_equal(instances(&cluster, added, "web"), 2);
    assert_non_null(hm_trust_find_id(cluster.nodes[DNS], &cluster.nodes[added]->id));
    finish(&cluster);
    return traffic;
}

TEST(test_a_new_consumer_costs_the_others_no_digest_and_the_hosts_nothing)
{
    struct traffic small = measure_join(4);
    struct traffic large = measure_join(10);
    assert_in_range(large.of_kind[HM_MSG_joined], 1, small.of_kind[HM_MSG_joined]);
    assert_int_equal(count_reconciliation(&large), count_reconciliation(&small));
    assert_int_equal(large.of_kind[HM_MSG_config_pull] + small.of_kind[HM_MSG_config_pull], 0);
    assert_int_equal(large.of_kind[HM_MSG_push] + small.of_kind[HM_MSG_push], 0);
}

TEST(test_a_committed_change_is_not_reconciled)
{
    for (size_t consumer_count = 3; consumer_count <= 9; consumer_count += 6) {
        struct cluster cluster;
        begin_with_consumers(&cluster, consumer_count);
        publish(&cluster, HOST, "new");
        struct traffic traffic = record_traffic(&cluster, 5000);
        assert_int_equal(traffic.of_kind[HM_MSG_push], 3);
        assert_int_equal(count_reconciliation(&traffic), 0);
        assert_int_equal(instances(&cluster, FIRST_DNS, "new"), 1);
        finish(&cluster);
    }
}

/* The host cannot reach the control plane, so only the other consumers have its config. */
TEST(test_a_restarted_consumer_gets_an_uncommitted_config_from_its_peers)
{
    HM_LOCAL(hm_buf, config);
    struct cluster cluster;
    begin_with_consumers(&cluster, 8);
    struct hm_id host = id_of(&cluster, OTHER);
    say(&cluster, OTHER_DNS, voice_of(&cluster, OTHER),
        &HM_MSG(push, last_config(&cluster, host, key_of(&cluster, OTHER), &config)));
    run_for(&cluster, 5000);
    restart(&cluster, DNS);
    while (!hm_node_is_ready(cluster.nodes[DNS])) {
        step(&cluster);
    }
    run_for(&cluster, 10);
    assert_true(serves_last_config(&cluster, DNS, host));
    finish(&cluster);
}

TEST(test_consumers_need_no_digest_after_a_failure)
{
    struct cluster cluster;
    begin_with_consumers(&cluster, 10);
    cluster.dead[HOST] = true;
    struct traffic traffic = record_traffic(&cluster, 10000);
    assert_int_equal(members(&cluster, DNS), cluster.count - 1);
    assert_true(hm_partial_view_is_complete(&cluster.nodes[DNS]->slice));
    assert_int_equal(traffic.of_kind[HM_MSG_join], 0);
    finish(&cluster);
}

/* Passes the result of an observer's probes to the code that sends hints. Returns the number of
 * hints that the cluster then sends. */
static size_t count_hints(struct cluster *cluster, size_t observer, bool suspected)
{
    struct hm_node *node = cluster->nodes[observer];
    hm_node_tick(node, cluster->now);
    hm_suspicion_hints_on_hint(node,
                               &(struct hm_sender){HM_SENDER_SELF, {node->id, node->config.addr}},
                               &HM_MSG(hint, .target = id_of(cluster, HOST), .suspected = suspected,
                                       .onward = UINT32_MAX));
    drain(cluster, observer);
    return record_traffic(cluster, 100).of_kind[HM_MSG_hint];
}

TEST(test_many_consumers_get_each_hint_once)
{
    struct cluster cluster;
    begin_with_consumers(&cluster, 10);
    assert_int_equal(count_hints(&cluster, DNS, true), 9);
    assert_int_equal(count_hints(&cluster, OTHER_DNS, true), 0);
    run_for(&cluster, HM_HINT_MS / 2);
    assert_int_equal(count_hints(&cluster, OTHER_DNS, true), 9); /* renewed before it expires */
    assert_int_equal(count_hints(&cluster, DNS, false), 9);
    assert_int_equal(count_hints(&cluster, OTHER_DNS, false), 0);

    cluster.nodes[OTHER]->swim.stalled_until = HM_NEVER;
    assert_int_equal(count_hints(&cluster, OTHER, true), 0);
    assert_int_equal(count_hints(&cluster, OTHER, false), 10);
    finish(&cluster);
}

TEST(test_few_consumers_get_the_hints_of_all_observers)
{
    struct cluster cluster;
    begin_with_consumers(&cluster, 4);
    cluster.nodes[OTHER_DNS]->swim.stalled_until = HM_NEVER;
    assert_int_equal(count_hints(&cluster, DNS, true), 3);
    assert_int_equal(count_hints(&cluster, OTHER_DNS, true), 3);
    finish(&cluster);
}

/* Returns how often the members that remain ask the control plane for their lists. */
static size_t count_queries_after_revoking(struct cluster *cluster, size_t number)
{
    cluster->dead[number] = true;
    run_for(cluster, 10000); /* the member is removed */
    command(cluster, HM_KEYS_REVOKE, cluster->configs[number].name.text, NULL);
    struct traffic traffic = record_traffic(cluster, 5000);
    expect_answer(cluster, HM_OK, "");
    return traffic.of_kind[HM_MSG_join] + traffic.of_kind[HM_MSG_trusted_query];
}

TEST(test_only_the_revocation_of_a_trusted_node_makes_members_query)
{
    struct cluster cluster;
    begin_with_consumers(&cluster, 4);
    assert_int_equal(count_queries_after_revoking(&cluster, HOST), 0);
    struct hm_id revoked = id_of(&cluster, OTHER_DNS);
    assert_non_null(hm_trust_find_id(cluster.nodes[OTHER], &revoked));
    assert_int_equal(count_queries_after_revoking(&cluster, OTHER_DNS), 4); /* once each */
    assert_null(hm_trust_find_id(cluster.nodes[OTHER], &revoked));
    assert_null(hm_trust_find_id(cluster.nodes[DNS], &revoked));
    finish(&cluster);
}
