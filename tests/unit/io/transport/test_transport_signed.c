/* Tests signed streams, including attacks on the handshake by an attacker who has the cluster
 * key. The attacker is implemented with blocking sockets. */
#include "tests/unit/io/transport/transport_world.h"
#include "tests/unit/speed_goal.h"

#include <netinet/in.h>
#include <stdlib.h>
#include <time.h>

#define FLOOD   1000u
#define TURN_US 50000u

/* The identity of a node or of the attacker. */
struct party {
    struct hm_node_key key;
    struct hm_id id;
};

static struct party alice;
static struct party bob;
static struct party intruder;

static void begin(struct world *world, const struct hm_transport_limits *limits)
{
    struct party *all[] = {&alice, &bob, &intruder};
    for (uint8_t i = 0; i < HM_COUNT(all); i++) {
        hm_node_key_init(&all[i]->key, (uint8_t[HM_KEY_BYTES]){i});
        all[i]->id = hm_node_key_name(&all[i]->key, (struct hm_id){{1}});
    }
    world_start(world, limits);
    hm_transport_set_self(world->a.transport, &alice.id);
    hm_transport_sign(world->a.transport, &alice.key);
    hm_transport_set_self(world->b.transport, &bob.id);
    hm_transport_sign(world->b.transport, &bob.key);
}

static const struct hm_transport_counters *counters_of(const struct end *end)
{
    return hm_transport_counters(end->transport);
}

/* Returns a payload for `party`. Every payload starts with its sender's id. */
static struct hm_bytes word_of(const struct party *party)
{
    return (struct hm_bytes){party->id.bytes, sizeof party->id.bytes};
}

/* Reads `size` bytes from a socket outside the loop, running the loop without blocking
 * meanwhile. */
static void take(struct world *world, int fd, uint8_t *into, size_t size)
{
    while (recv(fd, into, size, MSG_DONTWAIT | MSG_PEEK) != (ssize_t)size) {
        uv_run(&world->loop, UV_RUN_NOWAIT);
        assert_false(world->late);
    }
    assert_int_equal(recv(fd, into, size, 0), size);
}

static void put_frame(int fd, struct hm_stream_seal *seal, struct hm_bytes payload)
{
    HM_LOCAL(hm_buf, plain);
    HM_LOCAL(hm_buf, frame);
    hm_put_u64(&plain, 0);
    hm_buf_append(&plain, payload.data, payload.size);
    hm_stream_seal(seal, hm_buf_view(&plain), &frame);
    put(fd, hm_buf_view(&frame));
}

/* ---- the attacker connects to Bob ---- */

struct call {
    int fd;
    uint8_t preamble[HM_PREAMBLE_BYTES];
    uint8_t greeting[HM_SIGNED_GREETING_BYTES];
    uint8_t hello[HM_HELLO_BYTES]; /* begins with the caller's id */
    struct hm_stream_seal first;   /* which every member can compute */
    struct hm_stream_seal next;
};

static void dial(struct world *world, struct call *call)
{
    hm_preamble_make(&ours, 0, (uint8_t[HM_PREAMBLE_RANDOM_BYTES]){1}, call->preamble);
    hm_preamble_mark(&ours, call->preamble);
    call->fd = connect_plain_socket(&world->b.addr, SOCK_STREAM);
    put(call->fd, (struct hm_bytes){call->preamble, sizeof call->preamble});
}

static void read_greeting(struct world *world, struct call *call)
{
    struct hm_id peer;
    take(world, call->fd, call->greeting, sizeof call->greeting);
    assert_int_equal(hm_greeting_read(&ours, call->preamble, call->greeting, &peer, &call->first),
                     HM_OK);
}

static void make_hello(struct call *call, const struct party *party)
{
    struct hm_handshake handshake = {.secret = {7}};
    struct hm_id peer;
    call->next = call->first;
    assert_true(hm_hello_make(&handshake, &party->key, &party->id, call->preamble, call->greeting,
                              call->hello, &call->next, &peer));
}

static void say_hello(struct call *call)
{
    put_frame(call->fd, &call->first, (struct hm_bytes){call->hello, sizeof call->hello});
}

static void open_call(struct world *world, struct call *call, const struct party *party)
{
    dial(world, call);
    read_greeting(world, call);
    make_hello(call, party);
}

/* ---- Alice connects to the attacker ---- */

/* Returns Alice's connection, and stores her preamble. */
static int lure(struct world *world, uint8_t preamble[HM_PREAMBLE_BYTES])
{
    struct sockaddr_storage name = {0};
    struct hm_addr addr = {.family = 4, .ip = {127, 0, 0, 1}};
    socklen_t size = hm_socket_address(&addr, AF_INET, &name);
    int listener = socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    int fd;
    assert_int_equal(bind(listener, (struct sockaddr *)&name, size), 0);
    assert_int_equal(listen(listener, 1), 0);
    assert_int_equal(getsockname(listener, (struct sockaddr *)&name, &size), 0);
    addr = hm_socket_addr(&name);
    send_bytes(world->a.transport, &addr, true, word_of(&alice));
    while ((fd = accept(listener, NULL, NULL)) < 0) {
        uv_run(&world->loop, UV_RUN_NOWAIT);
        assert_false(world->late);
    }
    close(listener);
    take(world, fd, preamble, HM_PREAMBLE_BYTES);
    return fd;
}

/* Accepts Bob's id only together with Bob's key. */
static enum hm_status knows_bob(void *, const struct hm_id *id, const struct hm_id *key_id,
                                struct hm_bytes)
{
    return hm_id_matches_key(id, key_id) ? HM_OK : HM_UNSEALED;
}

/* ---- the tests ---- */

TEST(test_a_stream_has_the_key_of_its_sender)
{
    struct world world;
    begin(&world, NULL);
    world.a.transport->events.authorize_receiver = knows_bob;
    send_bytes(world.a.transport, &world.b.addr, true, word_of(&alice));
    UNTIL(&world, world.b.payloads == 1);
    assert_true(hm_id_equal(&world.b.signer, &alice.key.id));
    send_bytes(world.a.transport, &world.b.addr, false, word_of(&alice));
    UNTIL(&world, world.b.datagrams == 1);
    assert_true(hm_id_is_none(&world.b.signer));
    world_fini(&world);
}

static enum hm_status knows_better(void *, const struct hm_id *, const struct hm_id *,
                                   struct hm_bytes payload)
{
    assert_true(hm_bytes_equal(payload, word_of(&alice)));
    return HM_UNSEALED;
}

/* Any key is accepted for the id of a joining node, which may later become a control node. */
TEST(test_each_payload_of_a_stream_is_authorized)
{
    struct world world;
    begin(&world, NULL);
    send_bytes(world.a.transport, &world.b.addr, true, word_of(&alice));
    UNTIL(&world, world.b.payloads == 1);
    uint64_t frames = counters_of(&world.a)->frames_out;
    world.a.transport->events.authorize_receiver = knows_better;
    send_bytes(world.a.transport, &world.b.addr, true, word_of(&alice));
    hm_transport_flush(world.a.transport);
    assert_int_equal(counters_of(&world.a)->forged, 1);
    assert_int_equal(counters_of(&world.a)->frames_out, frames);
    world_fini(&world);
}

TEST(test_a_stream_carries_no_other_name)
{
    struct world world;
    struct call call;
    begin(&world, NULL);
    open_call(&world, &call, &intruder);
    say_hello(&call);
    put_frame(call.fd, &call.next, word_of(&intruder));
    put_frame(call.fd, &call.next, word_of(&alice));
    UNTIL(&world, counters_of(&world.b)->forged == 1 || world.b.payloads == 2);
    assert_int_equal(world.b.payloads, 1);
    close(call.fd);
    world_fini(&world);
}

TEST(test_a_hello_is_not_forged_or_repeated)
{
    enum { OTHER_KEY, OTHER_ID, REPEATED, SHORT, EMPTY, WAYS };
    struct world world;
    struct call recorded;
    begin(&world, NULL);
    open_call(&world, &recorded, &alice);
    for (size_t way = 0; way < WAYS; way++) {
        struct call call;
        open_call(&world, &call, &intruder);
        if (way == OTHER_KEY) {
            memcpy(call.hello + sizeof alice.id, alice.key.public_key, HM_PUBLIC_KEY_BYTES);
        } else if (way == OTHER_ID) {
            make_hello(&call, &(struct party){intruder.key, alice.id});
        } else if (way == REPEATED) {
            memcpy(call.hello, recorded.hello, sizeof call.hello);
        }
        size_t size = way == EMPTY ? 0 : sizeof call.hello - (way == SHORT);
        put_frame(call.fd, &call.first, (struct hm_bytes){call.hello, size});
        UNTIL(&world, counters_of(&world.b)->forged > way || counters_of(&world.b)->frames_in);
        assert_int_equal(counters_of(&world.b)->frames_in, 0);
        close(call.fd);
    }
    close(recorded.fd);
    world_fini(&world);
}

/* The attacker seals a greeting with Bob's id, and attaches either a proof recorded from Bob or
 * the attacker's own proof. */
TEST(test_a_greeting_is_not_forged_or_repeated)
{
    struct world world;
    struct call recorded;
    begin(&world, NULL);
    open_call(&world, &recorded, &intruder);
    for (size_t round = 0; round < 2; round++) {
        uint8_t preamble[HM_PREAMBLE_BYTES];
        uint8_t greeting[HM_SIGNED_GREETING_BYTES];
        struct hm_stream_seal seal;
        int fd = lure(&world, preamble);
        hm_greeting_make(&ours, 0, (uint8_t[HM_PREAMBLE_RANDOM_BYTES]){2}, &bob.id, preamble,
                         greeting, &seal);
        hm_greeting_sign(&(struct hm_handshake){.secret = {7}}, &intruder.key, preamble, greeting);
        if (round == 0) {
            memcpy(greeting + HM_GREETING_BYTES, recorded.greeting + HM_GREETING_BYTES,
                   HM_PROOF_BYTES);
        }
        put(fd, (struct hm_bytes){greeting, sizeof greeting});
        UNTIL(&world, counters_of(&world.a)->forged > round || world.a.ups);
        assert_int_equal(world.a.ups, 0);
        close(fd);
    }
    close(recorded.fd);
    world_fini(&world);
}

/* The attacker relays the whole handshake and then impersonates Alice, using the known seal with
 * either its current or its initial counter. */
TEST(test_a_relayed_handshake_cannot_continue)
{
    struct world world;
    begin(&world, NULL);
    for (uint64_t counter = 0; counter < 2; counter++) {
        struct call call;
        uint8_t frame[HM_STREAM_CLUSTER_BYTES + HM_HELLO_BYTES + HM_STREAM_FRAME_EXTRA];
        int fd = lure(&world, call.preamble);
        call.fd = connect_plain_socket(&world.b.addr, SOCK_STREAM);
        put(call.fd, (struct hm_bytes){call.preamble, sizeof call.preamble});
        read_greeting(&world, &call);
        put(fd, (struct hm_bytes){call.greeting, sizeof call.greeting});
        take(&world, fd, frame, sizeof frame);
        put(call.fd, (struct hm_bytes){frame, sizeof frame});
        UNTIL(&world, counters_of(&world.b)->frames_in > counter);
        call.first.counter = counter;
        put_frame(call.fd, &call.first, word_of(&alice));
        UNTIL(&world, counters_of(&world.b)->unsealed > counter || world.b.payloads);
        assert_int_equal(world.b.payloads, 0);
        close(call.fd);
        close(fd);
    }
    world_fini(&world);
}

/* Without the mark Bob sends an unsigned greeting, and drops the payloads that follow. Alice sends
 * nothing to a greeting without a proof. */
TEST(test_a_node_that_strips_the_mark_gets_no_signer)
{
    struct world world;
    struct call call;
    struct hm_id peer;
    uint8_t marked[HM_PREAMBLE_BYTES];
    begin(&world, NULL);
    int fd = lure(&world, marked);
    hm_preamble_make(&ours, 0, marked + HM_PREAMBLE_BYTES - HM_PREAMBLE_RANDOM_BYTES,
                     call.preamble);
    call.fd = connect_plain_socket(&world.b.addr, SOCK_STREAM);
    put(call.fd, (struct hm_bytes){call.preamble, sizeof call.preamble});
    take(&world, call.fd, call.greeting, HM_GREETING_BYTES);
    assert_int_equal(hm_greeting_read(&ours, call.preamble, call.greeting, &peer, &call.first),
                     HM_OK);
    put_frame(call.fd, &call.first, (struct hm_bytes){0});
    put_frame(call.fd, &call.first, word_of(&alice));
    UNTIL(&world, counters_of(&world.b)->misdirected == 1);
    assert_int_equal(world.b.payloads, 0);
    hm_greeting_make(&ours, 0, (uint8_t[HM_PREAMBLE_RANDOM_BYTES]){2}, &bob.id, marked,
                     call.greeting, &call.first);
    put(fd, (struct hm_bytes){call.greeting, HM_GREETING_BYTES});
    UNTIL(&world, counters_of(&world.a)->forged || world.a.ups);
    assert_int_equal(world.a.ups, 0);
    close(call.fd);
    close(fd);
    world_fini(&world);
}

/* Returns this thread's CPU time in microseconds, which other processes do not affect. */
static uint64_t cpu_us(void)
{
    struct timespec time;
    clock_gettime(CLOCK_THREAD_CPUTIME_ID, &time);
    return (uint64_t)time.tv_sec * 1000000 + (uint64_t)time.tv_nsec / 1000;
}

static void allow_flood_descriptors(void)
{
    struct rlimit files;
    getrlimit(RLIMIT_NOFILE, &files);
    files.rlim_cur = files.rlim_max;
    if (files.rlim_max < 8 * FLOOD || setrlimit(RLIMIT_NOFILE, &files) != 0) {
        skip();
    }
}

/* At 64 connections per turn, the last connection would wait in the kernel for 16 turns. */
TEST(test_waiting_handshakes_do_not_leave_connections_in_the_accept_queue)
{
    static struct call calls[FLOOD];
    struct world world;
    allow_flood_descriptors();
    begin(&world,
          &(struct hm_transport_limits){.unproved_per_host_max = FLOOD, .handshake_ms = GUARD_MS});
    HM_EACH(calls, FLOOD, call) {
        dial(&world, call);
    }
    for (int turn = 0; turn < 10; turn++) {
        uv_run(&world.loop, UV_RUN_NOWAIT);
    }
    assert_int_equal(world.b.transport->in[HM_IN_UNPROVED].count, FLOOD);
    HM_EACH(calls, FLOOD, call) {
        close(call->fd);
    }
    world_fini(&world);
}

/* The first frames of all connections arrive at the same time. */
TEST(test_a_flood_of_handshakes_takes_many_turns)
{
    static struct call calls[FLOOD];
    struct world world;
    allow_flood_descriptors();
    begin(&world,
          &(struct hm_transport_limits){.unproved_per_host_max = FLOOD, .handshake_ms = GUARD_MS});
    HM_EACH(calls, FLOOD, call) {
        open_call(&world, call, &intruder);
    }
    HM_EACH(calls, FLOOD, call) {
        say_hello(call);
    }
    uint64_t longest_us = 0;
    while (counters_of(&world.b)->frames_in < FLOOD && !world.late) {
        uint64_t began_us = cpu_us();
        uint64_t before = counters_of(&world.b)->frames_in;
        uv_run(&world.loop, UV_RUN_ONCE);
        longest_us = hm_max(longest_us, cpu_us() - began_us);
        assert_in_range(counters_of(&world.b)->frames_in - before, 0, 100);
    }
    assert_false(world.late);
    report_speed("longest turn during a flood of handshakes", longest_us, TURN_US);
    HM_EACH(calls, FLOOD, call) {
        close(call->fd);
    }
    world_fini(&world);
}

/* The budget allows no step. The clock is not awaited: a shorter timeout has the same
 * effect as a longer wait. */
TEST(test_a_handshake_that_has_waited_too_long_is_not_signed)
{
    static struct call calls[40];
    struct world world;
    begin(&world, &(struct hm_transport_limits){.handshake_ms = GUARD_MS});
    struct hm_transport *transport = world.b.transport;
    transport->handshakes.turn_us = 0;
    HM_EACH(calls, HM_COUNT(calls), call) {
        dial(&world, call);
    }
    UNTIL(&world,
          transport->handshakes.usage[HM_HANDSHAKE_ACCEPT].waiting_count == HM_COUNT(calls));
    assert_int_equal(counters_of(&world.b)->turned_away, 0);
    transport->handshakes.timeout_ms = 0;
    UNTIL(&world, counters_of(&world.b)->turned_away == HM_COUNT(calls));
    HM_EACH(calls, HM_COUNT(calls), call) {
        uint8_t byte;
        assert_true(recv(call->fd, &byte, 1, MSG_DONTWAIT) <= 0);
        close(call->fd);
    }
    world_fini(&world);
}

TEST(test_incoming_handshakes_neither_delay_outgoing_handshakes_nor_count_as_backlog)
{
    struct hm_handshake_budget budget = {.turn_us = 10000, .timeout_ms = 5000};
    for (enum hm_handshake_step last = 0; last < HM_HANDSHAKE_STEPS; last++) {
        for (enum hm_handshake_step step = 0; step <= last; step++) {
            assert_int_equal(hm_handshake_budget_request(&budget, step, 0, false),
                             HM_HANDSHAKE_RUN);
            hm_handshake_budget_charge(&budget, step, 20000);
            for (int i = 0; i < 50; i++) {
                assert_int_equal(hm_handshake_budget_request(&budget, step, 0, false),
                                 HM_HANDSHAKE_WAIT);
            }
        }
        assert_int_equal(hm_handshake_budget_end_turn(&budget),
                         last == HM_HANDSHAKE_CONNECT ? 50 * 20 : 0);
    }
}

static bool is_any_address(void *, const struct hm_addr *)
{
    return true;
}

/* The hosts' handshakes arrive first, and exceed the budget of a turn. */
TEST(test_the_handshake_of_a_control_node_does_not_wait_for_hosts)
{
    static struct call calls[110];
    struct call control;
    struct world world;
    begin(&world, &(struct hm_transport_limits){.unproved_per_host_max = 2 * HM_COUNT(calls),
                                                .handshake_ms = GUARD_MS});
    HM_EACH(calls, HM_COUNT(calls), call) {
        open_call(&world, call, &intruder);
    }
    world.b.transport->handshakes.turn_us = UINT64_MAX; /* only the number of steps is limited */
    world.b.transport->events.is_priority_address = is_any_address;
    open_call(&world, &control, &alice);
    uv_run(&world.loop, UV_RUN_NOWAIT); /* empties the kernel's list of ready sockets */
    HM_EACH(calls, HM_COUNT(calls), call) {
        say_hello(call);
    }
    say_hello(&control);
    UNTIL(&world, counters_of(&world.b)->frames_in > 0);
    assert_int_equal(counters_of(&world.b)->frames_in, 100 + 1);
    HM_EACH(calls, HM_COUNT(calls), call) {
        close(call->fd);
    }
    close(control.fd);
    world_fini(&world);
}

static bool knows_alice(void *, const struct hm_id *, const struct hm_id *key_id)
{
    return hm_id_equal(key_id, &alice.key.id);
}

/* The attacker uses either one known key, or a new unknown key for each stream. */
TEST(test_many_streams_of_one_sender_share_one_time_budget)
{
    struct call calls[60];
    for (int is_unknown_peer = 0; is_unknown_peer < 2; is_unknown_peer++) {
        struct world world;
        begin(&world, NULL);
        world.b.transport->events.knows_peer = is_unknown_peer ? knows_alice : NULL;
        send_bytes(world.a.transport, &world.b.addr, true, word_of(&alice));
        UNTIL(&world, world.b.payloads == 1);
        for (uint8_t i = 0; i < HM_COUNT(calls); i++) {
            hm_node_key_init(&intruder.key, (uint8_t[HM_KEY_BYTES]){9, is_unknown_peer ? i : 0});
            intruder.id = hm_node_key_name(&intruder.key, intruder.id);
            open_call(&world, &calls[i], &intruder);
            say_hello(&calls[i]);
        }
        UNTIL(&world, world.b.transport->in[HM_IN_UNPROVED].count == 0);
        world.b.answer_ms = 6;
        HM_EACH(calls, HM_COUNT(calls), call) {
            put_frame(call->fd, &call->next, (struct hm_bytes){call->hello, sizeof(struct hm_id)});
        }
        UNTIL(&world, world.b.payloads > 1);
        HM_LOCAL(hm_buf, longer); /* one byte longer than the attacker's payloads */
        hm_buf_set(&longer, word_of(&alice));
        hm_put_u8(&longer, 0);
        send_bytes(world.a.transport, &world.b.addr, true, hm_buf_view(&longer));
        UNTIL(&world, world.b.bytes % 2);
        assert_in_range(world.b.payloads, 3, 15);
        UNTIL(&world, world.b.payloads == 2 + HM_COUNT(calls));
        HM_EACH(calls, HM_COUNT(calls), call) {
            close(call->fd);
        }
        world_fini(&world);
    }
}

static bool is_alice(void *, const struct hm_id *key_id)
{
    return hm_id_equal(key_id, &alice.key.id);
}

/* Each of the known nodes sends a request that takes 1 ms. Full budgets would allow five requests
 * for each of the 64 slots. Alice is a control node, and sends her request last. */
TEST(test_a_crowd_of_known_nodes_does_not_delay_a_control_node)
{
    static struct call calls[250];
    struct world world;
    begin(&world, &(struct hm_transport_limits){.unproved_per_host_max = HM_COUNT(calls)});
    world.b.transport->events.is_control = is_alice;
    send_bytes(world.a.transport, &world.b.addr, true, word_of(&alice));
    UNTIL(&world, world.b.payloads == 1);
    for (uint8_t i = 0; i < HM_COUNT(calls); i++) {
        hm_node_key_init(&intruder.key, (uint8_t[HM_KEY_BYTES]){9, i});
        intruder.id = hm_node_key_name(&intruder.key, intruder.id);
        open_call(&world, &calls[i], &intruder);
        say_hello(&calls[i]);
    }
    UNTIL(&world, world.b.transport->in[HM_IN_UNPROVED].count == 0);
    world.b.answer_ms = 1;
    HM_EACH(calls, HM_COUNT(calls), call) {
        put_frame(call->fd, &call->next, (struct hm_bytes){call->hello, sizeof(struct hm_id)});
    }
    HM_LOCAL(hm_buf, longer); /* one byte longer than the other payloads */
    hm_buf_set(&longer, word_of(&alice));
    hm_put_u8(&longer, 0);
    send_bytes(world.a.transport, &world.b.addr, true, hm_buf_view(&longer));
    uv_run(&world.loop, UV_RUN_NOWAIT);
    assert_int_equal(world.b.bytes % 2, 1);
    assert_in_range(world.b.payloads, 3, 2 + 10 + 64);
    UNTIL(&world, world.b.payloads == 2 + HM_COUNT(calls));
    HM_EACH(calls, HM_COUNT(calls), call) {
        close(call->fd);
    }
    world_fini(&world);
}

TEST(test_unauthenticated_peers_displace_no_member)
{
    struct call calls[3];
    struct world world;
    begin(&world, &(struct hm_transport_limits){.accepted_max = HM_COUNT(calls)});
    world.b.transport->events.knows_peer = knows_alice;
    send_bytes(world.a.transport, &world.b.addr, true, word_of(&alice));
    UNTIL(&world, world.b.payloads == 1);
    HM_EACH(calls, HM_COUNT(calls), call) {
        open_call(&world, call, &intruder);
        say_hello(call);
    }
    UNTIL(&world, counters_of(&world.b)->turned_away == 1);
    assert_true(is_closed(calls[0].fd));
    HM_EACH(calls, HM_COUNT(calls), call) {
        close(call->fd);
    }
    world_fini(&world);
}
