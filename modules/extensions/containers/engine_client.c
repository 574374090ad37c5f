/* `hivemind read-containers`, for the unit hivemind-containers: announces the services in
 * container labels. Access to a container engine's socket is equivalent to root, so this runs
 * outside the node. It sends only three fixed requests to the engine, and always sends the
 * complete list to the node. */
#include "core/base/http_status_line.h"
#include "modules/extensions/containers/container_services.h"
#include <hivemind/system.h>

#include <hivemind/command.h>
#include <malloc.h>
#include <poll.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <unistd.h>

/* The list includes all labels of all containers, and an image may have megabytes of labels. */
#define ENGINE_LIST_BYTES_MAX (256u << 20)

#define ANSWER_BYTES_MAX (8u << 20) /* maximum size of an event, or of one container's details */
#define ANSWER_MS        10000u     /* timeout of a request to the engine */
/* Interval between requests for the container list; events report most changes sooner. */
#define LIST_MS         10000u
#define PROBE_MS        1000u /* interval between checks of the containers' ports */
#define START_MS        20u   /* interval between port checks while an application is starting */
#define EXIT_EVENT_MS   2000u /* wait for the exit code of a container that is no longer listed */
#define PORTS_PER_PROBE 10u   /* open ports that are checked again in each PROBE_MS */

#define LISTED_MAX 1024u /* maximum number of services and problems in a `containers` message */
/* Maximum total size of the services, in the units of size_of; below the limit of a host,
 * which has other services too. */
#define CONTAINER_SERVICES_MAX 880u

/* `since` includes the last second, because the engine may build the list before it subscribes
 * to events. */
#define EVENTS                                                                                     \
    "/events?since=%llu&filters=%%7B%%22type%%22%%3A%%5B%%22container%%22%%2C%%22network%%22%%5D%" \
    "%7D"

struct reader {
    struct hm_client *client;
    const char *engine;        /* path of the engine's socket */
    const char *name;          /* the --engine path; empty: the default engine */
    int events;                /* connection of the event stream; -1: none */
    struct hm_buf event_bytes; /* incomplete event data */
    int exit_fd;               /* an epoll descriptor, readable when a container exits */
    struct hm_container **items;
    size_t count;
    hm_ms list_at;     /* time of the next list request */
    hm_ms list_ms;     /* interval between lists */
    hm_ms probe_at;    /* time of the next port check */
    hm_ms probe_ms;    /* interval until the next port check */
    hm_ms answered_at; /* when the engine answered last */
    bool is_podman;
    bool is_complete;   /* the first complete list was received */
    struct hm_buf sent; /* the last message sent to the node */
    hm_ms sent_at;
};

const char *hm_engine_find(void)
{
    static const char *const sockets[] = {"/run/docker.sock", "/run/podman/podman.sock"};
    return sockets[access(sockets[0], F_OK) != 0 && access(sockets[1], F_OK) == 0];
}

/* ---- the node ---- */

/* Returns a service's size in units of a typical service. CONTAINER_SERVICES_MAX units always
 * fit into the message and into a host config. */
static size_t size_of(const struct hm_service *service)
{
    size_t tags = (service->tags_count + 3) / 4;
    return service->name.size ? hm_max(tags, service->vhosts_count) : 0;
}

/* If there are too many services, drops the largest (the last, on ties), so that an oversized
 * label affects only its own container. Announced services are listed first. */
static void enforce_limits(struct hm_containers *list, struct hm_arena *arena)
{
    struct hm_container_service *items = list->services;
    uint32_t count = list->services_count;
    size_t size = HM_SUM(items, count, each, size_of(&each->service));
    while (size > CONTAINER_SERVICES_MAX) {
        struct hm_container_service *largest = items;
        for (uint32_t i = 0; i < count; i++) {
            if (size_of(&items[i].service) >= size_of(&largest->service)) {
                largest = &items[i];
            }
        }
        size -= size_of(&largest->service);
        largest->service = (struct hm_service){0};
        largest->why = hm_bytes_of_text("the containers on this machine exceed the limit for "
                                        "services, virtual hosts and tags; shorten this label");
    }
    list->services = hm_arena_alloc(arena, count, sizeof *items);
    list->services_count = 0;
    for (uint32_t i = 0; i < 2 * count; i++) {
        const struct hm_container_service *item = &items[i % count];
        if ((item->service.name.size == 0) == (i >= count) && list->services_count < LISTED_MAX) {
            list->services[list->services_count++] = *item;
        }
    }
}

/* Checks the containers, and sends the list if it is complete and has changed. An unchanged list
 * is resent periodically, because a name that the node rejected may have become free. */
static void send_list(struct reader *reader)
{
    HM_LOCAL(hm_arena, arena);
    HM_LOCAL(hm_buf, bytes);
    struct hm_message reply;
    struct hm_containers list = {.engine = hm_bytes_of_text(reader->name)};
    hm_ms now = hm_now_ms();
    bool waits = false;
    unsigned silent_s = (unsigned)((now - reader->answered_at) / 10000 * 10);
    char silence[200];
    list.services =
        hm_arena_alloc(&arena, reader->count * HM_LABELS_MAX + 1, sizeof *list.services);
    if (silent_s >= 20) {
        snprintf(silence, sizeof silence,
                 "no container list for %u s, so only known containers are served; check the "
                 "engine's log or, if it was uninstalled, see `hivemind help containers`",
                 silent_s);
        list.services[list.services_count++] = (struct hm_container_service){
            .container = hm_bytes_of_text("engine"), .why = hm_bytes_of_text(silence)};
    }
    /* Each port check makes the kernel scan its connection table, which takes milliseconds. */
    hm_ms open_ms = HM_SUM(reader->items, reader->count, one, (*one)->process >= 0) /
                    PORTS_PER_PROBE * PROBE_MS;
    for (size_t i = 0; i < reader->count; i++) {
        waits = hm_container_list(reader->items[i], now, open_ms, &arena, &list) || waits;
    }
    reader->probe_ms = waits ? hm_min(2 * reader->probe_ms, PROBE_MS) : PROBE_MS;
    reader->probe_at = now + reader->probe_ms;
    enforce_limits(&list, &arena);
    hm_containers_encode(&list, &bytes);
    struct hm_message message = HM_MSG(host_extension_request, .body = hm_buf_view(&bytes));
    if (reader->is_complete && (now >= reader->sent_at + LIST_MS ||
                                !hm_bytes_equal(hm_buf_view(&bytes), hm_buf_view(&reader->sent)))) {
        if (hm_client_answer(reader->client, &message, 0, HM_MSG_answer, &reply) ==
            EXIT_UNREACHABLE) {
            exit(EXIT_UNREACHABLE);
        }
        reader->sent_at = now;
        hm_buf_set(&reader->sent, hm_buf_view(&bytes));
    }
}

/* ---- the engine ---- */

/* Sends an HTTP/1.0 request, whose response is never chunked. Returns the connection, or -1. */
static int send_request(const char *engine, const char *path)
{
    struct hm_control_client client;
    HM_LOCAL(hm_buf, why);
    if (hm_control_connect(engine, &client, &why) != HM_OK) {
        return -1;
    }
    dprintf(client.fd, "GET %s HTTP/1.0\r\n\r\n", path);
    return client.fd;
}

/* Appends the available data. Returns false at end of file, or when `out` has `limit` bytes. */
static bool receive_available(int fd, size_t limit, struct hm_buf *out)
{
    uint8_t piece[16384];
    ssize_t size = recv(fd, piece, sizeof piece, MSG_DONTWAIT);
    hm_buf_append(out, piece, (size_t)(size > 0 ? size : 0));
    /* jansson rejects a whole document that contains a NUL, which labels and health check output
     * may have. Replace each with a space, including an escape that spans two reads. */
    char *zero = hm_buf_text(out) + out->size - hm_min(out->size, sizeof piece + 5);
    while ((zero = strstr(zero, "\\u0000"))) {
        zero[4] = '2';
    }
    return size > 0 && out->size < limit;
}

static struct hm_container *find_container(const struct reader *reader, const char *id)
{
    struct hm_container **found =
        HM_FIND(reader->items, reader->count, each, strcmp((*each)->id, id) == 0);
    return found ? *found : NULL;
}

/* Schedules the inspection of a container, and of the containers that use its network. */
static void schedule_inspections(const struct reader *reader, const char *id)
{
    HM_EACH(reader->items, reader->count, container) {
        bool is_owner = *id && strcmp((*container)->owner_id, id) == 0;
        if (is_owner || strcmp((*container)->id, id) == 0) {
            (*container)->inspections_due = 2; /* Podman sends events before it updates its state */
        }
    }
}

/* `signal` is a number, such as "15". */
static void handle_signal(struct reader *reader, struct hm_container *container, const char *signal)
{
    const char *stop = "SIGTERM";
    int stop_s = 10;
    (void)json_unpack(container->details, "{s:{s?i, s?s}}", "Config", "StopTimeout", &stop_s,
                      "StopSignal", &stop);
    const char *name = sigabbrev_np(atoi(signal));
    if (!name || strcmp(stop, signal) == 0 || strstr(stop, name)) {
        container->stops_until = hm_now_ms() + 1000 * (hm_ms)stop_s + 1000;
        container->is_stop_requested = true;
        reader->probe_at = 0;
    }
}

/* `signal` is a number, or empty for Podman, which names no signal. handle_signal deals with the
 * container's own stop signal. */
static bool may_request_exit(const char *signal)
{
    int number = atoi(signal);
    return *signal == '\0' || number == SIGKILL || number == SIGTERM || number == SIGINT;
}

/* The engine may remove a container before an inspection, so the events must show a crash. */
static void follow_run(struct hm_container *container, const char *what, const json_t *attributes)
{
    if (strcmp(what, "start") == 0) {
        hm_container_note_start(container);
    } else if (strcmp(what, "kill") == 0 &&
               may_request_exit(hm_json_text_at(attributes, "signal"))) {
        container->signaled_at = hm_now_ms();
    } else if (strcmp(what, "stop") == 0) {
        container->is_stop_requested = true;
    } else if (strcmp(what, "die") == 0) {
        hm_container_note_exit(container, atoi(hm_json_text_at(attributes, "exitCode")),
                               hm_now_ms());
    }
}

static void handle_event(struct reader *reader, json_t *event)
{
    const char *what;
    const char *id;
    json_t *attributes;
    if (json_unpack(event, "{s:s, s:{s:s, s:o}}", "Action", &what, "Actor", "ID", &id, "Attributes",
                    &attributes) != 0 ||
        strncmp(what, "exec_", 5) == 0) {
        return;
    }
    if (strcmp(hm_json_text_at(event, "Type"), "network") == 0) {
        id = hm_json_text_at(attributes, "container"); /* has joined or left the network */
    }
    struct hm_container *container = find_container(reader, id);
    if (container) {
        follow_run(container, what, attributes);
    }
    /* Podman names no signal, and shows a stop in its list instead. */
    const char *signal = hm_json_text_at(attributes, "signal");
    if (strcmp(what, "kill") != 0 || *signal == '\0') {
        reader->list_at = 0;
        schedule_inspections(reader, id);
    } else if (container) {
        handle_signal(reader, container, signal);
    }
}

static void read_events(struct reader *reader)
{
    bool is_open = receive_available(reader->events, ANSWER_BYTES_MAX, &reader->event_bytes);
    const char *text = hm_buf_text(&reader->event_bytes);
    const char *end = strrchr(text, '\n');
    size_t size = end ? (size_t)(end + 1 - text) : 0;
    struct hm_bytes event_json = {reader->event_bytes.data, size};
    struct hm_bytes line;
    while (hm_text_line(&event_json, &line)) { /* HTTP header lines are not JSON, and are ignored */
        json_auto_t *event = json_loadb((const char *)line.data, line.size, 0, NULL);
        handle_event(reader, event);
    }
    HM_REMOVE(reader->event_bytes.data, reader->event_bytes.size, 0, size);
    if (!is_open) {
        hm_close(reader->events);
        reader->events = -1;
        reader->list_ms = PROBE_MS;
        reader->list_at = hm_now_ms() + PROBE_MS;
        hm_buf_clear(&reader->event_bytes);
    }
}

/* The limit keeps a flood of events from delaying the list. */
static void read_pending_events(struct reader *reader)
{
    const hm_ms until = hm_now_ms() + PROBE_MS;
    while (poll(&(struct pollfd){reader->events, POLLIN, 0}, 1, 0) > 0 && hm_now_ms() < until) {
        read_events(reader);
    }
}

/* Waits until `fd` is readable or the next port check is due. Exited containers are reported to
 * the node immediately, even while the engine hangs. */
static bool wait_readable(struct reader *reader, int fd)
{
    enum { ANSWER, EVENT, NODE, END, COUNT };
    struct pollfd wait[COUNT] = {[ANSWER] = {fd, POLLIN, 0},
                                 [EVENT] = {reader->events, POLLIN, 0},
                                 [NODE] = {reader->client->control.fd, POLLIN, 0},
                                 [END] = {reader->exit_fd, POLLIN, 0}};
    hm_ms now = hm_now_ms();
    (void)poll(wait, COUNT, reader->probe_at > now ? (int)(reader->probe_at - now) : 0);
    if (wait[NODE].revents) {
        exit(EXIT_UNREACHABLE); /* the node has stopped; systemd restarts this unit with the node */
    }
    if (wait[EVENT].revents) {
        read_events(reader);
    }
    if (wait[END].revents || hm_now_ms() >= reader->probe_at) {
        send_list(reader);
    }
    return wait[ANSWER].revents;
}

/* Requests /containers/ID followed by `what`, and returns the JSON body or NULL. `http_status`
 * receives the HTTP status, or 0 without a response. */
static json_t *request_json(struct reader *reader, const char *id, const char *what,
                            unsigned *http_status)
{
    char path[128];
    HM_LOCAL(hm_buf, answer);
    hm_ms until = hm_now_ms() + ANSWER_MS;
    size_t limit = *id ? ANSWER_BYTES_MAX : ENGINE_LIST_BYTES_MAX;
    snprintf(path, sizeof path, "/containers/%.80s%s", id, what);
    int fd = send_request(reader->engine, path);
    bool is_open = fd >= 0;
    while (is_open && hm_now_ms() < until) {
        is_open = !wait_readable(reader, fd) || receive_available(fd, limit, &answer);
    }
    hm_close(fd);
    const char *text = hm_buf_text(&answer);
    const char *body = strstr(text, "\r\n\r\n");
    *http_status = !is_open && body ? hm_http_parse_status(hm_buf_view(&answer)) : 0;
    reader->list_ms = PROBE_MS; /* Podman has no event for the start of a stop */
    if (*http_status) {
        reader->is_podman = memmem(text, (size_t)(body - text), "Libpod", 6);
        reader->list_ms = reader->is_podman ? PROBE_MS : LIST_MS;
    }
    json_t *json = *http_status && answer.size < limit ? json_loads(body, 0, NULL) : NULL;
    if (json && *http_status == 200) {
        reader->answered_at = hm_now_ms();
    }
    return json;
}

/* Returns a new reference to the details of the container that owns the network, which may be
 * `details`. The details of a removed owner have no state. Returns NULL if the engine fails. */
static json_t *inspect_network_owner(struct reader *reader, struct hm_container *container,
                                     json_t *details)
{
    const char prefix[] = "container:";
    const char *mode = hm_json_text_at(json_object_get(details, "HostConfig"), "NetworkMode");
    unsigned http_status;
    if (strncmp(mode, prefix, strlen(prefix)) != 0) {
        return json_incref(details);
    }
    const char *name = mode + strlen(prefix); /* usually an ID */
    json_auto_t *owner = request_json(reader, name, "/json", &http_status);
    const char *id = hm_json_text_at(owner, "Id");
    snprintf(container->owner_id, sizeof container->owner_id, "%s", *id ? id : name);
    return http_status == 200 || http_status == 404 ? json_incref(owner) : NULL;
}

/* Inspects a container, and the container whose network it shares. */
static void inspect_container(struct reader *reader, struct hm_container *container)
{
    unsigned http_status;
    json_auto_t *details = request_json(reader, container->id, "/json", &http_status);
    json_auto_t *network = inspect_network_owner(reader, container, details);
    if (network && hm_container_read(container, details, network)) {
        struct epoll_event end = {.events = EPOLLIN};
        (void)epoll_ctl(reader->exit_fd, EPOLL_CTL_ADD, container->process, &end);
    } else {
        container->inspections_due = 1;
        if (http_status != 404 && container->labels_count == 0) {
            container->labels[container->labels_count++].error =
                "the container engine returned no valid data for this container; docker inspect";
        }
    }
}

/* Returns true if the event with the exit code may still follow the list that lacked the
 * container. Podman polls its event log, so a list can overtake an event. The exit code of a
 * replaced container does not matter. */
static bool awaits_exit_event(const struct reader *reader, const struct hm_container *container,
                              hm_ms listed_at)
{
    if (container->pid <= 0 || container->is_exit_reported || container->is_stop_requested ||
        listed_at >= container->removed_at + EXIT_EVENT_MS) {
        return false;
    }
    return !HM_FIND(reader->items, reader->count, other,
                    !(*other)->removed_at && strcmp((*other)->name, container->name) == 0);
}

/* Removes the containers that the list of `listed_at` lacks. The node first learns of a crash, or
 * that a reported crash was a stop. */
static void remove_missing(struct reader *reader, hm_ms listed_at)
{
    bool must_send = false;
    read_pending_events(reader);
    HM_EACH(reader->items, reader->count, container) {
        if ((*container)->listed_at != listed_at) {
            hm_close((*container)->process);
            (*container)->process = -1;
            if (!(*container)->removed_at) {
                (*container)->removed_at = listed_at;
            }
            must_send |= hm_container_has_crashed(*container) || (*container)->is_sent_as_crashed;
        }
    }
    if (must_send) {
        send_list(reader);
    }
    for (size_t i = reader->count; i-- > 0;) {
        struct hm_container *container = reader->items[i];
        if (container->listed_at == listed_at) {
            continue;
        }
        if (awaits_exit_event(reader, container, listed_at)) {
            reader->list_at = hm_min(reader->list_at, container->removed_at + EXIT_EVENT_MS);
        } else {
            hm_container_free(container);
            HM_REMOVE(reader->items, reader->count, i, 1);
        }
    }
}

/* Lists all containers, inspects the new and changed ones, and removes the missing ones. */
static void refresh_list(struct reader *reader)
{
    char path[128];
    unsigned code;
    size_t i;
    json_t *item;
    const hm_ms now = hm_now_ms();
    reader->list_at = now + reader->list_ms; /* an event may trigger an earlier list */
    if (reader->events < 0) {
        snprintf(path, sizeof path, EVENTS, (unsigned long long)hm_wall_ms() / 1000 - 1);
        reader->events = send_request(reader->engine, path);
        for (i = 0; i < reader->count; i++) { /* ports may have changed */
            reader->items[i]->inspections_due = 1;
        }
    }
    json_t *list = request_json(reader, "", "json?all=true", &code);
    json_array_foreach(list, i, item) {
        const char *id = hm_json_text_at(item, "Id");
        /* Podman 6 lists a stopping container with the State "running". */
        bool is_stopping = strcmp(hm_json_text_at(item, "Status"), "Stopping") == 0;
        const char *state = is_stopping ? "stopping" : hm_json_text_at(item, "State");
        struct hm_container *container = find_container(reader, id);
        if (!container && hm_container_is_labelled(json_object_get(item, "Labels"))) {
            container = hm_alloc(1, sizeof *container);
            *container = (struct hm_container){.engine = reader->name, .process = -1};
            snprintf(container->id, sizeof container->id, "%s", id);
            const char *name = json_string_value(json_array_get(json_object_get(item, "Names"), 0));
            snprintf(container->name, sizeof container->name, "%s", name ? name + 1 : id);
            HM_APPEND(reader->items, reader->count) = container;
        }
        if (!container) {
            continue;
        }
        bool is_changed = container->inspections_due || strcmp(container->listed, state) != 0;
        snprintf(container->listed, sizeof container->listed, "%s", state);
        container->listed_at = now;
        container->removed_at = 0;
        container->may_miss_stop = reader->is_podman; /* if its cleanup precedes the event `stop` */
        if (strcmp(state, "stopping") == 0) { /* Podman would block until the stop finishes */
            container->is_stop_requested = true;
            reader->probe_at = 0;
        } else if (is_changed) {
            if (container->inspections_due > 0) {
                container->inspections_due--;
            }
            inspect_container(reader, container);
        }
    }
    if (json_is_array(list)) {
        remove_missing(reader, now);
    }
    reader->is_complete |= json_is_array(list);
    reader->probe_ms = START_MS / 2;
    reader->probe_at = 0;
    json_decref(list);
    malloc_trim(0); /* the list may have used megabytes */
}

/* ---- the unit ---- */

static _Noreturn int read_containers(struct hm_invocation *invocation)
{
    const char *engine = hm_invocation_option(invocation, 'e');
    struct reader reader = {.client = &invocation->client,
                            .engine = engine ? engine : hm_engine_find(),
                            .name = engine ? engine : "",
                            .events = -1,
                            .list_ms = PROBE_MS,
                            .exit_fd = epoll_create1(EPOLL_CLOEXEC),
                            .answered_at = hm_now_ms()};
    clearenv(); /* so that labels cannot read the environment */
    for (;;) {
        if (hm_now_ms() >= reader.list_at) {
            refresh_list(&reader);
        }
        (void)wait_readable(&reader, -1);
    }
}

static const struct argp_option options[] = {
    {"engine", 'e', "SOCKET", 0,
     "Socket of the container engine (default: /run/docker.sock, then /run/podman/podman.sock)"},
    {0},
};

static const struct hm_command command = {
    .name = "read-containers",
    .help = "announce services from container labels (used by the unit hivemind-containers)",
    .hidden = true,
    .options = options,
    .run = read_containers,
};

static const struct hm_command *const commands[] = {&command, NULL};

extern const struct hm_commands hm_containers_commands;

const struct hm_commands hm_containers_commands = {.abi = HM_ABI, .internal = commands};
