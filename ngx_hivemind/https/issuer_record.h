/* The record "issuer NAME" in scope `nginx.https`: which CA issued a site's certificate. The value
 * is the expiry time in decimal, the CA's hash in hexadecimal, and for a private CA a third word.
 */
#pragma once

#include "ngx_hivemind/https/certificate_records.h"

struct hm_issuer_record {
    hm_ms until_ms;   /* Unix time at which the certificate expires */
    uint64_t ca_hash; /* of an ACME CA's URL, or of a private CA's root */
    bool is_private;
};

/* Builds the change that stores the record in `arena`. */
struct hm_module_change hm_issuer_record_store(const struct hm_issuer_record *issuer,
                                               struct hm_bytes site, struct hm_arena *arena);
/* Returns false if the record is invalid or nullptr. Later releases may append words. */
[[nodiscard]] bool hm_issuer_record_read(const struct hm_module_record *record,
                                         struct hm_issuer_record *out);
