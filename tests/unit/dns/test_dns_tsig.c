/* Tests TSIG: exchanges with ldns as client and as server, messages signed by Python, and every
 * reason for rejection. */
#include "dns_processor/wire/tsig_keys.h"
#include "tests/unit/dns/dns_fixture.h"
#include "tests/unit/test.h"

#include <string.h>

#define SECRET_TEXT "AAECAwQFBgcICQoLDA0ODxAREhMUFRYXGBkaGxwdHh8gISIjJCUmJw==" /* 0 to 39 */
#define FUDGE       300

/* Signed by Python's hmac with the key of make_key at the time VECTOR_TIME. */
static const struct {
    enum hm_dns_tsig_algorithm algorithm;
    size_t mac_size;
    size_t size;
    uint8_t message[160];
} vectors[] = {
#include "tsig_vectors.h"
};
#define VECTOR_TIME 1700000000u

/* The algorithms that ldns supports. */
static const struct {
    enum hm_dns_tsig_algorithm algorithm;
    const char *name;
} of_ldns[] = {{HM_DNS_TSIG_SHA256, "hmac-sha256."}, {HM_DNS_TSIG_SHA512, "hmac-sha512."}};

static struct hm_dns_tsig_key make_key(enum hm_dns_tsig_algorithm algorithm)
{
    struct hm_dns_tsig_key key = {
        .name = dns_name("key.test"), .algorithm = algorithm, .secret_size = 40};
    for (size_t i = 0; i < key.secret_size; i++) {
        key.secret[i] = (uint8_t)i;
    }
    return key;
}

static bool find_key(void *context, const struct hm_dns_name *name, struct hm_dns_tsig_key *out)
{
    const struct hm_dns_tsig_key *key = context;
    if (!hm_dns_name_equal(name, &key->name)) {
        return false;
    }
    *out = *key;
    return true;
}

/* A message with room for a signature. */
struct message {
    uint8_t bytes[512 + HM_DNS_TSIG_BYTES_MAX];
    size_t size;
};

static struct message make_message(bool answer)
{
    size_t size;
    uint8_t *wire = dns_build_query(
        &(struct dns_query_spec){"web.corp.internal", LDNS_RR_TYPE_A, 0, 1232}, &size);
    struct message message = {.size = size};
    memcpy(message.bytes, wire, size);
    message.bytes[2] |= answer ? 0x80 : 0;
    LDNS_FREE(wire);
    return message;
}

static ldns_pkt *parse(const struct message *message)
{
    ldns_pkt *packet;
    assert_int_equal(ldns_wire2pkt(&packet, message->bytes, message->size), LDNS_STATUS_OK);
    return packet;
}

/* Signs a message with ldns, and stores the signing time in `*time`. The caller frees the MAC. */
static struct message sign_by_ldns(bool answer, const char *algorithm, const ldns_rdf *before,
                                   bool next, ldns_rdf **mac, uint64_t *time)
{
    struct message plain = make_message(answer);
    ldns_pkt *packet = parse(&plain);
    assert_int_equal(
        ldns_pkt_tsig_sign_next(packet, "key.test.", SECRET_TEXT, FUDGE, algorithm, before, next),
        LDNS_STATUS_OK);
    uint8_t *wire;
    struct message message;
    assert_int_equal(ldns_pkt2wire(&wire, packet, &message.size), LDNS_STATUS_OK);
    memcpy(message.bytes, wire, message.size);
    LDNS_FREE(wire);
    const ldns_rr *tsig = ldns_pkt_tsig(packet);
    *mac = ldns_rdf_clone(ldns_rr_rdf(tsig, 3));
    *time = 0;
    for (size_t i = 0; i < 6; i++) {
        *time = *time << 8 | ldns_rdf_data(ldns_rr_rdf(tsig, 1))[i];
    }
    ldns_pkt_free(packet);
    return message;
}

static bool ldns_accepts(const struct message *message, const ldns_rdf *before, bool next,
                         ldns_rdf **mac)
{
    ldns_pkt *packet = parse(message);
    assert_non_null(ldns_pkt_tsig(packet));
    *mac = ldns_rdf_clone(ldns_rr_rdf(ldns_pkt_tsig(packet), 3));
    bool is_valid = ldns_pkt_tsig_verify_next(packet, message->bytes, message->size, "key.test.",
                                              SECRET_TEXT, before, next);
    ldns_pkt_free(packet);
    return is_valid;
}

TEST(test_requests_signed_by_ldns_are_verified_and_answered)
{
    for (size_t i = 0; i < sizeof of_ldns / sizeof *of_ldns; i++) {
        struct hm_dns_tsig_key key = make_key(of_ldns[i].algorithm);
        ldns_rdf *mac;
        uint64_t time;
        struct message request = sign_by_ldns(false, of_ldns[i].name, NULL, false, &mac, &time);
        struct message plain = make_message(false);
        struct hm_dns_tsig tsig;
        assert_int_equal(hm_dns_tsig_verify_request(request.bytes, &request.size, time + FUDGE,
                                                    find_key, &key, &tsig),
                         HM_DNS_TSIG_VALID);
        assert_int_equal(request.size, plain.size);
        assert_memory_equal(request.bytes, plain.bytes, plain.size);
        for (int next = 0; next < 3; next++) {
            struct message answer = make_message(true);
            answer.size = hm_dns_tsig_sign(&tsig, answer.bytes, answer.size, time);
            ldns_rdf *answer_mac;
            assert_true(ldns_accepts(&answer, mac, next > 0, &answer_mac));
            ldns_rdf_deep_free(mac);
            mac = answer_mac;
        }
        ldns_rdf_deep_free(mac);
        hm_dns_tsig_end(&tsig);
    }
}

TEST(test_ldns_accepts_signed_requests)
{
    for (size_t i = 0; i < sizeof of_ldns / sizeof *of_ldns; i++) {
        struct hm_dns_tsig_key key = make_key(of_ldns[i].algorithm);
        struct hm_dns_tsig tsig;
        hm_dns_tsig_start(&tsig, &key);
        struct message request = make_message(false);
        request.size = hm_dns_tsig_sign(&tsig, request.bytes, request.size, VECTOR_TIME);
        ldns_rdf *mac;
        assert_true(ldns_accepts(&request, NULL, false, &mac));
        for (int next = 0; next < 3; next++) {
            ldns_rdf *answer_mac;
            uint64_t time;
            struct message answer =
                sign_by_ldns(true, of_ldns[i].name, mac, next > 0, &answer_mac, &time);
            assert_int_equal(hm_dns_tsig_verify_answer(&tsig, answer.bytes, &answer.size, time),
                             HM_DNS_TSIG_VALID);
            assert_int_equal(answer.size, make_message(true).size);
            ldns_rdf_deep_free(mac);
            mac = answer_mac;
        }
        ldns_rdf_deep_free(mac);
        hm_dns_tsig_end(&tsig);
    }
}

/* Includes truncated MACs, which are valid down to half their size (section 5.2.2.1). */
TEST(test_macs_match_the_test_vectors)
{
    static const size_t full[] = {32, 48, 64};
    for (size_t i = 0; i < sizeof vectors / sizeof *vectors; i++) {
        struct hm_dns_tsig_key key = make_key(vectors[i].algorithm);
        uint8_t message[sizeof vectors->message];
        memcpy(message, vectors[i].message, sizeof message);
        size_t size = vectors[i].size;
        struct hm_dns_tsig tsig;
        bool enough = vectors[i].mac_size >= full[vectors[i].algorithm] / 2;
        assert_int_equal(
            hm_dns_tsig_verify_request(message, &size, VECTOR_TIME, find_key, &key, &tsig),
            enough ? HM_DNS_TSIG_VALID : HM_DNS_TSIG_MALFORMED);
        if (enough) {
            assert_int_equal(tsig.peer_time, VECTOR_TIME);
            assert_int_equal(tsig.mac_size, vectors[i].mac_size);
        }
    }
}

/* Checks that a request is rejected, and that the client reads `error` from the response. */
static void refused(const struct hm_dns_tsig_key *requester, const struct hm_dns_tsig_key *known,
                    uint64_t now, uint16_t error)
{
    struct hm_dns_tsig client;
    struct hm_dns_tsig server;
    hm_dns_tsig_start(&client, requester);
    struct message request = make_message(false);
    request.size = hm_dns_tsig_sign(&client, request.bytes, request.size, VECTOR_TIME);
    struct hm_dns_tsig_key copy = *known;
    assert_int_equal(
        hm_dns_tsig_verify_request(request.bytes, &request.size, now, find_key, &copy, &server),
        HM_DNS_TSIG_BAD);
    assert_int_equal(server.error, error);
    struct message answer = make_message(true);
    answer.size = hm_dns_tsig_sign(&server, answer.bytes, answer.size, now);
    assert_int_equal(hm_dns_tsig_verify_answer(&client, answer.bytes, &answer.size, VECTOR_TIME),
                     HM_DNS_TSIG_BAD);
    assert_int_equal(client.error, error);
    if (error == 18) {
        assert_int_equal(client.peer_time, now);
    }
}

TEST(test_a_wrong_key_or_time_gets_the_correct_tsig_error)
{
    struct hm_dns_tsig_key key = make_key(HM_DNS_TSIG_SHA384);
    struct hm_dns_tsig_key other = key;
    other.secret[39] ^= 1;
    refused(&key, &other, VECTOR_TIME, 16);
    other = make_key(HM_DNS_TSIG_SHA512);
    refused(&key, &other, VECTOR_TIME, 17);
    other = key;
    other.name = dns_name("another.test");
    refused(&key, &other, VECTOR_TIME, 17);
    refused(&key, &key, VECTOR_TIME + FUDGE + 1, 18);
    refused(&key, &key, VECTOR_TIME - FUDGE - 1, 18);
}

/* Verification fails if any byte is changed or the message is truncated. */
TEST(test_a_modified_message_fails_verification)
{
    struct hm_dns_tsig_key key = make_key(HM_DNS_TSIG_SHA256);
    struct hm_dns_tsig tsig;
    for (size_t at = 0; at < vectors[0].size; at++) {
        uint8_t message[sizeof vectors->message];
        memcpy(message, vectors[0].message, sizeof message);
        message[at] ^= 1;
        size_t size = vectors[0].size;
        enum hm_dns_tsig_result result =
            hm_dns_tsig_verify_request(message, &size, VECTOR_TIME, find_key, &key, &tsig);
        if (at >= 2) { /* skip the id: TSIG signs its own copy of the id */
            assert_int_not_equal(result, HM_DNS_TSIG_VALID);
        }
        memcpy(message, vectors[0].message, sizeof message);
        size = at;
        assert_int_equal(
            hm_dns_tsig_verify_request(message, &size, VECTOR_TIME, find_key, &key, &tsig),
            HM_DNS_TSIG_MALFORMED);
    }
}

TEST(test_only_intermediate_messages_may_be_unsigned)
{
    struct hm_dns_tsig_key key = make_key(HM_DNS_TSIG_SHA512);
    struct hm_dns_tsig client;
    hm_dns_tsig_start(&client, &key);
    struct message message = make_message(true);
    assert_int_equal(hm_dns_tsig_verify_answer(&client, message.bytes, &message.size, VECTOR_TIME),
                     HM_DNS_TSIG_BAD); /* the first message must be signed */
    struct hm_dns_tsig server = client;
    server.error = 0;
    message.size = hm_dns_tsig_sign(&server, message.bytes, message.size, VECTOR_TIME);
    assert_int_equal(hm_dns_tsig_verify_answer(&client, message.bytes, &message.size, VECTOR_TIME),
                     HM_DNS_TSIG_VALID);
    for (int i = 0; i < 99; i++) {
        message = make_message(true);
        assert_int_equal(
            hm_dns_tsig_verify_answer(&client, message.bytes, &message.size, VECTOR_TIME),
            HM_DNS_TSIG_NONE);
    }
    message = make_message(true);
    assert_int_equal(hm_dns_tsig_verify_answer(&client, message.bytes, &message.size, VECTOR_TIME),
                     HM_DNS_TSIG_BAD);
    message.size = hm_dns_tsig_sign(&server, message.bytes, message.size, VECTOR_TIME);
    assert_int_equal(hm_dns_tsig_verify_answer(&client, message.bytes, &message.size, VECTOR_TIME),
                     HM_DNS_TSIG_BAD); /* the MAC omits the 99 unsigned messages */
}

TEST(test_an_unsigned_request_is_left_unchanged)
{
    struct message message = make_message(false);
    size_t size = message.size;
    struct hm_dns_tsig tsig;
    assert_int_equal(
        hm_dns_tsig_verify_request(message.bytes, &message.size, 0, find_key, NULL, &tsig),
        HM_DNS_TSIG_NONE);
    assert_int_equal(message.size, size);
}

/* Returns the server's response to a signed query, verified by ldns. */
static ldns_pkt *query_signed(struct dns_fixture *fixture, const char *name, bool tcp)
{
    ldns_pkt *packet =
        ldns_pkt_query_new(ldns_dname_new_frm_str(name), LDNS_RR_TYPE_A, LDNS_RR_CLASS_IN, LDNS_RD);
    ldns_pkt_set_edns_udp_size(packet, 1232);
    assert_int_equal(
        ldns_pkt_tsig_sign(packet, "key.test.", SECRET_TEXT, FUDGE, "hmac-sha512.", NULL),
        LDNS_STATUS_OK);
    uint8_t *wire;
    size_t size;
    assert_int_equal(ldns_pkt2wire(&wire, packet, &size), LDNS_STATUS_OK);
    ldns_rdf *mac = ldns_rdf_clone(ldns_rr_rdf(ldns_pkt_tsig(packet), 3));
    ldns_pkt_free(packet);
    size = hm_dns_answer(&fixture->answerer, (struct hm_bytes){wire, size}, tcp, fixture->out).size;
    LDNS_FREE(wire);
    assert_int_equal(ldns_wire2pkt(&packet, fixture->out, size), LDNS_STATUS_OK);
    assert_non_null(ldns_pkt_tsig(packet));
    assert_true(tcp || size <= 1232);
    bool is_valid = ldns_pkt_tsig_verify(packet, fixture->out, size, "key.test.", SECRET_TEXT, mac);
    assert_int_equal(is_valid, ldns_pkt_get_rcode(packet) != LDNS_RCODE_NOTAUTH);
    ldns_rdf_deep_free(mac);
    return packet;
}

TEST(test_a_signed_query_gets_a_signed_response)
{
    static struct dns_fixture fixture;
    dns_fixture_init(&fixture);
    dns_put_addresses(&fixture, "web.corp.internal", 2, 2, 0);
    dns_put_addresses(&fixture, "full.corp.internal", 72, 72,
                      0); /* its answer fits without a signature */
    struct hm_dns_tsig_keys *keys = hm_dns_tsig_keys_new(3);
    keys->keys[0] = make_key(HM_DNS_TSIG_SHA512);
    keys->keys[1].name = dns_name("a.test");
    keys->keys[2].name = dns_name("z.test");
    hm_dns_tsig_keys_sort(keys);
    static const struct {
        const char *name;
        bool known;
        bool tcp;
        int rcode;
        size_t answers;
        bool truncated;
    } rows[] = {
        {"web.corp.internal", true, false, LDNS_RCODE_NOERROR, 2, false},
        {"none.corp.internal", true, false, LDNS_RCODE_NXDOMAIN, 0, false},
        {"full.corp.internal", true, false, LDNS_RCODE_NOERROR, 0, true},
        {"full.corp.internal", true, true, LDNS_RCODE_NOERROR, 72, false},
        {"web.corp.internal", false, false, LDNS_RCODE_NOTAUTH, 0, false},
    };
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        fixture.answerer.keys = rows[i].known ? keys : NULL;
        ldns_pkt *answer = query_signed(&fixture, rows[i].name, rows[i].tcp);
        assert_int_equal(ldns_pkt_get_rcode(answer), rows[i].rcode);
        assert_int_equal(ldns_pkt_ancount(answer), rows[i].answers);
        assert_int_equal(ldns_pkt_tc(answer), rows[i].truncated);
        ldns_pkt_free(answer);
    }
    hm_dns_tsig_keys_free(keys);
    dns_fixture_fini(&fixture);
}
