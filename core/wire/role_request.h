/* Requests to a role. A message role_call contains the role, a request number and a body. */
#pragma once

#include "core/wire/message.h"

/* The maximum size of a request, and of a response. */
#define HM_ROLE_REQUEST_BYTES_MAX (1u << 20)

/* Extracts a role request. Returns false if `message` is not a role request. */
bool hm_role_request_unwrap(const struct hm_message *message, struct hm_role_call *out);

/* Returns `answer`, or an error if its data exceeds HM_ROLE_REQUEST_BYTES_MAX. Receivers apply this
 * check too, because an attacker may send more, and parsed JSON needs up to a hundred times as
 * much memory. */
struct hm_answer hm_role_answer_bounded(struct hm_answer answer);
