/* A host of release 1.3 briefly lists an instance that has disappeared without being withdrawn. To
 * most readers, such a lost instance is drained and its port is closed. */
#pragma once

#include "core/wire/message.h"

/* No announced instance has the weight 0. */
static inline bool hm_instance_is_lost(const struct hm_service *instance)
{
    return instance->weight == 0 && instance->health == HM_HEALTH_CLOSED;
}

/* Returns true for a drained instance that still exists. */
static inline bool hm_instance_is_standby(const struct hm_service *instance)
{
    return instance->draining && !hm_instance_is_lost(instance);
}
