#include "core/node/queries/summary_pages.h"

#include "core/node/catalog/catalog.h"
#include "core/node/catalog/instances.h"
#include "core/node/catalog/service_index.h"
#include "core/node/catalog/unwell_services.h"
#include "core/node/queries/instance_groups.h"
#include "core/service/service_summaries.h"

/* Returns the selected services, with duplicates, and stores their number in `count`. The caller
 * frees the result. */
static struct hm_label *select_services(const struct hm_catalog *catalog,
                                        const struct hm_service_summaries_query *query,
                                        size_t *count)
{
    struct hm_label *names = nullptr;
    size_t name_count = 0;
    HM_EACH(query->services, query->services_count, service) {
        HM_APPEND(names, name_count) = *service;
    }
    HM_EACH(query->detailed_services, query->detailed_services_count, service) {
        HM_APPEND(names, name_count) = *service;
    }
    HM_EACH(query->detailed_hosts, query->detailed_hosts_count, name) {
        const struct hm_catalog_host *host = hm_catalog_host_named(catalog, &name->name);
        for (uint32_t i = 0; host && i < host->config->services_count; i++) {
            HM_APPEND(names, name_count) = (struct hm_label){host->config->services[i].name};
        }
    }
    if (query->scope == HM_SUMMARY_SCOPE_UNWELL) {
        const struct hm_indexed_service *offer;
        for (size_t cursor = 0; (offer = hm_unwell_services_next(catalog, &cursor));) {
            HM_APPEND(names, name_count) = (struct hm_label){offer->name};
        }
    }
    *count = name_count;
    return names;
}

/* Returns true if a selection by names could be larger than the catalog's list of services. A query
 * can name the host with the most services thousands of times. */
static bool has_costly_hosts(const struct hm_catalog *catalog,
                             const struct hm_service_summaries_query *query)
{
    size_t count = 0;
    HM_EACH(query->detailed_hosts, query->detailed_hosts_count, name) {
        const struct hm_catalog_host *host = hm_catalog_host_named(catalog, &name->name);
        count += host ? host->config->services_count : 0;
    }
    return count > hm_max(hm_catalog_offers(catalog)->count, HM_SUMMARY_NAMES_MAX);
}

static void note_instance(void *has_instance, const struct hm_catalog_instance *)
{
    *(bool *)has_instance = true;
}

static void list_serving_hosts(const struct hm_node *node,
                               const struct hm_service_summaries_query *query,
                               struct hm_instance_page *page, struct hm_service_summaries *out)
{
    out->serving_hosts =
        hm_arena_alloc(&page->arena, query->tested_hosts_count, sizeof *out->serving_hosts);
    HM_EACH(query->tested_hosts, query->tested_hosts_count, name) {
        const struct hm_catalog_host *host = hm_catalog_host_named(node->catalog, &name->name);
        bool has_instance = false;
        for (uint32_t i = 0; host && !has_instance && i < host->config->services_count; i++) {
            hm_catalog_instances_of(host, &host->config->services[i], &node->config.addr,
                                    note_instance, &has_instance);
        }
        if (has_instance) {
            out->serving_hosts[out->serving_hosts_count++] = *name;
        }
    }
    page->work += query->tested_hosts_count;
}

struct hm_service_summaries hm_summary_page_build(const struct hm_node *node,
                                                  const struct hm_service_summaries_query *query,
                                                  const struct hm_instance_position *from,
                                                  const struct hm_instance_page_limits *limits,
                                                  struct hm_instance_page *page)
{
    HM_LOCAL(hm_instance_groups, groups);
    hm_instance_groups_init(&groups, query);
    struct hm_instance_selection selection = {.from = *from, .groups = &groups};
    const bool selects_all =
        query->scope >= HM_SUMMARY_SCOPE_ALL || has_costly_hosts(node->catalog, query);
    HM_AUTO_FREE struct hm_label *services =
        selects_all ? nullptr : select_services(node->catalog, query, &selection.service_count);
    selection.services = services;
    if (selects_all || selection.service_count > 0) {
        hm_instance_page_build(node, &selection, limits, page);
    }
    HM_ASSERT(groups.entry_count == page->count);
    struct hm_service_summaries reply = {
        .service_total = (uint32_t)hm_catalog_offers(node->catalog)->count,
        .groups = hm_arena_alloc(&page->arena, page->count, sizeof *reply.groups),
        .groups_count = (uint32_t)page->count};
    for (size_t i = 0; i < page->count; i++) {
        reply.groups[i] = (struct hm_instance_group){page->items[i], groups.omitted_counts[i]};
    }
    if (query->cursor.size == 0) {
        list_serving_hosts(node, query, page, &reply);
    }
    page->work += reply.service_total;
    return reply;
}
