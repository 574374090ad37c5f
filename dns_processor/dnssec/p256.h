/* ECDSA with curve P-256 and SHA-256 (RFC 6605), using the system's GnuTLS. The library is
 * loaded on first use, so servers without such keys neither depend on it nor spend memory on it. */
#pragma once

#include "core/base/bytes.h"

#define HM_P256_LIBRARY      "libgnutls.so.30"
#define HM_P256_SECRET_BYTES 32u
#define HM_P256_PUBLIC_BYTES 64u /* size of a public key: the point's x and y coordinates */

/* Returns true if the library is installed. */
bool hm_p256_is_available(void);

/* Creates a key. Returns false and leaves both arguments unchanged if the library is missing. */
HM_MUST_USE bool hm_p256_make(uint8_t secret[HM_P256_SECRET_BYTES],
                              uint8_t public_key[HM_P256_PUBLIC_BYTES]);

/* Returns true if the private and public keys match. Returns false if the library is missing. */
HM_MUST_USE bool hm_p256_is_pair(const uint8_t secret[HM_P256_SECRET_BYTES],
                                 const uint8_t public_key[HM_P256_PUBLIC_BYTES]);

/* Signs a message. The nonce is derived from key and message (RFC 6979), so equal messages get
 * equal signatures. The library must be installed, and the key valid. */
void hm_p256_sign(const uint8_t secret[HM_P256_SECRET_BYTES],
                  const uint8_t public_key[HM_P256_PUBLIC_BYTES], struct hm_bytes message,
                  uint8_t out[HM_P256_PUBLIC_BYTES]);
