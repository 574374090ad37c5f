/* Tests DNSSEC keys, signatures and the NSEC chain, using ldns as the validator. */
#include "dns_processor/answers/signed_images.h"
#include "dns_processor/wire/packet.h"
#include "tests/unit/dns/dns_fixture.h"
#include "tests/unit/dns/dnssec_zone.h"
#include "tests/unit/test.h"

#include <sodium.h>
#include <stdio.h>
#include <string.h>

#define SOA \
    "corp.internal. 300 IN SOA ns1.corp.internal. hostmaster.corp.internal. 7 60 10 604800 30\n"

static const char zone_text[] =
    SOA "corp.internal. 300 IN NS ns1.corp.internal.\n"
        "corp.internal. 300 IN MX 10 mail.corp.internal.\n"
        "ns1.corp.internal. 300 IN A 10.0.0.1\n"
        "web.corp.internal. 5 IN A 10.0.0.7\n"
        "web.corp.internal. 5 IN A 10.0.0.8\n"
        "web.corp.internal. 60 IN TXT \"a\" \"b\"\n"
        "h1.host.corp.internal. 60 IN A 10.0.0.7\n" /* host. is an empty non-terminal */
        "_web._tcp.corp.internal. 5 IN SRV 10 100 80 h1.host.corp.internal.\n"
        "*.dev.corp.internal. 60 IN CNAME web.corp.internal.\n"
        "old.corp.internal. 60 IN DNAME new.corp.internal.\n"
        "lab.corp.internal. 60 IN NS ns.lab.corp.internal.\n"
        "ns.lab.corp.internal. 60 IN A 10.0.0.9\n"
        "deep.ns.lab.corp.internal. 60 IN A 10.0.0.9\n"
        "safe.corp.internal. 60 IN NS ns1.corp.internal.\n"
        "safe.corp.internal. 60 IN DS 1 15 2 "
        "0102030405060708010203040506070801020304050607080102030405060708\n"
        "zz.corp.internal. 60 IN TYPE65280 \\# 2 0a0b\n";

static char *text_of(const ldns_rr *rr)
{
    return ldns_rr2str(rr);
}

/* ---- verification with ldns ---- */

static ldns_rr_list *records_of(const ldns_rr_list *all, const ldns_rdf *owner, ldns_rr_type type,
                                ldns_rr_type covered)
{
    ldns_rr_list *found = ldns_rr_list_new();
    for (size_t i = 0; i < ldns_rr_list_rr_count(all); i++) {
        ldns_rr *rr = ldns_rr_list_rr(all, i);
        if (ldns_rr_get_type(rr) == type && ldns_dname_compare(ldns_rr_owner(rr), owner) == 0 &&
            (!covered || ldns_rdf2rr_type(ldns_rr_rrsig_typecovered(rr)) == covered)) {
            ldns_rr_list_push_rr(found, rr);
        }
    }
    return found;
}

/* Checks that an RRset has `count` valid signatures by the zone's keys. */
static void expect_signed(const ldns_rr_list *all, const ldns_rr *of, size_t count, time_t time)
{
    ldns_rr_type type = ldns_rr_get_type(of);
    ldns_rr_list *set = records_of(all, ldns_rr_owner(of), type, 0);
    ldns_rr_list *signatures = records_of(all, ldns_rr_owner(of), LDNS_RR_TYPE_RRSIG, type);
    ldns_rr_list *keys =
        records_of(all, ldns_rr_owner(ldns_rr_list_rr(all, 0)), LDNS_RR_TYPE_DNSKEY, 0);
    ldns_rr_list *verifying_keys = ldns_rr_list_new();
    if (ldns_rr_list_rr_count(signatures) != count) {
        fail_msg("%zu signatures: %s", ldns_rr_list_rr_count(signatures), text_of(of));
    }
    if (count) {
        ldns_status status = ldns_verify_time(set, signatures, keys, time, verifying_keys);
        if (status != LDNS_STATUS_OK) {
            fail_msg("%s: %s", ldns_get_errorstr_by_id(status), text_of(of));
        }
    }
    ldns_rr_list_free(verifying_keys);
    ldns_rr_list_free(keys);
    ldns_rr_list_free(signatures);
    ldns_rr_list_free(set);
}

/* Checks that the NSEC records match those that ldns generates, and that all authoritative data
 * is signed. */
static void expect_valid_zone(const struct hm_dns_image *signed_zone, time_t time, size_t keys)
{
    ldns_rr_list *all = dnssec_zone_records(signed_zone);
    ldns_dnssec_zone *theirs = ldns_dnssec_zone_new();
    size_t ours = 0;
    for (size_t i = 0; i < ldns_rr_list_rr_count(all); i++) {
        ldns_rr *rr = ldns_rr_list_rr(all, i);
        ldns_rr_type type = ldns_rr_get_type(rr);
        ours += type == LDNS_RR_TYPE_NSEC;
        if (type != LDNS_RR_TYPE_NSEC && type != LDNS_RR_TYPE_RRSIG) {
            assert_int_equal(ldns_dnssec_zone_add_rr(theirs, rr), LDNS_STATUS_OK);
        }
    }
    ldns_rr_list *made = ldns_rr_list_new();
    assert_int_equal(ldns_dnssec_zone_mark_glue(theirs), LDNS_STATUS_OK);
    assert_int_equal(ldns_dnssec_zone_create_nsecs(theirs, made), LDNS_STATUS_OK);
    assert_int_equal(ldns_rr_list_rr_count(made), ours);
    for (size_t i = 0; i < ours; i++) {
        ldns_rr *nsec = ldns_rr_list_rr(made, i);
        ldns_rr_list *same = records_of(all, ldns_rr_owner(nsec), LDNS_RR_TYPE_NSEC, 0);
        assert_int_equal(ldns_rr_list_rr_count(same), 1);
        char *their = text_of(nsec);
        char *our = text_of(ldns_rr_list_rr(same, 0));
        assert_string_equal(our, their);
        free(their);
        free(our);
        expect_signed(all, nsec, 1, time);
        ldns_rr_list_free(same);
    }
    for (size_t i = 0; i < ldns_rr_list_rr_count(all); i++) {
        ldns_rr *rr = ldns_rr_list_rr(all, i);
        ldns_rr_type type = ldns_rr_get_type(rr);
        ldns_rr_list *nsec = records_of(all, ldns_rr_owner(rr), LDNS_RR_TYPE_NSEC, 0);
        ldns_rr_list *cut = records_of(all, ldns_rr_owner(rr), LDNS_RR_TYPE_NS, 0);
        bool apex =
            ldns_dname_compare(ldns_rr_owner(rr), ldns_rr_owner(ldns_rr_list_rr(all, 0))) == 0;
        bool own = ldns_rr_list_rr_count(nsec) > 0 &&
                   (apex || ldns_rr_list_rr_count(cut) == 0 || type == LDNS_RR_TYPE_DS);
        bool key =
            type == LDNS_RR_TYPE_DNSKEY || type == LDNS_RR_TYPE_CDS || type == LDNS_RR_TYPE_CDNSKEY;
        if (type != LDNS_RR_TYPE_RRSIG && type != LDNS_RR_TYPE_NSEC) {
            expect_signed(all, rr, key ? keys : own, time);
        }
        ldns_rr_list_free(nsec);
        ldns_rr_list_free(cut);
    }
    ldns_rr_list_deep_free(made);
    ldns_dnssec_zone_free(theirs);
    ldns_rr_list_deep_free(all);
}

/* ---- tests ---- */

/* Servers of different releases must have identical records for one serial, or an IXFR from
 * alternating servers fails. Release 0.7.0, which did not use ldns, produced this digest. */
TEST(test_signed_zone_is_stable)
{
    struct hm_dnssec_signer signer = dnssec_zone_signer(1);
    struct hm_dns_image *plain = dnssec_zone_read(zone_text);
    struct hm_dns_image *image = hm_dnssec_sign_zone(&signer, plain, NULL, NULL);
    ldns_rr_list *all = dnssec_zone_records(image);
    ldns_buffer *wire = ldns_buffer_new(LDNS_MAX_PACKETLEN);
    uint8_t digest[crypto_hash_sha256_BYTES];
    char hex[2 * sizeof digest + 1];
    assert_int_equal(ldns_rr_list2buffer_wire(wire, all), LDNS_STATUS_OK);
    crypto_hash_sha256(digest, ldns_buffer_begin(wire), ldns_buffer_position(wire));
    assert_string_equal(sodium_bin2hex(hex, sizeof hex, digest, sizeof digest),
                        "c6cdc9c76d1749794ae7cd375d7ced800f84a2a7badd552d3fb2c75c910aca50");
    ldns_buffer_free(wire);
    ldns_rr_list_deep_free(all);
    hm_dns_image_release(image);
    hm_dns_image_release(plain);
}

TEST(test_answers_and_zones_have_the_same_signatures)
{
    static const char *const owners[] = {"corp.internal", "a.b.corp.internal", "*.corp.internal"};
    struct hm_dnssec_key key = dnssec_zone_key(1);
    struct hm_bytes rdata[] = {hm_bytes_of_text("\1a"), hm_bytes_of_text("\1b")};
    struct hm_dns_image_set set = {.type = HM_DNS_TXT, .ttl = 60, .rdata = rdata, .count = 2};
    struct hm_dns_name zone, owner;
    assert_int_equal(hm_dns_name_parse(owners[0], &zone), HM_OK);
    HM_EACH(owners, HM_COUNT(owners), text) {
        HM_LOCAL(hm_buf, in_zone);
        HM_LOCAL(hm_buf, in_answer);
        assert_int_equal(hm_dns_name_parse(*text, &owner), HM_OK);
        hm_dnssec_sign(&key, &zone, hm_dns_name_bytes(&owner), &set, DNSSEC_ZONE_TIME, &in_zone);
        hm_dnssec_sign_answer(&key, &zone, hm_dns_name_bytes(&owner), &set, DNSSEC_ZONE_TIME,
                              &in_answer);
        assert_true(hm_bytes_equal(hm_buf_view(&in_zone), hm_buf_view(&in_answer)));
    }
}

TEST(test_key_has_tag_and_ds)
{
    struct hm_dnssec_signer signer = dnssec_zone_signer(1);
    struct hm_dns_image *plain = dnssec_zone_read(zone_text);
    struct hm_dns_image *image = hm_dnssec_sign_zone(&signer, plain, NULL, NULL);
    ldns_rr_list *all = dnssec_zone_records(image);
    ldns_rdf *owner = ldns_rr_owner(ldns_rr_list_rr(all, 0));
    ldns_rr_list *keys = records_of(all, owner, LDNS_RR_TYPE_DNSKEY, 0);
    ldns_rr_list *cds = records_of(all, owner, LDNS_RR_TYPE_CDS, 0);
    assert_int_equal(ldns_rr_list_rr_count(keys), 1);
    assert_int_equal(ldns_calc_keytag(ldns_rr_list_rr(keys, 0)), signer.keys[0].tag);
    ldns_rr *ds = ldns_key_rr2ds(ldns_rr_list_rr(keys, 0), LDNS_SHA256);
    for (size_t i = 0; i < 4; i++) {
        assert_int_equal(
            ldns_rdf_compare(ldns_rr_rdf(ds, i), ldns_rr_rdf(ldns_rr_list_rr(cds, 0), i)), 0);
    }
    ldns_rr_free(ds);
    ldns_rr_list_free(cds);
    ldns_rr_list_free(keys);
    ldns_rr_list_deep_free(all);
    hm_dns_image_release(image);
    hm_dns_image_release(plain);
}

TEST(test_zone_is_valid)
{
    struct hm_dnssec_signer signer = dnssec_zone_signer(1);
    struct hm_dns_image *plain = dnssec_zone_read(zone_text);
    struct hm_dns_image *image = hm_dnssec_sign_zone(&signer, plain, NULL, NULL);
    expect_valid_zone(image, DNSSEC_ZONE_TIME, 1);
    /* Signatures remain valid for a clock that is a day slow, and after two weeks without
     * re-signing. */
    expect_valid_zone(image, DNSSEC_ZONE_TIME - HM_DNSSEC_DAY_S, 1);
    expect_valid_zone(image, DNSSEC_ZONE_TIME + 14 * HM_DNSSEC_DAY_S, 1);
    hm_dns_image_release(image);
    hm_dns_image_release(plain);
}

TEST(test_a_zone_with_two_keys_is_valid)
{
    struct hm_dnssec_signer signer = dnssec_zone_signer(1);
    signer.keys[signer.key_count++] = dnssec_zone_key(2);
    signer.active = 1;
    struct hm_dns_image *plain = dnssec_zone_read(zone_text);
    struct hm_dns_image *image = hm_dnssec_sign_zone(&signer, plain, NULL, NULL);
    expect_valid_zone(image, DNSSEC_ZONE_TIME, 2);
    hm_dns_image_release(image);
    hm_dns_image_release(plain);
}

/* Appendix A.2.5 of RFC 6979: the key, and the signature of "sample". */
TEST(test_p256_signatures_match_rfc_6979)
{
    static const char secret_hex[] =
        "c9afa9d845ba75166b5c215767b1d6934e50c3db36e89b127b8a622b120f6721"
        "60fed4ba255a9d31c961eb74c6356d68c049b8923b61fa6ce669622e60f29fb6"
        "7903fe1008b8bc99a41ae9e95628bc64f2f1b20c2d7e9f5177a3c294d4462299";
    static const char signature_hex[] =
        "efd48b2aacb6a8fd1140dd9cd45e81d69d2c877b56aaf991c34d0ea84eaf3716"
        "f7cb1c942d657c41d436c7a1b6e29f65f3e900dbb9aff4064dc4ab2f843acda8";
    uint8_t secret[HM_DNSSEC_SECRET_BYTES_MAX];
    uint8_t expected[HM_DNSSEC_SIGNATURE_BYTES];
    uint8_t signature[HM_DNSSEC_SIGNATURE_BYTES];
    struct hm_dnssec_key key;
    sodium_hex2bin(secret, sizeof secret, secret_hex, sizeof secret_hex - 1, NULL, NULL, NULL);
    sodium_hex2bin(expected, sizeof expected, signature_hex, sizeof signature_hex - 1, NULL, NULL,
                   NULL);
    assert_true(hm_dnssec_key_read((struct hm_bytes){secret, sizeof secret}, &key));
    hm_dnssec_key_sign(&key, hm_bytes_of_text("sample"), signature);
    assert_memory_equal(signature, expected, sizeof expected);
}

/* Creates many signatures, so that some contain numbers with leading zeros. */
TEST(test_p256_zone_is_valid)
{
    uint8_t secret[HM_DNSSEC_SECRET_BYTES_MAX];
    for (int round = 0; round < 20; round++) {
        struct hm_dnssec_signer signer = {.key_count = 1, .time = DNSSEC_ZONE_TIME};
        size_t size = hm_dnssec_secret_make(HM_DNSSEC_ECDSAP256SHA256, secret);
        assert_true(hm_dnssec_key_read((struct hm_bytes){secret, size}, &signer.keys[0]));
        struct hm_dns_image *plain = dnssec_zone_read(zone_text);
        struct hm_dns_image *image = hm_dnssec_sign_zone(&signer, plain, NULL, NULL);
        expect_valid_zone(image, DNSSEC_ZONE_TIME, 1);
        hm_dns_image_release(image);
        hm_dns_image_release(plain);
    }
}

static void expect_same(const struct hm_dns_image *a, const struct hm_dns_image *b)
{
    struct hm_dns_image_walk walk;
    const struct hm_dns_image_name *before;
    const struct hm_dns_image_name *after;
    hm_dns_image_walk_begin(&walk, a, b);
    while (hm_dns_image_walk_next(&walk, &before, &after)) {
        /* Compare the content, because equal bytes may be stored at different addresses. */
        assert_non_null(before);
        assert_non_null(after);
        assert_int_equal(before->set_count, after->set_count);
        for (uint32_t s = 0; s < before->set_count; s++) {
            assert_int_equal(before->sets[s].type, after->sets[s].type);
            assert_int_equal(before->sets[s].ttl, after->sets[s].ttl);
            assert_int_equal(before->sets[s].count, after->sets[s].count);
            for (uint32_t i = 0; i < before->sets[s].count; i++) {
                assert_true(hm_bytes_equal(before->sets[s].rdata[i], after->sets[s].rdata[i]));
            }
        }
    }
}

/* Signing random changes incrementally gives the same result as signing the whole zone. */
TEST(test_incremental_signing_matches_full_signing)
{
    static const char *const lines[] = {
        "a.corp.internal. 60 IN A 10.0.0.1\n",
        "b.a.corp.internal. 60 IN A 10.0.0.2\n",
        "c.b.a.corp.internal. 60 IN A 10.0.0.3\n",
        "a.corp.internal. 60 IN NS ns.corp.internal.\n",
        "b.a.corp.internal. 60 IN NS ns.corp.internal.\n",
        "*.corp.internal. 60 IN TXT \"x\"\n",
        "corp.internal. 60 IN NS ns.corp.internal.\n",
        "z.corp.internal. 60 IN TXT \"x\"\n",
        "y.z.corp.internal. 60 IN TXT \"x\"\n",
        "corp.internal. 60 IN CDS 0 0 0 00\n",
    };
    struct hm_dnssec_signer signer = dnssec_zone_signer(3);
    struct hm_dns_image *plain = NULL;
    struct hm_dns_image *image = NULL;
    uint64_t random = 88172645463325252u;
    for (int step = 0; step < 300; step++) {
        struct hm_buf text = {0};
        hm_buf_append_text(&text, SOA);
        random ^= random << 13;
        random ^= random >> 7;
        random ^= random << 17;
        for (size_t i = 0; i < sizeof lines / sizeof *lines; i++) {
            hm_buf_append_text(&text, random >> (20 + i) & 1 ? lines[i] : "");
        }
        hm_put_u8(&text, 0);
        /* Parses a separate image of the zone. The signer processes only the differences. */
        struct hm_dns_image *plain_now = dnssec_zone_read((const char *)text.data);
        hm_buf_fini(&text);
        signer.time += step % 50 == 49 ? HM_DNSSEC_DAY_S : 0;
        struct hm_dns_image *now =
            hm_dnssec_sign_zone(&signer, plain_now, step % 50 == 49 ? NULL : plain, image);
        struct hm_dns_image *fully_signed = hm_dnssec_sign_zone(&signer, plain_now, NULL, NULL);
        expect_same(now, fully_signed);
        if (step % 20 == 0) {
            expect_valid_zone(now, signer.time, 1);
        }
        hm_dns_image_release(fully_signed);
        hm_dns_image_release(image);
        hm_dns_image_release(plain);
        image = now;
        plain = plain_now;
    }
    hm_dns_image_release(image);
    hm_dns_image_release(plain);
}

/* Each RRset is re-signed once a week, and the renewals are spread over time. */
TEST(test_signatures_are_renewed)
{
    struct hm_dns_name name;
    assert_int_equal(hm_dns_name_parse("web.corp.internal", &name), HM_OK);
    unsigned renewed = 0;
    unsigned apart = 0;
    for (uint32_t day = 0; day < 70; day++) {
        uint32_t time = DNSSEC_ZONE_TIME + day * HM_DNSSEC_DAY_S;
        struct hm_bytes owner = hm_dns_name_bytes(&name);
        uint32_t start = hm_dnssec_inception(owner, HM_DNS_A, time);
        uint32_t other = hm_dnssec_inception(owner, HM_DNS_NSEC, time);
        assert_true(start <= time - HM_DNSSEC_DAY_S);
        assert_true(start + 22 * HM_DNSSEC_DAY_S >= time + 14 * HM_DNSSEC_DAY_S);
        renewed += start != hm_dnssec_inception(owner, HM_DNS_A, time - HM_DNSSEC_DAY_S);
        apart += start != other;
    }
    assert_int_equal(renewed, 10);
    assert_int_equal(apart, 70);
}

/* ---- what is served ---- */

/* Checks that `count` signed addresses are served for w.corp.internal, and returns them as a set
 * of their last bytes. The first two addresses are preferred. */
static uint64_t served_addresses(struct dns_fixture *fixture, struct hm_dnssec_zones *served,
                                 unsigned from, unsigned to, size_t count)
{
    struct hm_dns_set set = {.type = HM_DNS_A, .ttl = 5, .max = 3};
    struct hm_dns_name name = dns_name("w.corp.internal");
    for (unsigned i = from; i < to; i++) {
        uint8_t ip[4] = {10, 0, 0, (uint8_t)i};
        hm_dns_set_add(&set, (struct hm_bytes){ip, 4}, i < from + 2, (struct hm_bytes){0});
    }
    hm_dnssec_zones_put(served, fixture->zone, &name, &set, 1);
    hm_dnssec_zones_sign(served);
    hm_dns_set_fini(&set);
    const struct hm_dns_image_set *found = hm_dns_image_find_set(
        hm_dns_image_find(hm_dns_zone_signed(fixture->zone), hm_dns_name_bytes(&name)), HM_DNS_A);
    assert_int_equal(found->count, count);
    uint64_t bits = 0;
    for (uint32_t i = 0; i < found->count; i++) {
        bits |= (uint64_t)1 << found->rdata[i].data[3];
    }
    return bits;
}

/* A signature covers a whole RRset, so the served subset is fixed. The choice is deterministic,
 * and a new address replaces at most one other. */
TEST(test_a_limited_signed_answer_is_a_stable_subset)
{
    struct dns_fixture fixture = {0};
    struct hm_dnssec_zones served = {0};
    struct hm_dnssec_signer signer = dnssec_zone_signer(1);
    dns_fixture_init(&fixture);
    hm_dnssec_zones_add(&served, fixture.map, fixture.zone, &signer);
    assert_int_equal(served_addresses(&fixture, &served, 1, 3, 2), 6);
    uint64_t before = served_addresses(&fixture, &served, 1, 10, 3);
    for (unsigned to = 11; to < 60; to++) {
        uint64_t now = served_addresses(&fixture, &served, 1, to, 3);
        assert_in_range(__builtin_popcountll(now & before), 2, 3);
        assert_int_equal(now & 6, 6);
        assert_true(now == before || (now & (uint64_t)1 << (to - 1)));
        before = now;
    }
    hm_dnssec_zones_fini(&served);
    dns_fixture_fini(&fixture);
}

/* ---- compact denial ---- */

/* Returns the response to an A query that requests signatures. */
static ldns_pkt *query_signed(struct dns_fixture *fixture, const char *name, bool tcp)
{
    size_t size;
    ldns_pkt *answer;
    uint8_t *question =
        dns_build_query(&(struct dns_query_spec){name, LDNS_RR_TYPE_A, .payload = 1232}, &size);
    question[size - 4] = 0x80; /* the DO bit */
    size = hm_dns_answer(&fixture->answerer, (struct hm_bytes){question, size}, tcp, fixture->out)
               .size;
    LDNS_FREE(question);
    assert_int_equal(ldns_wire2pkt(&answer, fixture->out, size), LDNS_STATUS_OK);
    return answer;
}

/* Checks that the response has a signed NSEC record for `name` that lists `types`. */
static void expect_denied(struct dns_fixture *fixture, const char *name, const char *types)
{
    char expected[200];
    ldns_pkt *answer = query_signed(fixture, name, false);
    ldns_rr_list *authority = ldns_pkt_authority(answer);
    ldns_rr_list *all = dnssec_zone_records(hm_dns_zone_signed(fixture->zone));
    assert_int_equal(ldns_pkt_get_rcode(answer), LDNS_RCODE_NOERROR);
    assert_int_equal(ldns_rr_list_rr_count(authority), 4);
    snprintf(expected, sizeof expected, "%s. 5 IN NSEC \\000.%s. %s ", name, name, types);
    assert_string_equal(dns_rr_text(authority, 2), expected);
    ldns_rr_list *keys =
        records_of(all, ldns_rr_owner(ldns_rr_list_rr(all, 0)), LDNS_RR_TYPE_DNSKEY, 0);
    ldns_rr_list_push_rr_list(authority, keys);
    expect_signed(authority, ldns_rr_list_rr(authority, 2), 1, DNSSEC_ZONE_TIME);
    (void)ldns_rr_list_pop_rr(authority);
    ldns_rr_list_free(keys);
    ldns_rr_list_deep_free(all);
    ldns_pkt_free(answer);
}

/* Type 128 is printed as TYPE128 or as NXNAME, depending on the version of ldns. */
static void expect_nonexistent(struct dns_fixture *fixture, const char *name)
{
    char types[40];
    char *nxname = ldns_rr_type2str((ldns_rr_type)128);
    snprintf(types, sizeof types, "RRSIG NSEC %s", nxname);
    free(nxname);
    expect_denied(fixture, name, types);
}

/* Tests a nonexistent name, an empty non-terminal, and a name that has only other types. */
TEST(test_compact_denial_proves_missing_names_and_types)
{
    struct dns_fixture fixture = {0};
    struct hm_dnssec_zones served = {0};
    struct hm_dnssec_signer signer = dnssec_zone_signer(1);
    struct hm_dns_name name = dns_name("a.b.corp.internal");
    struct hm_dns_set set = {.type = HM_DNS_TXT, .ttl = 5};
    signer.compact = true;
    dns_fixture_init(&fixture);
    hm_dnssec_zones_add(&served, fixture.map, fixture.zone, &signer);
    hm_dns_set_add(&set, hm_bytes_of_text("\001x"), false, (struct hm_bytes){0});
    hm_dnssec_zones_put(&served, fixture.zone, &name, &set, 1);
    hm_dnssec_zones_sign(&served);
    hm_dns_set_fini(&set);
    expect_nonexistent(&fixture, "none.corp.internal");
    expect_denied(&fixture, "b.corp.internal", "RRSIG NSEC");
    expect_denied(&fixture, "a.b.corp.internal", "TXT RRSIG NSEC");

    /* A client that exceeds the online signing limit is redirected to TCP, which also has a
     * limit. */
    struct hm_dnssec_rate_limit *allowance = &fixture.answerer.allowance;
    for (int tcp = 0; tcp < 2; tcp++) {
        ldns_pkt *answer = NULL;
        do { /* retry if the second changed meanwhile */
            ldns_pkt_free(answer);
            *allowance =
                (struct hm_dnssec_rate_limit){hm_dns_time_ms() / 1000, HM_DNSSEC_ONLINE_MAX};
            answer = query_signed(&fixture, "none.corp.internal", tcp);
        } while (allowance->count != HM_DNSSEC_ONLINE_MAX);
        assert_int_equal(ldns_pkt_tc(answer), !tcp);
        assert_int_equal(ldns_pkt_get_rcode(answer),
                         tcp ? LDNS_RCODE_SERVFAIL : LDNS_RCODE_NOERROR);
        assert_int_equal(ldns_pkt_nscount(answer), 0);
        ldns_pkt_free(answer);
    }
    allowance->second--;
    expect_nonexistent(&fixture, "none.corp.internal");
    hm_dnssec_zones_fini(&served);
    dns_fixture_fini(&fixture);
}

/* Glue addresses have no NSEC record. The delegation's NSEC record covers the names after them. */
TEST(test_the_nsec_of_a_delegation_covers_names_after_its_glue)
{
    uint8_t out[HM_DNS_UDP_MAX];
    size_t size;
    struct hm_dns_query query;
    struct hm_dns_reply reply;
    struct hm_nsec3_hashes hashes = {0};
    ldns_pkt *answer;
    struct hm_dnssec_signer signer = dnssec_zone_signer(1);
    struct hm_dns_image *plain = dnssec_zone_read(zone_text);
    struct hm_dns_image *zone = hm_dnssec_sign_zone(&signer, plain, NULL, NULL);
    uint8_t *wire = dns_build_query(
        &(struct dns_query_spec){"lb.corp.internal", LDNS_RR_TYPE_A, .payload = 4096}, &size);
    struct hm_bytes packet = {wire, size};
    wire[size - 4] = 0x80; /* the DO bit */
    assert_true(hm_dns_query_read(packet, &query));
    hm_dns_reply_begin(&reply, out, sizeof out, packet, &query);
    assert_int_equal(hm_dnssec_answer(&reply, &query, zone, 0, &hashes, NULL), HM_DNS_NXDOMAIN);
    size = hm_dns_reply_end(&reply, packet, &query, HM_DNS_NXDOMAIN, HM_DNS_UDP_MAX);
    assert_int_equal(ldns_wire2pkt(&answer, out, size), LDNS_STATUS_OK);
    assert_string_equal(dns_rr_text(ldns_pkt_authority(answer), 2),
                        "lab.corp.internal. 30 IN NSEC ns1.corp.internal. NS RRSIG NSEC ");
    ldns_pkt_free(answer);
    /* The denial proof does not fit, but the rcode is still set. */
    hm_dns_reply_begin(&reply, out, HM_DNS_UDP_MIN, packet, &query);
    assert_int_equal(hm_dnssec_answer(&reply, &query, zone, 0, &hashes, NULL), HM_DNS_NXDOMAIN);
    assert_true(reply.truncated);
    LDNS_FREE(wire);
    hm_dns_image_release(zone);
    hm_dns_image_release(plain);
}
