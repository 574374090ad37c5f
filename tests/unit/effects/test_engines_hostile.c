/* Tests the engines against peers that send arbitrary messages in any order and at any time. No
 * message may trigger an assertion. */
#include "core/gossip/failure_decision.h"
#include "core/gossip/gossip_feed.h"
#include "core/gossip/partial_view.h"
#include "core/gossip/swim.h"
#include "core/push/push_replication.h"
#include "tests/unit/test.h"

#include <stdlib.h>
#include <string.h>

#define PEERS  12u
#define ROUNDS 50000

static struct hm_random dice;

static uint64_t below(uint64_t bound)
{
    return hm_random_below(&dice, bound);
}

static struct hm_peer peer_of(uint64_t number)
{
    return (struct hm_peer){.id = {{(uint8_t)(number + 1)}},
                            .addr = {.family = 4, .ip = {10, 0, 0, (uint8_t)number}, .port = 1}};
}

/* Returns a random number that is usually small, and sometimes near UINT64_MAX. */
static uint64_t number(void)
{
    return below(20) ? below(12) : UINT64_MAX - below(3);
}

static struct hm_feed_position random_cursor(void)
{
    return (struct hm_feed_position){below(30) ? below(3) : number(), number()};
}

static hm_ms pass(hm_ms now)
{
    static const hm_ms steps[] = {0, 0, 1, 7, 30, 200, 900, 5000};
    return now + steps[below(sizeof steps / sizeof *steps)];
}

TEST(test_swim_survives_random_input)
{
    struct hm_swim swim;
    struct hm_effect effect;
    hm_ms now = 1;
    uint32_t nonce = 0; /* nonce of the last ping, so that some acks match */
    hm_swim_init(&swim, &(struct hm_swim_config){.self = peer_of(0), .incarnation = 1}, 1);
    for (int i = 0; i < ROUNDS; i++) {
        struct hm_peer from = peer_of(below(PEERS));
        struct hm_id target = peer_of(below(PEERS)).id;
        struct hm_message messages[] = {
            {.kind = HM_MSG_ping, .ping = {.nonce = nonce, .incarnation = number(), .wants = 3}},
            {.kind = HM_MSG_ack,
             .ack = {.nonce = nonce, .again_ms = (uint32_t)number(), .stalled = below(2)}},
            {.kind = HM_MSG_probe_request, .probe_request = {nonce, target, from.addr}},
            {.kind = HM_MSG_probe_result, .probe_result = {nonce, target, below(2), number()}},
            {.kind = HM_MSG_suspect, .suspect = {.target = target, .incarnation = number()}},
            {.kind = HM_MSG_alive, .alive = {.target = target, .incarnation = number()}},
            {.kind = HM_MSG_stopping, .stopping = {number(), (uint16_t)number()}},
        };
        struct hm_suspect about = {.target = target,
                                   .target_addr = from.addr,
                                   .incarnation = number(),
                                   .suspected = below(2),
                                   .by = below(3) ? from.id : (struct hm_id){{0}}};
        now = pass(now);
        switch (below(12)) {
        case 0:
            hm_swim_refused(&swim, now, &target);
            break;
        case 1:
            hm_swim_probe_now(&swim, now, &target);
            break;
        case 2:
            hm_swim_inquire(&swim, now, &about);
            break;
        case 3:
            hm_swim_watch(&swim, now, (struct hm_peer[]){peer_of(1), peer_of(2 + below(4)), from},
                          1 + below(2));
            break;
        case 4:
            hm_swim_forget(&swim, now, &target);
            break;
        default:
            hm_swim_input(&swim, now, &from, &messages[below(sizeof messages / sizeof *messages)]);
        }
        hm_swim_tick(&swim, now);
        while (hm_outbox_pop(&swim.outbox, &effect)) {
            struct hm_arena arena = {0};
            struct hm_message sent;
            if (effect.kind == HM_EFFECT_SEND &&
                hm_message_decode_only(effect.message, HM_MSG_ping, &arena, &sent) == HM_OK) {
                nonce = sent.ping.nonce;
            }
            hm_arena_fini(&arena);
        }
    }
    hm_swim_fini(&swim);
}

TEST(test_feed_survives_random_input)
{
    for (int source = 0; source < 2; source++) {
        struct hm_feed feed;
        struct hm_effect effect;
        struct hm_peer peers[4] = {peer_of(1), peer_of(2), peer_of(3), peer_of(4)};
        hm_ms now = 1;
        hm_feed_init(&feed, &(struct hm_feed_config){.ring_events = 16, .source = source}, 1);
        hm_feed_set_neighbors(&feed, peers, 4);
        for (int i = 0; i < ROUNDS; i++) {
            struct hm_event events[3] = {0};
            uint64_t first = below(9) ? feed.cursor.position + below(4) : number();
            for (uint64_t k = 0; k < 3; k++) {
                events[k].epoch = below(40) ? feed.cursor.epoch : below(3);
                events[k].members_position = first + k;
            }
            struct hm_message messages[] = {
                {.kind = HM_MSG_feed_event, .feed_event = {0, events[0]}},
                {.kind = HM_MSG_feed_pull, .feed_pull = {0, random_cursor()}},
                {.kind = HM_MSG_feed_range,
                 .feed_range = {0, random_cursor(), events, (uint32_t)below(4), random_cursor()}},
                {.kind = HM_MSG_feed_quiet, .feed_quiet = {0, below(2)}},
                {.kind = HM_MSG_feed_news, .feed_news = {0, random_cursor()}},
                {.kind = HM_MSG_feed_behind, .feed_behind = {0, random_cursor()}},
            };
            struct hm_peer from = peer_of(1 + below(6));
            now = pass(now);
            hm_feed_input(&feed, now, &from, &messages[below(sizeof messages / sizeof *messages)]);
            hm_feed_tick(&feed, now);
            while (hm_outbox_pop(&feed.outbox, &effect)) {
            }
            if (below(2000) == 0 || i == 10) {
                hm_feed_start(&feed, (struct hm_feed_position){below(3), below(12)});
            } else if (below(500) == 0) {
                hm_feed_set_neighbors(&feed, peers + below(2), 1 + below(3));
            }
        }
        hm_feed_fini(&feed);
    }
}

/* A node with unverified records takes its feed position from another member. */
TEST(test_a_feed_does_not_start_at_the_maximum_position)
{
    struct hm_feed feed;
    hm_feed_init(&feed, &(struct hm_feed_config){.ring_events = 16}, 1);
    hm_feed_start(&feed, (struct hm_feed_position){.epoch = 1, .position = UINT64_MAX});
    assert_true(feed.first_held > feed.cursor.position);
    hm_feed_fini(&feed);
}

TEST(test_partial_view_survives_random_input)
{
    struct hm_partial_view slice;
    struct hm_effect effect;
    hm_ms now = 1;
    hm_partial_view_init(&slice, &(struct hm_partial_view_config){.self = peer_of(0).id}, 1);
    for (int i = 0; i < ROUNDS; i++) {
        struct hm_peer one = peer_of(below(PEERS));
        struct hm_peer other = peer_of(below(PEERS));
        struct hm_member members[2] = {{.id = one.id}, {.id = peer_of(below(PEERS)).id}};
        struct hm_message reply = {.kind = HM_MSG_neighbors_reply,
                                   .neighbors_reply = {.ring = (uint8_t)below(9),
                                                       .forward = below(2),
                                                       .position = slice.position + below(3),
                                                       .members = members,
                                                       .members_count = (uint32_t)below(3)}};
        now = pass(now);
        switch (below(60) ? 1 + below(5) : 0) {
        case 0:
            hm_partial_view_start(&slice, now, number(), number(), (struct hm_peer[]){one, other},
                                  below(3), below(2));
            break;
        case 1:
            hm_partial_view_join(&slice, now, &one);
            break;
        case 2:
            hm_partial_view_leave(&slice, now, &one.id);
            break;
        case 3:
            hm_partial_view_reach(&slice, now, slice.position + below(2));
            break;
        default:
            hm_partial_view_input(&slice, now, &other, &reply);
        }
        hm_partial_view_tick(&slice, now);
        while (hm_outbox_pop(&slice.outbox, &effect)) {
        }
    }
    hm_partial_view_fini(&slice);
}

static size_t observers(void *context, const struct hm_id *target,
                        bool (*is_live)(void *live_context, const struct hm_id *id),
                        void *live_context, struct hm_peer *out, size_t capacity)
{
    size_t count = 0;
    (void)context;
    for (uint64_t i = 0; i < PEERS && count < capacity && count < 8; i++) {
        struct hm_peer peer = peer_of(i);
        if (!hm_id_equal(&peer.id, target) && is_live(live_context, &peer.id)) {
            out[count++] = peer;
        }
    }
    return count;
}

static size_t controls(void *context, struct hm_peer *out, size_t capacity)
{
    (void)context;
    out[0] = peer_of(0);
    return capacity > 0;
}

static bool member(void *context, const struct hm_id *id, struct hm_peer *out)
{
    (void)context;
    *out = peer_of(id->bytes[0] - 1u);
    return id->bytes[0] <= PEERS;
}

TEST(test_failure_decision_survives_random_input)
{
    struct hm_failure_decision decision;
    struct hm_effect effect;
    struct hm_node_ref gone[2];
    hm_ms now = 1;
    hm_failure_decision_init(&decision, &(struct hm_failure_decision_config){.self = peer_of(0).id,
                                                                             .gone_max = 2,
                                                                             .observers = observers,
                                                                             .controls = controls,
                                                                             .member = member});
    for (int i = 0; i < ROUNDS; i++) {
        struct hm_peer from = peer_of(below(PEERS + 2));
        struct hm_id target = peer_of(below(PEERS + 2)).id;
        struct hm_message message = {
            .kind = HM_MSG_report,
            .report = {.target = target, .gone = below(4) > 0, .incarnation = number()}};
        if (below(2)) {
            message = (struct hm_message){.kind = HM_MSG_suspect,
                                          .suspect = {.target = target,
                                                      .incarnation = number(),
                                                      .suspected = below(2),
                                                      .by = from.id}};
        }
        now = pass(now);
        hm_failure_decision_input(&decision, now, &from, &message);
        hm_failure_decision_tick(&decision, now);
        size_t count = hm_failure_decision_gone(&decision, now, gone);
        for (size_t k = 0; k < count; k++) {
            if (below(2)) {
                hm_failure_decision_forget(&decision, &gone[k].id);
            }
        }
        while (hm_outbox_pop(&decision.outbox, &effect)) {
        }
    }
    hm_failure_decision_fini(&decision);
}

int set_up_all(void **)
{
    const char *seed = getenv("HM_TEST_SEED");
    hm_random_init(&dice, seed ? strtoull(seed, NULL, 10) : 1);
    return 0;
}
