/* Validates a lite client's keepalive, on its own and against the client's lease, which may be
 * NULL. */
#pragma once

#include "core/push/lite_leases.h"

/* Validates a keepalive. Returns an error message for the lite client, or NULL on success.
 * Appends the client's config to `config`, filling in the address if it is missing. `from` is
 * the address at which other nodes reach the sender. */
const char *hm_lite_keepalive_read(const struct hm_keepalive *alive, const struct hm_addr *from,
                                   struct hm_buf *config);

/* Returns true if the lite client must send a newer version. This is the case if consumers
 * already have this version but its content may have changed, because they would ignore the
 * update. Only the lease holder sees an address change, so a new version is required if there is no
 * local lease, or if the call number went backwards. The client ignores the reply to a
 * duplicated keepalive. */
bool hm_lite_keepalive_is_stale(const struct hm_lease *lease, const struct hm_version *newest,
                                const struct hm_keepalive *alive, struct hm_bytes config);

/* Returns true if another process with the same id holds the lease. Two hivemind-lite processes
 * on one device share an id. Each sends the latest version it has seen, so a keepalive that is
 * older than the lease, from a client that has held a lease before, comes from a second process.
 * A newly started client may just have a clock that went backwards. */
bool hm_lite_keepalive_is_other_process(const struct hm_lease *lease,
                                        const struct hm_keepalive *alive);

/* Returns true if this keepalive or a later one was already received, so that it may be a
 * replay. */
bool hm_lite_keepalive_is_repeated(const struct hm_lease *lease, const struct hm_keepalive *alive);
