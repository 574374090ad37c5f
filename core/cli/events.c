/* `hivemind events`: prints the events of the log, in order. */
#include "core/cli/cli.h"
#include "core/cli/module_loader.h"

#include <stdio.h>
#include <time.h>

#define PAGE_EVENTS 256
#define FOLLOW_MS   10000

static const struct argp_option options[] = {
    {"from", 'n', "N", 0, "Start at this log index (default: the oldest retained event)"},
    {"since", 's', "TIME", 0,
     "Only events of the last 10m, 2h or 7d, or since a time such as 2026-01-31T18:00 (UTC)"},
    {"host", 'H', "NAME", 0, "Only events about this node or caused by it"},
    {"service", 'S', "NAME", 0, "Only events about the nodes that run this service"},
    {"follow", 'f', NULL, 0, "Wait for new events and print them, until interrupted"},
    {0},
};

struct own {
    uint64_t from;
    uint64_t since_ms;
    struct hm_event_hosts hosts;
    struct hm_control_sides control_sides;
};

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

static void check_events(struct hm_given *given, struct argp_state *state)
{
    struct own *own = given->own;
    const char *from = hm_given_option(given, 'n');
    const char *since = hm_given_option(given, 's');
    if (from) {
        own->from = hm_option_number(state, from, "--from", 0, UINT64_MAX);
    }
    if (since) {
        own->since_ms = read_since(state, since);
    }
    if (hm_given_option(given, 'H')) {
        hm_option_name(state, hm_given_option(given, 'H'), "the node name");
    }
    if (hm_given_option(given, 'S')) {
        hm_option_service(state, hm_given_option(given, 'S'));
    }
}

static void print_line(const struct hm_event_hosts *hosts, const struct hm_event *event,
                       const struct hm_message *body)
{
    HM_LOCAL(hm_buf, text);
    hm_show_event_text(hosts, body, &text);
    printf("%llu  %s  %-14s  %s\n", (unsigned long long)event->index, HM_TIME_TEXT(event->time_ms),
           hm_message_name(body->kind), hm_buf_text(&text));
}

static void print_event(const struct hm_given *given, const struct hm_event *event)
{
    struct own *own = given->own;
    HM_LOCAL(hm_arena, arena);
    struct hm_message body;
    if (hm_message_decode_first(event->body, &arena, &body) != HM_OK) {
        hm_complain("cannot display event %llu: it was written by a newer version. Upgrade "
                    "hivemind on this machine",
                    (unsigned long long)event->index);
        return;
    }
    hm_message_make_plain(&body, &arena);
    if (!hm_event_hosts_wants(&own->hosts, event, &body, hm_given_option(given, 'H'),
                              hm_given_option(given, 'S')) ||
        event->time_ms < own->since_ms || event->index < own->from) {
        /* Filtered out, but later events refer to its names and services. */
    } else if (given->options.json) {
        hm_json_print_line(hm_show_event(&own->hosts, event, &body));
    } else {
        print_line(&own->hosts, event, &body);
    }
}

/* Fetches the names of members whose join events are no longer retained. Otherwise their IDs
 * would be printed. */
static int learn_members(struct hm_given *given)
{
    struct own *own = given->own;
    struct hm_message reply;
    struct hm_message query = HM_MSG(members_query, .all = true);
    int code = hm_client_request(&given->client, &query, 0, HM_MSG_members_reply, &reply);
    if (code == EXIT_OK) {
        hm_event_hosts_note_members(&own->hosts, &reply.members_reply);
    }
    return code;
}

/* True if events are missing at the start. */
static bool lacks_older(const struct own *own, const struct hm_events_reply *first)
{
    return first->events_count > 0 && first->events[0].index > hm_max(own->from, 1) &&
           first->events[0].time_ms > own->since_ms;
}

/* Prints page by page; without --follow up to the newest event. */
static int print_pages(struct hm_given *given)
{
    const struct own *own = given->own;
    bool first = true;
    uint64_t from = 0; /* earlier events provide the names and services of removed hosts */
    bool follow = hm_given_option(given, 'f');
    for (;;) {
        uint32_t wait_ms = follow ? FOLLOW_MS : 0;
        struct hm_message reply;
        struct hm_message query =
            HM_MSG(events_query, .from = from, .most = PAGE_EVENTS, .wait_ms = wait_ms);
        int code = hm_client_answer(&given->client, &query, wait_ms, HM_MSG_events_reply, &reply);
        if (code != EXIT_OK) {
            return code;
        }
        const struct hm_events_reply *page = &reply.events_reply;
        if (page->status == HM_COMPACTED) {
            hm_complain("%.*s", HM_TEXT(page->reason));
        } else if (first && lacks_older(own, page)) {
            hm_complain("events before log index %llu are no longer retained",
                        (unsigned long long)page->events[0].index);
        }
        first = false;
        for (uint32_t i = 0; i < page->events_count; i++) {
            print_event(given, &page->events[i]);
        }
        fflush(stdout);
        from = page->next;
        if (ferror(stdout) || (!follow && page->events_count == 0)) {
            return EXIT_OK;
        }
    }
}

static int run_events(struct hm_given *given)
{
    HM_LOCAL(hm_loader, loader);
    /* Not printed: the records of a module that fails to load are shown without values. */
    HM_LOCAL(hm_buf, complaints);
    struct own *own = given->own;
    hm_loader_add_defaults(&loader);
    hm_loader_control_sides(&loader, &own->control_sides, &complaints);
    own->hosts.control_sides = &own->control_sides;
    int code = learn_members(given);
    code = code == EXIT_OK ? print_pages(given) : code;
    hm_event_hosts_fini(&own->hosts);
    return code;
}

const struct hm_command hm_command_events = {
    .name = "events",
    .help = "list the changes that the cluster has committed",
    .doc = "List the changes that the cluster has committed, in order.\vEach line shows the log "
           "index, time, type and content of one event. With --format json, each line is a JSON "
           "object.",
    .options = options,
    .context_bytes = sizeof(struct own),
    .check = check_events,
    .run = run_events,
};
