/* Committed secrets that only dns nodes can decrypt: TSIG keys, and the keys that sign zones.
 *
 * They are records of scope dns_keys, with the keys "KIND NAME". Every control node and nginx has
 * all records, so the values are encrypted with a random secret that only dns nodes have. The first
 * dns node that needs the secret creates it, and stores its fingerprint in the record "secret" of
 * the same scope; if two nodes do so at the same time, the record decides. Other dns nodes ask for
 * the secret, and each stores it in its data directory. If no node has the secret any more, the
 * keys are lost. */
#pragma once

#include "core/base/arena.h"
#include <hivemind/module.h>

#define HM_DNS_SCOPE_KEYS      "dns_keys"
#define HM_DNS_KEY_KIND_TSIG   "tsig"
#define HM_DNS_KEY_KIND_DNSSEC "dnssec"
#define HM_DNS_KEY_BYTES_MAX   4096u /* limit for the size of a key */

struct hm_dns;

/* True if this node has the secret, so that it can read and add keys. False: it gets the secret,
 * and then calls `changed` of the parts with a note of scope dns_keys. */
bool hm_dns_keys_ready(struct hm_dns *dns);

/* True if no known dns node has the secret. */
bool hm_dns_keys_lost(const struct hm_dns *dns);
/* True while this node lacks the secret, and has not asked all others yet. */
bool hm_dns_keys_are_sought(const struct hm_dns *dns);

/* Finds the record of a key; NULL: there is none. Valid until the records change. */
const struct hm_module_record *hm_dns_keys_find(const struct hm_dns *dns, const char *kind,
                                                struct hm_bytes name);
/* Decrypts a key into `out` (HM_DNS_KEY_BYTES_MAX bytes), which the caller must wipe. Returns its
 * size; 0: this node cannot decrypt it. */
size_t hm_dns_keys_open(const struct hm_dns *dns, const struct hm_module_record *record,
                        uint8_t *out);

/* True if a revoked machine knows the key, and the other dns nodes have had the time to fetch the
 * secret that its successor needs. `record` may be NULL. */
bool hm_dns_keys_replaces(const struct hm_dns *dns, const struct hm_module_record *record);

/* Adds the change of a key to a write, which needs room for two more conditions, of the secret.
 * Empty `bytes` remove the key; otherwise hm_dns_keys_ready must be true. */
void hm_dns_keys_change(const struct hm_dns *dns, const char *kind, struct hm_bytes name,
                        struct hm_bytes bytes, struct hm_arena *arena,
                        struct hm_module_write *write);
