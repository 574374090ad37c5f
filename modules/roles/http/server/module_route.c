#include "modules/roles/http/server/module_route.h"

#include "modules/roles/http/server/change_stream.h"

/* ---- the message ---- */

static json_t *value_json(const struct hm_conf_node *node)
{
    if (node->schema) {
        /* Emit in schema order, so that a role can read the body without a JSON parser. */
        json_t *json = json_object();
        for (size_t i = 0; i < node->schema->count; i++) {
            const struct hm_conf_node *value = hm_conf_get(node, node->schema->keys[i].name);
            if (value) {
                json_object_set_new(json, value->name, value_json(value));
            }
        }
        return json;
    }
    if (node->shape != HM_CONF_ONE) {
        json_t *json = node->shape == HM_CONF_LIST ? json_array() : json_object();
        for (const struct hm_conf_node *item = node->first; item; item = item->next) {
            if (node->shape == HM_CONF_LIST) {
                json_array_append_new(json, value_json(item));
            } else {
                json_object_set_new(json, item->name, value_json(item));
            }
        }
        return json;
    }
    switch (node->key->type) {
    case HM_CONF_FLAG:
        return json_boolean(node->integer);
    case HM_CONF_INTEGER:
    case HM_CONF_SIZE:
    case HM_CONF_DURATION:
        return json_integer(node->integer);
    default:
        return json_string(node->text);
    }
}

/* Checks that the token's scope covers each of the NUL-terminated names in `subjects`. Returns
 * false after rejecting the request. */
static bool covers_subjects(struct hm_http_call *call, struct hm_buf *subjects)
{
    const char *names = hm_buf_text(subjects);
    if (subjects->size == 0) {
        return hm_http_covers(call, NULL);
    }
    for (size_t at = 0; at < subjects->size; at += strlen(names + at) + 1) {
        if (!hm_http_covers(call, names + at)) {
            return false;
        }
    }
    return true;
}

/* Sends a message to the log of the route's module. call->own retains the message for `decode`. */
static void send_to_log(struct hm_http_call *call, const struct hm_http_message *message)
{
    const struct hm_http_module_route *route = hm_http_module_route_of(call);
    struct hm_bytes *sent = hm_arena_alloc(&call->arena, 1, sizeof *sent);
    struct hm_name log;
    HM_LOCAL(hm_buf, name);
    hm_buf_printf(&name, "role.%s", route->role.text);
    if (!hm_name_set(&log, (const char *)name.data, name.size)) {
        hm_http_refuse(call, 500, "role %s cannot have a log: the name is too long",
                       route->role.text);
        return;
    }
    *sent = hm_arena_copy(&call->arena, hm_buf_view(&message->body));
    call->own = sent;
    hm_http_query(call,
                  route->path->destination == HM_HTTP_TO_LOG_WRITE
                      ? &HM_MSG(log_write, .name = log, .data = *sent)
                      : &HM_MSG(log_query, .name = log, .data = *sent),
                  message->wait_ms);
}

static void send_message(struct hm_http_call *call)
{
    const struct hm_http_module_route *route = hm_http_module_route_of(call);
    const struct hm_http_path *path = route->path;
    struct hm_http_input input = hm_http_module_input_of(call);
    HM_LOCAL(hm_http_message, message);
    HM_LOCAL(hm_buf, error);
    if (!path->encode) {
        json_auto_t *values = value_json(call->values);
        hm_json_append(values, JSON_COMPACT, &message.body);
    } else if (!path->encode(&input, &message, &error)) {
        hm_http_refuse(call, 400, "%.*s", HM_TEXT(error));
        return;
    }
    if (path->has_raw_body && !covers_subjects(call, &message.subjects)) {
        return;
    }
    if (path->destination == HM_HTTP_TO_ROLE) {
        hm_http_query_role(call, route->role.text, path->number, hm_buf_view(&message.body),
                           message.wait_ms);
    } else {
        send_to_log(call, &message);
    }
}

/* ---- the response ---- */

static void respond_json(struct hm_http_call *call, struct hm_bytes reply)
{
    json_t *json = json_loadb((const char *)reply.data, reply.size, JSON_DECODE_ANY, NULL);
    if (json) {
        hm_http_respond(call, 200, json);
    } else {
        hm_http_refuse(call, 502, "role %s returned invalid JSON",
                       hm_http_module_route_of(call)->role.text);
    }
}

static struct hm_http_input make_reply_input(const struct hm_http_call *call,
                                             const struct hm_answer *reply)
{
    struct hm_http_input input = hm_http_module_input_of(call);
    const struct hm_bytes *sent = call->own;
    input.message = sent ? *sent : (struct hm_bytes){0};
    input.index = reply->index;
    return input;
}

/* Returns true if the module has built the response to a failed reply. */
static bool respond_decoded_error(struct hm_http_call *call, const struct hm_answer *reply)
{
    struct hm_http_input input = make_reply_input(call, reply);
    struct hm_http_output output = {.status = hm_http_status_of((enum hm_status)reply->status)};
    if (reply->status == HM_OK || !input.path->decode_error ||
        !input.path->decode_error(&input, reply->data, &output)) {
        hm_buf_fini(&output.body);
        return false;
    }
    hm_http_respond_bytes(call, output.status, output.type ? output.type : hm_http_media_type(call),
                          &output.body);
    return true;
}

static void respond_decoded(struct hm_http_call *call, const struct hm_answer *reply)
{
    struct hm_http_input input = make_reply_input(call, reply);
    struct hm_http_output output = {.status = 200};
    input.path->decode(&input, reply->data, &output);
    if (output.status >= 400) {
        hm_http_refuse(call, output.status, "%.*s", HM_TEXT(output.body));
        hm_buf_fini(&output.body);
    } else {
        hm_http_respond_bytes(call, output.status,
                              output.type ? output.type : hm_http_media_type(call), &output.body);
    }
}

/* ---- the route ---- */

void hm_http_module_route_serve(struct hm_http_call *call, const struct hm_message *reply)
{
    const struct hm_http_path *path = hm_http_module_route_of(call)->path;
    const char *accept = hm_http_header(call->request, "Accept");
    bool wants_stream = accept && strstr(accept, "text/event-stream");
    /* A stream skips `encode` and its scope check, so only a read can be a stream. */
    if (wants_stream && path->stream && hm_http_reads(path->method) && !path->has_raw_body) {
        hm_http_change_stream_serve(call, reply);
    } else if (!reply) {
        send_message(call);
    } else if (reply->kind == HM_MSG_answer && respond_decoded_error(call, &reply->answer)) {
        return;
    } else if (hm_http_refused(call, reply, HM_MSG_answer)) {
        return;
    } else if (path->decode) {
        respond_decoded(call, &reply->answer);
    } else {
        respond_json(call, reply->answer.data);
    }
}

const struct hm_http_route *hm_http_module_route_new(const char *role,
                                                     const struct hm_http_path *path)
{
    struct hm_http_module_route *route = hm_alloc(1, sizeof *route);
    route->route = (struct hm_http_route){.method = path->method,
                                          .path = path->path,
                                          .right = path->permission,
                                          .subject = path->subject,
                                          .raw = path->has_raw_body,
                                          .is_unaudited = path->is_unaudited,
                                          .returns_rows = path->returns_rows,
                                          .help = path->help,
                                          .parameters = path->parameters,
                                          .handle = hm_http_module_route_serve,
                                          .example = path->example,
                                          .answer = path->response,
                                          .varying = path->optional_keys};
    route->role = hm_name_of(role);
    route->path = path;
    return &route->route;
}
