/* The private CAs of zones, since feature level 13. Records in scope `nginx.https`:
 *
 * - "ca ZONE": the root's PEM text, a NUL, a byte that is 1 if the CA was exposed before the
 *   record was written, and the issuer's encrypted certificate and key.
 * - "on ZONE", with the value HM_PRIVATE_AUTHORITY: selects the CA for the sites in the zone.
 * - "trusted ZONE": all devices trust the root, so HTTP is redirected.
 * - "issuer NAME": see issuer_record.h. The same write must store the certificate. */
#pragma once

#include "ngx_hivemind/https/certificate_records.h"

#define HM_HTTPS_CA          "ca "
#define HM_HTTPS_TRUSTED     "trusted "
#define HM_PRIVATE_AUTHORITY "private"

constexpr size_t HM_PRIVATE_CAS_MAX = 16;

/* The parts of a CA's record, from which they are borrowed. */
struct hm_private_ca {
    struct hm_bytes zone;
    struct hm_bytes root;   /* PEM text; empty: the record is invalid */
    struct hm_bytes sealed; /* the issuer */
    uint64_t hash;          /* identifies the root */
    uint64_t index;         /* log index of the record */
    bool is_exposed;        /* a revoked machine may have the issuer's key */
};

/* Returns false if the zone has no CA. */
[[nodiscard]] bool hm_private_ca_find(const struct hm_https *https, struct hm_bytes zone,
                                      struct hm_private_ca *out);
/* Iterates over the CAs. Start with *cursor = 0. Returns false at the end. */
[[nodiscard]] bool hm_private_ca_next(const struct hm_https *https, size_t *cursor,
                                      struct hm_private_ca *out);
/* Returns true if this record "on ZONE" selects a private CA. `authority` may be nullptr. */
[[nodiscard]] bool hm_private_ca_is_selected(const struct hm_module_record *authority);
/* Finds the CA that this record "on ZONE" selects. `authority` may be nullptr. */
[[nodiscard]] bool hm_private_ca_find_selected(const struct hm_https *https,
                                               const struct hm_module_record *authority,
                                               struct hm_private_ca *out);
/* Finds the CA that has issued the site's stored certificate, without decrypting anything. */
[[nodiscard]] bool hm_private_ca_find_issuer(const struct hm_https *https, struct hm_bytes site,
                                             struct hm_private_ca *out);
/* Returns true if one of this node's secrets decrypts the issuer. */
[[nodiscard]] bool hm_private_ca_is_readable(const struct hm_https *https,
                                             const struct hm_private_ca *ca);

/* Returns the Unix time from which the root and the issuer are valid. */
hm_ms hm_private_ca_read_start(const struct hm_private_ca *ca);

/* Builds the change that stores a CA in `arena`. Uses `zone`, `root`, `sealed` and `is_exposed`. */
struct hm_module_change hm_private_ca_store(const struct hm_private_ca *ca, struct hm_arena *arena);

/* Writes the roots to the certificate table, from which the workers serve them. */
void hm_private_ca_publish_roots(const struct hm_https *https);
/* Encrypts an issuer again if further revocations would evict its secret. Requires the secret. */
void hm_private_ca_refresh_encryption(const struct hm_https *https);
