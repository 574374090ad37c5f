/* Checks of the node's process, and of the unit that runs it. */
#include "modules/commands/doctor/checks.h"
#include "modules/commands/node/commands.h"

#include "core/base/release.h"
#include "core/io/machine/program.h"
#include "core/io/machine/systemd.h"
#include "core/io/os/directory_listing.h"
#include "core/io/os/text_file.h"
#include "modules/lib/installed_software/nginx_install.h"
#include "modules/lib/installed_software/package_manager.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define JOURNAL_MS 5000u

/* ---- running ---- */

/* Appends the last log line of the unit, which says why the node ended. Appends nothing if this
 * user cannot read the journal. */
static void append_last_log_line(const struct hm_doctor *doctor, struct hm_buf *out)
{
    const char *const journal[] = {"journalctl", "-u", doctor->unit,     "-n", "1", "-o", "cat",
                                   "--no-pager", "-q", "_COMM=hivemind", NULL};
    HM_LOCAL(hm_program_result, result);
    if (hm_program_run(journal, JOURNAL_MS, &result) == HM_OK && result.exit_code == 0) {
        struct hm_bytes text = hm_buf_view(&result.output);
        struct hm_bytes line;
        if (hm_text_line(&text, &line) && line.size &&
            !hm_bytes_has_prefix(
                line, hm_bytes_of_text("ts="))) { /* a regular log line, not the fatal error */
            hm_buf_printf(out, ". Fix this error first: %.*s", HM_TEXT(line));
        }
    }
}

static bool is_masked(const struct hm_doctor *doctor)
{
    return strncmp(doctor->unit_enabled, "masked", 6) == 0;
}

/* Returns true if the unit is stopped and disabled, which must be deliberate. */
static bool is_disabled(const struct hm_doctor *doctor)
{
    return !doctor->pid && *doctor->unit && strcmp(doctor->unit_state, "inactive") == 0 &&
           strcmp(doctor->unit_enabled, "disabled") == 0;
}

void hm_check_running(struct hm_doctor *doctor)
{
    HM_LOCAL(hm_buf, why);
    if (!*doctor->file && !doctor->pid) {
        if (hm_control_find_nginx(NULL)) {
            return; /* a machine may run only the nginx node */
        }
        struct hm_nginx_install nginx;
        if (hm_nginx_find(&nginx) && nginx.is_member) {
            hm_doctor_problem(doctor, "the node in nginx is not running, and this machine has no "
                                      "other node");
            hm_doctor_fix(doctor, "# start nginx; if nginx is restarting, check again shortly");
            return;
        }
        hm_doctor_problem(doctor,
                          "no node is set up on this machine: " HM_DOCTOR_FILE " is missing");
        hm_doctor_fix_no_node(doctor);
    } else if (!doctor->pid && access(doctor->file, F_OK) != 0 &&
               hm_doctor_has_problem(doctor, "configuration")) {
        return; /* the node cannot start without the file, which is already reported as missing */
    } else if (!doctor->pid && is_masked(doctor)) {
        hm_doctor_problem(doctor, "the node is not running: %s is masked and cannot be started",
                          doctor->unit);
        hm_doctor_fix(doctor, "systemctl unmask %s && systemctl enable --now %s", doctor->unit,
                      doctor->unit);
    } else if (is_disabled(doctor)) {
        hm_doctor_problem(doctor, "the node is not running: %s was stopped and disabled",
                          doctor->unit);
        hm_doctor_fix(doctor,
                      hm_package_is_installed("hivemind")
                          ? "# to remove Hivemind and its nginx module permanently: apt purge "
                            "hivemind libnginx-mod-http-hivemind  # deletes the configuration, the "
                            "keys and the data"
                          : "# to remove Hivemind permanently, see `hivemind help uninstall`");
        hm_doctor_fix(doctor, "# to start the node again:");
        hm_doctor_fix(doctor, "systemctl enable --now %s", doctor->unit);
    } else if (!doctor->pid && *doctor->unit) {
        /* An inactive unit was stopped deliberately, so its last log line explains nothing. */
        if (strcmp(doctor->unit_state, "inactive") != 0) {
            append_last_log_line(doctor, &why);
        }
        hm_doctor_problem(doctor, "the node is not running: the state of %s is %s%s", doctor->unit,
                          *doctor->unit_state ? doctor->unit_state : "inactive", hm_buf_text(&why));
        hm_doctor_fix_start(doctor);
    } else if (!doctor->pid) {
        hm_doctor_problem(doctor, "the node configured in %s is not running", doctor->file);
        hm_doctor_fix_start(doctor);
    } else if (!doctor->answers && (*doctor->refused || !doctor->has_settings)) {
        hm_doctor_skip(
            doctor, "cannot query the running node (pid %d): %s", doctor->pid,
            *doctor->refused
                ? doctor->refused
                : "its configuration is unreadable, so the path of its control socket is unknown");
    } else if (!doctor->answers && !doctor->status.details_count) {
        hm_doctor_problem(doctor,
                          "the node (pid %d) is unresponsive, or its control socket was removed",
                          doctor->pid);
        hm_doctor_fix_restart(doctor);
    }
}

/* ---- start at boot ---- */

void hm_check_enabled(struct hm_doctor *doctor)
{
    if (*doctor->unit && strcmp(doctor->unit_enabled, "disabled") == 0 && !is_disabled(doctor)) {
        hm_doctor_problem(doctor, "%s is not enabled, so the node does not start at boot",
                          doctor->unit);
        hm_doctor_fix(doctor, "systemctl enable %s", doctor->unit);
    }
}

/* ---- reload ---- */

/* Finds a configuration file that is newer than the node's last reload. */
static bool find_newer(const struct hm_doctor *doctor, uint64_t read_ms, char newer[PATH_MAX])
{
    HM_LOCAL(hm_buf, pattern);
    HM_AUTO(globfree) glob_t drop_ins = {0};
    bool found = false;
    hm_settings_directory(doctor->file, newer);
    hm_buf_printf(&pattern, "%s/" HM_SETTINGS_DROP_IN_PATTERN, newer);
    glob(hm_buf_text(&pattern), 0, NULL, &drop_ins);
    for (size_t i = 0; i <= drop_ins.gl_pathc && !found; i++) {
        struct stat about;
        snprintf(newer, PATH_MAX, "%s", i ? drop_ins.gl_pathv[i - 1] : doctor->file);
        found = stat(newer, &about) == 0 &&
                (uint64_t)about.st_mtim.tv_sec * 1000 + (uint64_t)about.st_mtim.tv_nsec / 1000000 >
                    read_ms;
    }
    return found;
}

/* Returns true if the file has changes that a reload cannot apply. */
static bool needs_restart(const struct hm_doctor *doctor)
{
    char path[PATH_MAX];
    HM_LOCAL(hm_buf, keys);
    return realpath(doctor->file, path) &&
           hm_query_restarts((const char *)doctor->location.control.data, path, &keys) == HM_OK &&
           keys.size > 0;
}

void hm_check_reload(struct hm_doctor *doctor)
{
    uint64_t read_ms = hm_doctor_number(doctor, "config.read_ms");
    uint64_t keys = hm_doctor_number(doctor, "config.restart_keys");
    char newer[PATH_MAX];
    if (!read_ms || !doctor->has_settings || hm_doctor_has_problem(doctor, "clock")) {
        return; /* the comparison needs a load time and a correct clock */
    }
    if (find_newer(doctor, read_ms, newer)) {
        hm_doctor_problem(doctor, "%s has changed since the node loaded it", newer);
        if (needs_restart(doctor)) {
            hm_doctor_fix_restart(doctor);
        } else {
            hm_doctor_fix_reload(doctor);
        }
    } else if (keys) {
        hm_doctor_problem(doctor, "a restart is required to apply %llu change%s in %s",
                          (unsigned long long)keys, keys == 1 ? "" : "s", doctor->file);
        hm_doctor_fix_restart(doctor);
    }
}

/* ---- incomplete upgrades ---- */

void hm_check_packages(struct hm_doctor *doctor)
{
    HM_LOCAL(hm_buf, packages);
    if (hm_package_find_mixed_releases(&packages)) {
        hm_doctor_problem(doctor, "this machine has packages of different releases: %s",
                          hm_buf_text(&packages));
        hm_doctor_fix(doctor,
                      HM_PACKAGE_UPGRADE_COMMAND "  # for a rollback, see `hivemind help upgrade`");
    }
}

enum executable_state : uint8_t { EXECUTABLE_UNKNOWN, EXECUTABLE_CURRENT, EXECUTABLE_REPLACED };

static enum executable_state read_executable_state(int pid)
{
    char path[64];
    char program[PATH_MAX] = "";
    snprintf(path, sizeof path, "/proc/%d/exe", pid);
    ssize_t size = readlink(path, program, sizeof program - 1);
    if (size < 0) {
        return EXECUTABLE_UNKNOWN;
    }
    bool is_replaced = size > 10 && strcmp(program + size - 10, " (deleted)") == 0;
    return is_replaced ? EXECUTABLE_REPLACED : EXECUTABLE_CURRENT;
}

static void check_node_executable(struct hm_doctor *doctor)
{
    const char *release = hm_doctor_status_field(doctor, "release");
    if (!doctor->pid) {
        return;
    }
    const enum executable_state state = read_executable_state(doctor->pid);
    if (state == EXECUTABLE_REPLACED || (release && strcmp(release, HM_VERSION) != 0)) {
        char what[96] = "an executable that has since been replaced";
        if (release && strcmp(release, HM_VERSION) != 0) {
            snprintf(what, sizeof what, "release %s, but " HM_VERSION " is installed", release);
        }
        hm_doctor_problem(doctor, "the node (pid %d) is running %s", doctor->pid, what);
        hm_doctor_fix_restart(doctor);
    } else if (state == EXECUTABLE_UNKNOWN && !release) {
        hm_doctor_skip(doctor, "only root can see which executable the node is running");
    }
}

static bool is_hivemind_program(int pid)
{
    HM_LOCAL(hm_buf, name);
    return hm_text_read_proc(pid, "comm", &name) &&
           (strcmp(hm_buf_text(&name), "hivemind\n") == 0 ||
            strcmp(hm_buf_text(&name), "hivemind-lite\n") == 0);
}

/* Returns true if `pid` is the main process of a system unit, and sets `name` to that unit. */
static bool find_unit_of_main_process(int pid, char name[HM_UNIT_BYTES])
{
    HM_LOCAL(hm_buf, cgroup);
    struct hm_unit unit = {};
    (void)hm_text_read_proc(pid, "cgroup", &cgroup);
    hm_port_owner_parse_unit(hm_buf_view(&cgroup), name);
    if (*name) {
        hm_unit_query(name, &unit);
    }
    return unit.pid == pid;
}

/* Checks the other units that run our programs, such as the alert unit and lite clients. */
static void check_unit_executables(struct hm_doctor *doctor)
{
    HM_LISTING(processes, opendir("/proc"));
    for (struct dirent *entry; processes && (entry = readdir(processes));) {
        char unit[HM_UNIT_BYTES];
        const int pid = atoi(entry->d_name);
        if (pid <= 0 || pid == doctor->pid || !is_hivemind_program(pid)) {
            continue;
        }
        const enum executable_state state = read_executable_state(pid);
        if (state == EXECUTABLE_CURRENT || !find_unit_of_main_process(pid, unit)) {
            continue;
        }
        if (state == EXECUTABLE_UNKNOWN) {
            hm_doctor_skip(doctor, "only root can see which executable %s is running", unit);
        } else {
            hm_doctor_problem(doctor,
                              "%s (pid %d) is running an executable that has since been replaced",
                              unit, pid);
            hm_doctor_fix(doctor, "systemctl restart %s", unit);
        }
    }
}

void hm_check_restart(struct hm_doctor *doctor)
{
    check_node_executable(doctor);
    if (hm_systemd_runs()) {
        check_unit_executables(doctor);
    }
}
