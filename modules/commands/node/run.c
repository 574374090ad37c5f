/* `hivemind run`: runs a node with its configuration until a signal stops it, and reloads the
 * configuration at SIGHUP. */
#include "modules/commands/node/run.h"
#include "core/base/memory.h"
#include "core/base/secrets.h"
#include "core/io/control_socket/control_socket.h"
#include "core/io/daemon/address_monitor.h"
#include "core/io/daemon/logger.h"
#include "core/io/disk/disk.h"
#include "core/io/disk/token_file.h"
#include "core/io/os/journald.h"
#include "core/io/os/process.h"
#include "core/io/os/socket_handover.h"
#include "core/io/os/systemd_notify.h"
#include "core/io/os/systemd_watchdog.h"
#include "core/io/os/text_file.h"
#include "core/plugin_host/command_line/cli.h"
#include "core/plugin_host/loading/node_paths.h"
#include "core/plugin_host/loading/settings_reader.h"
#include "modules/commands/node/commands.h"

#include <hivemind/system.h>

#include <errno.h>
#include <limits.h>
#include <malloc.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

/* After this time, READY is reported to systemd even if the node has not joined: the machine's
 * boot waits for the unit, and the control plane may be unavailable for hours. */
#define START_MS 10000
/* Limit for the list of keys that need a restart; further keys are only counted. */
#define KEYS_BYTES 300

enum { SIGNAL_COUNT = 3 };

struct run {
    const struct hm_run_options *options;
    struct hm_socket_handover *handover;
    uv_loop_t *loop;
    uv_signal_t signals[SIGNAL_COUNT];
    uv_timer_t start;
    struct hm_watchdog *watchdog;
    struct hm_log log;
    struct hm_loader loader;
    struct hm_control_sides control_sides;
    struct hm_settings settings;
    /* Earlier settings that modules may still point into: the settings that a node started with,
     * and all settings that a module retains. */
    struct hm_settings *old;
    size_t old_count;
    bool has_started;      /* a node has started with `settings` */
    uint64_t read_ms;      /* when the files were read last: Unix milliseconds */
    uint64_t restart_keys; /* number of changed settings that take effect only after a restart */
    struct hm_node_counter counters[2];
    struct hm_node_location location;
    struct hm_node_config node;
    struct hm_token token; /* from `token_file` */
    struct hm_buf token_file;
    struct hm_root_key root_key; /* from `control.root_key` */
    struct hm_address_monitor *address_monitor;
    enum hm_status end;
    struct hm_buf error; /* why the node could not start */
    /* The node's state for `systemctl status`: the condition that the node is waiting for. A
     * failed reload is reported separately. */
    char state[600];
    bool stopping;
};

/* ---- events of the node ---- */

static void on_starts(void *context)
{
    struct run *run = context;
    run->has_started = true;
    hm_watchdog_extend(run->watchdog);
}

static void on_log(void *context, enum hm_log_level level, struct hm_bytes line)
{
    struct run *run = context;
    hm_log_line(&run->log, level, line);
}

/* Reports the node's state to systemd; a NULL `state` keeps the previous text. `reload`, the
 * reason why the last reload failed, is shown instead unless it is NULL. */
static void notify_state(struct run *run, const char *ready, const char *state, const char *reload)
{
    char text[700];
    if (state) {
        snprintf(run->state, sizeof run->state, "%s", state);
    }
    snprintf(text, sizeof text, "%sSTATUS=%s", ready, reload ? reload : run->state);
    hm_systemd_notify(text);
}

static void on_ready(void *context)
{
    struct run *run = context;
    uv_timer_stop(&run->start);
    notify_state(run, "READY=1\n", "", NULL);
    if (run->options->ready) {
        run->options->ready(run->options->context);
    }
}

static void on_waits(void *context, const char *why)
{
    notify_state(context, "", why ? why : "", NULL);
}

/* Reports READY to systemd although the node still waits for other control nodes: machines may be
 * started one after the other, and the first start must not block until the next machine is up. */
static void on_waiting(void *context, struct hm_bytes text)
{
    struct run *run = context;
    char state[sizeof run->state];
    uv_timer_stop(&run->start);
    snprintf(state, sizeof state, "%.*s", HM_TEXT(text));
    notify_state(run, "READY=1\n", state, NULL);
}

static void on_start_over(uv_timer_t *timer)
{
    notify_state(timer->data, "READY=1\n",
                 "not a cluster member yet; run `hivemind status` for details", NULL);
}

static void on_stopped(void *context, enum hm_status status, const char *why)
{
    struct run *run = context;
    run->end = status;
    hm_buf_append_text(&run->error, why);
    uv_stop(run->loop);
}

/* ---- configuration of the node ---- */

/* Sets the fields of run->node that come from the settings. A reload keeps all other fields. */
static void apply_settings(struct run *run)
{
    const struct hm_settings *settings = &run->settings;
    const struct hm_conf_node *control = hm_settings_section(settings, "control");
    struct hm_node_config *node = &run->node;
    memcpy(node->roles, settings->roles, sizeof node->roles);
    node->role_count = settings->role_count;
    node->serve_joins = hm_conf_flag(settings->root, "serve_joins");
    node->unresponsive_grace_ms = HM_UNRESPONSIVE_GRACE_MS;
    node->restart_grace_ms = hm_conf_duration(settings->root, "restart_grace");
    node->modules = settings->modules;
    node->sections = settings->sections;
    node->root = settings->root;
    node->module_count = settings->module_count;
    if (control) {
        node->bootstrap = hm_conf_flag(control, "bootstrap");
        node->voters_target = (uint32_t)hm_conf_integer(control, "voters");
        node->removal_brake_ms = hm_conf_duration(control, "removal_brake");
        node->unresponsive_grace_ms = hm_conf_duration(control, "unresponsive_grace");
    }
}

/* ---- reload and signals ---- */

static enum hm_log_level level_of(const struct hm_settings *settings)
{
    static const char *const names[] = {"error", "warn", "info", "debug"};
    const char *text = hm_conf_text(settings->root, "log_level");
    const char *const *found = HM_FIND(names, HM_COUNT(names), name, strcmp(*name, text) == 0);
    return found ? (enum hm_log_level)(found - names) : HM_LOG_INFO;
}

static void log_lines(struct run *run, const char *msg, const struct hm_buf *lines)
{
    struct hm_bytes rest = hm_buf_view(lines);
    struct hm_bytes line;
    while (hm_text_line(&rest, &line)) {
        hm_log_event(&run->log, HM_LOG_ERROR, msg, "text=%.*s", HM_TEXT(line));
    }
}

static void log_changes(struct run *run, const struct hm_conf_diff *diff, bool taken)
{
    for (size_t i = 0; i < diff->count; i++) {
        bool live = diff->items[i].live && taken;
        hm_log_event(&run->log, live ? HM_LOG_INFO : HM_LOG_WARN,
                     live ? "configuration changed" : "change needs a restart", "key=%s",
                     diff->items[i].path);
    }
    hm_log_event(&run->log, HM_LOG_INFO, "configuration read", "changes=%zu restarts=%zu",
                 diff->count, taken ? diff->restarts : diff->count);
}

/* Appends the keys that need a restart, such as "roles, name". `taken`: the reloadable changes
 * were applied. Otherwise the modules changed, and every change needs a restart. */
static void list_keys(const struct hm_conf_diff *diff, bool taken, struct hm_buf *out)
{
    size_t begin = out->size;
    size_t left = taken ? diff->restarts : diff->count;
    for (size_t i = 0; i < diff->count && out->size - begin < KEYS_BYTES; i++) {
        if (!taken || !diff->items[i].live) {
            hm_buf_printf(out, "%s%s", out->size == begin ? "" : ", ", diff->items[i].path);
            left--;
        }
    }
    if (left) {
        hm_buf_printf(out, " and %zu more", left);
    }
}

/* Compares the file with the running configuration, for `hivemind check-config`. */
static enum hm_status list_restarts(void *context, struct hm_bytes file, struct hm_buf *out)
{
    struct run *run = context;
    HM_LOCAL(hm_settings, fresh);
    HM_LOCAL(hm_conf_diff, diff);
    char own[PATH_MAX];
    if (!realpath(run->options->file, own) || !hm_bytes_equal(file, hm_bytes_of_text(own))) {
        return HM_NOT_FOUND;
    }
    enum hm_status status = hm_settings_read(own, &run->loader, &fresh, out);
    if (status == HM_OK) {
        hm_conf_diff(run->settings.root, fresh.root, &diff);
        list_keys(&diff, hm_settings_revert_restart_keys(&fresh, &run->settings, &diff), out);
    } else {
        out->size = strcspn(hm_buf_text(out), "\n"); /* a reason is one line */
    }
    return status == HM_OK ? HM_OK : HM_BAD_CONFIG;
}

/* Shows in `systemctl status` which changes the last reload did not apply. */
static void notify_restarts(struct run *run, const struct hm_conf_diff *diff, bool taken)
{
    HM_LOCAL(hm_buf, text);
    hm_buf_append_text(&text, "these configuration changes require a restart: ");
    list_keys(diff, taken, &text);
    notify_state(run, "", NULL, diff->restarts ? hm_buf_text(&text) : NULL);
}

static void reload_config(struct run *run)
{
    struct hm_settings fresh, *now = &run->settings;
    const struct hm_settings *first = run->old_count ? run->old : &run->settings;
    HM_LOCAL(hm_buf, error);
    HM_LOCAL(hm_conf_diff, diff);
    /* Changes since the first settings, which `fresh` may point into. */
    HM_LOCAL(hm_conf_diff, all);
    uint64_t read_ms = hm_wall_ms(); /* before reading, so that later changes are newer */
    enum hm_status status = hm_settings_read(run->options->file, &run->loader, &fresh, &error);
    if (status != HM_OK) {
        log_lines(run, "invalid configuration, reload skipped", &error);
        hm_put_u8(&error, 0);
        error.data[strcspn((char *)error.data, "\n")] = 0;
        notify_state(run, "", NULL, (char *)error.data);
        return;
    }
    hm_conf_diff(now->root, fresh.root, &diff);
    hm_conf_diff(first->root, fresh.root, &all);
    bool taken = hm_settings_revert_restart_keys(&fresh, first, &all);
    log_changes(run, &diff, taken);
    notify_restarts(run, &diff, taken);
    run->read_ms = read_ms;
    run->restart_keys = taken ? diff.restarts : diff.count;
    if (!taken) {
        hm_settings_fini(&fresh);
        return;
    }
    struct hm_settings gone = fresh;
    bool differs = !hm_conf_same(now->root, fresh.root);
    if (differs) {
        gone = *now;
        *now = fresh;
    }
    run->log.level = level_of(now);
    apply_settings(run);
    hm_address_monitor_set_log_level(run->address_monitor, run->log.level);
    hm_address_monitor_reload(run->address_monitor, now->sections, now->root,
                              (const char *const *)now->join, now->join_count);
    if (differs && run->has_started) {
        HM_APPEND(run->old, run->old_count) = gone;
        run->has_started = false;
    } else {
        hm_settings_fini(&gone);
    }
}

static void on_signal(uv_signal_t *handle, int number)
{
    struct run *run = handle->data;
    if (number == SIGHUP && !run->options->temporary) {
        reload_config(run);
        return;
    }
    if (run->stopping) {
        run->end = HM_OK;
        uv_stop(run->loop); /* a second signal stops the node without waiting */
    } else {
        run->stopping = true;
        hm_systemd_notify("STOPPING=1");
        hm_address_monitor_stop(run->address_monitor);
    }
}

/* Returns true for `dev` under nohup, which must outlive its terminal. Otherwise SIGHUP stops
 * `dev`. */
static bool ignores_hangup(const struct run *run)
{
    struct sigaction now;
    return run->options->temporary && sigaction(SIGHUP, NULL, &now) == 0 &&
           now.sa_handler == SIG_IGN;
}

static void watch_signals(struct run *run)
{
    static const int numbers[SIGNAL_COUNT] = {SIGTERM, SIGINT, SIGHUP};
    bool is_hangup_ignored = ignores_hangup(run);
    for (size_t i = 0; i < SIGNAL_COUNT; i++) {
        uv_signal_init(run->loop, &run->signals[i]);
        run->signals[i].data = run;
        if (numbers[i] != SIGHUP || !is_hangup_ignored) {
            uv_signal_start(&run->signals[i], on_signal, numbers[i]);
        }
        uv_unref((uv_handle_t *)&run->signals[i]);
    }
}

/* ---- start and stop ---- */

/* Reads the cluster key. Errors include the position of `key_file` in the configuration. */
static enum hm_status read_key(struct run *run, struct hm_key *out, struct hm_buf *error)
{
    HM_LOCAL(hm_buf, result);
    enum hm_status status = hm_settings_read_key(&run->settings, out, &result);
    if (status != HM_OK) {
        hm_buf_append_text(error, hm_buf_text(&result));
    } else if (result.size > 0) {
        hm_log_event(&run->log, HM_LOG_WARN, "key file", "reason=\"%s\"", hm_buf_text(&result));
    }
    return status;
}

static enum hm_status read_token(struct run *run, const struct hm_key *key)
{
    const char *path = hm_conf_text(run->settings.root, "token_file");
    const struct hm_roots roots = hm_roots_of(key);
    HM_LOCAL(hm_buf, identity);
    HM_LOCAL(hm_buf, why);
    if (!path) {
        return HM_OK;
    }
    hm_hide_secrets(&run->token_file, path);
    run->node.token_file = hm_buf_text(&run->token_file);
    if (hm_token_file_read(path, &roots, &run->token, &why) == HM_OK) {
        run->node.token = &run->token;
        return HM_OK;
    }
    /* A node that has run here may be authorized, and then needs no token. */
    if (hm_text_read_in(hm_buf_text(&run->location.data), HM_NODE_IDENTITY_FILE, &identity)) {
        hm_log_event(&run->log, HM_LOG_WARN, "starting without a token", "reason=\"%s\"",
                     hm_buf_text(&why));
        return HM_OK;
    }
    hm_buf_append_text(&run->error, hm_buf_text(&why));
    return HM_BAD_CONFIG;
}

/* Drops root privileges to the configured `user`, before the process reads the cluster key or
 * uses the network. After a rejoin, the process already runs as that user. */
static enum hm_status become_user(struct run *run)
{
    const char *name = hm_conf_text(run->settings.root, "user");
    struct stat about;
    uid_t uid;
    gid_t gid;
    if (!name) {
        return HM_OK;
    }
    enum hm_status status = hm_process_find_user(name, &uid, &gid, &run->error);
    if (status == HM_OK && geteuid() == uid) {
        return HM_OK;
    }
    if (status == HM_OK && geteuid() != 0) {
        hm_buf_printf(&run->error,
                      "cannot switch from uid %u to user %s: only root can change users. Start the "
                      "node as root or as that user, or remove `user` from %s",
                      (unsigned)geteuid(), name, run->options->file);
        return HM_DENIED;
    }
    if (status == HM_OK) {
        status = hm_disk_change_owner((const char *)run->location.data.data, uid, gid, &run->error);
    }
    if (status != HM_OK) {
        return status;
    }
    /* The directory holds the control sockets of all nodes on this machine. The user of the
     * first node that starts becomes its owner. */
    const char *control = (const char *)run->location.control.data;
    bool usual = strncmp(control, HM_CONTROL_DIRECTORY "/", sizeof HM_CONTROL_DIRECTORY) == 0;
    if (usual && (mkdir(HM_CONTROL_DIRECTORY, 0755) == 0 || errno == EEXIST) &&
        stat(HM_CONTROL_DIRECTORY, &about) == 0 && about.st_uid == 0) {
        (void)!chown(HM_CONTROL_DIRECTORY, uid, gid);
    }
    return hm_process_drop_privileges(name, uid, gid, &run->error);
}

/* On a control node, loads the control sides of all installed modules. The node starts without a
 * module that cannot be loaded, because a broken plugin must not cost the cluster its quorum. */
static void load_control_sides(struct run *run)
{
    HM_LOCAL(hm_buf, complaints);
    if (HM_FIND(run->settings.roles, run->settings.role_count, role, hm_name_is(role, "control"))) {
        hm_loader_control_sides(&run->loader, &run->control_sides, &complaints);
        log_lines(run, "module skipped", &complaints);
        run->node.control_sides = &run->control_sides;
    }
}

static enum hm_status open_node(struct run *run)
{
    HM_AUTO(hm_key_wipe) struct hm_key key = {0};
    struct hm_address_monitor_config config = {
        .node = &run->node,
        .key = &key,
        .port = HM_DAEMON_PORT,
        .join = (const char *const *)run->settings.join,
        .join_count = run->settings.join_count,
        .handover = run->handover,
        .events = {.context = run,
                   .log = on_log,
                   .starts = on_starts,
                   .ready = on_ready,
                   .waiting = on_waiting,
                   .waits = on_waits,
                   .stopped = on_stopped},
    };
    load_control_sides(run);
    enum hm_status status = hm_node_paths_find(&run->settings, &run->location, &run->error);
    if (status == HM_OK) {
        status = hm_node_paths_check_name(run->options->file, &run->settings, &run->location,
                                          &run->error);
    }
    if (status == HM_OK) {
        status = become_user(run);
    }
    if (status == HM_OK) {
        status = read_key(run, &key, &run->error);
    }
    if (status == HM_OK) {
        status = hm_settings_read_root_key(&run->settings, &key, &run->root_key, &run->error);
        run->node.root_key = hm_root_key_is_set(&run->root_key) ? &run->root_key : NULL;
    }
    if (status == HM_OK) {
        status = read_token(run, &key);
    }
    if (status == HM_OK) {
        config.advertise = run->location.advertise;
        config.data = (const char *)run->location.data.data;
        config.control = (const char *)run->location.control.data;
        run->counters[0] = (struct hm_node_counter){"config.read_ms", &run->read_ms};
        run->counters[1] = (struct hm_node_counter){"config.restart_keys", &run->restart_keys};
        run->node.counters = run->counters;
        run->node.counter_count = HM_COUNT(run->counters);
        run->node.list_restarts = run->options->temporary ? NULL : list_restarts;
        run->node.list_context = run;
        run->node.name = run->location.name;
        run->node.key_id = hm_key_id(&key);
        apply_settings(run);
        status = hm_address_monitor_open(run->loop, &config, &run->address_monitor, &run->error);
    }
    if (status == HM_OK) {
        hm_node_paths_save_config_path(&run->location, run->options->file);
        hm_address_monitor_set_log_level(run->address_monitor, run->log.level);
    }
    return status;
}

/* Lets libuv run the close callbacks. A DNS lookup that hangs is not waited for: the loop stays
 * open for it, and the next run of the node uses the same loop. */
static void close_loop(struct run *run)
{
    for (size_t i = 0; i < SIGNAL_COUNT; i++) {
        uv_close((uv_handle_t *)&run->signals[i], NULL);
    }
    uv_close((uv_handle_t *)&run->start, NULL);
    hm_watchdog_close(run->watchdog);
    for (int i = 0; i < 100 && uv_run(run->loop, UV_RUN_NOWAIT) != 0; i++) {
    }
    uv_loop_close(run->loop);
}

static int run_node(struct run *run)
{
    int code;
    run->loop = uv_default_loop(); /* reuses the previous run's loop if that could not be closed */
    watch_signals(run);
    run->watchdog = hm_watchdog_open(run->loop);
    uv_timer_init(run->loop, &run->start);
    run->start.data = run;
    uv_timer_start(&run->start, on_start_over, START_MS, 0);
    uv_unref((uv_handle_t *)&run->start);
    enum hm_status status = open_node(run);
    if (status == HM_OK) {
        uv_run(run->loop, UV_RUN_DEFAULT);
        hm_address_monitor_close(run->address_monitor);
        status = run->error.size ? run->end : HM_OK;
    }
    if (status == HM_OK) {
        hm_log_event(&run->log, run->end == HM_OK ? HM_LOG_INFO : HM_LOG_ERROR, "stopped",
                     "status=%s", hm_status_name(run->end));
        code = hm_status_exit_code(run->end);
    } else {
        hm_print_error("%.*s", HM_TEXT(run->error));
        code = status == HM_BAD_CONFIG ? EXIT_USAGE : EXIT_FAILED;
        if (status == HM_STALE) {
            run->end = status;
        }
    }
    close_loop(run);
    return code;
}

/* Quarantines the control data, so that the node joins as a new node. Used for a fenced node
 * after `control rejoin`, and for a node that lost its journal. */
static int quarantine_data(struct run *run)
{
    HM_LOCAL(hm_buf, where);
    HM_LOCAL(hm_buf, error);
    if (hm_disk_quarantine((const char *)run->location.data.data, &where, &error) != HM_OK) {
        hm_print_error("%s", hm_buf_text(&error));
        return EXIT_FAILED;
    }
    hm_log_event(&run->log, HM_LOG_WARN, "control data quarantined", "directory=%s",
                 hm_buf_text(&where));
    return EXIT_OK;
}

static int run_once(const struct hm_run_options *options, struct hm_socket_handover *handover,
                    bool *again)
{
    struct run run = {.options = options, .handover = handover, .read_ms = hm_wall_ms()};
    HM_LOCAL(hm_buf, error);
    int code;
    run.loader.is_node_starting = true;
    enum hm_status status = hm_settings_read(options->file, &run.loader, &run.settings, &error);
    run.loader.is_node_starting = false;
    if (status == HM_OK) {
        hm_log_init(&run.log, level_of(&run.settings));
        code = run_node(&run);
        if (run.end == HM_STALE || (run.end == HM_NOT_READY && run.error.size == 0)) {
            code = run.end == HM_STALE ? quarantine_data(&run) : EXIT_OK;
            *again = code == EXIT_OK && !run.stopping;
        }
        hm_log_fini(&run.log);
    } else {
        hm_journald_log(HM_PRIORITY_ERROR, hm_buf_view(&error));
        code = EXIT_USAGE;
    }
    HM_FREE_ALL(run.old, run.old_count, settings, hm_settings_fini(settings));
    hm_settings_fini(&run.settings);
    hm_loader_fini(&run.loader);
    hm_node_paths_fini(&run.location);
    hm_root_key_fini(&run.root_key);
    hm_token_wipe(&run.token);
    hm_buf_fini(&run.token_file);
    hm_buf_fini(&run.error);
    return code;
}

/* Allocations of this size and more always use mmap, so that freeing them returns the memory. By
 * default glibc raises the threshold after the first free of a large block, and the heap then keeps
 * several times the size of a large snapshot. */
#define LARGE_BYTES (256 << 10)

int hm_run(const struct hm_run_options *options)
{
    bool again;
    int code;
    hm_process_fork_if_init();
    (void)mallopt(M_MMAP_THRESHOLD, LARGE_BYTES);
    struct hm_socket_handover *handover = hm_socket_handover_open();
    do {
        again = false;
        code = run_once(options, handover, &again);
    } while (again);
    if (code != EXIT_OK) { /* close the stored sockets, so that clients fail over immediately */
        hm_socket_handover_begin(handover);
        hm_socket_handover_end(handover);
    }
    hm_socket_handover_free(handover);
    return code;
}

/* ---- the command ---- */

static const struct argp_option options[] = {
    {"config", 'c', "FILE", 0,
     "Configuration file. The files conf.d/*.yaml in the same directory are also read"},
    {0},
};

static void check_run(struct hm_invocation *invocation, struct argp_state *state)
{
    if (!hm_invocation_option(invocation, 'c')) {
        argp_error(state, "missing -c FILE: specify the configuration file");
    }
}

static int run_command(struct hm_invocation *invocation)
{
    const struct hm_run_options run = {.file = hm_invocation_option(invocation, 'c')};
    return hm_run(&run);
}

const struct hm_command hm_command_run = {
    .name = "run",
    .words = "-c FILE",
    .help = "run a node",
    .doc = "Run a node in the foreground.\vSIGTERM and SIGINT stop the node, which remains a "
           "cluster member; to remove it from the cluster, run `hivemind leave`. SIGHUP reloads "
           "the configuration.",
    .is_local = true,
    .options = options,
    .check = check_run,
    .run = run_command,
};
