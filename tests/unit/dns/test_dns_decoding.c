/* Tests that the cost of decoding hostile DNS messages is bounded. Every message is decoded
 * twice: as a dynamic update, and as the response to a transfer request. */
#include "core/base/memory.h"
#include "dns_processor/records/record_printer.h"
#include "modules/dns/secondary/axfr_client.h"
#include "modules/dns/update/update_message.h"
#include "tests/unit/test.h"

#include <sys/resource.h>

#define BYTES(text) ((struct hm_bytes){(const uint8_t *)(text), sizeof(text) - 1})
#define APEX        BYTES("\xc0\x0c")
#define OPAQUE_TYPE 65280u

/* A message about the zone "a.". */
struct message {
    struct hm_buf wire;
    uint16_t record_count;
};

static void message_fini(struct message *message)
{
    hm_buf_fini(&message->wire);
}

/* Appends a record, and returns the offset of its data. */
static size_t add_record(struct message *message, struct hm_bytes owner, uint16_t type,
                         struct hm_bytes rdata)
{
    hm_buf_append(&message->wire, owner.data, owner.size);
    (void)hm_dns_put_head(hm_buf_extend(&message->wire, HM_DNS_RR_FIXED), type, 60, rdata.size);
    hm_buf_append(&message->wire, rdata.data, rdata.size);
    message->record_count++;
    return message->wire.size - rdata.size;
}

/* Writes the header, the question, and the SOA record with which a transfer begins. */
static void begin_message(struct message *message)
{
    static const uint8_t head[] = {[HM_DNS_HEADER_SIZE] = 1, 'a', 0, 0, HM_DNS_SOA, 0, 1};
    static const uint8_t soa[2 + HM_DNS_SOA_NUMBERS_SIZE] = {0};
    hm_buf_append(&message->wire, head, sizeof head);
    hm_dns_put16(message->wire.data + 4, 1);
    (void)add_record(message, APEX, HM_DNS_SOA, (struct hm_bytes){soa, sizeof soa});
}

static void append_pointer(struct hm_buf *out, size_t target)
{
    hm_dns_put16(hm_buf_extend(out, 2), (uint16_t)(HM_DNS_POINTER | target));
}

/* Hides a chain of `links` pointers to the apex in an opaque record, with a label of `label_size`
 * bytes before each pointer. Returns the offset of the name that runs through the whole chain. */
static size_t add_chain(struct message *message, size_t links, uint8_t label_size)
{
    HM_LOCAL(hm_buf, chain);
    size_t base = message->wire.size + APEX.size + HM_DNS_RR_FIXED;
    size_t name = HM_DNS_HEADER_SIZE;
    for (size_t i = 0; i < links; i++) {
        size_t link = base + chain.size;
        if (label_size > 0) {
            hm_put_u8(&chain, label_size);
            memset(hm_buf_extend(&chain, label_size), 'x', label_size);
        }
        append_pointer(&chain, name);
        name = link;
    }
    (void)add_record(message, APEX, OPAQUE_TYPE, hm_buf_view(&chain));
    return name;
}

static void ignore_record(void *context, const struct hm_dns_file_record *record,
                          struct hm_conf_errors *errors)
{
    (void)context;
    (void)record;
    (void)errors;
}

static bool is_valid_transfer(struct message *message)
{
    HM_LOCAL(hm_conf_errors, errors);
    struct hm_dns_axfr axfr = {.zone = {3, "\1a"}, .server = "primary", .deliver = ignore_record};
    uint8_t *header = message->wire.data;
    header[2] = 0x84; /* an authoritative response */
    hm_dns_put16(header + 6, message->record_count);
    hm_dns_put16(header + 10, 0);
    return hm_dns_axfr_read(&axfr, header, message->wire.size, 0, &errors);
}

/* The records are in the additional section, so only their decoding can fail. */
static bool is_valid_update(struct message *message)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_dns_update update;
    uint8_t *header = message->wire.data;
    header[2] = HM_DNS_OPCODE_UPDATE << 3;
    hm_dns_put16(header + 6, 0);
    hm_dns_put16(header + 10, message->record_count);
    return hm_dns_update_read(hm_buf_view(&message->wire), &arena, &update) == HM_DNS_NOERROR;
}

static void expect_validity(struct message *message, bool is_valid)
{
    assert_true(message->wire.size <= UINT16_MAX);
    assert_int_equal(is_valid_transfer(message), is_valid);
    assert_int_equal(is_valid_update(message), is_valid);
}

TEST(test_owner_name_has_at_most_127_pointers)
{
    static const size_t pointer_counts[] = {127, 128, 8000};
    HM_EACH(pointer_counts, HM_COUNT(pointer_counts), pointers) {
        HM_LOCAL(message, message);
        HM_LOCAL(hm_buf, owner);
        begin_message(&message);
        append_pointer(&owner, add_chain(&message, *pointers - 1, 0));
        (void)add_record(&message, hm_buf_view(&owner), HM_DNS_A, BYTES("\12\0\0\1"));
        expect_validity(&message, *pointers <= 127);
    }
}

TEST(test_name_in_data_has_at_most_127_pointers)
{
    const struct {
        uint16_t type;
        struct hm_bytes before_name;
    } rows[] = {
        {HM_DNS_NS, BYTES("")},
        {HM_DNS_MX, BYTES("\0\1")},
        {HM_DNS_SRV, BYTES("\0\1\0\2\0\3")},
        {HM_DNS_HTTPS, BYTES("\0\1")},
        {HM_DNS_NSEC, BYTES("")},
        {HM_DNS_RRSIG, BYTES("\0\1\17\2\0\0\0\1\0\0\0\2\0\0\0\3\0\4")},
        {17, BYTES("\1b\0")},              /* RP */
        {35, BYTES("\0\1\0\2\1s\3sip\0")}, /* NAPTR */
        {107, BYTES("\0\1")},              /* LP */
    };
    HM_EACH(rows, HM_COUNT(rows), row) {
        for (size_t pointers = 127; pointers <= 128; pointers++) {
            HM_LOCAL(message, message);
            HM_LOCAL(hm_buf, rdata);
            begin_message(&message);
            hm_buf_set(&rdata, row->before_name);
            append_pointer(&rdata, add_chain(&message, pointers - 1, 0));
            (void)add_record(&message, APEX, row->type, hm_buf_view(&rdata));
            expect_validity(&message, pointers == 127);
        }
    }
}

/* Each name is valid, but a full message of these names would expand to several megabytes. */
TEST(test_names_of_a_message_are_limited)
{
    static const struct {
        size_t links;
        uint8_t label_size;
        size_t records;
        bool is_valid;
    } rows[] = {
        {126, 1, 4000, false}, {126, 0, 4000, false}, {4, 62, 4000, false},
        {126, 1, 500, true},   {16, 1, 4000, true},
    };
    HM_EACH(rows, HM_COUNT(rows), row) {
        HM_LOCAL(message, message);
        HM_LOCAL(hm_buf, names);
        begin_message(&message);
        size_t name = add_chain(&message, row->links, row->label_size);
        append_pointer(&names, name);
        append_pointer(&names, name);
        for (size_t i = 0; i < row->records; i++) {
            (void)add_record(&message, (struct hm_bytes){names.data, 2}, 17 /* RP */,
                             hm_buf_view(&names));
        }
        expect_validity(&message, row->is_valid);
    }
}

static long get_peak_memory_kib(void)
{
    struct rusage usage;
    assert_int_equal(getrusage(RUSAGE_SELF, &usage), 0);
    return usage.ru_maxrss;
}

/* ldns would allocate 65,000 bytes for each string. For HIP, each zero byte is a name. */
TEST(test_many_fields_need_little_memory)
{
    static const uint8_t zeros[65000];
    static const uint16_t types[] = {HM_DNS_TXT, 99 /* SPF */, 55 /* HIP */};
    long before_kib = get_peak_memory_kib();
    HM_EACH(types, HM_COUNT(types), type) {
        HM_LOCAL(message, message);
        begin_message(&message);
        (void)add_record(&message, APEX, *type, (struct hm_bytes){zeros, sizeof zeros});
        expect_validity(&message, true);
    }
    assert_true(get_peak_memory_kib() - before_kib < 64 << 10);
}

/* ldns accepts the first three of these records. */
TEST(test_malformed_data_is_refused)
{
    const struct {
        uint16_t type;
        struct hm_bytes rdata;
    } rows[] = {
        {HM_DNS_A, BYTES("\12\0\0\1\0\0")},
        {HM_DNS_MX, BYTES("\0\12")},
        {HM_DNS_MX, BYTES("\0\12\xc0\x45\0")}, /* a forward pointer */
        {HM_DNS_NS, BYTES("\xc0\x41")},        /* a pointer to itself */
        {HM_DNS_NS, BYTES("\3ab")},
        {HM_DNS_TXT, BYTES("\3ab")},
    };
    HM_EACH(rows, HM_COUNT(rows), row) {
        HM_LOCAL(message, message);
        begin_message(&message);
        assert_int_equal(add_record(&message, APEX, row->type, row->rdata), 0x41);
        expect_validity(&message, false);
    }
}

/* ldns aborts if the text of SVCB parameters exceeds its buffer. The key "no-default-alpn" has the
 * longest text: 16 characters for 2 bytes in a list of mandatory keys. */
TEST(test_large_service_parameters_are_printed_without_aborting)
{
    enum { KEYS = 32000, NO_DEFAULT_ALPN = 2 };
    HM_LOCAL(hm_buf, rdata);
    HM_LOCAL(hm_buf, text);
    hm_buf_set(&rdata, BYTES("\0\1\0\0\0")); /* priority, target, and the key "mandatory" */
    hm_dns_put16(hm_buf_extend(&rdata, 2), 2 * KEYS);
    for (size_t i = 0; i < KEYS; i++) {
        hm_dns_put16(hm_buf_extend(&rdata, 2), NO_DEFAULT_ALPN);
    }
    hm_dns_print_data(HM_DNS_SVCB, hm_buf_view(&rdata), &text);
    assert_true(hm_bytes_has_prefix(hm_buf_view(&text), BYTES("\\# 64007 ")));
}
