#include "ngx_hivemind/https/certificate_signing.h"

#include <hivemind/base.h>

#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>

#include <sodium.h>
#include <stdio.h>

constexpr int CA_DAYS = 7305; /* 20 years */
constexpr int SITE_DAYS = 90;
constexpr int SITE_DAYS_MAX = 800; /* Apple's clients refuse more than 825 days */
constexpr hm_ms DAY_MS = 86'400'000;
constexpr int BACKDATED_DAYS = 1; /* for devices whose clock is behind */
constexpr int SERIAL_BITS = 127;
/* A common name has at most 64 characters (RFC 5280, appendix A.1). */
constexpr size_t COMMON_NAME_BYTES = 65;

/* An X.509 extension, in the syntax of x509v3_config(5). */
struct extension {
    int nid;
    const char *value;
};

struct profile {
    const char *organization;
    const char *common_name; /* nullptr: none */
    hm_ms until;
    struct extension extensions[3]; /* besides those that all certificates have */
};

static bool add_name_entry(X509_NAME *name, int nid, const char *text)
{
    return X509_NAME_add_entry_by_NID(name, nid, MBSTRING_ASC, (const unsigned char *)text, -1, -1,
                                      0);
}

static bool set_identity(X509 *certificate, const struct profile *profile, const X509 *signer)
{
    X509_NAME *name = X509_NAME_new();
    BIGNUM *serial = BN_new();
    bool is_named =
        name && add_name_entry(name, NID_organizationName, profile->organization) &&
        (!profile->common_name || add_name_entry(name, NID_commonName, profile->common_name));
    bool has_serial = serial && BN_rand(serial, SERIAL_BITS, BN_RAND_TOP_ONE, BN_RAND_BOTTOM_ANY) &&
                      BN_to_ASN1_INTEGER(serial, X509_get_serialNumber(certificate));
    bool is_set = is_named && has_serial && X509_set_subject_name(certificate, name) &&
                  X509_set_issuer_name(certificate, X509_get_subject_name(signer));
    BN_free(serial);
    X509_NAME_free(name);
    return is_set;
}

static bool set_validity(X509 *certificate, hm_ms until, hm_ms now)
{
    time_t now_s = (time_t)(now / 1000);
    return X509_time_adj_ex(X509_getm_notBefore(certificate), -BACKDATED_DAYS, 0, &now_s) &&
           ASN1_TIME_set(X509_getm_notAfter(certificate), (time_t)(until / 1000));
}

static bool add_extensions(X509 *certificate, const struct profile *profile, X509 *signer)
{
    const struct extension extensions[] = {profile->extensions[0],
                                           profile->extensions[1],
                                           profile->extensions[2],
                                           {NID_ext_key_usage, "serverAuth"},
                                           {NID_subject_key_identifier, "hash"},
                                           {NID_authority_key_identifier, "keyid:always"}};
    X509V3_CTX context = {};
    X509V3_set_ctx(&context, signer, certificate, nullptr, nullptr, 0);
    HM_EACH(extensions, HM_COUNT(extensions), row) {
        X509_EXTENSION *extension = X509V3_EXT_nconf_nid(nullptr, &context, row->nid, row->value);
        bool is_added = extension && X509_add_ext(certificate, extension, -1);
        X509_EXTENSION_free(extension);
        if (!is_added) {
            return false;
        }
    }
    return true;
}

/* Creates a key and its certificate. `signer` is `out` for a root. The caller frees `out`, even
 * after a failure. */
static bool create_certificate(const struct profile *profile, const struct hm_certificate *signer,
                               hm_ms now, struct hm_certificate *out)
{
    out->leaf = X509_new();
    out->key = EVP_EC_gen("P-256");
    bool has_key = out->leaf && out->key && X509_set_version(out->leaf, X509_VERSION_3) &&
                   X509_set_pubkey(out->leaf, out->key);
    bool is_complete = has_key && set_identity(out->leaf, profile, signer->leaf) &&
                       set_validity(out->leaf, profile->until, now) &&
                       add_extensions(out->leaf, profile, signer->leaf);
    bool is_signed = is_complete && X509_sign(out->leaf, signer->key, EVP_sha256()) > 0;
    ERR_clear_error();
    return is_signed;
}

/* Appends a certificate, then `issuer` and `key` unless they are nullptr. A single append leaves no
 * stray copy of the key. */
static bool append_pem(X509 *certificate, X509 *issuer, EVP_PKEY *key, struct hm_buf *out)
{
    BIO *pem = BIO_new(BIO_s_secmem());
    bool has_chain =
        pem && PEM_write_bio_X509(pem, certificate) && (!issuer || PEM_write_bio_X509(pem, issuer));
    bool is_written = has_chain && (!key || PEM_write_bio_PrivateKey(pem, key, nullptr, nullptr, 0,
                                                                     nullptr, nullptr));
    if (is_written) {
        char *text;
        size_t size = (size_t)BIO_get_mem_data(pem, &text);
        hm_buf_append(out, text, size);
    }
    BIO_free(pem);
    return is_written;
}

bool hm_signing_create_ca(struct hm_bytes zone, hm_ms now, struct hm_buf *root,
                          struct hm_buf *issuer)
{
    if (!hm_name_is_domain(zone)) {
        return false;
    }
    HM_LOCAL(hm_buf, constraints);
    hm_buf_printf(
        &constraints,
        "critical,permitted;DNS:%.*s,excluded;IP:0.0.0.0/0.0.0.0,excluded;IP:::/::", HM_TEXT(zone));
    /* The number distinguishes a root from its predecessor in a device's list. */
    unsigned number = randombytes_random();
    int zone_size = (int)hm_min(zone.size, 40);
    char name[COMMON_NAME_BYTES];
    struct profile profile = {
        .organization = "Hivemind private CA",
        .common_name = name,
        .until = now + CA_DAYS * DAY_MS,
        .extensions = {{NID_basic_constraints, "critical,CA:TRUE,pathlen:1"},
                       {NID_key_usage, "critical,keyCertSign,cRLSign"},
                       {NID_name_constraints, hm_buf_text(&constraints)}},
    };
    HM_LOCAL(hm_certificate, root_pair);
    HM_LOCAL(hm_certificate, issuer_pair);
    snprintf(name, sizeof name, "%.*s root %08x", zone_size, (const char *)zone.data, number);
    if (!create_certificate(&profile, &root_pair, now, &root_pair)) {
        return false;
    }
    snprintf(name, sizeof name, "%.*s issuer %08x", zone_size, (const char *)zone.data, number);
    profile.extensions[0].value = "critical,CA:TRUE,pathlen:0";
    return create_certificate(&profile, &root_pair, now, &issuer_pair) &&
           append_pem(root_pair.leaf, nullptr, nullptr, root) &&
           append_pem(issuer_pair.leaf, nullptr, issuer_pair.key, issuer);
}

hm_ms hm_signing_choose_expiry(hm_ms now, hm_ms previous_until)
{
    return hm_max(now + SITE_DAYS * DAY_MS, hm_min(previous_until, now + SITE_DAYS_MAX * DAY_MS));
}

bool hm_signing_issue(const struct hm_certificate *issuer, struct hm_bytes site, hm_ms now,
                      hm_ms previous_until, struct hm_buf *out)
{
    if (!hm_name_is_vhost(site)) {
        return false;
    }
    HM_LOCAL(hm_buf, names);
    hm_buf_printf(&names, "DNS:%.*s", HM_TEXT(site));
    /* No common name, because the site's name may be too long for it. */
    const struct profile profile = {
        .organization = "Hivemind site",
        .until = hm_signing_choose_expiry(now, previous_until),
        .extensions = {{NID_basic_constraints, "critical,CA:FALSE"},
                       {NID_key_usage, "critical,digitalSignature"},
                       {NID_subject_alt_name, hm_buf_text(&names)}},
    };
    HM_LOCAL(hm_certificate, pair);
    return create_certificate(&profile, issuer, now, &pair) &&
           append_pem(pair.leaf, issuer->leaf, pair.key, out);
}

void hm_signing_format_fingerprint(struct hm_bytes pem, char out[HM_FINGERPRINT_TEXT_BYTES])
{
    BIO *input = BIO_new_mem_buf(pem.data, (int)pem.size);
    char *label = nullptr;
    char *headers = nullptr;
    unsigned char *der = nullptr;
    long size = 0;
    out[0] = '\0';
    if (input && PEM_read_bio(input, &label, &headers, &der, &size)) {
        uint8_t digest[crypto_hash_sha256_BYTES];
        crypto_hash_sha256(digest, der, (size_t)size);
        OPENSSL_buf2hexstr_ex(out, HM_FINGERPRINT_TEXT_BYTES, nullptr, digest, sizeof digest, ':');
    }
    OPENSSL_free(label);
    OPENSSL_free(headers);
    OPENSSL_free(der);
    BIO_free(input);
    ERR_clear_error();
}
