/* Transfers of zones to secondary servers: checks who may transfer a zone, and logs it. */
#pragma once

#include "modules/dns/transfer/secondaries.h"

struct hm_dns;

/* Returns the name of the configured zone that currently owns the zone or reverse zone `apex`.
 * Call only from the node's thread. */
const char *hm_dns_transfers_zone(const struct hm_dns *dns, const struct hm_dns_name *apex);
/* Returns the `transfer` setting that applies to `apex`, or NULL if there is none. */
const struct hm_dns_secondaries *hm_dns_transfers_secondaries(const struct hm_dns *dns,
                                                              const struct hm_dns_name *apex);
