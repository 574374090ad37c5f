/* Checks streams, datagrams, enrollment and federation against the specification's test vectors. */
#include "core/crypto/enroll_frames.h"
#include "core/crypto/signed_stream.h"
#include "core/io/transport/transport_internal.h"
#include "tests/unit/crypto/peer_world.h"
#include "tests/unit/crypto/vectors.h"
#include "tests/unit/test.h"

static uint64_t read_number(const char *name)
{
    struct hm_reader in = hm_reader_of(read_vector(name));
    return hm_get_u64(&in);
}

struct endpoint {
    struct hm_key cluster_key;
    uint64_t cluster;
    struct hm_node_key key;
    struct hm_id id;
    struct hm_handshake handshake;
};

static struct endpoint make_endpoint(const char *seed, const char *ephemeral, const char *id)
{
    struct endpoint end = {0};
    end.cluster = read_number("cluster_id");
    hm_key_generate(read_vector("cluster_key").data, &end.cluster_key);
    hm_node_key_init(&end.key, read_vector(seed).data);
    memcpy(end.handshake.secret, read_vector(ephemeral).data, HM_KEY_BYTES);
    memcpy(end.id.bytes, read_vector(id).data, sizeof end.id.bytes);
    assert_true(hm_id_matches_key(&end.id, &end.key.id));
    return end;
}

TEST(test_connector_handshake_matches_the_vectors)
{
    struct endpoint end = make_endpoint("c_seed", "c_ephemeral", "c_id");
    uint8_t preamble[HM_PREAMBLE_BYTES];
    hm_preamble_make(&end.cluster_key, end.cluster, read_vector("c_random").data, preamble);
    hm_preamble_mark(&end.cluster_key, preamble);
    expect_vector("preamble", preamble, sizeof preamble);

    const uint8_t *greeting = read_vector("greeting").data;
    struct hm_id peer;
    struct hm_id peer_key;
    struct hm_stream_seal first;
    assert_int_equal(hm_greeting_read(&end.cluster_key, preamble, greeting, &peer, &first), HM_OK);
    expect_vector("a_id", peer.bytes, sizeof peer.bytes);

    HM_LOCAL(hm_buf, plain);
    HM_LOCAL(hm_buf, frame);
    struct hm_stream_seal stream = first;
    hm_put_u64(&plain, end.cluster);
    assert_true(hm_hello_make(&end.handshake, &end.key, &end.id, preamble, greeting,
                              hm_buf_extend(&plain, HM_HELLO_BYTES), &stream, &peer_key));
    assert_true(hm_id_matches_key(&peer, &peer_key));
    hm_stream_seal(&first, hm_buf_view(&plain), &frame);
    expect_vector("first_frame", frame.data, frame.size);
    expect_vector("stream_key", stream.subkey, sizeof stream.subkey);

    hm_buf_clear(&frame);
    hm_stream_seal(&stream, read_vector("payload"), &frame);
    expect_vector("second_frame", frame.data, frame.size);
}

TEST(test_acceptor_handshake_matches_the_vectors)
{
    struct endpoint end = make_endpoint("a_seed", "a_ephemeral", "a_id");
    const uint8_t *preamble = read_vector("preamble").data;
    uint8_t greeting[HM_SIGNED_GREETING_BYTES];
    struct hm_stream_seal stream;
    assert_true(hm_preamble_is_marked(&end.cluster_key, preamble));
    hm_greeting_make(&end.cluster_key, end.cluster, read_vector("a_random").data, &end.id, preamble,
                     greeting, &stream);
    hm_greeting_sign(&end.handshake, &end.key, preamble, greeting);
    expect_vector("greeting", greeting, sizeof greeting);

    HM_LOCAL(hm_buf, plain);
    struct hm_id peer_key;
    assert_int_equal(hm_stream_open(&stream, read_vector("first_frame"), &plain), HM_OK);
    struct hm_bytes hello = {plain.data + sizeof end.cluster, plain.size - sizeof end.cluster};
    assert_true(hm_hello_read(&end.handshake, hello, &stream, &peer_key));
    expect_vector("stream_key", stream.subkey, sizeof stream.subkey);

    hm_buf_clear(&plain);
    assert_int_equal(hm_stream_open(&stream, read_vector("second_frame"), &plain), HM_OK);
    expect_vector("payload", plain.data, plain.size);
}

static void start_peer(struct peer *peer, struct endpoint end, const char *salt)
{
    peer_init(peer, &end.cluster_key, 0, read_number(salt));
    peer->own = end.key;
    peer->id = end.id;
}

/* Compares a frame with its vector, has `receiver` open the frame, and clears the frame. */
static void deliver_datagram(const char *name, struct hm_buf *frame, struct peer *receiver)
{
    expect_vector(name, frame->data, frame->size);
    assert_int_equal(peer_open(receiver, frame), HM_OK);
    hm_buf_clear(frame);
}

TEST(test_datagrams_match_the_vectors)
{
    struct peer c;
    struct peer a;
    HM_LOCAL(hm_buf, frame);
    HM_LOCAL(hm_buf, enveloped);
    const uint64_t cluster = read_number("cluster_id");
    const struct hm_bytes payload = read_vector("payload");
    start_peer(&c, make_endpoint("c_seed", "c_ephemeral", "c_id"), "c_salt");
    start_peer(&a, make_endpoint("a_seed", "a_ephemeral", "a_id"), "a_salt");
    hm_buf_set(&enveloped, read_vector("c_id"));
    hm_put_u8(&enveloped, 0);
    hm_buf_append(&enveloped, payload.data, payload.size);

    hm_peer_seal_hello(&c.seal, cluster, &a.id, read_number("challenge"), &frame);
    deliver_datagram("datagram_hello", &frame, &a);
    assert_int_equal(hm_peer_seal_answer(&a.seal, cluster, &a.opened, &frame), HM_OK);
    deliver_datagram("datagram_answer", &frame, &c);
    hm_peer_seal_full(&c.seal, cluster, session_with(&c, &a), hm_buf_view(&enveloped), &frame);
    deliver_datagram("datagram_full", &frame, &a);
    hm_peer_seal_brief(&c.seal, cluster, session_with(&c, &a), hm_buf_view(&enveloped), &frame);
    deliver_datagram("datagram_brief", &frame, &a);
    hm_seal_shared(&c.sealer, cluster, payload, &frame);
    expect_vector("datagram_shared", frame.data, frame.size);
    peer_fini(&c);
    peer_fini(&a);
}

TEST(test_enrollment_matches_the_vectors)
{
    struct endpoint member = make_endpoint("a_seed", "a_ephemeral", "a_id");
    struct hm_root_key root;
    struct hm_token token = {0};
    hm_root_key_init(&root, read_vector("root_seed").data);
    memcpy(member.cluster_key.root, root.public_key, HM_PUBLIC_KEY_BYTES);
    memcpy(token.seed, read_vector("token_seed").data, sizeof token.seed);
    hm_token_hash_key(&member.cluster_key, token.key_hash);
    expect_vector("token_hash", token.key_hash, sizeof token.key_hash);

    uint8_t frame[HM_ENROLL_FRAME_BYTES];
    const struct hm_bytes view = {frame, sizeof frame};
    hm_enroll_build_request(&token, read_vector("c_ephemeral").data, read_vector("payload"), frame);
    hm_enroll_prove(read_vector("c_seed").data, frame);
    expect_vector("enroll_head", frame, 2 + sizeof(struct hm_enroll_request));
    struct hm_enroll_digest digest = hm_enroll_digest_of(view);
    expect_vector("enroll_digest", digest.bytes, sizeof digest.bytes);

    HM_LOCAL(hm_buf, message);
    HM_LOCAL(hm_buf, answer);
    struct hm_enroll_request request;
    struct hm_bytes body;
    assert_int_equal(hm_enroll_read(token.key_hash, view, &request, &body), HM_OK);
    hm_enroll_sign_answer(&root, &digest, read_vector("payload"), &message);
    assert_int_equal(hm_enroll_reply(&member.cluster_key, true, &request, member.handshake.secret,
                                     hm_buf_view(&message), &answer),
                     HM_OK);
    expect_vector("enroll_answer", answer.data, answer.size);

    hm_enroll_crypt_request(token.key_hash, frame);
    digest = hm_enroll_digest_of(view);
    expect_vector("enroll_wire_hash", digest.bytes, sizeof digest.bytes);

    uint8_t certificate[HM_SIGNATURE_BYTES];
    hm_certificate_issue(&root, member.cluster, &member.key.id, certificate);
    expect_vector("certificate", certificate, sizeof certificate);
}

TEST(test_federation_handshake_matches_the_vectors)
{
    struct hm_key key = {0};
    uint8_t connector[HM_PREAMBLE_BYTES];
    uint8_t acceptor[HM_PREAMBLE_BYTES];
    hm_key_generate(read_vector("federation_key").data, &key);
    hm_preamble_make(&key, 0, read_vector("c_random").data, connector);
    hm_preamble_make(&key, read_number("cluster_id"), read_vector("a_random").data, acceptor);
    expect_vector("c_preamble", connector, sizeof connector);
    expect_vector("a_preamble", acceptor, sizeof acceptor);

    HM_LOCAL(hm_buf, request);
    HM_LOCAL(hm_buf, reply);
    struct hm_stream_seal seal;
    hm_stream_seal_init(&seal, &key, connector, acceptor, HM_STREAM_FROM_CONNECTOR);
    hm_cluster_seal(&seal, (struct hm_bytes){0}, &request);
    hm_cluster_seal(&seal, read_vector("payload"), &request);
    expect_vector("federation_request", request.data, request.size);
    hm_stream_seal_init(&seal, &key, connector, acceptor, HM_STREAM_FROM_ACCEPTOR);
    hm_cluster_seal(&seal, read_vector("payload"), &reply);
    expect_vector("federation_reply", reply.data, reply.size);
}
