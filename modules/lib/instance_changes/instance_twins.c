#include "modules/lib/instance_changes/instance_twins.h"

#include "core/service/availability.h"

static bool has_same_sites(const struct hm_instance_view *a, const struct hm_instance_view *b)
{
    return a->sites_count == b->sites_count &&
           !HM_FIND(a->sites, a->sites_count, site,
                    !hm_bytes_equal(site->vhost, b->sites[site - a->sites].vhost) ||
                        hm_site_view_is_declared(site) !=
                            hm_site_view_is_declared(&b->sites[site - a->sites]));
}

static bool is_twin(const struct hm_instance_view *own, const struct hm_instance_view *other)
{
    if (!hm_name_equal_nocase(&own->service, &other->service) ||
        hm_id_equal(&own->host_id, &other->host_id)) {
        return false;
    }
    const struct hm_instance_facts own_facts = hm_instance_facts_of_view(own);
    const struct hm_instance_facts other_facts = hm_instance_facts_of_view(other);
    return hm_instance_facts_equal(&own_facts, &other_facts) && has_same_sites(own, other);
}

bool hm_instances_have_twins(const struct hm_instances_reply *own, const struct hm_name *service,
                             const struct hm_instances_reply *others)
{
    HM_EACH(own->instances, own->instances_count, instance) {
        if (hm_name_equal_nocase(&instance->service, service) &&
            !HM_FIND(others->instances, others->instances_count, other, is_twin(instance, other))) {
            return false;
        }
    }
    return true;
}
