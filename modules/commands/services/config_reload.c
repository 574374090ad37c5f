#include "modules/commands/services/config_reload.h"

#include "core/base/memory.h"
#include "core/io/machine/port_owner.h"
#include "core/io/machine/systemd.h"
#include "core/io/os/text_file.h"
#include "core/plugin_host/loading/node_paths.h"
#include "core/wire/instance_state_requests.h"
#include "modules/commands/services/port_suggestion.h"
#include "modules/lib/client/config_trust.h"
#include "modules/lib/client/reload_lock.h"

#include <hivemind/system.h>

#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define NODE_UNIT "hivemind"

/* A node may need seconds to read large zone files. */
static constexpr uint32_t read_ms_max = 30'000;
/* Added to a timeout for which the node itself waits. */
static constexpr uint32_t reply_ms = 2000;
static constexpr int poll_ms = 5;

const struct hm_block_hooks *hm_find_block_hooks()
{
    HM_LOCAL(hm_buf, ignored);
    return hm_loader_block_hooks(HM_BLOCK_MODULE, &ignored);
}

/* ---- requests to the node ---- */

uint64_t hm_query_config_read_ms(struct hm_client *node)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_message reply;
    if (hm_control_request(&node->control, &HM_MSG(status_query), read_ms_max, HM_MSG_status_reply,
                           &arena, &reply) != HM_OK) {
        return 0;
    }
    const struct hm_pair *field =
        HM_FIND(reply.status_reply.details, reply.status_reply.details_count, one,
                hm_text_is(one->key, "config.read_ms"));
    struct hm_name text;
    struct hm_bytes value = field ? field->value : (struct hm_bytes){};
    return hm_text_name(&value, &text) ? strtoull(text.text, nullptr, 10) : 0;
}

static struct hm_message host_request(const struct hm_client *node, uint32_t number,
                                      struct hm_bytes body)
{
    return HM_MSG(role_call, .role = hm_name_of("host"), .number = number,
                  .timeout_ms = node->timeout_ms, .body = body);
}

/* Asks the role host, because the catalog can be empty or outdated without a quorum. Returns false,
 * with an empty list, if the node does not answer, as a node of release 3.0 does. */
static bool query_published_ports(struct hm_config_reload *reload)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_message reply;
    hm_host_ports_fini(&reload->published);
    if (reload->settings.root && !HM_FIND(reload->settings.roles, reload->settings.role_count, role,
                                          hm_name_is(role, "host"))) {
        return false;
    }
    const struct hm_message query =
        host_request(reload->node, HM_HOST_PORTS_REQUEST, (struct hm_bytes){});
    const bool is_known =
        hm_control_request(&reload->node->control, &query, reload->node->timeout_ms, HM_MSG_answer,
                           &arena, &reply) == HM_OK &&
        reply.answer.status == HM_OK && hm_host_ports_decode(reply.answer.data, &reload->published);
    if (!is_known) {
        hm_host_ports_fini(&reload->published);
    }
    return is_known;
}

bool hm_await_publication(struct hm_client *node, struct hm_message *reply)
{
    HM_LOCAL(hm_buf, body);
    hm_buf_printf(&body, "%u", node->timeout_ms);
    const struct hm_message query = host_request(node, HM_PUBLICATION_REQUEST, hm_buf_view(&body));
    const hm_ms end = hm_now_ms() + reply_ms;
    for (;; (void)poll(nullptr, 0, poll_ms)) {
        hm_arena_clear(&node->arena);
        *reply = (struct hm_message){};
        if (hm_control_request(&node->control, &query, node->timeout_ms + reply_ms,
                               HM_MSG_change_report, &node->arena, reply) == HM_OK) {
            return true;
        }
        if (reply->kind != HM_MSG_answer || reply->answer.status != HM_BUSY || hm_now_ms() >= end) {
            return false;
        }
    }
}

/* ---- reading ---- */

int hm_config_reload_begin(struct hm_config_reload *reload, const char *file,
                           struct hm_client *node)
{
    if (file != reload->file) {
        (void)snprintf(reload->file, sizeof reload->file, "%s", file);
    }
    reload->node = node;
    reload->loader.ignores_configured_paths = true;
    reload->lock = hm_reload_lock_take();
    reload->has_lock = reload->lock >= 0;
    return reload->has_lock ? EXIT_OK : EXIT_FAILED;
}

static void reset_pass(struct hm_config_reload *reload)
{
    HM_FREE_ALL(reload->sync.outcomes, reload->sync.outcome_count, outcome,
                hm_buf_fini(&outcome->message));
    reload->sync = (struct hm_block_sync){.published = &reload->published};
    hm_service_entries_fini(&reload->entries);
    hm_settings_fini(&reload->settings);
    hm_buf_fini(&reload->socket);
    hm_buf_fini(&reload->restart_keys);
}

static pid_t node_pid(const struct hm_config_reload *reload)
{
    return reload->node ? hm_control_listener_pid(&reload->node->control) : 0;
}

int hm_config_reload_read(struct hm_config_reload *reload)
{
    HM_LOCAL(hm_buf, error);
    HM_LOCAL(hm_conf_errors, reported);
    reset_pass(reload);
    if (hm_settings_read(reload->file, &reload->loader, &reload->settings, &error) != HM_OK) {
        (void)fputs(hm_buf_text(&error), stderr);
        hm_suggest_missing_ports(reload->file);
        return EXIT_USAGE;
    }
    hm_service_entries_read(reload->settings.root, &reload->entries, &reported);
    hm_node_paths_find_control(reload->file, &reload->socket);
    reload->sync.entries = &reload->entries;
    reload->sync.owner =
        (struct hm_block_owner){reload->file, hm_buf_text(&reload->socket), node_pid(reload)};
    return EXIT_OK;
}

int hm_config_reload_consult_node(struct hm_config_reload *reload)
{
    if (!reload->node) {
        return EXIT_OK;
    }
    HM_AUTO_FREE char *path = realpath(reload->file, nullptr);
    HM_LOCAL(hm_arena, arena);
    struct hm_message reply;
    const struct hm_message query =
        HM_MSG(settings_query, .file = hm_bytes_of_text(path ? path : reload->file));
    const enum hm_status status = hm_control_request(&reload->node->control, &query, read_ms_max,
                                                     HM_MSG_answer, &arena, &reply);
    if (status != HM_OK) {
        return hm_print_no_response(status, read_ms_max);
    }
    if (reply.answer.status == HM_NOT_FOUND) {
        hm_print_error("the node at %s does not run with %s. Give `hivemind reload` the node's "
                       "file, or restart the node",
                       reload->node->socket, reload->file);
        return EXIT_FAILED;
    }
    if (reply.answer.status != HM_OK) {
        hm_print_error("the node cannot load the file and keeps its previous configuration: %.*s",
                       HM_TEXT(reply.answer.reason));
        return EXIT_USAGE;
    }
    hm_buf_set(&reload->restart_keys, reply.answer.reason);
    (void)query_published_ports(reload);
    return EXIT_OK;
}

/* ---- blocks ---- */

static bool has_file(const struct hm_service_entry *entry, const char *path)
{
    return strcmp(entry->node->origin.file, path) == 0;
}

/* Otherwise the generated entry would return when the operator's entry is removed. */
static void delete_superseded_files(const struct hm_service_entries *entries)
{
    HM_EACH(entries->items, entries->count, entry) {
        const char *path = entry->node->origin.file;
        if (entry->is_superseded &&
            !HM_FIND(entries->items, entries->count, other,
                     other != entry && has_file(other, path)) &&
            unlink(path) != 0) {
            hm_print_error("warning: cannot delete %s: %s", path, strerror(errno));
        }
    }
}

void hm_config_reload_write_blocks(struct hm_config_reload *reload)
{
    struct hm_block_sync *sync = &reload->sync;
    const struct hm_block_hooks *hooks = hm_find_block_hooks();
    delete_superseded_files(&reload->entries);
    if (hooks) {
        hooks->write_blocks(sync);
        return;
    }
    HM_EACH(reload->entries.items, reload->entries.count, entry) {
        if (entry->block.kind != HM_BLOCK_NONE && !entry->is_superseded) {
            struct hm_block_outcome *outcome = &HM_APPEND(sync->outcomes, sync->outcome_count);
            *outcome = (struct hm_block_outcome){.service = entry->service.name,
                                                 .port = entry->service.port,
                                                 .entry = entry,
                                                 .result = HM_BLOCK_FAILED};
            hm_buf_append_text(&outcome->message, "cannot configure nginx: module " HM_BLOCK_MODULE
                                                  " cannot be loaded. Reinstall Hivemind");
        }
    }
}

void hm_config_reload_select_blocks(struct hm_config_reload *reload, struct hm_client *node,
                                    const struct hm_name *service, uint16_t port)
{
    const struct hm_block_hooks *hooks = hm_find_block_hooks();
    reset_pass(reload);
    reload->node = node;
    (void)hm_node_find_config_file(&node->control, reload->file);
    reload->sync.owner = (struct hm_block_owner){reload->file, "", node_pid(reload)};
    reload->sync.withdrawn = *service;
    reload->sync.withdrawn_port = port;
    if (hooks) {
        hooks->write_blocks(&reload->sync);
    }
}

bool hm_config_concerns_blocks(const char *file)
{
    HM_LOCAL(hm_config_reload, reload);
    HM_LOCAL(hm_buf, error);
    HM_LOCAL(hm_conf_errors, reported);
    reload.loader.ignores_configured_paths = true;
    if (hm_settings_read(file, &reload.loader, &reload.settings, &error) != HM_OK) {
        return true;
    }
    hm_service_entries_read(reload.settings.root, &reload.entries, &reported);
    if (HM_FIND(reload.entries.items, reload.entries.count, entry,
                entry->block.kind != HM_BLOCK_NONE)) {
        return true;
    }
    const struct hm_block_hooks *hooks = hm_find_block_hooks();
    reload.sync.owner = (struct hm_block_owner){file, "", 0};
    if (hooks) {
        hooks->write_blocks(&reload.sync);
    }
    return reload.sync.outcome_count > 0;
}

static bool have_proxies_confirmed(const struct hm_change_report *report)
{
    return report->status != HM_NOT_COMMITTED &&
           !HM_FIND(report->serving, report->serving_count, role,
                    hm_name_is(&role->role, "nginx") && role->served < role->total);
}

void hm_config_reload_release_blocks(struct hm_config_reload *reload)
{
    struct hm_block_sync *sync = &reload->sync;
    struct hm_message reply;
    if (!reload->node || !HM_FIND(sync->outcomes, sync->outcome_count, outcome,
                                  outcome->result == HM_BLOCK_WAITING)) {
        return;
    }
    /* A node that has lost the role host has no instances. */
    const bool has_no_host = sync->entries && !reload->restart_keys.size &&
                             !HM_FIND(reload->settings.roles, reload->settings.role_count, role,
                                      hm_name_is(role, "host"));
    if (has_no_host ||
        (query_published_ports(reload) && hm_await_publication(reload->node, &reply) &&
         have_proxies_confirmed(&reply.change_report))) {
        hm_find_block_hooks()->release_blocks(sync);
    }
}

/* ---- the node ---- */

/* The unit hivemind-checks runs only the commands that it has read from the files. */
static void signal_check_runner(pid_t pid)
{
    HM_LOCAL(hm_buf, text);
    char node_unit[HM_UNIT_BYTES] = "";
    if (!hm_systemd_runs() || !hm_text_read_proc(pid, "cgroup", &text)) {
        return;
    }
    hm_port_owner_parse_unit(hm_buf_view(&text), node_unit);
    const char *suffix = node_unit + strlen(NODE_UNIT); /* ".service" or "@NAME.service" */
    if (strncmp(node_unit, NODE_UNIT, strlen(NODE_UNIT)) != 0 ||
        (*suffix != '.' && *suffix != '@')) {
        return;
    }
    struct hm_unit runner = {};
    hm_buf_clear(&text);
    hm_buf_printf(&text, NODE_UNIT "-checks%s", suffix);
    hm_unit_query(hm_buf_text(&text), &runner);
    if (runner.pid > 0) {
        (void)kill(runner.pid, SIGHUP);
    }
}

int hm_config_reload_signal_node(struct hm_config_reload *reload)
{
    if (!reload->node) {
        return EXIT_OK;
    }
    if (reload->sync.endangers_node_reload) {
        hm_print_error("the node was not reloaded, because a service would stop working, or would "
                       "publish the previous nginx block of its port");
        return EXIT_FAILED;
    }
    const pid_t pid = node_pid(reload);
    if (pid <= 0) {
        hm_print_error("cannot reload the node at %s from outside its PID namespace. Run the "
                       "command beside the node",
                       reload->node->socket);
        return EXIT_FAILED;
    }
    const uint64_t reload_count = reload->published.reload_count;
    const uint64_t previous_ms = hm_query_config_read_ms(reload->node);
    signal_check_runner(pid);
    (void)poll(nullptr, 0, hm_wall_ms() == previous_ms ? 1 : 0); /* the two times must differ */
    if (kill(pid, SIGHUP) != 0) {
        hm_print_error("cannot reload the node with process ID %d: %s", pid, strerror(errno));
        return EXIT_FAILED;
    }
    reload->has_signaled_node = true;
    uint64_t read_ms = hm_query_config_read_ms(reload->node);
    for (hm_ms end = hm_now_ms() + reload->node->timeout_ms;
         read_ms == previous_ms && hm_now_ms() < end;
         read_ms = hm_query_config_read_ms(reload->node)) {
        (void)poll(nullptr, 0, poll_ms);
    }
    if (read_ms == previous_ms || read_ms == 0) {
        hm_print_error("the node has not loaded %s. See the node's log", reload->file);
        return EXIT_FAILED;
    }
    reload->has_applied_services =
        query_published_ports(reload) && reload->published.reload_count != reload_count;
    return EXIT_OK;
}

/* ---- results ---- */

static void describe_waiting(const struct hm_config_reload *reload,
                             const struct hm_block_outcome *outcome, struct hm_buf *out)
{
    hm_buf_append_text(out, outcome->entry ? "the port keeps the block of a removed service"
                                           : "nginx keeps the port open");
    if (reload->sync.endangers_node_reload) {
        hm_buf_append_text(out, " until the node is reloaded");
        return;
    }
    hm_buf_append_text(out, reload->node ? ", because other nginx nodes may still use the port. "
                                           "Run `hivemind status`, then `hivemind reload`"
                                         : " until the node runs and has withdrawn that service");
}

int hm_config_reload_report(const struct hm_config_reload *reload, const struct hm_name *subject)
{
    const struct hm_block_sync *sync = &reload->sync;
    int code = EXIT_OK;
    (void)fflush(stdout);
    HM_EACH(sync->outcomes, sync->outcome_count, outcome) {
        const bool is_announced = outcome->entry && outcome->entry == sync->announced;
        const bool is_judged = !subject || is_announced ||
                               (!sync->announced && !outcome->entry &&
                                hm_name_equal_nocase(&outcome->service, subject));
        const bool is_incomplete = outcome->result == HM_BLOCK_FAILED ||
                                   (outcome->result == HM_BLOCK_WAITING && reload->node);
        const bool fails = is_judged && is_incomplete;
        HM_LOCAL(hm_buf, text);
        if (outcome->result != HM_BLOCK_WAITING && !outcome->message.size) {
            continue;
        }
        if (!is_announced && outcome->entry) {
            const struct hm_conf_origin *origin = &outcome->entry->node->origin;
            hm_buf_printf(&text, "%s:%u: ", origin->file, origin->line);
        }
        if (!is_announced) {
            hm_buf_printf(&text, "service %s on port %u: ", outcome->service.text, outcome->port);
        }
        if (outcome->result == HM_BLOCK_WAITING) {
            describe_waiting(reload, outcome, &text);
        } else {
            hm_buf_append(&text, outcome->message.data, outcome->message.size);
        }
        hm_print_error("%s%s", fails ? "" : "warning: ", hm_buf_text(&text));
        if (fails) {
            code = EXIT_FAILED;
        }
    }
    return code;
}

void hm_config_reload_fini(struct hm_config_reload *reload)
{
    reset_pass(reload);
    hm_host_ports_fini(&reload->published);
    hm_loader_fini(&reload->loader);
    if (reload->has_lock) {
        (void)close(reload->lock);
    }
    *reload = (struct hm_config_reload){};
}
