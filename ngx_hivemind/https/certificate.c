#include "ngx_hivemind/https/certificate.h"

#include "core/base/utf8.h"

#include <hivemind/system.h>

#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>

#include <ctype.h>
#include <string.h>
#include <time.h>

#define FALLBACK_CERTIFICATE_DAYS 3650
#define CHAIN_CERTIFICATES_MAX    16 /* limits the signatures that are verified */

/* ---- reading ---- */

/* Rejects encrypted keys, because nginx cannot prompt for a passphrase. */
static int no_passphrase(char *, int, int, void *)
{
    return 0;
}

enum hm_status hm_certificate_read(struct hm_bytes text, struct hm_certificate *out,
                                   struct hm_buf *why)
{
    struct hm_certificate read = {.chain = sk_X509_new_null()};
    BIO *pem = BIO_new_mem_buf(text.data, (int)text.size);
    for (X509 *next;
         pem && read.chain && (next = PEM_read_bio_X509(pem, NULL, no_passphrase, NULL));) {
        if (!read.leaf) {
            read.leaf = next;
        } else if (sk_X509_push(read.chain, next) <= 0) {
            X509_free(next);
        }
    }
    if (pem && BIO_reset(pem) == 1) { /* rewind, because the key may precede the certificates */
        read.key = PEM_read_bio_PrivateKey(pem, NULL, no_passphrase, NULL);
    }
    BIO_free(pem);
    const char *wrong = NULL;
    if (!read.leaf) {
        wrong = "no certificate found: expected PEM text with `BEGIN CERTIFICATE`";
    } else if (!read.key) {
        wrong = "no unencrypted private key found: specify both the certificate file and the "
                "key file, and use a key without a passphrase";
    } else if (!read.chain || X509_check_private_key(read.leaf, read.key) != 1) {
        wrong = "the private key does not match the first certificate";
    }
    ERR_clear_error();
    if (wrong) {
        hm_certificate_fini(&read);
        hm_buf_append_text(why, wrong);
        return HM_BAD_ARGUMENT;
    }
    *out = read;
    return HM_OK;
}

static int count_occurrences(struct hm_bytes text, const char *word)
{
    const uint8_t *end = text.data + text.size;
    int count = 0;
    for (const uint8_t *at = text.data; (at = memmem(at, (size_t)(end - at), word, strlen(word)));
         at++) {
        count++;
    }
    return count;
}

/* Returns false if the chain has certificates that the subject names as its issuer, but none of
 * them has signed the subject. */
static bool has_valid_signature(X509 *subject, STACK_OF(X509) * chain)
{
    bool has_issuer = false;
    for (int i = 0; i < sk_X509_num(chain); i++) {
        X509 *issuer = sk_X509_value(chain, i);
        if (X509_check_issued(issuer, subject) != X509_V_OK) {
            continue;
        }
        EVP_PKEY *key = X509_get0_pubkey(issuer);
        if (key && X509_verify(subject, key) == 1) {
            return true;
        }
        has_issuer = true;
    }
    return !has_issuer;
}

static bool is_chain_intact(struct hm_bytes text, const struct hm_certificate *certificate)
{
    /* OpenSSL stops at a damaged certificate, and skips a certificate without its first line. */
    int count = 1 + sk_X509_num(certificate->chain);
    if (count_occurrences(text, "-BEGIN CERTIFICATE-") > count ||
        count_occurrences(text, "-END CERTIFICATE-") > count) {
        return false;
    }
    for (int i = 0; i < sk_X509_num(certificate->chain); i++) {
        if (!has_valid_signature(sk_X509_value(certificate->chain, i), certificate->chain)) {
            return false;
        }
    }
    return has_valid_signature(certificate->leaf, certificate->chain);
}

bool hm_certificate_is_servable(struct hm_bytes text, const struct hm_certificate *certificate,
                                struct hm_buf *why)
{
    if (sk_X509_num(certificate->chain) > CHAIN_CERTIFICATES_MAX) {
        hm_buf_printf(why,
                      "the file has more than %d intermediate certificates. Add only the chain "
                      "that the CA has issued",
                      CHAIN_CERTIFICATES_MAX);
        return false;
    }
    bool is_servable = is_chain_intact(text, certificate);
    if (!is_servable) {
        hm_buf_append_text(why,
                           "the chain is damaged: a certificate cannot be read, or was not signed "
                           "by its issuer in the file. Copy the chain from the CA again");
    }
    ERR_clear_error();
    SSL_CTX *trial = is_servable ? SSL_CTX_new(TLS_server_method()) : NULL;
    if (trial && SSL_CTX_use_cert_and_key(trial, certificate->leaf, certificate->key,
                                          certificate->chain, 1) != 1) {
        const char *reason = ERR_reason_error_string(ERR_peek_last_error());
        hm_buf_printf(why,
                      "OpenSSL refuses to serve this certificate or its chain (%s). Get a "
                      "certificate with a stronger key or signature",
                      reason ? reason : "unknown reason");
        is_servable = false;
    }
    SSL_CTX_free(trial);
    ERR_clear_error();
    return is_servable;
}

void hm_certificate_fini(struct hm_certificate *certificate)
{
    X509_free(certificate->leaf);
    sk_X509_pop_free(certificate->chain, X509_free);
    EVP_PKEY_free(certificate->key);
    *certificate = (struct hm_certificate){0};
}

static bool set_fallback_identity(X509 *leaf)
{
    static const unsigned char common_name[] = "no certificate for this site";
    X509_NAME *name = X509_get_subject_name(leaf);
    return name && X509_NAME_add_entry_by_txt(name, "CN", MBSTRING_ASC, common_name, -1, -1, 0) &&
           X509_set_issuer_name(leaf, name) &&
           ASN1_INTEGER_set(X509_get_serialNumber(leaf), time(NULL));
}

static bool set_fallback_validity(X509 *leaf)
{
    return X509_gmtime_adj(X509_getm_notBefore(leaf), -86400) &&
           X509_gmtime_adj(X509_getm_notAfter(leaf), 86400L * FALLBACK_CERTIFICATE_DAYS);
}

static bool sign_with_own_key(X509 *leaf, EVP_PKEY *key)
{
    return X509_set_version(leaf, 2) && X509_set_pubkey(leaf, key) &&
           X509_sign(leaf, key, EVP_sha256());
}

bool hm_certificate_make(struct hm_certificate *out)
{
    struct hm_certificate made = {
        .leaf = X509_new(), .chain = sk_X509_new_null(), .key = EVP_EC_gen("P-256")};
    bool is_allocated = made.leaf && made.chain && made.key;
    if (!is_allocated || !set_fallback_identity(made.leaf) || !set_fallback_validity(made.leaf) ||
        !sign_with_own_key(made.leaf, made.key)) {
        hm_certificate_fini(&made);
        return false;
    }
    *out = made;
    return true;
}

/* ---- certificate details ---- */

static uint64_t time_of(const ASN1_TIME *time)
{
    struct tm parts;
    return ASN1_TIME_to_tm(time, &parts) == 1 ? (uint64_t)timegm(&parts) * 1000 : 0;
}

/* Parses only up to the validity field (RFC 5280, section 4.1). Parsing the public key would
 * take OpenSSL 20 times as long. */
uint64_t hm_certificate_details(struct hm_bytes text, struct hm_certificate_details *out)
{
    BIO *pem = BIO_new_mem_buf(text.data, (int)text.size);
    unsigned char *bytes = NULL;
    long size = 0;
    int tag = 0, class;
    bool is_valid =
        pem && PEM_bytes_read_bio(&bytes, &size, NULL, PEM_STRING_X509, pem, no_passphrase, NULL);
    const unsigned char *at = bytes, *end = bytes + size;
    /* Enter Certificate and TBSCertificate, and skip past the signature algorithm. */
    for (int part = 0; is_valid && (part < 3 || tag != V_ASN1_SEQUENCE); part++) {
        is_valid = !(ASN1_get_object(&at, &size, &tag, &class, end - at) & 0x80);
        at += is_valid && part >= 2 ? size : 0;
    }
    X509_NAME *issuer = is_valid ? d2i_X509_NAME(NULL, &at, end - at) : NULL;
    X509_VAL *validity = issuer ? d2i_X509_VAL(NULL, &at, end - at) : NULL;
    *out = (struct hm_certificate_details){0};
    if (validity) {
        bool is_named = X509_NAME_get_index_by_NID(issuer, NID_organizationName, -1) >= 0;
        (void)X509_NAME_get_text_by_NID(issuer, is_named ? NID_organizationName : NID_commonName,
                                        out->issuer, sizeof out->issuer);
        hm_utf8_make_plain(out->issuer, strlen(out->issuer));
        out->from_ms = time_of(validity->notBefore);
        out->until_ms = time_of(validity->notAfter);
    }
    X509_VAL_free(validity);
    X509_NAME_free(issuer);
    OPENSSL_free(bytes);
    BIO_free(pem);
    ERR_clear_error();
    return out->until_ms;
}

/* Adds a name. Returns false if it is not a domain name, or the list is full. */
static bool add_name(struct hm_certificate_names *names, const ASN1_STRING *name)
{
    size_t size = (size_t)ASN1_STRING_length(name), count = names->count;
    if (size == 0 || size > HM_TABLE_VHOST_MAX || count == HM_CERTIFICATE_NAMES_MAX) {
        return false;
    }
    char *out = names->names[count];
    for (size_t i = 0; i <= size; i++) {
        out[i] = i < size ? (char)tolower(ASN1_STRING_get0_data(name)[i]) : 0;
    }
    if (strlen(out) != size || !hm_name_is_vhost(hm_bytes_of_text(out))) {
        return false;
    }
    names->count++;
    return true;
}

void hm_certificate_names(const struct hm_certificate *certificate,
                          struct hm_certificate_names *out)
{
    GENERAL_NAMES *names = X509_get_ext_d2i(certificate->leaf, NID_subject_alt_name, NULL, NULL);
    out->count = out->left_out = 0;
    out->is_alone = sk_X509_num(certificate->chain) == 0 &&
                    X509_get_ext_by_NID(certificate->leaf, NID_info_access, -1) >= 0;
    for (int i = 0; i < sk_GENERAL_NAME_num(names); i++) {
        const GENERAL_NAME *name = sk_GENERAL_NAME_value(names, i);
        if (name->type != GEN_DNS || !add_name(out, name->d.dNSName)) {
            out->left_out++;
        }
    }
    GENERAL_NAMES_free(names);
}

/* ---- the table ---- */

bool hm_certificate_find(const struct hm_table *table, enum hm_route_kind kind,
                         struct hm_bytes site, struct hm_buf *text)
{
    struct hm_table_reader reading;
    struct hm_route route;
    for (int i = 0; i < HM_TABLE_ATTEMPTS && hm_table_begin(table, &reading); i++) {
        bool found = hm_table_find_domain(&reading, kind, site, &route);
        struct hm_bytes own = found ? hm_route_text(&route) : (struct hm_bytes){0};
        hm_buf_set(text, own);
        if (hm_table_end(&reading)) {
            return found;
        }
    }
    return false;
}

uint64_t hm_certificate_choose_with(const struct hm_table *table, struct hm_bytes site,
                                    struct hm_buf *text, hm_certificate_expiry_reader *read_expiry)
{
    HM_LOCAL(hm_buf, above);
    const uint8_t *dot = memchr(site.data, '.', site.size);
    bool found = hm_certificate_find(table, HM_ROUTE_CERTIFICATE, site, text);
    uint64_t until = found ? read_expiry(hm_buf_view(text)) : 0;
    if (until && until <= hm_wall_ms() && dot && site.data[0] != '*') {
        HM_LOCAL_KEY(wildcard);
        hm_buf_printf(&above, "*%.*s", (int)(site.data + site.size - dot), (const char *)dot);
        uint64_t longer =
            hm_certificate_choose_with(table, hm_buf_view(&above), &wildcard, read_expiry);
        if (longer > until) {
            hm_buf_set(text, hm_buf_view(&wildcard));
            until = longer;
        }
    }
    return until;
}

static uint64_t decode_expiry(struct hm_bytes text)
{
    struct hm_certificate_details details;
    return hm_certificate_details(text, &details);
}

uint64_t hm_certificate_choose(const struct hm_table *table, struct hm_bytes site,
                               struct hm_buf *text)
{
    return hm_certificate_choose_with(table, site, text, decode_expiry);
}
