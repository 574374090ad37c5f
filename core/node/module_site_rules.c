/* Implements core/private_api/site_calls.h. */
#include "core/node/catalog/module_hosts.h"
#include "core/private_api/site_calls.h"
#include "core/state/declared_sites.h"

unsigned hm_module_site_traits(const struct hm_records *records, struct hm_bytes name)
{
    return hm_site_traits_of(records, name);
}

bool hm_module_is_service_declared(const struct hm_records *records, const struct hm_name *service)
{
    return hm_service_is_declared(records, service);
}

struct hm_name hm_module_site_change_service(const struct hm_change_note *note)
{
    if (!hm_name_is(&note->scope, HM_SCOPE_SITE_USES)) {
        return (struct hm_name){0};
    }
    return hm_site_use_service(note->key);
}

struct hm_instance_scope hm_module_instance_scope(const struct hm_name *instance,
                                                  bool is_service_declared)
{
    const struct hm_module_instance owner = {.service = instance};
    return hm_service_scope(hm_module_hosts_service(&owner), is_service_declared);
}
