#include "core/node/queries/instance_groups.h"

#include "core/base/hash.h"
#include "core/base/memory.h"
#include "core/node/catalog/catalog.h"
#include "core/service/service_summaries.h"

#include <string.h>

/* What similar instances share, besides their virtual hosts. */
struct kind_key {
    struct hm_instance_set set; /* of the instance alone */
    uint16_t required_traits;
    uint8_t health;
    bool is_passing;
    uint8_t remark_hash[sizeof(uint64_t)];
};

static_assert(sizeof(struct kind_key) == 22, "keys are compared as bytes, so they have no padding");

struct hm_instance_kind {
    struct kind_key key;
    const struct hm_service *first; /* has the virtual hosts */
    size_t example_count;
    size_t last_example; /* index of an entry */
};

static void index_names(struct hm_index *index, const struct hm_label *names, uint32_t count)
{
    for (uint32_t i = 0; i < count; i++) {
        const uint64_t hash = hm_hash_name_nocase(&names[i].name);
        if (HM_INDEX_FIND(index, hash, slot,
                          hm_name_equal_nocase(&names[slot].name, &names[i].name)) ==
            HM_INDEX_END) {
            hm_index_add(index, hash, i);
        }
    }
}

static bool has_name(const struct hm_index *index, const struct hm_label *names,
                     const struct hm_name *name)
{
    return HM_INDEX_FIND(index, hm_hash_name_nocase(name), slot,
                         hm_name_equal_nocase(&names[slot].name, name)) != HM_INDEX_END;
}

void hm_instance_groups_init(struct hm_instance_groups *groups,
                             const struct hm_service_summaries_query *query)
{
    *groups = (struct hm_instance_groups){.query = query};
    index_names(&groups->detailed_services, query->detailed_services,
                query->detailed_services_count);
    index_names(&groups->detailed_hosts, query->detailed_hosts, query->detailed_hosts_count);
}

void hm_instance_groups_start_service(struct hm_instance_groups *groups,
                                      const struct hm_name *service)
{
    groups->is_service_detailed =
        groups->query->detail == HM_SUMMARY_DETAIL_ALL ||
        has_name(&groups->detailed_services, groups->query->detailed_services, service);
    groups->kind_count = 0;
    hm_index_fini(&groups->by_kind);
    groups->by_kind = (struct hm_index){};
}

static bool is_detailed(const struct hm_instance_groups *groups,
                        const struct hm_catalog_instance *instance, const struct kind_key *key)
{
    const struct hm_service_summaries_query *query = groups->query;
    const bool is_usual = key->is_passing && key->set.listed == 1u << HM_CONDITION_HEALTHY;
    if (groups->is_service_detailed || (query->detail == HM_SUMMARY_DETAIL_UNUSUAL && !is_usual)) {
        return true;
    }
    return query->detailed_hosts_count > 0 &&
           has_name(&groups->detailed_hosts, query->detailed_hosts, &instance->host->name);
}

static bool is_of_kind(const struct hm_instance_kind *kind, const struct kind_key *key,
                       const struct hm_service *service)
{
    return memcmp(&kind->key, key, sizeof *key) == 0 &&
           service->vhosts_count == kind->first->vhosts_count &&
           !HM_FIND(
               service->vhosts, service->vhosts_count, vhost,
               !hm_bytes_equal(vhost->name, kind->first->vhosts[vhost - service->vhosts].name));
}

static struct hm_instance_kind *find_or_add_kind(struct hm_instance_groups *groups,
                                                 const struct kind_key *key,
                                                 const struct hm_service *service)
{
    /* Most services have only one kind. */
    if (groups->kind_count > 0 && is_of_kind(groups->kinds, key, service)) {
        return groups->kinds;
    }
    uint64_t hash = hm_hash(0, (struct hm_bytes){(const uint8_t *)key, sizeof *key});
    HM_EACH(service->vhosts, service->vhosts_count, vhost) {
        hash = hm_hash(hash, vhost->name);
    }
    const uint32_t found =
        HM_INDEX_FIND(&groups->by_kind, hash, slot, is_of_kind(&groups->kinds[slot], key, service));
    if (found != HM_INDEX_END) {
        return &groups->kinds[found];
    }
    hm_index_add(&groups->by_kind, hash, (uint32_t)groups->kind_count);
    HM_APPEND(groups->kinds, groups->kind_count) =
        (struct hm_instance_kind){.key = *key, .first = service};
    return &groups->kinds[groups->kind_count - 1];
}

bool hm_instance_groups_omit(struct hm_instance_groups *groups,
                             const struct hm_catalog_instance *instance,
                             const struct hm_split *split, bool is_passing, uint64_t remark_hash)
{
    const struct hm_service *service = instance->service;
    const struct hm_instance_facts facts = hm_catalog_facts_of(instance->host, service);
    struct kind_key key = {.required_traits =
                               (uint16_t)hm_tags_required_traits(facts.tags, facts.tag_count),
                           .health = service->health,
                           .is_passing = is_passing};
    memcpy(key.remark_hash, &remark_hash, sizeof remark_hash);
    hm_instance_set_add(&key.set, &facts, split);
    if (!is_detailed(groups, instance, &key)) {
        struct hm_instance_kind *kind = find_or_add_kind(groups, &key, service);
        const size_t wanted = hm_condition_is_working(facts.condition) ? 1 : HM_FAULTY_NAMED_MAX;
        if (kind->example_count == wanted) {
            groups->omitted_counts[kind->last_example]++;
            return true;
        }
        kind->example_count++;
        kind->last_example = groups->entry_count;
    }
    HM_APPEND(groups->omitted_counts, groups->entry_count) = 0;
    return false;
}

void hm_instance_groups_fini(struct hm_instance_groups *groups)
{
    hm_free(groups->omitted_counts);
    hm_free(groups->kinds);
    hm_index_fini(&groups->detailed_services);
    hm_index_fini(&groups->detailed_hosts);
    hm_index_fini(&groups->by_kind);
}
