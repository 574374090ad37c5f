/* An instance *refuses* if its default check has never found a listener, and its port refuses the
 * connections of its own host. A port forward may still serve other machines, so the instance's
 * condition stays healthy. DNS and the listings only prefer the other instances. Hosts publish the
 * state from feature level 13. */
#pragma once

#include "core/service/availability.h"

static inline bool hm_service_refuses(const struct hm_service *service)
{
    return !service->checked && service->health == HM_HEALTH_FAILING;
}

/* Like hm_service_refuses, for a listed instance on a working host. */
static inline bool hm_instance_view_refuses(const struct hm_instance_view *view)
{
    return view->condition == HM_CONDITION_HEALTHY && view->health == HM_HEALTH_FAILING;
}

/* Returns true if the refusing instances are omitted in favor of this instance. `is_healthy`: the
 * instance is served and healthy, and its host is not suspected. */
static inline bool hm_instance_replaces_refusing(bool is_healthy, bool refuses, bool is_backup)
{
    return is_healthy && !refuses && !is_backup;
}
