/* The default gateways of this machine, including standby gateways, for code that polls them. */
#pragma once

#include "core/base/ids.h"

#define HM_GATEWAYS_MAX 256u /* for each address family */

struct hm_gateway_list {
    struct hm_addr items[HM_GATEWAYS_MAX]; /* distinct, with port 0 */
    size_t count;
};

/* A zeroed struct is valid, and has no gateways. */
struct hm_gateways {
    struct hm_gateway_list ipv4;
    struct hm_gateway_list ipv6;
    bool is_watching; /* the IPv6 table is large, and `watch_fd` reports its default routes */
    int watch_fd;
    bool has_changed; /* a default route has changed since the last scan */
    hm_ms scan_at;    /* the earliest time for a scan that only removes gateways */
};

/* Updates the gateways of `family` 4 or 6. A large IPv6 routing table is scanned in the first call.
 * Later calls add each new gateway immediately, and spend at most 1% of the time on scans that
 * remove gateways. A scan that fails removes no gateway, and is repeated in the next call. */
void hm_gateways_update(struct hm_gateways *gateways, uint8_t family);
/* Returns true if the IP address was a default gateway at the last update. */
bool hm_gateways_contain(const struct hm_gateways *gateways, const struct hm_addr *addr);
void hm_gateways_fini(struct hm_gateways *gateways);
