/* Tests DNS packet handling: every response code, EDNS, size limits and hostile packets. */
#include "dns_processor/records/record_printer.h"
#include "tests/unit/dns/dns_fixture.h"
#include "tests/unit/test.h"

#include <string.h>

int set_up_all(void **state)
{
    static struct dns_fixture fixture;
    dns_fixture_init(&fixture);
    dns_put_addresses(&fixture, "web.corp.internal", 2, 2, 8);
    *state = &fixture;
    return 0;
}

int tear_down_all(void **state)
{
    dns_fixture_fini(*state);
    return 0;
}

/* Returns the rcode of the response to `packet`, or -1 if there is no response. */
static int rcode_of(struct dns_fixture *fixture, const uint8_t *packet, size_t size)
{
    size_t answer = dns_raw(fixture, packet, size);
    assert_true(answer == 0 || answer >= HM_DNS_HEADER_SIZE);
    return answer ? fixture->out[3] & 15 : -1;
}

static int query_rcode(struct dns_fixture *fixture, const struct dns_query_spec *query)
{
    ldns_pkt *answer = dns_run_query(fixture, query);
    int rcode = (int)ldns_pkt_get_rcode(answer);
    ldns_pkt_free(answer);
    return rcode;
}

TEST(test_queries_get_the_correct_rcode)
{
    const struct {
        struct dns_query_spec query;
        int rcode;
        bool authoritative;
        size_t authority_count;
    } rows[] = {
        {{"web.corp.internal", LDNS_RR_TYPE_A}, HM_DNS_NOERROR, true, 0},
        {{"web.corp.internal", LDNS_RR_TYPE_TXT}, HM_DNS_NOERROR, true, 1},
        {{"web.corp.internal", (ldns_rr_type)65535}, HM_DNS_NOERROR, true, 1},
        {{"none.corp.internal", LDNS_RR_TYPE_A}, HM_DNS_NXDOMAIN, true, 1},
        {{"a.b.c.d.e.f.corp.internal", LDNS_RR_TYPE_A}, HM_DNS_NXDOMAIN, true, 1},
        {{"example.com", LDNS_RR_TYPE_A}, HM_DNS_REFUSED, false, 0},
        {{"internal", LDNS_RR_TYPE_A}, HM_DNS_REFUSED, false, 0},
        {{".", LDNS_RR_TYPE_NS}, HM_DNS_REFUSED, false, 0},
        {{"version.bind", LDNS_RR_TYPE_TXT, LDNS_RR_CLASS_CH}, HM_DNS_REFUSED, false, 0},
        {{"web.corp.internal", LDNS_RR_TYPE_A, LDNS_RR_CLASS_CH}, HM_DNS_REFUSED, false, 0},
        {{"corp.internal", LDNS_RR_TYPE_AXFR}, HM_DNS_REFUSED, false, 0},
        {{"corp.internal", LDNS_RR_TYPE_TKEY}, HM_DNS_REFUSED, false, 0},
    };
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        ldns_pkt *answer = dns_run_query(*test_state, &rows[i].query);
        assert_int_equal(ldns_pkt_get_rcode(answer), rows[i].rcode);
        assert_int_equal(ldns_pkt_aa(answer), rows[i].authoritative);
        assert_int_equal(ldns_pkt_nscount(answer), rows[i].authority_count);
        assert_int_equal(ldns_pkt_qdcount(answer), 1);
        ldns_pkt_free(answer);
    }
}

TEST(test_negative_answers_carry_the_soa)
{
    ldns_pkt *answer =
        dns_run_query(*test_state, &(struct dns_query_spec){"x.corp.internal", LDNS_RR_TYPE_A});
    assert_string_equal(dns_rr_text(ldns_pkt_authority(answer), 0),
                        "corp.internal. 5 IN SOA ns1.corp.internal. hostmaster.corp.internal. "
                        "7 60 10 604800 5");
    ldns_pkt_free(answer);
    answer =
        dns_run_query(*test_state, &(struct dns_query_spec){"corp.internal", LDNS_RR_TYPE_SOA});
    assert_string_equal(dns_rr_text(ldns_pkt_answer(answer), 0),
                        "corp.internal. 3600 IN SOA ns1.corp.internal. hostmaster.corp.internal. "
                        "7 60 10 604800 5");
    ldns_pkt_free(answer);
}

TEST(test_a_response_preserves_the_case_of_the_question)
{
    struct dns_fixture *fixture = *test_state;
    size_t size;
    uint8_t *question =
        dns_build_query(&(struct dns_query_spec){"wEb.CORP.iNtErNaL", LDNS_RR_TYPE_A}, &size);
    assert_true(dns_raw(fixture, question, size) > size);
    assert_memory_equal(fixture->out + 12, question + 12, size - 12);
    assert_int_equal(hm_dns_get16(fixture->out + 6), 2);
    LDNS_FREE(question);
}

TEST(test_an_any_query_gets_one_rrset)
{
    ldns_pkt *answer =
        dns_run_query(*test_state, &(struct dns_query_spec){"web.corp.internal", LDNS_RR_TYPE_ANY});
    assert_int_equal(ldns_pkt_ancount(answer), 2);
    ldns_pkt_free(answer);
    answer =
        dns_run_query(*test_state, &(struct dns_query_spec){"corp.internal", LDNS_RR_TYPE_ANY});
    assert_int_equal(ldns_pkt_ancount(answer), 1);
    ldns_pkt_free(answer);
}

TEST(test_edns_is_echoed_and_validated)
{
    struct dns_fixture *fixture = *test_state;
    struct dns_query_spec query = {"web.corp.internal", LDNS_RR_TYPE_A, .payload = 4096};
    ldns_pkt *answer = dns_run_query(fixture, &query);
    assert_true(ldns_pkt_edns(answer));
    assert_int_equal(ldns_pkt_edns_udp_size(answer), HM_DNS_UDP_DEFAULT);
    ldns_pkt_free(answer);
    query.payload = 0;
    answer = dns_run_query(fixture, &query);
    assert_false(ldns_pkt_edns(answer));
    ldns_pkt_free(answer);

    query.payload = 1232;
    size_t size;
    uint8_t *question = dns_build_query(&query, &size);
    uint8_t packet[600];
    memcpy(packet, question, size);
    LDNS_FREE(question);
    uint8_t *opt = packet + size - 11;
    opt[7] = 0x80; /* DNSSEC OK is copied (RFC 3225, section 3) */
    size_t answer_size = dns_raw(fixture, packet, size);
    assert_int_equal(fixture->out[answer_size - 4], 0x80);
    const uint8_t options[] = {0xff, 0xf0, 0, 2, 1, 2, 0, 3, 0, 0};
    opt[10] = sizeof options;
    memcpy(packet + size, options, sizeof options);
    assert_int_equal(rcode_of(fixture, packet, size + sizeof options), HM_DNS_NOERROR);
    packet[size + 3] = 9; /* an option beyond the end */
    assert_int_equal(rcode_of(fixture, packet, size + sizeof options), HM_DNS_FORMERR);
    opt[10] = 3; /* shorter than an option header */
    assert_int_equal(rcode_of(fixture, packet, size + 3), HM_DNS_FORMERR);
    opt[10] = 0;
    opt[6] = 1; /* version 1: BADVERS is 16, of which OPT holds the upper bits */
    answer_size = dns_raw(fixture, packet, size);
    assert_int_equal(fixture->out[3] & 15, 0);
    assert_int_equal(fixture->out[answer_size - 6], 1);
    assert_int_equal(hm_dns_get16(fixture->out + 6), 0);
    opt[6] = 0;
    memcpy(packet + size, opt, 11); /* OPT twice */
    packet[11] = 2;
    assert_int_equal(rcode_of(fixture, packet, size + 11), HM_DNS_FORMERR);
}

TEST(test_responses_respect_the_payload_size)
{
    struct dns_fixture *fixture = *test_state;
    dns_put_addresses(fixture, "many.corp.internal", 200, 200, 0);
    const struct {
        uint16_t payload;
        uint16_t server_payload;
        unsigned records; /* the most that fit */
    } rows[] = {{0, 1232, 29},    {100, 1232, 29},   {1232, 1232, 74},
                {4096, 1232, 74}, {4096, 4096, 200}, {1300, 4096, 78}};
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        fixture->answerer.udp_payload = rows[i].server_payload;
        struct dns_query_spec query = {"many.corp.internal", LDNS_RR_TYPE_A,
                                       .payload = rows[i].payload};
        bool fits_all = rows[i].records == 200;
        ldns_pkt *answer = dns_run_query(fixture, &query);
        assert_int_equal(ldns_pkt_tc(answer), !fits_all);
        assert_int_equal(ldns_pkt_ancount(answer), rows[i].records);
        ldns_pkt_free(answer);
        if (fits_all) {
            continue;
        }
        dns_put_addresses(fixture, "many.corp.internal", rows[i].records, 1, 0);
        answer = dns_run_query(fixture, &query);
        assert_false(ldns_pkt_tc(answer));
        assert_int_equal(ldns_pkt_ancount(answer), rows[i].records);
        ldns_pkt_free(answer);
        dns_put_addresses(fixture, "many.corp.internal", rows[i].records + 1, 1, 0);
        answer = dns_run_query(fixture, &query);
        assert_true(ldns_pkt_tc(answer));
        ldns_pkt_free(answer);
        dns_put_addresses(fixture, "many.corp.internal", 200, 200, 0);
    }
    ldns_pkt *answer = dns_run_query(
        fixture, &(struct dns_query_spec){"many.corp.internal", LDNS_RR_TYPE_A, .tcp = true});
    assert_false(ldns_pkt_tc(answer));
    assert_int_equal(ldns_pkt_ancount(answer), 200);
    ldns_pkt_free(answer);
    fixture->answerer.udp_payload = HM_DNS_UDP_DEFAULT;
}

TEST(test_unsupported_opcodes_and_counts_are_rejected)
{
    struct dns_fixture *fixture = *test_state;
    size_t size;
    uint8_t *packet =
        dns_build_query(&(struct dns_query_spec){"web.corp.internal", LDNS_RR_TYPE_A}, &size);
    for (unsigned opcode = 1; opcode < 16; opcode++) {
        packet[2] = (uint8_t)(opcode << 3 | 1);
        assert_int_equal(rcode_of(fixture, packet, size), HM_DNS_NOTIMP);
        assert_int_equal(fixture->out[2] >> 3 & 15, opcode);
    }
    packet[2] = 0x81; /* QR bit set: a response, not a query */
    assert_int_equal(rcode_of(fixture, packet, size), -1);
    packet[2] = 1;
    for (size_t offset = 5; offset <= 11; offset += 2) {
        uint8_t original_byte = packet[offset];
        packet[offset] = 2;
        assert_int_equal(rcode_of(fixture, packet, size), HM_DNS_FORMERR);
        packet[offset] = original_byte;
    }
    packet[5] = 0;
    assert_int_equal(rcode_of(fixture, packet, size), HM_DNS_FORMERR);
    packet[5] = 1;
    assert_int_equal(rcode_of(fixture, packet, size), HM_DNS_NOERROR);
    LDNS_FREE(packet);
}

TEST(test_every_truncated_query_is_rejected)
{
    size_t size;
    uint8_t *packet = dns_build_query(
        &(struct dns_query_spec){"web.corp.internal", LDNS_RR_TYPE_A, .payload = 1232}, &size);
    for (size_t cut = 0; cut < size; cut++) {
        assert_int_equal(rcode_of(*test_state, packet, cut), cut < 12 ? -1 : HM_DNS_FORMERR);
    }
    uint8_t longer[100] = {0};
    memcpy(longer, packet, size);
    assert_int_equal(rcode_of(*test_state, longer, size + 1), HM_DNS_FORMERR);
    LDNS_FREE(packet);
}

/* Returns the rcode for a query with this wire-format name. */
static int rcode_of_name(struct dns_fixture *fixture, const uint8_t *name, size_t size)
{
    uint8_t packet[600] = {0x12, 0x34, 1, 0, 0, 1};
    memcpy(packet + 12, name, size);
    packet[12 + size + 1] = HM_DNS_A;
    packet[12 + size + 3] = HM_DNS_CLASS_IN;
    return rcode_of(fixture, packet, 12 + size + 4);
}

TEST(test_malformed_names_get_formerr)
{
    const uint8_t itself[] = {0xc0, 0x0c};
    const uint8_t through_a_label[] = {1, 'a', 0xc0, 0x0c};
    const uint8_t header[] = {0xc0, 0x00};
    assert_int_equal(rcode_of_name(*test_state, itself, sizeof itself), HM_DNS_FORMERR);
    assert_int_equal(rcode_of_name(*test_state, through_a_label, 4), HM_DNS_FORMERR);
    assert_int_equal(rcode_of_name(*test_state, header, sizeof header), HM_DNS_FORMERR);
    uint8_t name[300] = {0};
    name[0] = 64; /* a label of 64 */
    assert_int_equal(rcode_of_name(*test_state, name, 66), HM_DNS_FORMERR);
    name[0] = 63;
    assert_int_equal(rcode_of_name(*test_state, name, 65), HM_DNS_REFUSED);
    for (size_t i = 0; i < 254; i += 2) {
        name[i] = 1;
        name[i + 1] = 'x';
    }
    name[254] = 0; /* 127 labels, 255 bytes: the maximum */
    assert_int_equal(rcode_of_name(*test_state, name, 255), HM_DNS_REFUSED);
    name[252] = 2;
    name[254] = 'x';
    name[255] = 0;
    assert_int_equal(rcode_of_name(*test_state, name, 256), HM_DNS_FORMERR);
}

TEST(test_extra_records_in_a_query_are_validated)
{
    size_t size;
    uint8_t *packet =
        dns_build_query(&(struct dns_query_spec){"web.corp.internal", LDNS_RR_TYPE_A}, &size);
    uint8_t longer[200];
    memcpy(longer, packet, size);
    LDNS_FREE(packet);
    const uint8_t record[] = {0xc0, 0x0c, 0, 1, 0, 1, 0, 0, 0, 0, 0, 4, 1, 2, 3, 4};
    memcpy(longer + size, record, sizeof record);
    longer[11] = 1;
    assert_int_equal(rcode_of(*test_state, longer, size + sizeof record), HM_DNS_NOERROR);
    longer[size + 3] = HM_DNS_OPT; /* OPT must be owned by the root */
    assert_int_equal(rcode_of(*test_state, longer, size + sizeof record), HM_DNS_FORMERR);
}

TEST(test_a_zone_without_soa_is_not_ready)
{
    struct dns_fixture *fixture = *test_state;
    struct hm_dns_zone *zone;
    struct hm_dns_name apex = dns_name("new.internal");
    assert_int_equal(hm_dns_map_add_zone(fixture->map, &apex, false, &zone), HM_OK);
    assert_int_equal(hm_dns_map_add_zone(fixture->map, &apex, false, &zone), HM_EXISTS);
    assert_int_equal(
        query_rcode(fixture, &(struct dns_query_spec){"x.new.internal", LDNS_RR_TYPE_A}),
        HM_DNS_SERVFAIL);
}

/* Adds the maximum of thirteen nameservers, each with an IPv4 and an IPv6 address. */
static void put_servers(struct hm_dns_map *map, struct hm_dns_zone *zone,
                        const struct hm_dns_name *apex)
{
    struct hm_dns_set set = {.type = HM_DNS_NS, .ttl = 60};
    struct hm_buf extra = {0};
    for (uint8_t i = 0; i < 13; i++) {
        uint8_t label[] = {'n', (uint8_t)('a' + i)}, ip[16] = {10, i};
        struct hm_dns_name name;
        assert_int_equal(hm_dns_name_prepend((struct hm_bytes){label, 2}, apex, &name), HM_OK);
        hm_buf_clear(&extra);
        hm_dns_extra_append(&extra, HM_DNS_A, 60, (struct hm_bytes){ip, 4});
        hm_dns_extra_append(&extra, HM_DNS_AAAA, 60, (struct hm_bytes){ip, 16});
        hm_dns_set_add(&set, hm_dns_name_bytes(&name), true, hm_buf_view(&extra));
    }
    assert_int_equal(hm_dns_map_put(map, zone, apex, &set, 1), HM_OK);
    hm_buf_fini(&extra);
    hm_dns_set_fini(&set);
}

static void expect_referral(struct dns_fixture *fixture, const struct dns_query_spec *query,
                            bool truncated, size_t addresses)
{
    ldns_pkt *answer = dns_run_query(fixture, query);
    assert_int_equal(ldns_pkt_get_rcode(answer), LDNS_RCODE_NOERROR);
    assert_false(ldns_pkt_aa(answer));
    assert_int_equal(ldns_pkt_tc(answer), truncated);
    assert_int_equal(ldns_pkt_ancount(answer), 0);
    assert_true(ldns_pkt_nscount(answer) > 0);
    for (size_t i = 0; i < ldns_pkt_nscount(answer); i++) {
        const char *text = dns_rr_text(ldns_pkt_authority(answer), i);
        assert_int_equal(strncmp(text, "sub.corp.internal. 60 IN NS n", 29), 0);
    }
    if (!truncated) {
        assert_int_equal(ldns_pkt_nscount(answer), 13);
        assert_int_equal(ldns_rr_list_rr_count(ldns_pkt_additional(answer)), addresses);
    }
    ldns_pkt_free(answer);
}

/* A referral is useless without its glue addresses, so TC is set if they do not fit (RFC 9471). */
TEST(test_a_referral_is_truncated_if_its_glue_does_not_fit)
{
    struct dns_fixture *fixture = *test_state;
    struct hm_dns_zone *zone;
    struct hm_dns_name apex = dns_name("sub.corp.internal");
    assert_int_equal(hm_dns_map_add_zone(fixture->map, &apex, true, &zone), HM_OK);
    assert_int_equal(query_rcode(fixture, &(struct dns_query_spec){"x.sub.corp.internal"}),
                     HM_DNS_SERVFAIL);
    put_servers(fixture->map, zone, &apex);
    struct dns_query_spec query = {"a.b.sub.corp.internal", LDNS_RR_TYPE_A};
    expect_referral(fixture, &query, true, 0);
    query.payload = 900; /* enough with compressed names */
    expect_referral(fixture, &query, false, 26);
    query.payload = 1232;
    expect_referral(fixture, &query, false, 26);
    query.payload = 0;
    query.tcp = true;
    expect_referral(fixture, &query, false, 26);
}

/* Additional addresses are omitted if that avoids truncating a UDP response. */
TEST(test_additional_addresses_are_omitted_to_avoid_truncation)
{
    struct dns_fixture *fixture = *test_state;
    struct hm_dns_name name = dns_name("a-long-name-for-each-of-them.corp.internal");
    put_servers(fixture->map, fixture->zone, &name);
    ldns_pkt *answer = dns_run_query(
        fixture,
        &(struct dns_query_spec){"a-long-name-for-each-of-them.corp.internal", LDNS_RR_TYPE_NS});
    assert_false(ldns_pkt_tc(answer));
    assert_int_equal(ldns_pkt_ancount(answer), 13);
    assert_in_range(ldns_pkt_arcount(answer), 1, 25);
    ldns_pkt_free(answer);
}

TEST(test_queries_and_responses_are_counted)
{
    struct dns_fixture *fixture = *test_state;
    struct hm_dns_counters before = {0};
    hm_dns_counters_add(&before, &fixture->answerer.counters);
    (void)query_rcode(fixture, &(struct dns_query_spec){"x.corp.internal", LDNS_RR_TYPE_A});
    (void)rcode_of(fixture, (const uint8_t *)"", 0);
    struct hm_dns_counters after = {0};
    hm_dns_counters_add(&after, &fixture->answerer.counters);
    assert_int_equal(hm_dns_counters_queries(&after) - hm_dns_counters_queries(&before), 2);
    assert_int_equal(after.dropped - before.dropped, 1);
    assert_int_equal(hm_dns_counters_of(&after, HM_DNS_NXDOMAIN) -
                         hm_dns_counters_of(&before, HM_DNS_NXDOMAIN),
                     1);
}

TEST(test_each_response_code_has_its_own_label)
{
    assert_string_equal(hm_dns_counted_code(hm_dns_code_index(HM_DNS_NOTAUTH)), "NOTAUTH");
    assert_string_equal(hm_dns_counted_code(hm_dns_code_index(HM_DNS_YXDOMAIN)), "YXDOMAIN");
    assert_string_equal(hm_dns_counted_code(hm_dns_code_index(HM_DNS_BADVERS)), "BADVERS");
    assert_string_equal(hm_dns_counted_code(hm_dns_code_index((enum hm_dns_rcode)23)), "other");
    for (size_t code = 0; code < HM_DNS_COUNTED_CODES; code++) {
        assert_non_null(hm_dns_counted_code(code));
    }
}

/* Valid data prints as its zone file text; truncated data prints in the generic form. */
TEST(test_record_data_is_printed_as_zone_file_text)
{
    static const char *const lines[] = {
        ". 0 IN A 10.0.0.5",
        ". 0 IN AAAA 2001:db8::1",
        ". 0 IN NS ns1.corp.internal.",
        ". 0 IN CNAME .",
        ". 0 IN PTR a\\.b.corp.internal.",
        ". 0 IN MX 10 mx1.corp.internal.",
        ". 0 IN SRV 10 100 8080 h1.host.corp.internal.",
        ". 0 IN SOA ns1.z. hostmaster.z. 4000000000 60 10 604800 5",
        ". 0 IN HINFO \"x\" \"y\"",
        ". 0 IN NAPTR 100 10 \"U\" \"E2U+sip\" \"!^.*$!x!\" a.b.",
        ". 0 IN TXT \"one\" \"a \\\"b\\\" \\007\\009\" \"\"",
    };
    for (size_t i = 0; i < sizeof lines / sizeof *lines; i++) {
        ldns_rr *record;
        uint8_t *wire;
        size_t size;
        struct hm_buf text = {0};
        assert_int_equal(ldns_rr_new_frm_str(&record, lines[i], 0, NULL, NULL), LDNS_STATUS_OK);
        assert_int_equal(ldns_rr2wire(&wire, record, LDNS_SECTION_ANSWER, &size), LDNS_STATUS_OK);
        uint16_t type = (uint16_t)ldns_rr_get_type(record);
        struct hm_bytes data = {wire + 11, size - 11};
        hm_buf_printf(&text, ". 0 IN %.*s ", (int)strcspn(lines[i] + 7, " "), lines[i] + 7);
        hm_dns_print_data(type, data, &text);
        assert_int_equal(text.size, strlen(lines[i]));
        assert_memory_equal(text.data, lines[i], text.size);
        hm_buf_clear(&text);
        for (data.size--; data.size > 0 && type != LDNS_RR_TYPE_TXT; data.size--) {
            hm_dns_print_data(type, data, &text);
            assert_memory_equal(text.data, "\\# ", 3);
            hm_buf_clear(&text);
        }
        hm_buf_fini(&text);
        LDNS_FREE(wire);
        ldns_rr_free(record);
    }
}
