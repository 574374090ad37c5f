/* The setting `update` of a zone: which keys may change which records by DNS UPDATE (RFC 2136). */
#pragma once

#include "core/conf/tree.h"
#include "dns_processor/wire/name.h"

#include <hivemind/base.h>

/* Name of the committed option (zone_options.h). */
#define HM_DNS_OPTION_UPDATE "update"

/* What one key may update. */
struct hm_dns_grant {
    struct hm_dns_name key;
    struct hm_dns_name *names; /* full names; a label `*` matches any number of labels */
    uint32_t name_count;       /* number of `names`; 0: all names of the zone are allowed */
    uint16_t *types;
    uint32_t type_count; /* number of `types`; 0: all types are allowed */
};

struct hm_dns_grants {
    struct hm_dns_grant *items;
    uint32_t count;
};

extern const struct hm_conf_schema hm_dns_update_schema;
/* Validates and encodes `update`. Callback for hm_dns_options.read. */
void hm_dns_grants_option(const struct hm_conf_node *zone, struct hm_buf *value,
                          struct hm_conf_errors *errors);

/* Parses the value of the option, which is not trusted, into `arena`. Returns false if it is
 * invalid. */
bool hm_dns_grants_read(struct hm_bytes value, struct hm_arena *arena, struct hm_dns_grants *out);

/* Returns true if the key has at least one grant in the zone. */
bool hm_dns_grants_have_key(const struct hm_dns_grants *grants, const struct hm_dns_name *key);
/* Returns true if the key may change records of `type` at `name`. Type 0 checks only the name. */
bool hm_dns_grants_allow(const struct hm_dns_grants *grants, const struct hm_dns_name *key,
                         const struct hm_dns_name *name, uint16_t type);
