/* Tests parsing and formatting of domain names against ldns. */
#include "core/base/random.h"
#include "dns_processor/wire/name.h"
#include "tests/unit/test.h"

#include <ldns/ldns.h>
#include <string.h>

/* Parses and formats `text` with both implementations, and compares the results. */
static void compare(const char *text)
{
    struct hm_dns_name name = {0};
    ldns_rdf *theirs = NULL;
    bool valid = ldns_str2rdf_dname(&theirs, text) == LDNS_STATUS_OK &&
                 ldns_rdf_size(theirs) <= HM_DNS_NAME_MAX;
    if (hm_dns_name_parse(text, &name) != (valid ? HM_OK : HM_BAD_ARGUMENT)) {
        fail_msg("\"%s\" is %s name for ldns", text, valid ? "a" : "no");
    }
    if (valid) {
        assert_int_equal(name.size, ldns_rdf_size(theirs));
        ldns_dname2canonical(theirs); /* lower case */
        assert_memory_equal(name.wire, ldns_rdf_data(theirs), name.size);

        char ours[HM_DNS_NAME_TEXT_BYTES];
        hm_dns_name_format(&name, ours);
        char *printed = ldns_rdf2str(theirs);
        size_t length = strlen(printed);
        printed[length > 1 ? length - 1 : length] = '\0'; /* ldns appends a dot */
        assert_string_equal(ours, printed);
        LDNS_FREE(printed);
    } else {
        assert_int_equal(name.size, 0);
    }
    ldns_rdf_deep_free(theirs);
}

TEST(test_name_parsing_matches_ldns)
{
    static const char *const texts[] = {
        "",         ".",       "..",    "a",       "a.",       ".a",    "a..b",
        "Web.Corp", "a\\.b.c", "a\\",   "\\04",    "\\046x",   "\\256", "\\000\\255",
        "a b",      "*.corp",  "\\*.x", "_x._tcp", "semi;(x)", "\\\\",  "a\\1b2.c",
    };
    for (size_t i = 0; i < sizeof texts / sizeof *texts; i++) {
        compare(texts[i]);
    }
}

/* Labels around 63 bytes, names around 255. */
TEST(test_name_length_limits_match_ldns)
{
    char text[HM_DNS_NAME_MAX + 10];
    for (size_t label = 61; label <= 65; label++) {
        for (size_t length = 1; length < sizeof text; length++) {
            for (size_t i = 0; i < length; i++) {
                text[i] = i % (label + 1) == label ? '.' : 'a';
            }
            text[length] = '\0';
            compare(text);
        }
    }
}

/* The name of a service comes from other nodes. */
TEST(test_an_empty_label_is_refused)
{
    struct hm_dns_name name;
    const struct hm_dns_name root = {.size = 1};
    assert_int_equal(hm_dns_name_prepend((struct hm_bytes){0}, &root, &name), HM_BAD_ARGUMENT);
}

TEST(test_parsing_of_random_names_matches_ldns)
{
    static const char characters[] = "aZ09.\\\\\\012;( \x7f\xff";
    struct hm_random random;
    hm_random_init(&random, 1);
    for (int round = 0; round < 50000; round++) {
        char text[16];
        size_t length = hm_random_below(&random, sizeof text);
        for (size_t i = 0; i < length; i++) {
            text[i] = characters[hm_random_below(&random, sizeof characters - 1)];
        }
        text[length] = '\0';
        compare(text);
    }
}

/* The reverse name of an address parses back to that address. Other names are rejected. */
TEST(test_reverse_names_parse_back_to_their_address)
{
    static const char *const malformed[] = {"0.0.10.in-addr.arpa",    "1.0.0.0.10.in-addr.arpa",
                                            "01.0.0.10.in-addr.arpa", "256.0.0.10.in-addr.arpa",
                                            "x.0.0.10.in-addr.arpa",  "1.0.0.10.ip6.arpa",
                                            "corp.internal",          "."};
    struct hm_random random;
    struct hm_addr addr;
    struct hm_dns_name name;
    hm_random_init(&random, 2);
    for (int round = 0; round < 1000; round++) {
        struct hm_addr from = {.family = round % 2 ? 4 : 6};
        for (size_t i = 0; i < hm_addr_ip_bytes(&from); i++) {
            from.ip[i] = (uint8_t)hm_random_below(&random, 256);
        }
        name = hm_dns_name_reverse(&from, (unsigned)(8 * hm_addr_ip_bytes(&from)));
        assert_true(hm_dns_name_address(&name, &addr));
        assert_true(hm_addr_equal(&addr, &from));
    }
    for (size_t i = 0; i < sizeof malformed / sizeof *malformed; i++) {
        assert_int_equal(hm_dns_name_parse(malformed[i], &name), HM_OK);
        assert_false(hm_dns_name_address(&name, &addr));
    }
}
