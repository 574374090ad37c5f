/* Committed secrets that only DNS nodes can decrypt: TSIG keys and DNSSEC signing keys.
 *
 * They are records in scope dns.secrets, with the key "KIND NAME". Every control node and nginx
 * instance has all records, so the values are encrypted with a random secret that only DNS nodes
 * have. The first DNS node that needs the secret generates it, and commits its fingerprint in the
 * record "secret" of the same scope; if two nodes race, the committed fingerprint wins. The other
 * DNS nodes fetch the secret and store it in their data directories. If all copies of the secret
 * are lost, so are the keys. */
#pragma once

#include "dns_processor/role/plugin_scopes.h"

#include <hivemind/base.h>
#include <hivemind/module.h>

#define HM_DNS_KEY_KIND_TSIG   "tsig"
#define HM_DNS_KEY_KIND_DNSSEC "dnssec"
#define HM_DNS_KEY_BYTES_MAX   4096u /* limit for the size of a key */

struct hm_dns;

/* Returns true if this node has the secret and can therefore read and add keys. Otherwise starts
 * fetching the secret; once it arrives, the subsystems' `changed` hook is called with scope
 * dns.secrets.
 */
bool hm_dns_keys_ready(struct hm_dns *dns);

/* Returns true if no known DNS node has the secret. */
bool hm_dns_keys_lost(const struct hm_dns *dns);
/* Returns true while this node lacks the secret and has not queried all other DNS nodes yet. */
bool hm_dns_keys_are_being_fetched(const struct hm_dns *dns);

/* Returns the record of a key, or NULL. The pointer is valid until the records change. */
const struct hm_module_record *hm_dns_keys_find(const struct hm_dns *dns, const char *kind,
                                                struct hm_bytes name);
/* Decrypts a key into `out` (HM_DNS_KEY_BYTES_MAX bytes), which the caller must wipe. Returns
 * the key's size, or 0 if this node cannot decrypt it. */
size_t hm_dns_keys_open(const struct hm_dns *dns, const struct hm_module_record *record,
                        uint8_t *out);

/* Returns true if the key must be replaced now: a revoked node has it, and the other DNS nodes
 * have had time to fetch the secret that will encrypt the replacement. `record` may be NULL. */
bool hm_dns_keys_replaces(const struct hm_dns *dns, const struct hm_module_record *record);

/* Adds a key change to `write`, which needs capacity for two more conditions on the secret.
 * Empty `bytes` remove the key; otherwise hm_dns_keys_ready must be true. */
void hm_dns_keys_change(const struct hm_dns *dns, const char *kind, struct hm_bytes name,
                        struct hm_bytes bytes, struct hm_arena *arena,
                        struct hm_module_write *write);
