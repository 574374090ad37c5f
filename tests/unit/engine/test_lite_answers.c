/* Tests a keeper's replies to individual keepalives. */
#include "core/engine/lite_leases.h"
#include "tests/unit/engine/net.h"
#include "tests/unit/test.h"

#define KEEPERS  6u
#define DEVICE   KEEPERS
#define LEASE_MS 3000u

static struct hm_version no_version(void *, const struct hm_id *)
{
    return (struct hm_version){0};
}

static void begin(struct hm_lite_leases *keeper)
{
    struct hm_peer peers[KEEPERS];
    for (size_t i = 0; i < KEEPERS; i++) {
        peers[i] = net_peer(i);
    }
    hm_lite_leases_init(keeper, &peers[0].id, 1, no_version, NULL);
    hm_lite_leases_set_candidates(keeper, 0, peers, KEEPERS);
}

static struct hm_keepalive_reply send_keepalive(struct hm_lite_leases *keeper, hm_ms now,
                                                uint64_t challenge, struct hm_arena *arena)
{
    HM_LOCAL(hm_buf, config);
    struct hm_peer device = net_peer(DEVICE);
    struct hm_message reply = {0};
    struct hm_effect effect;
    hm_message_encode(&config, &HM_MSG(host_config));
    (void)hm_lite_leases_input(keeper, now, &device,
                               &HM_MSG(keepalive, .call = now, .challenge = challenge,
                                       .name = hm_name_of("cam"), .version = {1, 2},
                                       .lease_ms = LEASE_MS, .config = hm_buf_view(&config)),
                               NULL);
    while (hm_outbox_pop(&keeper->outbox, &effect)) {
        if (effect.kind == HM_EFFECT_SEND) {
            assert_int_equal(hm_message_decode_first(effect.message, arena, &reply), HM_OK);
        }
    }
    assert_int_equal(reply.kind, HM_MSG_keepalive_reply);
    return reply.keepalive_reply;
}

/* A node that replies to a lite client can make it sign thousands of keepalives, and replay them
 * later. */
TEST(test_a_challenge_ends)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_lite_leases keeper;
    begin(&keeper);
    struct hm_keepalive_reply reply = send_keepalive(&keeper, 1, 0, &arena);
    hm_ms now = 1000;
    for (; now < 10 * LEASE_MS; now += 1000) { /* the real client never needs a retry */
        reply = send_keepalive(&keeper, now, reply.challenge, &arena);
        assert_int_equal(reply.status, HM_OK);
    }
    for (; now < 12 * LEASE_MS; now += 1000) {
        (void)send_keepalive(&keeper, now, reply.challenge, &arena);
    }
    assert_int_equal(send_keepalive(&keeper, now, reply.challenge, &arena).status, HM_REPLAYED);
    hm_lite_leases_fini(&keeper);
}

/* Only the recorded keeper accepts the client at a new address, regardless of that keeper's
 * rank. */
TEST(test_a_lite_client_that_is_not_kept_learns_its_recorded_lease_holder)
{
    HM_LOCAL(hm_arena, arena);
    for (size_t i = 0; i < KEEPERS; i++) {
        struct hm_lite_leases keeper;
        struct hm_peer recorded = net_peer(i);
        struct hm_lite lite = {net_peer(DEVICE).id,
                               hm_name_of("cam"),
                               {.family = 4, .ip = {10, 6, 6, 6}},
                               recorded.id,
                               LEASE_MS};
        begin(&keeper);
        hm_lite_leases_recorded(&keeper, 1, &lite, &(struct hm_version){1, 2});
        struct hm_keepalive_reply reply = send_keepalive(&keeper, 1, 0, &arena);
        assert_int_equal(reply.status, HM_NOT_READY);
        assert_non_null(HM_FIND(reply.keepers, reply.keepers_count, one,
                                hm_addr_equal(&one->addr, &recorded.addr)));
        hm_lite_leases_fini(&keeper);
    }
}
