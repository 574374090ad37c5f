/* Lets a bundled module evaluate the availability of the services in the node's catalog. On a node
 * without a catalog, no service has an instance. */
#pragma once

#include <hivemind/availability.h>
#include <hivemind/committed.h>

struct hm_service;
struct hm_service_availability;
struct hm_split;

/* Returns true if this node is the leader, and its catalog has no host that only a backup shows as
 * alive. */
bool hm_module_has_verified_members(const struct hm_module_ctx *ctx);
/* Returns true if the leader has marked the member with this lower-case name as unresponsive. */
bool hm_module_is_unresponsive(const struct hm_module_ctx *ctx, struct hm_bytes member);
/* Iterates like hm_module_next_service, but skips most services whose instances are all healthy. */
[[nodiscard]] const struct hm_name *hm_module_next_unwell_service(const struct hm_module_ctx *ctx,
                                                                  size_t *cursor);
/* Like hm_module_instances, but only for the hosts with exactly this name. */
void hm_module_announced_instances(const struct hm_module_ctx *ctx, const struct hm_name *service,
                                   const struct hm_name *host, hm_module_instance_visitor *each,
                                   void *context);
/* Fills the empty `out` with the instances and the granted sites of a service, as if `split` were
 * its split (core/service/availability.h). The caller frees `out`. */
void hm_module_evaluate_split(const struct hm_module_ctx *ctx, const struct hm_name *service,
                              const struct hm_split *split, struct hm_service_availability *out);
/* Likewise, as if the host with this name had also announced `replacement` (struct
 * hm_proposed_change). Only the declared sites are marked as granted. */
void hm_module_evaluate_replacement(const struct hm_module_ctx *ctx, const struct hm_name *host,
                                    const struct hm_service *replacement,
                                    const struct hm_split *split,
                                    struct hm_service_availability *out);
