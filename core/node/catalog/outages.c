#include "core/node/catalog/outages.h"

#include "core/node/catalog/failed_instances.h"
#include "core/node/catalog/service_index.h"
#include "core/node/catalog/unwell_services.h"
#include "core/state/outages/standby_records.h"
#include "core/state/sites/declared_sites.h"

#define SITE_OUTAGES_MAX 16384u

/* Returns why only drained instances are left, given the last removal of an undrained instance. */
static enum hm_cause explain_drained(struct hm_instance_removal last)
{
    static const enum hm_cause causes[] = {[HM_INSTANCE_DRAINED] = HM_CAUSE_DRAINED,
                                           [HM_INSTANCE_WITHDRAWN] = HM_CAUSE_NO_INSTANCE,
                                           [HM_INSTANCE_FAILED] = HM_CAUSE_HOST_FAILED};
    return causes[last.kind];
}

static void add_site(const struct hm_catalog *catalog, const struct hm_indexed_service *offer,
                     struct hm_bytes vhost, bool is_lost, struct hm_failed_instances *failed,
                     struct hm_outages *out)
{
    enum hm_cause cause =
        hm_service_availability_of(hm_catalog_availability(catalog, offer), vhost).cause;
    out->work++;
    if (cause == HM_CAUSE_NONE || out->site_count == SITE_OUTAGES_MAX ||
        !hm_catalog_is_granted(catalog, vhost, &offer->name)) {
        return;
    }
    bool is_unlisted = cause == HM_CAUSE_SITE_UNLISTED;
    if ((is_lost && (cause == HM_CAUSE_NO_INSTANCE || is_unlisted)) ||
        (is_unlisted && hm_failed_instances_have_listed(failed, hm_catalog_records(catalog),
                                                        &offer->name, vhost))) {
        cause = HM_CAUSE_HOST_FAILED;
    } else if (cause == HM_CAUSE_DRAINED) {
        cause = explain_drained(
            hm_last_removal_of_site(hm_catalog_records(catalog), &offer->name, vhost));
    }
    out->site_count++;
    HM_APPEND(out->items, out->count) =
        (struct hm_outage){offer->name, vhost, (uint8_t)cause, hm_cause_is_critical(cause)};
}

/* Appends the name of a site, followed by its first prefix that needs the service. */
static void describe_route(const struct hm_records *records, struct hm_bytes site,
                           const struct hm_name *service, struct hm_buf *out)
{
    HM_LOCAL(hm_arena, arena);
    const struct hm_name_rules rules = hm_site_rules_of(records, site, service, &arena);
    struct hm_bytes prefix;
    hm_buf_append(out, site.data, site.size);
    if (hm_site_next_dependent_prefix(&rules.site, service, &(size_t){0}, &prefix)) {
        hm_buf_append(out, prefix.data, prefix.size);
    }
}

static void add_route(const struct hm_catalog *catalog, const struct hm_indexed_service *offer,
                      struct hm_bytes site, struct hm_outages *out)
{
    enum hm_cause cause =
        hm_service_availability_of(hm_catalog_availability(catalog, offer), site).cause;
    out->work++;
    if (cause == HM_CAUSE_NONE || out->site_count == SITE_OUTAGES_MAX) {
        return;
    }
    if (cause == HM_CAUSE_DRAINED) {
        cause = explain_drained(hm_last_removal_of_site(hm_catalog_records(catalog), &offer->name,
                                                        (struct hm_bytes){0}));
    }
    HM_LOCAL(hm_buf, route);
    describe_route(hm_catalog_records(catalog), site, &offer->name, &route);
    out->site_count++;
    HM_APPEND(out->items, out->count) =
        (struct hm_outage){offer->name, hm_arena_copy(&out->arena, hm_buf_view(&route)),
                           (uint8_t)cause, hm_cause_is_critical(cause)};
}

static void add_service(const struct hm_catalog *catalog, const struct hm_indexed_service *offer,
                        struct hm_failed_instances *failed, struct hm_outages *out)
{
    const struct hm_service_availability *service = hm_catalog_availability(catalog, offer);
    enum hm_cause cause = hm_instance_set_evaluate(&service->all).cause;
    if (cause == HM_CAUSE_DRAINED) {
        cause =
            explain_drained(hm_last_removal_of_service(hm_catalog_records(catalog), &offer->name));
    }
    if (cause != HM_CAUSE_NONE) {
        HM_APPEND(out->items, out->count) =
            (struct hm_outage){.service = offer->name,
                               .cause = (uint8_t)cause,
                               .alerts = hm_instance_set_is_down(&service->all)};
        return;
    }
    if (hm_instance_set_is_unresponsive(&service->all)) {
        HM_APPEND(out->items, out->count) =
            (struct hm_outage){.service = offer->name, .cause = HM_CAUSE_UNRESPONSIVE};
    }
    HM_EACH(service->sites, service->site_count, site) {
        if (site->role == HM_SITE_ROLE_SITE && hm_site_instances_hold_name(site)) {
            add_site(catalog, offer, site->vhost, false, failed, out);
        } else if (site->role == HM_SITE_ROLE_ROUTE) {
            add_route(catalog, offer, site->vhost, out);
        }
    }
    const struct hm_lost_site_list lost = hm_catalog_lost_sites(catalog, &offer->name);
    HM_EACH(lost.items, lost.count, site) {
        if (!site->is_forgotten &&
            !hm_site_instances_hold_name(hm_service_availability_find(service, site->vhost))) {
            add_site(catalog, offer, site->vhost, true, failed, out);
        }
    }
}

void hm_outages_collect(const struct hm_catalog *catalog, struct hm_outages *out)
{
    HM_LOCAL(hm_failed_instances, failed);
    const struct hm_indexed_service *offer;
    out->work += hm_catalog_offers(catalog)->count;
    for (size_t cursor = 0; (offer = hm_unwell_services_next(catalog, &cursor));) {
        add_service(catalog, offer, &failed, out);
    }
    struct hm_name lost;
    for (size_t cursor = 0; hm_catalog_next_lost_service(catalog, &cursor, &lost);) {
        HM_APPEND(out->items, out->count) =
            (struct hm_outage){.service = lost, .cause = HM_CAUSE_HOST_FAILED, .alerts = true};
    }
    struct hm_name absent;
    for (size_t cursor = 0; hm_catalog_next_absent_service(catalog, &cursor, &absent);) {
        HM_APPEND(out->items, out->count) =
            (struct hm_outage){.service = absent, .cause = HM_CAUSE_NO_INSTANCE, .alerts = true};
    }
}

void hm_outages_fini(struct hm_outages *outages)
{
    hm_free(outages->items);
    hm_arena_fini(&outages->arena);
}
