#include "modules/roles/http/server/event_stream.h"

#include "modules/lib/output/show.h"
#include "modules/roles/http/server/api.h"
#include "modules/roles/http/server/request_context.h"

#include <hivemind/system.h>

#include <stdlib.h>
#include <string.h>

#define BEAT_MS     5000u /* heartbeat interval of an idle stream */
#define EVENTS_MAX  4096u /* as many as the control plane keeps */
#define BYTES_MAX   (4u << 20)
#define PAGE_EVENTS 1024u
/* Timeout of a question for further events. A question from before a recovery may delay the next
 * one by as much. */
#define WAIT_MS  5000u
#define RETRY_MS 1000u /* delay before a browser reconnects */

struct hm_http_event_stream {
    struct hm_http_feed *feed;
    struct hm_http_request *request;
    LIST_ENTRY(hm_http_event_stream) others;
    uint64_t next;       /* index of the next event; 0: the oldest that is kept */
    uint64_t last_epoch; /* epoch of the last event that was sent; 0: not known */
    size_t offset;       /* bytes of the event `next` that were sent */
    uint64_t host;       /* as in struct hm_http_event; 0: all hosts */
    uint64_t service;
    unsigned beats;
    unsigned round;
    bool is_reported;   /* the client was notified of lost rows */
    bool is_idle;       /* everything was sent; waiting for a wakeup */
    char *prefix;       /* as in struct hm_http_stream_filter */
    struct hm_buf note; /* text that is sent before further events, in pieces of any size */
    size_t note_sent;
};

/* ---- the events ---- */

static struct hm_http_event *event_at(const struct hm_http_feed *feed, uint64_t index)
{
    return &feed->events[index % EVENTS_MAX];
}

static void drop_oldest(struct hm_http_feed *feed)
{
    struct hm_http_event *event = event_at(feed, feed->oldest++);
    feed->bytes -= event->frame.size;
    hm_buf_fini(&event->frame);
    hm_free(event->services);
    *event = (struct hm_http_event){0};
}

static void drop_all(struct hm_http_feed *feed, uint64_t next)
{
    while (feed->oldest < feed->next) {
        drop_oldest(feed);
    }
    feed->oldest = feed->next = next;
}

static void render_event(struct hm_http_feed *feed, const struct hm_event *event,
                         const struct hm_message *body, struct hm_http_event *out)
{
    const struct hm_name *host = hm_event_hosts_subject(&feed->hosts, event, body);
    json_auto_t *json = hm_show_event(&feed->hosts, event, body);
    hm_buf_printf(&out->frame, "id: %llu-%llu\ndata: ", (unsigned long long)event->epoch,
                  (unsigned long long)event->index);
    hm_json_append(json, JSON_COMPACT, &out->frame);
    hm_buf_append_text(&out->frame, "\n\n");
    out->host = host ? hm_event_hosts_service(host->text) : 0;
    out->service_count = feed->hosts.concerned_count;
    out->services = hm_alloc(out->service_count, sizeof *out->services);
    for (size_t i = 0; i < out->service_count; i++) {
        out->services[i] = feed->hosts.concerned[i];
    }
}

void hm_http_feed_add(struct hm_http_feed *feed, uint64_t index, const struct hm_http_event *event)
{
    if (index != feed->next) { /* the events in between are no longer kept */
        drop_all(feed, index);
    }
    if (feed->next - feed->oldest == EVENTS_MAX) {
        drop_oldest(feed);
    }
    *event_at(feed, feed->next++) = *event;
    feed->bytes += event->frame.size;
    while (feed->bytes > BYTES_MAX && feed->oldest + 1 < feed->next) {
        drop_oldest(feed);
    }
}

static void add_event(struct hm_http_feed *feed, const struct hm_event *event)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_message body;
    struct hm_http_event added = {.epoch = event->epoch};
    if (hm_message_decode_first(event->body, &arena, &body) == HM_OK) {
        hm_message_make_plain(&body, &arena);
        hm_event_hosts_note_index(&feed->hosts, event->index);
        hm_event_hosts_learn(&feed->hosts, &body);
        render_event(feed, event, &body, &added);
    }
    hm_http_feed_add(feed, event->index, &added);
}

/* ---- reading them ---- */

static void handle_events(struct hm_http_feed *feed, const struct hm_events_reply *reply)
{
    for (uint32_t i = 0; i < reply->events_count; i++) {
        add_event(feed, &reply->events[i]);
    }
    feed->caught_up = feed->caught_up || reply->events_count == 0;
    if (feed->next == 0) {
        feed->oldest = feed->next = reply->next; /* there are no events yet */
    }
}

static bool handle_reply(struct hm_http_feed *feed, enum hm_status status, struct hm_bytes body)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_message reply;
    bool taken = status == HM_OK && hm_message_decode_first(body, &arena, &reply) == HM_OK;
    if (taken && reply.kind == HM_MSG_members_reply && reply.members_reply.status == HM_OK) {
        hm_event_hosts_note_members(&feed->hosts, &reply.members_reply);
        feed->knows_members = true;
    } else if (taken && reply.kind == HM_MSG_events_reply &&
               (reply.events_reply.status == HM_OK || reply.events_reply.status == HM_COMPACTED)) {
        handle_events(feed, &reply.events_reply);
    } else {
        taken = false;
    }
    return taken;
}

static void request_next_events(struct hm_http_feed *feed)
{
    uint32_t wait_ms = feed->caught_up ? WAIT_MS : 0;
    struct hm_message message = HM_MSG(members_query, .all = true);
    if (feed->knows_members) {
        message =
            HM_MSG(events_query, .from = feed->next, .max_count = PAGE_EVENTS, .wait_ms = wait_ms);
    }
    HM_LOCAL(hm_buf, body);
    hm_message_encode(&body, &message);
    hm_http_query_detached(feed->api, "", 0, hm_buf_view(&body), wait_ms, hm_http_feed_reply, feed);
}

const struct hm_http_feed_source hm_http_event_source = {request_next_events, handle_reply};

/* ---- the whole feed ---- */

/* Called in the node's thread. */
void hm_http_feed_reply(void *user, const struct hm_reply *reply)
{
    struct hm_http_feed *feed = user;
    HM_SCOPED_LOCK(&feed->lock);
    feed->status = reply->status;
    hm_buf_set(&feed->reply, reply->body);
    feed->replied = true;
    if (feed->front) {
        hm_http_resume(feed->front);
    }
}

/* Takes the reply that the node's thread has stored, and asks for more events. Then wakes all
 * streams. */
static void pump_feed(struct hm_http_feed *feed)
{
    HM_LOCAL(hm_buf, reply);
    pthread_mutex_lock(&feed->lock);
    bool replied = feed->replied;
    unsigned news = feed->news;
    enum hm_status status = feed->status;
    if (replied) {
        reply = feed->reply;
        feed->reply = (struct hm_buf){0};
    }
    feed->replied = false;
    feed->news = 0;
    pthread_mutex_unlock(&feed->lock);
    if (replied) {
        feed->requested = false;
        /* After a failure the question is repeated at the next beat. */
        feed->failed = !feed->outdated && !feed->source->deliver(feed, status, hm_buf_view(&reply));
        feed->outdated = false;
    }
    if (news & HM_HTTP_FEED_RENEWED && !feed->topic.stream) {
        feed->outdated = feed->requested;
        drop_all(feed, 0);
        feed->caught_up = false;
    }
    if (news & HM_HTTP_FEED_BEATS) {
        feed->beats++;
        feed->failed = false;
    }
    if (news & HM_HTTP_FEED_CLOSED) {
        feed->round++;
    }
    if (!feed->requested && !feed->failed) {
        feed->requested = true;
        feed->source->request_events(feed);
    }
    struct hm_http_event_stream *at;
    LIST_FOREACH(at, &feed->streams, others) {
        if (at->request != feed->front && (replied || news)) {
            at->is_idle = false;
            hm_http_resume(at->request);
        }
    }
}

/* Makes this stream the one that processes replies. It must be an idle stream if there is any: a
 * stream whose client is not reading cannot be woken, and would block all others. */
static void set_front(struct hm_http_feed *feed, struct hm_http_request *request)
{
    HM_SCOPED_LOCK(&feed->lock);
    feed->front = request;
    /* Pick up the previous stream's pending work: a reply, a notification, or the first query. */
    if (request && (feed->replied || feed->news || (!feed->requested && !feed->failed))) {
        hm_http_resume(request);
    }
}

/* ---- one stream ---- */

static bool includes_event(const struct hm_http_event_stream *stream,
                           const struct hm_http_event *event)
{
    if (stream->host != 0 && stream->host != event->host) {
        return false;
    }
    if (stream->prefix &&
        !hm_bytes_has_prefix(hm_buf_view(&event->frame), hm_bytes_of_text(stream->prefix))) {
        return false;
    }
    return stream->service == 0 || HM_FIND(event->services, event->service_count, service,
                                           *service == stream->service || *service == 0);
}

/* Returns true if the client's last event is part of the current history. It may come from a
 * node that is ahead of this one, so it is treated as foreign only if still unknown at the next
 * heartbeat. */
static bool can_resume(struct hm_http_event_stream *stream)
{
    const struct hm_http_feed *feed = stream->feed;
    bool knows_last =
        stream->last_epoch && stream->next > feed->oldest && stream->next <= feed->next;
    if (stream->next > feed->next) {
        return stream->beats == feed->beats;
    }
    return stream->next >= feed->oldest &&
           (!knows_last || event_at(feed, stream->next - 1)->epoch == stream->last_epoch);
}

static size_t write_note(struct hm_http_event_stream *stream, char *out, size_t capacity)
{
    size_t left = stream->note.size - stream->note_sent;
    size_t size = hm_min(left, capacity);
    if (size) {
        memcpy(out, stream->note.data + stream->note_sent, size);
    }
    stream->note_sent += size;
    if (size == left) {
        if (stream->request->answer_bytes) {
            stream->request->answer_bytes = 0;
            hm_http_stream_begun(stream->request);
        }
        hm_buf_fini(&stream->note);
        stream->note_sent = 0;
    }
    return size;
}

/* Tells the client that events were missed, and continues with new ones. */
static void reset_stream(struct hm_http_event_stream *stream)
{
    const struct hm_http_feed *feed = stream->feed;
    stream->next = feed->next;
    stream->last_epoch = feed->next > feed->oldest ? event_at(feed, feed->next - 1)->epoch : 0;
    hm_buf_printf(&stream->note, "id: %llu-%llu\nevent: reset\ndata: {\"next\":%llu}\n\n",
                  (unsigned long long)stream->last_epoch,
                  (unsigned long long)(feed->next ? feed->next - 1 : 0),
                  (unsigned long long)feed->next);
}

static size_t write_events(struct hm_http_event_stream *stream, char *out, size_t capacity)
{
    const struct hm_http_feed *feed = stream->feed;
    size_t size = 0;
    while (stream->next < feed->next && size < capacity) {
        const struct hm_http_event *event = event_at(feed, stream->next);
        size_t left = includes_event(stream, event) ? event->frame.size - stream->offset : 0;
        size_t part = hm_min(left, capacity - size);
        if (part) {
            memcpy(out + size, event->frame.data + stream->offset, part);
        }
        size += part;
        stream->offset += part;
        if (part == left) {
            stream->offset = 0;
            stream->last_epoch = event->epoch;
            stream->next++;
        }
    }
    return size;
}

static ssize_t fill_stream(struct hm_http_request *request, char *out, size_t capacity)
{
    struct hm_http_call *call = request->user;
    struct hm_http_event_stream *stream = call->own;
    struct hm_http_feed *feed = stream->feed;
    stream->is_idle = false;
    if (feed->front == request) {
        pump_feed(feed);
    }
    bool ends = stream->round != feed->round;
    if (ends && feed->lost == feed->round && !stream->offset && !stream->is_reported) {
        hm_buf_append_text(&stream->note, "id:\nevent: reset\ndata: {}\n\n");
        stream->is_reported = true;
    }
    size_t size = write_note(stream, out, capacity);
    if (ends) {
        return size ? (ssize_t)size : -1;
    }
    if (size == 0 && feed->caught_up) {
        if (!stream->next) {
            stream->next = feed->oldest;
        }
        if (can_resume(stream)) {
            size = write_events(stream, out, capacity);
        } else if (stream->offset || feed->topic.stream) {
            return -1; /* the event that was partly sent is no longer kept; or rows were missed */
        } else {
            reset_stream(stream);
            size = write_note(stream, out, capacity);
        }
    }
    if (size == 0 && stream->beats != feed->beats) {
        if (feed->topic.stream && stream->next == feed->next) {
            hm_buf_append_text(&stream->note, "id: ");
            hm_buf_append(&stream->note, feed->version.data, feed->version.size);
            hm_buf_append_text(&stream->note, "\n\n");
        } else {
            hm_buf_printf(&stream->note, ":\n\n");
        }
        size = write_note(stream, out, capacity);
    }
    stream->beats = feed->beats;
    stream->is_idle = size == 0;
    if (stream->is_idle) {
        set_front(feed, request);
    }
    return (ssize_t)size;
}

static void end_stream(void *own)
{
    struct hm_http_event_stream *stream = own;
    struct hm_http_feed *feed = stream->feed;
    atomic_fetch_sub(&feed->api->feed.stream_count, 1);
    LIST_REMOVE(stream, others);
    if (feed->front == stream->request) {
        struct hm_http_event_stream *next = LIST_FIRST(&feed->streams);
        while (next && !next->is_idle && LIST_NEXT(next, others)) {
            next = LIST_NEXT(next, others);
        }
        set_front(feed, next ? next->request : NULL);
    }
    hm_buf_fini(&stream->note);
    hm_free(stream->prefix);
    hm_free(stream);
}

/* Reads a frame's id, "EPOCH-INDEX". */
static void read_last_id(struct hm_http_event_stream *stream, const char *id)
{
    char *end;
    uint64_t epoch = strtoull(id, &end, 10);
    if (end != id && *end == '-') {
        stream->last_epoch = epoch;
        uint64_t index = strtoull(end + 1, NULL, 10);
        stream->next = index + (index < UINT64_MAX);
    }
}

void hm_http_feed_stream(struct hm_http_feed *feed, struct hm_http_call *call, uint64_t from,
                         const struct hm_http_stream_filter *filter)
{
    static const struct hm_http_stream events = {.type = "text/event-stream", .fill = fill_stream};
    const char *last = hm_http_header(call->request, "Last-Event-ID");
    if (hm_http_is_at_stream_limit(call->request)) {
        hm_http_refuse(call, 429,
                       "too many event streams on this node; use another node, or poll /events");
        return;
    }
    struct hm_http_event_stream *stream = hm_alloc(1, sizeof *stream);
    *stream = (struct hm_http_event_stream){
        .feed = feed,
        .request = call->request,
        .next = from,
        .host = filter->host ? hm_event_hosts_service(filter->host) : 0,
        .service = filter->service ? hm_event_hosts_service(filter->service) : 0,
        .beats = feed->beats,
        .round = feed->round};
    if (last && !feed->topic.stream) {
        read_last_id(stream, last);
    }
    hm_buf_printf(&stream->note, "retry: %u\n\n", RETRY_MS);
    if (filter->text) {
        hm_buf_append(&stream->note, filter->text->data, filter->text->size);
        call->request->answer_bytes = stream->note.capacity;
    }
    stream->prefix = hm_copy_text(filter->prefix);
    if (!feed->events) {
        feed->events = hm_alloc(EVENTS_MAX, sizeof *feed->events);
    }
    LIST_INSERT_HEAD(&feed->streams, stream, others);
    atomic_fetch_add(&feed->api->feed.stream_count, 1);
    pthread_mutex_lock(&feed->lock);
    if (!feed->front) {
        feed->news &= ~(unsigned)HM_HTTP_FEED_CLOSED; /* it applied only to earlier streams */
        feed->front = call->request;
    }
    pthread_mutex_unlock(&feed->lock);
    call->own = stream;
    call->free_user_data = end_stream;
    struct MHD_Response *response = hm_http_stream(call->request, &events);
    hm_http_response_header(response, "Cache-Control", "no-store");
    hm_http_response_header(response, "X-Accel-Buffering", "no"); /* nginx would buffer events */
    hm_http_respond_response(call, 200, response);
}

/* ---- all feeds ---- */

void hm_http_feed_notify(struct hm_http_feed *feed, enum hm_http_feed_notice news)
{
    for (; feed; feed = atomic_load(&feed->after)) {
        HM_SCOPED_LOCK(&feed->lock);
        feed->news |= news;
        if (feed->front) {
            hm_http_resume(feed->front);
        }
    }
}

hm_ms hm_http_feed_beat(struct hm_http_feed *feed, hm_ms now)
{
    hm_http_feed_notify(feed, HM_HTTP_FEED_BEATS);
    return now + BEAT_MS;
}

static bool is_same_topic(const struct hm_http_topic *a, const struct hm_http_topic *b)
{
    return a->stream == b->stream && hm_name_equal(&a->name, &b->name);
}

struct hm_http_feed *hm_http_feed_find(struct hm_http_api *api, const struct hm_http_topic *topic)
{
    struct hm_http_feed *feed = &api->feed;
    while (feed && !is_same_topic(&feed->topic, topic)) {
        feed = atomic_load(&feed->after);
    }
    return feed;
}

struct hm_http_feed *hm_http_feed_of(struct hm_http_api *api, const struct hm_http_topic *topic,
                                     const struct hm_http_feed_source *source)
{
    struct hm_http_feed *feed = hm_http_feed_find(api, topic);
    if (!feed) {
        feed = hm_alloc(1, sizeof *feed);
        hm_http_feed_init(feed, api, source);
        feed->topic = *topic;
        atomic_store(&feed->after, atomic_load(&api->feed.after));
        atomic_store(&api->feed.after, feed);
    }
    return feed;
}

void hm_http_feed_init(struct hm_http_feed *feed, struct hm_http_api *api,
                       const struct hm_http_feed_source *source)
{
    *feed = (struct hm_http_feed){
        .api = api, .source = source, .hosts.control_sides = &api->control_sides};
    pthread_mutex_init(&feed->lock, NULL);
}

void hm_http_feed_fini(struct hm_http_feed *feed)
{
    struct hm_http_feed *after = atomic_load(&feed->after);
    HM_ASSERT(LIST_EMPTY(&feed->streams));
    if (after) {
        hm_http_feed_fini(after);
        hm_free(after);
    }
    if (feed->events) {
        drop_all(feed, 0);
    }
    hm_free(feed->events);
    hm_event_hosts_fini(&feed->hosts);
    hm_buf_fini(&feed->reply);
    hm_buf_fini(&feed->version);
    pthread_mutex_destroy(&feed->lock);
}
