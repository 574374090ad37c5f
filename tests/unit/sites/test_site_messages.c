/* Tests the messages with lists of site keys. */
#include "core/sites/site_declaration.h"
#include "core/sites/site_messages.h"
#include "tests/unit/test.h"

#define VALUE(key, text) {hm_bytes_of_text(key), hm_bytes_of_text(text)}

static struct hm_keyed_site make_site(struct hm_site_value *values, uint32_t count)
{
    return (struct hm_keyed_site){.name = hm_bytes_of_text("shop.example"),
                                  .service = hm_name_of("shop"),
                                  .allow = hm_bytes_of_text("any"),
                                  .values = {values, count}};
}

static bool is_valid_record(struct hm_keyed_site site)
{
    HM_LOCAL(hm_arena, arena);
    HM_LOCAL(hm_buf, value);
    hm_message_encode(&value, &HM_MSG(keyed_name, site));
    return hm_declared_name_decode(hm_buf_view(&value), &arena, &(struct hm_declared_name){});
}

TEST(the_keys_of_release_2_0_have_fixed_texts_and_keep_their_message)
{
    HM_LOCAL(hm_arena, arena);
    HM_LOCAL(hm_buf, keyed);
    HM_LOCAL(hm_buf, stored);
    HM_LOCAL(hm_buf, text);
    struct hm_site_value values[] = {
        VALUE("login", "service:sso\tpath:/check?a:b\tsign_in:/in"), VALUE("max_body_size", "2048"),
        VALUE("response_headers", "A:b: c\tB:"), VALUE("timeout", "90000")};
    struct hm_declared_name name, copy;
    hm_message_encode(&keyed, &HM_MSG(keyed_name, make_site(values, HM_COUNT(values))));
    assert_true(hm_declared_name_decode(hm_buf_view(&keyed), &arena, &name));
    hm_site_options_describe(&name.site.options, "|", &text);
    assert_string_equal(hm_buf_text(&text), "|login sso /check?a:b (sign in at /in)|header A: b: c"
                                            "|header B (removed)|max_body_size 2K|timeout 90s");
    struct hm_message message;
    hm_declared_name_encode(&name, &stored);
    assert_int_equal(
        hm_message_decode_only(hm_buf_view(&stored), HM_MSG_declared_name_2_0, &arena, &message),
        HM_OK);
    assert_true(hm_declared_name_decode(hm_buf_view(&stored), &arena, &copy));
    assert_true(hm_site_declaration_equal(&name.site, &copy.site));
}

TEST(an_unknown_repeated_or_invalid_key_makes_the_record_invalid)
{
    struct hm_site_value valid[] = {VALUE("login", "none"), VALUE("timeout", "5000")};
    assert_true(is_valid_record(make_site(valid, 2)));
    struct hm_site_value rows[][2] = {
        {VALUE("login", "none"), VALUE("novelty", "1")},
        {VALUE("timeout", "5000"), VALUE("timeout", "5000")},
        {VALUE("timeout", "5000"), VALUE("login", "none")},
        {VALUE("login", "none"), VALUE("timeout", "05000")},
        {VALUE("login", "none"), VALUE("timeout", "1")},
        {VALUE("login", "none"), VALUE("timeout", "0")},
        {VALUE("login", "none"), VALUE("timeout", "")},
        {VALUE("login", "none"), VALUE("max_body_size", "99999999999999999999")},
        {VALUE("login", "none"), VALUE("response_headers", "A:b\nlogin=")},
        {VALUE("login", "path:/check"), VALUE("timeout", "5000")},
        {VALUE("login", "service:sso\tpath:/check\tnovelty:1"), VALUE("timeout", "5000")},
    };
    HM_EACH(rows, HM_COUNT(rows), row) {
        assert_false(is_valid_record(make_site(*row, 2)));
        struct hm_keyed_route route = {.prefix = hm_bytes_of_text("/a"),
                                       .service = hm_name_of("api"),
                                       .omits_allow = true,
                                       .values = {*row, 2}};
        struct hm_keyed_site site = make_site(valid, 2);
        site.routes = &route;
        site.routes_count = 1;
        assert_false(is_valid_record(site));
        route.values.items = valid;
        assert_true(is_valid_record(site));
    }
}

TEST(neither_a_command_nor_a_listing_loses_an_unknown_key)
{
    HM_LOCAL(hm_arena, arena);
    HM_LOCAL(hm_buf, command);
    HM_LOCAL(hm_buf, page);
    struct hm_site_value value = VALUE("novelty", "1");
    struct hm_keyed_change change = {make_site(&value, 1)};
    struct hm_keyed_listed_site listed = {change.site};
    hm_message_encode(&command, &HM_MSG(keyed_sites_command, {&change, 1}));
    hm_message_encode(&page, &HM_MSG(keyed_sites_page, &listed, 1, true));
    assert_int_equal(
        hm_sites_command_decode(hm_buf_view(&command), &arena, &(struct hm_sites_command){}),
        HM_WRONG_FEATURE);
    assert_int_equal(hm_sites_page_decode(hm_buf_view(&page), &arena, &(struct hm_sites_page){}),
                     HM_WRONG_FEATURE);
}

TEST(a_denylist_needs_a_public_site_and_at_most_64_networks)
{
    HM_LOCAL(hm_buf, list);
    struct hm_site_value value = VALUE("deny", "203.0.113.7,");
    struct hm_keyed_site site = make_site(&value, 1);
    assert_false(is_valid_record(site));
    for (unsigned count = 1; count <= 65; count++) {
        hm_buf_printf(&list, "%s203.0.113.%u", count > 1 ? "," : "", count);
        value.text = hm_buf_view(&list);
        assert_int_equal(is_valid_record(site), count <= 64);
    }
    value.text = hm_bytes_of_text("203.0.113.7");
    site.allow = hm_bytes_of_text("private");
    assert_false(is_valid_record(site));

    struct hm_keyed_route route = {hm_bytes_of_text("/a"), hm_name_of("api"), .omits_allow = true,
                                   .values = {&value, 1}};
    site = make_site(nullptr, 0);
    site.routes = &route;
    site.routes_count = 1;
    assert_false(is_valid_record(site));
}
