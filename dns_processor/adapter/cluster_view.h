/* Reads the source data for zones from the node's service catalog and committed records. */
#pragma once

#include "dns_processor/answers/view.h"
#include <hivemind/module.h>

/* Returns a view (view.h) of the cluster. `ctx` must outlive the view. */
struct hm_dns_view hm_dns_cluster_view(struct hm_module_ctx *ctx);

/* Returns the host name for the target of an instance's SRV record: the name of its host, or a
 * name derived from the address if the instance has a separate address. */
struct hm_name hm_dns_host_of(const struct hm_module_instance *instance);
/* Helper for view callbacks. Adds an instance to `out`, a struct hm_dns_targets. */
void hm_dns_collect_instance(void *out, const struct hm_module_instance *instance);
/* Adds a host's tags and configured addresses to `out`. If the host has no configured address
 * and `is_reached` is set, adds its member address. Also applies to failed hosts that the
 * removal brake retains, because their SRV records need an address. */
void hm_dns_collect_host(const struct hm_module_host *host, bool is_reached,
                         struct hm_dns_targets *out);
/* Returns true if the host or any of its instances has a tag in `tag_filter`. May remove the
 * instances without such a tag from `services`. */
bool hm_dns_host_matches_filter(const struct hm_module_host *host, struct hm_dns_targets *services,
                                const struct hm_dns_tag_filter *tag_filter);

/* Implements the `is_declared` callback of a view. */
bool hm_dns_cluster_is_declared(const struct hm_module_ctx *ctx, const char *name);

/* Implements the `vhost` callback of a view. A virtual host resolves to the nginx members or, if
 * there are none, to the service's instances in `view`. If the service has a gateway
 * (core/service/site_selection.h), an available nginx on that machine replaces the others. */
bool hm_dns_cluster_vhost(struct hm_module_ctx *ctx, const struct hm_dns_view *view,
                          const char *name, struct hm_name *service, struct hm_dns_targets *out);

/* Returns true if there is a service at NAME.ZONE, or a virtual host at or below that name. Both
 * names must be in lower case. Services come from `view`, or from the live catalog if `view` is
 * NULL. */
bool hm_dns_cluster_has(struct hm_module_ctx *ctx, const struct hm_dns_view *view,
                        const struct hm_dns_tag_filter *tag_filter, const char *zone,
                        const char *name);

/* Gathers the addresses and public addresses of all nginx members that have not failed, ordered by
 * their names. */
void hm_dns_cluster_proxies(const struct hm_module_ctx *ctx, struct hm_dns_targets *out);

/* Returns the serial of the committed zones: the sum, modulo 2^32, of the versions of all scopes
 * that zones are built from. Pushed changes do not affect the serial until they are committed. */
uint32_t hm_dns_cluster_serial(const struct hm_module_ctx *ctx);
