/* The zone setting `transfer`: which secondaries may use AXFR and IXFR, and which receive
 * NOTIFY. Without this setting, all transfers are refused. */
#pragma once

#include "dns_processor/wire/name.h"

#include <hivemind/prefix_set.h>

/* The committed options (zone_options.h). "transfer": who may transfer the zone. */
#define HM_DNS_OPTION_TRANSFER "transfer"
/* "transfer_keys": the TSIG keys of "transfer" after the first. */
#define HM_DNS_OPTION_TRANSFER_KEYS "transfer_keys"

extern const struct hm_conf_schema hm_dns_transfer_schema;

/* If both addresses and keys are configured, a client must match both. */
struct hm_dns_secondaries {
    struct hm_prefix_set to;  /* networks that may transfer the zone; empty: any address */
    struct hm_dns_name *keys; /* TSIG keys */
    size_t key_count;         /* number of `keys`; 0: transfers need no signature */
    struct hm_addr *notify;   /* IP addresses and ports that receive NOTIFY messages */
    size_t notify_count;
};

/* Validates and encodes `transfer` with its first key. Callback for hm_dns_options.read. */
void hm_dns_secondaries_option(const struct hm_conf_node *zone, struct hm_buf *value,
                               struct hm_conf_errors *errors);
/* Encodes the remaining keys, which are committed as a separate option. */
void hm_dns_secondaries_keys_option(const struct hm_conf_node *zone, struct hm_buf *value,
                                    struct hm_conf_errors *errors);
/* Parses the values of both options; `more` may be empty. Returns false and leaves `out`
 * unchanged if the format is unknown. */
HM_MUST_USE bool hm_dns_secondaries_read(struct hm_bytes value, struct hm_bytes more,
                                         struct hm_dns_secondaries *out);
/* Returns true if a request signed with `key` (NULL if unsigned) meets the TSIG requirement. */
bool hm_dns_secondaries_accept_key(const struct hm_dns_secondaries *secondaries,
                                   const struct hm_dns_name *key);
void hm_dns_secondaries_fini(struct hm_dns_secondaries *secondaries);
