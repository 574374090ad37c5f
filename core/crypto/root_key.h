/* The root key of a cluster (Ed25519, RFC 8032), which is its only trust anchor. The public half is
 * part of each line of the cluster key file. The private half is the file root.key, which only
 * control nodes have. No I/O: the caller provides random bytes. */
#pragma once

#include "core/crypto/node_key.h"

#define HM_ROOT_KEY_TEXT_BYTES 71 /* "root:", 64 hex digits, a newline, a NUL */

/* Contexts of signatures. A signature is valid only in the context for which it was made. */
#define HM_ROOT_SIGNS_CERTIFICATE "hivemind control certificate"
#define HM_ROOT_SIGNS_ENROLLMENT  "hivemind enrollment answer"
#define HM_ROOT_SIGNS_TOKEN       "hivemind offline token"

/* All zero: there is no key. */
struct hm_root_key {
    uint8_t public_key[HM_PUBLIC_KEY_BYTES];
    uint8_t secret[64]; /* the private key, which begins with the seed; must be wiped */
};

/* The public root keys that a node trusts. The second key is zero, except during a rotation. */
struct hm_roots {
    uint8_t keys[2][HM_PUBLIC_KEY_BYTES];
};

/* Generates the key from random bytes of a secure source. */
void hm_root_key_init(struct hm_root_key *key, const uint8_t seed[HM_KEY_BYTES]);
void hm_root_key_fini(struct hm_root_key *key);
bool hm_root_key_is_set(const struct hm_root_key *key);
/* Parses the text of root.key: "root:", the seed as 64 hex digits, and optional white space.
 * HM_BAD_BYTES for anything else; `out` is then unchanged. */
HM_MUST_USE enum hm_status hm_root_key_parse(struct hm_bytes text, struct hm_root_key *out);
/* Formats the text of root.key. The caller wipes the text. */
void hm_root_key_format(const struct hm_root_key *key, char text[HM_ROOT_KEY_TEXT_BYTES]);
/* Signs `context`, a zero byte and `text`. */
void hm_root_key_sign(const struct hm_root_key *key, const char *context, struct hm_bytes text,
                      uint8_t signature[HM_SIGNATURE_BYTES]);

/* Returns the public root keys of a cluster key file; all zero for a plain key. */
struct hm_roots hm_roots_of(const struct hm_key *key);
/* Returns true if `key` is the private key of one of the roots. */
bool hm_roots_include(const struct hm_roots *roots, const struct hm_root_key *key);
/* Returns true if one of the roots signed `text` in this context. `signature` may have any size. */
HM_MUST_USE bool hm_roots_verify(const struct hm_roots *roots, const char *context,
                                 struct hm_bytes text, struct hm_bytes signature);

/* A control certificate is the root key's signature of a cluster id (0 during the bootstrap) and
 * the id of a node key. It proves that the holder of the node key is a control node. */
void hm_certificate_issue(const struct hm_root_key *key, uint64_t cluster,
                          const struct hm_id *key_id, uint8_t certificate[HM_SIGNATURE_BYTES]);
HM_MUST_USE bool hm_certificate_verify(const struct hm_roots *roots, uint64_t cluster,
                                       const struct hm_id *key_id, struct hm_bytes certificate);
