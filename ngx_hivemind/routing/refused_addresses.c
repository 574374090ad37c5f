#include "ngx_hivemind/routing/refused_addresses.h"

static bool is_here(const struct hm_route_builder *builder, const struct hm_addr *addr)
{
    return hm_addr_same_ip(addr, &builder->own) ||
           HM_FIND(builder->links, builder->link_count, link, hm_addr_same_ip(&link->addr, addr));
}

bool hm_is_inner_address(const struct hm_route_builder *builder,
                         const struct hm_catalog_instance *instance)
{
    static const struct hm_addr clouds[] = {
        /* besides 169.254.0.0/16, which the catalog drops */
        {.family = 4, .ip = {100, 100, 100, 200}},                              /* Alibaba */
        {.family = 4, .ip = {168, 63, 129, 16}},                                /* Azure */
        {.family = 4, .ip = {192, 0, 0, 192}},                                  /* Oracle */
        {.family = 6, .ip = {0xfd, 0, 0, 0xc1, [12] = 0xa9, 0xfe, 0xa9, 0xfe}}, /* Oracle */
        {.family = 6, .ip = {0xfd, 0, 0x0e, 0xc2, [14] = 2, 0x54}},             /* AWS */
        {.family = 6, .ip = {0xfd, 0, 0x0e, 0xc2, [15] = 0x23}},                /* AWS, in EKS */
        {.family = 6, .ip = {0xfd, 0x20, 0, 0xce, [14] = 2, 0x54}},             /* Google */
        {.family = 6, .ip = {0xfd, 0, 0, 0x42, [15] = 0x42}},                   /* Scaleway */
        {.family = 6, .ip = {0xfd, 0, 0xa9, 0xfe, 0xa9, 0xfe, [15] = 1}}};      /* Akamai */
    struct hm_addr led_to = hm_addr_embedded_ipv4(&instance->addr);
    const struct hm_addr *addr = &led_to, *host = &instance->host->addr;
    if (HM_FIND(clouds, HM_COUNT(clouds), cloud,
                cloud->ip[0] == addr->ip[0] && hm_addr_same_ip(cloud, addr))) {
        return true;
    }
    if (hm_addr_same_ip(&instance->addr, host) || is_here(builder, host)) {
        return false;
    }
    if (is_here(builder, addr)) {
        return true;
    }
    return HM_FIND(builder->links, builder->link_count, link,
                   link->is_virtual && hm_addr_same_network(&link->addr, link->prefix_bits, addr) &&
                       !hm_addr_same_network(&link->addr, link->prefix_bits, host));
}

void hm_route_refusals_record(struct hm_route_builder *builder, const struct hm_route_key *service,
                              const struct hm_route_refusal *refusal)
{
    uint32_t at = hm_route_keys_find(&builder->refusing, service);
    if (at != HM_INDEX_END) {
        builder->refusals[at] = *refusal;
    } else if (refusal->host.size) {
        size_t count = builder->refusing.count;
        HM_APPEND(builder->refusals, count) = *refusal;
        hm_route_keys_add(&builder->refusing, service);
    }
}

void hm_route_refusals_prune(struct hm_route_builder *builder)
{
    struct hm_route_keys services = builder->refusing;
    struct hm_route_refusal *refusals = builder->refusals;
    if (!HM_FIND(refusals, services.count, refusal, refusal->host.size == 0)) {
        return;
    }
    builder->refusing = (struct hm_route_keys){0};
    builder->refusals = NULL;
    for (size_t i = 0; i < services.count; i++) {
        hm_route_refusals_record(builder, &services.items[i], &refusals[i]);
    }
    hm_route_keys_fini(&services);
    hm_free(refusals);
}

struct hm_name hm_route_builder_refused(const struct hm_route_builder *builder)
{
    return builder->refusing.count ? builder->refusals[0].host : (struct hm_name){0};
}

bool hm_route_builder_refuses_working(const struct hm_route_builder *builder,
                                      const struct hm_name *service)
{
    struct hm_route_key key;
    if (!hm_route_key_set(&key, HM_ROUTE_SERVICE, hm_name_bytes(service))) {
        return false;
    }
    uint32_t at = hm_route_keys_find(&builder->refusing, &key);
    return at != HM_INDEX_END && builder->refusals[at].has_working;
}
