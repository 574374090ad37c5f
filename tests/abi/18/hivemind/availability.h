/* Availability: lets a role apply the definition that nginx and all reports use
 * (docs/explanation/availability.md). The functions read the node's service catalog, and return
 * false on a node without a catalog. Call them only from a hook. Added in ABI 14. */
#ifndef HIVEMIND_AVAILABILITY_H
#define HIVEMIND_AVAILABILITY_H

#include <hivemind/module.h>

#ifdef __cplusplus
extern "C" {
#endif

/* Returns true if a service or site would become unavailable without the instances of this host.
 * The cost grows with the number of instances of the host's services. */
bool hm_module_is_host_needed(const struct hm_module_ctx *ctx, const struct hm_id *host);
/* Returns true if `vhost`, in lower case, is a site of the service, and nginx has at best a last
 * resort for its clients. */
bool hm_module_is_site_unhealthy(const struct hm_module_ctx *ctx, const struct hm_name *service,
                                 struct hm_bytes vhost);
/* Returns true if the note reports the change of a traffic split. Such a change can affect the
 * results above, although no instance has changed. */
bool hm_module_is_split_change(const struct hm_change_note *note);

/* The next two functions were added in ABI 18. `instance` must be the current argument of a visitor
 * of hm_module_instances. */

/* Returns true if the instance's port has never had a listener, and refuses the connections of its
 * own host. The instance still counts as healthy, because the port may be forwarded. */
bool hm_module_instance_refuses(const struct hm_module_instance *instance);
/* Returns true if DNS omits the refusing instances of the service in favor of this instance. */
bool hm_module_replaces_refusing(const struct hm_module_instance *instance);

#ifdef __cplusplus
}
#endif

#endif
