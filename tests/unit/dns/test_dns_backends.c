/* Tests how the DNS server turns the result of a backend's `lookup` hook into a response.
 * modules/dns/hosts/tests runs a real backend in a node. */
#include "core/base/memory.h"
#include "tests/unit/dns/dns_fixture.h"
#include "tests/unit/test.h"

/* What the test backend does for one name. */
struct script {
    const char *name;
    enum hm_dns_lookup_result result;
    const char *alias;   /* adds a CNAME record with this target */
    unsigned answers;    /* adds this many A records to the answer section */
    unsigned additional; /* the same for the additional section */
    bool is_out_of_order;
};

static const struct script first_scripts[] = {
    {"three.corp.internal", HM_DNS_LOOKUP_ANSWER, .answers = 3},
    {"outside.example", HM_DNS_LOOKUP_ANSWER, .answers = 1},
    {"empty.corp.internal", HM_DNS_LOOKUP_ANSWER},
    {"web.corp.internal", HM_DNS_LOOKUP_PASS, .answers = 5},
    {"blocked.corp.internal", HM_DNS_LOOKUP_NXDOMAIN},
    {"blocked.example", HM_DNS_LOOKUP_NXDOMAIN},
    {"exists.corp.internal", HM_DNS_LOOKUP_PASS_TYPE},
    {"exists.example", HM_DNS_LOOKUP_PASS_TYPE},
    {"broken.example", HM_DNS_LOOKUP_FAILURE, .answers = 1},
    {"unordered.example", HM_DNS_LOOKUP_ANSWER, .additional = 1, .is_out_of_order = true},
    {"large.example", HM_DNS_LOOKUP_ANSWER, .answers = 100},
    {"glue.example", HM_DNS_LOOKUP_ANSWER, .answers = 1, .additional = 100},
    {"child.example", HM_DNS_LOOKUP_REFERRAL, .additional = 1},
    {"large-child.example", HM_DNS_LOOKUP_REFERRAL, .additional = 100},
    {"to-zone.example", HM_DNS_LOOKUP_ANSWER, .alias = "WEB.corp.internal"},
    {"to-backend.example", HM_DNS_LOOKUP_ANSWER, .alias = "second.example"},
    {"to-nothing.example", HM_DNS_LOOKUP_ANSWER, .alias = "none.corp.internal"},
    {"to-elsewhere.example", HM_DNS_LOOKUP_ANSWER, .alias = "www.example.org"},
    {"to-existing.example", HM_DNS_LOOKUP_ANSWER, .alias = "exists.corp.internal"},
    {"ping.example", HM_DNS_LOOKUP_ANSWER, .alias = "pong.example"},
    {"pong.example", HM_DNS_LOOKUP_ANSWER, .alias = "ping.example"},
    {"x.pending.internal", HM_DNS_LOOKUP_ANSWER, .answers = 1},
    {0},
};
static const struct script second_scripts[] = {
    {"second.example", HM_DNS_LOOKUP_ANSWER, .answers = 2},
    {"three.corp.internal", HM_DNS_LOOKUP_FAILURE},
    {0},
};

static void add_addresses(struct hm_dns_lookup *lookup, enum hm_dns_section section, unsigned count)
{
    for (unsigned i = 0; i < count; i++) {
        const uint8_t ip[] = {192, 0, 2, (uint8_t)i};
        (void)hm_dns_add_record(lookup, section,
                                &(struct hm_dns_backend_record){{0}, HM_DNS_A, 30, {ip, 4}});
    }
}

static void add_name(struct hm_dns_lookup *lookup, enum hm_dns_section section, uint16_t type,
                     const char *text)
{
    ldns_rdf *name = ldns_dname_new_frm_str(text);
    struct hm_bytes data = {ldns_rdf_data(name), ldns_rdf_size(name)};
    (void)hm_dns_add_record(lookup, section, &(struct hm_dns_backend_record){{0}, type, 30, data});
    ldns_rdf_deep_free(name);
}

static enum hm_dns_lookup_result run_script(void *state, struct hm_dns_lookup *lookup)
{
    for (const struct script *script = state; script->name; script++) {
        struct hm_dns_name name = dns_name(script->name);
        if (!hm_bytes_equal(hm_dns_name_bytes(&name), lookup->name)) {
            continue;
        }
        if (script->alias) {
            add_name(lookup, HM_DNS_SECTION_ANSWER, HM_DNS_CNAME, script->alias);
        }
        add_addresses(lookup, HM_DNS_SECTION_ANSWER, script->answers);
        if (script->result == HM_DNS_LOOKUP_REFERRAL) {
            add_name(lookup, HM_DNS_SECTION_AUTHORITY, HM_DNS_NS, script->name);
        }
        add_addresses(lookup, HM_DNS_SECTION_ADDITIONAL, script->additional);
        add_addresses(lookup, HM_DNS_SECTION_ANSWER, script->is_out_of_order);
        return script->result;
    }
    return HM_DNS_LOOKUP_PASS;
}

static enum hm_dns_filter_action use_backends(void *, struct hm_dns_exchange *)
{
    return HM_DNS_USE_BACKENDS;
}

static ldns_pkt *query_backends(struct dns_fixture *fixture, const struct dns_query_spec *query)
{
    static const struct hm_dns_filter first = {.lookup = run_script, .query = use_backends};
    static const struct hm_dns_filter second = {.lookup = run_script};
    HM_AUTO_FREE struct hm_dns_filters *filters =
        hm_alloc(1, sizeof *filters + 2 * sizeof *filters->items);
    filters->count = 2;
    filters->items[0] = (struct hm_dns_filter_instance){&first, (void *)(uintptr_t)first_scripts};
    filters->items[1] = (struct hm_dns_filter_instance){&second, (void *)(uintptr_t)second_scripts};
    size_t size;
    uint8_t *question = dns_build_query(query, &size);
    struct hm_dns_answer_result answered = hm_dns_answer_filtered(
        &fixture->answerer, filters, &(struct hm_dns_client){.tcp = query->tcp},
        (struct hm_bytes){question, size}, fixture->out);
    LDNS_FREE(question);
    assert_true(query->tcp || answered.size <= HM_DNS_UDP_MIN);
    ldns_pkt *answer = NULL;
    assert_int_equal(ldns_wire2pkt(&answer, fixture->out, answered.size), LDNS_STATUS_OK);
    return answer;
}

int set_up_all(void **state)
{
    static struct dns_fixture fixture;
    struct hm_dns_zone *zone;
    dns_fixture_init(&fixture);
    dns_put_addresses(&fixture, "web.corp.internal", 2, 2, 8);
    struct hm_dns_name pending = dns_name("pending.internal"); /* a zone that is not loaded yet */
    assert_int_equal(hm_dns_map_add_zone(fixture.map, &pending, false, &zone), HM_OK);
    *state = &fixture;
    return 0;
}

int tear_down_all(void **state)
{
    dns_fixture_fini(*state);
    return 0;
}

TEST(test_results_become_responses)
{
    static const struct {
        struct dns_query_spec query;
        const char *summary; /* the response code, the flags and the sizes of the sections */
    } rows[] = {
        {{"three.corp.internal", LDNS_RR_TYPE_A}, "NOERROR aa 3/0/0"},
        {{"outside.example", LDNS_RR_TYPE_A}, "NOERROR aa 1/0/0"},
        {{"second.example", LDNS_RR_TYPE_A}, "NOERROR aa 2/0/0"},
        {{"web.corp.internal", LDNS_RR_TYPE_A}, "NOERROR aa 2/0/0"},
        {{"none.corp.internal", LDNS_RR_TYPE_A}, "NXDOMAIN aa 0/1/0"},
        {{"none.example", LDNS_RR_TYPE_A}, "REFUSED 0/0/0"},
        {{"empty.corp.internal", LDNS_RR_TYPE_A}, "NOERROR aa 0/1/0"},
        {{"blocked.corp.internal", LDNS_RR_TYPE_A}, "NXDOMAIN aa 0/1/0"},
        {{"blocked.example", LDNS_RR_TYPE_A}, "NXDOMAIN aa 0/0/0"},
        {{"exists.corp.internal", LDNS_RR_TYPE_TXT}, "NOERROR aa 0/1/0"},
        {{"exists.example", LDNS_RR_TYPE_TXT}, "NOERROR aa 0/0/0"},
        {{"broken.example", LDNS_RR_TYPE_A}, "SERVFAIL 0/0/0"},
        {{"unordered.example", LDNS_RR_TYPE_A}, "SERVFAIL 0/0/0"},
        {{"large.example", LDNS_RR_TYPE_A}, "NOERROR aa tc 0/0/0"},
        {{"large.example", LDNS_RR_TYPE_A, .tcp = true}, "NOERROR aa 100/0/0"},
        {{"glue.example", LDNS_RR_TYPE_A}, "NOERROR aa 1/0/0"},
        {{"child.example", LDNS_RR_TYPE_A}, "NOERROR 0/1/1"},
        {{"large-child.example", LDNS_RR_TYPE_A}, "NOERROR tc 0/0/0"},
        {{"to-zone.example", LDNS_RR_TYPE_A}, "NOERROR aa 3/0/0"},
        {{"to-zone.example", LDNS_RR_TYPE_CNAME}, "NOERROR aa 1/0/0"},
        {{"to-backend.example", LDNS_RR_TYPE_A}, "NOERROR aa 3/0/0"},
        {{"to-nothing.example", LDNS_RR_TYPE_A}, "NXDOMAIN aa 1/1/0"},
        {{"to-existing.example", LDNS_RR_TYPE_A}, "NOERROR aa 1/1/0"},
        {{"to-elsewhere.example", LDNS_RR_TYPE_A}, "NOERROR aa 1/0/0"},
        {{"ping.example", LDNS_RR_TYPE_A}, "NOERROR aa 2/0/0"},
        {{"x.pending.internal", LDNS_RR_TYPE_A}, "SERVFAIL 0/0/0"},
    };
    HM_EACH(rows, HM_COUNT(rows), row) {
        char summary[64];
        ldns_pkt *answer = query_backends(*test_state, &row->query);
        snprintf(summary, sizeof summary, "%s%s%s %u/%u/%u",
                 hm_dns_counted_code(ldns_pkt_get_rcode(answer)), ldns_pkt_aa(answer) ? " aa" : "",
                 ldns_pkt_tc(answer) ? " tc" : "", ldns_pkt_ancount(answer),
                 ldns_pkt_nscount(answer), ldns_pkt_arcount(answer));
        ldns_pkt_free(answer);
        if (strcmp(summary, row->summary) != 0) {
            fail_msg("%s: %s instead of %s", row->query.name, summary, row->summary);
        }
    }
}

TEST(test_records_after_an_alias_belong_to_its_target)
{
    ldns_pkt *answer =
        query_backends(*test_state, &(struct dns_query_spec){"to-backend.example", LDNS_RR_TYPE_A});
    assert_string_equal(dns_rr_text(ldns_pkt_answer(answer), 0),
                        "to-backend.example. 30 IN CNAME second.example.");
    assert_string_equal(dns_rr_text(ldns_pkt_answer(answer), 2),
                        "second.example. 30 IN A 192.0.2.1");
    ldns_pkt_free(answer);
}
