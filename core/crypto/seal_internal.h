/* Primitives for sealing and opening frames. Internal to core/crypto. */
#pragma once

#include "core/crypto/seal.h"

#define HM_SEAL_COUNTER_MAX ((UINT64_C(1) << 48) - 1)

/* Little-endian numbers. */
void hm_seal_put_le(uint8_t *out, uint64_t value, size_t bytes);
uint64_t hm_seal_get_le(const uint8_t *in, size_t bytes);

/* Writes the sealed payload and its tag. */
void hm_seal_seal(const uint8_t *subkey, uint64_t counter, struct hm_bytes head,
                  struct hm_bytes payload, uint8_t *out);
/* Decrypts `sealed`, which must include the tag, and appends the plaintext. Returns false, and
 * appends nothing, if authentication fails. */
bool hm_seal_unseal(const uint8_t *subkey, uint64_t counter, struct hm_bytes head,
                    struct hm_bytes sealed, struct hm_buf *out);

struct hm_seal_header {
    uint32_t key_id;
    uint64_t cluster;
    uint64_t salt;
    uint64_t counter;
};

/* Takes the counter for the next frame. */
uint64_t hm_seal_next_counter(struct hm_sealer *sealer);
/* Writes the HM_SEAL_HEADER_BYTES of the next frame, and returns its counter. */
uint64_t hm_seal_put_header(struct hm_sealer *sealer, uint8_t kind, uint64_t cluster, uint8_t *out);
struct hm_seal_header hm_seal_get_header(const uint8_t *in);
/* hm_seal_unseal with the key that any holder of the cluster key derives from `header`. Returns the
 * bytes of the first or second cluster key, whichever the header names; NULL: nothing opened. */
const uint8_t *hm_seal_unseal_shared(const struct hm_key *key, const struct hm_seal_header *header,
                                     struct hm_bytes head, struct hm_bytes sealed,
                                     struct hm_buf *out);
