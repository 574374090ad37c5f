/* GET /events: the events of the cluster, in the order of the log. */
#include "modules/roles/http/routes/route_table.h"

#include "modules/lib/output/show.h"
#include "modules/roles/http/server/api.h"

#include <hivemind/system.h>

#include <string.h>

#define PAGE_EVENTS_MAX 1024
#define PAGE_BYTES_MAX  (1u << 20) /* size of encoded events; the response then ends early */
#define WAIT_MS_MAX     30000

/* One answer while it is collected. */
struct event_page {
    struct hm_event_hosts
        hosts; /* names of hosts, from the events so far and from the list of members */
    json_t *events;
    uint64_t from; /* earlier events only supply host names and services */
    uint64_t next; /* index of the next event to ask for */
    hm_ms until;   /* deadline for a matching event */
    size_t max_count;
    size_t bytes;
    bool knows_members;
    bool gap; /* some of the requested events are no longer kept */
};

static void free_reading(void *own)
{
    struct event_page *reading = own;
    hm_event_hosts_fini(&reading->hosts);
    json_decref(reading->events);
    hm_free(reading);
}

static void request_page(struct hm_http_call *call, const struct event_page *reading)
{
    hm_ms now = hm_now_ms();
    bool waits = !json_array_size(reading->events) && reading->next >= reading->from;
    uint32_t wait_ms = waits && now < reading->until ? (uint32_t)(reading->until - now) : 0;
    hm_http_query(call,
                  &HM_MSG(events_query, .from = reading->next, .max_count = PAGE_EVENTS_MAX,
                          .wait_ms = wait_ms),
                  wait_ms);
}

static void add_event(struct hm_http_call *call, struct event_page *reading,
                      const struct hm_event *event)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_message body;
    /* An event that cannot be read is of a newer release. */
    if (hm_message_decode_first(event->body, &arena, &body) == HM_OK) {
        hm_message_make_plain(&body, &arena);
        if (hm_event_hosts_wants(&reading->hosts, event, &body, hm_conf_text(call->values, "host"),
                                 hm_conf_text(call->values, "service")) &&
            event->index >= reading->from) {
            json_array_append_new(reading->events, hm_show_event(&reading->hosts, event, &body));
        }
    }
    reading->next = event->index + 1;
}

/* Adds a page of events. True: the answer is complete. */
static bool add_page(struct hm_http_call *call, struct event_page *reading,
                     const struct hm_events_reply *page)
{
    uint64_t due = hm_max(reading->next, reading->from);
    reading->gap = reading->gap || (due && page->events_count && page->events[0].index > due);
    for (uint32_t i = 0;
         i < page->events_count && json_array_size(reading->events) < reading->max_count; i++) {
        add_event(call, reading, &page->events[i]);
        if (json_array_size(reading->events)) {
            reading->bytes += page->events[i].body.size;
        }
        if (reading->bytes >= PAGE_BYTES_MAX) {
            reading->max_count = json_array_size(reading->events);
        }
    }
    if (!page->events_count && reading->next < reading->from) { /* names and services are known */
        reading->next = reading->from;
        return false;
    }
    if (!page->events_count) {
        reading->gap |= page->next < reading->from;
        reading->next = page->next;
    }
    return page->events_count == 0 || json_array_size(reading->events) == reading->max_count;
}

/* Starts an event stream. Without `from`, it starts after this node's newest event, so that no
 * later event is missed. */
static void begin_stream(struct hm_http_call *call, const struct hm_message *reply)
{
    struct hm_http_stream_filter filter = {.host = hm_conf_text(call->values, "host"),
                                           .service = hm_conf_text(call->values, "service")};
    if (reply && hm_http_refused(call, reply, HM_MSG_members_reply)) {
        return;
    }
    if (reply) {
        hm_http_feed_stream(&call->api->feed, call, reply->members_reply.index + 1, &filter);
    } else if (hm_conf_is_set(call->values, "from") ||
               hm_http_header(call->request, "Last-Event-ID")) {
        hm_http_feed_stream(&call->api->feed, call, (uint64_t)hm_conf_integer(call->values, "from"),
                            &filter);
    } else { /* only the index is needed, so this asks for a role that no member has */
        hm_http_query(call, &HM_MSG(members_query, .role = hm_name_of("-")), 0);
    }
}

static void get_events(struct hm_http_call *call, const struct hm_message *reply)
{
    const char *accept = hm_http_header(call->request, "Accept");
    struct event_page *reading = call->own;
    if (accept && strstr(accept, "text/event-stream")) {
        begin_stream(call, reply);
    } else if (!reply) {
        call->own = reading = hm_alloc(1, sizeof *reading);
        call->free_user_data = free_reading;
        reading->hosts.control_sides = &call->api->control_sides;
        reading->events = json_array();
        reading->from = (uint64_t)hm_conf_integer(call->values, "from");
        bool needs_history = hm_conf_is_set(call->values, "service") ||
                             hm_conf_is_set(call->values, "host") ||
                             hm_conf_flag(call->values, "compare");
        reading->next = needs_history ? 0 : reading->from;
        reading->until = hm_now_ms() + (hm_ms)hm_conf_duration(call->values, "wait");
        reading->max_count = (size_t)hm_conf_integer(call->values, "max");
        hm_http_query(call, &HM_MSG(members_query, .all = true), 0);
    } else if (!reading->knows_members) {
        if (!hm_http_refused(call, reply, HM_MSG_members_reply)) {
            hm_event_hosts_note_members(&reading->hosts, &reply->members_reply);
            reading->knows_members = true;
            request_page(call, reading);
        }
    } else if (!hm_http_refused(call, reply, HM_MSG_events_reply)) {
        if (add_page(call, reading, &reply->events_reply)) {
            hm_http_respond(call, 200,
                            json_pack("{s:O, s:I, s:b}", "events", reading->events, "next",
                                      (json_int_t)reading->next, "gap", reading->gap));
        } else {
            request_page(call, reading);
        }
    }
}

static const struct hm_conf_key keys[] = {
    {"from", HM_CONF_INTEGER, .max = INT64_MAX, .absent = "the oldest retained event",
     .help = "log index to start from; use `next` from the previous response"},
    {"max", HM_CONF_INTEGER, .fallback = "256", .min = 1, .max = PAGE_EVENTS_MAX,
     .help = "maximum number of events to return"},
    {"host", HM_CONF_LABEL, .absent = "all",
     .help = "return only events about this host or requested by this host"},
    {"service", HM_CONF_SERVICE, .absent = "all",
     .help = "return only events that change this service or its instances"},
    {"compare", HM_CONF_FLAG, .fallback = "false",
     .help = "also read the events before `from`, so that each `summary` has only what has "
             "changed; `host` and `service` imply this"},
    {"wait", HM_CONF_DURATION, .fallback = "0s", .max = WAIT_MS_MAX,
     .help = "how long to wait if no event is available yet"},
};

const struct hm_http_route hm_http_get_events = {
    .method = "GET",
    .path = "/events",
    .right = HM_HTTP_READ,
    .help = "list committed events in order. `gap` is true if some of the requested events are no "
            "longer retained. With `Accept: text/event-stream`, new events are streamed as they "
            "are committed",
    .parameters = {keys, HM_COUNT(keys), "Request parameters."},
    .handle = get_events,
    .varying = "host name data",
    .example = "\"$URL/events?from=12&max=1\"",
    .answer = "{\"events\": [{\"index\": 12, \"epoch\": 1, \"time\": \"2026-01-31T18:00:00.000Z\", "
              "\"origin\": \"6f1c2f7bd6b14a3e9d2f7c1b0a4e5d63\", \"host\": \"a\", \"kind\": "
              "\"user_event\", \"name\": \"deploy\", \"data\": \"v2\", \"text\": \"user_event "
              "name=deploy data=v2\"}], \"next\": 13, \"gap\": false}",
};
