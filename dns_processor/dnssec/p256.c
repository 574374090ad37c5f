#include "dns_processor/dnssec/p256.h"

#include "core/io/os/library_loader.h"

#include <gnutls/abstract.h>
#include <gnutls/crypto.h>
#include <string.h>

#define SCALAR_BYTES 32u /* size of one of the two numbers of a point or a signature */

/* The GnuTLS symbols to load. */
#define FUNCTIONS(F)                  \
    F(gnutls_privkey_init)            \
    F(gnutls_privkey_deinit)          \
    F(gnutls_privkey_generate)        \
    F(gnutls_privkey_export_ecc_raw2) \
    F(gnutls_privkey_import_ecc_raw)  \
    F(gnutls_privkey_verify_params)   \
    F(gnutls_privkey_sign_data2)      \
    F(gnutls_decode_rs_value)         \
    F(gnutls_free)

struct library {
    FUNCTIONS(HM_LIBRARY_MEMBER)
};

static bool load_gnutls(struct library *out)
{
    static const char *const names[] = {FUNCTIONS(HM_LIBRARY_NAME)};
    return hm_load_library(HM_P256_LIBRARY, names, HM_COUNT(names), out);
}

bool hm_p256_is_available(void)
{
    struct library library;
    return load_gnutls(&library);
}

/* Converts a number to its fixed size. The library omits leading zeros, or adds one. */
static void pad_number(const struct library *library, gnutls_datum_t *from,
                       uint8_t out[SCALAR_BYTES])
{
    size_t extra = from->size > SCALAR_BYTES ? from->size - SCALAR_BYTES : 0;
    size_t size = from->size - extra;
    memset(out, 0, SCALAR_BYTES - size);
    memcpy(out + SCALAR_BYTES - size, from->data + extra, size);
    hm_wipe(from->data, from->size);
    (*library->gnutls_free)(from->data);
}

bool hm_p256_make(uint8_t secret[HM_P256_SECRET_BYTES], uint8_t public_key[HM_P256_PUBLIC_BYTES])
{
    struct library library;
    gnutls_privkey_t key;
    gnutls_ecc_curve_t curve;
    gnutls_datum_t x;
    gnutls_datum_t y;
    gnutls_datum_t k;
    if (!load_gnutls(&library)) {
        return false;
    }
    bool made =
        library.gnutls_privkey_init(&key) == 0 &&
        library.gnutls_privkey_generate(key, GNUTLS_PK_ECDSA,
                                        GNUTLS_CURVE_TO_BITS(GNUTLS_ECC_CURVE_SECP256R1), 0) == 0 &&
        library.gnutls_privkey_export_ecc_raw2(key, &curve, &x, &y, &k, GNUTLS_EXPORT_FLAG_NO_LZ) ==
            0;
    HM_ASSERT(made && curve == GNUTLS_ECC_CURVE_SECP256R1);
    pad_number(&library, &x, public_key);
    pad_number(&library, &y, public_key + SCALAR_BYTES);
    pad_number(&library, &k, secret);
    library.gnutls_privkey_deinit(key);
    return true;
}

bool hm_p256_is_pair(const uint8_t secret[HM_P256_SECRET_BYTES],
                     const uint8_t public_key[HM_P256_PUBLIC_BYTES])
{
    struct library library;
    gnutls_privkey_t key;
    gnutls_datum_t x = {(uint8_t *)public_key, SCALAR_BYTES};
    gnutls_datum_t y = {(uint8_t *)public_key + SCALAR_BYTES, SCALAR_BYTES};
    gnutls_datum_t k = {(uint8_t *)secret, HM_P256_SECRET_BYTES};
    if (!load_gnutls(&library) || library.gnutls_privkey_init(&key) != 0) {
        return false;
    }
    bool is_pair =
        library.gnutls_privkey_import_ecc_raw(key, GNUTLS_ECC_CURVE_SECP256R1, &x, &y, &k) == 0 &&
        library.gnutls_privkey_verify_params(key) == 0;
    library.gnutls_privkey_deinit(key);
    return is_pair;
}

void hm_p256_sign(const uint8_t secret[HM_P256_SECRET_BYTES],
                  const uint8_t public_key[HM_P256_PUBLIC_BYTES], struct hm_bytes message,
                  uint8_t out[HM_P256_PUBLIC_BYTES])
{
    struct library library;
    gnutls_privkey_t key;
    gnutls_datum_t x = {(uint8_t *)public_key, SCALAR_BYTES};
    gnutls_datum_t y = {(uint8_t *)public_key + SCALAR_BYTES, SCALAR_BYTES};
    gnutls_datum_t k = {(uint8_t *)secret, HM_P256_SECRET_BYTES};
    gnutls_datum_t data = {(uint8_t *)message.data, (unsigned)message.size};
    gnutls_datum_t signature;
    gnutls_datum_t r;
    gnutls_datum_t s;
    bool done =
        load_gnutls(&library) && library.gnutls_privkey_init(&key) == 0 &&
        library.gnutls_privkey_import_ecc_raw(key, GNUTLS_ECC_CURVE_SECP256R1, &x, &y, &k) == 0 &&
        library.gnutls_privkey_sign_data2(key, GNUTLS_SIGN_ECDSA_SHA256,
                                          GNUTLS_PRIVKEY_FLAG_REPRODUCIBLE, &data,
                                          &signature) == 0 &&
        library.gnutls_decode_rs_value(&signature, &r, &s) == 0;
    HM_ASSERT(done);
    pad_number(&library, &r, out);
    pad_number(&library, &s, out + SCALAR_BYTES);
    (*library.gnutls_free)(signature.data);
    library.gnutls_privkey_deinit(key);
}
