/* Converts the engine's description of a container into the services that its labels announce. */
#include "modules/extensions/containers/container_services.h"

#include "core/base/pidfd.h"
#include "core/base/utf8.h"
#include "core/io/machine/program.h"
#include "core/io/os/port_lookup.h"
#include "core/service/tags/check_tag.h"
#include "modules/lib/output/show.h"

#include <hivemind/system.h>

#include <poll.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

/* Name of the container label; further services use hivemind.ANYTHING. */
#define LABEL      "hivemind"
#define LABEL_MS   10000u
#define NO_PORT    "1" /* placeholder for a label without a port */
#define WRITE_PORT "add the container port to the label, for example: shop 80"
/* Maximum number of published ports; a limit of the `containers` message. */
#define PUBLISHED_MAX 16u
#define WHY_BYTES_MAX 200u

/* An exit within this time after any signal counts as requested, because Podman names no signal. */
static constexpr hm_ms SIGNAL_EXIT_MS = 10000;
static constexpr int SIGNAL_EXIT_BASE = 128; /* plus the signal that has ended a process */

/* ---- parsing the engine's data ---- */

static bool is_label(const char *key)
{
    return strncmp(key, LABEL, sizeof LABEL - 1) == 0 && strchr(".", key[sizeof LABEL - 1]);
}

bool hm_container_is_labelled(const json_t *labels)
{
    void *at = json_object_iter((json_t *)labels);
    while (at && !is_label(json_object_iter_key(at))) {
        at = json_object_iter_next((json_t *)labels, at);
    }
    return at && strcmp(hm_json_text_at(labels, "com.docker.compose.oneoff"), "True") != 0;
}

/* Copies the start of an untrusted text, sanitized for display. Semicolons are replaced, because
 * in a problem report a semicolon introduces the suggested fix. */
static const char *copy_sanitized(struct hm_arena *arena, const char *text, size_t size)
{
    char *copy = hm_arena_text(arena, text, hm_min(size, WHY_BYTES_MAX));
    hm_utf8_make_plain(copy, strlen(copy));
    for (char *at = copy; (at = strchr(at, ';'));) {
        *at = ',';
    }
    return copy;
}

static bool is_number(const char *word)
{
    return word && word[strspn(word, "0123456789")] == '\0';
}

/* Returns the next word of a label without its quotes, or NULL at the end. Unlike in a shell, no
 * other character is special, so "*" is not expanded. */
static char *next_word(char **rest)
{
    char *in = *rest + strspn(*rest, " \t\n");
    char *word = *in ? in : NULL;
    char *out = in;
    char quote = '\0';
    for (; *in && (quote || !strchr(" \t\n", *in)); in++) {
        if (*in == quote) {
            quote = '\0';
        } else if (!quote && strchr("\"'", *in)) {
            quote = *in;
        } else {
            *out++ = *in;
        }
    }
    *rest = in + (*in != '\0');
    *out = '\0';
    return word;
}

/* Parses a label, which contains the arguments of `hivemind announce`, by running that command.
 * NAME defaults to `name`, and PORT to 0. `tag` becomes the first tag. Returns the command's
 * error message, or NULL on success. */
static const char *read_label(const char *label, const char *name, const char *tag,
                              struct hm_arena *arena, struct hm_announce *out)
{
    const char *first[] = {"/proc/self/exe", "announce", "--label", "--tag", tag, name, NO_PORT};
    HM_LOCAL(hm_program_result, result);
    struct hm_message message;
    size_t count = HM_COUNT(first);
    const char **call = hm_arena_alloc(arena, count + strlen(label) / 2 + 2, sizeof *call);
    char *rest = hm_arena_text(arena, label, strlen(label));
    const char *word = next_word(&rest);
    if (word && *word != '-' && !is_number(word)) {
        first[5] = word;
        word = next_word(&rest);
    }
    if (is_number(word)) {
        first[6] = word;
        word = next_word(&rest);
    }
    memcpy(call, first, sizeof first);
    for (; word; word = next_word(&rest)) {
        call[count++] = word;
    }
    enum hm_status status = hm_program_run(call, LABEL_MS, &result);
    struct hm_bytes output = hm_arena_copy(arena, hm_buf_view(&result.output));
    if (status == HM_OK && result.exit_code == 0 &&
        hm_message_decode_only(output, HM_MSG_announce, arena, &message) == HM_OK) {
        *out = message.announce;
        if (out->port == atoi(NO_PORT)) {
            out->port = 0;
        }
        return NULL;
    }
    const char *sentence = strstr(hm_buf_text(&result.output), ": "); /* skips the prefix */
    return sentence ? copy_sanitized(arena, sentence + 2, strcspn(sentence + 2, "\n"))
                    : "cannot parse the label";
}

/* Parses a container's labels. The default service name is the container's name or, with
 * Compose, PROJECT-SERVICE, because many projects have a service `web`. */
static void read_labels(struct hm_container *container, const json_t *labels)
{
    const char *key;
    json_t *value;
    const char *project = hm_json_text_at(labels, "com.docker.compose.project");
    char name[sizeof container->name + 1];
    char check[HM_TAG_BYTES_MAX + 1]; /* the tag that identifies the container to the node */
    snprintf(name, sizeof name, "%s%s%s", project, *project ? "-" : "",
             *project ? hm_json_text_at(labels, "com.docker.compose.service") : container->name);
    snprintf(check, sizeof check, HM_CHECK_TAG "told id=container %s%s%s", container->name,
             *container->engine ? " " : "", container->engine);
    container->labels_count = 0;
    json_object_foreach((json_t *)labels, key, value) {
        if (is_label(key) && container->labels_count < HM_LABELS_MAX) {
            struct hm_container_label *label = &container->labels[container->labels_count++];
            label->announce = (struct hm_announce){0};
            label->error = container->labels_count == HM_LABELS_MAX
                               ? "a container can have at most 8 services"
                               : read_label(hm_json_text_at(labels, key), name, check,
                                            &container->arena, &label->announce);
            struct hm_label *tag =
                HM_FIND(label->announce.tags, label->announce.tags_count, one,
                        strncmp(one->name.text, HM_ADDRESS_TAG, strlen(HM_ADDRESS_TAG)) == 0);
            label->address = tag ? &tag->name : NULL;
            snprintf(label->network, sizeof label->network, "%s",
                     tag ? tag->name.text + strlen(HM_ADDRESS_TAG) : "");
        }
    }
}

/* Returns a number that identifies the network namespace of a process, or 0 if it is unknown. Each
 * namespace has its own inodes in /proc/PID/net. Reading /proc/PID/ns would require CAP_SYS_PTRACE.
 */
static ino_t identify_namespace(int pid)
{
    char path[40];
    struct stat file;
    snprintf(path, sizeof path, "/proc/%d/net/dev", pid);
    return stat(path, &file) == 0 ? file.st_ino : 0;
}

/* Returns true if the owner of the network has stopped, or has restarted in a new namespace. The
 * process `pid` then still listens, but no client can reach its namespace. */
static bool has_lost_network(int pid, const json_t *owner)
{
    int owner_pid =
        (int)json_integer_value(json_object_get(json_object_get(owner, "State"), "Pid"));
    if (owner_pid <= 0) {
        return true;
    }
    ino_t own = identify_namespace(pid);
    ino_t of_owner = identify_namespace(owner_pid);
    return own && of_owner && own != of_owner;
}

void hm_container_note_start(struct hm_container *container)
{
    container->is_exit_reported = false;
    container->exit_code = 0;
    container->is_stop_requested = false;
    container->signaled_at = 0;
}

void hm_container_note_exit(struct hm_container *container, int exit_code, hm_ms now)
{
    container->is_exit_reported = true;
    container->exit_code = exit_code;
    if (container->signaled_at && now < container->signaled_at + SIGNAL_EXIT_MS) {
        container->is_stop_requested = true;
    }
}

bool hm_container_has_crashed(const struct hm_container *container)
{
    int code = container->exit_code;
    return !container->is_stop_requested && code != 0 && code != SIGNAL_EXIT_BASE + SIGINT &&
           code != SIGNAL_EXIT_BASE + SIGTERM;
}

bool hm_container_read(struct hm_container *container, json_t *details, json_t *network)
{
    const char *name;
    json_t *labels;
    int pid;
    if (json_unpack(details, "{s:s, s:{s:o}, s:{s:i}}", "Name", &name, "Config", "Labels", &labels,
                    "State", "Pid", &pid) != 0) {
        return false;
    }
    if (*name == '/') {
        name++;
    }
    if (!container->details || strncmp(container->name, name, sizeof container->name - 1) != 0) {
        snprintf(container->name, sizeof container->name, "%s", name);
        read_labels(container, labels);
    }
    if (pid <= 0) {
        const json_t *code = json_object_get(json_object_get(details, "State"), "ExitCode");
        hm_container_note_exit(container, (int)json_integer_value(code), hm_now_ms());
    } else if (pid != container->pid) {
        hm_container_note_start(container);
    }
    if (pid != container->pid) {
        container->stops_until = 0; /* the container has exited or restarted */
        HM_EACH(container->labels, container->labels_count, label) {
            label->open_until = 0;
        }
    }
    hm_close(container->process);
    container->process = pid > 0 ? hm_pidfd_open(pid) : -1;
    container->pid = pid;
    json_decref(container->details);
    container->details = json_incref(details);
    container->is_detached = network != details && has_lost_network(pid, network);
    bool keeps_last_ports = pid <= 0 || (container->is_detached && container->network);
    if (!keeps_last_ports) {
        json_decref(container->network);
        container->network = json_incref(network);
    }
    return true;
}

/* ---- services ---- */

/* `ip` may be empty, for all addresses of the machine. */
static void add_published(struct hm_container_service *item, const char *ip, int port)
{
    if (*ip == '\0') {
        add_published(item, "0.0.0.0", port);
        ip = "::";
    }
    if (item->published_count < PUBLISHED_MAX &&
        hm_addr_parse(ip, (uint16_t)port, &item->published[item->published_count].addr)) {
        item->published_count++;
    }
}

/* Returns the container's address in a network, which Compose names PROJECT_NETWORK. The address
 * is empty if the container is not running. Returns NULL if the container is not in that
 * network, or for the default networks of the engine and of Compose, whose names any image could
 * guess. */
static const char *address_in(const struct hm_container *container, const char *network)
{
    const json_t *settings = json_object_get(container->network, "NetworkSettings");
    const char *key;
    json_t *value;
    json_object_foreach(json_object_get(settings, "Networks"), key, value) {
        const char *tail = strrchr(key, '_');
        bool matches = strcmp(key, network) == 0 || (tail && strcmp(tail + 1, network) == 0);
        bool is_default = strcmp(key, "bridge") == 0 || strcmp(key, "podman") == 0 ||
                          strcmp(network, "default") == 0;
        if (matches && !is_default) {
            const char *ip = hm_json_text_at(value, "IPAddress");
            return *ip ? ip : hm_json_text_at(value, "GlobalIPv6Address");
        }
    }
    return NULL;
}

/* Finds the published addresses of the label's port or, if that is 0, of the container's only
 * published port: {"80/tcp": [{"HostIp": "0.0.0.0", "HostPort": "32768"}]}. With host networking
 * or --address, the image's exposed ports are used directly: {"80/tcp": {}}. Returns the
 * container port, or 0 if there is none, there are several, or the port cannot be checked. */
static uint16_t find_port(const struct hm_container *container,
                          const struct hm_container_label *label, struct hm_container_service *item)
{
    uint16_t port = label->announce.port;
    const char *key;
    json_t *value;
    size_t i;
    const json_t *binding;
    const char *mode = "";
    json_t *exposed = NULL;
    json_t *ports = NULL;
    json_t *requested = NULL; /* like `ports`, but HostPort may be missing or a range */
    bool has_explicit_port = port;
    bool has_other = false;      /* a port other than the label's is published */
    const char *protocol = NULL; /* the first protocol, which is TCP if there are several */
    (void)json_unpack(container->network, "{s:{s:s, s?o}, s:{s?o}, s:{s:o}}", "HostConfig",
                      "NetworkMode", &mode, "PortBindings", &requested, "Config", "ExposedPorts",
                      &exposed, "NetworkSettings", "Ports", &ports);
    bool is_open = label->address || strcmp(mode, "host") == 0;
    bool is_udp = HM_FIND(label->announce.tags, label->announce.tags_count, tag,
                          hm_name_is(&tag->name, HM_UDP_TAG));
    json_object_foreach(is_open ? exposed : ports, key, value) {
        uint16_t other = (uint16_t)atoi(key);
        bool is_excluded = (has_explicit_port && other != port) || (is_udp && !strstr(key, "/udp"));
        if ((!is_open && json_array_size(value) == 0) || is_excluded) {
            has_other = has_other || json_array_size(value);
            continue;
        }
        if (port && other != port) {
            item->why = hm_bytes_of_text("the container has several ports; " WRITE_PORT);
            return 0;
        }
        port = other;
        if (!protocol) {
            protocol = strchr(key, '/');
        }
        const char *requested_port =
            hm_json_text_at(json_array_get(json_object_get(requested, key), 0), "HostPort");
        item->is_dynamic_port =
            !is_open && (atoi(requested_port) == 0 || strchr(requested_port, '-'));
        json_array_foreach(value, i, binding) {
            add_published(item, hm_json_text_at(binding, "HostIp"),
                          atoi(hm_json_text_at(binding, "HostPort")));
        }
    }
    const char *ip = label->address ? address_in(container, label->network) : "";
    if (!ip) {
        item->why = hm_bytes_of_text(
            "--address must name one of the container's networks, other than the default bridge "
            "(for Compose's network `default`, use PROJECT_default)");
    } else if (is_open && port && !(label->address && !*ip)) {
        add_published(item, ip, port);
    }
    if (item->published_count == 0 && item->why.size == 0 && container->process >= 0) {
        item->why = hm_bytes_of_text(
            has_other || is_open
                ? "the label does not specify one of the container's ports; " WRITE_PORT
                : "the container has no published port; add ports: [\"NODE_IP::80\"] to "
                  "the compose file, or add --address NETWORK to the label");
    }
    return protocol && strcmp(protocol, "/tcp") != 0 ? 0 : port;
}

/* Returns a service's health, and appends the cause of a failure to `why`. HM_HEALTH_CLOSED: the
 * container has exited or is paused, or nothing listens on its port. A stopping container, which
 * may outlast its stop timeout, is healthy only while its port is open, regardless of its
 * HEALTHCHECK. */
static enum hm_health find_fault(const struct hm_container *container,
                                 struct hm_container_label *label, uint16_t port, hm_ms now,
                                 hm_ms open_ms, struct hm_buf *why)
{
    const struct hm_announce *announce = &label->announce;
    const json_t *state = json_object_get(container->details, "State");
    const json_t *health = json_object_get(state, "Health");
    const json_t *log = json_object_get(health, "Log");
    const json_t *last = json_array_get(log, json_array_size(log) - 1);
    const char *status = hm_json_text_at(health, "Status");
    if (container->process < 0) {
        /* Until the removal, the report of a stop request may still arrive. */
        bool is_certain_crash = container->removed_at && !container->may_miss_stop &&
                                hm_container_has_crashed(container);
        hm_buf_printf(why, "the container has %s", is_certain_crash ? "crashed" : "stopped");
        if (container->pid == 0 || container->exit_code) {
            hm_buf_printf(why, " with exit code %d", container->exit_code);
        }
        return HM_HEALTH_CLOSED;
    }
    if (container->is_detached) {
        hm_buf_append_text(why, "the container that owns the network has stopped or restarted, so "
                                "restart this container too");
        return HM_HEALTH_CLOSED;
    }
    if (strcmp(hm_json_text_at(state, "Status"), "paused") == 0) {
        hm_buf_append_text(why, "the container is paused");
        return HM_HEALTH_CLOSED;
    }
    /* The port needs no probe if the container is healthy or the node runs a check. */
    bool is_known =
        strcmp(status, "healthy") == 0 || HM_FIND(announce->tags + 1, announce->tags_count - 1, tag,
                                                  hm_check_tag_has_prefix(tag->name.text));
    bool must_check_port =
        container->stops_until || (port && !is_known && now >= label->open_until);
    if (must_check_port && !(port && hm_port_lookup_is_inside(container->pid, port))) {
        hm_buf_printf(why, "nothing is listening on container port %u%s", port,
                      container->stops_until ? " because the container is stopping" : "");
        return HM_HEALTH_CLOSED;
    }
    if (must_check_port) {
        label->open_until = now + open_ms;
    }
    if (is_known || *status == '\0' || strcmp(status, "none") == 0) {
        return HM_HEALTH_PASSING;
    }
    struct hm_bytes output = hm_bytes_of_text(hm_json_text_at(last, "Output"));
    struct hm_bytes line = {0};
    while (hm_text_line(&output, &line)) { /* use the last line */
    }
    hm_buf_printf(why, "%s%s%.*s", status, line.size ? ": " : "", HM_TEXT(line));
    return HM_HEALTH_FAILING;
}

/* Translates a check's container port to the published port. An unpublished port refers to the
 * machine. Non-loopback bindings are preferred, because the node does not check containers on
 * loopback. */
static void publish_check(const json_t *ports, struct hm_check_tag *check)
{
    char key[sizeof "4294967295/tcp"];
    size_t i;
    const json_t *binding;
    snprintf(key, sizeof key, "%u/tcp", check->port);
    json_array_foreach(json_object_get(ports, key), i, binding) {
        uint16_t port = (uint16_t)atoi(hm_json_text_at(binding, "HostPort"));
        if (port) {
            check->port = port;
        }
        if (strncmp(hm_json_text_at(binding, "HostIp"), "127.", 4) != 0) {
            return;
        }
    }
}

/* Gives the service the tags of its label, with the published ports of checks. */
static void put_tags(const struct hm_container *container, const struct hm_container_label *label,
                     struct hm_arena *arena, struct hm_service *service)
{
    const struct hm_announce *announce = &label->announce;
    const json_t *ports =
        json_object_get(json_object_get(container->network, "NetworkSettings"), "Ports");
    char text[HM_TAG_BYTES_MAX + 1];
    service->tags = hm_arena_alloc(arena, HM_TAGS_MAX, sizeof *service->tags);
    for (uint32_t at = 0; hm_tags_next(announce->tags, announce->tags_count, &at, text);) {
        HM_LOCAL(hm_buf, tag);
        struct hm_check_tag check;
        if (!label->address && hm_check_tag_read(text, &check) && check.port) {
            publish_check(ports, &check);
            hm_check_tag_write(&check, &tag);
        }
        if (!hm_tags_add(service->tags, &service->tags_count,
                         tag.size ? hm_buf_text(&tag) : text)) {
            service->tags = announce->tags; /* the translated port made the tags too long */
            service->tags_count = announce->tags_count;
            return;
        }
    }
}

/* A drain silences alerts, so it ends with the process, even if the engine never completes the
 * stop. */
static bool is_stopping(const struct hm_container *container, hm_ms now)
{
    return container->process >= 0 &&
           (now < container->stops_until || strcmp(container->listed, "stopping") == 0);
}

bool hm_container_list(struct hm_container *container, hm_ms now, hm_ms open_ms,
                       struct hm_arena *arena, struct hm_containers *list)
{
    bool waits = false;
    struct pollfd end = {container->process, POLLIN, 0};
    const char *state = hm_json_text_at(json_object_get(container->details, "State"), "Status");
    if (poll(&end, 1, 0) > 0) {
        hm_close(container->process);
        container->process = -1;
    }
    container->is_sent_as_crashed = container->process < 0 && hm_container_has_crashed(container);
    HM_EACH(container->labels, container->labels_count, label) {
        const struct hm_announce *announce = &label->announce;
        struct hm_container_service *item = &list->services[list->services_count];
        HM_LOCAL(hm_buf, why);
        *item = (struct hm_container_service){
            .container = hm_bytes_of_text(container->name),
            .why = hm_bytes_of_text(label->error ? label->error : ""),
            .service.draining =
                !container->details, /* not inspected yet: the node keeps its state */
            .published = hm_arena_alloc(arena, PUBLISHED_MAX, sizeof *item->published)};
        uint16_t port = label->error ? 0 : find_port(container, label, item);
        if (item->why.size == 0 && container->process < 0 && item->published_count == 0) {
            if (strcmp(state, "restarting") != 0) {
                continue; /* the container has never run */
            }
            item->why =
                hm_bytes_of_text("the container exits immediately after starting; check its log");
        } else if (item->why.size == 0) {
            enum hm_health health = find_fault(container, label, port, now, open_ms, &why);
            waits = waits || health == HM_HEALTH_CLOSED;
            item->why = hm_bytes_of_text(copy_sanitized(arena, hm_buf_text(&why), why.size));
            if (label->address && item->published_count) {
                char tag[sizeof HM_ADDRESS_TAG + HM_ADDR_TEXT_BYTES] = HM_ADDRESS_TAG;
                hm_addr_format_ip(&item->published->addr, tag + strlen(tag));
                *label->address = hm_name_of(tag);
            }
            item->service = (struct hm_service){.name = announce->service,
                                                .weight = announce->weight ? announce->weight
                                                                           : HM_SHOW_WEIGHT_UNIT,
                                                .vhosts = announce->vhosts,
                                                .vhosts_count = announce->vhosts_count,
                                                .health = (uint8_t)health,
                                                .draining = is_stopping(container, now)};
            if (container->is_sent_as_crashed) {
                item->service.health = HM_CONTAINER_HEALTH_CRASHED;
            }
            put_tags(container, label, arena, &item->service);
        }
        list->services_count++;
    }
    return waits;
}

void hm_container_free(struct hm_container *container)
{
    json_decref(container->details);
    json_decref(container->network);
    hm_close(container->process);
    hm_arena_fini(&container->arena);
    hm_free(container);
}
