/* Tests two transports on loopback: message delivery, refusals and notifications. */
#include "core/io/transport/transport_internal.h"
#include "tests/unit/io/transport/transport_world.h"
#include "tests/unit/process_name.h"

TEST(test_datagrams_are_delivered_in_both_directions)
{
    struct world world;
    world_start(&world, NULL);
    hm_transport_set_cluster(world.a.transport, 77);
    send_text(&world.a, &world.b.addr, false, "ping");
    UNTIL(&world, world.b.datagrams == 1);
    assert_true(last_is(&world.b, "ping"));
    assert_int_equal(world.b.cluster, 77);
    for (int i = 0; i < 100; i++) { /* several batches */
        send_text(&world.b, &world.a.addr, false, "pong");
    }
    UNTIL(&world, world.a.datagrams == 100);
    assert_int_equal(world.a.cluster, 0);
    assert_int_equal(world.a.payloads + world.a.ups + world.a.downs, 0);
    /* A payload that is too long for a datagram is sent over the stream. */
    struct hm_buf longer = {0};
    memset(hm_buf_extend(&longer, HM_WIRE_DATAGRAM_BYTES_MAX + 1), 'x', longer.size);
    send_bytes(world.a.transport, &world.b.addr, false, hm_buf_view(&longer));
    UNTIL(&world, world.b.payloads == 1);
    hm_buf_fini(&longer);
    world_fini(&world);
}

/* A brief datagram reaches only a peer that has received a full one, in this cluster. */
TEST(test_a_brief_datagram_needs_an_earlier_full_datagram)
{
    struct world world;
    world_start(&world, NULL);
    give_key(&world.a, 1);
    give_key(&world.b, 2);
    const struct hm_transport_counters *counters = hm_transport_counters(world.b.transport);
    send_as_node(&world.a, node_at(&world.b), BRIEFLY, "waits for the answer to a hello");
    UNTIL(&world, world.b.datagrams == 1);
    assert_int_equal(world.b.form, HM_SEAL_BOUND);
    for (unsigned turn = 0; turn < 2; turn++) {
        size_t before = world.b.datagrams;
        hm_transport_set_cluster(world.a.transport, 77 + turn);
        send_as_node(&world.a, node_at(&world.b), BRIEFLY, "lost");
        UNTIL(&world, counters->unknown == turn + 1);
        send_as_node(&world.a, node_at(&world.b), IN_FULL, "full");
        UNTIL(&world, world.b.datagrams == before + 1);
        world.b.cluster = 0;
        send_as_node(&world.a, node_at(&world.b), BRIEFLY, "brief");
        UNTIL(&world, world.b.datagrams == before + 2);
        assert_int_equal(world.b.cluster, 77 + turn);
    }
    assert_int_equal(counters->unsealed + world.a.datagrams, 0);
    world_fini(&world);
}

/* A VM that is restored from a memory snapshot would otherwise reuse nonces. */
TEST(test_a_new_salt_prevents_nonce_reuse)
{
    struct world world;
    world_start(&world, NULL);
    give_key(&world.a, 1);
    give_key(&world.b, 2);
    send_as_node(&world.a, node_at(&world.b), IN_FULL, "before");
    UNTIL(&world, world.b.datagrams == 1);
    hm_transport_hold(world.a.transport, &world.b.addr, true);
    UNTIL(&world, world.a.ups == 1);
    uint64_t salt = world.a.transport->sealer.salt;
    world.a.transport->wall_ahead -= 20000;
    UNTIL(&world, world.a.ups == 2); /* with a new key */
    assert_int_not_equal(world.a.transport->sealer.salt, salt);
    send_as_node(&world.a, node_at(&world.b), BRIEFLY, "after");
    UNTIL(&world, world.b.datagrams == 2);
    world_fini(&world);
}

TEST(test_ipv6_and_dual_stack_sockets_deliver_messages)
{
    struct world world;
    world_init(&world);
    start_at(&world, &world.a, &ours, "::1", NULL);
    start_at(&world, &world.b, &ours, "::", NULL); /* reached over IPv4 as well */
    struct hm_addr six = world.a.addr;
    struct hm_addr four;
    six.port = world.b.addr.port;
    send_text(&world.a, &six, false, "six");
    UNTIL(&world, world.b.datagrams == 1);
    send_text(&world.a, &six, true, "six");
    UNTIL(&world, world.b.payloads == 1);
    hm_transport_free(world.a.transport);
    start(&world, &world.a, &ours, NULL);
    assert_true(hm_addr_parse("127.0.0.1", world.b.addr.port, &four));
    send_text(&world.a, &four, false, "four");
    UNTIL(&world, world.b.datagrams == 2);
    assert_true(last_is(&world.b, "four"));
    send_text(&world.b, &world.a.addr, false, "back");
    UNTIL(&world, world.a.datagrams == 1);
    send_text(&world.b, &world.a.addr, true, "stream back");
    UNTIL(&world, world.a.payloads == 1);
    /* An IPv6 socket also reports a refusal over IPv4. */
    hm_transport_free(world.a.transport);
    world.a.transport = NULL;
    send_text(&world.b, &world.a.addr, false, "gone?");
    UNTIL(&world, world.b.refusals == 1);
    assert_true(hm_addr_equal(&world.b.about, &world.a.addr));
    world_fini(&world);
}

TEST(test_ten_megabytes_arrive_in_order)
{
    struct world world;
    struct hm_random random;
    uint32_t crc = 0;
    size_t sent = 0;
    size_t bytes = 0;
    struct hm_buf payload = {0};
    world_init(&world);
    hm_random_init(&random, 5);
    start(&world, &world.a, &ours, NULL);
    start(&world, &world.b, &ours, NULL);
    while (bytes < 10u << 20) {
        hm_buf_clear(&payload);
        size_t size = (size_t)hm_random_below(&random, 300000);
        hm_random_fill(&random, hm_buf_extend(&payload, size), size);
        crc = hm_crc32c(crc, hm_buf_view(&payload));
        bytes += size;
        sent++;
        send_bytes(world.a.transport, &world.b.addr, true, hm_buf_view(&payload));
    }
    UNTIL(&world, world.b.payloads == sent);
    assert_int_equal(world.b.bytes, bytes);
    assert_int_equal(world.b.crc, crc);
    assert_int_equal(world.a.ups, 1);
    assert_int_equal(world.a.downs, 0);
    /* An oversized payload is dropped. A message of the maximum size arrives, with its envelope. */
    hm_buf_clear(&payload);
    memset(hm_buf_extend(&payload, HM_WIRE_MESSAGE_BYTES_MAX + 100), 'm',
           HM_WIRE_MESSAGE_BYTES_MAX + 100);
    send_bytes(world.a.transport, &world.b.addr, true, hm_buf_view(&payload));
    payload.size = HM_WIRE_MESSAGE_BYTES_MAX + 36;
    send_bytes(world.a.transport, &world.b.addr, true, hm_buf_view(&payload));
    UNTIL(&world, world.b.payloads == sent + 1);
    assert_int_equal(world.b.bytes, bytes + HM_WIRE_MESSAGE_BYTES_MAX + 36);
    hm_buf_fini(&payload);
    world_fini(&world);
}

static void on_cluster_request(void *context, uint64_t number, struct hm_bytes question)
{
    struct end *end = context;
    assert_true(hm_bytes_equal(question, hm_bytes_of_text("question")));
    hm_transport_answer(end->transport, number, hm_buf_view(&end->last));
}

static void on_cluster_answered(void *context, uint64_t call, enum hm_status status,
                                struct hm_bytes answer)
{
    struct end *end = context;
    end->ups = (size_t)call;
    end->why = status;
    end->bytes = answer.size;
}

/* Two clusters have separate cluster keys, and share a federation key for requests between them. */
TEST(test_clusters_exchange_requests_with_the_federation_key)
{
    struct world world;
    world_init(&world);
    start(&world, &world.a, &ours, NULL);
    start(&world, &world.b, &theirs, NULL);
    struct end *ends[] = {&world.a, &world.b};
    const struct hm_key old = {{3}, {0}};
    const struct hm_key both = {{4}, {3}};
    for (size_t i = 0; i < 2; i++) {
        ends[i]->transport->events.cluster_request = on_cluster_request;
        ends[i]->transport->events.cluster_answered = on_cluster_answered;
    }
    /* Requests fail without a federation key, and with a wrong key. */
    hm_transport_request(world.a.transport, &world.b.addr, 1, hm_bytes_of_text("question"));
    UNTIL(&world, world.a.ups == 1);
    assert_int_equal(world.a.why, HM_UNSEALED);
    hm_transport_federate(world.a.transport, &old);
    hm_transport_request(world.a.transport, &world.b.addr, 2, hm_bytes_of_text("question"));
    UNTIL(&world, world.a.ups == 2);
    assert_int_equal(world.a.why, HM_UNSEALED);
    /* During key rotation, the old key is also accepted. */
    hm_transport_federate(world.b.transport, &both);
    const size_t answer_bytes = 64u << 10;
    memset(hm_buf_extend(&world.b.last, answer_bytes), 'x', answer_bytes);
    hm_transport_request(world.a.transport, &world.b.addr, 3, hm_bytes_of_text("question"));
    UNTIL(&world, world.a.ups == 3);
    assert_int_equal(world.a.why, HM_OK);
    assert_int_equal(world.a.bytes, answer_bytes);
    /* Messages that a cluster sends to its own nodes are not delivered in a different cluster. */
    assert_int_equal(world.b.payloads, 0);
    struct hm_addr gone = world.b.addr;
    hm_transport_free(world.b.transport);
    world.b.transport = NULL;
    hm_transport_request(world.a.transport, &gone, 4, hm_bytes_of_text("question"));
    UNTIL(&world, world.a.ups == 4);
    assert_int_equal(world.a.why, HM_UNREACHABLE);
    world_fini(&world);
}

TEST(test_a_peer_with_another_key_gets_no_reply)
{
    struct world world;
    world_init(&world);
    start(&world, &world.a, &ours, NULL);
    start(&world, &world.b, &theirs, NULL);
    send_text(&world.a, &world.b.addr, false, "hello");
    send_text(&world.a, &world.b.addr, true, "hello");
    UNTIL(&world, world.a.downs == 1);
    assert_int_equal(world.a.why, HM_UNSEALED);
    assert_true(hm_addr_equal(&world.a.about, &world.b.addr));
    UNTIL(&world, hm_transport_counters(world.b.transport)->unsealed == 2);
    assert_int_equal(world.b.datagrams + world.b.payloads, 0);
    assert_int_equal(hm_transport_counters(world.b.transport)->frames_out, 0);
    world_fini(&world);
}

TEST(test_an_unreachable_peer_is_reported_and_retried_with_backoff)
{
    struct world world;
    world_start(&world, NULL);
    struct hm_addr gone = world.b.addr;
    hm_transport_free(world.b.transport);
    world.b.transport = NULL;
    for (size_t i = 1; i <= 3; i++) {
        send_text(&world.a, &gone, false, "there?");
        UNTIL(&world, world.a.refusals >= i);
        assert_true(hm_addr_equal(&world.a.about, &gone));
    }
    send_text(&world.a, &gone, true, "there?");
    UNTIL(&world, world.a.downs == 1);
    assert_int_equal(world.a.why, HM_UNREACHABLE);
    /* The next one waits for the backoff, then fails as well. */
    send_text(&world.a, &gone, true, "there?");
    UNTIL(&world, world.a.downs == 2);
    /* A refusal does not suppress datagrams from other peers. */
    start(&world, &world.b, &ours, NULL);
    size_t before = world.a.refusals;
    send_text(&world.a, &gone, false, "there?");
    send_text(&world.a, &world.b.addr, false, "you?");
    send_text(&world.b, &world.a.addr, false, "me");
    UNTIL(&world, world.a.refusals > before && world.a.datagrams == 1 && world.b.datagrams == 1);
    world_fini(&world);
}

/* An ICMP error is trusted only if it quotes the datagram and a TCP connection is also refused. */
TEST(test_refusals_need_proof)
{
    const char *addresses[] = {"127.0.0.1", "[::1]"};
    for (size_t i = 0; i < 2; i++) {
        struct world world;
        struct hm_addr gone;
        world_init(&world);
        start_at(&world, &world.a, &ours, addresses[i], NULL);
        start_at(&world, &world.b, &ours, addresses[i], NULL);
        const struct hm_transport_counters *counters = hm_transport_counters(world.a.transport);
        /* Forged ICMP errors, from an attacker who saw no frame, or only a frame to a different
         * peer. */
        const uint8_t guessed[HM_REFUSAL_QUOTE_BYTES] = {HM_SEAL_VERSION};
        hm_port_unreachable_handle_icmp(world.a.transport, &world.b.addr,
                                        (struct hm_bytes){guessed, 32});
        hm_port_unreachable_handle_icmp(world.a.transport, &world.b.addr,
                                        (struct hm_bytes){guessed, 0});
        gone = world.b.addr;
        gone.port = (uint16_t)(gone.port + 1);
        struct hm_buf seen = {0};
        hm_seal_shared(&world.a.transport->sealer, 0, hm_bytes_of_text("there?"), &seen);
        hm_port_unreachable_note_sent(world.a.transport, &gone, hm_buf_view(&seen));
        hm_port_unreachable_handle_icmp(world.a.transport, &world.b.addr, hm_buf_view(&seen));
        assert_int_equal(counters->unmatched_icmp_errors, 3);
        assert_int_equal(world.a.transport->check_count, 0);
        hm_buf_fini(&seen);
        /* Simulates a firewall that rejects only datagrams, by closing the UDP socket. */
        int udp = world.b.transport->sockets.udp;
        int other = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
        assert_int_equal(dup2(other, udp), udp);
        close(other);
        send_text(&world.a, &world.b.addr, false, "there?");
        UNTIL(&world, world.a.transport->check_count == 1);
        UNTIL(&world, world.a.transport->check_count == 0);
        assert_int_equal(world.a.refusals, 0);
        /* Nothing listens on UDP or TCP. The refusal is reported several times, because only one
         * ICMP error may arrive. */
        gone = world.b.addr;
        hm_transport_free(world.b.transport);
        world.b.transport = NULL;
        send_text(&world.a, &gone, false, "there?");
        UNTIL(&world, world.a.refusals == 3);
        assert_int_equal(counters->unmatched_icmp_errors, 3);
        world_fini(&world);
    }
}

TEST(test_a_restarted_peer_is_reconnected)
{
    struct world world;
    char where[HM_ADDR_TEXT_BYTES];
    world_start(&world, NULL);
    send_text(&world.a, &world.b.addr, true, "one");
    UNTIL(&world, world.b.payloads == 1);
    hm_transport_free(world.b.transport);
    UNTIL(&world, world.a.downs == 1);
    assert_int_equal(world.a.why, HM_IO);
    start_at(&world, &world.b, &ours, hm_addr_format(&world.b.addr, where), NULL);
    send_text(&world.a, &world.b.addr, true, "two");
    UNTIL(&world, world.b.payloads == 2);
    assert_true(last_is(&world.b, "two"));
    assert_int_equal(world.a.ups, 2);
    world_fini(&world);
}

/* The reconnect backoff is long after a long outage, but a message from the node resets it. */
TEST(test_a_node_that_is_reachable_again_is_not_kept_waiting)
{
    struct world world;
    char where[HM_ADDR_TEXT_BYTES];
    const struct hm_transport_limits patient = {.backoff_min_ms = 25, .backoff_max_ms = 60000};
    world_init(&world);
    start(&world, &world.a, &ours, &patient);
    start(&world, &world.b, &ours, NULL);
    hm_transport_free(world.b.transport);
    hm_ms back = uv_now(&world.loop);
    for (hm_ms waited = 0; waited < 1500;) {
        size_t downs = world.a.downs;
        send_text(&world.a, &world.b.addr, true, "there?");
        UNTIL(&world, world.a.downs > downs);
        waited = uv_now(&world.loop) - back;
        back += waited;
    }
    start_at(&world, &world.b, &ours, hm_addr_format(&world.b.addr, where), NULL);
    give_key(&world.a, 1);
    give_key(&world.b, 2);
    send_as_node(&world.a, node_at(&world.b), BY_STREAM, "at last");
    send_as_node(&world.b, node_at(&world.a), IN_FULL, "here");
    UNTIL(&world, world.b.payloads == 1);
    assert_true(uv_now(&world.loop) - back < 2500); /* the backoff would be 3000 ms or more */
    world_fini(&world);
}

/* TCP retransmits a lost SYN after a second at the earliest. */
TEST(test_a_node_that_is_reachable_again_is_connected_again)
{
    struct world world;
    int first; /* fills the listen backlog */
    world_start(&world, NULL);
    /* A listener with a full backlog ignores new connections, like a partitioned network. */
    hm_watch_set(world.b.transport->tcp, 0);
    assert_int_equal(listen(world.b.transport->sockets.tcp, 0), 0);
    (void)!hm_out_connect(world.b.transport, &world.b.addr, &first);
    give_key(&world.a, 1);
    give_key(&world.b, 2);
    send_as_node(&world.a, node_at(&world.b), BY_STREAM, "at last");
    for (uv_timer_start(&world.guard, on_guard, 1100, 0); !world.late;) {
        uv_run(&world.loop, UV_RUN_ONCE);
    }
    world.late = false;
    uv_timer_start(&world.guard, on_guard, 700, 0);
    hm_watch_set(world.b.transport->tcp, HM_WATCH_READ);
    send_as_node(&world.b, node_at(&world.a), IN_FULL, "here");
    UNTIL(&world, world.b.payloads);
    close(first);
    world_fini(&world);
}

TEST(test_idle_streams_are_closed_and_return)
{
    struct world world;
    const struct hm_transport_limits limits = {.idle_ms = 20};
    world_init(&world);
    start(&world, &world.a, &ours, &limits);
    start(&world, &world.b, &ours, NULL);
    send_text(&world.a, &world.b.addr, true, "one");
    UNTIL(&world, world.b.payloads == 1 && world.a.downs == 1);
    assert_int_equal(world.a.why, HM_OK);
    send_text(&world.a, &world.b.addr, true, "two");
    UNTIL(&world, world.b.payloads == 2);
    world_fini(&world);
}

TEST(test_held_streams_stay_open_while_idle)
{
    struct world world;
    char where[HM_ADDR_TEXT_BYTES];
    const struct hm_transport_limits limits = {.idle_ms = 20, .hold_after_ms = 5};
    world_start(&world, &limits);
    hm_transport_hold(world.a.transport, &world.b.addr, true);
    UNTIL(&world, world.a.ups == 1);
    /* An idle stream is closed unless it is held. The held stream stays open, although it is
     * idle longer. */
    send_text(&world.b, &world.a.addr, true, "hello");
    UNTIL(&world, world.b.downs == 1);
    assert_int_equal(world.a.downs, 0);
    hm_transport_free(world.b.transport);
    UNTIL(&world, world.a.downs == 1);
    assert_int_equal(world.a.why, HM_IO);
    start_at(&world, &world.b, &ours, hm_addr_format(&world.b.addr, where), NULL);
    UNTIL(&world, world.a.ups == 2);
    hm_transport_hold(world.a.transport, &world.b.addr, false);
    UNTIL(&world, world.a.why == HM_OK);
    /* A stream that is held only briefly is never connected. */
    hm_transport_hold(world.a.transport, &world.b.addr, true);
    hm_transport_hold(world.a.transport, &world.b.addr, false);
    send_text(&world.b, &world.a.addr, true, "hello");
    UNTIL(&world, world.a.payloads == 2);
    assert_int_equal(world.a.ups, 2);
    assert_int_equal(world.b.payloads, 0);
    world_fini(&world);
}

/* The delay before connecting a held stream does not apply to queued messages. */
TEST(test_a_pinned_peer_is_contacted_immediately)
{
    struct world world;
    const struct hm_transport_limits limits = {.hold_after_ms = 3600000};
    world_start(&world, &limits);
    hm_transport_hold(world.a.transport, &world.b.addr, true);
    send_text(&world.a, &world.b.addr, true, "hello");
    UNTIL(&world, world.b.payloads == 1);
    world_fini(&world);
}

TEST(test_the_queue_for_a_peer_that_does_not_read_is_bounded)
{
    struct world world;
    struct hm_sockets silent;
    struct hm_buf error = {0};
    struct hm_buf payload = {0};
    struct hm_addr any;
    const struct hm_transport_limits limits = {.queue_bytes_max = 1u << 20, .handshake_ms = 50};
    world_init(&world);
    start(&world, &world.a, &ours, &limits);
    assert_true(hm_addr_parse("127.0.0.1", 0, &any));
    assert_int_equal(hm_sockets_open(&any, &silent, &error), HM_OK); /* the kernel accepts */
    memset(hm_buf_extend(&payload, 600000), 'x', 600000);
    for (int i = 0; i < 4; i++) {
        send_bytes(world.a.transport, &silent.addr, true, hm_buf_view(&payload));
    }
    assert_int_equal(world.a.downs, 0); /* never from within send */
    hm_transport_flush(world.a.transport);
    assert_int_equal(world.a.downs, 1);
    assert_int_equal(world.a.why, HM_FULL);
    send_bytes(world.a.transport, &silent.addr, true, hm_buf_view(&payload));
    UNTIL(&world, world.a.downs == 2);
    assert_int_equal(world.a.why, HM_UNSEALED); /* connected, but unanswered */
    hm_sockets_close(&silent);
    hm_buf_fini(&payload);
    world_fini(&world);
}

TEST(test_shared_datagrams_are_accepted_and_malformed_ones_dropped)
{
    struct world world;
    struct hm_sealer sealer;
    struct hm_buf frame = {0};
    world_init(&world);
    start(&world, &world.a, &ours, NULL);
    const struct hm_transport_counters *counters = hm_transport_counters(world.a.transport);
    int fd = connect_plain_socket(&world.a.addr, SOCK_DGRAM);
    hm_sealer_init(&sealer, &ours, 4);
    hm_seal_shared(&sealer, 0, hm_bytes_of_text("once"), &frame);
    put(fd, hm_buf_view(&frame));
    put(fd, hm_bytes_of_text("no frame"));
    put(fd, hm_bytes_of_text(""));
    memset(hm_buf_extend(&frame, 4000), 0, 4000);
    put(fd, hm_buf_view(&frame)); /* longer than any valid datagram */
    UNTIL(&world, counters->malformed == 3);
    assert_int_equal(counters->frames_in, 1);
    assert_int_equal(world.a.form, HM_SEAL_SHARED);
    assert_int_equal(world.a.datagrams, 1);
    close(fd);
    hm_sealer_fini(&sealer);
    hm_buf_fini(&frame);
    world_fini(&world);
}

TEST(test_port_in_use_names_its_holder)
{
    struct world world;
    struct hm_sockets second;
    struct hm_buf error = {0};
    char wanted[128];
    world_init(&world);
    start(&world, &world.a, &ours, NULL);
    assert_int_equal(hm_sockets_open(&world.a.addr, &second, &error), HM_EXISTS);
    hm_put_u8(&error, 0);
    const char *owner = test_describe_port_owner((const char *)error.data, world.a.addr.port);
    snprintf(wanted, sizeof wanted, "is in use by %s", owner);
    assert_non_null(strstr((char *)error.data, wanted));
    hm_buf_fini(&error);
    world_fini(&world);
}

TEST(test_adopted_sockets_are_validated)
{
    struct hm_sockets opened;
    struct hm_sockets adopted;
    struct hm_addr any;
    struct hm_buf error = {0};
    assert_true(hm_addr_parse("127.0.0.1", 0, &any));
    assert_int_equal(hm_sockets_open(&any, &opened, &error), HM_OK);
    assert_int_equal(hm_sockets_adopt(opened.tcp, opened.udp, &adopted, &error), HM_BAD_ARGUMENT);
    assert_true(error.size > 0);
    assert_int_equal(hm_sockets_adopt(opened.udp, opened.tcp, &adopted, &error), HM_OK);
    assert_true(hm_addr_equal(&adopted.addr, &opened.addr));
    assert_int_equal(hm_socket_family(adopted.udp), 4);
    hm_sockets_close(&adopted);
    assert_true(hm_addr_parse("[::]", 0, &any));
    assert_int_equal(hm_sockets_open(&any, &opened, &error), HM_OK);
    assert_int_equal(hm_socket_family(opened.udp), 0); /* dual-stack: it also receives IPv4 */
    hm_sockets_close(&opened);
    hm_buf_fini(&error);
}
