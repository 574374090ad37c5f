#include "ngx_hivemind/routing/stripped_routes.h"

#include "core/base/hash.h"

#include <string.h>

/* ---- applications ---- */

static bool find_service(const struct hm_table_reader *reading, const struct hm_name *name,
                         struct hm_route *out)
{
    struct hm_route_key key;
    return hm_route_key_set(&key, HM_ROUTE_SERVICE, hm_name_bytes(name)) &&
           hm_table_find(reading, &key, out);
}

static bool has_failed_instances(const struct hm_route *service)
{
    struct hm_bytes rules = hm_route_rules(service);
    return rules.size && memmem(rules.data, rules.size, HM_RULE_FAILED_INSTANCES,
                                strlen(HM_RULE_FAILED_INSTANCES));
}

static enum hm_application_match compare_endpoints(const struct hm_table_reader *reading,
                                                   const struct hm_name services[2])
{
    struct hm_route first, second;
    if (!find_service(reading, &services[0], &first)) {
        return HM_APPLICATION_DIFFERENT; /* the request is checked again when an instance appears */
    }
    if (!find_service(reading, &services[1], &second)) {
        return HM_APPLICATION_UNKNOWN;
    }
    const struct hm_route *smaller =
        first.endpoint_count < second.endpoint_count ? &first : &second;
    const struct hm_route *larger = smaller == &first ? &second : &first;
    for (uint32_t i = 0; i < smaller->endpoint_count; i++) {
        const struct hm_addr addr = hm_route_address(smaller, i);
        struct hm_table_endpoint endpoint;
        if (hm_route_find(larger, &addr, &endpoint)) {
            return HM_APPLICATION_SAME;
        }
    }
    return has_failed_instances(&second) ? HM_APPLICATION_UNKNOWN : HM_APPLICATION_DIFFERENT;
}

static struct hm_name read_target(const struct hm_path_route *route)
{
    struct hm_name name = {0};
    (void)!hm_name_set(&name, (const char *)route->service.data, route->service.size);
    return name;
}

/* Compares the target of `other` with the service that receives the request. */
static enum hm_application_match compare_applications(const struct hm_stripped_request *request,
                                                      const struct hm_path_route *other)
{
    struct hm_application_comparison result = {
        .generation = hm_table_details(request->table).generation,
        .services = {read_target(&request->route), read_target(other)}};
    if (hm_name_equal_nocase(&result.services[0], &result.services[1])) {
        return HM_APPLICATION_SAME;
    }
    if (request->site->is_declared) {
        return HM_APPLICATION_DIFFERENT;
    }
    uint64_t hash = hm_hash(hm_hash(0, request->route.service), other->service);
    struct hm_application_comparison *slot =
        &request->cache->slots[hash % HM_APPLICATION_CACHE_SLOTS];
    if (slot->generation == result.generation &&
        hm_name_equal(&slot->services[0], &result.services[0]) &&
        hm_name_equal(&slot->services[1], &result.services[1])) {
        return slot->match;
    }
    struct hm_table_reader reading;
    for (int i = 0; i < HM_TABLE_ATTEMPTS && hm_table_begin(request->table, &reading); i++) {
        result.match = compare_endpoints(&reading, result.services);
        if (hm_table_end(&reading)) {
            *slot = result;
            return result.match;
        }
    }
    return HM_APPLICATION_SAME; /* fail closed */
}

/* ---- routes ---- */

bool hm_route_exempts_alias(const struct hm_site *site, const struct hm_path_route *route,
                            const struct hm_path_route *alias)
{
    return hm_bytes_equal(route->service, alias->service) && !hm_site_strips(site, route->prefix);
}

/* Returns true if a route below `prefix` already forwards the same path to the same service. */
static bool is_exempt(const struct hm_stripped_request *request, struct hm_bytes prefix)
{
    struct hm_path_route route;
    for (size_t cursor = 0; hm_site_next_route(request->site, &cursor, &route);) {
        if (route.prefix.size > prefix.size && hm_path_has_prefix(route.prefix, prefix) &&
            hm_route_exempts_alias(request->site, &route, &request->route) &&
            hm_request_path_must_match(&request->path, route.prefix)) {
            return true;
        }
    }
    return false;
}

/* Returns true if the request may reach what `route` serves at the site's path `prefix`. */
static bool may_reach_prefix(const struct hm_stripped_request *request,
                             const struct hm_path_route *route, bool strips, struct hm_bytes prefix)
{
    size_t removed = strips ? route->prefix.size : 0;
    struct hm_bytes backend_prefix = {prefix.data + removed, prefix.size - removed};
    if (!hm_request_path_may_match(&request->path, backend_prefix) ||
        is_exempt(request, backend_prefix)) {
        return false;
    }
    /* In doubt, a prefix is restricted, but not all paths of a possibly unrelated service. */
    enum hm_application_match match = compare_applications(request, route);
    return match == HM_APPLICATION_SAME || (match == HM_APPLICATION_UNKNOWN && backend_prefix.size);
}

/* Returns true if the request may reach `prefix` in the target of a guard with a shorter prefix. */
static bool may_reach_below_guard(const struct hm_stripped_request *request, struct hm_bytes prefix)
{
    struct hm_guard guard;
    for (size_t cursor = 0; hm_site_next_guard(request->site, &cursor, &guard);) {
        bool encloses =
            guard.route.prefix.size < prefix.size && hm_path_has_prefix(prefix, guard.route.prefix);
        if (encloses && may_reach_prefix(request, &guard.route, guard.strips, prefix)) {
            return true;
        }
    }
    return false;
}

static bool is_restricted_by(const struct hm_stripped_request *request,
                             const struct hm_path_route *route, bool strips)
{
    if (may_reach_prefix(request, route, strips, route->prefix) ||
        may_reach_below_guard(request, route->prefix)) {
        return true;
    }
    struct hm_bytes parent = route->prefix;
    do {
        parent.size--;
    } while (parent.size && parent.data[parent.size] != '/');
    const struct hm_path_route enclosing = hm_site_match_route(request->site, parent);
    /* The routes below the request's own route are matched before the prefix is removed. */
    return !hm_bytes_equal(enclosing.prefix, request->route.prefix) &&
           may_reach_prefix(request, &enclosing, hm_site_strips(request->site, enclosing.prefix),
                            route->prefix);
}

bool hm_stripped_request_is_guarded(const struct hm_stripped_request *request,
                                    const struct hm_guard *guard)
{
    return !hm_bytes_equal(guard->route.service, request->route.service) &&
           is_restricted_by(request, &guard->route, guard->strips);
}

bool hm_stripped_request_is_restricted(const struct hm_stripped_request *request,
                                       const struct hm_restriction *restriction)
{
    struct hm_path_route route = hm_site_match_route(request->site, restriction->prefix);
    if (route.prefix.size < restriction->prefix.size) { /* the route has no service */
        route = (struct hm_path_route){restriction->prefix, hm_bytes_of_text("")};
    }
    return !hm_bytes_equal(route.prefix, request->route.prefix) &&
           is_restricted_by(request, &route, hm_site_strips(request->site, route.prefix));
}

bool hm_stripped_request_next_guard(const struct hm_stripped_request *request, size_t *cursor,
                                    struct hm_name *service)
{
    struct hm_path_route route;
    while (hm_site_next_route(request->site, cursor, &route)) {
        *service = read_target(&route);
        if (!hm_bytes_equal(route.service, request->route.service) &&
            !hm_name_equal_nocase(service, &request->site->service) &&
            is_restricted_by(request, &route, hm_site_strips(request->site, route.prefix))) {
            return true;
        }
    }
    return false;
}
