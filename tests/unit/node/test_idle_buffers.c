/* Tests that a node frees the output buffers that a burst has grown. */
#include "tests/node_inside.h"
#include "tests/unit/node_cluster.h"
#include "tests/unit/test.h"

TEST(test_grown_buffers_are_freed)
{
    constexpr size_t host = 5;
    constexpr size_t grown_bytes = 32768;
    struct cluster cluster = {};
    start_seven(&cluster);
    struct hm_node *node = cluster.nodes[host];
    const struct hm_peer peer = {.id = cluster.nodes[0]->id, .addr = addr_of(0)};
    while (node->swim.outbox.bytes.capacity <= grown_bytes) {
        hm_swim_greet(&node->swim, cluster.now, &peer);
    }
    hm_node_tick(node, cluster.now);
    drain(&cluster, host);
    assert_true(node->actions.bytes.capacity > grown_bytes);
    run_for(&cluster, 13000);
    assert_true(node->swim.outbox.bytes.capacity <= 4096);
    assert_true(node->actions.bytes.capacity <= 4096);
    assert_int_equal(members(&cluster, 0), cluster.count);
    finish(&cluster);
}
