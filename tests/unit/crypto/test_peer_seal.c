/* Tests datagrams between nodes. A datagram is accepted only once, only by its intended
 * receiver, and only under its sender's identity. */
#include "core/base/random.h"
#include "tests/unit/crypto/peer_world.h"
#include "tests/unit/test.h"

#define PEER(name, key_number, salt) \
    HM_LOCAL(peer, name);            \
    peer_init(&name, &peer_cluster_key, key_number, salt)

static size_t count_sessions(const struct peer *peer)
{
    return peer->seal.sessions.known.count + peer->seal.sessions.unknown.count;
}

TEST(test_a_hello_creates_no_session)
{
    PEER(alice, 1, 100);
    PEER(bob, 2, 200);
    peer_greet(&alice, &bob);
    assert_int_equal(count_sessions(&bob), 0);
    assert_false(peer_delivers(&alice, &bob, true));
    assert_true(peer_delivers(&alice, &bob, false));
    assert_int_equal(bob.seal.known_agreements, 0); /* the hello's agreement was cached */
    assert_true(peer_delivers(&alice, &bob, true) && peer_delivers(&bob, &alice, true));
    assert_memory_not_equal(session_with(&bob, &alice)->in.key, session_with(&bob, &alice)->out.key,
                            HM_KEY_BYTES);
}

static bool is_always_impostor(void *, const uint8_t[HM_PUBLIC_KEY_BYTES])
{
    return true;
}

TEST(test_a_key_with_the_id_of_another_key_gets_no_session)
{
    PEER(alice, 1, 100);
    PEER(bob, 2, 200);
    peer_greet(&alice, &bob);
    bob.seal.is_impostor = is_always_impostor;
    assert_false(peer_delivers(&alice, &bob, false));
    assert_int_equal(count_sessions(&bob), 0);
}

TEST(test_a_frame_opens_once_and_only_unmodified)
{
    HM_LOCAL(hm_buf, frame);
    PEER(alice, 1, 100);
    PEER(bob, 2, 200);
    peer_connect(&alice, &bob);
    for (int brief = 0; brief < 2; brief++) {
        peer_seal(&alice, &bob, PEER_CLUSTER, brief, &frame);
        const size_t size = frame.size;
        assert_int_equal(size, strlen("ping") + (brief ? 25 : 103));
        for (size_t bit = 0; bit < size * 8; bit++) {
            frame.data[bit / 8] ^= (uint8_t)(1u << (bit % 8));
            assert_int_not_equal(peer_open(&bob, &frame), HM_OK);
            frame.data[bit / 8] ^= (uint8_t)(1u << (bit % 8));
        }
        for (frame.size = 0; frame.size < size; frame.size++) {
            assert_int_not_equal(peer_open(&bob, &frame), HM_OK);
        }
        assert_int_equal(peer_open(&alice, &frame), brief ? HM_NOT_FOUND : HM_UNSEALED);
        assert_int_equal(peer_open(&bob, &frame), HM_OK);
        assert_int_equal(peer_open(&bob, &frame), HM_REPLAYED);
    }
}

TEST(test_a_frame_is_bound_to_one_process_of_one_node)
{
    HM_LOCAL(hm_buf, frame);
    PEER(alice, 1, 100);
    PEER(bob, 2, 200);
    PEER(restarted, 2, 201);
    PEER(carol, 3, 200);
    peer_connect(&alice, &bob);
    peer_seal(&alice, &bob, PEER_CLUSTER, false, &frame);
    assert_int_equal(peer_open(&carol, &frame), HM_UNSEALED);
    assert_int_equal(peer_open(&restarted, &frame), HM_OK);
    assert_int_equal(restarted.opened.kind, HM_PEER_HELLO_OR_FULL);
    assert_int_equal(restarted.opened.named_salt, 200);
    assert_int_equal(restarted.plain.size + count_sessions(&restarted), 0);
    /* An answer to an earlier process gets no answer. */
    hm_buf_clear(&frame);
    assert_int_equal(hm_peer_seal_answer(&restarted.seal, 0, &restarted.opened, &frame), HM_OK);
    PEER(later_alice, 1, 101);
    assert_int_equal(peer_open(&later_alice, &frame), HM_REPLAYED);
}

/* A node checks its former address for a clone, and may reach itself there. */
TEST(test_sessions_work_between_processes_with_the_same_key)
{
    PEER(original, 1, 100);
    PEER(clone, 1, 101);
    peer_connect(&original, &clone);
    assert_true(peer_delivers(&clone, &original, true));
    peer_connect(&original, &original);
}

TEST(test_sessions_work_during_cluster_key_rotation)
{
    HM_LOCAL(hm_buf, frame);
    HM_LOCAL(peer, alice);
    HM_LOCAL(peer, bob);
    HM_LOCAL(peer, outsider);
    peer_init(&alice, &(struct hm_key){{7}, {8}}, 1, 100);
    peer_init(&bob, &(struct hm_key){{8}, {7}}, 2, 200);
    peer_init(&outsider, &(struct hm_key){{9}}, 3, 300);
    peer_connect(&alice, &bob);
    assert_true(peer_delivers(&bob, &alice, true) && peer_delivers(&alice, &bob, true));
    outsider.sealer.key_id = alice.sealer.key_id;
    hm_peer_seal_hello(&outsider.seal, 0, &bob.id, 1, &frame);
    assert_int_equal(peer_open(&bob, &frame), HM_UNSEALED);
}

TEST(test_the_window_accepts_each_counter_once_in_any_order)
{
    HM_LOCAL(hm_buf, frame);
    PEER(alice, 1, 100);
    PEER(bob, 2, 200);
    struct hm_random random;
    bool is_taken[5000] = {false};
    uint64_t highest = 0;
    peer_greet(&alice, &bob);
    hm_random_init(&random, 3);
    for (;;) {
        uint64_t counter = highest + 1 + hm_random_below(&random, 3);
        if (hm_random_chance(&random, 700)) {
            counter -= hm_random_below(&random, hm_min(counter, 1400));
        }
        if (counter >= HM_COUNT(is_taken)) {
            break;
        }
        alice.sealer.counter = counter - 1;
        peer_seal(&alice, &bob, PEER_CLUSTER, highest && counter % 2, &frame);
        bool is_fresh = !is_taken[counter] && counter + HM_SEAL_WINDOW_FRAMES > highest;
        assert_int_equal(peer_open(&bob, &frame), is_fresh ? HM_OK : HM_REPLAYED);
        is_taken[counter] |= is_fresh;
        highest = hm_max(highest, counter);
    }
}

TEST(test_brief_frames_send_only_the_low_bytes_of_the_counter)
{
    static const uint64_t counters[] = {(UINT64_C(1) << 32) + 5, UINT32_MAX,
                                        (UINT64_C(1) << 32) + 5 + INT32_MAX};
    PEER(alice, 1, 100);
    PEER(bob, 2, 200);
    alice.sealer.counter = UINT32_MAX - 9;
    peer_connect(&alice, &bob);
    HM_EACH(counters, HM_COUNT(counters), counter) {
        alice.sealer.counter = *counter - 1;
        assert_true(peer_delivers(&alice, &bob, true));
    }
    alice.sealer.counter += UINT32_MAX;
    assert_false(peer_delivers(&alice, &bob, true));
    assert_true(peer_delivers(&alice, &bob, false));
}

TEST(test_brief_frames_have_the_cluster_of_the_newest_full_frame)
{
    HM_LOCAL(hm_buf, delayed);
    HM_LOCAL(hm_buf, frame);
    PEER(alice, 1, 100);
    PEER(bob, 2, 200);
    peer_connect(&alice, &bob);
    peer_seal(&alice, &bob, PEER_CLUSTER, false, &delayed);
    peer_seal(&alice, &bob, 43, true, &frame);
    assert_int_equal(peer_open(&bob, &frame), HM_NOT_FOUND);
    peer_seal(&alice, &bob, 43, false, &frame);
    assert_int_equal(peer_open(&bob, &frame), HM_OK);
    assert_int_equal(peer_open(&bob, &delayed), HM_OK);
    assert_int_equal(bob.opened.cluster, PEER_CLUSTER);
    peer_seal(&alice, &bob, 43, true, &frame);
    assert_int_equal(peer_open(&bob, &frame), HM_OK);
    assert_int_equal(bob.opened.cluster, 43);
}

TEST(test_an_insider_seals_any_header_and_no_honest_frame_is_refused)
{
    for (uint16_t key_number = 3; key_number < 400;
         key_number += 300) { /* a member, then revoked */
        PEER(victim, 1, 100);
        PEER(target, 2, 200);
        PEER(insider, key_number, 300);
        struct hm_random random;
        size_t opened = 0;
        size_t denied = 0;
        hm_random_init(&random, key_number);
        peer_connect(&victim, &target);
        peer_connect(&insider, &target);
        for (int round = 0; round < 3000; round++) {
            HM_LOCAL(hm_buf, choices);
            while (choices.size < FORGERY_CHOICE_BYTES) {
                hm_put_u64(&choices, hm_random_u64(&random));
            }
            struct hm_reader reader = hm_reader_of(hm_buf_view(&choices));
            enum hm_status status = attack_once(&insider, &victim, &target, &reader);
            assert_int_not_equal(status, HM_UNSEALED); /* the insider does have the cluster key */
            opened += status == HM_OK;
            denied += status == HM_DENIED;
        }
        assert_true(opened > 500 && denied > 500);
        assert_int_equal(count_sessions(&target), 1 + HM_KEY_SESSIONS_MAX);
    }
}

static bool knows_one_more(void *admitted, const struct hm_id *id, const struct hm_id *key_id)
{
    return hm_id_equal(id, admitted) || is_known_peer(NULL, id, key_id);
}

TEST(test_unknown_keys_evict_no_known_session)
{
    PEER(alice, 1, 100);
    PEER(bob, 2, 200);
    PEER(admitted, 256, 300);
    peer_connect(&alice, &bob);
    peer_connect(&admitted, &bob);
    bob.seal.sessions.knows_key = knows_one_more; /* it is admitted after its session began */
    bob.seal.sessions.context = &admitted.id;
    for (uint16_t i = 1; i <= HM_UNKNOWN_SESSIONS_MAX + 10; i++) {
        PEER(unknown_peer, (uint16_t)(256 + i), i);

        peer_connect(&unknown_peer, &bob);
    }
    assert_int_equal(bob.seal.sessions.unknown.count, HM_UNKNOWN_SESSIONS_MAX);
    assert_true(peer_delivers(&alice, &bob, true) && peer_delivers(&admitted, &bob, true));
}

TEST(test_unknown_keys_have_their_own_budget)
{
    HM_LOCAL(hm_buf, frame);
    PEER(alice, 1, 100);
    PEER(bob, 2, 200);
    for (uint16_t i = 0; i <= HM_UNKNOWN_AGREEMENTS_MAX + 1; i++) {
        PEER(unknown_peer, (uint16_t)(256 + i), i);
        struct peer *sender = i <= HM_UNKNOWN_AGREEMENTS_MAX ? &unknown_peer : &alice;
        hm_buf_clear(&frame);
        hm_peer_seal_hello(&sender->seal, 0, &bob.id, 1, &frame);
        assert_int_equal(hm_peer_open(&bob.seal, hm_buf_view(&frame), &bob.opened, &bob.plain),
                         HM_OK);
        assert_int_equal(hm_peer_seal_answer(&bob.seal, 0, &bob.opened, &frame),
                         i == HM_UNKNOWN_AGREEMENTS_MAX ? HM_BUSY : HM_OK);
    }
}

TEST(test_a_public_key_of_low_order_is_refused)
{
    HM_LOCAL(hm_buf, frame);
    PEER(alice, 1, 100);
    PEER(bob, 2, 200);
    memcpy(alice.own.public_key, (uint8_t[HM_PUBLIC_KEY_BYTES]){1}, HM_PUBLIC_KEY_BYTES);
    hm_peer_seal_hello(&alice.seal, 0, &bob.id, 1, &frame);
    assert_int_equal(peer_open(&bob, &frame), HM_OK);
    assert_int_equal(hm_peer_seal_answer(&bob.seal, 0, &bob.opened, &frame), HM_DENIED);
}
