/* Join tokens in the replicated state: records of scope tokens.
 *
 * A token is stored under its id in eight hex digits (message token_record), with only the public
 * half of its signing key: neither the log nor a backup lets anybody join. An offline token is
 * recorded at its first use or revocation, and the record stays until the token has expired. */
#pragma once

#include "core/state/state.h"

#define HM_TOKEN_DAY_MS          (UINT64_C(24) * 3600 * 1000)
#define HM_STATE_TOKENS_MAX      16384u
#define HM_STATE_TOKEN_YEAR_MS   (365 * HM_TOKEN_DAY_MS)
#define HM_STATE_CONTROLS_WANTED 3u /* a default token gives role control up to this number */

/* Returns a token's ID: the first 4 bytes of its public key, little-endian. */
uint32_t hm_state_token_id(struct hm_bytes public_key);
/* Validates a token's terms. Returns a static error message, or NULL if the terms are valid. */
const char *hm_token_terms_fault(const struct hm_token_terms *terms, bool offline);
/* Like hm_token_terms_fault(), for the combination of the terms with a valid name list. */
const char *hm_token_names_fault(const struct hm_token_terms *terms, struct hm_bytes names);
/* Returns "revoked", "expired" or "used up", or NULL if the token is still usable. */
const char *hm_token_end(const struct hm_token_record *token, uint64_t time_ms);

/* Decodes a token's record into `arena`. Returns false if there is no record. */
bool hm_view_token(const struct hm_view *view, uint32_t id, struct hm_arena *arena,
                   struct hm_token_record *out);
/* Lists all tokens, into `arena`. */
void hm_view_tokens(const struct hm_view *view, uint64_t time_ms, struct hm_arena *arena,
                    struct hm_tokens_reply *out);
/* Invalidates all tokens that have been issued for the name of this machine or of its nginx
 * instance, so that no such token restores a removed role. */
void hm_state_invalidate_named_tokens(struct hm_state *state, const struct hm_name *name,
                                      struct hm_outcome *out);
