#include "ngx_hivemind/common/site_lookup.h"

#include "ngx_hivemind/process/shared_memory.h"

/* This worker's cached lookups, which all phases of a request share. */
static struct hm_site requested, of_service;

const struct hm_site *ngx_hivemind_find_site(ngx_str_t name)
{
    struct hm_bytes host = {name.data, name.len};
    return hm_site_find(&ngx_hivemind_table, HM_ROUTE_VHOST, host, &requested);
}

const struct hm_site *ngx_hivemind_find_service(const struct hm_name *service)
{
    return hm_site_find(&ngx_hivemind_table, HM_ROUTE_SERVICE, hm_name_bytes(service), &of_service);
}

const struct hm_site *ngx_hivemind_find_target_site(const struct hm_balance_target *target,
                                                    ngx_str_t name)
{
    if (target->site == 0) {
        return ngx_hivemind_find_service(&target->service);
    }
    const struct hm_site *site = ngx_hivemind_find_site(name);
    bool is_unchanged =
        site->number == target->site && hm_name_equal(&site->declaration.service, &target->service);
    return is_unchanged ? site : NULL;
}
