#include "modules/commands/dns_admin/server_selection.h"

#include "core/wire/message.h"
#include "modules/lib/installed_software/dns_probe.h"
#include "modules/lib/installer/service_readiness.h"

#include <string.h>

#define REQUEST_MS 5000u
#define QUERY_MS   1000u
#define PROBES_MAX 16u /* DNS servers */

/* Returns false if the node does not respond. `reply` points into `arena`. */
static bool query_dns_members(const struct hm_setup_plan *plan, struct hm_arena *arena,
                              struct hm_message *reply)
{
    const struct hm_message query = HM_MSG(members_query, .role = hm_name_of("dns"), .all = true);
    return hm_setup_query_members(plan, &query, REQUEST_MS, arena, reply) &&
           reply->members_reply.status == HM_OK;
}

/* Stores the plan's zones for which the server answers in `zones`, and returns their number. Stops
 * at the first query without a response. */
static size_t list_served_zones(const struct hm_setup_plan *plan, const struct hm_addr *server,
                                const char *zones[HM_SETUP_ZONES_MAX])
{
    struct hm_dns_response reply;
    size_t count = 0;
    for (size_t i = 0; i < plan->zone_count; i++) {
        if (hm_dns_probe_query(server, plan->zones[i], HM_DNS_TYPE_SOA, QUERY_MS, &reply) !=
            HM_OK) {
            return 0;
        }
        if (reply.code == HM_DNS_NO_ERROR && reply.answers > 0) {
            zones[count++] = plan->zones[i];
        }
    }
    return count;
}

enum hm_status hm_dns_select_servers(struct hm_setup_plan *plan, struct hm_dns_servers *out)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_message reply;
    const struct hm_members_reply *all = &reply.members_reply;
    out->count = 0;
    if (!query_dns_members(plan, &arena, &reply)) {
        return HM_UNREACHABLE;
    }
    if (all->members_count == 0) {
        return HM_NOT_FOUND;
    }
    /* Machines start at different servers, which spreads the queries. */
    size_t first = hm_hash(0, hm_name_bytes(&plan->name)) % all->members_count;
    size_t count_max = hm_resolver_servers_max(plan->resolver.kind);
    for (size_t i = 0; i < all->members_count && i < PROBES_MAX && out->count < count_max; i++) {
        const char *zones[HM_SETUP_ZONES_MAX];
        struct hm_addr server = all->members[(first + i) % all->members_count].member.addr;
        server.port = HM_DNS_PORT;
        size_t zone_count = list_served_zones(plan, &server, zones);
        if (out->count == 0 && zone_count > 0) {
            memcpy(plan->zones, zones, zone_count * sizeof *zones);
            plan->zone_count = zone_count;
        }
        if (zone_count == plan->zone_count) {
            out->addrs[out->count++] = server;
        }
    }
    return out->count ? HM_OK : HM_UNREACHABLE;
}
