/* Tests the intersection of network lists. */
#include "core/conf/networks.h"
#include "tests/unit/conf/conf_fixture.h"

static const char *const lists[] = {
    "private",          "10.0.0.0/8",  "10.1.0.0/16,203.0.113.7", "10.1.0.1",
    "private,10.1.0.1", "10.1.0.1/32", "0.0.0.0/1,fd00::/8",      "203.0.113.0/24,::1",
};
static const char *const clients[] = {"10.1.0.1",    "10.1.0.2",    "10.2.0.1", "127.0.0.1", "::1",
                                      "203.0.113.7", "203.0.113.9", "fd00::1",  "8.8.8.8"};

static void check_intersection(struct hm_bytes first, struct hm_bytes second)
{
    HM_LOCAL(hm_buf, common);
    hm_networks_intersect(first, second, &common);
    HM_EACH(clients, HM_COUNT(clients), client) {
        struct hm_addr addr;
        assert_true(hm_addr_parse(*client, 0, &addr));
        enum hm_network_match match =
            common.size ? hm_networks_find(hm_buf_view(&common), &addr) : HM_MATCH_NONE;
        assert_int_equal(match,
                         hm_min(hm_networks_find(first, &addr), hm_networks_find(second, &addr)));
    }
}

/* The kind of match matters: only HM_MATCH_ADDRESS admits a default gateway. */
TEST(test_intersection_of_networks_keeps_the_kind_of_match, set_up, tear_down)
{
    HM_EACH(lists, HM_COUNT(lists), first) {
        HM_EACH(lists, HM_COUNT(lists), second) {
            check_intersection(hm_bytes_of_text(*first), hm_bytes_of_text(*second));
        }
    }
}

/* The fast test of the keyword must agree with its list of networks. */
TEST(test_private_addresses_are_those_of_the_listed_networks, set_up, tear_down)
{
    HM_LOCAL(hm_buf, networks);
    hm_networks_intersect(hm_bytes_of_text("private"),
                          hm_bytes_of_text("0.0.0.0/1,128.0.0.0/1,::/1,8000::/1"), &networks);
    for (unsigned head = 0; head <= UINT16_MAX; head++) {
        for (uint8_t family = 4; family <= 6; family += 2) {
            struct hm_addr addr = {.family = family,
                                   .ip = {(uint8_t)(head >> 8), (uint8_t)head, 0xff}};
            assert_int_equal(hm_networks_is_private(&addr),
                             hm_networks_find(hm_buf_view(&networks), &addr) == HM_MATCH_NETWORK);
        }
    }
}
