/* Decides which instances a page of summaries omits.
 *
 * Instances of a service are similar if the rules of availability cannot tell them apart: they have
 * the same condition, health, rank, shares, required traits and virtual hosts. A page lists the
 * first of them as examples, and counts the others with the last example. A client therefore gets
 * the same verdicts, with the same functions, from the examples as from all instances.
 *
 * With HM_SUMMARY_DETAIL_UNUSUAL, similar instances also have the same remark, so that a client can
 * search the remarks of all instances in the examples. */
#pragma once

#include "core/node/catalog/instances.h"

/* The groups of one page. */
struct hm_instance_groups {
    const struct hm_service_summaries_query *query;
    uint32_t *omitted_counts; /* for each entry of the page */
    size_t entry_count;
    /* The remaining fields are for instance_groups.c. */
    struct hm_index detailed_services;
    struct hm_index detailed_hosts;
    bool is_service_detailed;
    struct hm_instance_kind *kinds; /* of the current service */
    size_t kind_count;
    struct hm_index by_kind;
};

/* `query` must outlive `groups`. */
void hm_instance_groups_init(struct hm_instance_groups *groups,
                             const struct hm_service_summaries_query *query);
/* Call this before the first instance of each service. */
void hm_instance_groups_start_service(struct hm_instance_groups *groups,
                                      const struct hm_name *service);
/* Returns true, and counts the instance, if an earlier entry is its example. Otherwise the caller
 * must add the instance as the next entry of the page. The instance's config must outlive the
 * service's turn. Instances with different values of `remark_hash` are not similar. */
[[nodiscard]] bool hm_instance_groups_omit(struct hm_instance_groups *groups,
                                           const struct hm_catalog_instance *instance,
                                           const struct hm_split *split, bool is_passing,
                                           uint64_t remark_hash);
void hm_instance_groups_fini(struct hm_instance_groups *groups);
