/* Tests that every node refuses a feature during an upgrade, and names the older members. */
#include "core/base/release.h"
#include "core/node/member/feature_level.h"
#include "core/state/feature_hold.h"
#include "tests/unit/node_cluster.h"
#include "tests/unit/test.h"

#include <stdio.h>
#include <string.h>

#define CONTROL          2u
#define HOST             1u
#define FIRST_OTHER_HOST 4u
/* Much shorter than the regular interval between two queries of the level. */
#define PROMPTLY_MS 3000u

static void upgrade_node(struct cluster *cluster, size_t number)
{
    hm_node_free(cluster->nodes[number]);
    cluster->configs[number].join[0] = addr_of(CONTROL);
    cluster->configs[number].feature = HM_FEATURE_1_1;
    boot(cluster, number);
    run_for(cluster, PROMPTLY_MS);
}

/* Asserts that the node's error contains `expected`. */
static void expect_refusal(const struct cluster *cluster, size_t number, const char *expected)
{
    HM_LOCAL(hm_buf, why);
    assert_true(hm_node_refuses_feature(cluster->nodes[number], HM_FEATURE_1_1, "a split", &why));
    if (!strstr(hm_buf_text(&why), expected)) {
        fail_msg("%s", hm_buf_text(&why));
    }
}

TEST(test_a_host_names_older_members_outside_its_view)
{
    HM_LOCAL(hm_buf, why);
    struct cluster cluster = {.feature = HM_FEATURE_1_0, .rings = 1};
    start(&cluster, "c1", &control_module, true);
    start(&cluster, "h1", &host_module, false);
    cluster.feature = HM_FEATURE_1_1;
    start(&cluster, "c2", &control_module, false);
    start(&cluster, "c3", &control_module, false);
    cluster.feature = HM_FEATURE_1_0;
    run_for(&cluster, PROMPTLY_MS);
    while (cluster.count < NODES_MAX) {
        char name[16];
        snprintf(name, sizeof name, "h%zu", cluster.count);
        start(&cluster, name, &host_module, false);
    }
    run_for(&cluster, PROMPTLY_MS);
    cluster.dead[0] = true; /* these control nodes have no journal, and cannot be restarted */
    run_for(&cluster, 2 * PROMPTLY_MS);
    upgrade_node(&cluster, HOST);
    expect_refusal(&cluster, CONTROL, " and 4 more run an older release; upgrade those nodes");
    expect_refusal(&cluster, HOST, " and 4 more run an older release; upgrade those nodes");

    size_t last = FIRST_OTHER_HOST;
    while (hm_members_find_name(&cluster.nodes[HOST]->view->members, &cluster.configs[last].name)) {
        last++;
        assert_true(last < NODES_MAX);
    }
    for (size_t i = FIRST_OTHER_HOST; i < NODES_MAX; i++) {
        if (i != last) {
            upgrade_node(&cluster, i);
        }
    }
    hm_buf_printf(&why, "a split requires release 1.1 on all members, but h%zu runs an older",
                  last);
    expect_refusal(&cluster, HOST, hm_buf_text(&why));
    hm_buf_clear(&why);
    assert_true(hm_state_refuses_feature(cluster.nodes[CONTROL]->control.state, HM_FEATURE_1_1,
                                         "a split", &why));
    expect_refusal(&cluster, CONTROL, hm_buf_text(&why));

    upgrade_node(&cluster, last);
    for (size_t i = HOST; i < NODES_MAX; i++) {
        assert_false(hm_node_refuses_feature(cluster.nodes[i], HM_FEATURE_1_1, "a split", &why));
    }
    finish(&cluster);
}

TEST(test_a_host_names_a_control_node_of_release_1_0)
{
    HM_LOCAL(hm_buf, why);
    struct cluster cluster = {.feature = HM_FEATURE_1_0};
    start(&cluster, "c1", &control_module, true);
    cluster.feature = HM_FEATURE_1_1;
    start(&cluster, "h1", &host_module, false);
    /* A restarted node must not drop a feature before it has learned the level. */
    assert_false(hm_node_refuses_feature(cluster.nodes[HOST], HM_FEATURE_1_1, "a split", &why));
    run_for(&cluster, 2 * PROMPTLY_MS);
    expect_refusal(&cluster, HOST, "but c1 runs an older release; upgrade that node first");
    finish(&cluster);
}

/* Runs the cluster, and returns how often the host schedules a query of the level. */
static size_t count_level_queries(struct cluster *cluster, hm_ms duration)
{
    size_t count = 0;
    for (hm_ms end = cluster->now + duration; cluster->now < end;) {
        hm_ms planned_at = cluster->nodes[HOST]->level_at;
        step(cluster);
        if (cluster->nodes[HOST]->level_at != planned_at) {
            count++;
        }
    }
    return count;
}

TEST(test_a_refusal_names_the_hold)
{
    HM_LOCAL(hm_buf, why);
    struct cluster cluster = {.feature = HM_FEATURE_1_0, .as_owner = true};
    start(&cluster, "c1", &control_module, true);
    start(&cluster, "h1", &host_module, false);
    run_for(&cluster, PROMPTLY_MS);
    do_on(&cluster, 0, &HM_MSG(log_create, .name = hm_name_of(HM_HOLD_LOG)));
    cluster.feature = HM_FEATURE_1_1;
    start(&cluster, "c2", &control_module, false);
    start(&cluster, "c3", &control_module, false);
    run_for(&cluster, 2 * PROMPTLY_MS);
    upgrade_node(&cluster, HOST);
    expect_refusal(&cluster, HOST,
                   "but c1 runs an older release; upgrade that node first, and then");

    cluster.dead[0] = true;
    run_for(&cluster, 60000);
    expect_refusal(&cluster, HOST, "the upgrade to release 1.1 is on hold");
    expect_refusal(&cluster, CONTROL, "the upgrade to release 1.1 is on hold");

    /* A hold can last for days, so the hosts must poll slowly. */
    size_t queries = count_level_queries(&cluster, 60000);
    assert_in_range(queries, 1, 3);

    do_on(&cluster, CONTROL, &HM_MSG(log_delete, .name = hm_name_of(HM_HOLD_LOG)));
    run_for(&cluster, PROMPTLY_MS);
    assert_false(hm_node_refuses_feature(cluster.nodes[HOST], HM_FEATURE_1_1, "a split", &why));
    finish(&cluster);
}

TEST(test_a_refusal_for_the_highest_level_names_this_release)
{
    HM_LOCAL(hm_buf, why);
    HM_LOCAL(hm_buf, expected);
    const char *version = HM_VERSION;
    hm_outdated_members_explain(&(struct hm_outdated_members){0}, HM_FEATURE_LEVEL, "a rule", &why);
    hm_buf_printf(&expected, "requires release %.*s on", (int)(strrchr(version, '.') - version),
                  version);
    assert_non_null(strstr(hm_buf_text(&why), hm_buf_text(&expected)));
}
