/* Tests outgoing zone transfers, both full (AXFR) and incremental (IXFR), by parsing them with
 * ldns. */
#include "core/base/random.h"
#include "modules/dns/transfer/transfer_messages.h"
#include "tests/unit/dns/dns_fixture.h"
#include "tests/unit/test.h"

#include <stdio.h>
#include <string.h>

#define NOW 1700000000u

/* ---- zones ---- */

static struct hm_bytes soa_of(struct hm_buf *out, uint32_t serial)
{
    struct hm_dns_name names[] = {dns_name("ns1.corp.internal"),
                                  dns_name("hostmaster.corp.internal")};
    hm_buf_clear(out);
    hm_buf_append(out, names[0].wire, names[0].size);
    hm_buf_append(out, names[1].wire, names[1].size);
    uint8_t *numbers = hm_buf_extend(out, 20);
    memset(numbers, 0, 20);
    hm_dns_put32(numbers, serial);
    return hm_buf_view(out);
}

/* Puts `addresses` A records and a CNAME or MX target at a name, or removes the name if
 * `addresses` is 0. Replaces `*image`, which the caller owns. */
static void change_name(struct hm_dns_image **image, uint32_t serial, const char *text,
                        unsigned addresses, uint32_t ttl)
{
    struct hm_dns_name name = dns_name(text);
    struct hm_dns_name target = dns_name("mail.host.corp.internal");
    uint8_t mx[2 + HM_DNS_NAME_MAX] = {0, 10};
    uint8_t ips[16][4];
    struct hm_bytes rdata[16];
    struct hm_bytes exchange = {mx, 2 + (size_t)target.size};
    struct hm_buf soa = {0};
    memcpy(mx + 2, target.wire, target.size);
    for (unsigned i = 0; i < addresses; i++) {
        memcpy(ips[i], (uint8_t[]){10, 0, (uint8_t)ttl, (uint8_t)i}, 4);
        rdata[i] = (struct hm_bytes){ips[i], 4};
    }
    struct hm_dns_image_set sets[] = {{HM_DNS_A, ttl, addresses, rdata},
                                      {HM_DNS_MX, 60, 1, &exchange}};
    struct hm_dns_image_name change = {hm_dns_name_bytes(&name), addresses ? 2 : 0, sets};
    struct hm_dns_image *after =
        hm_dns_image_change(*image, soa_of(&soa, serial), 3600, &change, 1);
    hm_dns_image_release(*image);
    *image = after;
    hm_buf_fini(&soa);
}

static struct hm_dns_image *empty_zone(uint32_t serial)
{
    struct hm_dns_name apex = dns_name("corp.internal");
    struct hm_buf soa = {0};
    struct hm_dns_image *image = hm_dns_image_new(&apex, soa_of(&soa, serial), 3600);
    hm_buf_fini(&soa);
    return image;
}

/* ---- the secondary's side ---- */

struct taken {
    ldns_rr_list *records;
    size_t messages;
    size_t bytes;
};

static struct hm_dns_transfer *begin(ldns_rr_type type, struct hm_dns_image *const *images,
                                     size_t count, bool is_full)
{
    size_t size;
    uint8_t *wire =
        dns_build_query(&(struct dns_query_spec){"corp.internal", type, .payload = 1232}, &size);
    struct hm_dns_query query;
    assert_true(hm_dns_query_read((struct hm_bytes){wire, size}, &query));
    struct hm_dns_transfer *transfer =
        hm_dns_transfer_new((struct hm_bytes){wire, size}, &query, images, count, is_full, NULL);
    LDNS_FREE(wire);
    return transfer;
}

/* Reads all messages and ends the transfer. */
static struct taken take_all(struct hm_dns_transfer *transfer)
{
    static uint8_t out[HM_DNS_TCP_MAX];
    struct taken taken = {.records = ldns_rr_list_new()};
    while (!hm_dns_transfer_is_done(transfer)) {
        size_t size = hm_dns_transfer_next(transfer, out, HM_DNS_TCP_MAX, NOW);
        assert_in_range(size, HM_DNS_HEADER_SIZE, HM_DNS_TRANSFER_FULL + 512);
        ldns_pkt *message = NULL;
        assert_int_equal(ldns_wire2pkt(&message, out, size), LDNS_STATUS_OK);
        assert_int_equal(ldns_pkt_id(message), 0x1234);
        assert_true(ldns_pkt_qr(message) && ldns_pkt_aa(message));
        assert_int_equal(ldns_pkt_qdcount(message), 1);
        assert_true(ldns_rr_list_push_rr_list(taken.records, ldns_pkt_answer(message)));
        ldns_rr_list_free(ldns_pkt_answer(message)); /* the records are not freed */
        ldns_pkt_set_answer(message, NULL);
        ldns_pkt_set_ancount(message, 0);
        ldns_pkt_free(message);
        taken.messages++;
        taken.bytes += size;
    }
    hm_dns_transfer_free(transfer);
    return taken;
}

static uint32_t serial_of(const ldns_rr_list *records, size_t i)
{
    assert_true(i < ldns_rr_list_rr_count(records));
    const ldns_rr *soa = ldns_rr_list_rr(records, i);
    assert_int_equal(ldns_rr_get_type(soa), LDNS_RR_TYPE_SOA);
    return ldns_rdf2native_int32(ldns_rr_rdf(soa, 2));
}

static bool is_same(const ldns_rr *a, const ldns_rr *b)
{
    return ldns_rr_compare(a, b) == 0 && ldns_rr_ttl(a) == ldns_rr_ttl(b);
}

/* Removes a record, which must exist, from the secondary's zone. */
static void drop_record(ldns_rr_list *zone, const ldns_rr *record)
{
    size_t count = ldns_rr_list_rr_count(zone);
    size_t i = 0;
    while (i < count && !is_same(ldns_rr_list_rr(zone, i), record)) {
        i++;
    }
    assert_true(i < count);
    ldns_rr *last = ldns_rr_list_pop_rr(zone);
    if (i + 1 < count) {
        ldns_rr_free(ldns_rr_list_set_rr(zone, last, i));
    } else {
        ldns_rr_free(last);
    }
}

static void add_record(ldns_rr_list *zone, const ldns_rr *record)
{
    for (size_t i = 0; i < ldns_rr_list_rr_count(zone); i++) {
        assert_false(is_same(ldns_rr_list_rr(zone, i), record));
    }
    assert_true(ldns_rr_list_push_rr(zone, ldns_rr_clone(record)));
}

/* The records of an AXFR without its two SOA records. */
static ldns_rr_list *take_zone(struct hm_dns_image *image)
{
    ldns_rr_list *records = take_all(begin(LDNS_RR_TYPE_AXFR, &image, 1, true)).records;
    assert_int_equal(serial_of(records, 0), hm_dns_image_serial(image));
    assert_int_equal(serial_of(records, ldns_rr_list_rr_count(records) - 1),
                     hm_dns_image_serial(image));
    ldns_rr_free(ldns_rr_list_pop_rr(records));
    ldns_rr *last = ldns_rr_list_pop_rr(records);
    bool is_empty = ldns_rr_list_rr_count(records) == 0;
    ldns_rr_free(is_empty ? last : ldns_rr_list_set_rr(records, last, 0));
    return records;
}

/* Applies an IXFR (RFC 1995, section 4). */
static void apply(ldns_rr_list *zone, const ldns_rr_list *steps, uint32_t from, uint32_t to)
{
    size_t last = ldns_rr_list_rr_count(steps) - 1;
    size_t at = 1;
    assert_int_equal(serial_of(steps, 0), to);
    while (at < last) {
        assert_int_equal(serial_of(steps, at++), from);
        for (; ldns_rr_get_type(ldns_rr_list_rr(steps, at)) != LDNS_RR_TYPE_SOA; at++) {
            drop_record(zone, ldns_rr_list_rr(steps, at));
        }
        from = serial_of(steps, at++);
        for (; ldns_rr_get_type(ldns_rr_list_rr(steps, at)) != LDNS_RR_TYPE_SOA; at++) {
            add_record(zone, ldns_rr_list_rr(steps, at));
        }
    }
    assert_int_equal(from, to);
    assert_int_equal(serial_of(steps, last), to);
}

static void expect_same(ldns_rr_list *a, ldns_rr_list *b)
{
    ldns_rr_list_sort(a);
    ldns_rr_list_sort(b);
    assert_int_equal(ldns_rr_list_rr_count(a), ldns_rr_list_rr_count(b));
    for (size_t i = 0; i < ldns_rr_list_rr_count(a); i++) {
        assert_true(is_same(ldns_rr_list_rr(a, i), ldns_rr_list_rr(b, i)));
    }
}

/* ---- tests ---- */

TEST(test_axfr_sends_the_whole_zone)
{
    struct hm_dns_image *image = empty_zone(6);
    change_name(&image, 7, "web.corp.internal", 2, 5);
    struct taken taken = take_all(begin(LDNS_RR_TYPE_AXFR, &image, 1, true));
    static const char *const expected[] = {
        "corp.internal. 3600 IN SOA ns1.corp.internal. hostmaster.corp.internal. 7 0 0 0 0",
        "web.corp.internal. 5 IN A 10.0.5.0",
        "web.corp.internal. 5 IN A 10.0.5.1",
        "web.corp.internal. 60 IN MX 10 mail.host.corp.internal.",
        "corp.internal. 3600 IN SOA ns1.corp.internal. hostmaster.corp.internal. 7 0 0 0 0",
    };
    assert_int_equal(ldns_rr_list_rr_count(taken.records), sizeof expected / sizeof *expected);
    for (size_t i = 0; i < sizeof expected / sizeof *expected; i++) {
        assert_string_equal(dns_rr_text(taken.records, i), expected[i]);
    }
    ldns_rr_list_deep_free(taken.records);
    hm_dns_image_release(image);
}

TEST(test_a_large_zone_spans_many_messages)
{
    struct hm_dns_image *image = empty_zone(1);
    size_t names = 3000;
    for (unsigned i = 0; i < names; i++) {
        char text[64];
        snprintf(text, sizeof text, "h%u.rack-%u.host.corp.internal", i, i % 10);
        change_name(&image, i + 2, text, 1, 5);
    }
    struct taken taken = take_all(begin(LDNS_RR_TYPE_AXFR, &image, 1, true));
    assert_int_equal(ldns_rr_list_rr_count(taken.records), 2 * names + 2);
    assert_true(taken.messages > 3);
    assert_in_range(taken.bytes, 1, names * 50); /* 120 without compression */
    ldns_rr_list_deep_free(taken.records);
    hm_dns_image_release(image);
}

TEST(test_ixfr_sends_the_differences_between_versions)
{
    enum { VERSIONS = 120, NAMES = 40 };
    struct hm_dns_image *versions[VERSIONS];
    struct hm_random random;
    hm_random_init(&random, 1);
    versions[0] = empty_zone(UINT32_MAX - 50); /* serials will wrap around */
    for (uint32_t i = 1; i < VERSIONS; i++) {
        char text[64];
        snprintf(text, sizeof text, "n%u.corp.internal", (unsigned)hm_random_below(&random, NAMES));
        versions[i] = hm_dns_image_hold(versions[i - 1]);
        change_name(&versions[i], UINT32_MAX - 50 + i, text, (unsigned)hm_random_below(&random, 5),
                    5 + (uint32_t)hm_random_below(&random, 2));
    }
    ldns_rr_list *last = take_zone(versions[VERSIONS - 1]);
    for (size_t from = 0; from + 1 < VERSIONS; from += 13) {
        ldns_rr_list *zone = take_zone(versions[from]);
        ldns_rr_list *steps =
            take_all(begin(LDNS_RR_TYPE_IXFR, versions + from, VERSIONS - from, false)).records;
        apply(zone, steps, hm_dns_image_serial(versions[from]),
              hm_dns_image_serial(versions[VERSIONS - 1]));
        expect_same(zone, last);
        ldns_rr_list_deep_free(steps);
        ldns_rr_list_deep_free(zone);
    }
    ldns_rr_list_deep_free(last);
    for (size_t i = 0; i < VERSIONS; i++) {
        hm_dns_image_release(versions[i]);
    }
}

TEST(test_ixfr_of_a_current_serial_sends_only_the_soa)
{
    struct hm_dns_image *image = empty_zone(6);
    change_name(&image, 7, "web.corp.internal", 2, 5);
    struct taken taken = take_all(begin(LDNS_RR_TYPE_IXFR, &image, 1, false));
    assert_int_equal(ldns_rr_list_rr_count(taken.records), 1);
    assert_int_equal(serial_of(taken.records, 0), 7);
    ldns_rr_list_deep_free(taken.records);
    hm_dns_image_release(image);
}

/* Records that do not fit into a message continue in the next message. A record that fits into
 * no message aborts the transfer. */
TEST(test_records_continue_in_the_next_message)
{
    uint8_t out[HM_DNS_UDP_MIN];
    struct hm_dns_image *image = empty_zone(6);
    change_name(&image, 7, "web.corp.internal", 16, 5);
    change_name(&image, 8, "www.corp.internal", 16, 5);
    struct hm_dns_transfer *transfer = begin(LDNS_RR_TYPE_IXFR, &image, 1, true);
    assert_in_range(hm_dns_transfer_next(transfer, out, HM_DNS_UDP_MIN, NOW), 1, HM_DNS_UDP_MIN);
    assert_false(hm_dns_transfer_is_done(transfer));
    hm_dns_transfer_free(transfer);

    static uint8_t text[1024];
    struct hm_dns_name name = dns_name("a.corp.internal");
    struct hm_buf soa = {0};
    struct hm_bytes rdata = {text, sizeof text};
    struct hm_dns_image_set set = {65280, 5, 1, &rdata};
    struct hm_dns_image_name change = {hm_dns_name_bytes(&name), 1, &set};
    struct hm_dns_image *large = hm_dns_image_change(image, soa_of(&soa, 9), 3600, &change, 1);
    transfer = begin(LDNS_RR_TYPE_AXFR, &large, 1, true);
    assert_true(hm_dns_transfer_next(transfer, out, HM_DNS_UDP_MIN, NOW) > 0); /* the SOA record */
    assert_int_equal(hm_dns_transfer_next(transfer, out, HM_DNS_UDP_MIN, NOW), 0);
    hm_dns_transfer_free(transfer);
    hm_dns_image_release(large);
    hm_dns_image_release(image);
    hm_buf_fini(&soa);
}

static bool find_key(void *context, const struct hm_dns_name *name, struct hm_dns_tsig_key *out)
{
    *out = *(const struct hm_dns_tsig_key *)context;
    return hm_dns_name_equal(name, &out->name);
}

/* Each message has its signature, which covers the one before. */
TEST(test_each_message_signature_covers_the_previous_one)
{
    static uint8_t message[HM_DNS_TCP_MAX];
    struct hm_dns_tsig_key key = {.name = dns_name("ns2"), .secret = "secret", .secret_size = 6};
    struct hm_dns_tsig secondary, tsig;
    struct hm_dns_query query;
    struct hm_dns_image *image = empty_zone(6);
    size_t size;
    for (unsigned i = 0; i < 2000; i++) {
        char text[64];
        snprintf(text, sizeof text, "n%u.corp.internal", i);
        change_name(&image, 7 + i, text, 3, 5);
    }
    uint8_t *wire =
        dns_build_query(&(struct dns_query_spec){"corp.internal", LDNS_RR_TYPE_AXFR}, &size);
    memcpy(message, wire, size);
    LDNS_FREE(wire);
    hm_dns_tsig_start(&secondary, &key);
    size = hm_dns_tsig_sign(&secondary, message, size, NOW);
    assert_int_equal(hm_dns_tsig_verify_request(message, &size, NOW, find_key, &key, &tsig),
                     HM_DNS_TSIG_VALID);
    assert_true(hm_dns_query_read((struct hm_bytes){message, size}, &query));
    struct hm_dns_transfer *transfer =
        hm_dns_transfer_new((struct hm_bytes){message, size}, &query, &image, 1, true, &tsig);
    unsigned messages = 0;
    for (; !hm_dns_transfer_is_done(transfer); messages++) {
        size = hm_dns_transfer_next(transfer, message, HM_DNS_TCP_MAX, NOW);
        assert_int_equal(hm_dns_tsig_verify_answer(&secondary, message, &size, NOW),
                         HM_DNS_TSIG_VALID);
    }
    assert_true(messages > 3);
    hm_dns_transfer_free(transfer);
    hm_dns_tsig_end(&tsig);
    hm_dns_tsig_end(&secondary);
    hm_dns_image_release(image);
}
