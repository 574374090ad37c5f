/* Lists the TSIG keys to which the zone setting `update` refers. */
#include "modules/dns/tsig/key_users.h"
#include "modules/dns/update/update_grants.h"

void hm_dns_update_list_keys(const struct hm_records *, const struct hm_module_record *option,
                             struct hm_dns_key_visitor *visitor)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_dns_grants grants = {0};
    if (!hm_dns_grants_read(option->value, &arena, &grants)) {
        return;
    }
    for (uint32_t i = 0; i < grants.count; i++) {
        struct hm_dns_grants earlier = {grants.items, i};
        if (!hm_dns_grants_have_key(&earlier, &grants.items[i].key)) {
            hm_dns_key_visit(visitor, &grants.items[i].key);
        }
    }
}
