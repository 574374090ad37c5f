/* Decides whether a zone also has Consul's names (`compat: consul`). All DNS servers of a zone must
 * give the same answers for one serial, but older releases do not know these names. So the zone has
 * them only while all dns nodes that name it support them: each says so with a record of scope
 * zones_consul, which has the key of its record in scope zones_named. Both records change together,
 * so the serial changes for every release. */
#pragma once

#include "dns_processor/role/zones/configured_zones.h"

#define HM_DNS_SCOPE_CONSUL "zones_consul"

/* Reads the records of a zone again, or with an empty `name` of all. True if answers change. */
bool hm_dns_consul_look(struct hm_dns_zones *zones, const struct hm_records *records,
                        struct hm_bytes name);
/* Makes the write that brings the records of this node in line with its configuration, allocated in
 * `arena`. False: nothing has to be written. */
bool hm_dns_consul_write(const struct hm_records *records, const struct hm_dns_self *self,
                         const struct hm_dns_zones *zones, struct hm_arena *arena,
                         struct hm_module_write *out);
