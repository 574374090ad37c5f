/* Tests a lease holder's replies to individual keepalives. */
#include "core/push/lite_leases.h"
#include "tests/unit/effects/net.h"
#include "tests/unit/test.h"

#define LEASE_HOLDERS 6u
#define DEVICE        LEASE_HOLDERS
#define LEASE_MS      3000u

static struct hm_version no_version(void *, const struct hm_id *)
{
    return (struct hm_version){0};
}

static void begin(struct hm_lite_leases *leases)
{
    struct hm_peer peers[LEASE_HOLDERS];
    for (size_t i = 0; i < LEASE_HOLDERS; i++) {
        peers[i] = net_peer(i);
    }
    hm_lite_leases_init(leases, &peers[0].id, 1, no_version, NULL);
    hm_lite_leases_set_candidates(leases, 0, peers, LEASE_HOLDERS);
}

static struct hm_keepalive_reply send_keepalive(struct hm_lite_leases *leases, hm_ms now,
                                                uint64_t challenge, struct hm_arena *arena)
{
    HM_LOCAL(hm_buf, config);
    struct hm_peer device = net_peer(DEVICE);
    struct hm_message reply = {0};
    struct hm_effect effect;
    hm_message_encode(&config, &HM_MSG(host_config));
    (void)hm_lite_leases_input(leases, now, &device,
                               &HM_MSG(keepalive, .call = now, .challenge = challenge,
                                       .name = hm_name_of("cam"), .version = {1, 2},
                                       .lease_ms = LEASE_MS, .config = hm_buf_view(&config)),
                               NULL);
    while (hm_outbox_pop(&leases->outbox, &effect)) {
        if (effect.kind == HM_EFFECT_SEND) {
            assert_int_equal(hm_message_decode_first(effect.message, arena, &reply), HM_OK);
        }
    }
    assert_int_equal(reply.kind, HM_MSG_keepalive_reply);
    return reply.keepalive_reply;
}

/* A node that replies to a lite client can make it sign thousands of keepalives, and replay them
 * later. */
TEST(test_a_challenge_expires)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_lite_leases leases;
    begin(&leases);
    struct hm_keepalive_reply reply = send_keepalive(&leases, 1, 0, &arena);
    hm_ms now = 1000;
    for (; now < 10 * LEASE_MS; now += 1000) { /* the real client never needs a retry */
        reply = send_keepalive(&leases, now, reply.challenge, &arena);
        assert_int_equal(reply.status, HM_OK);
    }
    for (; now < 12 * LEASE_MS; now += 1000) {
        (void)send_keepalive(&leases, now, reply.challenge, &arena);
    }
    assert_int_equal(send_keepalive(&leases, now, reply.challenge, &arena).status, HM_REPLAYED);
    hm_lite_leases_fini(&leases);
}

/* A client stops before its first keepalive with a challenge arrives. That keepalive must not
 * register the client long afterwards. */
TEST(test_the_challenge_of_a_new_client_expires)
{
    for (hm_ms issued = 1; issued < 5000; issued += 333) {
        HM_LOCAL(hm_arena, arena);
        struct hm_lite_leases leases;
        begin(&leases);
        struct hm_keepalive_reply reply = send_keepalive(&leases, issued, 0, &arena);
        reply = send_keepalive(&leases, issued + 4000, reply.challenge, &arena);
        assert_int_equal(reply.status, HM_REPLAYED);
        assert_int_equal(leases.lease_count, 0);
        /* The new challenge outlasts a slow round trip and a retransmission. */
        for (hm_ms now = issued + 6000; now <= issued + 6400; now += 400) {
            assert_int_equal(send_keepalive(&leases, now, reply.challenge, &arena).status, HM_OK);
        }
        hm_lite_leases_fini(&leases);
    }
}

/* The lease ends before its first challenge has expired. */
TEST(test_the_end_of_a_lease_invalidates_its_challenge)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_lite_leases leases;
    struct hm_peer device = net_peer(DEVICE);
    begin(&leases);
    uint64_t challenge = send_keepalive(&leases, 1, 0, &arena).challenge;
    assert_int_equal(send_keepalive(&leases, 2, challenge, &arena).status, HM_OK);
    hm_lite_leases_submitted(&leases, 3, &device.id, &(struct hm_version){1, 2}, HM_DENIED,
                             (struct hm_bytes){0});
    assert_int_equal(send_keepalive(&leases, 4, challenge, &arena).status, HM_REPLAYED);
    hm_lite_leases_fini(&leases);
}

/* Only the recorded lease holder accepts the client at a new address, regardless of that lease
 * holder's rank. */
TEST(test_a_lite_client_that_is_not_kept_learns_its_recorded_lease_holder)
{
    HM_LOCAL(hm_arena, arena);
    for (size_t i = 0; i < LEASE_HOLDERS; i++) {
        struct hm_lite_leases leases;
        struct hm_peer recorded = net_peer(i);
        struct hm_lite lite = {net_peer(DEVICE).id,
                               hm_name_of("cam"),
                               {.family = 4, .ip = {10, 6, 6, 6}},
                               recorded.id,
                               LEASE_MS};
        begin(&leases);
        hm_lite_leases_recorded(&leases, 1, &lite, &(struct hm_version){1, 2});
        struct hm_keepalive_reply reply = send_keepalive(&leases, 1, 0, &arena);
        assert_int_equal(reply.status, HM_NOT_READY);
        assert_non_null(HM_FIND(reply.lease_holders, reply.lease_holders_count, one,
                                hm_addr_equal(&one->addr, &recorded.addr)));
        hm_lite_leases_fini(&leases);
    }
}
