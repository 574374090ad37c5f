/* Parses and validates a PEM certificate with its chain and private key, using nginx's OpenSSL. */
#pragma once

#include "ngx_hivemind/routing/table/table.h"

#include <openssl/ssl.h>

/* Declares a buffer for a private key, which is wiped when it goes out of scope. */
#define HM_LOCAL_KEY(name) struct hm_buf name __attribute__((cleanup(hm_certificate_wipe))) = {0}
static inline void hm_certificate_wipe(struct hm_buf *text)
{
    OPENSSL_cleanse(text->data, text->size);
    hm_buf_fini(text);
}

#define HM_CERTIFICATE_NAMES_MAX 250u /* the most names that CAs put into one certificate */

struct hm_certificate {
    X509 *leaf;
    STACK_OF(X509) * chain;
    EVP_PKEY *key;
};

/* Parses PEM text with the leaf certificate first, the chain in any order, and the key. Returns
 * HM_BAD_ARGUMENT, with a message in `why`, if a part is missing or the key does not match. */
HM_MUST_USE enum hm_status hm_certificate_read(struct hm_bytes text, struct hm_certificate *out,
                                               struct hm_buf *why);
/* Returns true if `certificate`, which was read from `text`, has an intact chain, and OpenSSL's
 * security level permits serving it. Otherwise appends the reason to `why`. */
HM_MUST_USE bool hm_certificate_is_servable(struct hm_bytes text,
                                            const struct hm_certificate *certificate,
                                            struct hm_buf *why);
/* Creates an untrusted fallback certificate for clients that request no known site. Returns
 * false if out of memory. */
HM_MUST_USE bool hm_certificate_make(struct hm_certificate *out);
/* Frees the certificate. Accepts a zeroed struct. */
void hm_certificate_fini(struct hm_certificate *certificate);

/* The certificate details that are shown to the operator. */
struct hm_certificate_details {
    char issuer[64];
    uint64_t from_ms, until_ms; /* validity period, in Unix time */
};
/* Reads the details of the first certificate in `text`. Skips key parsing, so it is fast enough
 * for a thousand certificates. Returns `until_ms`, or 0 with `out` zeroed if there is none. */
uint64_t hm_certificate_details(struct hm_bytes text, struct hm_certificate_details *out);

struct hm_certificate_names {
    char names[HM_CERTIFICATE_NAMES_MAX]
              [HM_TABLE_VHOST_MAX + 1]; /* lower case; may start with "*." */
    size_t count;
    size_t left_out; /* number of names omitted as invalid or beyond the limit */
    bool is_alone;   /* the issuer's certificate is missing, although the leaf has a URL for it */
};
void hm_certificate_names(const struct hm_certificate *certificate,
                          struct hm_certificate_names *out);

/* The HM_ROUTE_VHOST key under which the certificate table holds the ACME challenge responses. */
#define HM_ACME_RESPONSES_KEY "proofs"
/* Likewise for the roots of the private CAs, as "#ZONE#PEM" for each zone. */
#define HM_PRIVATE_ROOTS_KEY "roots"

/* Copies a site's entry from the certificate table to `text`. Returns false if there is none. */
HM_MUST_USE bool hm_certificate_find(const struct hm_table *table, enum hm_route_kind kind,
                                     struct hm_bytes site, struct hm_buf *text);
/* Copies the site's certificate to `text` or, if it has expired, a valid wildcard certificate
 * for the parent domain. Returns the expiry time in Unix ms, or 0 if there is no certificate. */
HM_MUST_USE uint64_t hm_certificate_choose(const struct hm_table *table, struct hm_bytes site,
                                           struct hm_buf *text);
/* Returns the `until_ms` of hm_certificate_details. */
typedef uint64_t hm_certificate_expiry_reader(struct hm_bytes text);
/* Like hm_certificate_choose, for a caller that caches the expiry times. */
[[nodiscard]] uint64_t hm_certificate_choose_with(const struct hm_table *table,
                                                  struct hm_bytes site, struct hm_buf *text,
                                                  hm_certificate_expiry_reader *read_expiry);
