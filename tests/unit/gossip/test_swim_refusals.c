/* Tests refused pings. Refusals reveal that a member's process has exited, but forged refusals
 * must not affect a member that still responds. */
#include "core/gossip/swim.h"
#include "tests/unit/effects/net.h"
#include "tests/unit/test.h"

/* Simulates a subject whose acks take `answer_ms`. From `refused_from` on, each ping is refused
 * immediately, but the subject keeps responding unless `dies`. Returns when the subject is
 * reported as failed, or 0 if it never is. */
static hm_ms gone_after_refusals(hm_ms answer_ms, hm_ms refused_from, bool dies)
{
    struct hm_swim swim;
    struct hm_peer subject = net_peer(1);
    struct hm_message acks[100];
    hm_ms due[100] = {0};
    size_t pings = 0;
    hm_ms gone = 0;
    hm_swim_init(&swim, &(struct hm_swim_config){.self = net_peer(0), .incarnation = 1}, 5);
    hm_swim_watch(&swim, 0, &subject, 1);
    hm_swim_set_helpers(&swim, &(struct hm_peer){net_peer(2).id, net_peer(2).addr}, 1);
    for (hm_ms now = 1; now < refused_from + 20000 && !gone; now++) {
        struct hm_effect effect;
        hm_swim_tick(&swim, now);
        for (size_t i = 0; i < 100; i++) {
            if (due[i] == now && !(dies && now >= refused_from)) {
                (void)hm_swim_input(&swim, now, &subject, &acks[i]);
            }
        }
        while (hm_outbox_pop(&swim.outbox, &effect)) {
            struct hm_arena arena = {0};
            struct hm_message message;
            gone = effect.kind == HM_EFFECT_NOTIFY && effect.notice == HM_SWIM_GONE ? now : gone;
            if (effect.kind == HM_EFFECT_SEND &&
                hm_message_decode_only(effect.message, HM_MSG_ping, &arena, &message) == HM_OK) {
                due[pings % 100] = now + answer_ms;
                acks[pings++ % 100] = (struct hm_message){
                    .kind = HM_MSG_ack, .ack = {.nonce = message.ping.nonce, .incarnation = 1}};
                if (now >= refused_from) {
                    hm_swim_refused(&swim, now, &subject.id);
                }
            }
            hm_arena_fini(&arena);
        }
        if (now >= refused_from && now % 7 == 0) { /* forged resets of connections */
            hm_swim_probe_now(&swim, now, &subject.id);
            hm_swim_refused(&swim, now, &subject.id);
        }
    }
    hm_swim_fini(&swim);
    return gone;
}

TEST(test_an_ack_cancels_earlier_refusals)
{
    static const hm_ms answers[] = {1, 30, 70, 100, 145, 200, 280};
    for (size_t i = 0; i < sizeof answers / sizeof *answers; i++) {
        assert_int_equal(gone_after_refusals(answers[i], 10000, false), 0);
    }
    assert_in_range(gone_after_refusals(1, 10000, true), 10060, 10100); /* in a LAN */
    assert_in_range(gone_after_refusals(100, 10000, true), 10400, 11500);
}

/* Simulates a subject whose acks take `answer_ms`, and whose machine loses power after 10 s.
 * From then on, a connection attempt fails, or is refused, every `every_ms`. Returns how long after
 * the power loss the subject is reported as failed, or HM_NEVER. */
static hm_ms time_to_report(hm_ms answer_ms, hm_ms every_ms, bool is_refused)
{
    const hm_ms fails_at = 10000;
    struct hm_swim swim;
    struct hm_peer subject = net_peer(1);
    struct hm_peer helper = net_peer(2);
    struct hm_message ack = HM_MSG(ack, .incarnation = 1);
    hm_ms ack_at = HM_NEVER;
    hm_ms took = HM_NEVER;
    hm_swim_init(&swim, &(struct hm_swim_config){.self = net_peer(0), .incarnation = 1}, 5);
    hm_swim_watch(&swim, 0, &subject, 1);
    hm_swim_set_helpers(&swim, &helper, 1);
    for (hm_ms now = 1; now < fails_at + 60000 && took == HM_NEVER; now++) {
        struct hm_effect effect;
        hm_swim_tick(&swim, now);
        if (now == ack_at && now < fails_at) {
            (void)hm_swim_input(&swim, now, &subject, &ack);
            ack_at = HM_NEVER;
        }
        if (now >= fails_at && now % every_ms == 0) {
            (is_refused ? hm_swim_refused : hm_swim_probe_now)(&swim, now, &subject.id);
        }
        while (hm_outbox_pop(&swim.outbox, &effect)) {
            HM_LOCAL(hm_arena, arena);
            struct hm_message message;
            if (effect.kind == HM_EFFECT_NOTIFY && effect.notice == HM_SWIM_GONE) {
                assert_true(now >= fails_at);
                took = now - fails_at;
            }
            if (effect.kind == HM_EFFECT_SEND && ack_at == HM_NEVER &&
                hm_message_decode_only(effect.message, HM_MSG_ping, &arena, &message) == HM_OK) {
                ack.ack.nonce = message.ping.nonce;
                ack_at = now + answer_ms;
            }
        }
    }
    hm_swim_fini(&swim);
    return took;
}

TEST(test_failed_connections_do_not_postpone_the_report)
{
    static const hm_ms answer_times[] = {1, 100, 400};
    static const hm_ms intervals[] = {50, 250, 1000, 1500};
    HM_EACH(answer_times, HM_COUNT(answer_times), answer_ms) {
        HM_EACH(intervals, HM_COUNT(intervals), every_ms) {
            assert_in_range(time_to_report(*answer_ms, *every_ms, false), 0, 15000);
            assert_in_range(time_to_report(*answer_ms, *every_ms, true), 0, 15000);
        }
    }
}
