/* Delegations: child zones on other servers, for which this server returns referrals. A zone is
 * delegated to the DNS nodes that serve it if this node does not, or to the targets of static NS
 * records. If `cluster` is the first source of the parent zone, NS records do not apply to names
 * that the cluster uses. Reverse queries are answered locally, because every DNS node has all
 * addresses; reverse zones are delegated only in zone images. */
#pragma once

#include "core/base/hash_index.h"
#include "dns_processor/answers/name_pairs.h"
#include "dns_processor/answers/view.h"
#include "dns_processor/role/zones/configured_zones.h"
#include <hivemind/module.h>

struct hm_dns_delegation {
    const char *name; /* name of the delegated zone */
    struct hm_dns_zone_settings
        zone;       /* settings of the zone; for a reverse zone, of its forward zone */
    uint64_t index; /* log index of the committed zone; 0: the delegation comes from NS records */
    bool is_secondary; /* it is a secondary zone */
};

/* A zeroed struct is valid and empty. */
struct hm_dns_delegations {
    struct hm_dns_delegation *items;
    size_t count;
    struct hm_index by_name;
    struct hm_arena arena; /* holds the data of `items` */
    /* Some name below an apex has NS records. Otherwise no service or virtual host can affect the
     * delegations. */
    bool has_ns_records;
    /* For zone images: the source of the services that take precedence over NS records. NULL
     * selects the live catalog. */
    const struct hm_dns_view *view;
};

/* Reads the committed zones and their servers again. Returns true if the delegations have
 * changed. */
bool hm_dns_delegations_reload(struct hm_dns_delegations *delegations,
                               const struct hm_dns_zones *own, struct hm_module_ctx *ctx);
/* Returns true if the zones in `own` may contain a delegation to `zone` or to its reverse zones. */
bool hm_dns_delegations_concern(const struct hm_dns_delegations *delegations,
                                const struct hm_dns_zones *own, struct hm_bytes zone);
/* Returns true if the change of a record of scope dns.zone_records may change the delegations. */
bool hm_dns_delegations_differ(const struct hm_dns_delegations *delegations,
                               const struct hm_dns_zones *own, struct hm_module_ctx *ctx,
                               struct hm_bytes key);
/* Return true if adding or removing a service or virtual host may change the delegations. */
bool hm_dns_delegations_differ_by_service(const struct hm_dns_zones *own, struct hm_module_ctx *ctx,
                                          const struct hm_dns_pairs *vhosts,
                                          const struct hm_name *service);
bool hm_dns_delegations_differ_by_vhost(const struct hm_dns_zones *own, struct hm_module_ctx *ctx,
                                        struct hm_bytes vhost);
/* Returns true if one of the delegated zones has its settings from the zone `name`. */
bool hm_dns_delegations_has(const struct hm_dns_delegations *delegations, struct hm_bytes name);
/* Appends the delegations to the configs of our own zones; the result is in `arena`, or `own`. */
struct hm_dns_zone_config *hm_dns_delegations_configs(const struct hm_dns_delegations *delegations,
                                                      struct hm_dns_zone_config *own, size_t count,
                                                      struct hm_arena *arena);
void hm_dns_delegations_fini(struct hm_dns_delegations *delegations);
