/* Tests that dynamic DNS updates are validated separately when they are batched into one write. */
#include "dns_processor/adapter/cluster_view.h"
#include "dns_processor/role/zone_images/committed_zones.h"
#include "dns_processor/settings/zone_options.h"
#include "modules/dns/update/update_batch.h"
#include "modules/dns/update/update_signatures.h"
#include "tests/unit/dns/dns_node.h"
#include "tests/unit/test.h"

#include <stdio.h>
#include <string.h>

#define BYTES(text) ((struct hm_bytes){(const uint8_t *)(text), sizeof(text) - 1})

struct fixture {
    struct running running;
    struct hm_arena arena;
    struct hm_dns_grants grants;
    struct hm_dns_update_zone zone;
    struct hm_dns_contested_names contested;
    struct hm_dns_update_batch batch;
    struct hm_buf why;
    enum hm_dns_rcode rcode;
};

static struct hm_dns_name name_of(const char *text)
{
    struct hm_dns_name name;
    assert_int_equal(hm_dns_name_parse(text, &name), HM_OK);
    return name;
}

static struct hm_dns *role(struct fixture *fixture)
{
    return fixture->running.ctx.state;
}

/* Starts a new batch against the currently committed zone. */
static void begin(struct fixture *fixture)
{
    hm_dns_update_batch_clear(&fixture->batch);
    fixture->batch.contested = &fixture->contested;
    hm_dns_image_release(fixture->zone.image);
    assert_int_equal(
        hm_dns_committed_image(role(fixture), &fixture->zone.apex, &fixture->zone.image), HM_OK);
}

static int set_up(void **state)
{
    struct fixture *fixture = hm_alloc(1, sizeof *fixture);
    struct running *running = &fixture->running;
    struct hm_bytes value;
    set_catalog();
    start(running, free_port(),
          "zones: [{name: corp.internal, nameservers: {ns1: [10.0.0.1]},\n"
          "  update: [{tsig: some, names: ['*.dyn', '@'], types: [A]},\n"
          "           {tsig: all}]}]\n");
    complete(running);
    commit(running);
    fixture->zone.name = "corp.internal";
    fixture->zone.apex = name_of("corp.internal");
    assert_true(hm_dns_zone_option(hm_module_records(&running->ctx), "corp.internal",
                                   HM_DNS_OPTION_UPDATE, &value));
    assert_true(hm_dns_grants_read(value, &fixture->arena, &fixture->zone.grants));
    begin(fixture);
    *state = fixture;
    return 0;
}

static int tear_down(void **state)
{
    struct fixture *fixture = *state;
    hm_dns_image_release(fixture->zone.image);
    hm_dns_update_batch_fini(&fixture->batch);
    hm_arena_fini(&fixture->arena);
    hm_buf_fini(&fixture->why);
    stop(&fixture->running);
    hm_free(fixture);
    return 0;
}

static enum hm_dns_update_result judge(struct fixture *fixture, const char *key,
                                       const struct hm_dns_update *update)
{
    struct hm_dns_name signer = name_of(key);
    fixture->rcode = HM_DNS_NOERROR;
    hm_buf_clear(&fixture->why);
    return hm_dns_update_batch_add(&fixture->batch, role(fixture), &fixture->zone, &signer, update,
                                   &fixture->rcode, &fixture->why);
}

static struct hm_dns_update_record address(const char *name, const char *ip)
{
    return (struct hm_dns_update_record){
        name_of(name), HM_DNS_A, HM_DNS_CLASS_IN, 60, {(const uint8_t *)ip, 4}};
}

static enum hm_dns_update_result add(struct fixture *fixture, const char *key, const char *name,
                                     const char *ip)
{
    struct hm_dns_update_record change = address(name, ip);
    return judge(fixture, key, &(struct hm_dns_update){.changes = &change, .change_count = 1});
}

/* Writes and commits the batch. */
static void write_batch(struct fixture *fixture)
{
    struct running *running = &fixture->running;
    hm_dns_update_batch_end(&fixture->batch);
    (void)hm_module_write(&running->ctx, &fixture->batch.write, HM_NEVER);
    assert_int_equal(decide(running), HM_OK);
}

TEST(test_updates_of_one_name_are_combined, set_up, tear_down)
{
    struct fixture *fixture = *test_state;
    assert_int_equal(add(fixture, "all", "a.corp.internal", "\1\1\1\1"), HM_DNS_UPDATE_ACCEPTED);
    struct hm_dns_update_record changes[] = {address("a.corp.internal", "\2\2\2\2"),
                                             address("ns1.corp.internal", "\2\2\2\2")};
    struct hm_dns_update refused = {.changes = changes, .change_count = 2};
    assert_int_equal(judge(fixture, "all", &refused), HM_DNS_UPDATE_DECIDED); /* a nameserver */
    assert_int_equal(fixture->rcode, HM_DNS_REFUSED);
    assert_int_equal(add(fixture, "all", "a.corp.internal", "\3\3\3\3"), HM_DNS_UPDATE_ACCEPTED);
    struct hm_dns_update_record absent = {name_of("a.corp.internal"), HM_DNS_ANY,
                                          HM_DNS_CLASS_NONE};
    struct hm_dns_update first = {.prerequisites = &absent, .prerequisite_count = 1};
    assert_int_equal(judge(fixture, "all", &first), HM_DNS_UPDATE_LATER);
    write_batch(fixture);
    assert_int_equal(fixture->batch.write.changes_count, 1);
    ldns_pkt *answer = query_dns(&fixture->running, "a.corp.internal", LDNS_RR_TYPE_A);
    assert_int_equal(ldns_pkt_ancount(answer), 2); /* excludes the refused update's record */
    ldns_pkt_free(answer);
    begin(fixture);
    assert_int_equal(judge(fixture, "all", &first), HM_DNS_UPDATE_DECIDED);
    assert_int_equal(fixture->rcode, HM_DNS_YXDOMAIN);
}

TEST(test_grants_limit_the_names_that_a_key_may_change, set_up, tear_down)
{
    struct fixture *fixture = *test_state;
    static const struct {
        const char *name;
        bool granted;
    } rows[] = {{"dyn.corp.internal", true},     {"a.dyn.corp.internal", true},
                {"b.a.dyn.corp.internal", true}, {"corp.internal", true},
                {"xdyn.corp.internal", false},   {"dyn.a.corp.internal", false}};
    struct hm_dns_name key = name_of("some");
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        struct hm_dns_name owner = name_of(rows[i].name);
        assert_int_equal(hm_dns_grants_allow(&fixture->zone.grants, &key, &owner, HM_DNS_A),
                         rows[i].granted);
    }
    assert_int_equal(add(fixture, "some", "a.dyn.corp.internal", "\1\1\1\1"),
                     HM_DNS_UPDATE_ACCEPTED);
    assert_int_equal(add(fixture, "some", "a.corp.internal", "\1\1\1\1"), HM_DNS_UPDATE_DECIDED);
    assert_int_equal(fixture->rcode, HM_DNS_REFUSED);
    struct hm_dns_name name = name_of("a.dyn.corp.internal");
    assert_false(hm_dns_grants_allow(&fixture->zone.grants, &key, &name, HM_DNS_TXT));
    key = name_of("nobody");
    assert_false(hm_dns_grants_have_key(&fixture->zone.grants, &key));
}

/* A write holds at most 250 names. Further updates wait for the next write, and a single update
 * with more names is refused. */
TEST(test_a_write_holds_at_most_250_names, set_up, tear_down)
{
    struct fixture *fixture = *test_state;
    struct hm_dns_update_record changes[251];
    char name[64];
    for (unsigned i = 0; i < 251; i++) {
        (void)snprintf(name, sizeof name, "n%u.corp.internal", i);
        changes[i] = address(name, "\1\1\1\1");
    }
    struct hm_dns_update all = {.changes = changes, .change_count = 251};
    assert_int_equal(judge(fixture, "all", &all), HM_DNS_UPDATE_DECIDED);
    assert_int_equal(fixture->rcode, HM_DNS_REFUSED);
    assert_int_equal(fixture->batch.name_count, 0);
    all.change_count = 250;
    assert_int_equal(judge(fixture, "all", &all), HM_DNS_UPDATE_ACCEPTED);
    assert_int_equal(add(fixture, "all", "n250.corp.internal", "\1\1\1\1"), HM_DNS_UPDATE_LATER);
    assert_true(fixture->batch.is_full);
    assert_int_equal(add(fixture, "all", "n1.corp.internal", "\2\2\2\2"), HM_DNS_UPDATE_ACCEPTED);

    static struct hm_dns_update_record many[3000];
    static uint8_t data[3000][12];
    for (unsigned i = 0; i < 3000; i++) {
        (void)snprintf((char *)data[i] + 1, 11, "%010u", i);
        data[i][0] = 10;
        many[i] = (struct hm_dns_update_record){
            name_of("many.corp.internal"), HM_DNS_TXT, HM_DNS_CLASS_IN, 60, {data[i], 11}};
    }
    begin(fixture);
    struct hm_dns_update large = {.changes = many, .change_count = 3000};
    assert_int_equal(judge(fixture, "all", &large), HM_DNS_UPDATE_DECIDED);
    assert_int_equal(fixture->rcode, HM_DNS_REFUSED);
    large.change_count = 2000;
    assert_int_equal(judge(fixture, "all", &large), HM_DNS_UPDATE_ACCEPTED);
}

/* A key that fills the zone with names still leaves capacity for `dns add`. */
TEST(test_updates_leave_capacity_for_manual_records, set_up, tear_down)
{
    struct fixture *fixture = *test_state;
    struct running *running = &fixture->running;
    struct hm_dns_static_records own = {0};
    struct hm_buf value = {0};
    assert_true(hm_dns_static_add(&own, &fixture->arena, HM_DNS_A, 60, BYTES("\1\1\1\1")));
    hm_dns_static_write(&own, &value);
    running->quiet = true;
    for (unsigned i = 0; i < 9000 - 1; i++) {
        char key[64];
        (void)snprintf(key, sizeof key, "corp.internal n%u", i);
        put_record(running, HM_DNS_SCOPE_RECORDS, key, hm_buf_view(&value));
    }
    assert_int_equal(add(fixture, "all", "last.corp.internal", "\1\1\1\1"), HM_DNS_UPDATE_ACCEPTED);
    assert_int_equal(add(fixture, "all", "more.corp.internal", "\1\1\1\1"), HM_DNS_UPDATE_DECIDED);
    assert_int_equal(fixture->rcode, HM_DNS_REFUSED);
    assert_int_equal(add(fixture, "all", "n7.corp.internal", "\2\2\2\2"), HM_DNS_UPDATE_ACCEPTED);
    /* Replace one name with a new name. */
    struct hm_dns_update_record swap[] = {
        address("more.corp.internal", "\1\1\1\1"),
        {.name = name_of("n8.corp.internal"), .type = HM_DNS_ANY, .rr_class = HM_DNS_CLASS_ANY}};
    assert_int_equal(
        judge(fixture, "all", &(struct hm_dns_update){.changes = swap, .change_count = 2}),
        HM_DNS_UPDATE_ACCEPTED);
    hm_buf_fini(&value);
}

/* After a conflict, the contested name is written separately from other names. */
TEST(test_a_contested_name_is_written_separately, set_up, tear_down)
{
    struct fixture *fixture = *test_state;
    const struct hm_records *records = hm_module_records(&fixture->running.ctx);
    assert_int_equal(add(fixture, "all", "a.corp.internal", "\1\1\1\1"), HM_DNS_UPDATE_ACCEPTED);
    assert_int_equal(add(fixture, "all", "b.corp.internal", "\1\1\1\1"), HM_DNS_UPDATE_ACCEPTED);
    hm_dns_update_batch_end(&fixture->batch);
    assert_int_equal(hm_dns_update_batch_outcome(&fixture->batch, records, &fixture->contested),
                     HM_DNS_UPDATE_UNDECIDED);
    static const char others[] = "\1\1\5\1\4\2\2\2\2"; /* one type, A, TTL 5, one record */
    put_record(&fixture->running, HM_DNS_SCOPE_RECORDS, "corp.internal a", BYTES(others));
    assert_int_equal(hm_dns_update_batch_outcome(&fixture->batch, records, &fixture->contested),
                     HM_DNS_UPDATE_CONFLICT);
    begin(fixture);
    assert_int_equal(add(fixture, "all", "a.corp.internal", "\1\1\1\1"), HM_DNS_UPDATE_LATER);
    assert_int_equal(add(fixture, "all", "b.corp.internal", "\1\1\1\1"), HM_DNS_UPDATE_ACCEPTED);
    write_batch(fixture);
    assert_int_equal(hm_dns_update_batch_outcome(&fixture->batch, records, &fixture->contested),
                     HM_DNS_UPDATE_WRITTEN);
    begin(fixture);
    fixture->batch.is_contested = true;
    assert_int_equal(add(fixture, "all", "b.corp.internal", "\2\2\2\2"), HM_DNS_UPDATE_LATER);
    assert_int_equal(add(fixture, "all", "a.corp.internal", "\1\1\1\1"), HM_DNS_UPDATE_ACCEPTED);
    write_batch(fixture);
    ldns_pkt *answer = query_dns(&fixture->running, "a.corp.internal", LDNS_RR_TYPE_A);
    assert_int_equal(ldns_pkt_ancount(answer), 2);
    ldns_pkt_free(answer);
}

static struct hm_dns_tsig signed_at(uint64_t second, unsigned number)
{
    struct hm_dns_tsig tsig = {.peer_time = second, .mac_size = 32};
    memcpy(tsig.mac + 2, &number, sizeof number);
    return tsig;
}

/* Writes and commits the signatures of `count` updates that were signed at time `second`. */
static void write_signatures(struct fixture *fixture, uint64_t second, unsigned first,
                             unsigned count)
{
    static struct hm_dns_signatures signatures;
    signatures = (struct hm_dns_signatures){0};
    begin(fixture);
    hm_dns_update_batch_end(&fixture->batch);
    for (unsigned i = first; i < first + count; i++) {
        struct hm_dns_tsig tsig = signed_at(second, i);
        assert_true(hm_dns_signatures_have_room(&signatures, &tsig));
        hm_dns_signatures_add(&signatures, &tsig, i % 2 ? HM_DNS_NOERROR : HM_DNS_YXDOMAIN);
        assert_false(hm_dns_signatures_have_room(&signatures, &tsig));
    }
    hm_dns_signatures_write(&signatures, &fixture->running.ctx, second, &fixture->batch.arena,
                            &fixture->batch.write);
    (void)hm_module_write(&fixture->running.ctx, &fixture->batch.write, HM_NEVER);
    assert_int_equal(decide(&fixture->running), HM_OK);
}

/* The signatures of completed updates are stored with their rcodes, and expire with age. */
TEST(test_update_signatures_are_stored_and_expire, set_up, tear_down)
{
    struct fixture *fixture = *test_state;
    const struct hm_records *records = hm_module_records(&fixture->running.ctx);
    enum hm_dns_rcode answer = HM_DNS_NOERROR;
    write_signatures(fixture, 1000, 0, 1);
    write_signatures(fixture, 1001, 0, 1);
    for (unsigned i = 0; i < 5; i++) {
        write_signatures(fixture, 5000, i * 1000, 1000);
    }
    for (unsigned i = 0; i < 5000; i++) {
        struct hm_dns_tsig tsig = signed_at(5000, i);
        assert_true(hm_dns_signature_find(records, &tsig, &answer));
        assert_int_equal(answer, i % 2 ? HM_DNS_NOERROR : HM_DNS_YXDOMAIN);
    }
    struct hm_dns_tsig others[] = {signed_at(5000, 5000), signed_at(5001, 1), signed_at(1000, 0),
                                   signed_at(1001, 0)};
    for (size_t i = 0; i < 4; i++) {
        assert_false(hm_dns_signature_find(records, &others[i], &answer));
    }
}
