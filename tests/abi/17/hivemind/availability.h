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

#ifdef __cplusplus
}
#endif

#endif
