/* Tests the lists of networks that filters and zone transfers use. */
#include "core/base/memory.h"
#include "core/conf/parser.h"
#include "tests/conf_parse.h"
#include "tests/unit/test.h"

#include <hivemind/prefix_set.h>

static const struct hm_conf_key key = {"allow", HM_CONF_PREFIX, HM_CONF_LIST};
static const struct hm_conf_schema schema = {&key, 1, ""};

TEST(test_prefixes)
{
    static const char text[] =
        "allow: [10.0.0.0/8, 10.1.0.0/16, 192.168.4.0/22, 10.0.0.0/16, 192.168.7.9/32,\n"
        "        '2001:db8::/32', '::/128', 1.2.3.4/32]\n";
    static const struct {
        const char *addr;
        bool has;
    } cases[] = {
        {"9.255.255.255", false}, {"10.0.0.0", true},
        {"10.255.255.255", true}, {"11.0.0.0", false},
        {"192.168.3.255", false}, {"192.168.4.0", true},
        {"192.168.7.255", true},  {"192.168.8.0", false},
        {"1.2.3.4", true},        {"1.2.3.5", false},
        {"2001:db8::", true},     {"2001:db8:ffff:ffff:ffff:ffff:ffff:ffff", true},
        {"2001:db9::", false},    {"::", true},
        {"::1", false},           {"0.0.0.0", false},
        {"a00::", false},
    };
    struct hm_conf_errors errors = {0};
    struct hm_conf *conf;
    struct hm_prefix_set prefixes;
    assert_int_equal(hm_conf_parse(&schema, "acl", hm_bytes_of_text(text), &errors, &conf), HM_OK);
    hm_prefix_set_init(&prefixes, hm_conf_get(hm_conf_root(conf), "allow"));
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct hm_addr addr;
        assert_true(hm_addr_parse(cases[i].addr, 0, &addr));
        if (hm_prefix_set_contains(&prefixes, &addr) != cases[i].has) {
            fail_msg("%s", cases[i].addr);
        }
    }
    hm_prefix_set_fini(&prefixes);
    hm_conf_free(conf);
}
