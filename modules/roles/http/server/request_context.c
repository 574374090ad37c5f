#include "modules/roles/http/server/request_context.h"

#include "core/base/utf8.h"
#include "core/plugin_host/output/request_builder.h"
#include "modules/roles/http/server/api.h"
#include "modules/roles/http/server/listing.h"
#include "modules/roles/http/server/router.h"

#include <hivemind/system.h>

#include <stdio.h>

/* Added to the time for which the node itself waits for other nodes. */
#define EXTRA_WAIT_MS 2000u

#define LOCAL_APPLY_MS 1000u /* time for a change to come back to this node as an event */

#define SENT_BYTES_MAX 256u /* limit for a path in the log */

static bool is_change(const struct hm_http_route *route)
{
    return route->right > HM_HTTP_READ && (route->raw || strcmp(route->method, "GET") != 0);
}

/* Returns true for a health probe, whose caller may restart the node if it gets no response. */
static bool is_probe(const struct hm_http_route *route)
{
    return route->right == HM_HTTP_PUBLIC;
}

/* ---- queries to the node ---- */

static void post_to_node(const struct hm_http_api *api, void (*run)(struct hm_module_ctx *, void *),
                         void *argument)
{
    bool posted = api->post(api->ctx, run, argument);
    HM_ASSERT(posted); /* the simulator has no server */
}

static void query_node(struct hm_http_api *api, const struct hm_http_node_request *requested,
                       uint32_t wait_ms)
{
    struct hm_http_node_request *request = hm_alloc(1, sizeof *request);
    *request = *requested;
    if (request->timeout_ms == 0) {
        request->timeout_ms = HM_HTTP_WAIT_MS + wait_ms + EXTRA_WAIT_MS;
    }
    post_to_node(api, api->node->handle_request, request);
}

static void drop_body(struct hm_http_api *api, struct hm_buf *body)
{
    atomic_fetch_sub(&api->replies_bytes, body->size);
    hm_buf_fini(body);
}

/* Stores a reply; runs on the node's thread. The total size of unprocessed replies is limited,
 * because the node can reply faster than the HTTP thread can produce JSON. */
static void store_reply(void *user, const struct hm_reply *reply)
{
    struct hm_http_call *call = user;
    struct hm_reply busy = {
        .status = HM_BUSY,
        .reason = hm_bytes_of_text(
            "this node is sending too many responses; try again, or use another node")};
    if (atomic_load(&call->api->replies_bytes) + reply->body.size > HM_HTTP_ANSWERS_BYTES_MAX &&
        reply->body.size && (!call->route || !(is_change(call->route) || is_probe(call->route)))) {
        reply = &busy;
    }
    call->status = reply->status;
    call->index = reply->index;
    hm_buf_set(&call->reason, reply->reason);
    hm_buf_append(&call->body, reply->body.data, reply->body.size);
    atomic_fetch_add(&call->api->replies_bytes, call->body.size);
    hm_http_resume(call->request);
}

static unsigned choose_reserved_eighths(const struct hm_http_route *route)
{
    if (is_probe(route)) {
        return 0;
    }
    return is_change(route) ? 1 : 2;
}

/* Builds the query for a call. A change is completed and logged even if its client disconnects, and
 * so is a response that other clients wait for. */
static struct hm_http_node_request build_request(struct hm_http_call *call)
{
    bool must_finish =
        is_change(call->route) || (call->produced_answer && call->produced_answer->followers);
    call->requested = true;
    struct hm_http_node_request request = {.deliver = store_reply,
                                           .user = call,
                                           .request = must_finish ? NULL : call->request,
                                           .sites = call->sites,
                                           .registration = call->registration,
                                           .reserved_eighths =
                                               choose_reserved_eighths(call->route)};
    call->sites = (struct hm_buf){0};
    return request;
}

static void query_role(struct hm_http_call *call, const struct hm_role_call *to, uint32_t wait_ms)
{
    struct hm_http_node_request request = build_request(call);
    request.role = to->role;
    request.node = to->node;
    request.number = to->number;
    request.timeout_ms = hm_id_is_none(&to->node) ? 0 : to->timeout_ms;
    if (request.reserved_eighths == 2) {
        request.reserved_eighths++; /* a role may wait for a version, or run a long query */
    }
    hm_buf_append(&request.body, to->body.data, to->body.size);
    call->wants_data = true;
    query_node(call->api, &request, wait_ms);
}

void hm_http_query(struct hm_http_call *call, const struct hm_message *message, uint32_t wait_ms)
{
    if (message->kind == HM_MSG_role_call) {
        query_role(call, &message->role_call, wait_ms);
        return;
    }
    struct hm_http_node_request request = build_request(call);
    call->wants_data = message->kind == HM_MSG_log_query || message->kind == HM_MSG_log_write;
    hm_message_encode(&request.body, message);
    query_node(call->api, &request, wait_ms);
}

void hm_http_query_detached(struct hm_http_api *api, const char *role, uint32_t number,
                            struct hm_bytes body, uint32_t wait_ms,
                            void (*take)(void *user, const struct hm_reply *reply), void *user)
{
    struct hm_http_node_request request = {
        .deliver = take, .user = user, .role = hm_name_of(role), .number = number};
    hm_buf_append(&request.body, body.data, body.size);
    query_node(api, &request, wait_ms);
}

void hm_http_query_role(struct hm_http_call *call, const char *role, uint32_t number,
                        struct hm_bytes body, uint32_t wait_ms)
{
    const struct hm_role_call to = {.role = hm_name_of(role), .number = number, .body = body};
    query_role(call, &to, wait_ms);
}

void hm_http_run(struct hm_http_call *call,
                 enum hm_status (*run)(struct hm_module_ctx *ctx, struct hm_http_call *call,
                                       struct hm_buf *reply_text, uint64_t *write))
{
    struct hm_http_node_request request = build_request(call);
    request.run = run;
    call->wants_data = true;
    query_node(call->api, &request, 0);
}

static void start_waiting(struct hm_http_call *call, const struct hm_http_wait *requested)
{
    struct hm_http_wait *wait = hm_alloc(1, sizeof *wait);
    *wait = *requested;
    wait->deliver = store_reply;
    wait->user = call;
    call->requested = true;
    call->wants_data = true;
    post_to_node(call->api, call->api->node->await, wait);
}

void hm_http_await_local_apply(struct hm_http_call *call, uint64_t index)
{
    start_waiting(call, &(struct hm_http_wait){.index = index, .timeout_ms = LOCAL_APPLY_MS});
}

void hm_http_await(struct hm_http_call *call, const _Atomic uint64_t *watched, uint64_t index,
                   uint32_t wait_ms)
{
    start_waiting(call, &(struct hm_http_wait){.watched = watched,
                                               .index = index,
                                               .timeout_ms = wait_ms,
                                               .request = call->request});
}

void hm_http_pause(struct hm_http_call *call, uint32_t wait_ms)
{
    start_waiting(call, &(struct hm_http_wait){.watched = &call->api->changes,
                                               .index = UINT64_MAX,
                                               .timeout_ms = wait_ms});
}

void hm_http_node_request_free(struct hm_http_node_request *request)
{
    hm_buf_fini(&request->body);
    hm_buf_fini(&request->sites);
    hm_free(request);
}

static void free_handler_data(struct hm_http_call *call)
{
    if (call->own && call->free_user_data) {
        call->free_user_data(call->own);
    }
    call->own = NULL;
}

static void shrink_call(struct hm_http_call *call)
{
    if (!call->request->stream) { /* a stream uses `own` to its end */
        free_handler_data(call);
    }
    hm_http_listing_end(call);
    hm_conf_free(call->conf);
    call->conf = NULL;
    call->values = NULL;
    call->grant = NULL;
    call->registration = NULL;
    hm_arena_fini(&call->arena);
    hm_buf_fini(&call->reason);
}

/* ---- responses ---- */

const char *hm_http_media_type(const struct hm_http_call *call)
{
    return call->versioned ? HM_HTTP_MEDIA_TYPE : "application/json";
}

void hm_http_limit_sharing(struct hm_http_call *call, hm_ms lifetime_ms)
{
    struct hm_http_cache *shared = &call->api->shared[call->versioned];
    if (!shared->ends_at) {
        shared->ends_at = hm_now_ms() + lifetime_ms;
    }
}

/* Resumes the calls that wait for this call's response. If no response was stored, they are
 * processed separately. */
static void end_sharing(struct hm_http_call *call)
{
    struct hm_http_cached_answer *answer = call->produced_answer;
    if (!answer) {
        return;
    }
    if (!answer->response) {
        hm_http_cache_remove(&call->api->shared[call->versioned], answer);
    }
    for (struct hm_http_call *at = answer->followers; at; at = at->next) {
        hm_http_resume(at->request);
    }
    answer->followers = NULL;
    call->produced_answer = NULL;
    hm_http_cached_answer_release(answer);
}

static void send_shared(struct hm_http_request *request, struct hm_http_cached_answer *answer)
{
    const char *known = hm_http_header(request, "If-None-Match");
    bool same = known && strstr(known, answer->tag);
    request->shared_size = same ? NULL : answer->size;
    hm_http_reply(request, same ? 304 : 200, same ? answer->unchanged : answer->response);
}

/* Appends text of a client as a value for the log. Escapes what would end the value; the log itself
 * escapes what would end the line. */
static void put_sent(struct hm_buf *line, const char *key, const char *text, size_t size)
{
    char value[SENT_BYTES_MAX];
    size = hm_min(size, sizeof value);
    memcpy(value, text, size);
    for (size_t i = 0; i < size; i++) {
        value[i] = value[i] == '"' || value[i] == '\\' ? '?' : value[i];
    }
    hm_buf_printf(line, " %s=\"%.*s\"", key, (int)size, value);
}

/* Writes an audit line with the client's identity, which the node's own request log lacks. A
 * token is identified by its line number. The query string is omitted, because it may contain
 * secrets. */
static void log_change(const struct hm_http_call *call)
{
    HM_LOCAL(hm_buf, line);
    const struct hm_http_request *request = call->request;
    struct hm_addr client = hm_http_client(request);
    hm_buf_printf(&line, "client=%s token_line=%u method=%s", HM_ADDR_TEXT(&client),
                  call->grant->line, call->route->method);
    put_sent(&line, "path", request->target, strcspn(request->target, "?"));
    if (call->subject) {
        put_sent(&line, "subject", call->subject, strlen(call->subject));
    }
    post_to_node(call->api, call->api->node->log, hm_copy_text(hm_buf_text(&line)));
}

/* Sends a response. `tag`: its ETag, if the client may keep the answer; else NULL. */
static void send_reply(struct hm_http_call *call, unsigned http_status,
                       struct MHD_Response *response, const char *tag, size_t bytes)
{
    const char *known = tag ? hm_http_header(call->request, "If-None-Match") : NULL;
    if (http_status < 300 && call->route && is_change(call->route) && !call->route->is_unaudited) {
        log_change(call);
    }
    if (http_status == 503 || http_status == 429) {
        hm_http_response_header(response, "Retry-After", "1");
    }
    if (call->allow) {
        hm_http_response_header(response, "Allow", call->allow);
    }
    if (call->resource_index) {
        call->api->extension->add_index(response, call->resource_index);
    }
    if (tag && call->produced_answer) {
        hm_http_cache_store_response(&call->api->shared[call->versioned], call->produced_answer,
                                     response, tag, bytes);
        send_shared(call->request, call->produced_answer);
    } else if (known && strstr(known, tag)) {
        struct MHD_Response *unchanged = hm_http_response_unchanged(tag);
        hm_http_reply(call->request, 304, unchanged);
        hm_http_release(unchanged);
        hm_http_release(response);
    } else {
        call->request->answer_bytes += bytes;
        hm_http_reply(call->request, http_status, response);
        hm_http_release(response);
    }
    end_sharing(call);
}

void hm_http_respond_response(struct hm_http_call *call, unsigned http_status,
                              struct MHD_Response *response)
{
    send_reply(call, http_status, response, NULL, 0);
}

void hm_http_respond_bytes(struct hm_http_call *call, unsigned http_status, const char *type,
                           struct hm_buf *body)
{
    char tag[HM_HTTP_TAG_BYTES];
    size_t bytes = body->size;
    bool is_storable = http_status == 200 && strcmp(call->route->method, "GET") == 0;
    bool tagged = is_storable && !call->omits_etag;
    snprintf(tag, sizeof tag, "\"%016llx\"",
             tagged ? (unsigned long long)hm_hash(0, hm_buf_view(body)) : 0ull);
    struct MHD_Response *response = hm_http_response(body, type);
    if (tagged) {
        hm_http_response_header(response, "ETag", tag);
    }
    if (is_storable) {
        hm_http_response_header(response, "Cache-Control", "private, no-cache");
    }
    send_reply(call, http_status, response, tagged ? tag : NULL, bytes);
}

void hm_http_respond(struct hm_http_call *call, unsigned http_status, json_t *json)
{
    struct hm_buf body = {0};
    hm_json_append(json, JSON_COMPACT, &body);
    hm_buf_append_text(&body, "\n");
    json_decref(json);
    hm_http_respond_bytes(call, http_status, hm_http_media_type(call), &body);
}

static void reject_request(struct hm_http_call *call, unsigned http_status,
                           struct hm_bytes sentence)
{
    struct hm_buf body = {0};
    json_auto_t *json = json_object();
    json_object_set_new(json, "error", json_stringn((const char *)sentence.data, sentence.size));
    hm_json_append(json, JSON_COMPACT, &body);
    hm_buf_append_text(&body, "\n");
    struct MHD_Response *response = hm_http_response(&body, hm_http_media_type(call));
    if (call->challenge) {
        hm_http_response_header(response, "WWW-Authenticate", call->challenge);
    }
    send_reply(call, http_status, response, NULL, 0);
}

void hm_http_refuse(struct hm_http_call *call, unsigned http_status, const char *format, ...)
{
    char sentence[1024];
    HM_FORMAT(sentence, format);
    hm_utf8_make_plain(sentence, strlen(sentence)); /* the text may be cut within a character */
    reject_request(call, http_status, hm_bytes_of_text(sentence));
}

unsigned hm_http_status_of(enum hm_status status)
{
    static const uint16_t codes[] = {
        [HM_OK] = 200,          [HM_BAD_ARGUMENT] = 400, [HM_DENIED] = 403,
        [HM_NOT_FOUND] = 404,   [HM_EXISTS] = 409,       [HM_CONFLICT] = 409,
        [HM_NAME_TAKEN] = 409,  [HM_COMPACTED] = 410,    [HM_TOO_LARGE] = 413,
        [HM_FULL] = 429,        [HM_BUSY] = 429,         [HM_WRONG_FEATURE] = 501,
        [HM_UNREACHABLE] = 503, [HM_NOT_LEADER] = 503,   [HM_NO_QUORUM] = 503,
        [HM_NOT_STARTED] = 503, [HM_NOT_READY] = 503,    [HM_NOT_COMMITTED] = 503,
        [HM_STALE] = 503, /* the node was left behind by a recovery */
        [HM_TIMEOUT] = 504,     [HM_NO_SPACE] = 507,
    };
    return (size_t)status < HM_COUNT(codes) && codes[status] ? codes[status] : 500;
}

void hm_http_refuse_status(struct hm_http_call *call, enum hm_status status, struct hm_bytes reason)
{
    reject_request(call, hm_http_status_of(status),
                   reason.size ? reason : hm_bytes_of_text(hm_status_text(status)));
}

bool hm_http_refused(struct hm_http_call *call, const struct hm_message *reply,
                     enum hm_message_kind wanted)
{
    struct hm_bytes reason = {0};
    enum hm_status status = hm_answer_status(reply, &reason);
    if (status == HM_OK && reply->kind == wanted) {
        return false;
    }
    hm_http_refuse_status(call, status == HM_OK ? HM_BAD_BYTES : status, reason);
    return true;
}

void hm_http_respond_control(struct hm_http_call *call, const struct hm_message *reply)
{
    if (hm_http_refused(call, reply, HM_MSG_answer)) {
        return;
    }
    json_t *json =
        json_loadb((const char *)reply->answer.data.data, reply->answer.data.size, 0, NULL);
    if (json) {
        hm_http_respond(call, json_array_size(json_object_get(json, "missing")) ? 202 : 200, json);
    } else {
        hm_http_refuse(call, 502, "role control returned invalid JSON");
    }
}

bool hm_http_query_once(struct hm_http_call *call, const struct hm_message *reply,
                        const struct hm_message *request, enum hm_message_kind wanted)
{
    if (!reply) {
        hm_http_query(call, request, 0);
    }
    return reply && !hm_http_refused(call, reply, wanted);
}

/* ---- shared responses ---- */

static void follow_shared_answer(struct hm_http_call *call, struct hm_http_cached_answer *answer)
{
    call->awaited_answer = answer;
    answer->users++;
    call->next = answer->followers;
    answer->followers = call;
}

void hm_http_follow_call(struct hm_http_call *call, struct hm_http_call *leader)
{
    struct hm_http_cached_answer *own = call->produced_answer;
    while (own->followers) {
        struct hm_http_call *follower = own->followers;
        own->followers = follower->next;
        hm_http_cached_answer_release(own);
        follow_shared_answer(follower, leader->produced_answer);
    }
    end_sharing(call);
    follow_shared_answer(call, leader->produced_answer);
    call->requested = true;
}

/* ---- a request ---- */

static void run_handler(struct hm_http_call *call, const struct hm_message *reply)
{
    call->route->handle(call, reply);
    HM_ASSERT(call->requested || call->request->replied);
}

/* Finds the route, or refuses the request. */
static bool find_route(struct hm_http_call *call, const struct hm_http_target *target)
{
    HM_LOCAL(hm_buf, allow);
    HM_LOCAL(hm_buf, why);
    const char *method = call->request->method;
    const struct hm_http_extension *extension =
        hm_http_extension_for(call->api, call->request->target);
    unsigned http_status = 0;
    call->route =
        hm_http_routes_find(call->api->routes, method, target, &http_status, &allow, &why);
    if (call->route) {
        /* The route was found. */
    } else if (!hm_http_is_allowed(call, HM_HTTP_READ)) {
        /* The request was rejected. Do not reveal which paths exist to a client without read
         * permission. */
    } else if (http_status == 404 && extension && call->api->extension_state) {
        hm_http_refuse(call, 501, "%s", extension->unsupported);
    } else if (http_status == 404 && extension) {
        hm_http_refuse(call, 404, "%s", extension->disabled);
    } else if (http_status == 405 && strcmp(method, "OPTIONS") == 0) {
        struct hm_buf none = {0};
        call->allow = (const char *)allow.data;
        hm_http_respond_response(call, 204, hm_http_response(&none, NULL));
    } else {
        call->allow = (const char *)allow.data;
        hm_http_refuse(call, http_status, "%.*s", HM_TEXT(why));
    }
    call->allow = NULL;
    return call->route != NULL;
}

/* Refuses a write with a precondition, which no route evaluates. Returns false after sending a
 * response. */
static bool check_preconditions(struct hm_http_call *call, const struct hm_http_target *target)
{
    if (hm_http_reads(call->request->method)) {
        call->omits_etag = hm_http_routes_accept_update(call->api->routes, target);
        return true;
    }
    static const char *const headers[] = {"If-Match", "If-None-Match"};
    HM_EACH(headers, HM_COUNT(headers), header) {
        if (hm_http_header(call->request, *header)) {
            hm_http_refuse(call, 400,
                           "cannot evaluate the header %s: conditional writes are not supported. "
                           "Nothing was changed. To write unconditionally, omit the header",
                           *header);
            return false;
        }
    }
    return true;
}

/* Parses the target, finds its route, and checks the client's permission. Returns false after
 * sending a response. */
static bool admit_request(struct hm_http_call *call, struct hm_http_target *target)
{
    const char *text = call->request->target;
    if (strncmp(text, "/?", 2) == 0) {
        text = "/"; /* chat and mail programs add parameters to a link to the web UI */
    }
    const struct hm_http_extension *extension = hm_http_extension_for(call->api, text);
    struct hm_http_target_syntax syntax =
        extension ? extension->syntax_of(text) : (struct hm_http_target_syntax){0};
    HM_LOCAL(hm_buf, why);
    if (!hm_http_target_read(text, &syntax, &call->arena, target, &why)) {
        hm_http_refuse(call, 400, "%.*s", HM_TEXT(why));
        return false;
    }
    return find_route(call, target) && hm_http_is_allowed(call, call->route->right) &&
           hm_http_may_return_rows(call) && (extension || check_preconditions(call, target));
}

static void dispatch_request(struct hm_http_call *call, bool shares)
{
    struct hm_http_request *request = call->request;
    struct hm_http_target target;
    HM_LOCAL(hm_buf, why);
    if (admit_request(call, &target)) {
        struct hm_bytes body = hm_http_reads(request->method) || call->route->raw
                                   ? (struct hm_bytes){0}
                                   : hm_buf_view(&request->body);
        call->conf = hm_http_routes_read(call->route, &target, body, &why);
        call->values = call->conf ? hm_conf_root(call->conf) : NULL;
        if (!call->conf) {
            hm_http_refuse(call, 400, "%.*s", HM_TEXT(why));
        } else if (hm_http_is_in_scope(call)) {
            if (shares && call->route->shared) {
                call->produced_answer =
                    hm_http_cache_add(&call->api->shared[call->versioned], request->target);
            }
            if (call->produced_answer) {
                call->produced_answer->right = call->route->right;
            }
            run_handler(call, NULL);
        }
    }
}

static struct hm_http_call *begin_call(struct hm_http_api *api, struct hm_http_request *request,
                                       const struct hm_http_grant *grant, bool by_cookie)
{
    struct hm_http_call *call = hm_alloc(1, sizeof *call);
    call->api = api;
    call->request = request;
    struct hm_http_grant *copy = hm_arena_alloc(&call->arena, 1, sizeof *copy);
    *copy = *grant;
    call->grant = copy;
    call->by_cookie = by_cookie;
    request->user = call;
    return call;
}

void hm_http_api_check_head(void *context, struct hm_http_request *request)
{
    struct hm_http_grant grant;
    bool by_cookie;
    struct hm_http_target target;
    hm_http_identify(context, request, &grant, &by_cookie);
    struct hm_http_call *call = begin_call(context, request, &grant, by_cookie);
    (void)admit_request(call, &target);
    if (!request->replied) {
        hm_http_api_end(context, request);
        request->user = NULL;
    }
}

static void begin_request(struct hm_http_api *api, struct hm_http_request *request)
{
    const char *accept = hm_http_header(request, "Accept");
    const char *version = accept ? strstr(accept, "application/vnd.hivemind.") : NULL;
    struct hm_http_grant grant;
    bool by_cookie;
    bool known = version && strncmp(version, HM_HTTP_MEDIA_TYPE, strlen(HM_HTTP_MEDIA_TYPE)) == 0;
    bool shares = hm_http_reads(request->method) && (known || !version);
    struct hm_http_cached_answer *answer = NULL;
    const struct hm_http_extension *extension = hm_http_extension_for(api, request->target);
    struct hm_http_watch watch = {0};
    if (extension && api->extension_state) {
        watch = extension->watch_of(api->extension_state, request->target, shares);
    }
    hm_http_identify(api, request, &grant, &by_cookie);
    const char *untrusted_reason = hm_http_find_untrusted(api, request);
    bool blocks = watch.after_index && !untrusted_reason && grant.right >= HM_HTTP_READ &&
                  atomic_load(watch.index) <= watch.after_index;
    if (shares && !untrusted_reason && !blocks) {
        answer =
            hm_http_cache_find(&api->shared[known], atomic_load(&api->changes), request->target);
        if (answer && answer->right > grant.right) {
            answer = NULL;
            shares = false;
        }
        if (answer && answer->response) {
            send_shared(request, answer);
            return;
        }
    }
    struct hm_http_call *call = begin_call(api, request, &grant, by_cookie);
    call->versioned = known;
    call->watched_index = watch.index;
    call->resource_index = watch.index ? atomic_load(watch.index) : 0;
    if (blocks && hm_http_is_at_stream_limit(request)) {
        hm_http_refuse(call, 429,
                       "too many blocking queries on this node; use another node, or omit `index`");
    } else if (blocks) {
        call->is_restarting = true; /* it is processed from the start then */
        hm_http_await(call, watch.index, watch.after_index, watch.wait_ms);
    } else if (answer) {
        follow_shared_answer(call, answer);
    } else if (untrusted_reason) {
        hm_http_refuse(call, 403, "%s", untrusted_reason);
    } else if (version && !known) {
        hm_http_refuse(call, 406,
                       "unsupported API version; accept " HM_HTTP_MEDIA_TYPE
                       " or application/json");
    } else {
        dispatch_request(call, shares);
    }
}

/* Returns true if the request's token still has this permission. A reload may have revoked it. */
static bool still_has_right(struct hm_http_call *call, enum hm_http_permission right)
{
    struct hm_http_grant grant;
    bool by_cookie;
    hm_http_identify(call->api, call->request, &grant, &by_cookie);
    return grant.right >= right;
}

/* Rejects a read whose token was revoked while it was blocked, because the response could
 * include later writes. A change in progress is allowed to finish. */
static bool may_still_read(struct hm_http_call *call)
{
    static const struct hm_http_grant nothing = {.right = HM_HTTP_PUBLIC};
    if (call->route->right != HM_HTTP_READ || still_has_right(call, HM_HTTP_READ)) {
        return hm_http_may_return_rows(call);
    }
    call->grant = &nothing;
    return hm_http_is_allowed(call, HM_HTTP_READ);
}

/* Returns true for a reply that can be large. Its lists are freed after the handler has seen them,
 * and the lists of other replies at the end of the call. */
static bool is_listing(struct hm_bytes reply)
{
    struct hm_reader in = hm_reader_of(reply);
    uint64_t kind = hm_get_varint(&in);
    return kind == HM_MSG_instances_page || kind == HM_MSG_members_reply;
}

/* Calls the handler with the node's answer: a message, or a status and perhaps the data of a
 * role. */
static void resume_handler(struct hm_http_call *call)
{
    struct hm_message reply;
    struct hm_http_api *api = call->api;
    struct hm_buf reply_text = call->body; /* do not hold it while the next query is pending */
    struct hm_bytes body = hm_buf_view(&reply_text);
    HM_LOCAL(hm_arena, listing_arena);
    struct hm_arena *arena = is_listing(body) ? &listing_arena : &call->arena;
    call->body = (struct hm_buf){0};
    call->requested = false;
    if (call->status != HM_OK || call->wants_data || body.size == 0) {
        reply = HM_MSG(answer, .status = (uint16_t)call->status,
                       .reason = hm_buf_view(&call->reason), .index = call->index, .data = body);
    } else if (hm_message_decode_first(body, arena, &reply) != HM_OK) {
        reply = HM_MSG(
            answer, .status = HM_BAD_BYTES,
            .reason = hm_bytes_of_text(
                "cannot decode the node's response; check that all nodes run the same release"));
    }
    hm_message_make_plain(&reply, arena); /* escapes control characters */
    if (may_still_read(call)) {
        run_handler(call, &reply);
    }
    drop_body(api, &reply_text);
}

void hm_http_api_serve(void *context, struct hm_http_request *request)
{
    struct hm_http_call *call = request->user;
    if (call && (call->is_restarting ||
                 (call->awaited_answer && !still_has_right(call, call->awaited_answer->right)))) {
        /* Restart the request with the current permissions. It may then use a shared response. */
        hm_http_api_end(context, request);
        request->user = NULL;
        call = NULL;
    }
    if (!call) {
        begin_request(context, request);
    } else if (call->awaited_answer) {
        struct hm_http_cached_answer *answer = call->awaited_answer;
        call->awaited_answer = NULL;
        if (answer->response) {
            send_shared(request, answer);
        } else {
            free_handler_data(call); /* the call may have begun as a leader */
            hm_http_listing_end(call);
            hm_conf_free(call->conf);
            call->conf = NULL;
            call->requested = false;
            dispatch_request(call, false);
        }
        hm_http_cached_answer_release(answer);
    } else {
        resume_handler(call);
    }
    if (request->replied && request->user) {
        shrink_call(request->user); /* a client may take long to read the answer */
    }
}

void hm_http_api_end(void *, struct hm_http_request *request)
{
    struct hm_http_call *call = request->user;
    end_sharing(call);
    if (call->awaited_answer) {
        struct hm_http_call **at = &call->awaited_answer->followers;
        while (*at && *at != call) {
            at = &(*at)->next;
        }
        if (*at) {
            *at = call->next;
        }
        hm_http_cached_answer_release(call->awaited_answer);
    }
    free_handler_data(call);
    shrink_call(call);
    drop_body(call->api, &call->body);
    hm_buf_fini(&call->sites);
    hm_free(call);
}

/* ---- the extension ---- */

const struct hm_http_extension *hm_http_extension_for(const struct hm_http_api *api,
                                                      const char *target)
{
    const char *prefix = api->extension ? api->extension->prefix : NULL;
    size_t size = prefix ? strlen(prefix) : 0;
    /* strchr also finds the terminating NUL. */
    bool is_below = prefix && strncmp(target, prefix, size) == 0 && strchr("/?", target[size]);
    return is_below ? api->extension : NULL;
}

unsigned hm_http_api_map_status(void *context, const struct hm_http_request *request,
                                unsigned status)
{
    const struct hm_http_extension *extension = hm_http_extension_for(context, request->target);
    return extension ? extension->map_status(status) : status;
}

/* ---- lifecycle ---- */

void hm_http_api_init(struct hm_http_api *api)
{
    pthread_mutex_init(&api->lock, NULL);
    hm_http_service_changes_init(&api->service_changes);
    hm_http_feed_init(&api->feed, api, &hm_http_event_source);
}

void hm_http_api_set_permissions(struct hm_http_api *api, struct hm_http_permissions *permissions)
{
    pthread_mutex_lock(&api->lock);
    struct hm_http_permissions *before = api->permissions;
    api->permissions = permissions;
    pthread_mutex_unlock(&api->lock);
    hm_http_permissions_free(before);
}

void hm_http_api_fini(struct hm_http_api *api)
{
    hm_http_feed_fini(&api->feed);
    hm_http_service_changes_fini(&api->service_changes);
    hm_free(api->large_listings.calls);
    for (size_t i = 0; i < 2; i++) {
        hm_http_cache_fini(&api->shared[i]);
    }
    hm_http_permissions_free(api->permissions);
    if (api->page) {
        hm_http_release(api->page);
    }
    pthread_mutex_destroy(&api->lock);
}
