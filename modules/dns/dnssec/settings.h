/* The zone setting `dnssec`. plugin.def declares its schema and its option. */
#pragma once

#include "dns_processor/role/subsystems.h"

/* Logs a warning for each zone of the section `dns` whose secondaries can keep a copy for longer
 * than its signatures are valid (RFC 6781, section 4.4.1). Adds no errors. */
void hm_dns_dnssec_warn_of_expiry(struct hm_dns *dns, const struct hm_conf_node *section,
                                  struct hm_conf_errors *errors);
