/* Join tokens as the replicated state has them: records of scope tokens.
 *
 * A token stands under its id in eight hex digits (message token_record) with the public half of
 * its signing key alone: neither the log nor a backup of it lets anybody join. Behind it, under
 * ID/MACHINE, stand the machines that have used it (message request_enroll). */
#pragma once

#include "core/state/state.h"

#define HM_STATE_TOKEN_USES_MAX 1000u
#define HM_STATE_TOKEN_LASTS_MS (7u * 24u * 3600u * 1000u)

/* The id of a token: the first 4 bytes of its public key, lowest first. `public_key` has 32
 * bytes. */
uint32_t hm_state_token_id(struct hm_bytes public_key);

/* Would this enrolment be refused at that log time? Then `out` says why, and the request need not
 * go into the log. */
bool hm_state_refuses_enroll(const struct hm_state *state, const struct hm_request_enroll *request,
                             uint64_t time_ms, struct hm_outcome *out);

/* Revokes the token by which this key has come. If that was for several machines, `text` gets a
 * line, unless it is NULL. */
void hm_state_end_token_of(struct hm_state *state, struct hm_id key, struct hm_buf *text,
                           struct hm_outcome *out);

/* All tokens, for people, into `arena`. */
void hm_view_tokens(const struct hm_view *view, uint64_t time_ms, struct hm_arena *arena,
                    struct hm_tokens_reply *out);
