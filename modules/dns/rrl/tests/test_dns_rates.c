/* Tests the filter `rrl` without a node. */
#include "core/base/memory.h"
#include "core/conf/parser.h"
#include "dns_processor/plugins.h"
#include "tests/conf_parse.h"
#include "tests/unit/test.h"

#include <arpa/nameser.h>

void hm_module_log(struct hm_module_ctx *ctx, enum hm_log_level level, const char *event,
                   const char *format, ...)
{
    (void)ctx, (void)level, (void)event, (void)format;
}

/* Rate limits are independent for each network and for each kind of response. */
TEST(test_rates_are_limited_per_network_and_response_kind)
{
    struct hm_conf_errors errors = {0};
    struct hm_conf *conf;
    struct hm_dns_filter_environment environment = {.threads = 1, .secret = {1}};
    struct hm_dns_exchange exchange = {
        .time_ms = 5000, .records = 1, .client = {4, {10, 0, 0, 1}, 0}};
    void *rrl = hm_alloc(1, hm_dns_rrl_filter.state_size);
    unsigned counts[HM_DNS_DROP + 1] = {0};
    assert_int_equal(hm_conf_parse(&hm_dns_rrl_schema, "rrl",
                                   hm_bytes_of_text("{responses_per_second: 10, slip: 4}"), &errors,
                                   &conf),
                     HM_OK);
    hm_dns_rrl_filter.init(rrl, hm_conf_root(conf), &environment, &errors);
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
