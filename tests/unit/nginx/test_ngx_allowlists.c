/* Tests a worker's cache of parsed allowlists. */
#include "ngx_hivemind/routing/parsed_allowlists.h"
#include "tests/unit/test.h"

/* Makes a list long enough for the cache. */
#define PADDING "2001:db8:1::/48,2001:db8:2::/48,2001:db8:3::/48,2001:db8:4::/48,"

static enum hm_network_match find_client(struct hm_parsed_allowlists *cache, const char *list,
                                         const char *client)
{
    struct hm_addr addr;
    assert_true(hm_addr_parse(client, 0, &addr));
    return hm_parsed_allowlists_find(cache, hm_bytes_of_text(list), &addr);
}

TEST(only_a_listed_address_can_admit_a_gateway)
{
    HM_LOCAL(hm_parsed_allowlists, cache);
    const char *list = PADDING "private,10.0.0.1,10.0.0.2/32";
    assert_int_equal(find_client(&cache, list, "10.0.0.1"), HM_MATCH_ADDRESS);
    assert_int_equal(find_client(&cache, list, "10.0.0.2"), HM_MATCH_NETWORK);
    assert_int_equal(find_client(&cache, list, "::1"), HM_MATCH_NETWORK);
    assert_int_equal(find_client(&cache, list, "203.0.113.1"), HM_MATCH_NONE);
    assert_int_equal(cache.texts.count, 1);
}

TEST(an_invalid_list_denies_everyone)
{
    HM_LOCAL(hm_parsed_allowlists, cache);
    static const char *const lists[] = {"", PADDING "private,", PADDING "private,10.0.0.1/8",
                                        PADDING "private,0.0.0.0/0", PADDING "private,10.0.0.1:80"};
    HM_EACH(lists, HM_COUNT(lists), list) {
        assert_true(find_client(&cache, *list, "10.0.0.1") < HM_MATCH_NETWORK);
    }
}

TEST(a_list_that_changes_in_place_is_parsed_again)
{
    HM_LOCAL(hm_parsed_allowlists, cache);
    char list[] = PADDING "203.0.113.1";
    assert_int_equal(find_client(&cache, list, "203.0.113.1"), HM_MATCH_ADDRESS);
    list[strlen(list) - 1] = '2';
    assert_int_equal(find_client(&cache, list, "203.0.113.1"), HM_MATCH_NONE);
}

TEST(a_full_cache_stays_right_and_drops_unused_lists)
{
    HM_LOCAL(hm_parsed_allowlists, cache);
    HM_LOCAL(hm_buf, list);
    for (size_t i = 0; i <= HM_PARSED_ALLOWLISTS_MAX; i++) {
        hm_buf_clear(&list);
        hm_buf_printf(&list, PADDING "fd00::%zx", i);
        const char *text = hm_buf_text(&list);
        assert_int_equal(find_client(&cache, text, text + strlen(PADDING)), HM_MATCH_ADDRESS);
    }
    assert_int_equal(cache.texts.count, HM_PARSED_ALLOWLISTS_MAX);
    for (size_t i = 0; i < 32 * HM_PARSED_ALLOWLISTS_MAX; i++) {
        assert_int_equal(find_client(&cache, hm_buf_text(&list), "fd00::1"), HM_MATCH_NONE);
    }
    assert_int_equal(cache.texts.count, 1);
}

TEST(a_list_is_found_again_after_the_cache_was_emptied)
{
    HM_LOCAL(hm_parsed_allowlists, cache);
    struct hm_allowlist list = {.text = hm_bytes_of_text(PADDING "203.0.113.1")};
    const struct hm_addr listed = {.family = 4, .ip = {203, 0, 113, 1}};
    assert_int_equal(hm_parsed_allowlists_search(&cache, &list, &listed), HM_MATCH_ADDRESS);
    hm_parsed_allowlists_fini(&cache);
    assert_int_equal(find_client(&cache, PADDING "203.0.113.2", "203.0.113.1"), HM_MATCH_NONE);
    assert_int_equal(hm_parsed_allowlists_search(&cache, &list, &listed), HM_MATCH_ADDRESS);
}
