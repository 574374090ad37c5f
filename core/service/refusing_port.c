/* Implements the functions of <hivemind/availability.h> about refusing instances. */
#include "core/service/refusing_port.h"

#include "core/service/instance_entry.h"
#include "core/service/site_settings.h"

#include <hivemind/availability.h>

bool hm_module_instance_refuses(const struct hm_module_instance *instance)
{
    return hm_service_refuses(hm_module_hosts_service(instance));
}

bool hm_module_replaces_refusing(const struct hm_module_instance *instance)
{
    const struct hm_service *service = hm_module_hosts_service(instance);
    return hm_instance_replaces_refusing(
        instance->served && instance->healthy && !instance->suspect, hm_service_refuses(service),
        hm_tags_have_backup(service->tags, service->tags_count));
}
