/* The table of zone options: settings that are not part of zone_settings (messages.def). Each
 * option is committed as a separate record with the key "ZONE NAME" in the scope dns.zone_options,
 * and is read with hm_dns_zone_option. A missing record means the default value. A node
 * ignores unknown options, and keeps the previous value if it cannot parse a new one. */
#pragma once

#include "dns_processor/answers/zone_builder.h"

struct hm_dns_option {
    const char *name; /* name in the record's key, and usually in the configuration */
    /* Encodes a zone's setting as the committed value. Equal settings give equal bytes, and the
     * default gives no bytes. Adds errors to `errors`. NULL if the option does not come from the
     * configuration, so that a reload does not change it. */
    void (*read)(const struct hm_conf_node *zone, struct hm_buf *value,
                 struct hm_conf_errors *errors);
};

#define HM_DNS_OPTIONS_MAX 32u
extern const struct hm_dns_option hm_dns_options[]; /* ends with a row without a name */

/* "dnssec": the zone is signed. The value has the algorithm, the maximum age of a key in days, and
 * "compact", separated by spaces.
 * "signing": the state of its keys (modules/dns/dnssec/rollover_stages.h). */
#define HM_DNS_OPTION_SIGNING "signing"

/* "sources": words such as "records cluster". */
#define HM_DNS_OPTION_SOURCES "sources"
/* Parses the value of "sources". Returns false and leaves `out` unchanged if it is unknown. */
bool hm_dns_sources_read(struct hm_bytes words, enum hm_dns_sources *out);

/* "secondary": the primary servers of the zone (primaries.h); the option `sources` is "secondary"
 * then. */
#define HM_DNS_OPTION_SECONDARY "secondary"
/* Returns the `secondary` source in a zone's configuration, or NULL if there is none. */
const struct hm_conf_node *hm_dns_primaries_find(const struct hm_conf_node *zone);

/* "records_from": the roles whose records the zone serves (<hivemind/dns_records.h>), in order of
 * precedence and separated by spaces; "-" for none. */
#define HM_DNS_OPTION_RECORDS_FROM "records_from"
#define HM_DNS_FEDERATION_ROLE     "dc" /* the default role for federation */
#define HM_DNS_RECORD_ROLES_MAX    8u
struct hm_dns_record_roles {
    struct hm_name items[HM_DNS_RECORD_ROLES_MAX];
    size_t count;
};
/* Parses the value of "records_from". An empty value gives the default. */
struct hm_dns_record_roles hm_dns_record_roles_read(struct hm_bytes value);

/* "show": tag_filter.h. */
/* "soa": zone_timers.h. */
#define HM_DNS_OPTION_SOA "soa"
/* "host_names": "yes" if hosts are also published as HOST.ZONE, otherwise "no". */
#define HM_DNS_OPTION_HOST_NAMES "host_names"
/* "file": the current generation of the zone file's content (zone_blocks.h). */
#define HM_DNS_OPTION_FILE "file"
/* "serial": base of the zone's serial (serials.c). */
#define HM_DNS_OPTION_SERIAL "serial"

/* Returns the option with this name, or NULL if it is unknown. */
const struct hm_dns_option *hm_dns_option_find(struct hm_bytes name);
