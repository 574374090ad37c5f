/* Adds the problems of the `near` filter to `hivemind status`. */
#include "dns_processor/plugins.h"
#include "dns_processor/role/filter_settings.h"
#include "dns_processor/role/subsystems.h"
#include "dns_processor/server/filter_chain.h"
#include "dns_processor/settings/zone_options.h"
#include "modules/dns/near/near.h"

#include <hivemind/federation.h>

/* Reports names in `near` filters that are not data centers of the federation. */
static void report_unknown_data_centers(struct hm_dns *dns)
{
    const struct hm_dns_filters *filters = hm_dns_active_filters(dns);
    HM_LOCAL(hm_arena, arena);
    struct hm_federation_summary federation;
    bool is_read =
        hm_federation_find_summary(dns->ctx, HM_DNS_FEDERATION_ROLE, &arena, &federation);
    for (size_t i = 0; filters && is_read && i < filters->count; i++) {
        bool is_near = filters->items[i].filter == &hm_dns_near_filter;
        const char *name;
        for (size_t k = 0; is_near && (name = hm_dns_near_name(filters->items[i].state, k)); k++) {
            char key[HM_NAME_MAX + 16];
            snprintf(key, sizeof key, "failing dc %.63s", name);
            if (!HM_FIND(federation.members, federation.members_count, member,
                         hm_name_is(member, name))) {
                hm_module_status_field(
                    dns->ctx, key,
                    "listed in the `near` filter, but not a member of the federation; "
                    "hivemind dc list");
            }
        }
    }
}

const struct hm_dns_subsystem hm_dns_subsystem_near_status = {
    .status = report_unknown_data_centers,
};
