#include "ngx_hivemind/common/site_lookup.h"

#include "ngx_hivemind/process/shared_memory.h"
#include "ngx_hivemind/routing/site_cache.h"

#include <ngx_event.h>

static struct hm_site_cache sites = {.table = &ngx_hivemind_table, .kind = HM_ROUTE_VHOST};
static struct hm_site_cache services = {.table = &ngx_hivemind_table, .kind = HM_ROUTE_SERVICE};
static struct hm_site_cache certificates = {.table = &ngx_hivemind_certificates,
                                            .kind = HM_ROUTE_CERTIFICATE};

static void collect_sites(ngx_event_t *)
{
    hm_site_cache_collect(&sites);
    hm_site_cache_collect(&services);
    hm_site_cache_collect(&certificates);
}

static const struct hm_site *find_in_cache(struct hm_site_cache *cache, struct hm_bytes name)
{
    static ngx_event_t collection = {.handler = collect_sites};
    const struct hm_site *site = hm_site_cache_find(cache, name);
    if (cache->retired_count) {
        ngx_event_t *event = &collection;
        event->log = ngx_cycle->log;
        ngx_post_event(event, &ngx_posted_events);
    }
    return site;
}

const struct hm_site *ngx_hivemind_find_site(ngx_str_t name)
{
    return find_in_cache(&sites, (struct hm_bytes){name.data, name.len});
}

const struct hm_site *ngx_hivemind_find_service(const struct hm_name *service)
{
    return find_in_cache(&services, hm_name_bytes(service));
}

const struct hm_site *ngx_hivemind_find_certificate(ngx_str_t name)
{
    return find_in_cache(&certificates, (struct hm_bytes){name.data, name.len});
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
