/* Hashes for ring positions, hash tables and checksums. The values are stable across machines
 * and releases. Only hm_siphash is suitable for security purposes. */
#pragma once

#include "core/base/bytes.h"

#include <hivemind/keyed_hash.h>

/* Returns a fast hash of an address, at a tenth of SipHash's cost, because nginx workers call it
 * about ten times per request. The values appear in sticky session cookies and in nginx's
 * routing table, and decide which instance gets a hash key. */
uint64_t hm_hash_addr(const struct hm_addr *addr);
/* Returns a case-insensitive hash of a name. */
uint64_t hm_hash_name_nocase(const struct hm_name *name);

/* Computes CRC-32C (RFC 3720, B.4). Pass 0 as `crc`, or the previous result to continue. */
uint32_t hm_crc32c(uint32_t crc, struct hm_bytes bytes);
