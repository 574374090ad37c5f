/* The last instances of the hosts that have failed, and have neither returned nor been forgotten.
 * They come from the records of departed machines, so all nodes find the same instances. */
#pragma once

#include "core/state/view/records.h"

/* A cache that is filled on first use, and is valid until the records change. A zeroed struct is
 * valid. */
struct hm_failed_instances {
    bool is_loaded;
    struct hm_failed_instance {
        const struct hm_service *service;
        uint64_t index; /* of the event that removed the host */
    } *items;           /* sorted by service, ignoring case */
    size_t count;
    struct hm_arena arena;
};

/* Returns true if one of the instances served the undeclared site `vhost`, and the current split of
 * `service` lists that instance. */
[[nodiscard]] bool hm_failed_instances_have_listed(struct hm_failed_instances *failed,
                                                   const struct hm_records *records,
                                                   const struct hm_name *service,
                                                   struct hm_bytes vhost);
void hm_failed_instances_fini(struct hm_failed_instances *failed);
