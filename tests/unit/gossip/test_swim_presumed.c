/* Tests failure detection for a member that has announced a planned stop, possibly before any of
 * its current observers started. */
#include "core/gossip/swim.h"
#include "tests/unit/effects/net.h"
#include "tests/unit/test.h"

#define GRACE_S 30u

/* Advances time while the member's machine either refuses all datagrams or does not respond. */
static void run(struct hm_swim *swim, hm_ms *now, hm_ms duration, const struct hm_peer *refuses)
{
    struct hm_effect effect;
    for (hm_ms end = *now + duration; *now < end; *now += 10) {
        hm_swim_tick(swim, *now);
        while (hm_outbox_pop(&swim->outbox, &effect)) {
            if (effect.kind == HM_EFFECT_SEND && refuses) {
                hm_swim_refused(swim, *now, &refuses->id);
            }
        }
    }
}

static struct hm_swim begin(void)
{
    struct hm_swim swim;
    hm_swim_init(&swim, &(struct hm_swim_config){.self = net_peer(0), .incarnation = 1}, 1);
    return swim;
}

TEST(test_refusals_keep_the_grace)
{
    struct hm_swim swim = begin();
    struct hm_peer peer = net_peer(1);
    hm_ms now = 1000;
    assert_true(hm_swim_presume_stopping(&swim, now, &peer, GRACE_S));
    run(&swim, &now, GRACE_S * 1000 - 100, &peer);
    assert_true(hm_swim_presume_stopping(&swim, now, &peer, GRACE_S));
    run(&swim, &now, 200, &peer);
    assert_false(hm_swim_presume_stopping(&swim, now, &peer, GRACE_S)); /* granted only once */
    hm_swim_fini(&swim);
}

/* A node that receives nothing suspects the member. The member refutes that with higher
 * incarnations, both before and after it announces its stop with its initial incarnation. Only
 * the next start ends the stop. */
TEST(test_refuted_suspicions_do_not_end_a_stop)
{
    const uint64_t boot = UINT64_C(1) << 32;
    struct hm_swim swim = begin();
    struct hm_peer peer = net_peer(1);
    struct hm_message ping = {.kind = HM_MSG_ping, .ping = {.incarnation = 7 * boot + 3}};
    struct hm_message stops = {.kind = HM_MSG_stopping,
                               .stopping = {.incarnation = 7 * boot, .grace_s = GRACE_S}};
    hm_swim_watch(&swim, 1000, &peer, 1);
    assert_int_equal(hm_swim_input(&swim, 1000, &peer, &ping), HM_OK);
    assert_int_equal(hm_swim_input(&swim, 1000, &peer, &stops), HM_OK);
    ping.ping.incarnation++;
    assert_int_equal(hm_swim_input(&swim, 1100, &peer, &ping), HM_OK);
    assert_int_equal(hm_swim_state(&swim, &peer.id), HM_SWIM_STATE_STOPPING);
    ping.ping.incarnation = 8 * boot;
    assert_int_equal(hm_swim_input(&swim, 2000, &peer, &ping), HM_OK);
    assert_int_equal(hm_swim_state(&swim, &peer.id), HM_SWIM_STATE_ALIVE);
    assert_int_equal(hm_swim_input(&swim, 2000, &peer, &stops), HM_STALE);
    hm_swim_fini(&swim);
}

/* Asks the engine to probe the member with this number, and returns the member's state. */
static enum hm_swim_state inquire_about(struct hm_swim *swim, hm_ms now, uint32_t number)
{
    struct hm_id id = {{0xff, (uint8_t)number, (uint8_t)(number >> 8)}};
    hm_swim_inquire(swim, now, &(struct hm_suspect){.target = id, .target_addr = net_peer(1).addr});
    return hm_swim_state(swim, &id);
}

/* Only a reported failure makes room in a full table. A running probe or a planned stop does not.
 */
TEST(test_reported_failures_make_room_for_further_inquiries)
{
    const uint32_t room = 1023;
    struct hm_swim swim = begin();
    struct hm_peer stopping = net_peer(1);
    hm_ms now = 1000;
    assert_true(hm_swim_presume_stopping(&swim, now, &stopping, GRACE_S));
    for (uint32_t first = 0; first < 2 * room; first += room) {
        for (uint32_t number = first; number < first + room; number++) {
            assert_int_equal(inquire_about(&swim, now, number), HM_SWIM_STATE_ALIVE);
        }
        assert_int_equal(inquire_about(&swim, now, first + room), HM_SWIM_STATE_UNKNOWN);
        run(&swim, &now, 1200, &stopping);
        assert_int_equal(inquire_about(&swim, now, first), HM_SWIM_STATE_GONE);
    }
    assert_int_equal(hm_swim_state(&swim, &stopping.id), HM_SWIM_STATE_STOPPING);
    hm_swim_fini(&swim);
}
