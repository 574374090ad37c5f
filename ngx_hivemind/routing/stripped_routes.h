/* The allowlists that apply to a request after a route has removed its prefix. Such a route is an
 * alias for every path of its target, including the paths that other routes of the site restrict.
 *
 * A route restricts a path in two applications: in its target, and in the service that would
 * receive the path without the route. Two services are the same application if they have an
 * endpoint in common. In a declared site, only the names of the services count. */
#pragma once

#include "ngx_hivemind/routing/site_rules.h"

#define HM_APPLICATION_CACHE_SLOTS 64u

enum hm_application_match {
    HM_APPLICATION_DIFFERENT,
    HM_APPLICATION_UNKNOWN, /* the other service has no endpoint, or has lost one */
    HM_APPLICATION_SAME,
};

/* Recent comparisons of services, whose cost grows with the smaller service. All zero: empty. */
struct hm_application_cache {
    struct hm_application_comparison {
        uint64_t generation; /* of the table */
        struct hm_name services[2];
        enum hm_application_match match;
    } slots[HM_APPLICATION_CACHE_SLOTS];
};

/* A request whose prefix is removed. All fields are borrowed. */
struct hm_stripped_request {
    const struct hm_table *table;
    struct hm_application_cache *cache;
    const struct hm_site *site;
    struct hm_path_route route;  /* the route that removes the prefix */
    struct hm_request_path path; /* what the backend receives; must not have a dot segment */
};

/* Returns true if `route` forwards its paths unchanged to the target of `alias`, a route with
 * `strip`. Below `alias`, those paths are then exempt from the allowlists of shorter prefixes. */
bool hm_route_exempts_alias(const struct hm_site *site, const struct hm_path_route *route,
                            const struct hm_path_route *alias);
/* Returns true if a retained route may restrict the path in the application that receives the
 * request. */
bool hm_stripped_request_is_guarded(const struct hm_stripped_request *request,
                                    const struct hm_guard *guard);
/* Likewise for the allowlist of a declared route, other than the request's own route. */
bool hm_stripped_request_is_restricted(const struct hm_stripped_request *request,
                                       const struct hm_restriction *restriction);
/* Iterates over the targets of the other routes that may restrict the path in the application that
 * receives the request. Set `*cursor` to 0 before the first call. Sets `service`, or returns false
 * after the last route. */
bool hm_stripped_request_next_guard(const struct hm_stripped_request *request, size_t *cursor,
                                    struct hm_name *service);
