/* Tests the gossip event feed on a small network. Every node must receive every event exactly
 * once and in order, despite message loss. */
#include "core/gossip/gossip_feed.h"
#include "core/gossip/rings.h"
#include "tests/unit/effects/net.h"
#include "tests/unit/test.h"

enum { FEED_MEMBERS = 0, FEED_STATE = 1 };

#define NODES   50u
#define SOURCES 3u
#define RINGS   2u /* about four neighbors */
#define PING_MS 250u

struct node {
    struct hm_feed feed;
    struct hm_peer peers[2 * RINGS];
    size_t peer_count;
    uint64_t applied; /* position of the last APPLY */
    uint64_t epoch;
    unsigned behind;
    bool dead;
    hm_ms ping_at;
};

struct world {
    struct net net;
    struct node nodes[NODES];
    uint64_t pushes;
    uint64_t pulls;
};

static const struct hm_id *id_of(const void *context, uint32_t member)
{
    static struct hm_id ids[NODES];
    (void)context;
    ids[member] = net_peer(member).id;
    return &ids[member];
}

/* Finds the node's neighbors on all rings, without duplicates. */
static void find_neighbors(const struct hm_rings *rings, size_t number, struct node *node)
{
    uint32_t around[HM_RINGS_SLICE_MAX];
    for (uint32_t side = 0; side < 2 * RINGS; side++) {
        size_t at = 0;
        hm_rings_neighbors(rings, side / 2, id_of(NULL, (uint32_t)number), side % 2 == 0, around,
                           1);
        while (at < node->peer_count && net_node(&node->peers[at].id) != around[0]) {
            at++;
        }
        if (at == node->peer_count) {
            node->peers[node->peer_count++] = net_peer(around[0]);
        }
    }
}

static struct world *found(uint64_t seed, uint32_t loss_permille, uint32_t ring_events)
{
    struct world *world = hm_alloc(1, sizeof *world);
    hm_random_init(&world->net.random, seed);
    world->net.now = 1000;
    world->net.loss_permille = loss_permille;
    world->net.duplicate_permille = 20;
    world->net.delay_max_ms = 5;
    struct hm_rings rings;
    hm_rings_init(&rings, &(struct hm_rings_config){.rings = RINGS, .id_of = id_of});
    for (uint32_t i = 0; i < NODES; i++) {
        hm_rings_add(&rings, i);
    }
    for (size_t i = 0; i < NODES; i++) {
        struct node *node = &world->nodes[i];
        find_neighbors(&rings, i, node);
        hm_feed_init(&node->feed,
                     &(struct hm_feed_config){
                         .feed = FEED_STATE, .ring_events = ring_events, .source = i < SOURCES},
                     hm_random_u64(&world->net.random));
        hm_feed_set_neighbors(&node->feed, node->peers, node->peer_count);
        hm_feed_start(&node->feed, (struct hm_feed_position){1, 0});
    }
    hm_rings_fini(&rings);
    return world;
}

static void end(struct world *world)
{
    for (size_t i = 0; i < NODES; i++) {
        hm_feed_fini(&world->nodes[i].feed);
    }
    net_fini(&world->net);
    hm_free(world);
}

static void check_apply(struct world *world, size_t i, const struct hm_effect *effect)
{
    struct hm_message message;
    struct node *node = &world->nodes[i];
    struct hm_arena arena = {0};
    assert_true(i >= SOURCES);
    assert_int_equal(effect->number, node->applied + 1);
    assert_int_equal(hm_message_decode_only(effect->message, HM_MSG_feed_event, &arena, &message),
                     HM_OK);
    assert_int_equal(message.feed_event.event.state_position, effect->number);
    node->applied = effect->number;
    node->epoch = message.feed_event.event.epoch;
    hm_arena_fini(&arena);
}

static void drain(struct world *world, size_t i)
{
    struct hm_effect effect;
    while (hm_outbox_pop(&world->nodes[i].feed.outbox, &effect)) {
        if (effect.kind == HM_EFFECT_APPLY) {
            check_apply(world, i, &effect);
        } else if (effect.kind == HM_EFFECT_NOTIFY) {
            world->nodes[i].behind++;
        } else {
            world->pushes += effect.message.data[0] == HM_MSG_feed_event;
            world->pulls += effect.message.data[0] == HM_MSG_feed_pull;
            net_send(&world->net, i, net_node(&effect.peer.id), effect.message);
        }
    }
}

static void deliver(struct world *world)
{
    size_t from;
    size_t to;
    struct hm_message message;
    while (net_take(&world->net, &from, &to, &message)) {
        struct node *node = &world->nodes[to];
        struct hm_peer peer = net_peer(from);
        if (node->dead) {
            continue;
        }
        if (message.kind == HM_MSG_ping) {
            hm_feed_note_peer_position(&node->feed, world->net.now, &peer, message.ping.state);
        } else {
            hm_feed_input(&node->feed, world->net.now, &peer, &message);
        }
        drain(world, to);
    }
}

/* Sends the node's feed position to a neighbor, as the failure detector's pings do. */
static void ping(struct world *world, size_t i)
{
    struct node *node = &world->nodes[i];
    struct hm_message message = {.kind = HM_MSG_ping};
    struct hm_buf buf = {0};
    message.ping.state = hm_feed_current_position(&node->feed);
    hm_message_encode(&buf, &message);
    net_send(&world->net, i,
             net_node(&node->peers[hm_random_below(&world->net.random, node->peer_count)].id),
             hm_buf_view(&buf));
    hm_buf_fini(&buf);
}

static void run(struct world *world, hm_ms duration)
{
    for (hm_ms end_at = world->net.now + duration; world->net.now < end_at; world->net.now++) {
        deliver(world);
        for (size_t i = 0; i < NODES; i++) {
            struct node *node = &world->nodes[i];
            if (node->dead) {
                continue;
            }
            if (hm_feed_deadline(&node->feed) <= world->net.now) {
                hm_feed_tick(&node->feed, world->net.now);
                drain(world, i);
                assert_true(hm_feed_deadline(&node->feed) > world->net.now);
            }
            if (node->ping_at <= world->net.now) {
                node->ping_at =
                    world->net.now + hm_random_between(&world->net.random, 1, 2 * PING_MS);
                ping(world, i);
            }
        }
    }
}

static struct hm_event event_at(uint64_t epoch, uint64_t position)
{
    static const uint8_t body[] = "body";
    return (struct hm_event){.index = 2 * position,
                             .epoch = epoch,
                             .state_position = position,
                             .body = {body, sizeof body}};
}

/* The sources apply events at about the same time, as voters do. */
static void publish(struct world *world, const struct hm_event *event)
{
    for (size_t i = 0; i < SOURCES; i++) {
        if (!world->nodes[i].dead) {
            hm_feed_publish(&world->nodes[i].feed, world->net.now, event);
            drain(world, i);
        }
    }
}

static void publish_many(struct world *world, uint64_t epoch, uint64_t first, uint64_t last,
                         hm_ms gap)
{
    for (uint64_t position = first; position <= last; position++) {
        struct hm_event event = event_at(epoch, position);
        publish(world, &event);
        run(world, gap);
    }
}

static void expect_all_at(const struct world *world, uint64_t epoch, uint64_t position)
{
    for (size_t i = 0; i < NODES; i++) {
        if (!world->nodes[i].dead) {
            struct hm_feed_position cursor = hm_feed_current_position(&world->nodes[i].feed);
            assert_int_equal(cursor.epoch, epoch);
            assert_int_equal(cursor.position, position);
            assert_true(i < SOURCES || world->nodes[i].applied == position);
        }
    }
}

TEST(test_every_node_receives_every_event_under_loss)
{
    for (uint64_t seed = 1; seed <= 5; seed++) {
        struct world *world = found(seed, 200, 0);
        publish_many(world, 1, 1, 300, 7);
        run(world, 6000);
        expect_all_at(world, 1, 300);
        end(world);
    }
}

/* Without loss, only one neighbor keeps pushing, and events still spread quickly. */
TEST(test_the_push_tree_converges_without_loss)
{
    struct world *world = found(9, 0, 0);
    world->net.duplicate_permille = 0;
    publish_many(world, 1, 1, 2, 40);
    publish_many(world, 1, 3, 100, 40);
    run(world, 2000);
    uint64_t before = world->pushes;
    publish_many(world, 1, 101, 130, 40);
    run(world, 60);
    expect_all_at(world, 1, 130);
    assert_true(world->pushes - before <= 30 * (NODES - SOURCES) * 11 / 10);
    end(world);
}

/* One node dies. The nodes that it pushed to learn of the next event from an announcing peer,
 * without any pings. */
TEST(test_announcements_bypass_failed_nodes)
{
    for (size_t dead = SOURCES; dead < NODES; dead++) {
        struct world *world = found(dead, 0, 0);
        for (size_t i = 0; i < NODES; i++) {
            world->nodes[i].ping_at = HM_NEVER;
        }
        publish_many(world, 1, 1, 20, 40);
        world->nodes[dead].dead = true;
        publish_many(world, 1, 21, 21, 120);
        expect_all_at(world, 1, 21);
        end(world);
    }
}

/* Events obtained by catching up are not pushed to neighbors. Neighbors that may be waiting for
 * them receive an announcement instead. */
TEST(test_a_long_range_is_announced)
{
    struct hm_feed feed;
    struct hm_effect effect;
    struct hm_peer peers[] = {net_peer(1), net_peer(2)};
    struct hm_event events[20];
    struct hm_message message = {.kind = HM_MSG_feed_range};
    bool reported = false;
    for (uint64_t i = 0; i < 20; i++) {
        events[i] = event_at(1, i + 1);
    }
    message.feed_range = (struct hm_feed_range){FEED_STATE, {1, 0}, events, 20, {1, 20}};
    hm_feed_init(&feed, &(struct hm_feed_config){.feed = FEED_STATE}, 1);
    hm_feed_set_neighbors(&feed, peers, 2);
    hm_feed_start(&feed, (struct hm_feed_position){1, 0});
    assert_int_equal(hm_feed_input(&feed, 1, &peers[0], &message), HM_OK);
    while (hm_outbox_pop(&feed.outbox, &effect)) {
        if (effect.kind == HM_EFFECT_SEND) {
            assert_false(reported);
            assert_int_equal(effect.message.data[0], HM_MSG_feed_news);
            assert_true(hm_id_equal(&effect.peer.id, &peers[1].id));
            reported = true;
        }
    }
    assert_true(reported);
    hm_feed_fini(&feed);
}

TEST(test_a_node_that_is_too_far_behind_needs_a_resync)
{
    struct world *world = found(3, 0, 32);
    struct node *node = &world->nodes[20];
    node->dead = true;
    publish_many(world, 1, 1, 100, 3);
    node->dead = false;
    run(world, 3000);
    assert_int_equal(node->behind, 1);
    assert_int_equal(node->applied, 0);
    hm_feed_start(&node->feed, (struct hm_feed_position){1, 90}); /* as a digest would */
    node->applied = 90;
    run(world, 3000);
    expect_all_at(world, 1, 100);
    assert_int_equal(node->behind, 1);
    end(world);
}

/* A node that may skip ahead does not pull events if resynchronizing is cheaper. */
TEST(test_a_lagging_node_skips_ahead)
{
    struct hm_feed feed;
    struct hm_effect effect;
    struct hm_peer peer = net_peer(1);
    hm_feed_init(&feed, &(struct hm_feed_config){.feed = FEED_MEMBERS, .lag_max = 100}, 1);
    hm_feed_start(&feed, (struct hm_feed_position){1, 50});
    hm_feed_note_peer_position(&feed, 0, &peer, (struct hm_feed_position){1, 150});
    hm_feed_tick(&feed, 1000);
    assert_true(hm_outbox_pop(&feed.outbox, &effect));
    assert_int_equal(effect.kind, HM_EFFECT_SEND);
    hm_feed_note_peer_position(&feed, 0, &peer, (struct hm_feed_position){1, 151});
    hm_feed_tick(&feed, 2000);
    assert_true(hm_outbox_pop(&feed.outbox, &effect));
    assert_int_equal(effect.kind, HM_EFFECT_NOTIFY);
    assert_int_equal(effect.notice, HM_FEED_BEHIND);
    assert_false(hm_outbox_pop(&feed.outbox, &effect));
    hm_feed_fini(&feed);
}

/* Delivers `message` from node `from`. Returns the kind of the feed's reply, or 0 if there is
 * none. */
static uint8_t answer(struct hm_feed *feed, hm_ms now, size_t from,
                      const struct hm_message *message, struct hm_message *sent)
{
    static struct hm_arena arena;
    struct hm_peer peer = net_peer(from);
    struct hm_effect effect;
    uint8_t kind = 0;
    hm_feed_input(feed, now, &peer, message);
    hm_arena_fini(&arena);
    while (hm_outbox_pop(&feed->outbox, &effect)) {
        if (effect.kind == HM_EFFECT_SEND && net_node(&effect.peer.id) == from) {
            assert_int_equal(hm_message_decode_first(effect.message, &arena, sent), HM_OK);
            kind = effect.message.data[0];
        }
    }
    hm_arena_fini(&arena);
    return kind;
}

static uint8_t push(struct hm_feed *feed, hm_ms now, size_t from, uint64_t position,
                    struct hm_message *sent)
{
    struct hm_message message = {.kind = HM_MSG_feed_event};
    message.feed_event.feed = FEED_STATE;
    message.feed_event.event = event_at(1, position);
    return answer(feed, now, from, &message, sent);
}

/* A buffered out-of-order event is freed when a range delivers the same event. */
TEST(test_a_range_frees_buffered_out_of_order_events)
{
    struct hm_feed feed;
    struct hm_message sent;
    struct hm_event events[] = {event_at(1, 1), event_at(1, 2), event_at(1, 3)};
    struct hm_message range = {.kind = HM_MSG_feed_range,
                               .feed_range = {FEED_STATE, {1, 0}, events, 3, {1, 3}}};
    hm_feed_init(&feed, &(struct hm_feed_config){.feed = FEED_STATE}, 1);
    hm_feed_start(&feed, (struct hm_feed_position){1, 0});
    push(&feed, 1, 1, 2, &sent);
    push(&feed, 1, 1, 4, &sent);
    assert_int_equal(feed.early_count, 2);
    answer(&feed, 2, 1, &range, &sent);
    assert_int_equal(hm_feed_current_position(&feed).position, 4);
    assert_int_equal(feed.early_count, 0);
    hm_feed_fini(&feed);
}

/* Of three pushing peers, the first keeps pushing, the second is asked to announce only, and the
 * third to send nothing. When a pull promotes the second peer to first, the third peer announces
 * instead. */
TEST(test_one_peer_pushes_and_one_announces)
{
    struct hm_feed feed;
    struct hm_effect effect;
    struct hm_message sent;
    struct hm_peer peers[] = {net_peer(1), net_peer(2), net_peer(3)};
    hm_feed_init(&feed, &(struct hm_feed_config){.feed = FEED_STATE}, 1);
    hm_feed_set_neighbors(&feed, peers, 3);
    hm_feed_start(&feed, (struct hm_feed_position){1, 0});
    hm_feed_tick(&feed, 1000);
    assert_int_equal(push(&feed, 1000, 1, 1, &sent), 0);
    assert_int_equal(push(&feed, 1001, 2, 1, &sent), HM_MSG_feed_quiet);
    assert_true(sent.feed_quiet.wants_news);
    assert_int_equal(push(&feed, 1002, 3, 1, &sent), HM_MSG_feed_quiet);
    assert_false(sent.feed_quiet.wants_news);
    assert_int_equal(push(&feed, 1003, 3, 1, &sent), 0); /* it was already in flight */
    assert_int_equal(push(&feed, 2000, 3, 1, &sent), HM_MSG_feed_quiet); /* the request was lost */

    struct hm_message news = {.kind = HM_MSG_feed_news, .feed_news = {FEED_STATE, {1, 2}}};
    assert_int_equal(answer(&feed, 3000, 2, &news, &sent), 0);
    assert_true(hm_feed_deadline(&feed) > 3000 && hm_feed_deadline(&feed) <= 3020);
    hm_feed_tick(&feed, 3020);
    assert_true(hm_outbox_pop(&feed.outbox, &effect));
    assert_int_equal(effect.message.data[0], HM_MSG_feed_pull);
    assert_true(hm_id_equal(&effect.peer.id, &peers[1].id));
    struct hm_event event = event_at(1, 2);
    struct hm_message range = {.kind = HM_MSG_feed_range,
                               .feed_range = {FEED_STATE, {1, 1}, &event, 1, {1, 2}}};
    assert_int_equal(answer(&feed, 3021, 2, &range, &sent), 0);
    assert_int_equal(push(&feed, 4000, 2, 3, &sent), 0);
    assert_true(feed.links[2].peer_mode == HM_FEED_ANNOUNCES);
    assert_int_equal(push(&feed, 4001, 1, 3, &sent), HM_MSG_feed_quiet);
    assert_false(sent.feed_quiet.wants_news);
    hm_feed_fini(&feed);
}

static enum hm_status raise(struct hm_feed *feed, uint64_t position, uint64_t epoch, uint64_t named,
                            struct hm_id history, struct hm_id last_history)
{
    struct hm_peer peer = net_peer(1);
    struct hm_buf buf = {0};
    struct hm_message body = {.kind = HM_MSG_epoch_raised};
    body.epoch_raised = (struct hm_epoch_raised){named, history, 0, last_history};
    hm_message_encode(&buf, &body);
    struct hm_message message = {.kind = HM_MSG_feed_event};
    message.feed_event.event = event_at(epoch, position);
    message.feed_event.event.body = hm_buf_view(&buf);
    message.feed_event.feed = FEED_STATE;
    enum hm_status status = hm_feed_input(feed, 1, &peer, &message);
    hm_buf_fini(&buf);
    return status;
}

TEST(test_epoch_names_its_predecessor)
{
    struct hm_feed feed;
    struct hm_id a = net_peer(11).id;
    struct hm_id b = net_peer(12).id;
    struct hm_id c = net_peer(13).id;
    hm_feed_init(&feed, &(struct hm_feed_config){.feed = FEED_STATE}, 1);
    hm_feed_start(&feed, (struct hm_feed_position){1, 5});
    hm_feed_set_history(&feed, &a);
    /* Raises an epoch other than its own. */
    assert_int_equal(raise(&feed, 6, 2, 3, b, a), HM_STALE);
    assert_int_equal(raise(&feed, 6, 2, 2, b, c), HM_STALE);
    assert_int_equal(raise(&feed, 6, 2, 2, b, a), HM_OK);
    assert_int_equal(raise(&feed, 7, 3, 3, c, a), HM_STALE); /* we are in b now */
    assert_int_equal(raise(&feed, 7, 3, 3, c, b), HM_OK);
    assert_int_equal(hm_feed_current_position(&feed).epoch, 3);
    hm_feed_fini(&feed);
}

/* A voter that starts from a snapshot cannot serve older events. */
TEST(test_source_begins_at_a_snapshot)
{
    struct hm_feed feed;
    struct hm_effect effect;
    struct hm_peer peer = net_peer(1);
    struct hm_event event = event_at(4, 100);
    hm_feed_init(&feed, &(struct hm_feed_config){.feed = FEED_STATE, .source = true}, 1);
    hm_feed_start(&feed, (struct hm_feed_position){0, 0});
    hm_feed_publish(&feed, 1, &event);
    hm_feed_publish(&feed, 1, &event); /* a duplicate is ignored */
    assert_int_equal(hm_feed_current_position(&feed).position, 100);
    assert_int_equal(hm_feed_current_position(&feed).epoch, 4);
    struct hm_message message = {.kind = HM_MSG_feed_pull};
    message.feed_pull.feed = FEED_STATE;
    message.feed_pull.after = (struct hm_feed_position){4, 99};
    assert_int_equal(hm_feed_input(&feed, 1, &peer, &message), HM_OK);
    assert_true(hm_outbox_pop(&feed.outbox, &effect));
    assert_int_equal(effect.message.data[0], HM_MSG_feed_range);
    message.feed_pull.after = (struct hm_feed_position){4, 98};
    assert_int_equal(hm_feed_input(&feed, 1, &peer, &message), HM_OK);
    assert_true(hm_outbox_pop(&feed.outbox, &effect));
    assert_int_equal(effect.message.data[0], HM_MSG_feed_behind);
    hm_feed_fini(&feed);
}

/* An event of the next epoch that does not raise it is refused. */
TEST(test_an_event_of_the_next_epoch_must_raise_the_epoch)
{
    struct hm_feed feed;
    struct hm_peer peer = net_peer(1);
    struct hm_effect effect;
    struct hm_message message = {.kind = HM_MSG_feed_event};
    hm_feed_init(&feed, &(struct hm_feed_config){.feed = FEED_STATE}, 1);
    message.feed_event.feed = FEED_STATE;
    message.feed_event.event = event_at(1, 6);
    assert_int_equal(hm_feed_input(&feed, 1, &peer, &message), HM_NOT_STARTED);
    assert_true(hm_feed_deadline(&feed) == HM_NEVER);
    hm_feed_start(&feed, (struct hm_feed_position){1, 5});
    hm_feed_tick(&feed, 1); /* it saw that the peer is ahead */
    assert_true(hm_outbox_pop(&feed.outbox, &effect));
    assert_int_equal(effect.message.data[0], HM_MSG_feed_pull);
    message.feed_event.feed = FEED_MEMBERS;
    assert_int_equal(hm_feed_input(&feed, 1, &peer, &message), HM_BAD_ARGUMENT);
    message.feed_event.feed = FEED_STATE;
    message.feed_event.event = event_at(2, 6);
    assert_int_equal(hm_feed_input(&feed, 1, &peer, &message), HM_STALE);
    assert_true(hm_outbox_pop(&feed.outbox, &effect));
    assert_int_equal(effect.notice, HM_FEED_BEHIND);
    hm_feed_start(&feed, (struct hm_feed_position){1, 5});
    /* Far ahead: must not grow memory. */
    for (uint64_t position = 7; position < 1000000; position += 13) {
        message.feed_event.event = event_at(1, position);
        hm_feed_input(&feed, 1, &peer, &message);
    }
    assert_int_equal(hm_feed_current_position(&feed).position, 5);
    message.feed_event.event = event_at(0, 6); /* from an old epoch: the sender is sent ours */
    assert_int_equal(hm_feed_input(&feed, 1, &peer, &message), HM_STALE);
    assert_true(hm_outbox_pop(&feed.outbox, &effect));
    assert_int_equal(effect.message.data[0], HM_MSG_feed_range);
    message = (struct hm_message){.kind = HM_MSG_feed_pull};
    message.feed_pull.feed = FEED_STATE;
    message.feed_pull.after = (struct hm_feed_position){UINT64_MAX, UINT64_MAX};
    assert_int_equal(hm_feed_input(&feed, 1, &peer, &message), HM_STALE);
    hm_feed_fini(&feed);
}
