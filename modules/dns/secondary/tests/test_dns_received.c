/* Tests incoming zone transfers, AXFR and IXFR (RFC 1995). ldns builds the messages from text. */
#include "modules/dns/secondary/axfr_client.h"
#include "modules/dns/secondary/received_zone.h"
#include "tests/unit/test.h"

#include <ldns/ldns.h>
#include <string.h>

#define SOA(serial) "a. 60 IN SOA ns.a. host.a. " #serial " 3600 60 604800 60\n"
#define ZONE        "a. 60 IN NS ns.a.\nns.a. 60 IN A 10.0.0.1\n"

struct taking {
    struct hm_dns_axfr axfr;
    struct hm_dns_received_zone received;
};

static void take_record(void *context, const struct hm_dns_file_record *record,
                        struct hm_conf_errors *errors)
{
    struct taking *taking = context;
    (void)errors;
    hm_dns_received_zone_add(&taking->received, &record->name, record->type, record->ttl,
                             record->rdata, taking->axfr.removes);
}

/* Parses a transfer of the records in `text`, with `each` records per message (0: one message).
 * Returns false if the transfer is rejected. */
static bool read_answer(struct hm_dns_axfr *axfr, const char *text, size_t each)
{
    struct hm_conf_errors errors = {0};
    char line[256];
    uint8_t question[HM_DNS_AXFR_QUERY_MAX];
    bool ok = true;
    (void)hm_dns_axfr_query(axfr, 1, question);
    while (*text && ok) {
        ldns_pkt *packet = ldns_pkt_new();
        uint8_t *wire;
        size_t size;
        ldns_pkt_set_qr(packet, true);
        ldns_pkt_set_aa(packet, true);
        for (size_t i = 0; *text && (each == 0 || i < each); i++) {
            size_t length = strcspn(text, "\n");
            ldns_rr *record;
            memcpy(line, text, length);
            line[length] = 0;
            assert_int_equal(ldns_rr_new_frm_str(&record, line, 0, NULL, NULL), LDNS_STATUS_OK);
            ldns_pkt_push_rr(packet, LDNS_SECTION_ANSWER, record);
            text += length + 1;
        }
        assert_int_equal(ldns_pkt2wire(&wire, packet, &size), LDNS_STATUS_OK);
        ok = hm_dns_axfr_read(axfr, wire, size, 1, &errors);
        assert_int_equal(ok, errors.count == 0);
        assert_true(!ok || !*text == axfr->done); /* done exactly at the last record */
        LDNS_FREE(wire);
        ldns_pkt_free(packet);
    }
    hm_conf_errors_fini(&errors);
    return ok;
}

/* Returns a secondary's zone after it receives the transfer `text`. `before` is its previous
 * zone. */
static struct hm_dns_image *take(const struct hm_dns_image *before, const char *text, size_t each)
{
    struct taking taking = {
        .axfr = {.server = "peer",
                 .deliver = take_record,
                 .kind = before ? HM_DNS_AXFR_CHANGES : HM_DNS_AXFR_FULL},
    };
    uint32_t ttl;
    const char *why = NULL;
    struct hm_dns_image *image = NULL;
    assert_int_equal(hm_dns_name_parse("a", &taking.axfr.zone), HM_OK);
    taking.axfr.context = &taking;
    taking.received.zone = taking.axfr.zone;
    if (before) {
        taking.axfr.soa = hm_dns_image_soa(before, &ttl);
    }
    if (read_answer(&taking.axfr, text, each)) {
        image =
            hm_dns_received_zone_image(&taking.received, taking.axfr.changes ? before : NULL, &why);
        assert_int_equal(image == NULL, why != NULL);
    }
    hm_dns_received_zone_fini(&taking.received);
    return image;
}

static void expect_same(const struct hm_dns_image *image, const struct hm_dns_image *other)
{
    struct hm_dns_image_walk walk;
    const struct hm_dns_image_name *before, *after;
    assert_non_null(image);
    assert_non_null(other);
    assert_int_equal(hm_dns_image_serial(image), hm_dns_image_serial(other));
    assert_int_equal(hm_dns_image_name_count(image), hm_dns_image_name_count(other));
    hm_dns_image_walk_begin(&walk, image, other);
    assert_false(hm_dns_image_walk_next(&walk, &before, &after));
}

/* Incremental changes produce the same zone, however they are split into messages. */
TEST(test_incremental_changes_apply_across_any_message_split)
{
    static const struct {
        const char *before, *changes, *after;
    } cases[] = {
        /* One step adds a name. */
        {SOA(1) ZONE SOA(1), SOA(2) SOA(1) SOA(2) "b.a. 60 IN A 10.0.0.2\n" SOA(2),
         SOA(2) ZONE "b.a. 60 IN A 10.0.0.2\n" SOA(2)},
        /* In three steps, one record is added and removed, one is removed and added, and a TTL
         * changes. */
        {SOA(1) ZONE "b.a. 60 IN A 10.0.0.2\nb.a. 60 IN A 10.0.0.3\nc.a. 60 IN TXT \"c\"\n" SOA(1),
         SOA(4) SOA(1) "b.a. 60 IN A 10.0.0.2\nc.a. 60 IN TXT \"c\"\n" SOA(
             2) "d.a. 60 IN A "
                "10.0.0.4\n" SOA(2) "d.a. 60 IN A 10.0.0.4\n" SOA(3) "b.a. 60 IN A 10.0.0.2\n" SOA(
                    3) "b.a. 60 IN A "
                       "10.0.0.2\nb."
                       "a. 60 IN A "
                       "10.0.0."
                       "3\n" SOA(4) "b.a. 90 IN A 10.0.0.2\nb.a. 90 IN A 10.0.0.3\n" SOA(4),
         SOA(4) ZONE "b.a. 90 IN A 10.0.0.3\nb.a. 90 IN A 10.0.0.2\n" SOA(4)},
        /* The server no longer has the changes, and sends the whole zone. */
        {SOA(1) ZONE "b.a. 60 IN A 10.0.0.2\n" SOA(1), SOA(7) ZONE SOA(7), SOA(7) ZONE SOA(7)},
        /* The serial wraps around at 2^32. */
        {SOA(4294967295) ZONE SOA(4294967295),
         SOA(3) SOA(4294967295) "ns.a. 60 IN A 10.0.0.1\n" SOA(3) "ns.a. 60 IN A 10.0.0.9\n" SOA(3),
         SOA(3) "a. 60 IN NS ns.a.\nns.a. 60 IN A 10.0.0.9\n" SOA(3)},
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct hm_dns_image *before = take(NULL, cases[i].before, 0);
        struct hm_dns_image *after = take(NULL, cases[i].after, 1);
        for (size_t each = 0; each < 4; each++) {
            struct hm_dns_image *changed = take(before, cases[i].changes, each);
            expect_same(changed, after);
            hm_dns_image_release(changed);
        }
        hm_dns_image_release(before);
        hm_dns_image_release(after);
    }
}

/* Changes that do not apply to the current zone are rejected, so that the secondary falls back
 * to a full transfer. */
TEST(test_inapplicable_changes_are_rejected)
{
    static const char *const cases[] = {
        /* The changes start at a different serial. */
        SOA(3) SOA(2) SOA(3) "b.a. 60 IN A 10.0.0.2\n" SOA(3),
        /* A step is missing. */
        SOA(4) SOA(1) SOA(2) SOA(3) SOA(4) SOA(4),
        /* A nonexistent record is deleted. */
        SOA(2) SOA(1) "b.a. 60 IN A 10.0.0.2\n" SOA(2) SOA(2),
        /* The last NS record is deleted. */
        SOA(2) SOA(1) "a. 60 IN NS ns.a.\n" SOA(2) SOA(2),
        /* The first record is not an SOA record. */
        "b.a. 60 IN A 10.0.0.2\n" SOA(2) SOA(1) SOA(2) SOA(2),
    };
    struct hm_dns_image *before = take(NULL, SOA(1) ZONE SOA(1), 0);
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        assert_null(take(before, cases[i], 0));
    }
    hm_dns_image_release(before);
}

/* A full transfer drops out-of-zone records and duplicates. */
TEST(test_a_full_transfer_drops_foreign_and_duplicate_records)
{
    struct hm_dns_image *plain = take(NULL, SOA(1) ZONE "b.a. 30 IN A 10.0.0.2\n" SOA(1), 0);
    struct hm_dns_image *image = take(
        NULL,
        SOA(1) ZONE "B.a. 30 IN A 10.0.0.2\nns.a. 60 IN A 10.0.0.1\nb.b. 60 IN A 10.0.0.3\n" SOA(1),
        0);
    expect_same(image, plain);
    hm_dns_image_release(image);
    hm_dns_image_release(plain);
    assert_null(take(NULL, SOA(1) "b.a. 30 IN A 10.0.0.2\n" SOA(1), 0)); /* without NS records */
}

/* A zone survives a round trip to disk, and a truncated file is rejected. */
TEST(test_a_zone_round_trips_to_disk)
{
    struct hm_buf bytes = {0};
    struct hm_dns_image *image =
        take(NULL, SOA(1) ZONE "b.a. 30 IN A 10.0.0.2\nb.a. 30 IN TXT \"b\" \"c\"\n" SOA(1), 0);
    hm_dns_image_write(image, &bytes);
    struct hm_dns_image *again = hm_dns_image_read(hm_dns_image_apex(image), hm_buf_view(&bytes));
    expect_same(again, image);
    for (size_t size = 0; size < bytes.size; size++) {
        struct hm_dns_image *part =
            hm_dns_image_read(hm_dns_image_apex(image), (struct hm_bytes){bytes.data, size});
        assert_true(!part || hm_dns_image_name_count(part) < hm_dns_image_name_count(image));
        hm_dns_image_release(part);
    }
    hm_buf_fini(&bytes);
    hm_dns_image_release(again);
    hm_dns_image_release(image);
}
