/* The certificates of a private CA, as OpenSSL verifies them. */
#include "ngx_hivemind/https/certificate_signing.h"
#include "tests/unit/test.h"

#include <hivemind/base.h>

#include <openssl/pem.h>
#include <openssl/x509v3.h>

constexpr hm_ms NOW = 1'800'000'000'000;
constexpr time_t DAY_S = 86'400;

/* Signs `name` with the issuer of a new CA for home.arpa. Returns the verdict of a client that
 * trusts the root, and whose clock is `offset_s` ahead. */
static int verify(const char *name, int purpose, time_t offset_s)
{
    HM_LOCAL(hm_buf, root_text);
    HM_LOCAL(hm_buf, why);
    HM_LOCAL_KEY(issuer_text);
    HM_LOCAL_KEY(site_text);
    HM_LOCAL(hm_certificate, issuer);
    HM_LOCAL(hm_certificate, site);
    assert_true(hm_signing_create_ca(hm_bytes_of_text("home.arpa"), NOW, &root_text, &issuer_text));
    assert_null(strstr(hm_buf_text(&root_text), "PRIVATE KEY"));
    assert_int_equal(hm_certificate_read(hm_buf_view(&issuer_text), &issuer, &why), HM_OK);
    assert_true(hm_signing_issue(&issuer, hm_bytes_of_text(name), NOW, 0, &site_text));
    assert_int_equal(hm_certificate_read(hm_buf_view(&site_text), &site, &why), HM_OK);

    BIO *input = BIO_new_mem_buf(root_text.data, (int)root_text.size);
    X509 *root = PEM_read_bio_X509(input, nullptr, nullptr, nullptr);
    assert_int_not_equal(EVP_PKEY_eq(X509_get0_pubkey(root), issuer.key), 1);
    /* For the clients that ignore the constraints of a root. */
    assert_true(X509_get_ext_by_NID(issuer.leaf, NID_name_constraints, -1) >= 0);
    X509_STORE *store = X509_STORE_new();
    X509_STORE_CTX *context = X509_STORE_CTX_new();
    assert_true(X509_STORE_add_cert(store, root));
    assert_true(X509_STORE_CTX_init(context, store, site.leaf, site.chain));
    assert_true(X509_STORE_CTX_set_purpose(context, purpose));
    X509_STORE_CTX_set_flags(context, X509_V_FLAG_X509_STRICT);
    X509_STORE_CTX_set_time(context, 0, (time_t)(NOW / 1000) + offset_s);
    X509_verify_cert(context);
    int verdict = X509_STORE_CTX_get_error(context);
    X509_STORE_CTX_free(context);
    X509_STORE_free(store);
    X509_free(root);
    BIO_free(input);
    return verdict;
}

TEST(the_names_of_the_zone_are_accepted)
{
    assert_int_equal(verify("home.arpa", X509_PURPOSE_SSL_SERVER, 0), X509_V_OK);
    assert_int_equal(verify("*.apps.home.arpa", X509_PURPOSE_SSL_SERVER, 0), X509_V_OK);
    assert_int_equal(
        verify("a-name-that-is-longer-than-the-limit.of-a-common-name-in-a-subject.home.arpa",
               X509_PURPOSE_SSL_SERVER, 0),
        X509_V_OK);
}

TEST(a_foreign_name_signed_with_the_key_of_the_issuer_is_refused)
{
    assert_int_equal(verify("bank.example", X509_PURPOSE_SSL_SERVER, 0),
                     X509_V_ERR_PERMITTED_VIOLATION);
    assert_int_equal(verify("myhome.arpa", X509_PURPOSE_SSL_SERVER, 0),
                     X509_V_ERR_PERMITTED_VIOLATION);
}

TEST(a_certificate_does_not_authenticate_a_client)
{
    assert_int_equal(verify("web.home.arpa", X509_PURPOSE_SSL_CLIENT, 0),
                     X509_V_ERR_INVALID_PURPOSE);
}

TEST(a_certificate_is_valid_from_the_day_before_for_90_days)
{
    assert_int_equal(verify("web.home.arpa", X509_PURPOSE_SSL_SERVER, 1 - DAY_S), X509_V_OK);
    assert_int_equal(verify("web.home.arpa", X509_PURPOSE_SSL_SERVER, 90 * DAY_S - 1), X509_V_OK);
    assert_int_equal(verify("web.home.arpa", X509_PURPOSE_SSL_SERVER, 90 * DAY_S + 1),
                     X509_V_ERR_CERT_HAS_EXPIRED);
}

TEST(a_later_expiry_is_kept_up_to_800_days_ahead)
{
    constexpr hm_ms day = 1000 * DAY_S;
    assert_int_equal(hm_signing_choose_expiry(NOW, 0), NOW + 90 * day);
    assert_int_equal(hm_signing_choose_expiry(NOW, NOW + 31 * day), NOW + 90 * day);
    assert_int_equal(hm_signing_choose_expiry(NOW, NOW + 490 * day), NOW + 490 * day);
    assert_int_equal(hm_signing_choose_expiry(NOW, NOW + 3000 * day), NOW + 800 * day);
}

TEST(a_zone_cannot_add_a_constraint)
{
    HM_LOCAL(hm_buf, root);
    HM_LOCAL_KEY(issuer);
    assert_false(
        hm_signing_create_ca(hm_bytes_of_text("home.arpa,permitted;DNS:com"), NOW, &root, &issuer));
}
