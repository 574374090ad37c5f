#include "modules/commands/events/event_delivery.h"

#include "core/io/machine/program.h"

#include <hivemind/system.h>

#include <stdio.h>
#include <string.h>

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

/* The entries of the log have no topic. */
static bool is_alert(const json_t *item)
{
    return *hm_json_text_at(item, "topic") != '\0';
}

static bool has_same(const json_t *a, const json_t *b, const char *key)
{
    return strcmp(hm_json_text_at(a, key), hm_json_text_at(b, key)) == 0;
}

/* Returns the index of the next event with the same topic, or the size of the queue. */
static size_t find_successor(const json_t *queue, size_t index)
{
    size_t next = index + 1;
    while (next < json_array_size(queue) &&
           !has_same(json_array_get(queue, index), json_array_get(queue, next), "topic")) {
        next++;
    }
    return next;
}

/* An alert is dropped together with the event that reverses it, so that the receiver always sees a
 * start and an end in turn. `index` is the first event of its topic. */
static void drop_event(json_t *queue, size_t index, const char *reason)
{
    const json_t *item = json_array_get(queue, index);
    size_t next = find_successor(queue, index);
    const json_t *successor = json_array_get(queue, next);
    bool is_reversed = is_alert(item) && successor && !has_same(item, successor, "kind");
    hm_print_error("dropped an event %s%s%s: %s. Repair the command of --exec",
                   hm_json_text_at(item, "kind"), is_reversed ? " and its " : "",
                   is_reversed ? hm_json_text_at(successor, "kind") : "", reason);
    if (is_reversed) {
        json_array_remove(queue, next);
    }
    json_array_remove(queue, index);
}

static bool is_overfull(const json_t *queue)
{
    size_t bytes = 0;
    const json_t *item;
    size_t i;
    json_array_foreach(queue, i, item) {
        bytes += count_bytes(item);
    }
    return json_array_size(queue) > QUEUE_EVENTS_MAX ||
           (bytes > QUEUE_BYTES_MAX && json_array_size(queue) > 1);
}

/* Returns the index of the oldest event that is not the latest state of an alert, or else 0. */
static size_t find_dispensable(const json_t *queue)
{
    json_auto_t *later_topics = json_object();
    size_t found = 0;
    for (size_t i = json_array_size(queue); i > 0; i--) {
        const json_t *item = json_array_get(queue, i - 1);
        const char *topic = hm_json_text_at(item, "topic");
        if (!is_alert(item) || json_object_get(later_topics, topic)) {
            found = i - 1;
        }
        json_object_set_new(later_topics, topic, json_true());
    }
    return found;
}

/* Returns the problem or the service of a derived event. The entries of the log are one topic. */
static json_t *make_topic(const json_t *event)
{
    if (json_object_get(event, "index")) {
        return json_string("");
    }
    if (json_object_get(event, "id")) {
        return json_string(hm_json_text_at(event, "id"));
    }
    return json_sprintf("service_errors:%s", hm_json_text_at(event, "service"));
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
                          json_pack("{s:s, s:s, s:o, s:I}", "kind", hm_json_text_at(event, "kind"),
                                    "input", hm_buf_text(&input), "topic", make_topic(event),
                                    "time_ms", (json_int_t)hm_wall_ms()));
    while (is_overfull(delivery->queue)) {
        drop_event(delivery->queue, find_dispensable(delivery->queue),
                   "too many events await a retry");
    }
}

static bool has_expired(const struct hm_event_delivery *delivery, const json_t *item)
{
    uint64_t queued_ms = (uint64_t)json_integer_value(json_object_get(item, "time_ms"));
    return hm_wall_ms() >= queued_ms + delivery->retry_ms;
}

/* An alert is retried until its successor has expired too, because the receiver must learn the
 * latest state of each problem. */
static bool is_obsolete(const struct hm_event_delivery *delivery, size_t index)
{
    const json_t *item = json_array_get(delivery->queue, index);
    if (is_alert(item)) {
        item = json_array_get(delivery->queue, find_successor(delivery->queue, index));
    }
    return item && has_expired(delivery, item);
}

/* Returns true if the event has left the queue: it was delivered, or its last attempt has failed.
 */
static bool attempt_delivery(struct hm_event_delivery *delivery, size_t index)
{
    if (run_command(delivery->command, json_array_get(delivery->queue, index)) ||
        delivery->retry_ms == 0) {
        json_array_remove(delivery->queue, index);
        return true;
    }
    if (is_obsolete(delivery, index)) {
        drop_event(delivery->queue, index, "the time of --retry has passed");
        return true;
    }
    return false;
}

/* Moves the events of these topics to the end of the queue, so that events that the command always
 * rejects cannot use up every round. */
static void defer_topics(json_t *queue, const json_t *topics)
{
    json_auto_t *others = json_array();
    json_auto_t *deferred = json_array();
    json_t *item;
    size_t i;
    json_array_foreach(queue, i, item) {
        bool is_deferred = json_object_get(topics, hm_json_text_at(item, "topic")) != NULL;
        json_array_append(is_deferred ? deferred : others, item);
    }
    json_array_clear(queue);
    json_array_extend(queue, others);
    json_array_extend(queue, deferred);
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
        if (!json_object_get(failed_topics, topic) && attempt_delivery(delivery, next)) {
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
    if (next < json_array_size(delivery->queue)) {
        defer_topics(delivery->queue, failed_topics);
    }
    hm_ms doubled = hm_max(2 * delivery->pause_ms, (hm_ms)PAUSE_MIN_MS);
    delivery->pause_ms = hm_min(doubled, (hm_ms)PAUSE_MAX_MS);
    delivery->retry_at = hm_now_ms() + delivery->pause_ms;
}

void hm_event_delivery_fini(struct hm_event_delivery *delivery)
{
    json_decref(delivery->queue);
}
