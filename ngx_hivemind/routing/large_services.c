#include "ngx_hivemind/routing/large_services.h"

#include "core/service/traffic_split.h"
#include "core/state/sites/declared_sites.h"

#include <hivemind/module.h>

#include <string.h>

struct hm_large_service *hm_large_services_find(const struct hm_large_services *services,
                                                const struct hm_route_key *key)
{
    if (!services || key->kind != HM_ROUTE_SERVICE) {
        return nullptr;
    }
    return HM_FIND(services->items, services->count, one,
                   one->key.hash == key->hash && one->key.size == key->size &&
                       memcmp(one->key.name, key->name, key->size) == 0);
}

/* Returns a value that changes with the records that decide how an instance is encoded. */
static uint64_t find_records_version(const struct hm_records *records)
{
    static const char *const scopes[] = {HM_SCOPE_SITES, HM_SCOPE_SITE_USES, HM_SCOPE_SPLITS,
                                         HM_SCOPE_VHOSTS, HM_SCOPE_RESERVED};
    uint64_t sum = 0;
    HM_EACH(scopes, HM_COUNT(scopes), text) {
        const struct hm_name scope = hm_name_of(*text);
        sum += hm_records_version(records, &scope);
    }
    return sum;
}

void hm_large_services_add(struct hm_large_services **services, const struct hm_route_key *key,
                           struct hm_bytes route, const struct hm_records *records,
                           struct hm_changed_hosts *decisive)
{
    if (!*services) {
        *services = hm_alloc(1, sizeof **services);
    }
    struct hm_large_service *service = &HM_APPEND((*services)->items, (*services)->count);
    *service = (struct hm_large_service){
        .key = *key, .decisive = *decisive, .records_version = find_records_version(records)};
    *decisive = (struct hm_changed_hosts){};
    hm_route_splicer_reset(&service->splicer, route);
}

static void free_service(struct hm_large_service *service)
{
    hm_changed_hosts_fini(&service->changed);
    hm_changed_hosts_fini(&service->decisive);
    hm_route_splicer_fini(&service->splicer);
}

void hm_large_services_remove(struct hm_large_services *services, const struct hm_route_key *key)
{
    struct hm_large_service *service = hm_large_services_find(services, key);
    if (service) {
        free_service(service);
        *service = services->items[--services->count];
    }
}

void hm_large_services_free(struct hm_large_services **services)
{
    if (*services) {
        HM_FREE_ALL((*services)->items, (*services)->count, service, free_service(service));
        hm_buf_fini(&(*services)->route);
        hm_free(*services);
        *services = nullptr;
    }
}

bool hm_large_service_list_hosts(const struct hm_large_service *service,
                                 const struct hm_records *records, struct hm_changed_hosts *out)
{
    if (service->changed.is_incomplete || service->decisive.is_incomplete ||
        service->splice_count == HM_SPLICES_MAX ||
        service->records_version != find_records_version(records)) {
        return false;
    }
    HM_EACH(service->decisive.names, service->decisive.count, host) {
        hm_changed_hosts_add(out, hm_name_bytes(host));
    }
    HM_EACH(service->changed.names, service->changed.count, host) {
        if (hm_changed_hosts_have(&service->decisive, hm_name_bytes(host))) {
            return false;
        }
        hm_changed_hosts_add(out, hm_name_bytes(host));
    }
    return !out->is_incomplete;
}

void hm_large_service_note_splice(struct hm_large_service *service,
                                  struct hm_changed_hosts *decisive)
{
    hm_changed_hosts_fini(&service->changed);
    hm_changed_hosts_fini(&service->decisive);
    service->decisive = *decisive;
    *decisive = (struct hm_changed_hosts){};
    service->splice_count++;
}
