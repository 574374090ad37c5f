/* Tests the passwords, their digests, and the lists of users. */
#include "core/sites/certificate_zones.h"
#include "core/sites/password.h"
#include "core/sites/site_options.h"
#include "tests/unit/test.h"

#define DIGEST "pw1-0123456789abcdef0123456789abcdef"

TEST(each_random_byte_gives_five_bits_of_the_password)
{
    uint8_t random[HM_PASSWORD_RANDOM_BYTES];
    struct hm_password password;
    for (size_t i = 0; i < sizeof random; i++) {
        random[i] = (uint8_t)(236 + i);
    }
    hm_password_spell(random, &password);
    assert_string_equal(password.text, "cdef-ghjk-mnpq-rstv-wxyz");
}

TEST(the_digest_of_a_password_never_changes)
{
    const struct hm_password_digest digest =
        hm_password_hash(hm_bytes_of_text("k3vq-9xmd-2hta-wn7c-p4re"));
    assert_string_equal(digest.text, "pw1-1fc22bf0d2250fa1eadbeb9dff009617");
    assert_true(hm_password_digest_matches(&digest, hm_bytes_of_text(digest.text)));
    assert_false(hm_password_digest_matches(&digest, (struct hm_bytes){}));
    for (size_t i = 0; i < HM_PASSWORD_DIGEST_BYTES; i++) {
        struct hm_password_digest other = digest;
        other.text[i] ^= 1;
        assert_false(hm_password_digest_matches(&digest, hm_bytes_of_text(other.text)));
    }
}

static bool is_valid(struct hm_bytes users)
{
    struct hm_site_declaration site = {};
    return hm_site_options_add(&site.options, &hm_site_keys[HM_SITE_OPTION_USERS], users,
                               nullptr) &&
           !hm_site_options_find_error(&site, &site.options).message;
}

TEST(only_the_canonical_text_of_a_list_is_valid)
{
    static const char *const invalid[] = {"",
                                          "a",
                                          "a:",
                                          ":" DIGEST,
                                          "a:" DIGEST "\t",
                                          "\ta:" DIGEST,
                                          "a:" DIGEST "0",
                                          "a:pw1-0123456789ABCDEF0123456789abcdef",
                                          "a:pw2-0123456789abcdef0123456789abcdef",
                                          "a\nonly=:" DIGEST,
                                          "a:" DIGEST "\t\tb:" DIGEST,
                                          "a:" DIGEST "\ta:" DIGEST,
                                          "b:" DIGEST "\ta:" DIGEST};
    HM_EACH(invalid, HM_COUNT(invalid), text) {
        assert_false(is_valid(hm_bytes_of_text(*text)));
    }
    assert_true(is_valid(hm_bytes_of_text("a:" DIGEST "\ta.b@c-D_1:" DIGEST)));
}

TEST(a_list_has_at_most_32_users_with_64_characters)
{
    HM_LOCAL(hm_buf, list);
    for (unsigned i = 0; i < HM_SITE_USERS_MAX; i++) {
        hm_buf_printf(&list, "%s%064u:" DIGEST, i ? "\t" : "", i);
    }
    assert_true(is_valid(hm_buf_view(&list)));
    hm_buf_append_text(&list, "\ta:" DIGEST);
    assert_false(is_valid(hm_buf_view(&list)));
    hm_buf_clear(&list);
    hm_buf_printf(&list, "%065d:" DIGEST, 0);
    assert_false(is_valid(hm_buf_view(&list)));
}

static void assert_zones(const char *site, const char *expected)
{
    HM_LOCAL(hm_buf, zone);
    HM_LOCAL(hm_buf, zones);
    for (size_t cursor = 0; hm_certificate_next_zone(hm_bytes_of_text(site), &cursor, &zone);) {
        hm_buf_printf(&zones, "<%s>", hm_buf_text(&zone));
    }
    assert_string_equal(hm_buf_text(&zones), expected);
}

TEST(the_longest_zone_selects_the_ca_of_a_site)
{
    assert_zones("shop.example.com", "<*.shop.example.com><shop.example.com><example.com><com><>");
    assert_zones("*.home.arpa", "<*.home.arpa><home.arpa><arpa>");
    assert_zones("../x", "");
}
