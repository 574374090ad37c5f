/* Serves the control plane's retained events as Server-Sent Events (WHATWG HTML 9.2). From the
 * first stream on, events are fetched and formatted once, into a buffer that all streams share.
 * If a client falls too far behind, its stream sends `event: reset` and continues with new
 * events.
 *
 * A frame's id is EPOCH-INDEX, which is the same on every node. All functions run on the HTTP
 * thread unless noted otherwise. */
#pragma once

#include "modules/lib/output/event_hosts.h"
#include "modules/roles/http/server/server.h"

#include <hivemind/http.h>
#include <hivemind/module.h>

#include <pthread.h>
#include <stdatomic.h>

struct hm_http_api;
struct hm_http_call;
struct hm_http_event_stream;
struct hm_http_feed;

/* Where the events of a feed come from. */
struct hm_http_feed_source {
    /* Requests more events. The reply must go to hm_http_feed_reply. */
    void (*request_events)(struct hm_http_feed *feed);
    /* Adds the events in a reply to the feed. Returns false if the reply is an error or invalid. */
    bool (*deliver)(struct hm_http_feed *feed, enum hm_status status, struct hm_bytes body);
};

struct hm_http_event {
    uint64_t epoch;
    uint64_t host;      /* hash of the host's name; 0: the event concerns no host */
    uint64_t *services; /* the services that the event concerns, as in struct hm_event_hosts */
    size_t service_count;
    struct hm_buf frame; /* the event as text; empty: its kind is from a newer release */
};

/* Notifications from the node's thread to all feeds. */
enum hm_http_feed_notice {
    HM_HTTP_FEED_BEATS = 1, /* send a heartbeat, to detect disconnected clients */
    HM_HTTP_FEED_RENEWED =
        2, /* a recovery of the control plane may have replaced the latest events */
    HM_HTTP_FEED_CLOSED =
        4, /* the tokens changed: close all streams, so that clients reauthenticate */
};

/* The subject of a module's change stream, such as one dataset. */
struct hm_http_topic {
    const struct hm_http_change_stream *stream; /* NULL: the events of the cluster */
    struct hm_name role;
    uint32_t number; /* number of the role's message */
    struct hm_name name;
};

struct hm_http_feed {
    struct hm_http_api *api;
    const struct hm_http_feed_source *source;
    struct hm_http_feed *_Atomic after; /* the next feed, of a topic */
    struct hm_http_topic topic;
    struct hm_buf version; /* version of the topic, after all events of the feed */
    LIST_HEAD(, hm_http_event_stream) streams;
    _Atomic unsigned
        stream_count; /* used in the first feed only: the number of streams of all feeds */
    struct hm_http_event *events; /* a ring by their index; oldest <= next */
    uint64_t oldest;
    uint64_t next;
    size_t bytes; /* size of all frames */
    struct hm_event_hosts hosts;
    bool knows_members;
    bool caught_up; /* `next` was the newest event */
    bool requested; /* a query to the node is pending */
    bool outdated;  /* the pending query predates a control plane recovery */
    bool failed;    /* the last query failed, and is retried at the next heartbeat */
    unsigned beats;
    unsigned round; /* streams from an earlier round are closed */
    unsigned lost;  /* the round that started after lost changes; clients reload all rows */
    /* Fields that the node's thread writes. */
    pthread_mutex_t lock;
    struct hm_http_request *front; /* the stream that is woken for a reply; NULL: none */
    struct hm_buf reply;
    enum hm_status status;
    bool replied;
    unsigned news; /* pending hm_http_feed_notice flags */
};

void hm_http_feed_init(struct hm_http_feed *feed, struct hm_http_api *api,
                       const struct hm_http_feed_source *source);
/* The source for the control plane's events. */
extern const struct hm_http_feed_source hm_http_event_source;
void hm_http_feed_fini(struct hm_http_feed *feed);

/* The callback for the reply to a source's query. */
void hm_http_feed_reply(void *feed, const struct hm_reply *reply);
/* For sources: adds an event. The feed takes ownership of its memory. */
void hm_http_feed_add(struct hm_http_feed *feed, uint64_t index, const struct hm_http_event *event);

/* Selects the events of a stream. */
struct hm_http_stream_filter {
    const char *host;    /* NULL: all hosts */
    const char *service; /* NULL: all services */
    const char *prefix;  /* prefix of the data in a frame; NULL: any */
    struct hm_buf *text; /* sent before all events; NULL: none */
};

/* Answers the call with a stream, which ends with the request. `from`: index of the first event; 0:
 * the oldest that is kept. The header Last-Event-ID takes precedence. */
void hm_http_feed_stream(struct hm_http_feed *feed, struct hm_http_call *call, uint64_t from,
                         const struct hm_http_stream_filter *filter);

/* Returns the feed of a topic, or NULL if it has never been streamed. */
struct hm_http_feed *hm_http_feed_find(struct hm_http_api *api, const struct hm_http_topic *topic);
/* Returns the feed of a topic, creating it if necessary. The topic must exist, because feeds
 * are not freed until the node stops. */
struct hm_http_feed *hm_http_feed_of(struct hm_http_api *api, const struct hm_http_topic *topic,
                                     const struct hm_http_feed_source *source);

/* Called in the node's thread, with the first feed. */
void hm_http_feed_notify(struct hm_http_feed *feed, enum hm_http_feed_notice news);
/* Sends a heartbeat on all idle streams. Returns the time of the next heartbeat. */
hm_ms hm_http_feed_beat(struct hm_http_feed *feed, hm_ms now);
