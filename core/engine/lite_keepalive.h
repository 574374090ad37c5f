/* Checks the keepalive of a lite host, by itself and against its lease, which may be NULL. */
#pragma once

#include "core/engine/lite_keeper.h"

/* What is wrong with a keepalive, as a sentence for the lite host; NULL: nothing. Its config,
 * completed with an address if it has none, is appended to `config`. `from`: the address at which
 * others reach the sender. */
const char *hm_lite_keepalive_read(const struct hm_keepalive *alive, const struct hm_addr *from,
                                   struct hm_buf *config);

/* Must the lite host send a newer version? It must if consumers already have this one and its
 * content may have changed: they would ignore it. Its address may have changed, which only the
 * keeper sees, so without a lease here the host has to send a new version; also if its calls start
 * again from a lower number. The answer to a keepalive that the network repeated is ignored by the
 * host. */
bool hm_lite_keepalive_is_stale(const struct hm_lease *lease, const struct hm_version *newest,
                                const struct hm_keepalive *alive, struct hm_bytes config);

/* Does another process with the same id hold the lease? Two hivemind-lite of one device have the
 * same id. Each sends the latest version that it knows, so a keepalive of a host that was kept
 * before and is behind the lease is from a second process. A host that has just started may only
 * have a clock that was set back. */
bool hm_lite_keepalive_is_second(const struct hm_lease *lease, const struct hm_keepalive *alive);

/* Was this keepalive, or a later one, heard before? Anybody could send it again from elsewhere. */
bool hm_lite_keepalive_is_repeated(const struct hm_lease *lease, const struct hm_keepalive *alive);
