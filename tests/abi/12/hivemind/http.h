/* Paths of the HTTP API that a module defines. A request to such a path becomes a message to the
 * module's role (hm_module_ask). The module exports this besides hm_module:
 *
 *     const struct hm_http_routes hm_http_routes = {.abi = HM_HTTP_ROUTES_ABI, .list = ...};
 *
 * Role `http` of any node finds it where modules are installed, and asks a node that has the role.
 * The body of the question is a JSON object with the parameters, checked by their schema, without
 * blanks and in the order of the rows: {"name":"a","for":30000}. Durations are in milliseconds,
 * sizes in bytes. Those without a value and a default are left out. The body of the answer is the
 * JSON that the client gets. Rights, errors and /openapi.json are the same as for all other paths.
 * docs/MODULES.md has an example. */
#ifndef HIVEMIND_HTTP_H
#define HIVEMIND_HTTP_H

#include <hivemind/conf.h>

#ifdef __cplusplus
extern "C" {
#endif

/* The number rises when a field is appended to a struct below. Modules with a lower number can
 * still be used. */
#define HM_HTTP_ROUTES_ABI 1u

/* What a client may do. Each right includes those before it. */
enum hm_http_right {
    HM_HTTP_NOTHING, /* what needs no token */
    HM_HTTP_READ,
    HM_HTTP_ANNOUNCE, /* change services of the host that is asked */
    HM_HTTP_WRITE,    /* change what belongs to the cluster */
    HM_HTTP_ADMIN,
};

struct hm_http_path {
    const char *method; /* "GET" (which also answers HEAD), "POST", "PUT" or "DELETE" */
    const char *path;   /* "/ROLE/..": a name in braces, as in {node}, is a parameter */
    uint32_t number;    /* number of the role's message */
    enum hm_http_right right;
    const char *subject; /* parameter that the scope of a token is compared with; or NULL */
    const char *help;    /* a sentence without its final dot */
    /* The parameters in the path, in the query of the URL, and in the body, which is a JSON
     * object. */
    struct hm_conf_schema parameters;
    const char *example; /* arguments of `curl`: "$URL/load/web2" */
    const char *answer;  /* the answer to the example */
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
