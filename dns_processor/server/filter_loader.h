/* Loads third-party filters from shared objects. For the key `plugin`, also validates the settings
 * against the filter's schema. */
#pragma once

#include "core/conf/error_list.h"
#include <hivemind/dns.h>

extern const struct hm_conf_schema hm_dns_filter_loader_schema;

/* A loaded third-party filter. */
struct hm_dns_filter_loader;

/* Like hm_dns_filter_loader_load, for a key that is the filter's name (core/conf/plugin_keys.h). */
const struct hm_dns_filter *hm_dns_filter_loader_load_named(const struct hm_conf_node *settings,
                                                            struct hm_dns_filter_loader **out,
                                                            struct hm_conf_errors *errors);

/* Loads the filter described by `file` or `name`, and `settings`. Returns NULL and adds to `errors`
 * if the filter cannot be loaded, is incompatible or has invalid settings. The caller frees `out`
 * with hm_dns_filter_loader_free. The shared object stays loaded until the process exits. */
const struct hm_dns_filter *hm_dns_filter_loader_load(const struct hm_conf_node *map,
                                                      struct hm_dns_filter_loader **out,
                                                      struct hm_conf_errors *errors);
const struct hm_conf_node *
hm_dns_filter_loader_settings(const struct hm_dns_filter_loader *outside);
/* Moves errors about the filter's settings from `findings` to `errors`, mapping their positions
 * back to the configuration file, and frees `findings`. `outside` may be NULL if there are no
 * errors. */
void hm_dns_filter_loader_report(const struct hm_dns_filter_loader *outside,
                                 struct hm_conf_errors *findings, struct hm_conf_errors *errors);
void hm_dns_filter_loader_free(struct hm_dns_filter_loader *outside);
