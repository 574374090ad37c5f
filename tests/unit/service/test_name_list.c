/* Tests the patterns of name lists, and offline tokens that have a list. */
#include "core/crypto/offline_token.h"
#include "core/service/name_list.h"
#include "core/service/tags/tags.h"
#include "tests/unit/test.h"

#include <string.h>

static bool is_valid(const char *names)
{
    HM_LOCAL(hm_buf, why);
    bool valid = hm_names_are_valid(hm_bytes_of_text(names), &why);
    assert_int_equal(valid, why.size == 0);
    return valid;
}

TEST(test_only_the_documented_patterns_are_valid)
{
    static const char *const good[] = {"",
                                       "*",
                                       "shop",
                                       "shop-*,s*,a_b",
                                       "shop.example,*.shop.example,*.example",
                                       "a,b,c,d,e,f,g,h,i,j,k,l,m,n,o,p"};
    static const char *const bad[] = {",",     "a,",          "a,,b",
                                      "*,a",   "Shop",        "a b",
                                      "*shop", "s*p",         "-*",
                                      "**",    "*.",          "shop.*",
                                      "shop-", "a.example.",  "a*.b.org",
                                      "a\nb",  "*.*.example", "a,b,c,d,e,f,g,h,i,j,k,l,m,n,o,p,q"};
    HM_EACH(good, HM_COUNT(good), names) {
        assert_true(is_valid(*names));
    }
    HM_EACH(bad, HM_COUNT(bad), names) {
        assert_false(is_valid(*names));
    }
}

/* `vhost` may be NULL. */
static bool permits(const char *service, const char *vhost)
{
    const struct hm_name_list list = {
        hm_name_of("h"), hm_bytes_of_text("shop,shop-*,shop.example,*.cdn.example"), false};
    struct hm_domain domain = {hm_bytes_of_text(vhost ? vhost : "")};
    struct hm_service entry = {.name = hm_name_of(service),
                               .vhosts = &domain,
                               .vhosts_count = vhost != NULL,
                               .draining = true};
    return !hm_name_list_forbids_service(&list, &entry, NULL);
}

TEST(test_a_list_covers_the_service_and_its_virtual_hosts)
{
    static const char *const vhosts[] = {"www.shop.example", "cdn.example",  "xcdn.example",
                                         "*.example",        "shop",         "shop-a.example",
                                         "shop.example.com", ".cdn.example", "a b.cdn.example"};
    assert_true(permits("shop", NULL) && permits("SHOP-api", "Shop.Example"));
    assert_true(permits("shop", "a.b.cdn.example") && permits("shop", "*.cdn.example"));
    assert_false(permits("shops", NULL) || permits("sho", NULL));
    assert_false(permits("shop-a.b", NULL) || permits("nginx-sites", NULL));
    HM_EACH(vhosts, HM_COUNT(vhosts), vhost) {
        assert_false(permits("shop", *vhost));
    }
}

static bool includes(const char *outer, const char *inner)
{
    return hm_names_include(hm_bytes_of_text(outer), hm_bytes_of_text(inner));
}

TEST(test_a_list_includes_only_narrower_lists)
{
    assert_true(includes("*", "*") && includes("*", "a,*.b.org") && includes("a", ""));
    assert_true(includes("s*,*.b.org", "shop-*,s,*.a.b.org,*.b.org,c.b.org"));
    assert_false(includes("s*,*.b.org", "*") || includes("", "a") || includes("shop", "shop*"));
    assert_false(includes("shop-*", "shop*") || includes("b*", "b.org"));
    assert_false(includes("*.b.org", "b.org") || includes("a.b.org", "*.b.org"));
}

TEST(test_the_root_key_signs_the_list_of_an_offline_token)
{
    HM_LOCAL(hm_root_key, root);
    HM_LOCAL(hm_arena, arena);
    HM_LOCAL(hm_buf, forged);
    HM_LOCAL(hm_buf, error);
    struct hm_roots roots = {0};
    struct hm_label roles[8];
    struct hm_token token;
    struct hm_message message;
    struct hm_bytes addresses;
    uint8_t public_key[HM_TOKEN_PUBLIC_BYTES];
    const struct hm_bytes key = {public_key, sizeof public_key};
    const uint8_t seed[HM_TOKEN_SEED_BYTES] = {1};
    char longest[HM_NAME_LIST_BYTES_MAX + 1] = "";
    char text[HM_TOKEN_TEXT_BYTES];
    hm_root_key_init(&root, (const uint8_t[HM_KEY_BYTES]){'r'});
    memcpy(roots.keys[0], root.public_key, HM_PUBLIC_KEY_BYTES);

    /* The largest terms and the largest list fit. */
    struct hm_token_terms terms = {
        .uses = UINT32_MAX, .issued_ms = UINT64_MAX, .until_ms = UINT64_MAX, .roles = roles};
    memset(longest, 'a', HM_NAME_LIST_BYTES_MAX);
    assert_true(hm_name_set(&terms.name, longest, HM_NAME_MAX));
    for (; terms.roles_count < 8; terms.roles_count++) {
        assert_true(
            hm_name_set(&roles[terms.roles_count].name, longest, HM_TOKEN_ROLES_BYTES / 8 - 1));
    }
    hm_token_issue(&root, &terms, hm_bytes_of_text(longest), seed, &token);
    hm_token_format(&token, text);
    assert_int_equal(hm_token_parse(hm_bytes_of_text(text), &token, &addresses, &error), HM_OK);
    hm_token_public(&token, public_key);
    struct hm_bytes certificate = hm_token_certificate(&token);
    assert_true(hm_token_is_certified(&roots, certificate, key));
    assert_true(hm_text_is(hm_token_read_names(certificate), longest));

    /* The holder of the token can neither replace nor remove the list. */
    assert_int_equal(
        hm_message_decode_only(certificate, HM_MSG_restricted_certificate, &arena, &message),
        HM_OK);
    const struct hm_restricted_certificate read = message.restricted_certificate;
    const struct hm_message forgeries[] = {
        HM_MSG(restricted_certificate, read.terms, hm_bytes_of_text("wiki"), read.signature),
        HM_MSG(restricted_certificate, read.terms, hm_bytes_of_text("*"), read.signature),
        HM_MSG(token_certificate, read.terms, read.signature)};
    HM_EACH(forgeries, HM_COUNT(forgeries), forgery) {
        hm_buf_clear(&forged);
        hm_message_encode(&forged, forgery);
        assert_false(hm_token_is_certified(&roots, hm_buf_view(&forged), key));
    }

    /* A token without a list has only the form that a voter of release 1.0 can read. */
    hm_token_issue(&root, &terms, hm_bytes_of_text(HM_NAMES_ANY), seed, &token);
    assert_int_equal(hm_message_decode_only(hm_token_certificate(&token), HM_MSG_token_certificate,
                                            &arena, &message),
                     HM_OK);
    hm_buf_clear(&forged);
    hm_message_encode(&forged, &HM_MSG(restricted_certificate, message.token_certificate.terms,
                                       hm_bytes_of_text("*"), message.token_certificate.signature));
    assert_false(hm_token_is_certified(&roots, hm_buf_view(&forged), key));
}
