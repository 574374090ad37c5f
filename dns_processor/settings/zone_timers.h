/* The zone settings `ttl` (TTLs of generated records) and `soa` (contact address and timers of
 * the SOA record). */
#pragma once

#include "dns_processor/answers/zone_builder.h"

#define HM_DNS_TTL_MAX 604800u /* maximum TTL in seconds: one week */

extern const struct hm_conf_schema hm_dns_ttl_schema;
/* Reads the setting `ttl`. */
void hm_dns_ttl_settings(const struct hm_conf_node *zone, struct hm_zone_settings *out,
                         struct hm_conf_errors *errors);

extern const struct hm_conf_schema hm_dns_soa_schema;
/* Values for zones without the setting `soa`. */
extern const struct hm_dns_soa_settings hm_dns_soa_defaults;

/* Validates and encodes `soa`. Callback for hm_dns_options.read. */
void hm_dns_soa_option(const struct hm_conf_node *zone, struct hm_buf *value,
                       struct hm_conf_errors *errors);
/* Parses the option value. Returns false and leaves `out` unchanged if it is invalid. */
HM_MUST_USE bool hm_dns_soa_read(struct hm_bytes value, struct hm_dns_soa_settings *out);
