/* The key of an instance in a host's files, which identify instances only by a name and a port. */
#pragma once

#include "core/wire/message.h"

/* Returns the service's name, or a hash if `address` is set or `state` is nonzero. `address` is the
 * custom address of the instance. The keys are stored, so the result must never change. */
struct hm_name hm_instance_key(const struct hm_name *service, const struct hm_addr *address,
                               uint64_t state);
/* Appends KEY:PORT, a single word that identifies an instance on its host. */
void hm_instance_key_print(const struct hm_name *service, const struct hm_addr *address,
                           uint16_t port, struct hm_buf *out);
/* Returns true if the key is a hash, and not the name of the service. */
[[nodiscard]] bool hm_instance_key_is_hash(const struct hm_name *key);
