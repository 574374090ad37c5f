/* Lets a bundled module apply the rules of declared sites (core/service/site_selection.h). */
#pragma once

#include "core/service/site_selection.h"

#include <hivemind/module.h>

/* Returns the traits of a lowercase name. */
unsigned hm_module_site_traits(const struct hm_records *records, struct hm_bytes name);
/* Returns true if a lowercase name, or a wildcard above that name, is declared. */
[[nodiscard]] bool hm_module_site_has_declaration(const struct hm_records *records,
                                                  struct hm_bytes name);
/* Returns the service of a declaration that a change concerns, or an empty name. */
struct hm_name hm_module_site_change_service(const struct hm_change_note *note);

/* What selects the instances of a virtual host. */
struct hm_site_selector {
    struct hm_destination destination;
    bool is_service_declared;
};

/* Looks up a lowercase virtual host that belongs to `service`. The result points into `name`. */
struct hm_site_selector hm_module_site_selector(const struct hm_records *records,
                                                struct hm_bytes name,
                                                const struct hm_name *service);
/* Returns true if an instance serves the virtual host. `instance` is the field `service` of an
 * hm_module_instance, which identifies the instance. */
bool hm_module_site_selects(const struct hm_site_selector *site, const struct hm_name *instance);

struct hm_committed_hosts;

/* Finds the gateway of a service in the node's catalog, in a time that does not depend on the
 * number of hosts. */
[[nodiscard]] struct hm_service_gateway hm_module_find_gateway(const struct hm_module_ctx *ctx,
                                                               const struct hm_name *service);
/* Likewise for the committed configs of the hosts. */
[[nodiscard]] struct hm_service_gateway
hm_committed_find_gateway(const struct hm_committed_hosts *hosts, const struct hm_name *service);
