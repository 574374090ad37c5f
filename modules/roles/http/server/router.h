/* API route definitions and request matching. The definitions also drive parameter validation,
 * /openapi.json and the API reference. */
#pragma once

#include "modules/roles/http/server/request_context.h"
#include "modules/roles/http/server/request_target.h"

/* Media type that contains the version of the API. */
#define HM_HTTP_MEDIA_TYPE "application/vnd.hivemind.v1+json"

struct hm_http_route {
    const char *method; /* GET also answers HEAD */
    const char *path;   /* "/services/{name}": a name in braces is a parameter */
    enum hm_http_permission right;
    /* The response can be cached for all clients until the node's services or hosts change
     * (hm_http_api.changes). Only for GET. */
    bool shared;
    const char *subject; /* parameter that a scope is compared with; NULL: none */
    /* The handler reads the body itself, and calls hm_http_covers for the services in it. */
    bool raw;
    bool checks_scope; /* the handler compares the token's scope with everything that it changes */
    bool is_unaudited; /* application data, whose many writes would flood the audit log */
    bool returns_rows; /* refused on a node without a token file */
    const char *help;  /* a sentence without the final period */
    /* The parameters in the path, in the query of the URL, and in the body, which is one JSON
     * object. */
    struct hm_conf_schema parameters;
    void (*handle)(struct hm_http_call *call, const struct hm_message *reply);
    const struct hm_message
        *question; /* for the handlers of operations.c, without the parameters */
    const char *const *question_fields; /* the parameters that set a field; ends with NULL */
    const char *example; /* the rest of a curl command: "-X POST URL/services -d '{..}'" */
    const char *answer;  /* the answer to the example */
    /* The message from which the response schema is derived. For HM_MSG_NONE and HM_MSG_answer,
     * the schema is inferred from `answer`. */
    enum hm_message_kind reply;
    /* Space-separated keys in `answer` that are either objects with variable keys, or optional
     * values. */
    const char *varying;
    const char *nullable; /* space-separated keys in `answer` whose values can also be null */
};

/* The built-in routes; NULL-terminated. */
extern const struct hm_http_route *const hm_http_routes_builtin[];

/* Finds the route for a request in the NULL-terminated `routes`. If none matches, returns NULL
 * and sets `http_status` and `why`. For status 405, `allow` receives the allowed methods as a C
 * string. */
const struct hm_http_route *hm_http_routes_find(const struct hm_http_route *const *routes,
                                                const char *method,
                                                const struct hm_http_target *target,
                                                unsigned *http_status, struct hm_buf *allow,
                                                struct hm_buf *why);

/* Returns true if one of the NULL-terminated `routes` accepts PUT or PATCH for the target. */
[[nodiscard]] bool hm_http_routes_accept_update(const struct hm_http_route *const *routes,
                                                const struct hm_http_target *target);

/* Parses the parameters. `body` may be empty. Returns NULL, with a message in `why`, if any is
 * invalid. */
struct hm_conf *hm_http_routes_read(const struct hm_http_route *route,
                                    const struct hm_http_target *target, struct hm_bytes body,
                                    struct hm_buf *why);
/* Appends the errors in the parameters of a request, separated by semicolons. */
void hm_http_describe_errors(const struct hm_conf_errors *errors, struct hm_buf *why);
