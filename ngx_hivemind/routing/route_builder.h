/* Translates the catalog of the node into the routing table. */
#pragma once

#include "core/io/os/interface_addresses.h"
#include "core/node/catalog/catalog.h"
#include "core/state/sites/declared_guards.h"
#include "ngx_hivemind/routing/load_balancer.h"
#include "ngx_hivemind/routing/table/route_keys.h"
#include "ngx_hivemind/routing/table/table_writer.h"

/* hm_route_builder_publish starts no further service after this much work. The largest service of
 * the batch does not count, so that it does not delay all others to the next batch. The unit of
 * work is one instance, which takes about a microsecond. */
#define HM_ROUTE_BUILDER_BATCH_WORK 4000u

/* The instances of one service that nginx ignores, because their addresses are local to this
 * machine. A zeroed struct means that there are none. */
struct hm_route_refusal {
    struct hm_name host; /* the host of one such instance */
    bool has_working;    /* for the cluster, one such instance works */
};

/* Tracks the routes that need an update. A zeroed struct is valid. */
struct hm_route_builder {
    uint32_t boot;                     /* the current hm_route_boot; the caller sets it */
    struct hm_route_keys outdated;     /* the catalog has changed; oldest first */
    struct hm_route_keys failed;       /* the table was full */
    struct hm_route_keys trusting;     /* services that receive an identity from a login */
    struct hm_route_keys refusing;     /* services that have had an address local to this machine */
    struct hm_route_refusal *refusals; /* for each of `refusing` */
    struct hm_guard_cache guards;      /* emptied when a site changes */
    bool all;                          /* every route may be outdated */
    bool has_new_pauses;               /* the routes of the reserved names are outdated */
    bool is_behind;                    /* the last batch left some routes outdated */
    uint64_t pause_until_us;           /* see hm_route_builder_due_at */
    /* Addresses that are local to this machine are routed only if a host at `own` announces
     * them. */
    struct hm_addr own;
    const struct hm_link_addr *links; /* addresses of this machine */
    size_t link_count;
    /* Replaces the cluster's rules; may be nullptr. Set `all` when it changes. */
    const struct hm_kept_rules *kept;
    struct hm_large_services *large;      /* may be nullptr */
    uint64_t large_pause_until_us;        /* the pause after rebuilds of large services */
    struct hm_public_hosts *public_hosts; /* may be nullptr */
};

void hm_route_builder_mark_outdated(struct hm_route_builder *builder,
                                    const struct hm_change_note *note);

/* Returns true if hm_route_builder_publish has nothing to do. */
bool hm_route_builder_is_idle(const struct hm_route_builder *builder);

/* Returns true if the table has the current route of a service. */
bool hm_route_builder_has_published(const struct hm_route_builder *builder,
                                    const struct hm_name *service);

/* Returns the earliest time for the next batch. A large batch is followed by a pause, in which the
 * node collects further changes instead of rebuilding a service for each of them. The pause
 * after the rebuild of a large service delays only large services. */
hm_ms hm_route_builder_due_at(const struct hm_route_builder *builder);

/* Delays the next batch by a few milliseconds. */
void hm_route_builder_postpone(struct hm_route_builder *builder, hm_ms now);

/* Returns a host that was rejected for announcing an address local to this machine, or an empty
 * name. */
struct hm_name hm_route_builder_refused(const struct hm_route_builder *builder);

/* Returns true if an instance of the service was rejected for that reason, although the instance
 * is served and healthy, and its host is neither marked nor removed. */
bool hm_route_builder_refuses_working(const struct hm_route_builder *builder,
                                      const struct hm_name *service);

/* Updates a batch of outdated routes, each service once, and returns the work done. If `is_behind`
 * is set afterwards, call it again. There is one route per announced service, and one per committed
 * virtual host. A virtual host keeps its service even without instances, so that
 * errors can include the service name.
 *
 * Instances with a failing check or a suspected host become SUSPECT. They are the last resort, so
 * that a faulty check or cluster cannot empty a service. Draining and not yet checked instances
 * become DRAINING. Failures of recovered instances are cleared from `known`, which may be NULL. */
size_t hm_route_builder_publish(struct hm_route_builder *builder, struct hm_writer *writer,
                                const struct hm_catalog *catalog, const struct hm_view *view,
                                struct hm_failure_cache *known, hm_ms now);

void hm_route_builder_fini(struct hm_route_builder *builder);
