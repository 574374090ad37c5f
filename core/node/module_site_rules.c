/* Implements core/private_api/site_calls.h. */
#include "core/node/catalog/module_hosts.h"
#include "core/private_api/site_calls.h"
#include "core/state/sites/declared_sites.h"

unsigned hm_module_site_traits(const struct hm_records *records, struct hm_bytes name)
{
    return hm_site_traits_of(records, name);
}

bool hm_module_site_has_declaration(const struct hm_records *records, struct hm_bytes name)
{
    HM_LOCAL(hm_arena, arena);
    return hm_site_rules_of(records, name, &(struct hm_name){}, &arena).source.size > 0;
}

struct hm_name hm_module_site_change_service(const struct hm_change_note *note)
{
    if (!hm_name_is(&note->scope, HM_SCOPE_SITE_USES)) {
        return (struct hm_name){0};
    }
    return hm_site_use_service(note->key);
}

struct hm_site_selector hm_module_site_selector(const struct hm_records *records,
                                                struct hm_bytes name, const struct hm_name *service)
{
    return (struct hm_site_selector){{name, hm_site_traits_of(records, name)},
                                     hm_service_is_declared(records, service)};
}

bool hm_module_site_selects(const struct hm_site_selector *site, const struct hm_name *instance)
{
    const struct hm_module_instance owner = {.service = instance};
    const struct hm_instance_scope scope =
        hm_service_scope(hm_module_hosts_service(&owner), site->is_service_declared);
    return hm_instance_serves(&scope, &site->destination);
}

struct hm_service_gateway hm_committed_find_gateway(const struct hm_committed_hosts *hosts,
                                                    const struct hm_name *service)
{
    return hm_module_hosts_gateway(hm_module_hosts_index(hosts), service);
}
