/* The virtual hosts that the log has rejected, as the result of a host config reports them. */
#pragma once

#include "core/wire/message.h"

/* Tells the user that a service with a rejected claim retains the names that it had. */
#define HM_VHOSTS_ARE_KEPT "earlier virtual hosts are kept"

/* Returns the message that the members of a cluster at the feature level `level` can read. The
 * message points into `refusals` and `arena`. */
struct hm_message hm_service_refusals_to_message(const struct hm_service_refusals *refusals,
                                                 uint32_t level, struct hm_arena *arena);
/* Decodes a result of any feature level. The list points into `encoded` and `arena`, and is empty
 * if `encoded` is empty or invalid. Below level 13, a service has only its first rejected virtual
 * host, which can be shortened. */
struct hm_service_refusals hm_service_refusals_decode(struct hm_bytes encoded,
                                                      struct hm_arena *arena);
