/* HTTP API routes defined by a module. A request to such a route becomes a message to the
 * module's role (hm_module_request). The module exports this symbol in addition to hm_module:
 *
 *    const struct hm_http_routes hm_http_routes = {.abi = HM_HTTP_ROUTES_ABI, .list = ...};
 *
 * The `http` role on any node finds the routes in the installed modules, and forwards requests
 * to a
 * node with the role. The message body is a compact JSON object with the validated parameters,
 * in
 * schema order: {"name":"a","for":30000}. Durations are in milliseconds and sizes in bytes.
 * Parameters with neither a value nor a default are omitted. The reply body is the JSON
 * response.
 * Permissions, errors and /openapi.json work as for the built-in routes. See
 * docs/develop/plugins.md for an example. */
#ifndef HIVEMIND_HTTP_H
#define HIVEMIND_HTTP_H

#include <hivemind/conf.h>

#ifdef __cplusplus
extern "C" {
#endif

/* Incremented when a field is appended to a struct below. Modules built for a lower number still
 * load. */
#define HM_HTTP_ROUTES_ABI 1u

/* Permission levels. Each level includes the preceding levels. */
enum hm_http_permission {
    HM_HTTP_NOTHING, /* no token required */
    HM_HTTP_READ,
    HM_HTTP_ANNOUNCE, /* change the services of the host that receives the request */
    HM_HTTP_WRITE,    /* change cluster-wide state */
    HM_HTTP_ADMIN,
};

struct hm_http_path {
    const char *method; /* "GET" (which also answers HEAD), "POST", "PUT" or "DELETE" */
    const char *path;   /* "/ROLE/..": a name in braces, as in {node}, is a parameter */
    uint32_t number;    /* number of the role's message */
    enum hm_http_permission right;
    const char *subject; /* parameter that the scope of a token is compared with; or NULL */
    const char *help;    /* a sentence without the final period */
    /* The parameters in the path, in the query of the URL, and in the body, which is a JSON
     * object. */
    struct hm_conf_schema parameters;
    const char *example; /* arguments of `curl`: "$URL/load/web2" */
    const char *answer;  /* the response to the example */
};

struct hm_http_routes {
    uint32_t abi;
    const struct hm_http_path *list; /* ends with a path whose method is NULL */
};

/* The symbol that a module exports. */
extern const struct hm_http_routes hm_http_routes;

#ifdef __cplusplus
}
#endif

#endif
