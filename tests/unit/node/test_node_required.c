/* Tests a role that requires a second role. The node is ready only while a node with the
 * required role is reachable. */
#include "core/base/memory.h"
#include "tests/unit/node_cluster.h"
#include "tests/unit/test.h"

#include <string.h>

static const char *const app_roles[] = {"app", NULL};
static const char *const app_requires[] = {"dns", NULL};
static const struct hm_module app_module = {.abi = HM_MODULE_ABI,
                                            .kind = HM_MODULE_ROLE,
                                            .name = "app",
                                            .roles = app_roles,
                                            .required_roles = app_requires};

enum { C1, C2, C3, APP, H1, H2, H3, H4, D1 };

/* Uses one ring, so that the dns node's observer is not the node that depends on it. */
static void start_all(struct cluster *cluster, uint64_t seed)
{
    *cluster = (struct cluster){.seed = seed, .rings = 1};
    start(cluster, "c1", &control_module, true);
    start(cluster, "c2", &control_module, false);
    start(cluster, "c3", &control_module, false);
    start(cluster, "app", &app_module, false);
    start(cluster, "h1", &host_module, false);
    start(cluster, "h2", &host_module, false);
    start(cluster, "h3", &host_module, false);
    start(cluster, "h4", &host_module, false);
    run_for(cluster, 20000);
}

static bool app_is_ready(struct cluster *cluster)
{
    return hm_node_is_ready(cluster->nodes[APP]);
}

static void check_verdict(struct cluster *cluster, enum hm_status status, const char *part)
{
    struct hm_arena arena = {0};
    struct hm_message reply;
    struct hm_buf bytes = {0};
    char text[256] = "";
    hm_message_encode(&bytes, &(struct hm_message){.kind = HM_MSG_status_query});
    hm_buf_clear(&cluster->reply);
    hm_node_control(cluster->nodes[APP], cluster->now, 1, hm_buf_view(&bytes));
    drain(cluster, APP);
    assert_int_equal(
        hm_message_decode_only(hm_buf_view(&cluster->reply), HM_MSG_status_reply, &arena, &reply),
        HM_OK);
    memcpy(text, reply.status_reply.verdict.data, reply.status_reply.verdict.size);
    assert_int_equal(reply.status_reply.status, status);
    assert_non_null(strstr(text, part));
    hm_arena_fini(&arena);
    hm_buf_fini(&bytes);
}

TEST(test_a_node_is_not_ready_without_its_required_role)
{
    struct cluster cluster;
    start_all(&cluster, 1);
    assert_false(app_is_ready(&cluster));
    check_verdict(&cluster, HM_NOT_READY, "role dns is required, but no member has it");
    start(&cluster, "d1", &dns_module, false);
    run_for(&cluster, 3000);
    assert_true(app_is_ready(&cluster));
    check_verdict(&cluster, HM_OK, "healthy");
    cluster.dead[D1] = true; /* the quorum removes it */
    run_for(&cluster, 10000);
    assert_false(app_is_ready(&cluster));
    check_verdict(&cluster, HM_NOT_READY, "role dns is required, but no member has it");
    finish(&cluster);
}

/* Without a quorum, no member is removed. The dependent node detects the failure of the required
 * node on its own. */
TEST(test_a_failed_required_node_is_detected_without_a_quorum)
{
    for (uint64_t seed = 0; seed < 8; seed++) {
        struct cluster cluster;
        start_all(&cluster, seed);
        start(&cluster, "d1", &dns_module, false);
        run_for(&cluster, 3000);
        assert_true(app_is_ready(&cluster));
        cluster.dead[C1] = cluster.dead[C2] = true;
        run_for(&cluster, 20000); /* probed repeatedly, and still alive */
        assert_true(app_is_ready(&cluster));
        cluster.dead[D1] = true;
        for (hm_ms until = cluster.now + 15000; app_is_ready(&cluster);) {
            assert_true(cluster.now < until);
            step(&cluster);
        }
        assert_int_equal(members(&cluster, APP), 9);
        check_verdict(&cluster, HM_NOT_READY, "none of the 1 members with that role responds");
        /* It must not flap either. */
        for (hm_ms until = cluster.now + 30000; cluster.now < until;) {
            step(&cluster);
            assert_false(app_is_ready(&cluster));
        }
        hm_node_free(cluster.nodes[D1]);
        boot(&cluster, D1);
        run_for(&cluster, 5000); /* it may try both dead nodes first, for a second each */
        assert_true(app_is_ready(&cluster));
        finish(&cluster);
    }
}

/* Either of two nodes satisfies the requirement, and the node in use may change. */
TEST(test_any_node_with_the_required_role_keeps_readiness)
{
    struct cluster cluster;
    start_all(&cluster, 3);
    start(&cluster, "d1", &dns_module, false);
    size_t second = start(&cluster, "d2", &dns_module, false);
    run_for(&cluster, 3000);
    cluster.dead[C1] = cluster.dead[C2] = true;
    cluster.dead[D1] = true;
    for (hm_ms until = cluster.now + 30000; cluster.now < until;) {
        step(&cluster);
        assert_true(app_is_ready(&cluster));
    }
    cluster.dead[second] = true;
    run_for(&cluster, 15000);
    assert_false(app_is_ready(&cluster));
    finish(&cluster);
}

/* The required node stops and returns within moments. */
TEST(test_a_restart_of_the_required_node_keeps_readiness)
{
    struct cluster cluster;
    start_all(&cluster, 5);
    start(&cluster, "d1", &dns_module, false);
    run_for(&cluster, 3000);
    hm_node_stop(cluster.nodes[D1], cluster.now);
    drain(&cluster, D1);
    run_for(&cluster, 1000);
    assert_true(cluster.stopped[D1]);
    cluster.dead[D1] = true;
    for (hm_ms until = cluster.now + 1500; cluster.now < until;) {
        step(&cluster);
        assert_true(app_is_ready(&cluster));
    }
    hm_node_free(cluster.nodes[D1]);
    boot(&cluster, D1);
    for (hm_ms until = cluster.now + 8000; cluster.now < until;) {
        step(&cluster);
        assert_true(app_is_ready(&cluster));
    }
    finish(&cluster);
}

TEST(test_too_many_tracked_roles_are_refused)
{
    static const char *const many[] = {"a", "b", "c", "d", "e", "f", "g", "h", "i",
                                       "j", "k", "l", "m", "n", "o", "p", "q", NULL};
    HM_LOCAL(hm_buf, error);
    struct cluster cluster = {0};
    struct hm_module module = app_module;
    start(&cluster, "app", &module, false);
    module.tracked_roles = many;
    struct hm_node *node = hm_node_new(&cluster.configs[0], &error);
    assert_int_equal(hm_node_start(node, 1, 1, NULL, 0, &error), HM_TOO_LARGE);
    assert_non_null(strstr(hm_buf_text(&error), "17 roles under `tracked_roles`"));
    hm_node_free(node);
    finish(&cluster);
}
