/* Translates the catalog of the node into the routing table. */
#pragma once

#include "core/io/interface_addresses.h"
#include "core/node/catalog/catalog.h"
#include "ngx_hivemind/routing/load_balancer.h"
#include "ngx_hivemind/routing/table_writer.h"

/* Tracks the routes that need an update, because the catalog changed or the table was full. A
 * zeroed struct is valid. */
struct hm_route_builder {
    struct hm_route_key *keys; /* keys of the outdated routes, without duplicates */
    size_t count;
    struct hm_index by_key;
    bool all; /* every route may be outdated */
    /* Addresses that are local to this machine are routed only if a host at `own` announces
     * them. */
    struct hm_addr own;
    const struct hm_link_addr *links; /* addresses of this machine */
    size_t link_count;
    uint64_t history; /* history hash of the records that the table reflects */
    /* Called with a site's allowlist that is in the table, but that the records lost in a
     * recovery. */
    void (*lost)(struct hm_bytes site, struct hm_bytes networks);
};

void hm_route_builder_mark_outdated(struct hm_route_builder *builder,
                                    const struct hm_change_note *note);

/* Returns a host that was rejected for announcing an address local to this machine, or an empty
 * name. */
struct hm_name hm_route_builder_refused(const struct hm_route_builder *builder,
                                        const struct hm_catalog *catalog);

/* Updates the outdated routes. There is one route per announced service, and one per committed
 * virtual host or site rule. A virtual host keeps its service even without instances, so that
 * errors can include the service name.
 *
 * Instances with a failing check or a suspected host become SUSPECT. They are the last resort, so
 * that a faulty check or cluster cannot empty a service. Draining and not yet checked instances
 * become DRAINING. Failures of recovered instances are cleared from `known`, which may be NULL. */
void hm_route_builder_publish(struct hm_route_builder *builder, struct hm_writer *writer,
                              const struct hm_catalog *catalog, const struct hm_view *view,
                              struct hm_balance_known *known, hm_ms now);

void hm_route_builder_fini(struct hm_route_builder *builder);
