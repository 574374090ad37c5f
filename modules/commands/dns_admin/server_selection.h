/* Selects the DNS servers to which a machine without role dns forwards the cluster's zones. */
#pragma once

#include "modules/lib/installer/plan.h"

struct hm_dns_servers {
    struct hm_addr addrs[HM_RESOLVER_SERVERS_MAX];
    size_t count;
};

/* Lists the members with role dns through this machine's running node, and selects as many as the
 * machine's resolver may use. Removes the zones that the first selected server lacks from `plan`.
 * Each selected server answers for all remaining zones on port 53. The result depends only on the
 * machine's name and on the servers that answer, so a repeated setup changes nothing.
 *
 * Returns HM_NOT_FOUND if the cluster has no DNS server, and HM_UNREACHABLE if the list is
 * unavailable or no server answers. `plan` is then unchanged, and `out` is empty. */
HM_MUST_USE enum hm_status hm_dns_select_servers(struct hm_setup_plan *plan,
                                                 struct hm_dns_servers *out);
