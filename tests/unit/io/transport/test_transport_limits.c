/* Tests the transport's limits on unauthenticated peers, streams, bytes and file descriptors. */
#include "tests/unit/io/transport/transport_world.h"

TEST(test_unauthenticated_streams_are_closed)
{
    struct world world;
    const struct hm_transport_limits limits = {.handshake_ms = 100};
    uint8_t random[HM_PREAMBLE_RANDOM_BYTES] = {0};
    uint8_t preamble[HM_PREAMBLE_BYTES];
    uint8_t answer[HM_GREETING_BYTES];
    world_init(&world);
    start(&world, &world.a, &ours, &limits);
    const struct hm_transport_counters *counters = hm_transport_counters(world.a.transport);
    /* A peer that uses a different protocol. */
    int http = connect_plain_socket(&world.a.addr, SOCK_STREAM);
    put(http, hm_bytes_of_text("GET / HTTP/1.1\r\nHost: x\r\n\r\n"));
    UNTIL(&world, counters->malformed == 1);
    /* A peer that sends nothing. */
    int mute = connect_plain_socket(&world.a.addr, SOCK_STREAM);
    UNTIL(&world, counters->unsealed == 1);
    UNTIL(&world, is_closed(mute));
    /* Peers that know the key's id but not the key. One claims a long frame, and one sends a
     * frame that fails to decrypt. */
    int liar = connect_plain_socket(&world.a.addr, SOCK_STREAM);
    int thief = connect_plain_socket(&world.a.addr, SOCK_STREAM);
    hm_preamble_make(&ours, 0, random, preamble);
    put(liar, (struct hm_bytes){preamble, sizeof preamble});
    put(thief, (struct hm_bytes){preamble, sizeof preamble});
    struct hm_buf frame = {0};
    hm_put_u32(&frame, 1u << 20);
    put(liar, hm_buf_view(&frame));
    UNTIL(&world, counters->malformed == 2);
    hm_buf_clear(&frame);
    struct hm_stream_seal seal;
    UNTIL(&world, recv(thief, answer, sizeof answer, MSG_DONTWAIT) == (ssize_t)sizeof answer);
    hm_greeting_make(&theirs, 0, random, &(struct hm_id){{0}}, preamble, answer, &seal);
    hm_stream_seal(&seal, hm_bytes_of_text("01234567"), &frame);
    put(thief, hm_buf_view(&frame));
    UNTIL(&world, counters->unsealed == 2);
    UNTIL(&world, is_closed(thief));
    assert_int_equal(world.a.payloads, 0);
    close(http);
    close(mute);
    close(liar);
    close(thief);
    hm_buf_fini(&frame);
    world_fini(&world);
}

TEST(test_unauthenticated_streams_are_limited_per_host)
{
    struct world world;
    const struct hm_transport_limits limits = {.unproved_per_host_max = 2};
    int fds[5];
    world_init(&world);
    start(&world, &world.a, &ours, &limits);
    start(&world, &world.b, &ours, NULL);
    for (size_t i = 0; i < 5; i++) {
        fds[i] = connect_plain_socket(&world.a.addr, SOCK_STREAM);
    }
    UNTIL(&world, hm_transport_counters(world.a.transport)->turned_away == 3);
    for (size_t i = 0; i < 5; i++) {
        close(fds[i]);
    }
    /* Closing those connections frees their slots. Authenticated streams do not count toward the
     * limit. */
    while (world.a.payloads < 3) {
        size_t payloads = world.a.payloads;
        size_t downs = world.b.downs;
        send_text(&world.b, &world.a.addr, true, "hello");
        UNTIL(&world, world.a.payloads > payloads || world.b.downs > downs);
    }
    world_fini(&world);
}

/* At the limit of unauthenticated connections, a member can still connect, by evicting an idle
 * connection. */
TEST(test_unauthenticated_peers_do_not_block_members)
{
    struct world world;
    const struct hm_transport_limits limits = {.unproved_max = 2, .handshake_ms = GUARD_MS};
    uint8_t random[HM_PREAMBLE_RANDOM_BYTES] = {0};
    uint8_t preamble[HM_PREAMBLE_BYTES];
    uint8_t answer[HM_PREAMBLE_BYTES];
    world_init(&world);
    start(&world, &world.a, &ours, &limits);
    start(&world, &world.b, &ours, NULL);
    const struct hm_transport_counters *counters = hm_transport_counters(world.a.transport);
    int greeted = connect_plain_socket(&world.a.addr, SOCK_STREAM);
    hm_preamble_make(&ours, 0, random, preamble);
    put(greeted, (struct hm_bytes){preamble, sizeof preamble});
    UNTIL(&world, recv(greeted, answer, sizeof answer, MSG_DONTWAIT) == (ssize_t)sizeof answer);
    int first = connect_plain_socket(&world.a.addr, SOCK_STREAM);
    int second = connect_plain_socket(&world.a.addr, SOCK_STREAM);
    UNTIL(&world, counters->turned_away == 1);
    UNTIL(&world, is_closed(first));
    send_text(&world.b, &world.a.addr, true, "hello");
    UNTIL(&world, world.a.payloads == 1 || world.b.downs > 0);
    assert_int_equal(world.b.downs, 0);
    assert_true(is_closed(second));
    assert_false(is_closed(greeted));
    close(greeted);
    close(first);
    close(second);
    world_fini(&world);
}

/* At the limit of streams, a new stream evicts the stream that has been idle longest. */
TEST(test_a_new_stream_evicts_the_longest_idle_stream)
{
    struct world world;
    struct end third = {0};
    const struct hm_transport_limits limits = {.accepted_max = 1};
    world_init(&world);
    start(&world, &world.a, &ours, &limits);
    start(&world, &world.b, &ours, NULL);
    start(&world, &third, &ours, NULL);
    send_text(&world.b, &world.a.addr, true, "hello");
    UNTIL(&world, world.a.payloads == 1);
    send_text(&third, &world.a.addr, true, "hello");
    UNTIL(&world, world.a.payloads == 2 && world.b.downs == 1);
    send_text(&third, &world.a.addr, true, "still here");
    UNTIL(&world, world.a.payloads == 3);
    assert_int_equal(third.downs, 0);
    hm_transport_free(third.transport);
    hm_buf_fini(&third.last);
    world_fini(&world);
}

/* The order of eviction depends on the last use of a stream, not on its age. */
TEST(test_a_used_stream_outlasts_a_newer_stream)
{
    struct world world;
    struct end idle = {0};
    struct end newest = {0};
    world_init(&world);
    start(&world, &world.a, &ours, &(struct hm_transport_limits){.accepted_max = 2});
    start(&world, &world.b, &ours, NULL);
    start(&world, &idle, &ours, NULL);
    start(&world, &newest, &ours, NULL);
    struct end *senders[] = {&world.b, &idle, &world.b, &newest};
    for (size_t i = 0; i < HM_COUNT(senders); i++) {
        send_text(senders[i], &world.a.addr, true, "hello");
        UNTIL(&world, world.a.payloads == i + 1);
    }
    UNTIL(&world, world.b.downs + idle.downs > 0);
    assert_int_equal(world.b.downs, 0);
    const struct hm_transport_counters *counters = hm_transport_counters(world.a.transport);
    assert_int_equal(counters->streams_in, 2);
    assert_int_equal(counters->streams_in_max, 2);
    assert_int_equal(hm_transport_counters(world.b.transport)->streams_out, 1);
    assert_int_equal(hm_transport_counters(idle.transport)->streams_out, 0);
    hm_transport_free(idle.transport);
    hm_transport_free(newest.transport);
    UNTIL(&world, counters->streams_in == 1);
    world_fini(&world);
}

/* A peer that floods slow requests gets only its fair share of turns. */
TEST(test_streams_take_turns)
{
    struct world world;
    struct end third = {0};
    world_start(&world, NULL);
    start(&world, &third, &ours, NULL);
    send_text(&world.b, &world.a.addr, true, "hello");
    send_text(&third, &world.a.addr, true, "hello");
    UNTIL(&world, world.a.payloads == 2);
    world.a.answer_ms = 1;
    for (size_t i = 0; i < 1000; i++) {
        send_text(&world.b, &world.a.addr, true, "a question");
    }
    send_text(&third, &world.a.addr, true, "mine");
    UNTIL(&world, world.a.bytes % 10 == 4); /* each flood request has 10 bytes */
    assert_in_range(world.a.payloads, 3, 500);
    world.a.answer_ms = 0;
    hm_transport_free(third.transport);
    hm_buf_fini(&third.last);
    world_fini(&world);
}

/* Connects as another cluster does, and proves the key of the federation. */
static int other_cluster(struct world *world, const struct hm_key *key)
{
    uint8_t random[HM_PREAMBLE_RANDOM_BYTES] = {0};
    uint8_t ours_sent[HM_PREAMBLE_BYTES];
    uint8_t answer[HM_PREAMBLE_BYTES];
    struct hm_stream_seal seal;
    struct hm_buf frame = {0};
    int fd = connect_plain_socket(&world->a.addr, SOCK_STREAM);
    hm_preamble_make(key, 0, random, ours_sent);
    put(fd, (struct hm_bytes){ours_sent, sizeof ours_sent});
    UNTIL(world, recv(fd, answer, sizeof answer, MSG_DONTWAIT) == (ssize_t)sizeof answer);
    hm_stream_seal_init(&seal, key, ours_sent, answer, HM_STREAM_FROM_CONNECTOR);
    hm_cluster_seal(&seal, (struct hm_bytes){0}, &frame);
    uint64_t frames = hm_transport_counters(world->a.transport)->frames_in;
    put(fd, hm_buf_view(&frame));
    UNTIL(world, hm_transport_counters(world->a.transport)->frames_in > frames);
    hm_buf_fini(&frame);
    return fd;
}

/* Begins a frame of `size` bytes, and sends all but the last one. */
static void begin_frame(struct world *world, int fd, uint32_t size)
{
    struct hm_buf frame = {0};
    hm_put_u32(&frame, size);
    memset(hm_buf_extend(&frame, size - 1), 0, size - 1);
    for (size_t at = 0; at < frame.size;) {
        ssize_t done = send(fd, frame.data + at, frame.size - at, MSG_DONTWAIT | MSG_NOSIGNAL);
        at += done > 0 ? (size_t)done : 0;
        uv_run(&world->loop, UV_RUN_NOWAIT);
    }
    hm_buf_fini(&frame);
}

TEST(test_many_short_unfinished_frames_reach_the_limit)
{
    struct world world;
    int fds[3];
    world_init(&world);
    start(&world, &world.a, &ours, &(struct hm_transport_limits){.in_bytes_max = 2500});
    hm_transport_federate(world.a.transport, &theirs);
    HM_EACH(fds, HM_COUNT(fds), fd) {
        *fd = other_cluster(&world, &theirs);
        begin_frame(&world, *fd, 1000);
    }
    UNTIL(&world, hm_transport_counters(world.a.transport)->turned_away == 1);
    HM_EACH(fds, HM_COUNT(fds), fd) {
        close(*fd);
    }
    world_fini(&world);
}

/* Limits the memory that incomplete frames use. */
TEST(test_unfinished_frames_are_limited)
{
    struct world world;
    const struct hm_transport_limits limits = {.in_bytes_max = 1u << 20};
    int fds[HM_CLUSTER_STREAMS_MAX + 1];
    world_init(&world);
    start(&world, &world.a, &ours, &limits);
    hm_transport_federate(world.a.transport, &theirs);
    const struct hm_transport_counters *counters = hm_transport_counters(world.a.transport);
    /* Frames from another cluster have a lower size limit. */
    int large = other_cluster(&world, &theirs);
    struct hm_buf size = {0};
    hm_put_u32(&size, HM_CLUSTER_FRAME_BYTES_MAX);
    put(large, hm_buf_view(&size));
    UNTIL(&world, is_closed(large));
    assert_int_equal(counters->malformed, 1);
    /* The oldest incomplete frame is evicted. */
    int slow = other_cluster(&world, &theirs);
    begin_frame(&world, slow, 700000);
    assert_false(is_closed(slow));
    hm_ms begun = hm_transport_now(world.a.transport);
    while (hm_transport_now(world.a.transport) <= begun) {
        uv_run(&world.loop, UV_RUN_NOWAIT);
    }
    int next = other_cluster(&world, &theirs);
    begin_frame(&world, next, 700000);
    UNTIL(&world, is_closed(slow));
    assert_false(is_closed(next));
    /* Many short frames also cause evictions. */
    close(next);
    for (size_t i = 0; i < 5; i++) {
        fds[i] = other_cluster(&world, &theirs);
        begin_frame(&world, fds[i], 200000);
    }
    begun = hm_transport_now(world.a.transport);
    while (hm_transport_now(world.a.transport) <= begun) {
        uv_run(&world.loop, UV_RUN_NOWAIT);
    }
    next = other_cluster(&world, &theirs);
    begin_frame(&world, next, 700000);
    UNTIL(&world, HM_SUM(fds, 5, fd, is_closed(*fd)) >= 4);
    assert_false(is_closed(next));
    HM_EACH(fds, 5, fd) {
        close(*fd);
    }
    /* The number of streams from other clusters is limited. */
    for (size_t i = 0; i <= HM_CLUSTER_STREAMS_MAX; i++) {
        fds[i] = other_cluster(&world, &theirs);
    }
    UNTIL(&world, is_closed(next) && is_closed(fds[0]));
    assert_false(is_closed(fds[HM_CLUSTER_STREAMS_MAX]));
    for (size_t i = 0; i <= HM_CLUSTER_STREAMS_MAX; i++) {
        close(fds[i]);
    }
    close(large);
    close(slow);
    close(next);
    hm_buf_fini(&size);
    world_fini(&world);
}

/* The listener pauses while no descriptors are left, and resumes when some are free. */
TEST(test_the_listener_pauses_while_descriptors_are_exhausted)
{
    struct world world;
    struct rlimit before;
    world_start(&world, NULL);
    assert_int_equal(getrlimit(RLIMIT_NOFILE, &before), 0);
    int fd = connect_plain_socket(&world.a.addr, SOCK_STREAM);
    struct rlimit tight = {(rlim_t)fd + 1, before.rlim_max};
    assert_int_equal(setrlimit(RLIMIT_NOFILE, &tight), 0);
    size_t turns = 0;
    send_text(&world.b, &world.a.addr, true, "no socket for this one");
    send_text(&world.b, &world.a.addr, false, "still works");
    UNTIL(&world, world.a.datagrams == 1 && world.b.downs == 1);
    assert_int_equal(world.b.why, HM_BUSY);
    /* A loop that spins on the listener makes thousands of turns. */
    for (hm_ms from = uv_now(&world.loop); uv_now(&world.loop) < from + 250; turns++) {
        uv_run(&world.loop, UV_RUN_ONCE);
    }
    assert_true(turns < 50);
    assert_int_equal(setrlimit(RLIMIT_NOFILE, &before), 0);
    send_text(&world.b, &world.a.addr, true, "now");
    UNTIL(&world, world.a.payloads == 1);
    close(fd);
    world_fini(&world);
}

/* Peers choose the addresses for replies, and may never read from them. */
TEST(test_all_queues_together_have_a_limit)
{
    HM_LOCAL(hm_buf, error);
    HM_LOCAL(hm_buf, payload);
    struct world world;
    struct hm_sockets silent[10];
    struct hm_addr any;
    world_init(&world);
    start(&world, &world.a, &ours, NULL);
    assert_true(hm_addr_parse("127.0.0.1", 0, &any));
    memset(hm_buf_extend(&payload, 1u << 20), 'x', 1u << 20);
    HM_EACH(silent, HM_COUNT(silent), peer) {
        assert_int_equal(hm_sockets_open(&any, peer, &error), HM_OK);
        for (size_t i = 0; i < 30; i++) { /* each queue stays below its own limit */
            send_bytes(world.a.transport, &peer->addr, true, hm_buf_view(&payload));
        }
    }
    hm_transport_flush(world.a.transport);
    assert_in_range(world.a.downs, 1, 2);
    assert_int_equal(world.a.why, HM_FULL);
    HM_EACH(silent, HM_COUNT(silent), peer) {
        hm_sockets_close(peer);
    }
    world_fini(&world);
}

/* Unauthenticated peers cannot exhaust a low file descriptor limit. */
TEST(test_unauthenticated_peers_cannot_exhaust_a_low_descriptor_limit)
{
    struct world world;
    struct rlimit before;
    int fds[40];
    world_init(&world);
    assert_int_equal(getrlimit(RLIMIT_NOFILE, &before), 0);
    struct rlimit few = {160, before.rlim_max};
    assert_int_equal(setrlimit(RLIMIT_NOFILE, &few), 0);
    start(&world, &world.a, &ours, NULL);
    assert_int_equal(setrlimit(RLIMIT_NOFILE, &before), 0);
    const struct hm_transport_counters *counters = hm_transport_counters(world.a.transport);
    for (size_t i = 0; i < 40; i++) {
        fds[i] = connect_plain_socket(&world.a.addr, SOCK_STREAM);
    }
    UNTIL(&world, counters->turned_away == 20);
    for (size_t i = 0; i < 40; i++) {
        close(fds[i]);
    }
    world_fini(&world);
}
