/* Tests refused pings. Refusals reveal that a member's process has exited, but forged refusals
 * must not affect a member that still responds. */
#include "core/engine/swim.h"
#include "tests/unit/engine/net.h"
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
            hm_swim_look(&swim, now, &subject.id);
            hm_swim_refused(&swim, now, &subject.id);
        }
    }
    hm_swim_fini(&swim);
    return gone;
}

TEST(test_an_answer_makes_refusals_void)
{
    static const hm_ms answers[] = {1, 30, 70, 100, 145, 200, 280};
    for (size_t i = 0; i < sizeof answers / sizeof *answers; i++) {
        assert_int_equal(gone_after_refusals(answers[i], 10000, false), 0);
    }
    assert_in_range(gone_after_refusals(1, 10000, true), 10060, 10100); /* in a LAN */
    assert_in_range(gone_after_refusals(100, 10000, true), 10400, 11500);
}
