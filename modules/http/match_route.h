/* A route of the API, and how that of a request is found. Its parameters, the errors, /openapi.json
 * and the API reference are made from it. */
#pragma once

#include "modules/http/handle_request.h"
#include "modules/http/request_target.h"

/* Media type that contains the version of the API. */
#define HM_HTTP_MEDIA_TYPE "application/vnd.hivemind.v1+json"

struct hm_http_route {
    const char *method; /* GET also answers HEAD */
    const char *path;   /* "/services/{name}": a name in braces is a parameter */
    enum hm_http_right right;
    /* The answer is the same for all clients until the services or hosts change that this node
     * knows (hm_http_api.changes). Only for GET. */
    bool shared;
    const char *subject; /* parameter that a scope is compared with; NULL: none */
    /* The handler reads the body itself, and calls hm_http_covers for the services in it. */
    bool raw;
    const char *help; /* a sentence without its final dot */
    /* The parameters in the path, in the query of the URL, and in the body, which is one JSON
     * object. */
    struct hm_conf_schema parameters;
    void (*handle)(struct hm_http_call *call, const struct hm_message *reply);
    const struct hm_message
        *question;       /* for the handlers of operations.c, without the parameters */
    const char *example; /* the rest of a curl command: "-X POST URL/services -d '{..}'" */
    const char *answer;  /* the answer to the example */
    /* What the answer's JSON is made of, from which its schema follows; HM_MSG_NONE and
     * HM_MSG_answer: the schema is made from `answer`. */
    enum hm_message_kind reply;
    /* Keys in `answer`, separated by blanks: those of objects whose own keys vary, and those of
     * other values that not each answer has. */
    const char *varying;
};

/* The routes of this folder; NULL-terminated. */
extern const struct hm_http_route *const hm_http_routes_own[];

/* Where the last part of a path of Consul's API begins, if it is a key or the ID of a service or a
 * check: clients do not encode the slashes in these. NULL: the path has no such part. */
const char *hm_http_routes_last_part(const struct hm_http_route *const *routes, const char *target);

/* Finds the route of a request in `routes`, which is NULL-terminated. NULL: there is none, and a
 * status and a sentence say why; for status 405 `allow` gets the allowed methods as a C string. */
const struct hm_http_route *hm_http_routes_find(const struct hm_http_route *const *routes,
                                                const char *method,
                                                const struct hm_http_target *target,
                                                unsigned *http_status, struct hm_buf *allow,
                                                struct hm_buf *why);

/* Reads the parameters. NULL, with a sentence in `why`: one of them is invalid. `body` may be
 * empty. */
struct hm_conf *hm_http_routes_read(const struct hm_http_route *route,
                                    const struct hm_http_target *target, struct hm_bytes body,
                                    struct hm_buf *why);
