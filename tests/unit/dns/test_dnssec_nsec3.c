/* Tests NSEC3 denial of existence with the zone and responses of RFC 5155, appendices A and B.
 * Signatures are omitted here; modules/dns/secondary/tests/test_secondary.py runs real validators.
 */
#include "dns_processor/dnssec/nsec3.h"
#include "dns_processor/dnssec/signed_answer.h"
#include "tests/unit/dns/dns_fixture.h"
#include "tests/unit/dns/dnssec_zone.h"
#include "tests/unit/test.h"

#include <stdio.h>
#include <string.h>

#define HASHED(owner, next, types) \
    owner ".example. 3600 IN NSEC3 1 1 12 aabbccdd " next " " types "\n"

/* Opt-out: c.example has no NSEC3 record. */
static const char zone_text[] =
    "example. 3600 IN SOA ns1.example. bugs.x.w.example. 1 3600 300 3600000 3600\n"
    "example. 3600 IN NS ns1.example.\n"
    "example. 3600 IN NS ns2.example.\n"
    "example. 3600 IN MX 1 xx.example.\n"
    "a.example. 3600 IN NS ns1.a.example.\n"
    "a.example. 3600 IN NS ns2.a.example.\n"
    "a.example. 3600 IN DS 58470 5 1 3079F1593EBAD6DC121E202A8B766A6A4837206C\n"
    "ns1.a.example. 3600 IN A 192.0.2.5\n"
    "ns2.a.example. 3600 IN A 192.0.2.6\n"
    "ai.example. 3600 IN A 192.0.2.9\n"
    "ai.example. 3600 IN HINFO \"KLH-10\" \"ITS\"\n"
    "ai.example. 3600 IN AAAA 2001:db8::f00:baa9\n"
    "c.example. 3600 IN NS ns1.c.example.\n"
    "c.example. 3600 IN NS ns2.c.example.\n"
    "ns1.c.example. 3600 IN A 192.0.2.7\n"
    "ns2.c.example. 3600 IN A 192.0.2.8\n"
    "ns1.example. 3600 IN A 192.0.2.1\n"
    "ns2.example. 3600 IN A 192.0.2.2\n"
    "*.w.example. 3600 IN MX 1 ai.example.\n"
    "x.w.example. 3600 IN MX 1 xx.example.\n"
    "x.y.w.example. 3600 IN MX 1 xx.example.\n"
    "xx.example. 3600 IN A 192.0.2.10\n"
    "xx.example. 3600 IN HINFO \"KLH-10\" \"TOPS-20\"\n"
    "xx.example. 3600 IN AAAA 2001:db8::f00:baaa\n"
    "example. 3600 IN NSEC3PARAM 1 0 12 aabbccdd\n" HASHED("0p9mhaveqvm6t7vbl5lop2u3t2rp3tom",
                                                           "2t7b4g4vsa5smi47k61mv5bv1a22bojr",
                                                           "NS SOA MX RRSIG DNSKEY NSEC3PARAM")
        HASHED("2t7b4g4vsa5smi47k61mv5bv1a22bojr", "2vptu5timamqttgl4luu9kg21e0aor3s", "A RRSIG")
            HASHED("2vptu5timamqttgl4luu9kg21e0aor3s", "35mthgpgcu1qg68fab165klnsnk3dpvl",
                   "MX RRSIG") HASHED("35mthgpgcu1qg68fab165klnsnk3dpvl",
                                      "b4um86eghhds6nea196smvmlo4ors995", "NS DS RRSIG")
                HASHED("b4um86eghhds6nea196smvmlo4ors995", "gjeqe526plbf1g8mklp59enfd789njgi",
                       "MX RRSIG") HASHED("gjeqe526plbf1g8mklp59enfd789njgi",
                                          "ji6neoaepv8b5o6k4ev33abha8ht9fgc", "A HINFO AAAA RRSIG")
                    HASHED("ji6neoaepv8b5o6k4ev33abha8ht9fgc", "k8udemvp1j2f7eg6jebps17vp3n8i58h",
                           "") HASHED("k8udemvp1j2f7eg6jebps17vp3n8i58h",
                                      "q04jkcevqvmu85r014c7dkba38o0ji5r", "")
                        HASHED("q04jkcevqvmu85r014c7dkba38o0ji5r",
                               "r53bq7cc2uvmubfu5ocmm6pers9tk9en", "A RRSIG")
                            HASHED("r53bq7cc2uvmubfu5ocmm6pers9tk9en",
                                   "t644ebqk9bibcna874givr6joj62mlhv", "MX RRSIG")
                                HASHED("t644ebqk9bibcna874givr6joj62mlhv",
                                       "0p9mhaveqvm6t7vbl5lop2u3t2rp3tom", "A HINFO AAAA RRSIG");

struct question {
    const char *name;
    ldns_rr_type type;
    ldns_pkt_rcode rcode;
    const char *proofs; /* the first letters of the owners of NSEC3 records, in order */
};

static const struct question questions[] = {
    {"a.c.x.w.example", LDNS_RR_TYPE_A, LDNS_RCODE_NXDOMAIN, "0p9m 35mt b4um"},
    {"ns1.example", LDNS_RR_TYPE_MX, LDNS_RCODE_NOERROR, "2t7b"},
    {"y.w.example", LDNS_RR_TYPE_A, LDNS_RCODE_NOERROR, "ji6n"},
    {"mc.c.example", LDNS_RR_TYPE_MX, LDNS_RCODE_NOERROR, "0p9m 35mt"},
    {"a.z.w.example", LDNS_RR_TYPE_MX, LDNS_RCODE_NOERROR, "q04j"},
    {"a.z.w.example", LDNS_RR_TYPE_AAAA, LDNS_RCODE_NOERROR, "k8ud q04j r53b"},
    {"example", LDNS_RR_TYPE_DS, LDNS_RCODE_NOERROR, "0p9m"},
    /* Cases beyond the RFC's examples: signed data needs no proof, delegations without DS
     * records, and section 7.2.8. */
    {"ns1.example", LDNS_RR_TYPE_A, LDNS_RCODE_NOERROR, ""},
    {"a.example", LDNS_RR_TYPE_A, LDNS_RCODE_NOERROR, ""},
    {"c.example", LDNS_RR_TYPE_DS, LDNS_RCODE_NOERROR, "0p9m 35mt"},
    {"b4um86eghhds6nea196smvmlo4ors995.example", LDNS_RR_TYPE_NSEC3, LDNS_RCODE_NXDOMAIN,
     "0p9m gjeq"},
};

/* Cached across queries, as in a server thread. */
static struct hm_nsec3_hashes hashes;

static ldns_pkt *send_query(const struct hm_dns_image *zone, const struct question *question,
                            bool dnssec_ok)
{
    size_t size;
    uint8_t out[HM_DNS_UDP_MAX];
    struct hm_dns_query query;
    struct hm_dns_reply reply;
    ldns_pkt *answer;
    uint8_t *wire = dns_build_query(
        &(struct dns_query_spec){question->name, question->type, .payload = 1232}, &size);
    struct hm_bytes packet = {wire, size};
    wire[size - 4] = dnssec_ok ? 0x80 : 0;
    assert_true(hm_dns_query_read(packet, &query));
    hm_dns_reply_begin(&reply, out, sizeof out, packet, &query);
    enum hm_dns_rcode rcode = hm_dnssec_answer(&reply, &query, zone, 0, &hashes, NULL);
    size = hm_dns_reply_end(&reply, packet, &query, rcode, HM_DNS_UDP_DEFAULT);
    assert_int_equal(ldns_wire2pkt(&answer, out, size), LDNS_STATUS_OK);
    LDNS_FREE(wire);
    return answer;
}

static int compare_owners(const void *a, const void *b)
{
    return memcmp(a, b, 4);
}

/* Checks the first letters of the NSEC3 owners in the response, in sorted order. */
static void expect_proofs(const ldns_pkt *answer, const char *expected)
{
    char found[8][5];
    struct hm_buf text = {0};
    size_t count = 0;
    ldns_rr_list *authority = ldns_pkt_authority(answer);
    for (size_t i = 0; i < ldns_rr_list_rr_count(authority); i++) {
        const ldns_rr *rr = ldns_rr_list_rr(authority, i);
        if (ldns_rr_get_type(rr) == LDNS_RR_TYPE_NSEC3) {
            memcpy(found[count], ldns_rdf_data(ldns_rr_owner(rr)) + 1, 4);
            found[count++][4] = 0;
        }
    }
    qsort(found, count, sizeof *found, compare_owners);
    for (size_t i = 0; i < count; i++) {
        hm_buf_printf(&text, "%s%s", i ? " " : "", found[i]);
    }
    hm_put_u8(&text, 0);
    assert_string_equal((const char *)text.data, expected);
    hm_buf_fini(&text);
}

TEST(test_answers_match_rfc_5155)
{
    struct hm_dns_image *zone = dnssec_zone_read(zone_text);
    for (size_t i = 0; i < sizeof questions / sizeof *questions; i++) {
        for (int dnssec_ok = 0; dnssec_ok < 2; dnssec_ok++) {
            ldns_pkt *answer = send_query(zone, &questions[i], dnssec_ok);
            assert_int_equal(ldns_pkt_get_rcode(answer), questions[i].rcode);
            expect_proofs(answer, dnssec_ok ? questions[i].proofs : "");
            ldns_pkt_free(answer);
        }
    }
    hm_dns_image_release(zone);
}

/* Resolvers treat a zone with this many NSEC3 iterations as unsigned. */
TEST(test_too_many_iterations_yield_no_proofs)
{
    static const char rounds[] = " 12 aabbccdd";
    struct hm_buf text = {0};
    for (const char *from = zone_text; *from; from++) {
        if (strncmp(from, rounds, strlen(rounds)) == 0) {
            hm_buf_append_text(&text, " 151");
            from += 3;
        }
        hm_put_u8(&text, (uint8_t)*from);
    }
    hm_put_u8(&text, 0);
    struct hm_dns_image *zone = dnssec_zone_read((const char *)text.data);
    hm_buf_fini(&text);
    assert_int_equal(hm_nsec3_rounds(hm_nsec3_parameters(zone)), 151);
    ldns_pkt *answer = send_query(zone, &questions[0], true);
    assert_int_equal(ldns_pkt_get_rcode(answer), LDNS_RCODE_NXDOMAIN);
    expect_proofs(answer, "t644");
    ldns_pkt_free(answer);
    hm_dns_image_release(zone);
}

/* While a zone changes its NSEC3 parameters, it has both chains. */
TEST(test_a_zone_with_two_chains_is_answered_correctly)
{
    struct hm_buf text = {0};
    hm_buf_append_text(&text, zone_text);
    for (unsigned i = 0; i < 32; i++) { /* one in each part of the hash ring */
        char first = "0123456789abcdefghijklmnopqrstuv"[i];
        hm_buf_printf(&text,
                      "%c%031d.example. 3600 IN NSEC3 1 0 0 - %031d%c A\n"
                      "%cvvv%028d.example. 3600 IN NSEC3 1 0 12 aabbccde %031d%c A\n",
                      first, 0, 0, first, first, 0, 0, first);
    }
    hm_put_u8(&text, 0);
    struct hm_dns_image *zone = dnssec_zone_read((const char *)text.data);
    for (size_t i = 0; i < sizeof questions / sizeof *questions; i++) {
        ldns_pkt *answer = send_query(zone, &questions[i], true);
        expect_proofs(answer, questions[i].proofs);
        ldns_pkt_free(answer);
    }
    hm_dns_image_release(zone);
    hm_buf_fini(&text);
}

/* The server pads the input of SHA-1 itself, so try every length of salt against ldns. */
TEST(test_hashes_match_ldns_for_every_salt_length)
{
    struct hm_dns_image *zone = dnssec_zone_read(
        "example. 3600 IN SOA ns1.example. bugs.example. 1 3600 300 3600000 3600\n");
    const struct hm_dns_name *apex = hm_dns_image_apex(zone);
    uint8_t parameters[5 + UINT8_MAX] = {1, 0, 0, 1}; /* SHA-1, one additional iteration */
    for (size_t salt_size = 0; salt_size <= UINT8_MAX; salt_size++) {
        struct hm_nsec3_hashes cache = {0};
        uint8_t input[HM_DNS_NAME_MAX + UINT8_MAX];
        bool matches;
        parameters[4] = (uint8_t)salt_size;
        memset(parameters + 5, (int)salt_size, salt_size);
        assert_null(hm_nsec3_find(zone, (struct hm_bytes){parameters, 5 + salt_size},
                                  hm_dns_name_bytes(apex), &cache, &matches));
        memcpy(input, apex->wire, apex->size);
        memcpy(input + apex->size, parameters + 5, salt_size);
        ldns_sha1(input, (unsigned)(apex->size + salt_size), input);
        memcpy(input + HM_SHA1_BYTES, parameters + 5, salt_size);
        ldns_sha1(input, (unsigned)(HM_SHA1_BYTES + salt_size), input);
        assert_memory_equal(cache.latest[0].hash, input, HM_SHA1_BYTES);
    }
    hm_dns_image_release(zone);
}
