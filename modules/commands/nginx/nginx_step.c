/* Step that configures and starts nginx; the texts of its files are in nginx_generator.c. If
 * the step fails, the previous files are restored, since nginx must keep serving its own sites. */
#include "core/io/machine/http_probe.h"
#include "core/io/machine/systemd.h"
#include "core/io/os/interface_addresses.h"
#include "core/io/os/text_file.h"
#include "core/node/control/restore.h"
#include "core/plugin_host/command_line/cli.h"
#include "modules/commands/nginx/admin.h"
#include "modules/commands/nginx/report_wait.h"
#include "modules/lib/client/reload_lock.h"
#include "modules/lib/installed_software/nginx_includes.h"
#include "modules/lib/installed_software/process_age.h"
#include "modules/lib/installer/nginx_generator.h"
#include "modules/lib/installer/node_keys.h"
#include "modules/lib/installer/service_readiness.h"

#include <hivemind/sites.h>
#include <hivemind/system.h>

#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <time.h>

#define UNIT "nginx.service"
#define DEFAULT_SITE                                                            \
    "/etc/nginx/sites-enabled/default" /* only Debian has this site, on port 80 \
                                        */
/* Time to wait until nginx is ready; after a restore, the old nginx node must first be removed. */
#define READY_MS    40000
#define JOURNAL_MS  5000
#define ALIVE_CODE  204
#define RELOADED_MS 3000
/* Time in which a reload normally succeeds or fails. nginx retries a bind() for 2.5 seconds. */
#define RELOAD_RESULT_MS 5000
#define POLL_MS          100

#define BIND_SUMMARY "still could not bind()"

/* ---- testing the configuration ---- */

static bool has_includes(const struct hm_setup_plan *plan)
{
    HM_LOCAL(hm_buf, edits);
    bool is_complete = hm_nginx_check_includes(&plan->nginx, &edits);
    if (!is_complete) {
        hm_print_error("cannot set up nginx: its configuration does not include Hivemind's files. "
                       "nginx was not changed.%s",
                       hm_buf_text(&edits));
    }
    return is_complete;
}

static bool accepts_files(const struct hm_nginx_install *nginx)
{
    HM_LOCAL(hm_buf, why);
    HM_LOCAL(hm_buf, advice);
    if (hm_nginx_accepts(nginx, &why)) {
        return true;
    }
    if (hm_nginx_explain_mismatch(nginx, hm_buf_text(&why), &advice)) {
        hm_buf_clear(&why);
        hm_buf_printf(&why, "%s. %s", hm_buf_text(&advice), hm_nginx_advise_module(nginx));
    } else if (hm_nginx_explain_order(nginx, hm_buf_text(&why), &advice)) {
        hm_buf_printf(&why, ". %s", hm_buf_text(&advice));
    }
    hm_print_error("nginx rejected the generated configuration, so the changes were reverted: %s",
                   hm_buf_text(&why));
    return false;
}

/* ---- its files ---- */

struct generated_files {
    struct hm_setup_file node;
    struct hm_setup_file sites;
    struct hm_setup_file snippet;
};

static void generated_files_fini(struct generated_files *files)
{
    hm_setup_file_fini(&files->node);
    hm_setup_file_fini(&files->sites);
    hm_setup_file_fini(&files->snippet);
}

static bool has_changes(const struct generated_files *files)
{
    return hm_setup_file_was_written(&files->node) || hm_setup_file_was_written(&files->sites) ||
           hm_setup_file_was_written(&files->snippet);
}

static void revert_files(const struct generated_files *files)
{
    hm_setup_revert(&files->node);
    hm_setup_revert(&files->sites);
    hm_setup_revert(&files->snippet);
}

/* Writes the files and tests them with nginx. After a failure, the files are as before. */
static int put_files(struct hm_setup_steps *steps, struct generated_files *files)
{
    const struct hm_nginx_install *nginx = &steps->plan->nginx;
    HM_LOCAL(hm_buf, text);
    hm_setup_write_nginx_node(steps->plan, &text);
    int code = hm_setup_write_file(steps, nginx->files.node, &text, &files->node);
    if (code == EXIT_OK) {
        hm_buf_clear(&text);
        hm_setup_write_nginx_sites(steps->plan, &text);
        code = hm_setup_write_file(steps, nginx->files.sites, &text, &files->sites);
    }
    if (code == EXIT_OK) {
        hm_buf_clear(&text);
        hm_setup_write_nginx_snippet(steps->plan, &text);
        code = hm_setup_write_file(steps, nginx->files.snippet, &text, &files->snippet);
        (void)mkdir(nginx->files.includes, 0755); /* nginx also starts without the directory */
    }
    if (code == EXIT_OK && has_changes(files) && !accepts_files(nginx)) {
        code = EXIT_FAILED;
    }
    if (code != EXIT_OK) {
        revert_files(files);
    }
    return code;
}

/* ---- start and reload ---- */

static bool has_default_site(void)
{
    HM_LOCAL(hm_buf, site);
    return hm_text_read(DEFAULT_SITE, &site) && memmem(site.data, site.size, "listen 80", 9);
}

/* True if no other web server uses nginx's port. */
static bool is_port_free(const struct hm_setup_plan *plan)
{
    struct hm_port_owner owners[8];
    size_t count = hm_port_owners(plan->http_port, owners, HM_COUNT(owners));
    for (size_t i = 0; i < count; i++) {
        bool local = hm_addr_is_loopback(&owners[i].addr);
        if (owners[i].tcp && !local && strncmp(owners[i].program, "nginx", 5) != 0) {
            HM_LOCAL(hm_buf, who);
            hm_port_owner_describe(&owners[i], &who);
            const bool removes_default = plan->http_port == 80 && has_default_site();
            hm_print_error("the HTTP port for nginx is in use by %s. Stop that process, or choose "
                           "another port:\n"
                           "  %s%s --http-port 8080%s",
                           hm_buf_text(&who), removes_default ? "rm " DEFAULT_SITE "; " : "",
                           plan->request->resume_command,
                           removes_default ? "  # deletes the entry that enables the default site"
                                           : "");
            return false;
        }
    }
    return true;
}

int hm_setup_step_nginx_preflight(struct hm_setup_steps *steps)
{
    const struct hm_setup_plan *plan = steps->plan;
    bool checks = !plan->configured && (plan->roles & HM_SETUP_NGINX);
    return !checks || (is_port_free(plan) && has_includes(plan)) ? EXIT_OK : EXIT_FAILED;
}

/* Moves the nginx node's data away if it would prevent joining: it belongs to another cluster
 * (as after `apt purge hivemind`), its key is revoked in the backup, or another machine uses its
 * identity. */
static int leave_old_cluster(struct hm_setup_steps *steps)
{
    const struct hm_setup_plan *plan = steps->plan;
    uint64_t was = hm_setup_read_cluster(HM_SETUP_NGINX_DATA "/node");
    uint64_t is = hm_setup_has_daemon(plan)
                      ? hm_setup_read_cluster((const char *)plan->location.data.data)
                      : plan->request->cluster;
    struct hm_buf error = {0};
    struct hm_key seed;
    HM_LOCAL(hm_buf, unreadable); /* discarded: the setup step for the key reports this error */
    bool is_revoked =
        plan->request->backup && !plan->votes &&
        hm_setup_read_node_key(HM_SETUP_NGINX_DATA "/node", &seed, &unreadable) == HM_OK &&
        hm_restore_is_revoked(plan->request->backup, &seed);
    hm_key_wipe(&seed);
    bool is_clone = hm_setup_has_daemon(plan) && hm_setup_is_nginx_clone();
    if (!is_revoked && !is_clone && (was == 0 || is == 0 || was == is)) {
        return EXIT_OK;
    }
    /* An nginx with a node would write the data again. Any other nginx keeps serving its sites. */
    bool has_node = plan->nginx.is_member || hm_control_find_nginx(NULL);
    return !has_node || hm_succeeded_or_report(hm_unit_run_verb("stop", NULL, UNIT, &error), &error)
               ? hm_setup_quarantine(HM_SETUP_NGINX_DATA)
               : EXIT_FAILED;
}

/* Prints why nginx does not start. systemd only reports a failure; the reason is in the journal
 * since `start`. */
static void print_failure(const struct hm_buf *error, const struct timespec *start)
{
    char since[32];
    const char *const argv[] = {"journalctl", "--quiet",      "--no-pager", "--output=cat",
                                since,        "--unit=" UNIT, NULL};
    HM_LOCAL(hm_program_result, result);
    snprintf(since, sizeof since, "--since=@%lld", (long long)start->tv_sec);
    bool has_reason = hm_program_run(argv, JOURNAL_MS, &result) == HM_OK &&
                      memmem(result.output.data, result.output.size, "[emerg]", 7);
    struct hm_bytes why = has_reason ? hm_nginx_find_reason(&result.output) : (struct hm_bytes){0};
    if (has_reason) {
        bool port_80 = memmem(why.data, why.size, ":80 failed", 10) && has_default_site();
        hm_print_error("nginx failed to start: %.*s%s", HM_TEXT(why),
                       port_80 ? ". The default nginx site listens on port 80; disable it with:\n"
                                 "  rm " DEFAULT_SITE "  # deletes the entry that enables the site"
                               : "");
    } else {
        hm_print_error("%.*s\n"
                       "For details, run:\n"
                       "  journalctl -u nginx",
                       HM_TEXT(*error));
    }
}

/* Returns the process ID of the nginx node, or 0 if it is unknown. */
static int find_node_pid(const struct hm_setup_plan *plan)
{
    HM_LOCAL(hm_buf, path);
    struct hm_control_client client;
    pid_t pid = 0;
    hm_control_path(hm_setup_name_nginx(plan).text, &path);
    if (hm_control_connect(hm_buf_text(&path), &client, NULL) == HM_OK) {
        pid = hm_control_listener_pid(&client);
        hm_control_close(&client);
    }
    return pid;
}

/* Starts nginx, or reloads it, which loses no requests. Also reloads if nginx is older than the
 * files, or if its node is not running or has left the cluster, because an earlier run may have
 * been interrupted. Sets `old_node_pid` to the node that the reload replaces, or to 0. */
static int start_nginx(struct hm_setup_steps *steps, bool changed, int *old_node_pid)
{
    const struct hm_nginx_install *nginx = &steps->plan->nginx;
    const char *const files[] = {nginx->files.node,
                                 nginx->files.sites,
                                 nginx->files.snippet,
                                 HM_SETUP_KEY,
                                 HM_SETUP_NGINX_DATA "/node/" HM_NODE_ENDORSEMENT_FILE,
                                 NULL};
    struct hm_unit unit;
    HM_LOCAL(hm_buf, error);
    enum hm_status status = HM_OK;
    struct timespec now;
    clock_gettime(CLOCK_REALTIME, &now);
    hm_unit_query(UNIT, &unit);
    bool active = strcmp(unit.active, "active") == 0;
    int master = active ? unit.pid : hm_nginx_find_master(nginx);
    enum hm_status node = hm_setup_query_nginx(steps->plan, NULL);
    changed = changed || node == HM_REMOVED || node == HM_UNREACHABLE ||
              hm_process_is_older(master, true, files);
    *old_node_pid = master && changed && node != HM_UNREACHABLE ? find_node_pid(steps->plan) : 0;
    if (!active && master) { /* nginx was started by hand, or by a unit with another name */
        if (changed && kill(master, SIGHUP) == 0) {
            hm_setup_print(steps, "reloaded nginx");
        }
        return EXIT_OK;
    }
    if (!unit.known && !unit.file[0]) {
        hm_print_error("cannot start nginx: systemd has no unit " UNIT ". Start nginx with:\n"
                       "  %s",
                       nginx->binary);
        return EXIT_FAILED;
    }
    if (!active || !unit.enabled) {
        status = hm_unit_run_verb("enable", "--now", UNIT, &error);
    }
    if (status == HM_OK && active && changed) {
        status = hm_unit_run_verb("reload", NULL, UNIT, &error);
    }
    if (status != HM_OK) {
        print_failure(&error, &now);
    } else if (!active || changed) {
        hm_setup_print(steps, active ? "reloaded " UNIT : "started " UNIT);
    }
    return status == HM_OK ? EXIT_OK : EXIT_FAILED;
}

/* Checks that the virtual hosts are served at this machine's address. nginx prefers server
 * blocks that listen on a specific address to wildcard listeners. */
static bool has_local_address(const struct hm_setup_plan *plan)
{
    struct hm_http_reply reply;
    struct hm_addr own = plan->own;
    own.port = plan->http_port;
    /* Just after a reload, workers with the old configuration may still respond. */
    hm_ms until = hm_now_ms() + RELOADED_MS;
    do {
        reply = (struct hm_http_reply){0};
        if (!hm_route_is_own(&own) ||
            hm_http_probe_status(&own, HM_SETUP_NGINX_STATUS, HM_SETUP_NGINX_ALIVE, READY_MS,
                                 &reply) != HM_OK) {
            return true;
        }
    } while (reply.code != ALIVE_CODE && hm_now_ms() < until && poll(NULL, 0, POLL_MS) == 0);
    if (reply.code != ALIVE_CODE) {
        hm_print_error("the cluster's virtual hosts are not served at %s, because another nginx "
                       "server block receives all requests there. If its `listen` directive has a "
                       "host name, replace the name with the IP address",
                       HM_ADDR_TEXT(&own));
    }
    return reply.code == ALIVE_CODE;
}

/* Appends the last fatal error in the log of the running nginx, including its time. Lines are
 * matched from their start, because the rest of a line can contain text from a client. */
static void find_last_emergency(const struct hm_nginx_install *nginx, struct hm_buf *out)
{
    HM_LOCAL(hm_buf, log);
    hm_nginx_read_log_tail(hm_nginx_find_master(nginx), &log);
    struct hm_bytes rest = hm_buf_view(&log), line, last = {0};
    while (hm_text_line(&rest, &line)) {
        struct hm_bytes words = line;
        (void)hm_text_word(&words); /* the date */
        (void)hm_text_word(&words); /* the time */
        /* This summary follows the errors that name the address. */
        bool is_summary = memmem(line.data, line.size, BIND_SUMMARY, strlen(BIND_SUMMARY));
        if (hm_text_is(hm_text_word(&words), "[emerg]") && !is_summary) {
            last = line;
        }
    }
    hm_buf_append(out, last.data, last.size);
}

/* Like find_last_emergency, but returns true only if the error differs from `earlier`. */
static bool find_new_emergency(const struct hm_nginx_install *nginx, const struct hm_buf *earlier,
                               struct hm_buf *out)
{
    find_last_emergency(nginx, out);
    return out->size && !hm_bytes_equal(hm_buf_view(out), hm_buf_view(earlier));
}

/* Returns true if nginx logs a fatal error instead of starting a new node. */
static bool has_reload_failed(const struct hm_setup_plan *plan, int old_node_pid,
                              const struct hm_buf *earlier)
{
    HM_LOCAL(hm_buf, emergency);
    for (hm_ms end = hm_now_ms() + RELOAD_RESULT_MS; hm_now_ms() < end; poll(NULL, 0, POLL_MS)) {
        int node_pid = find_node_pid(plan);
        /* The master process opens the node's socket before the reload has succeeded. */
        if (node_pid && node_pid != old_node_pid &&
            node_pid != hm_nginx_find_master(&plan->nginx)) {
            return false;
        }
    }
    return find_new_emergency(&plan->nginx, earlier, &emergency);
}

/* Prints why nginx is not ready. `earlier` is the result of find_last_emergency before the reload,
 * whose failure nginx reports only in its log. */
static void report_unready(const struct hm_setup_plan *plan, const struct hm_buf *earlier)
{
    HM_LOCAL(hm_buf, why);
    HM_LOCAL(hm_buf, emergency);
    enum hm_status status = hm_setup_query_nginx(plan, &why);
    if (find_new_emergency(&plan->nginx, earlier, &emergency)) {
        bool is_port_taken = strstr(hm_buf_text(&emergency), "bind()");
        hm_print_error("nginx failed to reload: %.*s%s", HM_TEXT(hm_nginx_find_reason(&emergency)),
                       is_port_taken ? ". If nginx itself listens on that port at a specific "
                                       "address, stop nginx before you resume the setup"
                                     : "");
    } else if (status == HM_DENIED) {
        hm_print_error("%s", hm_buf_text(&why));
    } else if (status == HM_NAME_TAKEN || status == HM_NOT_FOUND) {
        hm_print_error("the nginx node cannot join the cluster: %s%s", hm_buf_text(&why),
                       plan->request->backup && status == HM_NAME_TAKEN
                           ? ". If that is the nginx node of the lost machine, remove it with "
                             "`hivemind revoke`"
                           : "");
    } else {
        hm_print_error(
            "nginx is running, but has not loaded the service catalog after %d s. "
            "Check the nginx error log, and that the other nodes can reach UDP and TCP port %d",
            READY_MS / 1000, HM_NGINX_PORT);
    }
}

/* Waits for a reload that the user may just have started. Returns true if nginx runs a node, and
 * has loaded the generated files. */
static bool await_manual_reload(const struct hm_nginx_install *nginx)
{
    const char *const files[] = {nginx->files.node, nginx->files.sites, nginx->files.snippet, NULL};
    for (hm_ms end = hm_now_ms() + RELOAD_RESULT_MS; hm_now_ms() < end; poll(NULL, 0, POLL_MS)) {
        if (hm_control_find_nginx(NULL) &&
            !hm_process_is_older(hm_nginx_find_master(nginx), true, files)) {
            return true;
        }
    }
    return false;
}

/* Verifies a running nginx on a machine without systemd, where the user starts and reloads nginx.
 */
static int verify_manual_start(const struct hm_setup_plan *plan, bool is_edited,
                               const struct hm_buf *earlier)
{
    if (!await_manual_reload(&plan->nginx)) {
        hm_print_error("nginx is running, but has not loaded Hivemind's configuration. If you have "
                       "already reloaded nginx, check its error log. Otherwise, run:\n"
                       "  nginx -s reload");
        return EXIT_FAILED;
    }
    if (!hm_setup_await_nginx(plan, is_edited, READY_MS)) {
        report_unready(plan, earlier);
        return EXIT_FAILED;
    }
    return EXIT_OK;
}

/* Prepares the data directory and the key with which the nginx node joins. */
static int prepare_node(struct hm_setup_steps *steps)
{
    int code = steps->plan->systemd ? leave_old_cluster(steps) : EXIT_OK;
    return code == EXIT_OK ? hm_setup_give_nginx_key(steps->plan) : code;
}

/* Makes nginx use the files, and waits until its node has the service catalog. */
static int activate_files(struct hm_setup_steps *steps, const struct generated_files *files,
                          bool needs_reload)
{
    const struct hm_setup_plan *plan = steps->plan;
    bool is_edited = files->sites.previous_state == HM_GENERATED_EDITED;
    HM_LOCAL(hm_buf, earlier);
    hm_setup_await_reports(plan);
    find_last_emergency(&plan->nginx, &earlier);
    if (!plan->systemd) {
        steps->needs_manual_start =
            steps->needs_manual_start || needs_reload || !hm_setup_await_nginx(plan, true, 0);
        return steps->needs_manual_start ? EXIT_OK : verify_manual_start(plan, is_edited, &earlier);
    }
    int old_node_pid;
    int code = start_nginx(steps, needs_reload, &old_node_pid);
    /* A reload is asynchronous. The old node reports that it is ready until the reload succeeds. */
    if (code == EXIT_OK &&
        (has_reload_failed(plan, old_node_pid, &earlier) || !hm_setup_await_end(old_node_pid) ||
         !hm_setup_await_nginx(plan, is_edited, READY_MS))) {
        report_unready(plan, &earlier);
        return EXIT_FAILED;
    }
    return code == EXIT_OK && !is_edited && !has_local_address(plan) ? EXIT_FAILED : code;
}

/* Writes and activates the files. */
static int configure_nginx(struct hm_setup_steps *steps)
{
    const struct hm_setup_plan *plan = steps->plan;
    HM_LOCAL(generated_files, files);
    bool was_running = hm_nginx_find_master(&plan->nginx) != 0;
    int code = put_files(steps, &files);
    if (code != EXIT_OK) {
        return code;
    }
    code = prepare_node(steps);
    if (code == EXIT_OK) {
        bool has_new_secrets = plan->request->backup_key && hm_setup_restore_nginx_secrets(plan);
        if (has_new_secrets) {
            hm_setup_print(steps, "restored the secrets that decrypt the TLS keys");
        }
        code = activate_files(steps, &files, has_new_secrets || has_changes(&files));
    }
    /* The previous files of a stopped member may be obsolete, as during `join --move`. */
    bool has_previous = was_running || files.node.previous_state == HM_GENERATED_MISSING;
    if (code != EXIT_OK && has_changes(&files) && has_previous) {
        revert_files(&files);
        int master = hm_nginx_find_master(&plan->nginx);
        if (master) {
            (void)kill(master, SIGHUP);
        }
        hm_print_error("nginx has its previous configuration again");
    }
    return code;
}

int hm_setup_step_nginx(struct hm_setup_steps *steps)
{
    const struct hm_setup_plan *plan = steps->plan;
    if (!(plan->roles & HM_SETUP_NGINX)) {
        return EXIT_OK;
    }
    if (!is_port_free(plan) || !has_includes(plan)) {
        return EXIT_FAILED;
    }
    /* The start of the node derives its blocks meanwhile, which would load half of the files. */
    HM_AUTO_CLOSE int lock = hm_reload_lock_take();
    return lock < 0 ? EXIT_FAILED : configure_nginx(steps);
}
