/* Runs the command of `hivemind events --exec`, and repeats the command for events that have
 * failed. */
#pragma once

#include "core/plugin_host/command_line/cli.h"

/* A zeroed struct with `command` is valid. */
struct hm_event_delivery {
    const char *command;
    /* How long an event is retried; 0: each event gets one attempt. The latest event of an alert is
     * retried without a limit. */
    uint32_t retry_ms;
    /* The undelivered events, or NULL. Each item has `kind`, `input` (the line for
     * the command), `topic` and `time_ms` (Unix time). The events of one topic are delivered in
     * order. */
    json_t *queue;
    hm_ms pause_ms; /* the pause after the last failed round; 0: that round has not failed */
    hm_ms retry_at;
};

/* Called whenever an event has left the queue. */
typedef void hm_event_delivery_progress(const void *context);

/* Appends a copy of an event to the queue. If the queue is full, drops old events, the latest state
 * of an alert last, and prints a warning. */
void hm_event_delivery_add(struct hm_event_delivery *delivery, const json_t *event);
/* Runs the command for the queued events, unless a pause after a failure lasts. Prints the
 * command's output and its failures. Each attempt blocks for at most 30 seconds. */
void hm_event_delivery_run(struct hm_event_delivery *delivery, hm_event_delivery_progress *progress,
                           const void *context);
void hm_event_delivery_fini(struct hm_event_delivery *delivery);
