/* Tests the filter `cookies` without a node. */
#include "core/base/memory.h"
#include "dns_processor/plugins.h"
#include "tests/unit/test.h"

#include <stdio.h>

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
    struct hm_dns_filter_environment environment = {.threads = 1};
    void *state = hm_alloc(1, hm_dns_cookies_filter.state_size);
    from_hex(secret, environment.secret);
    exchange->options = (struct hm_bytes){option, 4 + from_hex(cookie, option + 4).size};
    exchange->verified = false;
    exchange->reply_options_size = 0;
    hm_dns_cookies_filter.init(state, NULL, &environment, NULL);
    assert_int_equal(hm_dns_cookies_filter.query(state, exchange), HM_DNS_CONTINUE);
    for (size_t i = 4; i < exchange->reply_options_size; i++) {
        snprintf(text + 2 * (i - 4), 3, "%02x", exchange->reply_options[i]);
    }
    hm_free(state);
    return text;
}

/* The test vectors of RFC 9018, appendix A. Cookies must interoperate with other servers and
 * implementations. */
TEST(test_cookies_match_the_rfc_9018_vectors)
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
