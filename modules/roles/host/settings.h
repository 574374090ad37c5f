/* The settings of the role `host` from the configuration. */
#pragma once

#include "modules/roles/host/services.h"

#define HM_HOST_ADDRESSES_MAX 32u

/* The keys that the role adds to the top level of the configuration. */
extern const struct hm_conf_schema hm_host_schema;

struct hm_host_settings {
    struct hm_host_services services;
    struct hm_label tags[HM_TAGS_MAX];
    uint32_t tags_count;
    struct hm_address addresses[HM_HOST_ADDRESSES_MAX]; /* IP addresses of the host, with port 0 */
    uint32_t addresses_count;
};

/* Reads the valid settings and adds an error for every other one. `root` may be NULL, for a host
 * without services. */
void hm_host_settings_read(const struct hm_conf_node *root, struct hm_host_settings *out,
                           struct hm_conf_errors *errors);
void hm_host_settings_fini(struct hm_host_settings *settings);
