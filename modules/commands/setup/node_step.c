/* Step that starts the node, and waits until it answers. */
#include "core/base/words.h"
#include "core/io/machine/program.h"
#include "core/io/machine/systemd.h"
#include "core/plugin_host/command_line/cli.h"
#include "modules/commands/setup/steps.h"
#include "modules/lib/installed_software/process_age.h"
#include "modules/lib/installer/service_readiness.h"

#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#define READY_MS  30000 /* allows for a busy machine or cluster */
#define LOST_MS   2000  /* a node that has lost its data reports that immediately */
#define DNS_MS    10000
#define RELOAD_MS 180000 /* includes the wait for the lock */

/* Rejects a configuration that needs port 53 while another DNS server uses that port. */
static int check_dns_port(const struct hm_setup_plan *plan)
{
    if (!plan->configured || !(plan->roles & HM_SETUP_DNS) || !hm_addr_is_none(&plan->listen) ||
        hm_addr_is_none(&plan->busy.addr) || hm_setup_node_runs(plan)) {
        return EXIT_OK;
    }
    HM_LOCAL(hm_buf, who);
    hm_port_owner_describe(&plan->busy, &who);
    hm_print_error(
        "the node's DNS port is in use by %s. To move the node to another port and have "
        "that server forward your zones to it, run:\n"
        "  mkdir -p " HM_SETUP_DIRECTORY "/conf.d; echo 'dns: {listen: [\"%s:%u\"]}' > %s; %s",
        hm_buf_text(&who), plan->own.family == 4 ? "0.0.0.0" : "[::]", hm_setup_free_dns_port(),
        HM_SETUP_DROP_IN("dns-port.yaml"), plan->request->resume_command);
    return EXIT_FAILED;
}

int hm_setup_step_port(struct hm_setup_steps *steps)
{
    const struct hm_setup_plan *plan = steps->plan;
    struct hm_port_owner owners[8];
    struct hm_addr wanted = plan->own;
    wanted.port = HM_DAEMON_PORT;
    if (!hm_setup_has_daemon(plan) || (!plan->systemd && hm_setup_node_runs(plan))) {
        return EXIT_OK;
    }
    size_t count = hm_port_owners(HM_DAEMON_PORT, owners, HM_COUNT(owners));
    for (size_t i = 0; i < count; i++) {
        if (hm_port_lookup_blocks(&owners[i].addr, &wanted) &&
            strcmp(owners[i].unit, HM_SETUP_UNIT) != 0) {
            HM_LOCAL(hm_buf, who);
            hm_port_owner_describe(&owners[i], &who);
            hm_print_error("the node's port is in use by %s. If that is a Hivemind node, check it "
                           "with `hivemind status`. To replace it, stop it first:\n"
                           "  systemctl disable --now %s",
                           hm_buf_text(&who), owners[i].unit[0] ? owners[i].unit : "UNIT");
            return EXIT_FAILED;
        }
    }
    return check_dns_port(plan);
}

bool hm_setup_find_custom_prefix(struct hm_buf *out)
{
    char prefix[PATH_MAX];
    HM_LOCAL(hm_buf, unit);
    char *last_slash = hm_program_directory(prefix) ? strrchr(prefix, '/') : NULL;
    if (!last_slash) {
        return false;
    }
    *last_slash = '\0';
    hm_buf_printf(&unit, "%s/lib/systemd/system/" HM_SETUP_UNIT, prefix);
    bool is_standard = strcmp(prefix, "/usr") == 0 || strcmp(prefix, "/usr/local") == 0;
    if (is_standard || access(hm_buf_text(&unit), F_OK) != 0) {
        return false;
    }
    hm_text_put_word(out, prefix);
    return true;
}

int hm_setup_step_prefix(struct hm_setup_steps *steps)
{
    HM_LOCAL(hm_buf, prefix);
    struct hm_unit unit;
    if (!steps->plan->systemd || !hm_setup_has_daemon(steps->plan) ||
        !hm_setup_find_custom_prefix(&prefix)) {
        return EXIT_OK;
    }
    hm_unit_query(HM_SETUP_UNIT, &unit);
    if (unit.known) {
        return EXIT_OK;
    }
    hm_print_error(
        "cannot set up the node: Hivemind is installed in %s, where systemd does not find its "
        "units. To copy the files to /usr/local, run:\n"
        "  (cd %s && cp -R --preserve=mode bin lib share /usr/local) && systemctl daemon-reload",
        hm_buf_text(&prefix), hm_buf_text(&prefix));
    return EXIT_FAILED;
}

void hm_setup_reload_node(const struct hm_setup_plan *plan)
{
    struct hm_buf error = {0};
    struct hm_port_owner owner;
    if (!hm_setup_node_runs(plan)) {
        return;
    }
    if (plan->systemd) {
        (void)hm_succeeded_or_report(hm_unit_run_verb("reload", NULL, HM_SETUP_UNIT, &error),
                                     &error);
    } else if (hm_port_owners(HM_DAEMON_PORT, &owner, 1) == 1 && owner.pid > 0 &&
               strcmp(owner.program, "hivemind") == 0) {
        (void)kill(owner.pid, SIGHUP);
    }
}

int hm_setup_derive_blocks(const struct hm_setup_plan *plan)
{
    const char *const argv[] = {"/proc/self/exe", "reload", "--if-blocks", "-c",
                                HM_SETUP_FILE,    NULL};
    HM_LOCAL(hm_program_result, result);
    if (!hm_setup_has_daemon(plan)) {
        return EXIT_OK;
    }
    bool has_ended = hm_program_run(argv, RELOAD_MS, &result) == HM_OK;
    for (struct hm_bytes rest = hm_buf_view(&result.output), line; hm_text_line(&rest, &line);) {
        printf("  %.*s\n", HM_TEXT(line));
    }
    if (has_ended && result.exit_code == EXIT_OK) {
        return EXIT_OK;
    }
    fflush(stdout);
    if (plan->request->backup_directory) {
        hm_print_error("cannot restore all services of the configuration. Correct the cause above");
        return EXIT_FAILED;
    }
    hm_print_error("warning: some services of the configuration are not applied. Correct the "
                   "cause, then run `hivemind reload`");
    return EXIT_OK;
}

/* True if the node was started before its configuration or key was changed. */
static bool is_outdated(const struct hm_setup_plan *plan, int pid)
{
    HM_LOCAL(hm_buf, endorsement);
    hm_buf_printf(&endorsement, "%s/" HM_NODE_ENDORSEMENT_FILE,
                  (const char *)plan->location.data.data);
    const char *const files[] = {HM_SETUP_FILE,
                                 HM_SETUP_DROP_IN(HM_SETTINGS_DROP_IN_PATTERN),
                                 HM_SETUP_KEY,
                                 HM_SETUP_VIP_RIGHTS,
                                 hm_buf_text(&endorsement),
                                 NULL};
    return hm_process_is_older(pid, false, files);
}

static int start_unit(struct hm_setup_steps *steps)
{
    struct hm_unit unit;
    struct hm_buf error = {0};
    hm_unit_query(HM_SETUP_UNIT, &unit);
    if (!unit.known) {
        hm_print_error("systemd unit " HM_SETUP_UNIT " not found. Install the hivemind package (or "
                       "run `./build.sh install /usr`), then run:\n"
                       "  systemctl daemon-reload");
        return EXIT_FAILED;
    }
    bool is_active = strcmp(unit.active, "active") == 0 || strcmp(unit.active, "activating") == 0;
    bool outdated = is_active && is_outdated(steps->plan, unit.pid);
    enum hm_status status = HM_OK;
    if (!unit.enabled) {
        status = hm_unit_run_verb("enable", NULL, HM_SETUP_UNIT, &error);
    }
    if (status == HM_OK && (!is_active || outdated)) { /* for a restart systemd keeps the sockets */
        status =
            hm_unit_run_verb(outdated ? "restart" : "start", "--no-block", HM_SETUP_UNIT, &error);
    }
    if (status == HM_OK && outdated) { /* the old process must not answer the readiness check */
        hm_setup_await_end(unit.pid);
    }
    if (!hm_succeeded_or_report(status, &error)) {
        return EXIT_FAILED;
    }
    if (outdated) {
        hm_setup_print(steps, "restarted " HM_SETUP_UNIT " to load the changed files");
    } else if (!is_active || !unit.enabled) {
        hm_setup_print(steps, is_active ? "enabled " HM_SETUP_UNIT : "started " HM_SETUP_UNIT);
    }
    return EXIT_OK;
}

bool hm_setup_start_backups(void)
{
    struct hm_unit unit;
    struct hm_buf error = {0};
    hm_unit_query(HM_SETUP_TIMER, &unit);
    if (strcmp(unit.file, "disabled") != 0 ||
        !hm_succeeded_or_report(hm_unit_run_verb("enable", "--now", HM_SETUP_TIMER, &error),
                                &error)) {
        return false;
    }
    puts("  enabled " HM_SETUP_TIMER " for daily backups to " HM_SETUP_BACKUPS);
    return true;
}

void hm_setup_stop_backups(void)
{
    struct hm_unit unit;
    struct hm_buf error = {0};
    hm_unit_query(HM_SETUP_TIMER, &unit);
    if (unit.enabled) {
        (void)hm_succeeded_or_report(hm_unit_run_verb("disable", "--now", HM_SETUP_TIMER, &error),
                                     &error);
    }
}

static int await_node(const struct hm_setup_plan *plan)
{
    HM_LOCAL(hm_buf, why);
    uint32_t timeout_ms = plan->lost ? LOST_MS : READY_MS;
    int code = EXIT_OK;
    if (!hm_setup_await_node(plan, timeout_ms, &why)) {
        hm_print_error("the node is not ready: %s\n"
                       "To find the cause, run:\n"
                       "  hivemind doctor",
                       hm_buf_text(&why));
        code = EXIT_FAILED;
    } else if (plan->roles & HM_SETUP_DNS && !hm_setup_await_dns(plan, &plan->dns, DNS_MS)) {
        hm_print_error(
            "the node is running, but its DNS server does not respond at %s. Check the log:\n"
            "  journalctl -u hivemind",
            HM_ADDR_TEXT(&plan->dns));
        code = EXIT_FAILED;
    }
    return code;
}

/* True unless the running node is older than its files. Without systemd the user must restart
 * it. */
static bool has_current_files(const struct hm_setup_plan *plan)
{
    struct hm_port_owner owner;
    bool outdated = hm_port_owners(HM_DAEMON_PORT, &owner, 1) == 1 && is_outdated(plan, owner.pid);
    if (outdated) {
        printf("  stop the running node (pid %d): its files have changed since it started\n",
               owner.pid);
    }
    return !outdated;
}

int hm_setup_step_node(struct hm_setup_steps *steps)
{
    if (!hm_setup_has_daemon(steps->plan)) {
        return EXIT_OK;
    }
    if (steps->plan->systemd) {
        int code = start_unit(steps);
        if (code == EXIT_OK) {
            code = await_node(steps->plan);
        }
        /* A backup of a half-restored machine must not replace the good backup, so a restore
         * enables the timer itself, at its end. */
        if (code == EXIT_OK && steps->plan->roles & HM_SETUP_CONTROL &&
            !steps->plan->request->backup_directory && hm_setup_start_backups()) {
            steps->changes++;
        }
        return code;
    }
    steps->needs_manual_start = !hm_setup_node_runs(steps->plan) || !has_current_files(steps->plan);
    return steps->needs_manual_start ? EXIT_OK : await_node(steps->plan);
}
