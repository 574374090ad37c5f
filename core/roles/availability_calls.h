/* Lets a bundled module evaluate the availability of the services in the node's catalog. On a node
 * without a catalog, no service has an instance. */
#pragma once

#include <hivemind/module.h>

struct hm_service_availability;
struct hm_split;

/* Fills the empty `out` with the instances and the granted sites of a service, as if `split` were
 * its split (core/service/availability.h). The caller frees `out`. */
void hm_module_evaluate_split(const struct hm_module_ctx *ctx, const struct hm_name *service,
                              const struct hm_split *split, struct hm_service_availability *out);
/* Returns true if a service or site would become unavailable without the instances of this host. */
bool hm_module_is_host_needed(const struct hm_module_ctx *ctx, const struct hm_id *host);
/* Returns true if `vhost`, in lower case, is a site of the service, and nginx has at best a last
 * resort for its clients. */
bool hm_module_is_site_unhealthy(const struct hm_module_ctx *ctx, const struct hm_name *service,
                                 struct hm_bytes vhost);
