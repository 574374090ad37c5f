/* Tests that hosts learn the committed feature level, and that errors name its release. */
#include "core/base/release.h"
#include "core/node/member/feature_level.h"
#include "core/state/membership/feature_gate.h"
#include "core/state/membership/feature_hold.h"
#include "tests/unit/node_cluster.h"
#include "tests/unit/test.h"

#include <string.h>

#define CONTROL 2u
#define HOST    1u
/* Much shorter than the regular interval between two queries of the level. */
#define PROMPTLY_MS 3000u

static void upgrade_node(struct cluster *cluster, size_t number)
{
    hm_node_free(cluster->nodes[number]);
    cluster->configs[number].join[0] = addr_of(CONTROL);
    cluster->configs[number].feature = HM_FEATURE_LEVEL + 1;
    boot(cluster, number);
    run_for(cluster, PROMPTLY_MS);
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

TEST(test_a_host_polls_slowly_during_a_hold_and_learns_of_its_end)
{
    struct cluster cluster = {.as_owner = true};
    start(&cluster, "c1", &control_module, true);
    start(&cluster, "h1", &host_module, false);
    run_for(&cluster, PROMPTLY_MS);
    do_on(&cluster, 0, &HM_MSG(log_create, .name = hm_name_of(HM_HOLD_LOG)));
    cluster.feature = HM_FEATURE_LEVEL + 1;
    start(&cluster, "c2", &control_module, false);
    start(&cluster, "c3", &control_module, false);
    run_for(&cluster, 2 * PROMPTLY_MS);
    upgrade_node(&cluster, HOST);
    cluster.dead[0] = true;
    run_for(&cluster, 60000);
    assert_int_equal(hm_feature_level(cluster.nodes[HOST]), HM_FEATURE_LEVEL);

    /* A hold can last for days. */
    size_t queries = count_level_queries(&cluster, 60000);
    assert_in_range(queries, 1, 3);

    do_on(&cluster, CONTROL, &HM_MSG(log_delete, .name = hm_name_of(HM_HOLD_LOG)));
    run_for(&cluster, PROMPTLY_MS);
    assert_int_equal(hm_feature_level(cluster.nodes[HOST]), HM_FEATURE_LEVEL + 1);
    finish(&cluster);
}

TEST(test_a_refusal_for_the_highest_level_names_this_release)
{
    HM_LOCAL(hm_buf, why);
    HM_LOCAL(hm_buf, expected);
    const char *version = HM_VERSION;
    const struct hm_outdated_members older = {1, 1, {{hm_name_of("old")}}};
    hm_outdated_members_explain(&older, HM_FEATURE_LEVEL, "a rule", &why);
    hm_buf_printf(&expected, "a rule requires release %.*s on all members, but old runs an older",
                  (int)(strrchr(version, '.') - version), version);
    assert_non_null(strstr(hm_buf_text(&why), hm_buf_text(&expected)));
}
