/* Tests which process receives a node's frames after restarts, with clones, and under attack. */
#include "tests/unit/io/transport/transport_world.h"

static const struct hm_transport_counters *counters_of(const struct end *end)
{
    return hm_transport_counters(end->transport);
}

static bool last_text_is(const struct end *end, const char *text)
{
    return end->last.size == HM_SEAL_IDENTITY_BYTES + strlen(text) &&
           memcmp(end->last.data + HM_SEAL_IDENTITY_BYTES, text, strlen(text)) == 0;
}

/* Starts nodes a and b, and sends one datagram from a to b. */
static void begin(struct world *world, const struct hm_transport_limits *limits)
{
    world_start(world, limits);
    give_key(&world->a, 1);
    give_key(&world->b, 2);
    send_as_node(&world->a, node_at(&world->b), IN_FULL, "first");
    UNTIL(world, world->b.datagrams == 1);
}

static void start_node(struct world *world, struct end *end, uint8_t key_number)
{
    start(world, end, &ours, NULL);
    give_key(end, key_number);
}

static void stop_node(struct end *end)
{
    hm_transport_free(end->transport);
    hm_buf_fini(&end->last);
    *end = (struct end){.addr = end->addr, .id = end->id};
}

static void restart_b(struct world *world)
{
    char where[HM_ADDR_TEXT_BYTES];
    stop_node(&world->b);
    start_at(world, &world->b, &ours, hm_addr_format(&world->b.addr, where), NULL);
    give_key(&world->b, 2);
}

/* Takes the datagram that an end has just queued, as an attacker on the network does. */
static void intercept(struct end *end, struct hm_buf *out)
{
    assert_int_equal(end->transport->datagram_count, 1);
    hm_buf_set(out, hm_buf_view(&end->transport->frames));
    hm_buf_clear(&end->transport->frames);
    end->transport->datagram_count = 0;
}

static void inject(const struct end *to, const struct hm_buf *frame)
{
    int fd = connect_plain_socket(&to->addr, SOCK_DGRAM);
    put(fd, hm_buf_view(frame));
    close(fd);
}

TEST(test_redirected_frames_are_rejected)
{
    struct world world;
    struct end c = {0};
    HM_LOCAL(hm_buf, frame);
    begin(&world, NULL);
    start_node(&world, &c, 3);
    const struct hm_receiver redirected = {c.addr, world.b.id};
    send_as_node(&world.a, redirected, IN_FULL, "for b");
    for (enum way way = IN_FULL; way <= BRIEFLY; way++) {
        hm_transport_flush(world.a.transport);
        send_as_node(&world.a, node_at(&world.b), way, "for b");
        intercept(&world.a, &frame);
        inject(&c, &frame);
    }
    UNTIL(&world, counters_of(&c)->unsealed == 2 && counters_of(&c)->unknown == 1);
    send_as_node(&world.a, redirected, BY_STREAM, "for b");
    UNTIL(&world, counters_of(&world.a)->misdirected == 1);
    send_as_node(&world.a, node_at(&c), BY_STREAM, "for c");
    UNTIL(&world, c.payloads == 1);
    assert_true(last_text_is(&c, "for c"));
    assert_int_equal(c.datagrams, 0);
    stop_node(&c);
    world_fini(&world);
}

TEST(test_a_recording_is_refused_before_and_after_a_restart)
{
    struct world world;
    HM_LOCAL(hm_buf, recorded);
    begin(&world, NULL);
    send_as_node(&world.a, node_at(&world.b), IN_FULL, "recorded");
    intercept(&world.a, &recorded);
    inject(&world.b, &recorded);
    inject(&world.b, &recorded);
    UNTIL(&world, counters_of(&world.b)->replayed == 1);
    assert_int_equal(world.b.datagrams, 2);
    restart_b(&world);
    inject(&world.b, &recorded);
    UNTIL(&world, counters_of(&world.b)->misdirected == 1);
    assert_int_equal(world.b.datagrams, 0);
    /* This frame is addressed to the old process. The new process replies, and the frame is
     * resent. */
    send_as_node(&world.a, node_at(&world.b), IN_FULL, "now");
    UNTIL(&world, last_text_is(&world.b, "now"));
    world_fini(&world);
}

TEST(test_a_reply_needs_no_hello)
{
    struct world world;
    begin(&world, NULL);
    send_as_node(&world.b, node_at(&world.a), BRIEFLY, "reply");
    UNTIL(&world, world.a.datagrams == 1);
    assert_int_equal(counters_of(&world.a)->misdirected, 0);
    world_fini(&world);
}

TEST(test_a_brief_frame_is_not_lost_once_the_restarted_peer_was_seen)
{
    struct world world;
    begin(&world, NULL);
    restart_b(&world);
    send_as_node(&world.b, node_at(&world.a), IN_FULL, "back");
    UNTIL(&world, world.a.datagrams == 1);
    send_as_node(&world.a, node_at(&world.b), BRIEFLY, "welcome");
    UNTIL(&world, last_text_is(&world.b, "welcome"));
    world_fini(&world);
}

/* Captures b's reply to a hello that an attacker sends under a's identity. */
static void obtain_answer(struct world *world, uint64_t named_salt, struct hm_buf *out)
{
    struct hm_peer_frame question = {
        .kind = HM_PEER_HELLO_OR_FULL,
        .named_salt = named_salt,
        .sender = {.id = world->a.id, .salt = world->a.transport->sealer.salt}};
    memcpy(question.sender.public_key, world->a.key.public_key, HM_PUBLIC_KEY_BYTES);
    assert_int_equal(hm_peer_seal_answer(&world->b.transport->peers, 0, &question, out), HM_OK);
}

TEST(test_answers_that_an_attacker_has_saved_change_no_route)
{
    struct world world;
    HM_LOCAL(hm_buf, of_old_process);
    HM_LOCAL(hm_buf, of_new_process);
    begin(&world, NULL);
    obtain_answer(&world, world.b.transport->sealer.salt, &of_old_process);
    restart_b(&world);
    obtain_answer(&world, world.b.transport->sealer.salt, &of_new_process);
    send_as_node(&world.a, node_at(&world.b), IN_FULL, "resolves the route");
    UNTIL(&world, last_text_is(&world.b, "resolves the route"));
    send_as_node(&world.a, node_at(&world.b), IN_FULL, "is kept for an answer");
    UNTIL(&world, last_text_is(&world.b, "is kept for an answer"));
    size_t received = world.b.datagrams;
    uint64_t frames_in = counters_of(&world.a)->frames_in;
    inject(&world.a, &of_new_process);
    inject(&world.a, &of_old_process);
    UNTIL(&world, counters_of(&world.a)->frames_in == frames_in + 2); /* both are authentic */
    send_as_node(&world.a, node_at(&world.b), BRIEFLY, "last");
    UNTIL(&world, last_text_is(&world.b, "last") || counters_of(&world.b)->unknown);
    assert_int_equal(world.b.datagrams, received + 1);
    assert_int_equal(counters_of(&world.b)->misdirected, 1);
    world_fini(&world);
}

/* A clone has the id of its original. The leader has to reach each of the two. */
TEST(test_a_clone_and_its_original_are_both_reachable)
{
    struct world world;
    struct end clone = {0};
    begin(&world, NULL);
    start_node(&world, &clone, 2);
    send_as_node(&clone, node_at(&world.a), IN_FULL, "I am b, too");
    UNTIL(&world, world.a.datagrams == 1);
    send_as_node(&world.a, node_at(&world.b), BRIEFLY, "to the original");
    send_as_node(&world.a, node_at(&clone), BRIEFLY, "to the clone");
    send_as_node(&clone, node_at(&clone), IN_FULL, "to itself");
    UNTIL(&world, last_text_is(&world.b, "to the original") && clone.datagrams == 2);
    stop_node(&clone);
    world_fini(&world);
}

TEST(test_routes_to_unknown_nodes_do_not_evict_a_known_route)
{
    struct world world;
    begin(&world, &(struct hm_transport_limits){.senders_max = 4});
    send_as_node(&world.b, node_at(&world.a), IN_FULL, "reply");
    UNTIL(&world, world.a.datagrams == 1);
    for (uint8_t i = 0; i < 50; i++) {
        send_as_node(&world.a, (struct hm_receiver){world.b.addr, {{2, i}}}, IN_FULL, "nobody");
        assert_true(world.a.transport->routes.count <= 8);
    }
    hm_transport_flush(world.a.transport);
    send_as_node(&world.a, node_at(&world.b), BRIEFLY, "brief");
    assert_int_equal(world.a.transport->frames.data[0], HM_FRAME_BRIEF);
    UNTIL(&world, last_text_is(&world.b, "brief"));
    world_fini(&world);
}
