/* DNSSEC: creates, renews and replaces the keys of signed zones, in the steps of
 * dnssec/rollover_stages.h, which are committed. */
#pragma once

#include "dns_processor/dnssec/signed_zone.h"
#include "dns_processor/role/subsystems.h"

/* Sets the signers in the configs of this node's zones. They are valid until the next call. A
 * zone whose keys this node cannot read yet becomes pending, because resolvers would reject
 * unsigned answers as bogus. */
void hm_dns_signing_configure(struct hm_dns *dns, struct hm_dns_zone_config *configs);

/* Adds the keys for DS records to the configs of all zones that the cluster signs, also on other
 * servers; allocated in `arena`. */
void hm_dns_signing_delegate(const struct hm_dns *dns, struct hm_dns_zone_config *configs,
                             size_t count, struct hm_arena *arena);

/* Stores the zone's signer in `*out`, or NULL if the zone is unsigned. Returns false if the zone
 * is signed but this node does not have its keys yet. */
bool hm_dns_signing_find(const struct hm_dns *dns, const char *zone,
                         const struct hm_dnssec_signer **out);
