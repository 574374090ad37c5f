/* Tests the operations on network lists. */
#include "core/base/random.h"
#include "core/conf/networks.h"
#include "core/conf/value.h"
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

/* ---- random lists, compared with a simple reference ---- */

/* The networks are small and close together, so that they often nest or touch. */
static void append_random_item(struct hm_random *random, struct hm_buf *list)
{
    static const char *const wide[] = {"private",     "10.0.0.0/8", "0.0.0.0/1", "128.0.0.0/1",
                                       "127.0.0.0/8", "8000::/1",   "::1"};
    static const char *const heads[] = {"10.0.0.", "203.0.113.", "fd00::", "2001:db8::"};
    hm_buf_append_text(list, list->size ? "," : "");
    if (hm_random_chance(random, 60)) {
        hm_buf_append_text(list, wide[hm_random_below(random, HM_COUNT(wide))]);
        return;
    }
    const char *head = heads[hm_random_below(random, HM_COUNT(heads))];
    const bool is_ipv6 = strchr(head, ':');
    const unsigned host_bits = (unsigned)hm_random_below(random, 5);
    const unsigned last = (unsigned)hm_random_below(random, 16) >> host_bits << host_bits;
    hm_buf_printf(list, is_ipv6 ? "%s%x" : "%s%u", head, last);
    if (host_bits > 0 || hm_random_chance(random, 300)) {
        hm_buf_printf(list, "/%u", (is_ipv6 ? 128 : 32) - host_bits);
    }
}

static void append_random_list(struct hm_random *random, struct hm_buf *list)
{
    for (uint64_t left = 1 + hm_random_below(random, 1u << hm_random_below(random, 6)); left > 0;
         left--) {
        append_random_item(random, list);
    }
}

static void find_bounds(struct hm_bytes item, struct hm_addr *first, struct hm_addr *last)
{
    char text[HM_ADDR_TEXT_BYTES];
    int64_t bits = 128;
    assert_true(hm_text_copy(item, text, sizeof text));
    assert_true(hm_addr_parse(text, 0, first) || hm_conf_read_prefix(text, first, &bits));
    *last = *first;
    for (size_t bit = (size_t)bits; bit < 8 * hm_addr_ip_bytes(last); bit++) {
        last->ip[bit / 8] |= (uint8_t)(0x80u >> bit % 8);
    }
}

/* Returns true if one item of the list matches the first and the last address of `network`. */
static bool has_both_bounds(struct hm_bytes list, struct hm_bytes network)
{
    struct hm_addr first;
    struct hm_addr last;
    find_bounds(network, &first, &last);
    while (list.size) {
        const struct hm_bytes item = hm_networks_take_item(&list);
        if (hm_networks_find(item, &first) >= HM_MATCH_NETWORK &&
            hm_networks_find(item, &last) >= HM_MATCH_NETWORK) {
            return true;
        }
    }
    return false;
}

static bool includes_slowly(struct hm_bytes list, struct hm_bytes item)
{
    if (hm_text_is(item, "private")) {
        item = hm_bytes_of_text("10.0.0.0/8,172.16.0.0/12,192.168.0.0/16,169.254.0.0/16,"
                                "100.64.0.0/10,fc00::/7,fe80::/10");
    }
    while (item.size) {
        if (!has_both_bounds(list, hm_networks_take_item(&item))) {
            return false;
        }
    }
    return true;
}

static void check_inclusion(struct hm_bytes list, struct hm_bytes other)
{
    HM_LOCAL(hm_buf, expected);
    HM_LOCAL(hm_buf, remainder);
    for (struct hm_bytes rest = other; rest.size;) {
        const struct hm_bytes item = hm_networks_take_item(&rest);
        if (!includes_slowly(list, item)) {
            hm_buf_printf(&expected, "%s%.*s", expected.size ? "," : "", HM_TEXT(item));
        }
    }
    hm_networks_subtract(other, list, &remainder);
    assert_string_equal(hm_buf_text(&remainder), hm_buf_text(&expected));
    assert_int_equal(hm_networks_include(list, other), expected.size == 0);
}

static void check_matches(struct hm_random *random, struct hm_bytes first, struct hm_bytes second)
{
    HM_LOCAL(hm_network_set, set);
    HM_LOCAL(hm_buf, common);
    HM_LOCAL(hm_buf, united);
    hm_networks_parse(first, &set);
    hm_networks_intersect(first, second, &common);
    hm_networks_unite(&united, first);
    hm_networks_unite(&united, second);
    for (unsigned i = 0; i < 8; i++) {
        HM_LOCAL(hm_buf, item);
        struct hm_addr addrs[2];
        append_random_item(random, &item);
        if (hm_text_is(hm_buf_view(&item), "private")) {
            continue;
        }
        find_bounds(hm_buf_view(&item), &addrs[0], &addrs[1]);
        const struct hm_addr *addr = &addrs[i % 2];
        const struct hm_network client = hm_network_of_address(addr);
        const enum hm_network_match a = hm_networks_find(first, addr);
        const enum hm_network_match b = hm_networks_find(second, addr);
        assert_int_equal(hm_network_set_find(&set, &client), a);
        assert_int_equal(hm_networks_find(hm_buf_view(&united), addr), hm_max(a, b));
        assert_int_equal(common.size ? hm_networks_find(hm_buf_view(&common), addr) : HM_MATCH_NONE,
                         hm_min(a, b));
    }
}

TEST(test_parsed_lists_agree_with_their_texts, set_up, tear_down)
{
    struct hm_random random;
    hm_random_init(&random, 1);
    for (unsigned i = 0; i < 5000; i++) {
        HM_LOCAL(hm_buf, first);
        HM_LOCAL(hm_buf, second);
        append_random_list(&random, &first);
        append_random_list(&random, &second);
        check_inclusion(hm_buf_view(&first), hm_buf_view(&second));
        check_matches(&random, hm_buf_view(&first), hm_buf_view(&second));
    }
}
