/* Tests which suspicions reach the consumers while the link between two members is broken. */
#include "core/node/control/member_removal_internal.h"
#include "tests/unit/secure_world.h"

static bool is_suspected(const struct cluster *cluster, size_t consumer)
{
    struct hm_id id = id_of(cluster, HOST);
    const struct hm_catalog_host *host = hm_catalog_host(cluster->nodes[consumer]->catalog, &id);
    assert_non_null(host);
    return host->suspect_until > cluster->now;
}

/* Starts a cluster, and breaks the link from an observer to HOST. Returns the observer, which is
 * neither the leader nor the consumer DNS. */
static size_t begin_with_broken_link(struct cluster *cluster)
{
    begin(cluster);
    run_for(cluster, 2 * HM_SWIM_TEMPORARY_MS);
    struct hm_id id = id_of(cluster, HOST);
    size_t observer = OTHER;
    while (observer == DNS || observer == leader_of(cluster) ||
           hm_swim_state(&cluster->nodes[observer]->swim, &id) != HM_SWIM_STATE_ALIVE) {
        assert_true(observer > 0);
        observer--;
    }
    cluster->broken_links[observer][HOST] = true;
    return observer;
}

static void expect_in_rotation(struct cluster *cluster)
{
    for (hm_ms waited = 0; waited < 3 * HM_HINT_MS; waited += 100) {
        run_for(cluster, 100);
        assert_false(is_suspected(cluster, DNS));
    }
}

TEST(test_a_broken_link_keeps_a_host_in_rotation)
{
    struct cluster cluster;
    size_t observer = begin_with_broken_link(&cluster);
    struct hm_id id = id_of(&cluster, HOST);
    expect_in_rotation(&cluster);
    assert_true(hm_swim_has_broken_link(&cluster.nodes[observer]->swim, &id));
    cluster.broken_links[observer][HOST] = false;
    expect_in_rotation(&cluster);
    assert_false(hm_swim_has_broken_link(&cluster.nodes[observer]->swim, &id));
    finish(&cluster);
}

/* Without a quorum, the paused host remains a member. It cannot refute the observer's suspicion. */
TEST(test_a_host_behind_a_broken_link_leaves_the_rotation_only_during_a_pause)
{
    struct cluster cluster;
    size_t observer = begin_with_broken_link(&cluster);
    cluster.broken_links[HOST][observer] = true;
    set_control_down(&cluster, true);
    cluster.dead[observer] = false;
    for (int pause = 0; pause < 2; pause++) {
        cluster.no_datagrams[HOST] = true;
        run_for(&cluster, 3 * HM_HINT_MS);
        assert_true(is_suspected(&cluster, DNS));
        cluster.no_datagrams[HOST] = false;
        run_for(&cluster, 4 * HM_HINT_MS);
        expect_in_rotation(&cluster);
    }
    finish(&cluster);
}

/* The leader's queries to observers time out, so the leader probes those observers too. */
TEST(test_a_leader_that_is_cut_off_keeps_the_hosts_of_a_large_cluster_in_rotation)
{
    struct cluster cluster;
    begin(&cluster);
    while (cluster.count < NODES_MAX) {
        start(&cluster, (char[]){(char)('a' + cluster.count), 0}, &host_module, false);
    }
    run_for(&cluster, 2 * HM_SWIM_TEMPORARY_MS);
    size_t leader = leader_of(&cluster);
    cluster.nodes[leader]->member_removal->roll_call.config.inquiries_min = NODES_MAX - 1;
    for (size_t host = HOST; host < NODES_MAX; host++) {
        cluster.broken_links[leader][host] = cluster.broken_links[host][leader] = true;
    }
    expect_in_rotation(&cluster);
    finish(&cluster);
}
