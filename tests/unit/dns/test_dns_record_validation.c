/* Tests record validation. BIND must be able to load every accepted record, because a secondary
 * would otherwise reject the whole zone. */
#include "core/base/memory.h"
#include "core/base/random.h"
#include "dns_processor/records/ldns_records.h"
#include "dns_processor/records/record_text.h"
#include "dns_processor/records/record_validation.h"
#include "dns_processor/records/static_records.h"
#include "tests/unit/test.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define BYTES(text) ((struct hm_bytes){(const uint8_t *)(text), sizeof(text) - 1})
#define DATA_MAX    96u
#define ROUNDS      1500u /* mutations per valid record */

#define SHA1   "0123456789abcdefghij"
#define SHA256 "0123456789abcdef0123456789abcdef"
#define SHA384 SHA256 "0123456789abcdef"

/* Valid data for each known record type. Mutations of this data are valid or nearly valid. */
static const struct {
    uint16_t type;
    struct hm_bytes data;
} sound[] = {
    {1, BYTES("\x0a\0\0\1")},
    {2, BYTES("\2ns\0")},
    {5, BYTES("\1a\0")},
    {7, BYTES("\1a\0")},
    {8, BYTES("\1a\0")},
    {9, BYTES("\1a\0")},
    {10, BYTES("any")},
    {11, BYTES("\x0a\0\0\1\6\0\1")},
    {12, BYTES("\1a\0")},
    {13, BYTES("\1a\2bc")},
    {14, BYTES("\1a\0\1b\0")},
    {15, BYTES("\0\1\1a\0")},
    {16, BYTES("\1a\0\2bc")},
    {17, BYTES("\1a\0\1b\0")},
    {18, BYTES("\0\1\1a\0")},
    {19, BYTES("\0071234567")},
    {20, BYTES("\4"
               "1234\1"
               "5")},
    {21, BYTES("\0\1\1a\0")},
    {22, BYTES("\x47\0\5\x80")},
    {23, BYTES("\1a\0")},
    {25, BYTES("\1\0\3\10key")},
    {26, BYTES("\0\1\1a\0\1b\0")},
    {27, BYTES("\3-32\4"
               "11.5\3"
               "1.0")},
    {28, BYTES("0123456789abcdef")},
    {29, BYTES("\0\x12\x16\x13\x8b\x0d\x2c\x8c\x7f\xf8\xfc\xa5\0\x98\x96\x80")},
    {31, BYTES("eid")},
    {32, BYTES("nimloc")},
    {33, BYTES("\0\1\0\1\0\1\1a\0")},
    {34, BYTES("\1"
               "123")},
    {35, BYTES("\0\1\0\1\1u\7E2U+sip\x10!^(a+)$!sip:\\1!i\0")},
    {35, BYTES("\0\1\0\1\0\0\x16!^[a-z]{1,2}(b|c)$!\\1!\0")},
    {36, BYTES("\0\1\1a\0")},
    {37, BYTES("\0\1\0\1\5cert")},
    {39, BYTES("\1a\0")},
    {40, BYTES("\1\1\1sink")},
    {42, BYTES("\0\1\x15\3\x0a\0\1\0\2\x10\x82\xfd\1")},
    {43, BYTES("\0\1\10\1" SHA1)},
    {43, BYTES("\0\1\10\2" SHA256)},
    {44, BYTES("\1\1" SHA1)},
    {44, BYTES("\1\2" SHA256)},
    {45, BYTES("\1\1\1\x0a\0\0\1key")},
    {45, BYTES("\1\3\1\1a\0key")},
    {48, BYTES("\1\0\3\10\3keykeykey")},
    {49, BYTES("\0\1\1" SHA256)},
    {51, BYTES("\1\0\0\1\2ab")},
    {52, BYTES("\3\1\1" SHA256)},
    {53, BYTES("\3\1\1" SHA256)},
    {55, BYTES("\4\2\0\3hit.key\1a\0")},
    {56, BYTES("\1a\2bc")},
    {57, BYTES("\0\0\1\10key")},
    {58, BYTES("\1a\0\1b\0")},
    {59, BYTES("\0\1\10\2" SHA256)},
    {59, BYTES("\0\0\0\0\0")},
    {60, BYTES("\1\0\3\10\3keykeykey")},
    {60, BYTES("\0\0\3\0\0")},
    {61, BYTES("key")},
    {62, BYTES("\0\0\0\1\0\3\0\3\x60\0\1")},
    {63, BYTES("\0\0\0\1\1\1" SHA384)},
    {64, BYTES("\0\1\1a\0\0\0\0\2\0\1\0\1\0\3\2h2\0\3\0\2\0\x50")},
    {65, BYTES("\0\1\0\0\1\0\3\2h2\0\2\0\0\0\4\0\4\x0a\0\0\1")},
    {65, BYTES("\0\1\0\0\5\0\3ech\0\7\0\7/{?dns}")},
    {65, BYTES("\0\0\1a\0")},
    {99, BYTES("\1a\0\2bc")},
    {104, BYTES("\0\1"
                "12345678")},
    {105, BYTES("\0\1"
                "1234")},
    {106, BYTES("\0\1"
                "12345678")},
    {107, BYTES("\0\1\1a\0")},
    {108, BYTES("123456")},
    {109, BYTES("12345678")},
    {256, BYTES("\0\1\0\1http://a/")},
    {257, BYTES("\0\5issueca.lab")},
    {258, BYTES("\1a\2bc")},
    {259, BYTES("\0\0\0\1\0\0\0\1\1\4text1234")},
    {260, BYTES("\1\x81\x0a\0\0\1")},
    {260, BYTES("\1\3\1a\0")},
    {32768, BYTES("\0\1\10\2" SHA256)},
    {32769, BYTES("\0\1\10\2" SHA256)},
    {65280, BYTES("any")},
    {65533, BYTES("\0\0\0\1\0\0\0\1\0\0\0\1\1\0\3\10key")},
};

static bool is_accepted(uint16_t type, struct hm_bytes data)
{
    uint8_t copy[DATA_MAX + 1];
    memcpy(copy, data.data, data.size);
    return hm_dns_static_accepts(type) && hm_dns_static_check(type, copy, data.size) &&
           hm_dns_rdata_is_valid(type, data);
}

/* Truncates, extends and mutates `data`, often with bytes that have a special meaning. */
static size_t change_data(struct hm_random *random, uint8_t data[DATA_MAX], size_t size)
{
    static const uint8_t special_bytes[] = "\0\1\2\3\4\5\x7f\x80\xff!\\()[]{}*+?|^$-,.0129aiz";
    for (uint64_t i = hm_random_below(random, 4); i > 0; i--) {
        size_t at = hm_random_below(random, size + 1);
        uint8_t byte = special_bytes[hm_random_below(random, sizeof special_bytes)];
        switch (hm_random_below(random, 4)) {
        case 0:
            size = at;
            break;
        case 1:
            if (size < DATA_MAX) {
                memmove(data + at + 1, data + at, size - at);
                data[at] = byte;
                size++;
            }
            break;
        case 2:
            data[at < size ? at : 0] = byte;
            break;
        default:
            data[at < size ? at : 0] = (uint8_t)hm_random_below(random, 256);
            break;
        }
    }
    return size;
}

static void write_record(FILE *zone, uint16_t type, struct hm_bytes data)
{
    static unsigned number;
    (void)fprintf(zone, "r%u TYPE%u \\# %zu ", number++, type, data.size);
    for (size_t i = 0; i < data.size; i++) {
        (void)fprintf(zone, "%02x", data.data[i]);
    }
    (void)fprintf(zone, "\n");
}

TEST(test_bind_loads_every_accepted_record)
{
    char path[] = "/tmp/hivemind-forms-XXXXXX";
    char command[400];
    struct hm_random random;
    hm_random_init(&random, 1);
    int fd = mkstemp(path);
    assert_true(fd >= 0);
    FILE *zone = fdopen(fd, "w");
    (void)fprintf(zone, "$TTL 60\n@ SOA a. b. 1 1 1 1 1\n@ NS a.\n");
    for (size_t i = 0; i < sizeof sound / sizeof *sound; i++) {
        for (unsigned round = 0; round < ROUNDS; round++) {
            uint8_t data[DATA_MAX];
            memcpy(data, sound[i].data.data, sound[i].data.size);
            size_t size =
                round ? change_data(&random, data, sound[i].data.size) : sound[i].data.size;
            bool accepted = is_accepted(sound[i].type, (struct hm_bytes){data, size});
            if (round == 0 && !accepted) {
                fail_msg("sound data %zu, of type %u, is refused", i, sound[i].type);
            }
            if (accepted) {
                write_record(zone, sound[i].type, (struct hm_bytes){data, size});
            }
        }
    }
    assert_int_equal(fclose(zone), 0);
    if (system("command -v named-checkzone > /dev/null") != 0) {
        unlink(path);
        skip();
    }
    snprintf(command, sizeof command,
             "named-checkzone -i none -k ignore -m ignore -n ignore -r ignore -T ignore lab %s "
             "> %s.log; code=$?; [ $code = 0 ] || head -20 %s.log; rm %s.log; exit $code",
             path, path, path, path);
    assert_int_equal(system(command), 0);
    unlink(path);
}

/* Each row has the data that BIND 9.18 parses from the text, in hex, or NULL if BIND rejects it. */
TEST(test_record_text_is_parsed_as_in_bind)
{
    static const struct {
        const char *type;
        const char *text;
        const char *data;
    } rows[] = {
        {"A", "\\# 4 0a000001", "0a000001"},
        {"A", "\\# 5 0a000001", NULL},
        {"A", "\\# 0a000001", NULL},
        {"MX", "10\tmail", "000a046d61696c00"},
        {"DS", "1 RSASHA256 0 0c7 2", "000108000c72"},
        {"DS", "1 8 0 0c7", NULL},
        {"TLSA", "3 1 0 0c7", NULL},
        {"SSHFP", "4 0 0c7", NULL},
        {"CDS", "0 0 0 0", NULL},
        {"CERT", "PKIX 1 RSASHA256 Zm9v YmE=", "0001000108666f6f6261"},
        {"KEY", "0 0 256 AA==", NULL},
        {"L32", "65536 10.0.0.1", NULL},
        {"LOC", "52 22 23 N 4 53 E 10m", "001216138b3cf018810c3fe000989a68"},
        {"LOC", "42 21 28.764 N 71 00 51.617 W -44m 2000m", "002516138916cb3c70c310df00988550"},
        {"LOC", "0 1 N 1 E 0", "001216138000ea608036ee8000989680"},
        {"LOC", "0 60 0 N 0 0 0 E 0", NULL},
        {"LOC", "0 0 0 N 0 0 0 E -100001", NULL},
        {"LOC", "1 N 1 E", NULL},
        {"SVCB", "1 . port=65536", NULL},
        {"SVCB", "1 .\tport=65536", NULL},
        {"SVCB", "1 53 port=65536", NULL},
        {"SVCB", "1 . key3=\\000\\053", NULL},
        {"SVCB", "1 . key1=\\002h2", NULL},
        {"SVCB", "1 key1. key30=a", "0001046b65793100001e000161"},
        {"CNAME", "\"a.\"", NULL},
        {"CNAME", "\\\"a.", "02226100"},
        {"CAA", "0 \"a\" a", NULL},
        {"IPSECKEY", "10 3 2 gw AQID", "0a030202677700010203"},
        {"IPSECKEY", "10 0 2 gw AQID", NULL},
        {"IPSECKEY", "10 4 2 . AQID", NULL},
        {"CERT", "0 1 8 Zm9v", "0000000108666f6f"},
        {"KEY", "0 3 RSASHA256 AQID", "00000308010203"},
        {"OPENPGPKEY", "0", NULL},
        {"A", "\\# 4 0a00zz01", NULL},
        {"SRV", "0 0 -1 a.", NULL},
        {"CSYNC", "1 3 A NS TYPE257", "000000010003000160010140"},
        {"CSYNC", "1 3 A NSS", NULL},
        {"CSYNC", "1 3 TYPE65538", NULL},
        {"NSEC", ". TYPE1x", NULL},
        {"RRSIG", "AA 8 2 60 2 1 1 . AQID", NULL},
        {"RRSIG", "A 8 2 60 4294967296 1 1 . AQID", NULL},
        {"APL", "!1:10.0.0.0/8", "000108810a"},
        {"APL", "1:10.0.0.0/264", NULL},
        {"APL", "1:10.0.0.0/", NULL},
        {"APL", "65537:10.0.0.0/8", NULL},
        {"SVCB", "1 . port=\"53\"", "000100000300020035"},
        {"SVCB", "1 . port=-1", NULL},
        {"SVCB", "1 . port=\\054\\053536", NULL},
        {"SVCB", "1 . key03=53", NULL},
        {"SVCB", "1 . key9=\" key1=\"", "00010000090006206b6579313d"},
        {"WKS", "10.0.0.1 6 25", "0a0000010600000040"},
        {"WKS", "10.0.0.1 262 25", NULL},
        {"WKS", "10.0.0.1 6 25x", NULL},
        {"WKS", "10.0.0.1 6 no-such-service", NULL},
        {"WKS", "10.0.0.1 no-such-protocol 25", NULL},
        {"EUI48", "00-11-22-33-44-5F", "00112233445f"},
        {"EUI48", "00-11-22-33-44--5", NULL},
        {"EUI64", "0x-11-22-33-44-55-66-77", NULL},
        {"NSAP", "0x12.34", "1234"},
        {"NSAP", "0x123", NULL},
        {"TYPE47x", ". A", NULL},
        {"IPSECKEY", "\\# 3 0a0000", NULL},
    };
    static const struct hm_dns_name root = {.size = 1};
    for (size_t i = 0; i < HM_COUNT(rows); i++) {
        if (!HM_LDNS_HAS_SVCB && strcmp(rows[i].type, "SVCB") == 0) {
            continue;
        }
        HM_LOCAL(hm_buf, data);
        HM_LOCAL(hm_buf, hex);
        HM_LOCAL(hm_buf, error);
        uint16_t type;
        bool taken = hm_dns_text_read_strict(&root, rows[i].type, rows[i].text, &type, &data,
                                             &error) == HM_OK &&
                     is_accepted(type, hm_buf_view(&data));
        for (size_t j = 0; taken && j < data.size; j++) {
            hm_buf_printf(&hex, "%02x", data.data[j]);
        }
        if (!hm_bytes_equal(hm_buf_view(&hex),
                            hm_bytes_of_text(rows[i].data ? rows[i].data : ""))) {
            fail_msg("%s %s is read as %.*s", rows[i].type, rows[i].text, HM_TEXT(hex));
        }
    }
}
