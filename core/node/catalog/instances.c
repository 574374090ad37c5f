#include "core/node/catalog/instances.h"

#include "core/node/catalog/catalog.h"
#include "core/service/availability_text.h"
#include "core/service/tags/relay_tag.h"

bool hm_catalog_reaches(const struct hm_addr *own, const struct hm_addr *addr)
{
    enum hm_reach reach = hm_addr_reach(addr);
    return !own || reach == HM_REACH_ROUTED || reach >= hm_addr_reach(own);
}

void hm_catalog_drop_addresses(struct hm_host_config *config, const struct hm_addr *own)
{
    HM_FILTER(config->addresses, config->addresses_count, one, hm_catalog_reaches(own, &one->addr));
}

struct hm_instance_facts hm_catalog_facts_of(const struct hm_catalog_host *host,
                                             const struct hm_service *service)
{
    struct hm_instance_facts facts =
        hm_instance_facts_of(service, hm_catalog_is_suspect(host), host->braked);
    facts.is_unresponsive = host->unresponsive_until != 0;
    return facts;
}

struct hm_catalog_instance hm_catalog_instance_of(const struct hm_catalog_host *host,
                                                  const struct hm_service *service)
{
    enum hm_instance_condition condition =
        hm_condition_of(service, hm_catalog_is_suspect(host), host->braked);
    bool passes = !service->checked || service->health == HM_HEALTH_PASSING;
    return (struct hm_catalog_instance){
        .host = host,
        .service = service,
        .condition = condition,
        .served = condition <= HM_CONDITION_FAILING,
        .healthy = passes && !host->unresponsive_until,
        .suspect = hm_catalog_is_suspect(host) || host->braked,
        .unresponsive = passes && host->unresponsive_until,
        .reason = condition == HM_CONDITION_HEALTHY ? "" : hm_condition_text(condition),
    };
}

enum hm_instance_state hm_catalog_instance_state(const struct hm_catalog_instance *instance)
{
    static const enum hm_instance_state states[] = {
        [HM_CONDITION_HEALTHY] = HM_INSTANCE_HEALTHY,
        [HM_CONDITION_SUSPECT] = HM_INSTANCE_SUSPECT,
        [HM_CONDITION_BRAKED] = HM_INSTANCE_SUSPECT,
        [HM_CONDITION_FAILING] = HM_INSTANCE_FAILING,
        [HM_CONDITION_CLOSED] = HM_INSTANCE_FAILING,
        [HM_CONDITION_WAITING] = HM_INSTANCE_WAITING,
        [HM_CONDITION_DRAINING] = HM_INSTANCE_DRAINING,
    };
    return states[instance->condition];
}

void hm_catalog_instances_of(const struct hm_catalog_host *host, const struct hm_service *service,
                             const struct hm_addr *own, hm_catalog_visit_instance *each,
                             void *context)
{
    const struct hm_host_config *config = host->config;
    struct hm_catalog_instance instance = hm_catalog_instance_of(host, service);
    struct hm_addr only = hm_tags_address(service->tags, service->tags_count);
    bool is_own = !hm_addr_is_none(&only);
    uint32_t count = is_own ? 0 : config->addresses_count;
    if (count > 0 && hm_tags_have_block(service->tags, service->tags_count)) {
        count = 0;
    }
    for (uint32_t i = 0; i < count || i == 0; i++) {
        if (is_own) {
            instance.addr = only;
        } else if (count) {
            instance.addr = config->addresses[i].addr;
        } else {
            instance.addr = host->addr;
        }
        instance.addr.port = service->port;
        if (hm_catalog_reaches(own, &instance.addr)) {
            each(context, &instance);
        }
    }
}
