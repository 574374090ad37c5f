/* Converts hosts and instances to the form that modules use (hivemind/module.h), both from the
 * catalog and from the committed records. Committed hosts are read only from records, so every
 * node sees the same data, regardless of pushes and suspicions. Their instances are evaluated by
 * the same rules as in the catalog. */
#pragma once

#include "core/node/catalog/catalog.h"
#include "core/service/instance_entry.h"

#include <hivemind/committed.h>

/* Convert an instance or a host. The results point into the arguments. */
struct hm_module_instance hm_module_hosts_instance(const struct hm_catalog_instance *instance);
struct hm_module_host hm_module_hosts_host(const struct hm_catalog_host *host);

/* A module's instance callback, passed as the context of hm_module_hosts_notify(). */
struct hm_module_listener {
    hm_module_instance_visitor *each;
    void *context;
};
void hm_module_hosts_notify(void *listener, const struct hm_catalog_instance *instance);

/* Implement hm_module_committed_host and hm_module_committed_hosts for a view. */
bool hm_module_hosts_visit_committed(const struct hm_view *view, struct hm_bytes key,
                                     hm_module_host_visitor *see, void *context);
void hm_module_hosts_visit_all_committed(const struct hm_view *view, hm_module_host_visitor *see,
                                         void *context);

struct hm_service_gateway;
struct hm_service_index;

/* Returns the services of the committed hosts. `hosts` owns the result. */
[[nodiscard]] const struct hm_service_index *
hm_module_hosts_index(const struct hm_committed_hosts *hosts);
/* Returns the gateway of a service (core/service/site_selection.h). */
[[nodiscard]] struct hm_service_gateway
hm_module_hosts_gateway(const struct hm_service_index *index, const struct hm_name *service);
