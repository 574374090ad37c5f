/* The instances that the route builder ignores because of their addresses. */
#pragma once

#include "ngx_hivemind/routing/route_builder.h"

/* Returns true if the instance's address could be used for server-side request forgery: an
 * address of this machine, of a local container network, or of a cloud metadata service.
 * Metadata addresses are rejected for every host, because a compromised host can claim any
 * address. */
[[nodiscard]] bool hm_is_inner_address(const struct hm_route_builder *builder,
                                       const struct hm_catalog_instance *instance);

/* Stores the refused instances of a service whose route was just built. */
void hm_route_refusals_record(struct hm_route_builder *builder, const struct hm_route_key *service,
                              const struct hm_route_refusal *refusal);
/* Removes the services whose addresses are no longer refused. */
void hm_route_refusals_prune(struct hm_route_builder *builder);
