/* Tests the checks of connectivity to control nodes that `hivemind doctor` uses. */
#include "core/node/connectivity.h"
#include "tests/unit/node_cluster.h"
#include "tests/unit/test.h"

#include <string.h>

enum { HOST = 5, DATAGRAMS = HM_PATH_DATAGRAM | HM_PATH_FULL };

/* Returns the host's result for the path to control node `number`. `*count` gets the number of
 * paths. */
static struct hm_path path_to(struct cluster *cluster, size_t number, uint32_t *count)
{
    struct hm_arena arena = {0};
    struct hm_message reply;
    struct hm_path found = {0};
    struct hm_addr addr = addr_of(number);
    send_command(cluster, HOST, &(struct hm_message){.kind = HM_MSG_paths});
    await_reply(cluster);
    assert_int_equal(
        hm_message_decode_only(hm_buf_view(&cluster->reply), HM_MSG_paths, &arena, &reply), HM_OK);
    *count = reply.paths.paths_count;
    for (uint32_t i = 0; i < *count; i++) {
        if (hm_addr_equal(&reply.paths.paths[i].addr, &addr)) {
            found = reply.paths.paths[i];
        }
    }
    hm_arena_fini(&arena);
    return found;
}

TEST(test_open_paths_are_reported)
{
    struct cluster cluster = {0};
    uint32_t count;
    start_seven(&cluster);
    hm_ms before = cluster.now;
    struct hm_path path = path_to(&cluster, 1, &count);
    assert_int_equal(path.outbound & path.inbound, HM_PATH_ALL);
    assert_true(path.control && path.name.size);
    assert_int_equal(path.wall_ms / 1000, path.own_ms / 1000);
    assert_true(cluster.now - before < 500); /* it does not wait for more */
    finish(&cluster);
}

/* Each direction is tested separately, so the traffic that still arrives reveals what is
 * blocked. */
TEST(test_blocked_paths_are_reported_per_direction)
{
    static const struct {
        size_t number; /* whose firewall drops something */
        bool datagrams;
        uint8_t outbound, inbound;
    } cases[] = {
        {1, true, HM_PATH_STREAM, HM_PATH_ALL},
        {1, false, DATAGRAMS, HM_PATH_ALL},
        {HOST, true, HM_PATH_ALL, HM_PATH_STREAM},
        {HOST, false, HM_PATH_ALL, DATAGRAMS},
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct cluster cluster = {0};
        uint32_t count;
        start_seven(&cluster);
        cluster.no_datagrams[cases[i].number] = cases[i].datagrams;
        cluster.no_streams[cases[i].number] = !cases[i].datagrams;
        struct hm_path path = path_to(&cluster, 1, &count);
        assert_int_equal(count, 3);
        assert_int_equal(path.outbound, cases[i].outbound);
        assert_int_equal(path.inbound, cases[i].inbound);
        finish(&cluster);
    }
}

/* The results of two concurrent requests are not mixed. */
TEST(test_a_concurrent_path_check_is_rejected)
{
    struct cluster cluster = {0};
    start_seven(&cluster);
    send_command(&cluster, HOST, &(struct hm_message){.kind = HM_MSG_paths});
    send_command(&cluster, HOST, &(struct hm_message){.kind = HM_MSG_paths});
    expect_answer(&cluster, HM_BUSY, "already running");
    finish(&cluster);
}

/* The node does not know the control nodes yet. */
TEST(test_paths_are_checked_before_admission)
{
    struct cluster cluster = {0};
    struct hm_arena arena = {0};
    struct hm_message reply;
    start_seven(&cluster);
    cluster.dead[0] = cluster.dead[1] = cluster.dead[2] = true;
    size_t late = start(&cluster, "late", &dns_module, false);
    send_command(&cluster, late, &(struct hm_message){.kind = HM_MSG_paths});
    await_reply(&cluster);
    assert_int_equal(
        hm_message_decode_only(hm_buf_view(&cluster.reply), HM_MSG_paths, &arena, &reply), HM_OK);
    assert_int_equal(reply.paths.paths_count, 0);
    hm_arena_fini(&arena);
    finish(&cluster);
}
