/* The request for the join tokens whose expiry is no surprise. The released message tokens_reply
 * lacks the time at which a token was created. */
#pragma once

#include <stdint.h>

/* A token is reported this long before it expires. */
#define HM_TOKEN_WARNING_MS (UINT64_C(30) * 24 * 3600 * 1000)

/* A request to the role `control`, without a body. Returns a JSON object
 * whose keys are the ids of the tokens with a lifetime of at most HM_TOKEN_WARNING_MS. */
#define HM_SHORT_LIVED_TOKENS_REQUEST 48u
