/* `hivemind events`: prints the events of the log in order, or passes them to a command. */
#include "core/plugin_host/command_line/cli.h"
#include "core/plugin_host/loading/module_loader.h"
#include "core/plugin_host/output/request_builder.h"
#include "core/state/view/members.h"
#include "modules/commands/events/commands.h"
#include "modules/commands/events/error_watch.h"
#include "modules/commands/events/event_cursor.h"
#include "modules/commands/events/event_delivery.h"
#include "modules/commands/events/outage_watch.h"
#include "modules/commands/events/problem_watch.h"
#include "modules/commands/events/recovery_watch.h"
#include "modules/lib/output/service_errors.h"
#include "modules/lib/output/show.h"
#include "modules/lib/problems/problem_tracking.h"

#include <hivemind/system.h>

#include <stdio.h>
#include <string.h>
#include <time.h>

#define PAGE_EVENTS 256
#define FOLLOW_MS   10000
#define WATCH_MS    1000 /* longest interval at which the derived events are computed */
#define BATCH_MS    250  /* pause in which a busy log accumulates events, if problems are watched */
#define RETRY_MS    500  /* pause after a failed request */
#define SAVE_MS 5000 /* interval at which the state file records events that were filtered out */

/* The kinds that are derived from the traffic. They are reported only if --kind names them. */
#define SERVICE_ERRORS         "service_errors"
#define SERVICE_ERRORS_CLEARED "service_errors_cleared"
/* The kinds that are derived from the list of problems. They are reported if --kind names them,
 * and to the command of --exec if --kind is absent. */
#define PROBLEM_STARTED "problem_started"
#define PROBLEM_ENDED   "problem_ended"
static const char *const derived_kinds[] = {SERVICE_ERRORS, SERVICE_ERRORS_CLEARED, PROBLEM_STARTED,
                                            PROBLEM_ENDED};

static const struct argp_option options[] = {
    {"from", 'n', "N", 0, "Start at this log index (default: the oldest retained event)"},
    {"since", 's', "TIME", 0,
     "Only events of the last 10m, 2h or 7d, or since a time such as 2026-01-31T18:00 (UTC)"},
    {"host", 'H', "NAME", 0, "Only events about this node or caused by it"},
    {"service", 'S', "NAME", 0, "Only changes of this service and its instances"},
    {"kind", 'K', "KIND,..", 0,
     "Only events of these kinds, such as member_failed or problem_started"},
    {"follow", 'f', NULL, 0, "Wait for new events and print them, until interrupted"},
    {"exec", 'x', "COMMAND", 0,
     "With --follow: run this shell command for each new event, with the event as JSON on standard "
     "input"},
    {"retry", 'R', "DURATION", 0,
     "With --exec: if the command fails, repeat it for up to this time, such as 1h (default: no "
     "retry)"},
    {"state", 'F', "FILE", 0,
     "With --follow: save the log index and the open alerts in this file, and resume "
     "from there after a restart"},
    {0},
};

struct events_command {
    uint64_t from;
    uint64_t since_ms;
    bool watches_errors;
    struct hm_error_watch error_watch;
    bool watches_problems;
    struct hm_problem_watch problem_watch;
    struct hm_outage_watch outage_watch;
    hm_ms watch_at; /* when to poll `outage_watch` and `recovery_watch` next */
    struct hm_event_delivery delivery;
    struct hm_event_cursor cursor;
    struct hm_recovery_watch recovery_watch;
    bool may_end;    /* the last result of `recovery_watch` */
    bool is_failing; /* the last request failed, and a warning was printed */
    /* The log has reached the cursor since the connection was opened. Until then, a restarted node
     * may still be replaying old states of the services. */
    bool is_caught_up;
    bool is_unsaved;      /* the state file is out of date */
    bool is_save_failing; /* the last save failed, and a warning was printed */
    hm_ms save_at;
    struct hm_event_hosts hosts;
    struct hm_control_sides control_sides;
};

/* ---- options ---- */

/* Removes the first item from a comma-separated list, and returns the item. */
static struct hm_bytes take_item(const char **list)
{
    struct hm_bytes item = {(const uint8_t *)*list, strcspn(*list, ", ")};
    *list += item.size + strspn(*list + item.size, ", ");
    return item;
}

static bool is_kind_wanted(const struct hm_invocation *invocation, const char *kind)
{
    const char *list = hm_invocation_option(invocation, 'K');
    while (list && *list) {
        if (hm_text_is(take_item(&list), kind)) {
            return true;
        }
    }
    return list == NULL;
}

static void check_kind(struct argp_state *state, struct hm_bytes name)
{
    HM_LOCAL(hm_buf, known);
    bool is_known = HM_FIND(derived_kinds, HM_COUNT(derived_kinds), kind, hm_text_is(name, *kind));
    for (enum hm_message_kind kind = HM_MSG_NONE;
         (kind = hm_message_kind_after(kind)) != HM_MSG_NONE;) {
        if (hm_message_class(kind) == HM_CLASS_EVENT) {
            is_known = is_known || hm_text_is(name, hm_message_name(kind));
            hm_buf_printf(&known, "%s, ", hm_message_name(kind));
        }
    }
    if (!is_known) {
        argp_error(state,
                   "unknown event kind '%.*s'. The kinds are %s" PROBLEM_STARTED ", " PROBLEM_ENDED
                   ", " SERVICE_ERRORS " and " SERVICE_ERRORS_CLEARED,
                   HM_TEXT(name), hm_buf_text(&known));
    }
}

/* Returns true if --kind names one of two derived kinds. */
static bool is_pair_named(const struct hm_invocation *invocation, struct argp_state *state,
                          const char *start, const char *end)
{
    bool is_named = hm_invocation_option(invocation, 'K') &&
                    (is_kind_wanted(invocation, start) || is_kind_wanted(invocation, end));
    if (is_named && !hm_invocation_option(invocation, 'f')) {
        argp_error(state,
                   "%s and %s require --follow, because they are not stored in the event log",
                   start, end);
    }
    return is_named;
}

static void check_kinds_and_command(struct hm_invocation *invocation, struct argp_state *state)
{
    struct events_command *own = invocation->own;
    const char *kinds = hm_invocation_option(invocation, 'K');
    const char *command = hm_invocation_option(invocation, 'x');
    for (const char *rest = kinds; rest; rest = *rest ? rest : NULL) {
        check_kind(state, take_item(&rest));
    }
    if (command && !hm_invocation_option(invocation, 'f')) {
        argp_error(state, "--exec requires --follow");
    }
    own->watches_errors = is_pair_named(invocation, state, SERVICE_ERRORS, SERVICE_ERRORS_CLEARED);
    own->watches_problems = is_pair_named(invocation, state, PROBLEM_STARTED, PROBLEM_ENDED);
    own->watches_problems |= command && !kinds;
    own->delivery.command = command;
    const char *retry = hm_invocation_option(invocation, 'R');
    if (retry && !command) {
        argp_error(state, "--retry requires --exec");
    }
    if (retry) {
        own->delivery.retry_ms = hm_option_duration(state, retry, "--retry");
    }
}

/* Parses a date with an optional time, in the format that events are printed in, or a duration
 * before now. Returns Unix milliseconds. */
static uint64_t read_since(struct argp_state *state, const char *text)
{
    static const char *const forms[] = {"%Y-%m-%dT%H:%M:%S", "%Y-%m-%dT%H:%M", "%Y-%m-%d %H:%M:%S",
                                        "%Y-%m-%d %H:%M", "%Y-%m-%d"};
    for (size_t i = 0; i < HM_COUNT(forms); i++) {
        struct tm parts = {0};
        const char *end = strptime(text, forms[i], &parts);
        if (end && (*end == '\0' || *end == 'Z' || *end == '.')) {
            return (uint64_t)timegm(&parts) * 1000;
        }
    }
    return (uint64_t)time(NULL) * 1000 - hm_option_duration(state, text, "--since");
}

static void check_events(struct hm_invocation *invocation, struct argp_state *state)
{
    struct events_command *own = invocation->own;
    const char *from = hm_invocation_option(invocation, 'n');
    const char *since = hm_invocation_option(invocation, 's');
    if (from) {
        own->from = hm_option_number(state, from, "--from", 0, UINT64_MAX);
    }
    if (since) {
        own->since_ms = read_since(state, since);
    }
    if (hm_invocation_option(invocation, 'H')) {
        hm_option_name(state, hm_invocation_option(invocation, 'H'), "the node name");
    }
    if (hm_invocation_option(invocation, 'S')) {
        hm_option_service(state, hm_invocation_option(invocation, 'S'));
    }
    if (hm_invocation_option(invocation, 'F') && !hm_invocation_option(invocation, 'f')) {
        argp_error(state, "--state requires --follow");
    }
    check_kinds_and_command(invocation, state);
}

/* ---- the state file ---- */

/* Saves the state, unless the output has failed. Prints one warning for each series of failures. */
static enum hm_status save_state(const struct hm_invocation *invocation)
{
    struct events_command *own = invocation->own;
    const char *path = hm_invocation_option(invocation, 'F');
    if (!path || fflush(stdout) != 0 || ferror(stdout)) {
        return HM_OK;
    }
    HM_LOCAL(hm_buf, error);
    const struct hm_saved_alerts alerts = {.failing = own->error_watch.failing,
                                           .problems = own->problem_watch.reported,
                                           .queue = own->delivery.queue};
    enum hm_status status = hm_event_cursor_save(path, &own->cursor, &alerts, &error);
    if (status != HM_OK && !own->is_save_failing) {
        hm_print_error("%s. Check the path of --state, its permissions and the free disk space",
                       hm_buf_text(&error));
    }
    own->is_save_failing = status != HM_OK;
    own->is_unsaved = status != HM_OK;
    own->save_at = hm_now_ms() + SAVE_MS;
    return status;
}

/* Resumes from the state file, if there is one. Returns false after printing an error. */
static bool load_state(const struct hm_invocation *invocation)
{
    struct events_command *own = invocation->own;
    const char *path = hm_invocation_option(invocation, 'F');
    struct hm_saved_alerts alerts = {0};
    if (path &&
        (!hm_event_cursor_lock(path) || !hm_event_cursor_load(path, &own->cursor, &alerts))) {
        return false;
    }
    hm_recovery_watch_note_epoch(&own->recovery_watch, own->cursor.epoch);
    own->error_watch.failing = alerts.failing;
    own->problem_watch.reported = alerts.problems;
    own->delivery.queue = alerts.queue;
    if (own->cursor.index) {
        own->from = 0;
        own->since_ms = 0;
    }
    return true;
}

/* ---- output ---- */

static void save_progress(const void *invocation)
{
    save_state(invocation);
}

static bool wants_json(const struct hm_invocation *invocation)
{
    return invocation->options.json || hm_invocation_option(invocation, 'x');
}

/* Passes an event to the command, or prints the event, and then saves the state. Releases `event`.
 */
static void deliver_json(const struct hm_invocation *invocation, json_t *event)
{
    struct events_command *own = invocation->own;
    if (own->delivery.command) {
        hm_event_delivery_add(&own->delivery, event);
        json_decref(event);
        own->is_unsaved = true;
        own->save_at = 0; /* an event that stays in the queue is saved with its successors */
        hm_event_delivery_run(&own->delivery, save_progress, invocation);
    } else {
        hm_json_print_line(event);
        save_state(invocation);
    }
}

/* Reports a derived event, which has neither a log index nor a host. `details` has further keys of
 * its JSON. `service` may be empty. */
static void report_derived(const struct hm_invocation *invocation, const char *kind,
                           const char *service, const char *summary, json_t *details)
{
    const char *only = hm_invocation_option(invocation, 'S');
    struct events_command *own = invocation->own;
    own->is_unsaved = true;
    own->save_at = 0; /* a filtered recovery must be saved too, or it would hide the next outage */
    if (!is_kind_wanted(invocation, kind) || hm_invocation_option(invocation, 'H') ||
        (only && strcasecmp(only, service) != 0)) {
        return;
    }
    uint64_t now_ms = hm_wall_ms();
    if (wants_json(invocation)) {
        json_t *event = json_pack("{s:s, s:s, s:s*, s:s}", "time", HM_TIME_TEXT(now_ms), "kind",
                                  kind, "service", *service ? service : NULL, "summary", summary);
        json_object_update(event, details);
        deliver_json(invocation, event);
    } else {
        printf("-  %s  %-14s  %s\n", HM_TIME_TEXT(now_ms), kind, summary);
        save_state(invocation);
    }
}

static void report_errors(void *context, const char *service, json_t *versions)
{
    HM_LOCAL(hm_buf, summary);
    if (versions) {
        hm_service_errors_describe(service, versions, &summary);
    } else {
        hm_buf_printf(&summary, "service %s no longer returns errors", service);
    }
    json_auto_t *details = json_pack("{s:O*}", "versions", versions);
    report_derived(context, versions ? SERVICE_ERRORS : SERVICE_ERRORS_CLEARED, service,
                   hm_buf_text(&summary), details);
}

static void report_problem(void *context, json_t *problem, bool has_started)
{
    const struct hm_invocation *invocation = context;
    struct events_command *own = invocation->own;
    const char *service = hm_problem_tracking_text(problem, "service");
    if (own->watches_errors) {
        hm_error_watch_note_problem(&own->error_watch, service);
    }
    HM_LOCAL(hm_buf, summary);
    hm_buf_printf(&summary, "%s%s",
                  has_started ? "" : "ended: ", hm_json_text_at(problem, "title"));
    json_auto_t *shown = json_copy(problem);
    json_object_del(shown, "tracking");
    json_auto_t *details =
        json_pack("{s:s, s:O}", "id", hm_problem_tracking_text(problem, "id"), "problem", shown);
    report_derived(context, has_started ? PROBLEM_STARTED : PROBLEM_ENDED, service,
                   hm_buf_text(&summary), details);
}

static void print_line(const struct hm_event_hosts *hosts, const struct hm_event *event,
                       const struct hm_message *body)
{
    HM_LOCAL(hm_buf, text);
    hm_show_event_text(hosts, body, &text);
    printf("%llu  %s  %-14s  %s\n", (unsigned long long)event->index, HM_TIME_TEXT(event->time_ms),
           hm_message_name(body->kind), hm_buf_text(&text));
}

static bool is_selected(const struct hm_invocation *invocation, const struct hm_event *event,
                        const struct hm_message *body)
{
    const struct events_command *own = invocation->own;
    return event->time_ms >= own->since_ms && event->index >= own->from &&
           is_kind_wanted(invocation, hm_message_name(body->kind));
}

static void print_event(const struct hm_invocation *invocation, const struct hm_event *event)
{
    struct events_command *own = invocation->own;
    HM_LOCAL(hm_arena, arena);
    struct hm_message body;
    bool is_new = hm_event_cursor_advance(&own->cursor, event);
    hm_recovery_watch_note_epoch(&own->recovery_watch, event->epoch);
    own->is_unsaved |= is_new;
    if (event->index >= own->from) {
        own->from = 0; /* after a restore, new events can have lower indexes */
    }
    if (hm_message_decode_first(event->body, &arena, &body) != HM_OK) {
        if (is_new) {
            hm_print_error("cannot display event %llu: it was written by a newer version. Upgrade "
                           "hivemind on this machine",
                           (unsigned long long)event->index);
        }
        return;
    }
    hm_message_make_plain(&body, &arena);
    if (is_new && hm_event_member(&body)) {
        own->problem_watch.is_urgent = true;
    }
    /* Called for every event, because later events refer to its names and services. */
    bool is_wanted =
        hm_event_hosts_wants(&own->hosts, event, &body, hm_invocation_option(invocation, 'H'),
                             hm_invocation_option(invocation, 'S'));
    if (is_new && own->watches_problems) {
        hm_problem_watch_note_event(&own->problem_watch, &own->hosts);
    }
    if (!is_new || !is_wanted || !is_selected(invocation, event, &body)) {
        return;
    }
    if (wants_json(invocation)) {
        deliver_json(invocation, hm_show_event(&own->hosts, event, &body));
    } else {
        print_line(&own->hosts, event, &body);
        save_state(invocation);
    }
}

/* ---- derived events ---- */

/* Does the periodic work. This also runs while the log is unavailable, which is itself a problem.
 */
static void poll_watches(struct hm_invocation *invocation)
{
    struct events_command *own = invocation->own;
    struct hm_client *client = &invocation->client;
    if (own->watches_problems && own->is_caught_up && hm_now_ms() >= own->watch_at) {
        own->watch_at = hm_now_ms() + WATCH_MS / 2;
        bool may_end = hm_recovery_watch_poll(&own->recovery_watch, client);
        own->problem_watch.is_urgent |= may_end && !own->may_end;
        own->problem_watch.is_urgent |= hm_outage_watch_poll(&own->outage_watch, client);
        own->may_end = may_end;
    }
    if (own->watches_problems) {
        /* Without a quorum, a restarted node may never reach the cursor. */
        own->problem_watch.is_replaying = !own->is_caught_up && !own->is_failing;
        own->problem_watch.is_urgent |= own->is_failing;
        hm_problem_watch_poll(&own->problem_watch, client, own->may_end, report_problem,
                              invocation);
    }
    if (own->watches_errors && own->is_caught_up) {
        const json_t *problems = own->watches_problems ? own->problem_watch.reported : NULL;
        hm_error_watch_poll(&own->error_watch, client, problems, report_errors, invocation);
    }
    hm_event_delivery_run(&own->delivery, save_progress, invocation);
    if (own->is_unsaved && hm_now_ms() >= own->save_at) {
        save_state(invocation);
    }
    fflush(stdout);
}

static uint32_t choose_wait(const struct events_command *own)
{
    bool has_work =
        own->watches_problems || own->watches_errors || json_array_size(own->delivery.queue) > 0;
    return has_work ? WATCH_MS : FOLLOW_MS;
}

/* ---- reading the log ---- */

/* Replaces a broken connection. If the node is still down, the next request fails too. */
static void reconnect_client(struct hm_invocation *invocation)
{
    struct events_command *own = invocation->own;
    struct hm_control_client control;
    HM_LOCAL(hm_buf, error);
    own->is_caught_up = false;
    own->may_end = false;
    if (hm_control_connect(invocation->client.socket, &control, &error) == HM_OK) {
        hm_control_close(&invocation->client.control);
        invocation->client.control = control;
    }
}

/* Like hm_client_answer. With --follow, a temporary failure instead sets `is_failing` and returns
 * EXIT_OK after a pause; the caller then ignores `reply` and tries again. */
static int query_node(struct hm_invocation *invocation, const struct hm_message *query,
                      uint32_t wait_ms, enum hm_message_kind want, struct hm_message *reply)
{
    struct events_command *own = invocation->own;
    struct hm_client *client = &invocation->client;
    if (!hm_invocation_option(invocation, 'f')) {
        return hm_client_answer(client, query, wait_ms, want, reply);
    }
    struct hm_bytes reason = {0};
    hm_arena_clear(&client->arena);
    enum hm_status status = hm_control_request(
        &client->control, query, wait_ms + client->timeout_ms, want, &client->arena, reply);
    bool is_answered =
        status == HM_OK || (reply->kind == HM_MSG_answer && reply->answer.status != HM_OK);
    if (is_answered) {
        status = hm_answer_status(reply, &reason);
    } else if (status == HM_BAD_BYTES) {
        return hm_print_no_response(status, 0);
    } else {
        reason = hm_bytes_of_text("the node does not respond");
    }
    if (status == HM_DENIED) {
        return hm_print_status_error((uint16_t)status, reason);
    }
    if (status != HM_OK && !own->is_failing) {
        hm_print_error("cannot read the event log: %.*s. Retrying", HM_TEXT(reason));
    } else if (status == HM_OK && own->is_failing) {
        hm_print_error("the event log is available again");
    }
    own->is_failing = status != HM_OK;
    if (own->is_failing) {
        nanosleep(&(struct timespec){.tv_nsec = RETRY_MS * 1000000L}, NULL);
    }
    if (!is_answered) {
        reconnect_client(invocation);
    }
    return EXIT_OK;
}

/* Fetches the names of members whose join events are no longer retained. Otherwise their IDs
 * would be printed. For --exec without a starting point, also skips the past events, so that a
 * restart does not repeat alerts. */
static int learn_members(struct hm_invocation *invocation)
{
    struct events_command *own = invocation->own;
    struct hm_message reply;
    struct hm_message query = HM_MSG(members_query, .all = true);
    do {
        int code = query_node(invocation, &query, 0, HM_MSG_members_reply, &reply);
        if (code != EXIT_OK) {
            return code;
        }
        if (own->is_failing) {
            poll_watches(invocation);
        }
    } while (own->is_failing);
    hm_recovery_watch_note_epoch(&own->recovery_watch, reply.members_reply.epoch);
    hm_event_hosts_note_members(&own->hosts, &reply.members_reply);
    bool has_start = own->cursor.index || hm_invocation_option(invocation, 'n') ||
                     hm_invocation_option(invocation, 's');
    if (hm_invocation_option(invocation, 'x') && !has_start) {
        own->cursor.index = reply.members_reply.index;
        own->cursor.epoch = reply.members_reply.epoch;
    }
    return EXIT_OK;
}

/* True if events are missing at the start. */
static bool lacks_older(const struct events_command *own, const struct hm_events_reply *first)
{
    return first->events_count > 0 && first->events[0].index > hm_max(own->from, 1) &&
           first->events[0].time_ms > own->since_ms;
}

/* Prints the new events of a page, and returns the index at which the next page starts. */
static uint64_t print_page(const struct hm_invocation *invocation,
                           const struct hm_events_reply *page)
{
    struct events_command *own = invocation->own;
    if (page->status == HM_COMPACTED && page->events_count == 0) {
        return 0; /* the control node lags behind, or its log was restored */
    }
    if (own->cursor.index == 0 && lacks_older(own, page)) {
        hm_print_error("events before log index %llu are no longer retained",
                       (unsigned long long)page->events[0].index);
    }
    for (uint32_t i = 0; i < page->events_count; i++) {
        print_event(invocation, &page->events[i]);
    }
    if (!own->is_caught_up && page->next > own->cursor.index && page->events_count < PAGE_EVENTS) {
        own->is_caught_up = true;
        save_state(invocation);
    }
    return page->next;
}

/* Prints page by page; without --follow up to the newest event. Reading starts at the oldest event,
 * because earlier events provide the names and services of removed hosts. It starts there again
 * after a failure, because the log may have been restored. The cursor prevents duplicates. */
static int print_pages(struct hm_invocation *invocation)
{
    struct events_command *own = invocation->own;
    uint64_t from = 0;
    bool follow = hm_invocation_option(invocation, 'f');
    for (;;) {
        uint32_t wait_ms = follow ? choose_wait(own) : 0;
        struct hm_message reply;
        struct hm_message query =
            HM_MSG(events_query, .from = from, .max_count = PAGE_EVENTS, .wait_ms = wait_ms);
        int code = query_node(invocation, &query, wait_ms, HM_MSG_events_reply, &reply);
        if (code != EXIT_OK) {
            return code;
        }
        from = own->is_failing ? 0 : print_page(invocation, &reply.events_reply);
        bool is_done = !follow && reply.events_reply.events_count == 0;
        poll_watches(invocation);
        uint32_t count = own->is_failing ? 0 : reply.events_reply.events_count;
        if (own->watches_problems && count > 0 && count < PAGE_EVENTS) {
            nanosleep(&(struct timespec){.tv_nsec = BATCH_MS * 1000000L}, NULL);
        }
        if (ferror(stdout) || is_done) {
            return EXIT_OK;
        }
    }
}

static int run_events(struct hm_invocation *invocation)
{
    HM_LOCAL(hm_loader, loader);
    /* Not printed: the records of a module that fails to load are shown without values. */
    HM_LOCAL(hm_buf, complaints);
    struct events_command *own = invocation->own;
    hm_loader_add_defaults(&loader);
    hm_loader_control_sides(&loader, &own->control_sides, &complaints);
    own->hosts.control_sides = &own->control_sides;
    own->problem_watch.modules = &own->control_sides;
    int code = load_state(invocation) ? learn_members(invocation) : EXIT_FAILED;
    if (code == EXIT_OK) {
        /* A wrong path is reported immediately, but a full disk must not stop the alerts. */
        enum hm_status status = save_state(invocation);
        code = status == HM_OK || status == HM_NO_SPACE ? print_pages(invocation) : EXIT_FAILED;
    }
    hm_outage_watch_fini(&own->outage_watch);
    hm_error_watch_fini(&own->error_watch);
    hm_problem_watch_fini(&own->problem_watch);
    hm_event_delivery_fini(&own->delivery);
    hm_event_hosts_fini(&own->hosts);
    return code;
}

const struct hm_command hm_command_events = {
    .name = "events",
    .help = "list the cluster's committed changes",
    .doc = "List the changes that the cluster has committed, in order.\vEach line shows the log "
           "index, time, kind and content of one event. With --format json, each line is a JSON "
           "object. The kinds problem_started and problem_ended are derived from the critical "
           "problems of the cluster, and are reported only with --kind or --exec. The kinds "
           "service_errors and service_errors_cleared are derived from the traffic, and are "
           "reported only with --kind. See `hivemind help alerts`.",
    .options = options,
    .context_bytes = sizeof(struct events_command),
    .check = check_events,
    .run = run_events,
};
