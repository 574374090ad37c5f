/* Finds the instances of a service that disagree with the site settings in effect
 * (core/service/site_settings.h), for `hivemind services`. */
#pragma once

#include "core/base/hash_index.h"
#include "core/service/site_settings.h"

struct hm_vhost_routes {
    struct hm_bytes vhost; /* borrowed from an instance */
    struct hm_site_settings routes;
    /* `routes` is borrowed from `shared`, and is copied when another instance adds a route. */
    bool is_shared;
};

/* The settings in effect for one service. A zeroed struct is valid, and has no instance. */
struct hm_setting_conflicts {
    struct hm_site_settings of_service;
    struct hm_vhost_routes *vhosts; /* only the virtual hosts that have routes */
    size_t vhost_count;
    struct hm_index by_vhost;
    /* The routes of each instance that was the first to have routes for some virtual host. */
    struct hm_site_settings *shared;
    size_t shared_count;
};

/* Adds an instance, which must stay valid until hm_setting_conflicts_fini. `split` is the
 * traffic split of the service, or NULL. */
void hm_setting_conflicts_add(struct hm_setting_conflicts *conflicts,
                              const struct hm_service *instance, const struct hm_split *split);
/* Returns a tag that applies to the instance although the instance does not have it, or NULL. Call
 * after all instances were added. The tag is valid until hm_setting_conflicts_fini. */
const char *hm_setting_conflicts_find(const struct hm_setting_conflicts *conflicts,
                                      const struct hm_service *instance);
/* Frees the memory, and leaves the struct zeroed. */
void hm_setting_conflicts_fini(struct hm_setting_conflicts *conflicts);
