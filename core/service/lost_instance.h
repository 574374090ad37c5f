/* A lost instance has disappeared from a running host without being withdrawn. The host lists the
 * instance in its config, with the mark below, until the cluster has retained its site rules
 * (core/state/rule_retention.h). To every other reader, including release 1.1, the instance is
 * drained and its port is closed. */
#pragma once

#include "core/wire/message.h"

/* With this `id`, a change_instance message withdraws its instances as lost. An application that
 * deregisters itself may only be restarting. */
#define HM_WITHDRAW_AS_LOST "lost"

/* Marks an instance as lost. No announced instance has the weight 0. */
static inline void hm_instance_mark_lost(struct hm_service *instance)
{
    instance->weight = 0;
    instance->checked = true;
    instance->health = HM_HEALTH_CLOSED;
    instance->draining = true;
}

static inline bool hm_instance_is_lost(const struct hm_service *instance)
{
    return instance->weight == 0 && instance->health == HM_HEALTH_CLOSED;
}

/* Returns true if `successor` announces every virtual host of `instance`. */
static inline bool hm_instance_has_sites_of(const struct hm_service *successor,
                                            const struct hm_service *instance)
{
    HM_EACH(instance->vhosts, instance->vhosts_count, site) {
        if (!HM_FIND(successor->vhosts, successor->vhosts_count, own,
                     hm_bytes_equal(own->name, site->name))) {
            return false;
        }
    }
    return true;
}
