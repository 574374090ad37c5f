/* Waits until no nginx node has a connection to the instances that this host has drained.
 *
 * The command and the HTTP API share this code, which does no I/O. The caller runs the queries:
 *
 *     while (hm_connection_wait_next_query(&wait, &query)) {
 *         pause(wait.pause_ms);
 *         hm_connection_wait_accept(&wait, send(&query), now());
 *     }
 */
#pragma once

#include "core/plugin_host/output/json.h"
#include "core/wire/message.h"

enum hm_connection_step : uint8_t {
    HM_CONNECTION_STEP_IDLE,
    HM_CONNECTION_STEP_MEMBERS,
    HM_CONNECTION_STEP_COUNTS,
    HM_CONNECTION_STEP_FAILED_NODES,
};

/* A zeroed struct is a wait that has not started. */
struct hm_connection_wait {
    enum hm_connection_step step;
    uint32_t pause_ms; /* the time to wait before the next query */
    struct hm_change_instance selector;
    hm_ms started_at;
    hm_ms deadline;
    uint32_t waited_ms;
    bool knows_members;
    struct hm_awaited_proxy *proxies;
    size_t proxy_count;
    size_t cursor;      /* index of the next proxy to query */
    struct hm_buf body; /* of the next query */
};

/* Starts the wait for the instances of `drain`. Each node is queried at least once. */
void hm_connection_wait_start(struct hm_connection_wait *wait,
                              const struct hm_change_instance *drain, hm_ms now, hm_ms deadline);
/* Sets `query`, which points into the wait. Returns false if the wait has ended. */
[[nodiscard]] bool hm_connection_wait_next_query(const struct hm_connection_wait *wait,
                                                 struct hm_message *query);
/* Takes the reply to that query, which may be of any kind, and is not retained. */
void hm_connection_wait_accept(struct hm_connection_wait *wait, const struct hm_message *reply,
                               hm_ms now);
void hm_connection_wait_fini(struct hm_connection_wait *wait);

/* Returns true if each nginx node has reported that it has no connection, or has failed. */
[[nodiscard]] bool hm_connection_wait_has_succeeded(const struct hm_connection_wait *wait);
/* Appends one line, without a newline, that names the nodes which prevent the success. */
void hm_connection_wait_describe_failure(const struct hm_connection_wait *wait, struct hm_buf *out);
/* Appends a line for each reason why clients may still use the instances. `own` has this host's
 * instances. */
void hm_connection_wait_describe_warnings(const struct hm_connection_wait *wait,
                                          const struct hm_instances_reply *own, struct hm_buf *out);
/* Returns a new object in the form of HM_CONNECTION_WAIT_EXAMPLE. */
[[nodiscard]] json_t *hm_connection_wait_to_json(const struct hm_connection_wait *wait,
                                                 const struct hm_instances_reply *own);

#define HM_CONNECTION_WAIT_EXAMPLE                                                            \
    "{\"closed\": true, \"waited_ms\": 1200, \"nodes\": [{\"node\": \"a-nginx\", \"state\": " \
    "\"closed\", \"open\": 0}], \"sticky_services\": [\"web\"]}"
