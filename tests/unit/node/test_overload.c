/* Tests how complete nodes behave when the control plane is overloaded or slow. */
#include "core/node/control/join_requests.h"
#include "core/node/member/joining/joining.h"
#include "core/node/member/known_members_internal.h"
#include "core/node/runtime/outgoing_requests.h"
#include "tests/publish_config.h"
#include "tests/unit/node_cluster.h"
#include "tests/unit/test.h"

#include <string.h>

enum { DNS = 3, HOST = 5, SEVEN = 7 };

static uint64_t backlog_ms;

/* Returns the leader, whose transport reports `backlog_ms`. */
static struct hm_node *start_with_backlog(struct cluster *cluster, uint64_t initial_ms)
{
    static const struct hm_node_counter counter = {HM_NODE_BACKLOG, &backlog_ms};
    start_seven(cluster);
    run_for(cluster, 31000);
    struct hm_node *leader = cluster->nodes[leader_of(cluster)];
    leader->config.counters = &counter;
    leader->config.counter_count = 1;
    backlog_ms = initial_ms;
    return leader;
}

/* Passes the forwarded joins of hosts that do not exist to the leader. */
static void flood_with_joins(struct cluster *cluster, size_t count)
{
    size_t leader = leader_of(cluster);
    size_t follower = (leader + 1) % 3;
    struct hm_sender sender = {HM_SENDER_CONTROL,
                               {cluster->nodes[follower]->id, addr_of(follower)}};
    sender.key = hm_key_id_in(&sender.peer.id);
    for (size_t i = 1; i <= count; i++) {
        struct hm_message join =
            HM_MSG(join, .call = 1, .hops = 1, .member.name = hm_name_of("absent"),
                   .member.addr = addr_of(NODES_MAX - 1));
        memcpy(join.join.member.id.bytes, &i, sizeof i);
        hm_join_requests_on_join(
            cluster->nodes[leader],
            &(struct hm_request){.message = &join, .from = sender.peer.id, .sender = &sender});
    }
    drain(cluster, leader);
}

static bool reports_overload(struct hm_node *leader)
{
    char text[512];
    assert_int_equal(hm_node_health_summary(leader, text, sizeof text), HM_OK);
    return strstr(text, "the leader is overloaded") != NULL;
}

TEST(test_servers_join_before_waiting_hosts)
{
    struct cluster cluster = {0};
    struct hm_node *leader = start_with_backlog(&cluster, 1000);
    flood_with_joins(&cluster, 100);
    assert_true(reports_overload(leader));
    size_t host = start(&cluster, "waits", &host_module, false);
    size_t server = start(&cluster, "serves", &dns_module, false);
    run_for(&cluster, 200);
    assert_int_equal(cluster.nodes[server]->phase, HM_PHASE_MEMBER);
    assert_int_equal(cluster.nodes[host]->phase, HM_PHASE_JOINING);
    run_for(&cluster, 11000); /* the backlog remains, and must not stop all joins */
    assert_int_equal(cluster.nodes[host]->phase, HM_PHASE_MEMBER);
    assert_false(reports_overload(leader));
    finish(&cluster);
}

TEST(test_unreachable_joiners_displace_no_host)
{
    struct cluster cluster = {0};
    struct hm_node *leader = start_with_backlog(&cluster, 0);
    flood_with_joins(&cluster, 2000);
    size_t host = start(&cluster, "real", &host_module, false);
    run_for(&cluster, 100);
    assert_int_equal(cluster.nodes[host]->phase, HM_PHASE_MEMBER);
    assert_false(reports_overload(leader));
    finish(&cluster);
}

static void run_overloaded(struct cluster *cluster, size_t seconds)
{
    for (size_t i = 0; i < seconds; i++) {
        cluster->nodes[leader_of(cluster)]->swim.stalled_until = cluster->now + 2000;
        flood_with_joins(cluster, 30);
        run_for(cluster, 1000);
    }
}

TEST(test_an_unauthorized_host_retries_slowly_only_during_an_overload)
{
    struct cluster cluster = {0};
    start_with_backlog(&cluster, 0);
    cluster.door = leader_of(&cluster);
    cluster.without_token = true;
    size_t number = start(&cluster, "refused", &host_module, false);
    struct hm_node *host = cluster.nodes[number];
    run_overloaded(&cluster, 150);
    uint64_t call = hm_joining_last_call(host);
    run_overloaded(&cluster, 60);
    uint64_t slow_joins = hm_joining_last_call(host) - call;
    run_for(&cluster, 70000);
    call = hm_joining_last_call(host);
    run_for(&cluster, 60000);
    assert_in_range(hm_joining_last_call(host) - call, 3 * slow_joins, 6 * slow_joins);
    finish(&cluster);
}

TEST(test_a_stall_is_an_overload_only_while_many_nodes_wait)
{
    struct cluster cluster = {0};
    struct hm_node *leader = start_with_backlog(&cluster, 0);
    leader->swim.stalled_until = cluster.now + 10000;
    flood_with_joins(&cluster, 10);
    assert_false(reports_overload(leader));
    flood_with_joins(&cluster, 30);
    assert_true(reports_overload(leader));

    char text[512];
    size_t number = leader_of(&cluster);
    cluster.dead[(number + 1) % 3] = true;
    cluster.dead[(number + 2) % 3] = true;
    run_for(&cluster, 8000);
    assert_int_equal(hm_node_health_summary(leader, text, sizeof text), HM_NO_QUORUM);
    assert_non_null(strstr(text, "is overloaded"));
    run_for(&cluster, 3000);
    assert_false(hm_join_requests_is_overloaded(leader));
    finish(&cluster);
}

/* Returns true if the host ignores a digest for `call` that lacks the last `lag` events. */
static bool ignores_digest(struct hm_node *host, uint64_t call, uint64_t lag)
{
    struct hm_joined digest = {.call = call,
                               .is_complete = true,
                               .members_feed_position = host->feeds[HM_FEED_MEMBERS].cursor};
    digest.members_feed_position.position -= lag;
    return hm_known_members_is_digest_stale(host, &digest, call);
}

TEST(test_a_delayed_digest_causes_no_distrust)
{
    struct cluster cluster = {0};
    start_with_backlog(&cluster, 0);
    struct hm_node *host = cluster.nodes[HOST];
    assert_true(ignores_digest(host, 1, 1));
    start(&cluster, "later", &host_module, false);
    run_for(&cluster, 5000);
    assert_true(ignores_digest(host, 1, 2));  /* requested before the disputed event */
    assert_false(ignores_digest(host, 2, 1)); /* overtaken by a newer event */
    assert_int_equal(host->distrusts_members_until, 0);
    assert_false(ignores_digest(host, 2, 2)); /* the control node lacks the disputed event */
    assert_true(host->distrusts_members_until > cluster.now);
    finish(&cluster);
}

TEST(test_the_response_to_an_earlier_attempt_ends_a_refresh)
{
    struct cluster cluster = {0};
    start_with_backlog(&cluster, 0);
    struct hm_node *host = cluster.nodes[HOST];
    uint64_t first_call = hm_joining_last_call(host) + 1;
    cluster.no_streams[HOST] = true;
    hm_known_members_schedule_refresh(host, 0);
    run_for(&cluster, 2000);
    assert_true(hm_joining_last_call(host) > first_call);
    struct hm_joined digest = {.call = first_call,
                               .is_complete = true,
                               .cluster = host->cluster,
                               .members_feed_position = host->feeds[HM_FEED_MEMBERS].cursor};
    assert_true(hm_view_refresh_on_digest(host, &digest));
    finish(&cluster);
}

static uint32_t count_submit_attempts(struct hm_node *host)
{
    for (size_t i = 0; i < host->calls.count; i++) {
        const struct hm_call *call = hm_calls_at(&host->calls, i);
        if (call->kind == HM_CALL_HOST) {
            return call->attempt;
        }
    }
    return 0;
}

static hm_ms await_submit_attempt(struct cluster *cluster, uint32_t attempt)
{
    for (hm_ms end = cluster->now + 10000; count_submit_attempts(cluster->nodes[HOST]) < attempt;) {
        assert_true(cluster->now < end);
        step(cluster);
    }
    return cluster->now;
}

/* Returns the time until a host in a cluster of this size repeats an unanswered submit. */
static hm_ms time_first_retry(uint32_t member_count)
{
    struct cluster cluster = {0};
    struct hm_service api = {.name = hm_name_of("api"), .port = 80, .weight = 100};
    start_seven(&cluster);
    run_for(&cluster, 3000);
    struct hm_node *host = cluster.nodes[HOST];
    ((struct hm_view *)host->view)->total = member_count;
    for (size_t control = 0; control < DNS; control++) {
        cluster.broken_links[HOST][control] = true;
    }
    hm_module_publish_config(&host->modules[0],
                             &(struct hm_host_config){.services = &api, .services_count = 1});
    drain(&cluster, HOST);
    hm_ms sent_at = await_submit_attempt(&cluster, 1);
    hm_ms waited_ms = await_submit_attempt(&cluster, 2) - sent_at;
    finish(&cluster);
    return waited_ms;
}

TEST(test_the_first_retry_of_a_submit_waits_longer_in_a_large_cluster)
{
    assert_in_range(time_first_retry(SEVEN), HM_RETRY_STEP_MS - 1, HM_RETRY_STEP_MS + 1);
    /* 0.3 ms for each member, and the random addition of hm_peers_spread_retry. */
    assert_in_range(time_first_retry(10000), 3000 - 1, 4000);
}
