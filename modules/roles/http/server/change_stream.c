#include "modules/roles/http/server/change_stream.h"

#include "modules/roles/http/server/api.h"
#include "modules/roles/http/server/module_route.h"

#include <hivemind/json.h>

#define POLL_MS 20000u

static json_t *parse_json(struct hm_bytes text)
{
    return json_loadb((const char *)text.data, text.size, 0, NULL);
}

static void print_item(const json_t *item, struct hm_buf *out)
{
    hm_buf_append_text(out, "data: ");
    hm_json_append(item, JSON_COMPACT, out);
    hm_buf_append_text(out, "\n");
}

/* ---- the feed of a topic ---- */

static void poll_changes(struct hm_http_feed *feed)
{
    const struct hm_http_topic *topic = &feed->topic;
    HM_LOCAL(hm_http_message, message);
    message.wait_ms = POLL_MS;
    topic->stream->encode_poll(&topic->name, hm_buf_view(&feed->version), &message);
    hm_http_query_detached(feed->api, topic->role.text, topic->number, hm_buf_view(&message.body),
                           POLL_MS, hm_http_feed_reply, feed);
}

/* Adds a batch of changes to the feed. Only the last change carries the version, so a client
 * that resumes from it has seen the whole batch. */
static bool add_changes(struct hm_http_feed *feed, enum hm_status status, struct hm_bytes body)
{
    json_auto_t *json = parse_json(body);
    const char *version = json_string_value(json_object_get(json, "version"));
    const json_t *rows = json_object_get(json, "rows");
    json_t *item;
    size_t i;
    if (status == HM_COMPACTED) {
        feed->round++; /* the streams end */
        feed->lost = feed->round;
    }
    if (status != HM_OK || !version || strlen(version) > HM_WIRE_TEXT_BYTES_MAX) {
        return false;
    }
    json_array_foreach(rows, i, item) {
        struct hm_http_event event = {0};
        print_item(item, &event.frame);
        if (i + 1 == json_array_size(rows)) {
            hm_buf_printf(&event.frame, "id: %s\n", version);
        }
        hm_buf_append_text(&event.frame, "\n");
        hm_http_feed_add(feed, feed->next, &event);
    }
    hm_buf_set(&feed->version, hm_bytes_of_text(version));
    return true;
}

static struct hm_http_topic topic_of(const struct hm_http_call *call)
{
    const struct hm_http_module_route *route = hm_http_module_route_of(call);
    const struct hm_http_change_stream *stream = route->path->stream;
    return (struct hm_http_topic){.stream = stream,
                                  .role = route->role,
                                  .number = route->path->number,
                                  .name = hm_name_of(hm_conf_text(call->values, stream->topic))};
}

/* ---- the start of a stream ---- */

/* The state of a starting stream. It first sends the current items, or the changes since the
 * client's last event, and then the feed from `next`, which may repeat some changes. */
struct start {
    uint64_t next;
    unsigned round; /* round of the feed, when it had `next` */
    bool is_reset;
    const char *prefix; /* prefix of the frames that the client receives; in the call's arena */
};

static void request_items(struct hm_http_call *call, const char *since)
{
    struct start *start = call->own;
    struct hm_http_topic topic = topic_of(call);
    const struct hm_http_feed *feed = hm_http_feed_find(call->api, &topic);
    struct hm_http_input input = hm_http_module_input_of(call);
    struct hm_http_cursor cursor = {.since = since};
    HM_LOCAL(hm_http_message, message);
    HM_LOCAL(hm_buf, prefix);
    if (feed && !LIST_EMPTY(&feed->streams)) {
        cursor.minimum = hm_buf_view(&feed->version);
    }
    hm_buf_append_text(&prefix, "data: ");
    topic.stream->encode_start(&input, &cursor, &message, &prefix);
    start->prefix = hm_arena_text(&call->arena, (const char *)prefix.data, prefix.size);
    hm_http_query_role(call, topic.role.text, topic.number, hm_buf_view(&message.body),
                       message.wait_ms);
}

static void begin_stream(struct hm_http_call *call)
{
    const char *last = hm_http_header(call->request, "Last-Event-ID");
    if (last && strlen(last) > HM_WIRE_TEXT_BYTES_MAX) {
        hm_http_refuse(call, 400, "Last-Event-ID is not a valid event ID");
        return;
    }
    struct hm_http_topic topic = topic_of(call);
    const struct hm_http_feed *feed = hm_http_feed_find(call->api, &topic);
    struct start *start = hm_arena_alloc(&call->arena, 1, sizeof *start);
    start->next = feed ? feed->next : 0;
    start->round = feed ? feed->round : 0;
    call->own = start;
    request_items(call, last);
}

/* Appends a frame for each item that begins with `prefix`. */
static void print_items(const json_t *items, const char *prefix, struct hm_buf *out)
{
    json_t *item;
    size_t i;
    json_array_foreach(items, i, item) {
        size_t before = out->size;
        print_item(item, out);
        hm_buf_append_text(out, "\n");
        if (strncmp(hm_buf_text(out) + before, prefix, strlen(prefix)) != 0) {
            out->size = before;
        }
    }
}

/* Responds with a stream that sends `items`, which are at `version`, and then the topic's feed. */
static void join_feed(struct hm_http_call *call, const json_t *items, const char *version)
{
    static const struct hm_http_feed_source source = {poll_changes, add_changes};
    const struct start *start = call->own;
    struct hm_http_topic topic = topic_of(call);
    struct hm_http_feed *feed = hm_http_feed_of(call->api, &topic, &source);
    if (!LIST_EMPTY(&feed->streams) && start->round != feed->round) {
        begin_stream(call); /* the feed has started meanwhile, possibly after these items */
        return;
    }
    HM_LOCAL(hm_buf, text);
    hm_buf_append_text(&text, start->is_reset ? "id:\nevent: reset\ndata: {}\n\n" : "");
    print_items(items, start->prefix, &text);
    hm_buf_printf(&text, "id: %s\nevent: live\ndata: {}\n\n", version);
    if (LIST_EMPTY(&feed->streams)) { /* the feed was idle, and restarts at this version */
        feed->round++;
        feed->outdated = feed->requested;
        feed->caught_up = true;
        hm_buf_set(&feed->version, hm_bytes_of_text(version));
    }
    hm_http_feed_stream(feed, call, start->next,
                        &(struct hm_http_stream_filter){.prefix = start->prefix, .text = &text});
}

void hm_http_change_stream_serve(struct hm_http_call *call, const struct hm_message *reply)
{
    struct start *start = call->own;
    if (!reply) {
        begin_stream(call);
        return;
    }
    if (reply->answer.status == HM_COMPACTED && !start->is_reset) {
        start->is_reset = true;
        request_items(call, "");
        return;
    }
    if (hm_http_refused(call, reply, HM_MSG_answer)) {
        return;
    }
    json_auto_t *json = parse_json(reply->answer.data);
    const char *version = hm_json_text_at(json, "version");
    if (!*version || strlen(version) > HM_WIRE_TEXT_BYTES_MAX) {
        hm_http_refuse(call, 500, "cannot decode the response of role %s",
                       hm_http_module_route_of(call)->role.text);
    } else if (json_is_true(json_object_get(json, "more"))) {
        hm_http_refuse(call, 413, "too many rows to stream; use a longer prefix, or last=N");
    } else {
        join_feed(call, json_object_get(json, "rows"), version);
    }
}
