/* Finds the node to examine, reads its configuration, and queries its status. */
#include "modules/lib/diagnosis/doctor.h"

#include "core/io/machine/systemd.h"
#include "core/io/os/directory_listing.h"
#include "core/io/os/text_file.h"
#include "core/plugin_host/loading/machine_daemons.h"
#include "core/wire/message.h"
#include "modules/lib/installed_software/nginx_install.h"

#include <hivemind/json.h>

#include <poll.h>
#include <pwd.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#define CONFIGURATIONS "/etc/hivemind"
#define DATA_PARENT    "/var/lib/hivemind"
#define BUSY_TRIES     5
#define SETTLE_TRIES   12
#define SETTLE_WAIT_MS 250
#define BUSY_WAIT_MS   400
#define ALONE_WAIT_MS  1000u

/* ---- processes ---- */

/* False for a process in a container, which has another file of this name. True if that cannot be
 * determined. */
static bool is_of_this_system(int pid)
{
    char path[64];
    char theirs[64] = "";
    char ours[64] = "";
    snprintf(path, sizeof path, "/proc/%d/ns/pid", pid);
    return readlink(path, theirs, sizeof theirs - 1) <= 0 ||
           readlink("/proc/self/ns/pid", ours, sizeof ours - 1) <= 0 || strcmp(theirs, ours) == 0;
}

static bool find_uid_of(int pid, uid_t *out)
{
    HM_LOCAL(hm_buf, text);
    unsigned uid = 0;
    (void)hm_text_read_proc(pid, "status", &text);
    const char *line = strstr(hm_buf_text(&text), "\nUid:");
    bool found = line && sscanf(line + 5, "%u", &uid) == 1;
    *out = uid;
    return found;
}

/* Returns true if the process runs as root or as the owner of one of the node's files. Any user
 * can start a process with a node's arguments, and doctor must not suggest giving that user the
 * key. */
static bool has_user_of_node(const struct hm_doctor *doctor, int pid)
{
    uid_t uid;
    struct stat about;
    if (!doctor->has_settings) {
        return true; /* no file is checked in this case */
    }
    const char *const paths[] = {hm_conf_text(doctor->settings.root, "key_file"),
                                 (const char *)doctor->location.data.data, HM_CONTROL_DIRECTORY};
    return find_uid_of(pid, &uid) &&
           (uid == 0 || HM_FIND(paths, HM_COUNT(paths), path,
                                *path && stat(*path, &about) == 0 && about.st_uid == uid));
}

/* Finds the process of a node by its configuration file, in case its control socket refuses this
 * user or is missing. 0: none. */
static int find_pid_by_file(const struct hm_doctor *doctor)
{
    HM_LISTING(processes, opendir("/proc"));
    int found = 0;
    for (struct dirent *entry; processes && !found && (entry = readdir(processes)) != NULL;) {
        char theirs[PATH_MAX];
        int pid = atoi(entry->d_name);
        bool is_it = pid > 0 && hm_machine_daemon_find_file(pid, theirs) &&
                     strcmp(theirs, doctor->file) == 0;
        found = is_it && is_of_this_system(pid) && has_user_of_node(doctor, pid) ? pid : 0;
    }
    return found;
}

/* ---- choosing the node ---- */

static bool connect_at(struct hm_doctor *doctor, const char *socket)
{
    HM_LOCAL(hm_buf, error);
    enum hm_status status = hm_control_connect(socket, &doctor->client, &error);
    doctor->answers = status == HM_OK;
    if (status == HM_OK) {
        doctor->pid = hm_control_listener_pid(&doctor->client);
    } else if (status != HM_UNREACHABLE) {
        snprintf(doctor->refused, sizeof doctor->refused, "%s", hm_buf_text(&error));
    }
    return status == HM_OK;
}

/* Connects to the only running daemon, ignoring nodes in nginx. If there are several daemons,
 * `several` receives a command line for each. */
static bool connect_only(struct hm_doctor *doctor, struct hm_buf *several)
{
    HM_AUTO(globfree) glob_t sockets = hm_control_list();
    size_t found = 0;
    for (size_t i = 0; i < sockets.gl_pathc; i++) {
        struct hm_control_client before = doctor->client;
        int pid = doctor->pid;
        char file[PATH_MAX] = "";
        if (!connect_at(doctor, sockets.gl_pathv[i])) {
            doctor->client = before;
        } else if (hm_control_is_of_nginx(&doctor->client)) {
            hm_control_close(&doctor->client);
            doctor->client = before;
            doctor->pid = pid;
        } else {
            if (found++) {
                hm_control_close(&before);
            }
            (void)hm_machine_daemon_find_file(doctor->pid, file);
            hm_buf_printf(several, "\n  hivemind doctor -c %s", *file ? file : "?");
        }
    }
    doctor->answers = found == 1;
    if (found > 1) {
        hm_control_close(&doctor->client);
    } else {
        hm_buf_clear(several);
    }
    return found == 1;
}

/* Finds the only configuration in /etc/hivemind. False: there is none, or more than one. */
static bool find_only_file(char out[PATH_MAX])
{
    HM_AUTO(globfree) glob_t files = {0};
    glob(CONFIGURATIONS "/*.yaml", 0, NULL, &files);
    bool only = files.gl_pathc == 1;
    snprintf(out, PATH_MAX, "%s", only ? files.gl_pathv[0] : "");
    return only;
}

/* The package enables the daemon's unit on such a machine, too. */
static bool has_only_nginx(void)
{
    HM_LISTING(nodes, opendir(DATA_PARENT));
    if (!nodes && errno != ENOENT) {
        return false;
    }
    for (const struct dirent *entry; nodes && (entry = readdir(nodes));) {
        if (entry->d_name[0] != '.') {
            return false;
        }
    }
    struct hm_nginx_install nginx;
    return hm_nginx_find(&nginx) && nginx.is_member;
}

static bool choose_node(struct hm_doctor *doctor, const char *file)
{
    const char *socket =
        doctor->options->socket ? doctor->options->socket : getenv("HIVEMIND_SOCKET");
    HM_LOCAL(hm_buf, several);
    if (file) {
        snprintf(doctor->file, sizeof doctor->file, "%s", file);
    } else if (socket && *socket) {
        if (connect_at(doctor, socket)) {
            (void)hm_machine_daemon_find_file(doctor->pid, doctor->file);
        } else {
            hm_print_error(
                "cannot connect to a node at %s. Specify the node's configuration file with -c",
                socket);
            return false;
        }
    } else if (access(HM_DOCTOR_FILE, F_OK) == 0) {
        snprintf(doctor->file, sizeof doctor->file, "%s", HM_DOCTOR_FILE);
    } else if (connect_only(doctor, &several)) {
        (void)hm_machine_daemon_find_file(doctor->pid, doctor->file);
    } else if (several.size) {
        hm_print_error("several nodes are running on this machine. Choose one:%s",
                       hm_buf_text(&several));
    } else if (!find_only_file(doctor->file)) {
        struct hm_unit unit; /* if the unit is enabled, its configuration file was lost */
        hm_unit_query("hivemind.service", &unit);
        const bool has_lost_file = unit.enabled && !has_only_nginx();
        snprintf(doctor->file, sizeof doctor->file, "%s", has_lost_file ? HM_DOCTOR_FILE : "");
    }
    return several.size == 0;
}

/* ---- systemd unit ---- */

/* Reads the state of a unit, if it runs this node's process, or would start the node. */
static void read_unit(struct hm_doctor *doctor, const char *name)
{
    struct hm_unit unit;
    hm_unit_query(name, &unit);
    bool masked = strncmp(unit.file, "masked", 6) == 0;
    if (!(unit.known || masked) || (doctor->pid && unit.pid != doctor->pid)) {
        return;
    }
    snprintf(doctor->unit, sizeof doctor->unit, "%s", name);
    snprintf(doctor->unit_state, sizeof doctor->unit_state, "%s", unit.active);
    snprintf(doctor->unit_enabled, sizeof doctor->unit_enabled, "%s", unit.file);
    if (doctor->pid) {
        return;
    }
    const struct passwd *user = getpwnam(*unit.user ? unit.user : "root");
    if (user) {
        doctor->uid_known = true;
        doctor->uid = user->pw_uid;
    }
}

static void find_unit(struct hm_doctor *doctor)
{
    char unit[HM_UNIT_BYTES] = "";
    HM_LOCAL(hm_buf, cgroup);
    doctor->systemd = hm_systemd_runs();
    if (!doctor->systemd) {
        return;
    }
    if (doctor->pid) {
        (void)hm_text_read_proc(doctor->pid, "cgroup", &cgroup);
        hm_port_owner_parse_unit(hm_buf_view(&cgroup), unit);
    } else if (strcmp(doctor->file, HM_DOCTOR_FILE) == 0) {
        snprintf(unit, sizeof unit, "hivemind.service");
    } else if (strncmp(doctor->file, CONFIGURATIONS "/", sizeof CONFIGURATIONS) == 0) {
        const char *name = doctor->file + sizeof CONFIGURATIONS;
        snprintf(unit, sizeof unit, "hivemind@%.*s.service", (int)strcspn(name, "."), name);
    }
    if (*unit) {
        read_unit(doctor, unit);
    }
}

static void find_user(struct hm_doctor *doctor)
{
    const char *name = doctor->has_settings ? hm_conf_text(doctor->settings.root, "user") : NULL;
    const struct passwd *user = name ? getpwnam(name) : NULL;
    if (doctor->pid) {
        doctor->uid_known = find_uid_of(doctor->pid, &doctor->uid);
    }
    if (user && (!doctor->pid || doctor->uid == 0)) { /* a node that root started changes to this
                                                         user */
        doctor->uid_known = true;
        doctor->uid = user->pw_uid;
    }
    user = doctor->uid_known ? getpwuid(doctor->uid) : NULL;
    if (user) {
        snprintf(doctor->user, sizeof doctor->user, "%s", user->pw_name);
    } else {
        snprintf(doctor->user, sizeof doctor->user, "%u", (unsigned)doctor->uid);
    }
}

/* ---- requests to the node ---- */

const char *hm_doctor_status_field(struct hm_doctor *doctor, const char *key)
{
    const struct hm_pair *field = HM_FIND(doctor->status.details, doctor->status.details_count, one,
                                          hm_text_is(one->key, key));
    return field ? hm_arena_text(&doctor->arena, (const char *)field->value.data, field->value.size)
                 : NULL;
}

uint64_t hm_doctor_number(struct hm_doctor *doctor, const char *key)
{
    const char *text = hm_doctor_status_field(doctor, key);
    return text ? strtoull(text, NULL, 10) : 0;
}

bool hm_doctor_has_role(const struct hm_doctor *doctor, const char *role)
{
    return HM_FIND(doctor->settings.roles, doctor->settings.role_count, one,
                   hm_name_is(one, role)) != NULL;
}

struct hm_addr hm_doctor_find_address(const struct hm_doctor *doctor, uint8_t family)
{
    struct hm_addr found = hm_node_paths_address((const char *const *)doctor->settings.join,
                                                 doctor->settings.join_count, NULL, family);
    return hm_addr_is_loopback(&found) ? (struct hm_addr){0} : found;
}

struct hm_addr hm_doctor_address(struct hm_doctor *doctor)
{
    struct hm_addr addr = {.port = HM_DAEMON_PORT};
    const char *reported = hm_doctor_status_field(doctor, "addr");
    if (doctor->has_settings && !hm_addr_is_none(&doctor->location.advertise)) {
        addr = doctor->location.advertise;
    }
    if (reported && hm_addr_parse(reported, HM_DAEMON_PORT, &addr)) {
        return addr;
    }
    if (hm_addr_is_none(&addr)) {
        uint16_t port = addr.port;
        addr = hm_doctor_find_address(doctor, 0);
        addr.port = port;
    }
    return addr;
}

/* Many checks query the same role, and each timeout would delay the report. */
static bool is_role_unreachable(const struct hm_doctor *doctor, const struct hm_message *request)
{
    return request->kind == HM_MSG_role_call &&
           HM_FIND(doctor->unreachable_roles, doctor->unreachable_role_count, role,
                   hm_name_equal(role, &request->role_call.role));
}

static void record_timeout(struct hm_doctor *doctor, const struct hm_message *request)
{
    doctor->timeout_count++;
    if (request->kind == HM_MSG_role_call && !doctor->has_control &&
        doctor->unreachable_role_count < HM_COUNT(doctor->unreachable_roles)) {
        doctor->unreachable_roles[doctor->unreachable_role_count++] = request->role_call.role;
    }
}

bool hm_doctor_query(struct hm_doctor *doctor, const struct hm_message *request,
                     enum hm_message_kind want, struct hm_message *reply)
{
    if (is_role_unreachable(doctor, request)) {
        *reply = HM_MSG(answer, .status = HM_UNREACHABLE);
        return false;
    }
    hm_ms wait = (hm_ms)doctor->options->timeout_ms + 1500;
    for (int tries = 0; tries < BUSY_TRIES && doctor->answers; tries++) {
        const enum hm_status status =
            hm_control_request(&doctor->client, request, wait, want, &doctor->arena, reply);
        if (reply->kind == HM_MSG_answer && reply->answer.status == HM_UNREACHABLE) {
            record_timeout(doctor, request);
        }
        if (status == HM_OK) {
            return true;
        }
        doctor->answers = reply->kind != HM_MSG_NONE;
        if (reply->kind != HM_MSG_answer || reply->answer.status != HM_BUSY) {
            return false;
        }
        (void)poll(NULL, 0, BUSY_WAIT_MS);
    }
    return false;
}

static bool is_settled(struct hm_doctor *doctor, const char *phase)
{
    return strcmp(phase, "ready") == 0 || strcmp(phase, "fenced") == 0 ||
           hm_doctor_status_field(doctor, "joining.obstacle");
}

void hm_doctor_query_status(struct hm_doctor *doctor)
{
    struct hm_message reply;
    const struct hm_message query = HM_MSG(status_query);
    const char *phase = "";
    for (int tries = 0; tries < SETTLE_TRIES && phase && !is_settled(doctor, phase); tries++) {
        if (tries) {
            (void)poll(NULL, 0, SETTLE_WAIT_MS);
        }
        if (!hm_doctor_query(doctor, &query, HM_MSG_status_reply, &reply)) {
            return;
        }
        doctor->status = reply.status_reply;
        doctor->conditions = hm_node_conditions_read(&doctor->status);
        doctor->verdict = hm_arena_text(&doctor->arena, (const char *)doctor->status.verdict.data,
                                        doctor->status.verdict.size);
        phase = hm_doctor_status_field(doctor, "phase");
    }
}

/* Returns true if the item's names are valid. The response comes from another machine, and is
 * untrusted. */
static bool has_names(const json_t *item)
{
    static const char *const keys[] = {"host", "node", "service"};
    bool all = true;
    for (size_t i = 0; i < HM_COUNT(keys); i++) {
        struct hm_name name;
        const char *text = hm_json_text_at(item, keys[i]);
        all &= !*text || (hm_name_set(&name, text, strlen(text)) && hm_name_is_service(&name));
    }
    return all;
}

uint32_t hm_doctor_role_timeout_ms(const struct hm_doctor *doctor)
{
    /* Without a control plane, most roles cannot be found, and each request would time out. The
     * same holds if the node has lost its connection since. A single timeout can be a slow role. */
    const bool is_connected = doctor->has_control && doctor->timeout_count < 2;
    return is_connected ? doctor->options->timeout_ms : ALONE_WAIT_MS;
}

json_t *hm_doctor_query_role(struct hm_doctor *doctor, const char *role, uint32_t number)
{
    struct hm_message reply;
    uint32_t wait_ms = hm_doctor_role_timeout_ms(doctor);
    struct hm_message query =
        HM_MSG(role_call, .role = hm_name_of(role), .number = number, .timeout_ms = wait_ms);
    json_t *list =
        doctor->answers && hm_doctor_query(doctor, &query, HM_MSG_answer, &reply)
            ? json_loadb((const char *)reply.answer.data.data, reply.answer.data.size, 0, NULL)
            : NULL;
    for (size_t i = json_array_size(list); i-- > 0;) {
        if (!has_names(json_array_get(list, i))) {
            json_array_remove(list, i);
        }
    }
    return list;
}

void hm_doctor_query_services(struct hm_doctor *doctor)
{
    struct hm_message reply;
    struct hm_message query = HM_MSG(instances_page_query);
    const char *host = hm_doctor_status_field(doctor, "name");
    if (!host || !hm_name_set(&query.instances_page_query.host, host, strlen(host))) {
        return;
    }
    doctor->lacks_catalog = !hm_doctor_query(doctor, &query, HM_MSG_instances_reply, &reply);
    if (!doctor->lacks_catalog) {
        doctor->services = reply.instances_reply;
    }
}

static void query_node(struct hm_doctor *doctor)
{
    struct hm_message reply;
    hm_doctor_query_status(doctor);
    doctor->has_control =
        hm_doctor_query(doctor, &HM_MSG(control_query), HM_MSG_control_reply, &reply);
    if (doctor->has_control) {
        doctor->control = reply.control_reply;
    }
    if (hm_doctor_status_field(doctor, "release") &&
        hm_doctor_query(doctor, &HM_MSG(paths), HM_MSG_paths, &reply)) {
        doctor->paths = reply.paths;
    }
    if (hm_doctor_status_field(doctor, "services")) {
        hm_doctor_query_services(doctor);
    }
}

/* ---- entry point ---- */

bool hm_doctor_inspect(struct hm_doctor *doctor, const char *file)
{
    if (!choose_node(doctor, file)) {
        return false;
    }
    doctor->loader.ignores_configured_paths = true;
    if (*doctor->file) {
        doctor->has_settings =
            hm_settings_read_with_errors(doctor->file, &doctor->loader, &doctor->settings,
                                         &doctor->config_errors, &doctor->errors) == HM_OK;
    }
    if (doctor->has_settings &&
        hm_node_paths_find(&doctor->settings, &doctor->location, &doctor->errors) != HM_OK) {
        hm_settings_fini(&doctor->settings);
        doctor->has_settings = false;
    }
    if (!doctor->answers && doctor->has_settings) {
        HM_LOCAL(hm_buf, control);
        bool own = strncmp(doctor->file, CONFIGURATIONS "/", sizeof CONFIGURATIONS) == 0;
        if (own) {
            hm_node_paths_find_control(doctor->file, &control);
        }
        (void)connect_at(doctor,
                         (const char *)(own ? control.data : doctor->location.control.data));
    }
    if (!doctor->answers && *doctor->file) {
        doctor->pid = find_pid_by_file(doctor);
    }
    doctor->file_word = hm_doctor_shell_quote(doctor, doctor->file);
    doctor->data_word = hm_doctor_shell_quote(
        doctor, doctor->has_settings ? (const char *)doctor->location.data.data : "");
    find_unit(doctor);
    find_user(doctor);
    if (doctor->answers) {
        query_node(doctor);
    }
    return true;
}

void hm_doctor_fini(struct hm_doctor *doctor)
{
    hm_findings_fini(&doctor->problems);
    hm_findings_fini(&doctor->skipped);
    hm_findings_fini(&doctor->notes);
    if (doctor->client.fd > 0) {
        hm_control_close(&doctor->client);
    }
    hm_arena_fini(&doctor->arena);
    hm_node_paths_fini(&doctor->location);
    hm_settings_fini(&doctor->settings);
    hm_loader_fini(&doctor->loader);
    hm_buf_fini(&doctor->errors);
    hm_conf_errors_fini(&doctor->config_errors);
}

void hm_doctor_note_review(struct hm_doctor *doctor, uint32_t number, struct hm_bytes body)
{
    const struct hm_message query =
        HM_MSG(role_call, .role = hm_name_of("control"), .number = number, .body = body,
               .timeout_ms = hm_doctor_role_timeout_ms(doctor));
    struct hm_message reply;
    struct hm_bytes line;
    if (!doctor->has_control || !hm_doctor_query(doctor, &query, HM_MSG_answer, &reply)) {
        return; /* other checks report a control plane that is unavailable */
    }
    while (hm_text_line(&reply.answer.data, &line)) {
        hm_doctor_note(doctor, "%.*s", HM_TEXT(line));
    }
}
