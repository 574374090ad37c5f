/* Creates the certificates of a private CA, with nginx's OpenSSL. All keys use P-256, and all
 * times are Unix milliseconds. */
#pragma once

#include "ngx_hivemind/https/certificate.h"

/* 32 bytes as in "3F:9A", and a NUL. */
constexpr size_t HM_FINGERPRINT_TEXT_BYTES = 96;

/* Creates a root and an issuer, which both permit only TLS servers in `zone`. Appends the root's
 * certificate to `root`, and the issuer's certificate and key to `issuer`, as PEM text. The root's
 * key is wiped, because some clients ignore the constraints of a root. Returns false if `zone` is
 * not a domain name, or OpenSSL fails; the buffers must then be discarded. */
[[nodiscard]] bool hm_signing_create_ca(struct hm_bytes zone, hm_ms now, struct hm_buf *root,
                                        struct hm_buf *issuer);
/* Returns the expiry of a site's next certificate: in 90 days, or `previous_until` (0: none) if
 * that is later, but at most in 800 days. The clock may be behind, and the new certificate must
 * then still be valid for the clients. */
hm_ms hm_signing_choose_expiry(hm_ms now, hm_ms previous_until);
/* Appends a certificate for `site` with that expiry, the issuer's certificate, and the
 * site's new key, as PEM text. Returns false if `site` is not a valid virtual host, or OpenSSL
 * fails; `out` must then be discarded. */
[[nodiscard]] bool hm_signing_issue(const struct hm_certificate *issuer, struct hm_bytes site,
                                    hm_ms now, hm_ms previous_until, struct hm_buf *out);
/* Formats the SHA-256 fingerprint of the first certificate in `pem`. `out` is empty if there is no
 * certificate. */
void hm_signing_format_fingerprint(struct hm_bytes pem, char out[HM_FINGERPRINT_TEXT_BYTES]);
