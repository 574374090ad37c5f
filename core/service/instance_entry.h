/* Gives a bundled module the complete service entry of an instance. */
#pragma once

#include "core/wire/message.h"

#include <hivemind/module.h>

/* Returns the service entry of an instance that the node has passed to the module. */
static inline const struct hm_service *
hm_module_hosts_service(const struct hm_module_instance *instance)
{
    return (const void *)((const char *)instance->service - offsetof(struct hm_service, name));
}
