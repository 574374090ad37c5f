/* Builds signed zones from in-memory zone files, and parses the result with ldns. */
#pragma once

#include "dns_processor/dnssec/signed_zone.h"

#include <ldns/ldns.h>

/* Parses a zone whose text begins with its SOA record. */
struct hm_dns_image *dnssec_zone_read(const char *text);
/* All records of an image but the SOA, which comes first; to be freed with ldns_rr_list_deep_free.
 */
ldns_rr_list *dnssec_zone_records(const struct hm_dns_image *image);
/* Returns a deterministic key for a number. */
struct hm_dnssec_key dnssec_zone_key(uint8_t number);
/* dnssec_zone_signer returns a signer with the key for `number`, at this time in 2026. */
#define DNSSEC_ZONE_TIME 1780000000u
struct hm_dnssec_signer dnssec_zone_signer(uint8_t number);
