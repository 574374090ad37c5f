/* HTTP API routes defined by a module. A request to such a route becomes a message to the
 * module's role (hm_module_request). The module exports this symbol in addition to hm_module:
 *
 *    const struct hm_http_routes hm_http_routes = {.abi = HM_ABI, .list = ...};
 *
 * The `http` role on any node finds the routes in the installed modules, and forwards requests
 * to a node with the role. By default, the message body is a compact JSON object with the
 * validated parameters, in schema order: {"name":"a","for":30000}. Durations are in milliseconds
 * and sizes in bytes. Parameters with neither a value nor a default are omitted. The reply body
 * is the JSON response. A route can replace both conversions, and can offer a change stream.
 * Permissions, errors and /openapi.json work as for the built-in routes. See
 * docs/develop/plugins.md for an example.
 *
 * The callbacks run on the HTTP thread of a node that may not have the role. They only convert
 * data: they must not block, keep state, or call the functions of hivemind/module.h. */
#ifndef HIVEMIND_HTTP_H
#define HIVEMIND_HTTP_H

#include <hivemind/abi.h>
#include <hivemind/conf.h>
#include <hivemind/types.h>

#ifdef __cplusplus
extern "C" {
#endif

/* Permission levels. Each level includes the preceding levels. */
enum hm_http_permission {
    HM_HTTP_PUBLIC, /* no token required */
    HM_HTTP_READ,
    HM_HTTP_ANNOUNCE, /* change the services of the host that receives the request */
    HM_HTTP_WRITE,    /* change cluster-wide state */
    HM_HTTP_ADMIN,
};

/* Where the message of a route is sent. */
enum hm_http_destination {
    HM_HTTP_TO_ROLE,      /* request `number` of the module's role */
    HM_HTTP_TO_LOG_WRITE, /* an entry for the module's state machine, which `apply` receives */
    HM_HTTP_TO_LOG_QUERY, /* a query for the module's state machine */
};

struct hm_http_path;

/* An HTTP request that has passed the permission check. Valid only during a callback. */
struct hm_http_input {
    const struct hm_http_path *path;
    const struct hm_conf_node *parameters; /* validated against path->parameters */
    struct hm_bytes body;                  /* not trusted; empty unless path->has_raw_body */
    /* Set only for `decode` and `decode_error`: */
    struct hm_bytes message; /* what was sent to a log; empty for HM_HTTP_TO_ROLE */
    uint64_t index;          /* the reply's index */
};

/* A message to the role. The `http` role owns the buffers, which are empty at first. */
struct hm_http_message {
    struct hm_buf body;
    /* For a path with `has_raw_body`: everything that the request changes, as a sequence of
     * NUL-terminated names. The token's scope must cover each name. If the sequence is empty, the
     * request requires a token without a scope. */
    struct hm_buf subjects;
    uint32_t wait_ms; /* how long the role may take, in addition to the usual timeout */
};

/* An HTTP response. The `http` role owns the buffer, which is empty at first. */
struct hm_http_output {
    unsigned status;    /* HTTP status code; initially 200 */
    const char *type;   /* media type, a static string; NULL: the API's JSON media type */
    struct hm_buf body; /* for a status of 400 or above: the error message, without a period */
};

/* The position from which a stream requests items. */
struct hm_http_cursor {
    /* The version that the client has: only later changes are requested. "": the role no longer
     * has these changes, and all items are requested. NULL: the client sent no Last-Event-ID. */
    const char *since;
    struct hm_bytes minimum; /* the reply must reflect at least this version; empty: any version */
};

/* A change stream, which a client selects with `Accept: text/event-stream` (Server-Sent Events,
 * WHATWG HTML 9.2). The stream sends the current items, then `event: live`, then every change.
 *
 * The role replies to both messages with {"rows": [ITEM, ..], "version": "..", "more": false}.
 * The version is opaque text of at most 4,096 bytes, and becomes the event ID. If `more` is true
 * in the first reply, the request fails with status 413. The role replies HM_COMPACTED if it no
 * longer has the requested changes; the client then receives `event: reset`.
 *
 * All streams of one topic on a node share a single sequence of polls. The node retains up to
 * 4 MiB for a topic until it stops, so the role must reject a topic that does not exist. */
struct hm_http_change_stream {
    const char *topic; /* name of the parameter, of type HM_CONF_LABEL, that selects the topic */
    /* Builds the first message of a stream. Appends to `filter` the text with which an item, as
     * compact JSON, must begin in order to be sent to this client. */
    void (*encode_start)(const struct hm_http_input *input, const struct hm_http_cursor *cursor,
                         struct hm_http_message *message, struct hm_buf *filter);
    /* Builds a message that waits up to message->wait_ms for changes after the version `since`. */
    void (*encode_poll)(const struct hm_name *topic, struct hm_bytes since,
                        struct hm_http_message *message);
};

struct hm_http_path {
    const char *method; /* "GET" (which also answers HEAD), "POST", "PUT", "PATCH" or "DELETE" */
    const char *path;   /* "/ROLE/..": a name in braces, as in {node}, is a parameter */
    uint32_t number;    /* number of the role's message */
    enum hm_http_permission permission;
    const char *subject; /* parameter that the scope of a token is compared with; or NULL */
    const char *help;    /* a sentence without the final period */
    /* The parameters in the path, in the query of the URL, and in the body, which is a JSON
     * object. */
    struct hm_conf_schema parameters;
    const char *example;  /* arguments of `curl`: "$URL/load/web2" */
    const char *response; /* the response to the example */
    /* The remaining fields are optional. */
    /* Space-separated keys in `response` that are optional, or are objects with variable keys. */
    const char *optional_keys;
    /* The body is not parsed as parameters: `encode` receives it, and reports the subjects. */
    bool has_raw_body;
    /* Changes are application data, which is too frequent for the audit log. */
    bool is_unaudited;
    /* The response has store rows, which a node without a token file does not serve. For the module
     * `store`. The field uses padding, so the layout of ABI 16 is unchanged. */
    bool returns_rows;
    /* Builds the message to the role. To reject the request, returns false and puts a message
     * without a final period in `error`; the client receives status 400. */
    bool (*encode)(const struct hm_http_input *input, struct hm_http_message *message,
                   struct hm_buf *error);
    /* Builds the response from the body of a successful reply, which is not trusted. */
    void (*decode)(const struct hm_http_input *input, struct hm_bytes reply,
                   struct hm_http_output *output);
    const struct hm_http_change_stream *stream; /* for GET; uses the message `number` */
    enum hm_http_destination destination;
    /* Builds the whole response from the body of a failed reply, which is not trusted. The status
     * is preset from the reply. Returns false to send the usual error response instead. */
    bool (*decode_error)(const struct hm_http_input *input, struct hm_bytes reply,
                         struct hm_http_output *output);
};

struct hm_http_extension;

struct hm_http_routes {
    uint32_t abi;
    const struct hm_http_path *list;          /* ends with a path whose method is NULL */
    const struct hm_http_extension *internal; /* for bundled modules; leave it NULL */
};

/* The symbol that a module exports. */
extern const struct hm_http_routes hm_http_routes;

#ifdef __cplusplus
}
#endif

#endif
