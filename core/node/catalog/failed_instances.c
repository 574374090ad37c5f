#include "core/node/catalog/failed_instances.h"

#include "core/service/site_selection.h"
#include "core/service/traffic_split.h"
#include "core/state/membership/departures.h"
#include "core/state/sites/declared_sites.h"
#include "core/state/view/view.h"

#include <strings.h>

static int compare_services(const void *left, const void *right)
{
    const struct hm_failed_instance *a = left;
    const struct hm_failed_instance *b = right;
    return strcasecmp(a->service->name.text, b->service->name.text);
}

static void load_instances(struct hm_failed_instances *failed, const struct hm_records *records)
{
    struct hm_departure *departures;
    size_t count = hm_departures_list(records, &failed->arena, &departures);
    HM_EACH(departures, count, departure) {
        struct hm_message message;
        if (!hm_departure_is_missing(departure) ||
            hm_message_decode_only(departure->config, HM_MSG_host_config, &failed->arena,
                                   &message) != HM_OK) {
            continue;
        }
        HM_EACH(message.host_config.services, message.host_config.services_count, service) {
            HM_APPEND(failed->items, failed->count) =
                (struct hm_failed_instance){service, departure->index};
        }
    }
    HM_SORT(failed->items, failed->count, compare_services);
    failed->is_loaded = true;
}

bool hm_failed_instances_have_listed(struct hm_failed_instances *failed,
                                     const struct hm_records *records,
                                     const struct hm_name *service, struct hm_bytes vhost)
{
    const struct hm_name key = hm_name_lower(service);
    const struct hm_record *grant = hm_records_of(records, HM_SCOPE_VHOSTS, vhost);
    const struct hm_record *shares = hm_records_of(records, HM_SCOPE_SPLITS, hm_name_bytes(&key));
    struct hm_split split;
    if (!grant || !shares || !hm_split_read(shares->value, &split, nullptr)) {
        return false;
    }
    if (!failed->is_loaded) {
        load_instances(failed, records);
    }
    const bool is_declared = hm_service_is_declared(records, service);
    const struct hm_destination site = {vhost, hm_site_traits_of(records, vhost)};
    size_t first = HM_SEARCH(failed->count, at,
                             strcasecmp(failed->items[at].service->name.text, service->text) < 0);
    for (size_t i = first; i < failed->count; i++) {
        const struct hm_service *instance = failed->items[i].service;
        if (!hm_name_equal_nocase(&instance->name, service)) {
            break;
        }
        const struct hm_instance_scope scope = hm_service_scope(instance, is_declared);
        /* A site that a canary has added after the failure has lost nothing. */
        if (failed->items[i].index >= grant->index && hm_instance_serves(&scope, &site) &&
            !hm_split_excludes(&split, instance->tags, instance->tags_count)) {
            return true;
        }
    }
    return false;
}

void hm_failed_instances_fini(struct hm_failed_instances *failed)
{
    hm_free(failed->items);
    hm_arena_fini(&failed->arena);
}
