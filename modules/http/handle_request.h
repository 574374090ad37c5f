/* A request that is being answered: the data that its handler has, and the functions that it may
 * call.
 *
 * A handler is called in the HTTP thread: first with `reply` NULL, then again after each
 * hm_http_ask, with the node's answer. In each call it does exactly one of these: ask the node,
 * answer, or refuse. */
#pragma once

#include "core/base/arena.h"
#include "core/conf/parse.h"
#include "core/show/json.h"
#include "core/wire/message.h"
#include "modules/http/access_rights.h"
#include "modules/http/server.h"

#include <hivemind/module.h>

#include <string.h>

#define HM_HTTP_WAIT_MS 5000u /* for nodes that serve a change, and for the control plane */

struct hm_http_call;

/* A message of docs/internals/protocol.md to the node, or one to a role. */
struct hm_http_question {
    /* Called in the node's thread with the answer, which is copied. */
    void (*take)(void *user, const struct hm_reply *reply);
    void *user;
    /* Not NULL: this answers instead of a role, in the node's thread. `write`: number of a write
     * (hm_module_write) whose result is the answer; 0: the answer is the status and `said`. */
    enum hm_status (*run)(struct hm_module_ctx *ctx, struct hm_http_call *call, struct hm_buf *said,
                          uint64_t *write);
    struct hm_name role; /* empty: the node */
    uint32_t number;
    uint32_t timeout_ms;
    struct hm_buf body;
    /* Not empty: names, each with a final 0. The node is asked only if all are SERVICE.ZONE of the
     * cluster; otherwise the answer is HM_DENIED. */
    struct hm_buf sites;
    /* Not NULL: the service `announces` is new or known at `port`, and the answer is HM_FULL if the
     * scope of this token has too many services on this host. */
    const struct hm_http_grant *grant;
    struct hm_name announces;
    uint16_t port;
    /* Not NULL: when its client has left, nobody needs the answer, and `take` is called early. */
    const struct hm_http_request *request;
    /* How much of what may be asked at once is kept for others, in eighths: a client may have
     * questions wait, and changes and probes must go on meanwhile. */
    unsigned spared_eighths;
};

/* Calls `take` as soon as a value is reached, and after `timeout_ms` in any case. */
struct hm_http_wait {
    void (*take)(void *user, const struct hm_reply *reply); /* in the node's thread */
    void *user;
    const _Atomic uint64_t *watched; /* waits until this is above `index` */
    /* Without `watched`: waits until this node knows the state of its own host at `index`. */
    uint64_t index;
    uint32_t timeout_ms;
    const struct hm_http_request *request; /* as in struct hm_http_question */
};

/* Functions that the HTTP thread has called in the node's thread (hm_module_post). Each frees its
 * argument; `ctx` is NULL when the node has ended. */
struct hm_http_node {
    void (*ask)(struct hm_module_ctx *ctx, void *question); /* a struct hm_http_question */
    void (*await)(struct hm_module_ctx *ctx, void *wait);   /* a struct hm_http_wait */
    /* Logs a change; the struct hm_buf says who has changed what. */
    void (*log)(struct hm_module_ctx *ctx, void *line);
};

struct hm_http_api;

struct hm_http_call {
    struct hm_http_api *api;
    struct hm_http_request *request;
    const struct hm_http_route *route;
    const struct hm_conf_node
        *values;                 /* the route's parameters: hm_conf_text(call->values, "name") */
    struct hm_arena arena;       /* memory for the handler, until it has answered */
    void *own;                   /* data of the handler, NULL at first */
    void (*free_own)(void *own); /* frees `own` at the end; NULL: it is in `arena` */
    const struct hm_http_grant *grant; /* what the client may do; in `arena` */
    /* The following fields are for handle_request.c and authorize.c. */
    struct hm_conf *conf;
    const char *allow;     /* the header Allow of the answer; NULL: none */
    const char *challenge; /* the header WWW-Authenticate; NULL: none */
    const char *subject; /* the service or name that is changed, in `arena`; NULL: no single one */
    struct hm_buf sites; /* for the next question, as are the following two */
    struct hm_name announces;
    uint16_t port;
    bool by_cookie;
    bool versioned;                        /* the client asked for HM_HTTP_MEDIA_TYPE */
    bool begins_again;                     /* a blocking query has waited: starts again */
    uint64_t consul_index;                 /* the header X-Consul-Index; 0: none */
    struct hm_http_answer_shared *leads;   /* other requests wait for this answer */
    struct hm_http_answer_shared *follows; /* waits for this answer to the same question */
    struct hm_http_call *next;             /* next request that waits for the same answer */
    bool asked;
    bool wants_data; /* the answer is data of a role, and no message */
    enum hm_status status;
    uint64_t index;
    struct hm_buf reason;
    struct hm_buf body;
};

/* ---- asking the node ---- */

/* Asks the node; the next call of the handler has the reply. A reply without data is a message
 * `answer` with a status and a reason, which hm_http_refused passes on. `wait_ms`: how long the
 * node itself may wait for other nodes. */
void hm_http_ask(struct hm_http_call *call, const struct hm_message *message, uint32_t wait_ms);
/* Sends a message to a role. The reply is a message `answer`, with the role's answer in `data`. */
void hm_http_ask_role(struct hm_http_call *call, const char *role, uint32_t number,
                      struct hm_bytes body, uint32_t wait_ms);

/* Runs a function in the node's thread: see struct hm_http_question. The reply is a message
 * `answer`. */
void hm_http_run(struct hm_http_call *call,
                 enum hm_status (*run)(struct hm_module_ctx *ctx, struct hm_http_call *call,
                                       struct hm_buf *said, uint64_t *write));

/* Asks without a request: `take` is called in the node's thread. `role` "": the node. */
void hm_http_ask_for(struct hm_http_api *api, const char *role, uint32_t number,
                     const struct hm_message *message, uint32_t wait_ms,
                     void (*take)(void *user, const struct hm_reply *reply), void *user);

/* Calls the handler again when this node knows the state of its own host at this index, so that a
 * client sees its own change at once. After a second the handler is called in any case. */
void hm_http_await_own(struct hm_http_call *call, uint64_t index);

/* Calls the handler again when `watched` is above `index`, or after `wait_ms`. */
void hm_http_await(struct hm_http_call *call, const _Atomic uint64_t *watched, uint64_t index,
                   uint32_t wait_ms);

/* ---- answering ---- */

/* The type of an answer in JSON, as the client has asked for it. */
const char *hm_http_media_type(const struct hm_http_call *call);
/* Answers with JSON. Takes `json` over. */
void hm_http_tell(struct hm_http_call *call, unsigned http_status, json_t *json);
/* Answers with `body`, whose bytes it takes over. */
void hm_http_tell_bytes(struct hm_http_call *call, unsigned http_status, const char *type,
                        struct hm_buf *body);
/* Answers with a response that the handler has made, such as a stream, and releases it. */
void hm_http_tell_response(struct hm_http_call *call, unsigned http_status,
                           struct MHD_Response *response);
/* Answers with an error, {"error": "..."}: a sentence without its final dot, which names the way
 * out. */
void hm_http_refuse(struct hm_http_call *call, unsigned http_status, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
/* Answers with an error from a status and reason of the node. */
void hm_http_refuse_status(struct hm_http_call *call, enum hm_status status,
                           struct hm_bytes reason);
/* True if the reply is not of kind `wanted`, or its status is not HM_OK: the request was then
 * refused. */
bool hm_http_refused(struct hm_http_call *call, const struct hm_message *reply,
                     enum hm_message_kind wanted);
/* For handlers of one question: asks it at first. True: `reply` is the answer, of kind `wanted`. */
bool hm_http_gets(struct hm_http_call *call, const struct hm_message *reply,
                  const struct hm_message *question, enum hm_message_kind wanted);
unsigned hm_http_status_of(enum hm_status status);

/* ---- for the node's side ---- */

void hm_http_question_free(struct hm_http_question *question);

/* ---- authorize.c ---- */

/* For a `raw` route: may the client's token change this service? False: the request was refused.
 * The log line about the change names the service. */
bool hm_http_covers(struct hm_http_call *call, const char *subject);
/* May the client's token announce this, with all that follows from it? Then the next question
 * checks what only the node knows: a virtual host without a scope may be SERVICE.ZONE alone. False:
 * the request was refused. */
bool hm_http_covers_announce(struct hm_http_call *call, const struct hm_announce *announce);
/* Finds out what the client may do. If the node has tokens, it may do nothing without one. */
void hm_http_identify(struct hm_http_api *api, struct hm_http_request *request,
                      struct hm_http_grant *grant, bool *by_cookie);
/* Without tokens a node answers only those who call it by its address or as localhost, and no pages
 * of other sites, as the browser tells (Sec-Fetch-Site, W3C Fetch Metadata). They cannot read the
 * answer, but a question costs the node work. Returns why it is refused; NULL: it is not. */
const char *hm_http_find_stranger(struct hm_http_api *api, const struct hm_http_request *request);
/* Checks the client's right. False: the request was refused. */
bool hm_http_is_allowed(struct hm_http_call *call, enum hm_http_right right);
/* Does the token's scope cover the service or name that is to be changed? */
bool hm_http_is_in_scope(struct hm_http_call *call);

static inline bool hm_http_reads(const char *method)
{
    return strcmp(method, "GET") == 0 || strcmp(method, "HEAD") == 0;
}
