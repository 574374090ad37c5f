#include "core/cli/commands/events/event_delivery.h"

#include "core/local_system/program.h"

#include <hivemind/system.h>

#include <stdio.h>

#define COMMAND_MS       30000u /* time limit of the command for one event */
#define PAUSE_MIN_MS     1000u
#define PAUSE_MAX_MS     10000u
#define QUEUE_EVENTS_MAX 4096u
#define QUEUE_BYTES_MAX  (4u << 20)
/* A round continues after a failure, because the command may reject only that event. The round ends
 * after this many failures, which suggest that the receiver is down. */
#define ROUND_FAILURES_MAX 3u

/* Returns true if the command has succeeded. */
static bool run_command(const char *command, const json_t *item)
{
    HM_LOCAL(hm_program_result, result);
    const char *kind = hm_json_text_at(item, "kind");
    enum hm_status status = hm_program_run_with_input(
        (const char *const[]){"/bin/sh", "-c", command, NULL},
        hm_bytes_of_text(hm_json_text_at(item, "input")), COMMAND_MS, &result);
    fputs(hm_buf_text(&result.output), stdout);
    fflush(stdout);
    if (status == HM_TIMEOUT) {
        hm_print_error("the command for event %s was killed after %u seconds", kind,
                       COMMAND_MS / 1000);
    } else if (status != HM_OK) {
        hm_print_error("cannot run the command for event %s: %s", kind, hm_status_text(status));
    } else if (result.exit_code != 0) {
        hm_print_error("the command for event %s failed with exit code %d", kind, result.exit_code);
    }
    return status == HM_OK && result.exit_code == 0;
}

static size_t count_bytes(const json_t *item)
{
    return json_string_length(json_object_get(item, "input"));
}

/* The newest event always stays. */
static void trim_queue(json_t *queue)
{
    size_t bytes = 0;
    const json_t *item;
    size_t i;
    json_array_foreach(queue, i, item) {
        bytes += count_bytes(item);
    }
    while (json_array_size(queue) > QUEUE_EVENTS_MAX ||
           (bytes > QUEUE_BYTES_MAX && json_array_size(queue) > 1)) {
        item = json_array_get(queue, 0);
        hm_print_error(
            "dropped an event %s: too many events await a retry. Repair the command of --exec",
            hm_json_text_at(item, "kind"));
        bytes -= count_bytes(item);
        json_array_remove(queue, 0);
    }
}

/* Returns the problem or the service of a derived event. The entries of the log are one topic. */
static const char *find_topic(const json_t *event)
{
    if (json_object_get(event, "index")) {
        return "";
    }
    return hm_json_text_at(event, json_object_get(event, "id") ? "id" : "service");
}

void hm_event_delivery_add(struct hm_event_delivery *delivery, const json_t *event)
{
    HM_LOCAL(hm_buf, input);
    hm_json_append_escaped(event, JSON_COMPACT, &input);
    hm_put_u8(&input, '\n');
    if (!delivery->queue) {
        delivery->queue = json_array();
    }
    json_array_append_new(delivery->queue,
                          json_pack("{s:s, s:s, s:s, s:I}", "kind", hm_json_text_at(event, "kind"),
                                    "input", hm_buf_text(&input), "topic", find_topic(event),
                                    "time_ms", (json_int_t)hm_wall_ms()));
    trim_queue(delivery->queue);
}

/* Returns true if the event is finished: it was delivered, or its last attempt has failed. */
static bool attempt_delivery(const struct hm_event_delivery *delivery, const json_t *item)
{
    if (run_command(delivery->command, item) || delivery->retry_ms == 0) {
        return true;
    }
    uint64_t queued_ms = (uint64_t)json_integer_value(json_object_get(item, "time_ms"));
    if (hm_wall_ms() < queued_ms + delivery->retry_ms) {
        return false;
    }
    hm_print_error(
        "dropped an event %s: the time of --retry has passed. Repair the command of --exec",
        hm_json_text_at(item, "kind"));
    return true;
}

void hm_event_delivery_run(struct hm_event_delivery *delivery, hm_event_delivery_progress *progress,
                           const void *context)
{
    if (!delivery->command || hm_now_ms() < delivery->retry_at) {
        return;
    }
    json_auto_t *failed_topics = json_object();
    size_t next = 0;
    while (next < json_array_size(delivery->queue) &&
           json_object_size(failed_topics) < ROUND_FAILURES_MAX) {
        const json_t *item = json_array_get(delivery->queue, next);
        const char *topic = hm_json_text_at(item, "topic");
        if (!json_object_get(failed_topics, topic) && attempt_delivery(delivery, item)) {
            json_array_remove(delivery->queue, next);
            progress(context);
        } else {
            json_object_set_new(failed_topics, topic, json_true());
            next++;
        }
    }
    if (json_object_size(failed_topics) == 0) {
        delivery->pause_ms = 0;
        return;
    }
    hm_ms doubled = hm_max(2 * delivery->pause_ms, (hm_ms)PAUSE_MIN_MS);
    delivery->pause_ms = hm_min(doubled, (hm_ms)PAUSE_MAX_MS);
    delivery->retry_at = hm_now_ms() + delivery->pause_ms;
}

void hm_event_delivery_fini(struct hm_event_delivery *delivery)
{
    json_decref(delivery->queue);
}
