/* Tests that a new cluster admits no node of release 2.0, and that a journal of release 1.3 is
 * refused. A node with feature level 11 stands for release 2.0. */
#include "core/node/control/recovery.h"
#include "core/node/member/joining/joining.h"
#include "core/node/runtime/data_format.h"
#include "tests/unit/node_cluster.h"
#include "tests/unit/test.h"

#include <string.h>

#define JOIN_MS 10000u

static void expect_refusal(const struct cluster *cluster, size_t number, const char *text)
{
    struct hm_bytes reason = hm_joining_refusal_reason(cluster->nodes[number]);
    assert_int_equal(cluster->nodes[number]->phase, HM_PHASE_JOINING);
    assert_non_null(memmem(reason.data, reason.size, text, strlen(text)));
    assert_false(hm_recovery_has_log(cluster->nodes[number]));
}

TEST(test_a_waiting_host_of_2_0_is_not_admitted_to_a_new_cluster)
{
    struct cluster cluster = {.as_owner = true};
    start(&cluster, "c1", &control_module, false);
    cluster.feature = HM_FEATURE_2_0;
    size_t older = start(&cluster, "older", &host_module, false);
    run_for(&cluster, 3000);
    send_command(&cluster, 0, &HM_MSG(bootstrap_command, .now = true));
    run_for(&cluster, JOIN_MS);
    assert_int_equal(hm_state_feature(cluster.nodes[0]->control.state), HM_FEATURE_LEVEL);
    expect_refusal(&cluster, older, "has level 11 (release 2.0)");
    finish(&cluster);
}

TEST(test_a_journal_of_1_3_is_refused)
{
    HM_LOCAL(hm_buf, error);
    struct cluster cluster = {0};
    struct hm_node *node = cluster.nodes[start(&cluster, "c1", &control_module, false)];
    struct hm_disk_file files[] = {
        {HM_NODE_FORMAT_FILE, hm_bytes_of_text("format 10, written by hivemind 1.3.0\n")},
        {"journal-0000000000000001"}};
    assert_int_equal(hm_data_format_check(node, files, 1, &error), HM_OK);
    assert_int_equal(hm_data_format_check(node, files, 2, &error), HM_WRONG_FEATURE);
    assert_non_null(strstr(hm_buf_text(&error), "to release 2.0.0 first"));
    files[0].content = hm_bytes_of_text("format 11, written by hivemind 2.0.0\n");
    assert_int_equal(hm_data_format_check(node, files, 2, &error), HM_OK);
    finish(&cluster);
}
