/* Decides whether a zone also serves Consul names (`compat: consul`). All DNS servers of a zone
 * must return the same answers for a given serial, so the names are served only while all of
 * them enable the setting. Each node declares this with a record in scope dns.zones_consul, under
 * the same key as its record in scope dns.zones_named. Both records change together, so that the
 * serial changes too. */
#pragma once

#include "dns_processor/role/zones/configured_zones.h"

#define HM_DNS_SCOPE_CONSUL "dns.zones_consul"

/* Rereads the records of zone `name`, or of all zones if `name` is empty. Returns true if DNS
 * answers change. */
bool hm_dns_consul_reload(struct hm_dns_zones *zones, const struct hm_records *records,
                          struct hm_bytes name);
/* Builds, in `arena`, the write that makes this node's records match its configuration. Returns
 * false if there is nothing to write. */
bool hm_dns_consul_write(const struct hm_records *records, const struct hm_dns_self *self,
                         const struct hm_dns_zones *zones, struct hm_arena *arena,
                         struct hm_module_write *out);
