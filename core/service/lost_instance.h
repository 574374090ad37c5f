/* A host of release 1.3 briefly listed an instance that had disappeared without being withdrawn.
 * The host configs in the journals and backups that release 2.0 wrote at level 10 can have such a
 * lost instance. To most readers, the instance is drained and its port is closed. */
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
