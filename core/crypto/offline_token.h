/* Offline tokens, and the letters by which a joining node proves that it may be admitted. No I/O.
 *
 * An offline token carries its terms in a certificate that the root key has signed, so creating one
 * needs no running node. The leader records the token at its first use. */
#pragma once

#include "core/crypto/root_key.h"
#include "core/crypto/token_text.h"

/* Maximum size of a token's roles, so that they fit into a datagram. */
#define HM_TOKEN_ROLES_BYTES 256u

/* Creates an offline token from a random `seed`. `terms->public_key` is ignored. The roles have at
 * most HM_TOKEN_ROLES_BYTES, as hm_token_roles_bytes() counts them (asserted). `names` is a valid
 * name list (core/service/name_list.h) or HM_NAMES_ANY. */
void hm_token_issue(const struct hm_root_key *root, const struct hm_token_terms *terms,
                    struct hm_bytes names, const uint8_t seed[HM_TOKEN_SEED_BYTES],
                    struct hm_token *out);
size_t hm_token_roles_bytes(const struct hm_token_terms *terms);
static inline struct hm_bytes hm_token_certificate(const struct hm_token *token)
{
    return (struct hm_bytes){token->certificate, token->certificate_size};
}
/* Decodes a certificate into `arena`, without verifying it. False: it is malformed. */
HM_MUST_USE bool hm_token_read_terms(struct hm_bytes certificate, struct hm_arena *arena,
                                     struct hm_token_terms *out);
/* Returns the name list of a certificate as a view, or HM_NAMES_ANY. Verifies nothing. */
struct hm_bytes hm_token_read_names(struct hm_bytes certificate);
/* Returns true if one of the roots signed this certificate for the token with this public key. */
HM_MUST_USE bool hm_token_is_certified(const struct hm_roots *roots, struct hm_bytes certificate,
                                       struct hm_bytes public_key);

/* Each of these appends a message signed_endorsement, which follows the joins of the node with
 * `key`. */
void hm_endorsement_put_token(const struct hm_token *token, const struct hm_node_key *key,
                              struct hm_buf *out);
void hm_endorsement_put_root(const struct hm_root_key *root, const struct hm_node_key *key,
                             struct hm_buf *out);
void hm_endorsement_put_nginx(const struct hm_node_key *daemon, const struct hm_node_key *key,
                              struct hm_buf *out);
/* Verifies all signatures of such an endorsement, and that its public key has its key id. The state
 * machine decides whether the token or the daemon may admit that key. */
HM_MUST_USE bool hm_endorsement_is_authentic(const struct hm_endorsement *endorsement,
                                             const struct hm_roots *roots);
