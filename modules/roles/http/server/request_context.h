/* The state of a request in progress, and the functions available to its handler.
 *
 * A handler runs on the HTTP thread: first with `reply` NULL, then once with the node's reply to
 * each hm_http_query. Each invocation must do exactly one thing: query the node, respond, or
 * reject. */
#pragma once

#include "core/conf/parser.h"
#include "core/plugin_host/output/json.h"
#include "core/wire/message.h"
#include "modules/roles/http/server/permissions.h"
#include "modules/roles/http/server/server.h"

#include <hivemind/base.h>
#include <hivemind/module.h>

#include <string.h>

#define HM_HTTP_WAIT_MS 5000u /* for nodes that serve a change, and for the control plane */

struct hm_http_call;

/* A message of docs/internals/protocol.md to the node, or one to a role. */
struct hm_http_node_request {
    /* Called in the node's thread with the answer, which is copied. */
    void (*deliver)(void *user, const struct hm_reply *reply);
    void *user;
    /* If set, runs on the node's thread instead of a query to a role. If it sets `write` to a
     * write id (hm_module_write), that write's result is the reply. Otherwise the reply is the
     * returned status and `reply_text`. */
    enum hm_status (*run)(struct hm_module_ctx *ctx, struct hm_http_call *call,
                          struct hm_buf *reply_text, uint64_t *write);
    struct hm_name role; /* empty: the node */
    struct hm_id node;   /* none: any node with the role */
    uint32_t number;
    uint32_t timeout_ms;
    struct hm_buf body;
    /* A sequence of NUL-terminated names. Unless all have the form SERVICE.ZONE for a zone of
     * the cluster, the reply is HM_DENIED. */
    struct hm_buf sites;
    /* If set, the query is rejected unless this registration is within the limits of
     * scope_limits.h. Borrowed from the call. */
    const struct hm_http_registration *registration;
    /* If set, `deliver` is called early when this request's client disconnects. */
    const struct hm_http_request *request;
    /* The share of the concurrent query limit, in eighths, that this query must leave free, so
     * that blocked queries cannot starve changes and probes. */
    unsigned reserved_eighths;
};

/* Calls `deliver` as soon as a value is reached, and after `timeout_ms` in any case. */
struct hm_http_wait {
    void (*deliver)(void *user, const struct hm_reply *reply); /* in the node's thread */
    void *user;
    const _Atomic uint64_t *watched; /* waits until this is above `index` */
    /* Without `watched`: waits until this node knows the state of its own host at `index`. */
    uint64_t index;
    uint32_t timeout_ms;
    const struct hm_http_request *request; /* as in struct hm_http_node_request */
};

/* Functions that the HTTP thread posts to the node's thread (hm_module_post). Each frees its
 * argument. `ctx` is NULL if the node has stopped. */
struct hm_http_node {
    void (*handle_request)(struct hm_module_ctx *ctx,
                           void *question);               /* a struct hm_http_node_request */
    void (*await)(struct hm_module_ctx *ctx, void *wait); /* a struct hm_http_wait */
    /* Writes an audit log line. `line` is a string. */
    void (*log)(struct hm_module_ctx *ctx, void *line);
    void (*raise_notice)(struct hm_module_ctx *ctx, void *notice); /* a struct hm_notice */
};

struct hm_http_api;
struct hm_http_listing;

struct hm_http_call {
    struct hm_http_api *api;
    struct hm_http_request *request;
    const struct hm_http_route *route;
    const struct hm_conf_node
        *values;           /* the route's parameters: hm_conf_text(call->values, "name") */
    struct hm_arena arena; /* memory for the handler, until it has answered */
    void *own;             /* data of the handler, NULL at first */
    void (*free_user_data)(void *own); /* frees `own` at the end; NULL: it is in `arena` */
    const struct hm_http_grant *grant; /* what the client may do; in `arena` */
    struct hm_http_listing *listing;   /* see listing.h; NULL: none was started */
    /* The following fields are for request_context.c and authorization.c. */
    struct hm_conf *conf;
    const char *allow;     /* the header Allow of the answer; NULL: none */
    const char *challenge; /* the header WWW-Authenticate; NULL: none */
    const char *subject; /* the service or name that is changed, in `arena`; NULL: no single one */
    struct hm_buf sites; /* for the next query */
    const struct hm_http_registration *registration; /* for all further queries; in `arena` */
    /* The URL accepts PUT or PATCH. Clients such as httplib2 would return its ETag in If-Match,
     * which is refused. */
    bool omits_etag;
    bool by_cookie;
    bool versioned;                        /* the client asked for HM_HTTP_MEDIA_TYPE */
    bool is_restarting;                    /* a blocking query has woken, and restarts */
    const _Atomic uint64_t *watched_index; /* the source of `resource_index`; NULL: none */
    uint64_t resource_index;               /* for the extension's `add_index`; 0: none */
    /* The shared response that this request produces. */
    struct hm_http_cached_answer *produced_answer;
    /* The shared response that this request waits for. */
    struct hm_http_cached_answer *awaited_answer;
    struct hm_http_call *next; /* next request that waits for the same answer */
    bool requested;
    bool wants_data; /* the reply is opaque role data, not a message */
    enum hm_status status;
    uint64_t index;
    struct hm_buf reason;
    struct hm_buf body;
};

/* ---- queries to the node ---- */

/* Sends `message` to the node, and calls the handler again with the reply. A reply without data
 * arrives as an `answer` message with a status and a reason; see hm_http_refused. `wait_ms` is
 * how long the node may wait for other nodes. A role_call is sent as by hm_http_query_role, or to
 * its `node` within its `timeout_ms` if it names a node. */
void hm_http_query(struct hm_http_call *call, const struct hm_message *message, uint32_t wait_ms);
/* Sends a message to a role. The reply is a message `answer`, with the role's answer in `data`. */
void hm_http_query_role(struct hm_http_call *call, const char *role, uint32_t number,
                        struct hm_bytes body, uint32_t wait_ms);

/* Runs a function in the node's thread: see struct hm_http_node_request. The reply is a message
 * `answer`. */
void hm_http_run(struct hm_http_call *call,
                 enum hm_status (*run)(struct hm_module_ctx *ctx, struct hm_http_call *call,
                                       struct hm_buf *reply_text, uint64_t *write));

/* Sends a query that belongs to no HTTP request. `take` is called on the node's thread. An empty
 * `role` addresses the node itself. */
void hm_http_query_detached(struct hm_http_api *api, const char *role, uint32_t number,
                            struct hm_bytes body, uint32_t wait_ms,
                            void (*take)(void *user, const struct hm_reply *reply), void *user);

/* Calls the handler again once this node has applied its own host's change at `index`, or after
 * one second. This lets a client read its own writes. */
void hm_http_await_local_apply(struct hm_http_call *call, uint64_t index);

/* Calls the handler again when `watched` is above `index`, or after `wait_ms`. */
void hm_http_await(struct hm_http_call *call, const _Atomic uint64_t *watched, uint64_t index,
                   uint32_t wait_ms);

/* Calls the handler again after `wait_ms`, even if the client has disconnected. */
void hm_http_pause(struct hm_http_call *call, uint32_t wait_ms);

/* Makes a suspended call wait for the shared response of `leader`, which has the same target. The
 * call's own followers move with it, and its handler is not called again. */
void hm_http_follow_call(struct hm_http_call *call, struct hm_http_call *leader);

/* ---- responses ---- */

/* Makes the shared responses expire within `lifetime_ms`, because the response to this call has
 * data that can change without a notification. */
void hm_http_limit_sharing(struct hm_http_call *call, hm_ms lifetime_ms);
/* Returns the JSON media type that the client requested. */
const char *hm_http_media_type(const struct hm_http_call *call);
/* Responds with JSON, and takes ownership of `json`. */
void hm_http_respond(struct hm_http_call *call, unsigned http_status, json_t *json);
/* Responds with `body`, and takes ownership of its bytes. */
void hm_http_respond_bytes(struct hm_http_call *call, unsigned http_status, const char *type,
                           struct hm_buf *body);
/* Answers with a response that the handler has made, such as a stream, and releases it. */
void hm_http_respond_response(struct hm_http_call *call, unsigned http_status,
                              struct MHD_Response *response);
/* Responds with {"error": "..."}. The message should include the remedy, and has no final
 * period. */
void hm_http_refuse(struct hm_http_call *call, unsigned http_status, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
/* Answers with an error from a status and reason of the node. */
void hm_http_refuse_status(struct hm_http_call *call, enum hm_status status,
                           struct hm_bytes reason);
/* Rejects the request and returns true if `reply` is not of kind `wanted`, or is not HM_OK. */
bool hm_http_refused(struct hm_http_call *call, const struct hm_message *reply,
                     enum hm_message_kind wanted);
/* Responds with the JSON in a reply of the control role. The status is 202 if the JSON lists nginx
 * nodes that have not applied a change. */
void hm_http_respond_control(struct hm_http_call *call, const struct hm_message *reply);
/* For handlers with a single query: sends `question` on the first call. Returns true when
 * `reply` is a successful reply of kind `wanted`. */
bool hm_http_query_once(struct hm_http_call *call, const struct hm_message *reply,
                        const struct hm_message *question, enum hm_message_kind wanted);
unsigned hm_http_status_of(enum hm_status status);

/* ---- for the node's side ---- */

void hm_http_node_request_free(struct hm_http_node_request *question);

/* ---- authorization.c ---- */

/* For a `raw` route: checks that the client's token may change this service, and records the
 * service for the audit log. Returns false after rejecting the request. */
bool hm_http_covers(struct hm_http_call *call, const char *subject);
/* Checks that the client's token may make this announcement. The next query also makes the node
 * check that any virtual host outside the token's scope is SERVICE.ZONE. Returns false after
 * rejecting the request. */
bool hm_http_covers_announce(struct hm_http_call *call, const struct hm_announce *announce);
/* Returns true if `text` is an address or the name of this machine. */
bool hm_http_is_local_address(const char *text);
/* Returns true if a service with these tags is on this machine. An application may listen on all
 * addresses of its machine, so all those addresses count as one. */
bool hm_http_is_local_service(const struct hm_label *tags, uint32_t count);
/* Authenticates the client and stores its permissions in `grant`. If tokens are configured, a
 * client without a token has no permissions. */
void hm_http_identify(struct hm_http_api *api, struct hm_http_request *request,
                      struct hm_http_grant *grant, bool *by_cookie);
/* Without tokens, the node accepts only requests that address it directly or as localhost, and
 * rejects cross-site browser requests (Sec-Fetch-Site, W3C Fetch Metadata). Other sites cannot
 * read the response, but could cause load. Returns the reason for a rejection, or NULL. */
const char *hm_http_find_untrusted(struct hm_http_api *api, const struct hm_http_request *request);
/* Checks that the client has the permission `right`. Returns false after rejecting the request. */
bool hm_http_is_allowed(struct hm_http_call *call, enum hm_http_permission right);
/* Returns false, after refusing the request and raising a notice, if the call's route returns store
 * rows and the node has no token file. */
[[nodiscard]] bool hm_http_may_return_rows(struct hm_http_call *call);
/* Makes the call's further queries depend on the limits of scope_limits.h for `service`, whose
 * lists must stay valid until the call ends. Has no effect if the token covers all services. */
void hm_http_limit_registration(struct hm_http_call *call, const struct hm_service *service,
                                bool keeps_vhosts);
/* Returns true if the token's scope includes the service or name that the request changes. */
bool hm_http_is_in_scope(struct hm_http_call *call);

static inline bool hm_http_reads(const char *method)
{
    return strcmp(method, "GET") == 0 || strcmp(method, "HEAD") == 0;
}
