/* Tests the filter `near` without a node. */
#include "core/base/memory.h"
#include "core/conf/parser.h"
#include "dns_processor/plugins.h"
#include "tests/conf_parse.h"
#include "tests/unit/test.h"

TEST(test_name_is_rewritten_only_for_listed_clients)
{
    static const uint8_t name[] = "\4shop\7example";
    static const uint8_t rewritten[] = "\4_sto\4shop\7example";
    HM_LOCAL(hm_conf_errors, errors);
    struct hm_conf *conf;
    assert_int_equal(hm_conf_parse(&hm_dns_near_schema, "near",
                                   hm_bytes_of_text("clients: {sto: [10.9.0.0/16]}"), &errors,
                                   &conf),
                     HM_OK);
    void *state = hm_alloc(1, hm_dns_near_filter.state_size);
    hm_dns_near_filter.init(state, hm_conf_root(conf), NULL, &errors);

    struct hm_dns_exchange exchange = {.client = {4, {10, 8, 0, 1}, 0},
                                       .name = {name, sizeof name}};
    assert_int_equal(hm_dns_near_filter.query(state, &exchange), HM_DNS_CONTINUE);
    assert_int_equal(exchange.rewritten_name[0], 0);
    exchange.client.ip[1] = 9;
    assert_int_equal(hm_dns_near_filter.query(state, &exchange), HM_DNS_CONTINUE);
    assert_memory_equal(exchange.rewritten_name, rewritten, sizeof rewritten);

    hm_dns_near_filter.fini(state);
    hm_free(state);
    hm_conf_free(conf);
}
