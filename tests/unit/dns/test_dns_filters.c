/* Tests the DNS filters without a node. tests/system/dns/test_dns_filters.py runs them in a
 * node. */
#include "core/base/memory.h"
#include "core/conf/parser.h"
#include "dns_processor/server/filters.h"
#include "dns_processor/settings/prefixes.h"
#include "tests/conf_parse.h"
#include "tests/unit/test.h"

#include <arpa/nameser.h>
#include <stdio.h>

void hm_module_log(struct hm_module_ctx *ctx, enum hm_log_level level, const char *event,
                   const char *format, ...)
{
    (void)ctx, (void)level, (void)event, (void)format;
}

static struct hm_bytes from_hex(const char *hex, uint8_t *out)
{
    size_t size = strlen(hex) / 2;
    for (size_t i = 0; i < size; i++) {
        unsigned byte;
        assert_int_equal(sscanf(hex + 2 * i, "%2x", &byte), 1);
        out[i] = (uint8_t)byte;
    }
    return (struct hm_bytes){out, size};
}

/* Returns the filter's reply to a cookie, in hex. `exchange` supplies the client and the time. */
static const char *answer_cookie(const char *secret, const char *cookie,
                                 struct hm_dns_exchange *exchange)
{
    static char text[2 * HM_DNS_REPLY_OPTIONS_MAX + 1];
    uint8_t option[64] = {0, 10, 0, (uint8_t)(strlen(cookie) / 2)};
    struct hm_dns_filter_environment place = {.threads = 1};
    void *state = hm_alloc(1, hm_dns_cookies_filter.state_size);
    from_hex(secret, place.secret);
    exchange->options = (struct hm_bytes){option, 4 + from_hex(cookie, option + 4).size};
    exchange->verified = false;
    exchange->reply_options_size = 0;
    hm_dns_cookies_filter.init(state, NULL, &place, NULL);
    assert_int_equal(hm_dns_cookies_filter.query(state, exchange), HM_DNS_CONTINUE);
    for (size_t i = 4; i < exchange->reply_options_size; i++) {
        snprintf(text + 2 * (i - 4), 3, "%02x", exchange->reply_options[i]);
    }
    hm_free(state);
    return text;
}

/* The test vectors of RFC 9018, appendix A. Cookies must interoperate with other servers and
 * implementations. */
TEST(test_cookies_of_the_rfc)
{
    static const char secret[] = "e5e973e5a6b2a43f48e7dc849e37bfcf";
    static const char first[] = "2464c4abcf10c957010000005cf79f111f8130c3eee29480";
    struct hm_dns_exchange exchange = {.time_ms = 1559731985000,
                                       .client = {4, {198, 51, 100, 100}, 0}};
    assert_string_equal(answer_cookie(secret, "2464c4abcf10c957", &exchange), first);
    assert_false(exchange.verified);
    exchange.time_ms += 1799 * 1000;
    assert_string_equal(answer_cookie(secret, first, &exchange), first);
    assert_true(exchange.verified);
    exchange.time_ms = 1559734385000;
    assert_string_equal(answer_cookie(secret, first, &exchange),
                        "2464c4abcf10c957010000005cf7a871d4a564a1442aca77");
    assert_true(exchange.verified);
    exchange.time_ms = 1559731985000 + 3601 * 1000;
    (void)answer_cookie(secret, first, &exchange);
    assert_false(exchange.verified);
    exchange.time_ms = 1559731985000 - 301 * 1000;
    (void)answer_cookie(secret, first, &exchange);
    assert_false(exchange.verified);
    struct hm_dns_exchange six = {.time_ms = 1559741961000};
    assert_true(hm_addr_parse("2001:db8:220:1:59de:d0f4:8769:82b8", 0, &six.client));
    assert_string_equal(answer_cookie("445536bcd2513298075a5d379663c962", "22681ab97d52c298", &six),
                        "22681ab97d52c298010000005cf7c609a6bb79d16625507a");
}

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
    struct hm_dns_prefixes prefixes;
    assert_int_equal(
        hm_conf_parse(&hm_dns_acl_schema, "acl", hm_bytes_of_text(text), &errors, &conf), HM_OK);
    hm_dns_prefixes_init(&prefixes, hm_conf_get(hm_conf_root(conf), "allow"));
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct hm_addr addr;
        assert_true(hm_addr_parse(cases[i].addr, 0, &addr));
        if (hm_dns_prefixes_have(&prefixes, &addr) != cases[i].has) {
            fail_msg("%s", cases[i].addr);
        }
    }
    hm_dns_prefixes_fini(&prefixes);
    hm_conf_free(conf);
}

/* Rate limits are independent for each network and for each kind of response. */
TEST(test_rates_by_network_and_kind)
{
    struct hm_conf_errors errors = {0};
    struct hm_conf *conf;
    struct hm_dns_filter_environment place = {.threads = 1, .secret = {1}};
    struct hm_dns_exchange exchange = {
        .time_ms = 5000, .records = 1, .client = {4, {10, 0, 0, 1}, 0}};
    void *rrl = hm_alloc(1, hm_dns_rrl_filter.state_size);
    unsigned counts[HM_DNS_DROP + 1] = {0};
    assert_int_equal(hm_conf_parse(&hm_dns_rrl_schema, "rrl",
                                   hm_bytes_of_text("{responses_per_second: 10, slip: 4}"), &errors,
                                   &conf),
                     HM_OK);
    hm_dns_rrl_filter.init(rrl, hm_conf_root(conf), &place, &errors);
    for (unsigned i = 0; i < 110; i++) {
        exchange.client.ip[3] = (uint8_t)i;
        counts[hm_dns_rrl_filter.answer(rrl, &exchange)]++;
    }
    assert_int_equal(counts[HM_DNS_CONTINUE], 10);
    assert_int_equal(counts[HM_DNS_TRUNCATE], 25);
    assert_int_equal(counts[HM_DNS_DROP], 75);
    struct hm_dns_exchange other = exchange;
    other.rcode = ns_r_nxdomain;
    assert_int_equal(hm_dns_rrl_filter.answer(rrl, &other), HM_DNS_CONTINUE);
    other = exchange;
    other.records = 0;
    assert_int_equal(hm_dns_rrl_filter.answer(rrl, &other), HM_DNS_CONTINUE);
    other = exchange;
    other.client.ip[2] = 1;
    assert_int_equal(hm_dns_rrl_filter.answer(rrl, &other), HM_DNS_CONTINUE);
    other = exchange;
    other.verified = true;
    assert_int_equal(hm_dns_rrl_filter.answer(rrl, &other), HM_DNS_CONTINUE);
    exchange.time_ms = 6000;
    assert_int_equal(hm_dns_rrl_filter.answer(rrl, &exchange), HM_DNS_CONTINUE);
    hm_dns_rrl_filter.fini(rrl);
    hm_free(rrl);
    hm_conf_free(conf);
}
