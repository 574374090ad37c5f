/* Checks of this machine's nginx, if hivemind's module is installed for it. */
#include "modules/commands/nginx/admin.h"
#include "modules/lib/installer/request.h"

#include "core/io/machine/generated_file.h"
#include "core/io/machine/program.h"
#include "core/io/os/text_file.h"
#include "core/wire/message.h"
#include "modules/commands/nginx/worker_usage.h"
#include "modules/lib/installed_software/nginx_includes.h"
#include "modules/lib/installed_software/nginx_install.h"
#include "modules/lib/installed_software/package_manager.h"
#include "modules/lib/installer/plan.h"
#include "ngx_hivemind/config_reader/config_tree.h"
#include "ngx_hivemind/protocol/local_config.h"
#include "ngx_hivemind/protocol/requests.h"

#include <hivemind/json.h>
#include <hivemind/sites.h>

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define HTTPS_PORT 443
#define TLS_MS     30000u
#define PROBES_MAX 16u /* maximum number of nginx instances, and of certificates, to test */
/* The file with which the Debian package loads the module, and the name of the link to that file.
 */
#define AVAILABLE "/usr/share/nginx/modules-available/mod-http-hivemind.conf"
#define ENABLED   "/modules-enabled/50-mod-http-hivemind.conf"

/* Returns false if nginx or the Hivemind module is not installed. */
static bool find_nginx(struct hm_nginx_install *out)
{
    return hm_nginx_find(out) && (*out->module || *out->enabled);
}

/* Test first, because a running nginx keeps its last valid configuration until it restarts. */
static void fix_restart(struct hm_doctor *doctor)
{
    hm_doctor_fix(doctor, doctor->systemd ? "nginx -t && systemctl restart nginx"
                                          : "nginx -t && service nginx restart");
}

/* ---- module and configuration ---- */

void hm_check_nginx_module(struct hm_doctor *doctor)
{
    struct hm_nginx_install nginx;
    HM_LOCAL(hm_buf, why);
    if (geteuid() != 0 || !find_nginx(&nginx) || hm_nginx_accepts(&nginx, &why)) {
        return;
    }
    const char *text = hm_arena_text(&doctor->arena, hm_buf_text(&why), why.size);
    doctor->nginx_fault = text;
    HM_LOCAL(hm_buf, mismatch);
    if (!hm_nginx_explain_mismatch(&nginx, text, &mismatch)) {
        return;
    }
    hm_doctor_problem(doctor, "%s, so nginx can neither start nor reload", hm_buf_text(&mismatch));
    if (hm_package_is_installed(HM_NGINX_PACKAGE)) {
        hm_doctor_fix(doctor, "apt-get install --reinstall " HM_NGINX_PACKAGE);
    } else {
        hm_doctor_fix(doctor, "# in Hivemind's source tree, run `./build.sh nginx` and the install "
                              "command that it prints. Then:");
    }
    fix_restart(doctor);
}

/* Loads the module from a new file if nginx would read that file, and otherwise from nginx.conf. */
static void fix_unloaded_module(struct hm_doctor *doctor, const struct hm_nginx_install *nginx)
{
    HM_LOCAL(hm_nginx_config, config);
    char enabled[HM_NGINX_FILE_BYTES];
    snprintf(enabled, sizeof enabled, "%s" ENABLED, nginx->files.directory);
    hm_nginx_config_read(nginx->conf, &config);
    if (!hm_nginx_find_include(&config, enabled)) {
        hm_doctor_fix(doctor, "sed -i '1i load_module %s;' %s", nginx->module, nginx->conf);
    } else if (access(AVAILABLE, F_OK) == 0) {
        hm_doctor_fix(doctor, "ln -sf " AVAILABLE " %s", enabled);
    } else {
        hm_doctor_fix(doctor, "echo 'load_module %s;' > %s", nginx->module, enabled);
    }
}

static void fix_emergency(struct hm_doctor *doctor, const struct hm_nginx_install *nginx,
                          const char *text)
{
    char file[256];
    unsigned line;
    const char *location = strstr(text, " in /");
    HM_LOCAL(hm_buf, order);
    if (strstr(text, "unknown directive \"hivemind") && !*nginx->enabled) {
        fix_unloaded_module(doctor, nginx);
    } else if (hm_nginx_explain_order(nginx, text, &order)) {
        hm_doctor_fix(doctor, "# %s", hm_buf_text(&order));
    } else if (location && sscanf(location, " in %255[^:]:%u", file, &line) == 2) {
        hm_doctor_fix(doctor, "${EDITOR:-vi} +%u %s", line, file);
    } else {
        hm_doctor_fix(doctor, "nginx -t");
    }
    fix_restart(doctor);
}

void hm_check_nginx_configuration(struct hm_doctor *doctor)
{
    struct hm_nginx_install nginx;
    if (!find_nginx(&nginx) || hm_doctor_has_problem(doctor, "nginx-module")) {
        return;
    }
    if (geteuid() != 0) {
        hm_doctor_skip(doctor, "only root can test the nginx configuration");
    } else if (doctor->nginx_fault) {
        hm_doctor_problem(doctor, "the nginx configuration is invalid: %s", doctor->nginx_fault);
        fix_emergency(doctor, &nginx, doctor->nginx_fault);
    }
}

/* ---- the running nginx ---- */

/* Adds the commands that open the port of the nginx node in this machine's firewall. If no rule
 * here blocks the port, proposes to test the paths of that node. */
static void fix_blocked_node(struct hm_doctor *doctor, struct hm_doctor *node)
{
    uint16_t port = hm_doctor_address(node).port;
    bool blocks_udp = hm_doctor_fix_firewall(doctor, "udp", port, false);
    bool blocks_tcp = hm_doctor_fix_firewall(doctor, "tcp", port, false);
    if (!blocks_udp && !blocks_tcp) {
        hm_doctor_fix(doctor,
                      "hivemind doctor --socket /run/hivemind/%s.sock  # checks whether a "
                      "firewall blocks the nginx node's port",
                      hm_doctor_status_field(node, "name"));
    }
}

/* Returns true if the status of a node suggests that packets to its port are lost. */
static bool may_be_blocked(const struct hm_doctor *node, const char *obstacle)
{
    return (node->conditions & HM_NODE_IS_PARTITIONED) ||
           (obstacle && (strstr(obstacle, "udp") || strstr(obstacle, "tcp")));
}

/* Reports an nginx node that has not joined the cluster, unless other findings may be the cause. */
static void check_nginx_node(struct hm_doctor *doctor, const struct hm_nginx_install *nginx)
{
    HM_AUTO(hm_doctor_fini) struct hm_doctor node = {.options = doctor->options};
    bool is_queried = !doctor->problems.count && hm_control_find_nginx(&node.client);
    node.answers = is_queried;
    hm_doctor_query_status(&node);
    if (access(nginx->files.node, F_OK) == 0) {
        hm_doctor_check_node_key(doctor, &node, HM_SETUP_NGINX_DATA "/node");
    }
    if (is_queried && !node.verdict) { /* only the nginx master holds the socket */
        hm_doctor_problem(
            doctor,
            "the nginx node is not running, so nginx is using its last known routing table");
        if (*nginx->error_log) {
            hm_doctor_fix(doctor, "grep hivemind: %s | tail -n 3  # shows the cause",
                          nginx->error_log);
        } else {
            hm_doctor_fix(doctor, "journalctl -g hivemind: -n 3  # shows the cause");
        }
    } else if (node.status.status != HM_OK) {
        hm_doctor_problem(doctor, "nginx node: %s", node.verdict);
        const char *obstacle = hm_doctor_status_field(&node, "joining.obstacle");
        if (obstacle && strcmp(obstacle, "copy") == 0 && hm_doctor_fix_clone(doctor, true)) {
            return;
        }
        if (hm_doctor_status_field(&node, "joining.revoked") &&
            strcmp(doctor->file, HM_SETUP_FILE) == 0) {
            hm_doctor_fix(doctor, HM_DOCTOR_JOIN);
        } else if (obstacle && strcmp(obstacle, "allow") == 0) {
            hm_doctor_fix(doctor, "# run the command above on a control node");
        } else if (may_be_blocked(&node, obstacle)) {
            fix_blocked_node(doctor, &node);
        } else if (!(node.conditions & (HM_NODE_IS_JOINING | HM_NODE_LACKS_ADDRESS))) {
            hm_doctor_fix(doctor, "hivemind doctor  # if nginx is restarting, check again shortly");
        } else if (strcmp(doctor->file, HM_SETUP_FILE) == 0) {
            hm_doctor_fix(
                doctor,
                "hivemind init  # configures the name and the join addresses of the nginx node");
        } else {
            hm_doctor_fix(doctor, "nginx -T | grep -A9 'hivemind {'  # check key_file and join; "
                                  "restart nginx after a change");
        }
    } else if (hm_doctor_status_field(&node,
                                      "nginx.refused")) { /* the host may have other addresses */
        hm_doctor_note(doctor, "nginx is %s", hm_doctor_status_field(&node, "nginx.refused"));
    }
}

/* A failed setup restores the files of nginx, but the daemon keeps its file for nginx. */
static bool is_setup_unfinished(const struct hm_doctor *doctor,
                                const struct hm_nginx_install *nginx)
{
    HM_LOCAL(hm_buf, services);
    bool is_registered = hm_text_read(HM_SETUP_NGINX_SERVICE, &services) &&
                         strstr(hm_buf_text(&services), HM_SITES_SERVICE);
    bool is_generated =
        hm_generated_file_check(HM_SETUP_NGINX_SERVICE, (struct hm_bytes){0}) == HM_GENERATED_STALE;
    bool has_begun = strcmp(doctor->file, HM_SETUP_FILE) == 0 && (is_registered || is_generated);
    return has_begun && !doctor->nginx_fault && !nginx->is_member && !hm_control_find_nginx(NULL);
}

void hm_check_nginx_running(struct hm_doctor *doctor)
{
    struct hm_nginx_install nginx;
    bool has_module = find_nginx(&nginx);
    check_nginx_node(doctor, &nginx);
    if (geteuid() == 0 && has_module && is_setup_unfinished(doctor, &nginx)) {
        hm_doctor_problem(doctor, "the setup of nginx did not finish: nginx has "
                                  "no `hivemind` block, so it is not a cluster member");
        hm_doctor_fix(doctor, "hivemind init --roles nginx  # finishes the setup of nginx");
    }
    if (geteuid() != 0 || hm_doctor_has_problem(doctor, "nginx-module") ||
        hm_doctor_has_problem(doctor, "nginx-configuration")) {
        return;
    }
    if (has_module && nginx.is_member && hm_nginx_find_master(&nginx) == 0 &&
        !hm_control_find_nginx(NULL)) {
        hm_doctor_problem(doctor,
                          "nginx is not running, so this machine does not serve any virtual hosts");
        if (strcmp(doctor->file, HM_SETUP_FILE) == 0) {
            hm_doctor_fix(doctor, "hivemind init  # starts nginx, or reports why it cannot start");
        } else {
            hm_doctor_fix(doctor,
                          doctor->systemd ? "systemctl start nginx" : "service nginx start");
        }
    }
}

void hm_check_nginx_loaded(struct hm_doctor *doctor)
{
    struct hm_nginx_install nginx;
    char wanted[HM_PROGRAM_PATH_BYTES + 16];
    HM_LOCAL(hm_buf, maps);
    int pid =
        find_nginx(&nginx) && *nginx.module && *nginx.enabled ? hm_nginx_find_master(&nginx) : 0;
    if (pid == 0 || hm_doctor_has_problem(doctor, "nginx-module") ||
        hm_doctor_has_problem(doctor, "nginx-configuration")) {
        return;
    }
    if (!hm_text_read_proc(pid, "maps", &maps)) {
        hm_doctor_skip(doctor, "only root can see which modules nginx has loaded");
        return;
    }
    const char *name = strrchr(nginx.module, '/') + 1;
    snprintf(wanted, sizeof wanted, "%s (deleted)", name);
    bool replaced = strstr(hm_buf_text(&maps), wanted) != NULL;
    if (replaced || !strstr(hm_buf_text(&maps), name)) {
        hm_doctor_problem(doctor,
                          replaced
                              ? "nginx (pid %d) is still running a previous version of module %s"
                              : "nginx (pid %d) has not loaded the installed module %s",
                          pid, nginx.module);
        fix_restart(doctor);
    }
}

/* ---- connection limits ---- */

#define USAGE_PERCENT_MAX         90u
#define SUGGESTED_CONNECTIONS_MIN 8192u

static bool is_near_limit(uint64_t used, uint64_t limit)
{
    return used * 100 >= limit * USAGE_PERCENT_MAX;
}

void hm_check_nginx_connections(struct hm_doctor *doctor)
{
    struct hm_nginx_install nginx;
    struct hm_worker_usage usage;
    int pid = find_nginx(&nginx) ? hm_nginx_find_master(&nginx) : 0;
    if (pid == 0 || doctor->nginx_fault) {
        return;
    }
    if (geteuid() != 0 || !hm_worker_usage_measure(&nginx, pid, &usage)) {
        hm_doctor_skip(
            doctor,
            "cannot count the connections of nginx: this requires root and a running worker");
        return;
    }
    bool lacks_connections = is_near_limit(usage.connections, usage.connections_max);
    unsigned suggested = usage.connections_max * (lacks_connections || usage.was_exhausted ? 2 : 1);
    suggested = hm_max(suggested, SUGGESTED_CONNECTIONS_MIN);
    HM_LOCAL(hm_buf, advice);
    hm_buf_printf(&advice,
                  "set `worker_connections %u;` in the `events` block, and `worker_rlimit_nofile "
                  "%u;` above that block",
                  suggested, 2 * hm_max(suggested, usage.files));
    if (lacks_connections || is_near_limit(usage.files, usage.files_max)) {
        hm_doctor_problem(doctor,
                          "an nginx worker uses %u of %u connections (worker_connections) and %u "
                          "of %u open files (worker_rlimit_nofile). At either limit, requests to "
                          "all sites fail. Each proxied request or WebSocket needs two connections",
                          hm_min(usage.connections, usage.connections_max), usage.connections_max,
                          usage.files, usage.files_max);
        hm_doctor_fix_composed(doctor, "# %s", hm_buf_text(&advice));
        hm_doctor_fix(doctor, "${EDITOR:-vi} %s", nginx.conf);
        hm_doctor_fix(doctor, "nginx -t && nginx -s reload");
    } else if (usage.was_exhausted) {
        hm_doctor_note(doctor,
                       "nginx has dropped requests since its last reload, because a worker reached "
                       "its limit of %u worker_connections. In %s, %s. Then reload nginx",
                       usage.connections_max, nginx.conf, hm_buf_text(&advice));
    }
}

/* ---- differences between the nginx instances ---- */

/* Only a missing item on an nginx that serves virtual hosts is a finding, because clients reach any
 * of those instances. Other instances may have different purposes, and the contents of a file may
 * depend on the machine. */
void hm_check_nginx_files(struct hm_doctor *doctor)
{
    size_t i;
    const json_t *difference;
    json_auto_t *differences =
        hm_doctor_query_role(doctor, HM_NGINX_ROLE, HM_NGINX_REQUEST_DIFFERENCES);
    json_array_foreach(differences, i, difference) {
        const char *node = hm_json_text_at(difference, "node");
        const char *other = hm_json_text_at(difference, "other");
        const char *item = hm_json_text_at(difference, "item");
        const char *file = hm_json_text_at(difference, "file");
        if (!json_is_true(json_object_get(difference, "missing"))) {
            hm_doctor_note(doctor, "%s differs between %s and %s (%s)", item, node, other, file);
        } else if (!json_is_true(json_object_get(difference, "serves_sites"))) {
            hm_doctor_note(doctor, "%s lacks %s, which %s has in %s", node, item, other, file);
        } else {
            hm_doctor_problem(doctor, "%s lacks %s, which %s has in %s", node, item, other, file);
            hm_doctor_fix_on(doctor, hm_name_of(node), "# copy %s from the machine of %s", file,
                             other);
            hm_doctor_fix(doctor, "nginx -t && nginx -s reload");
        }
    }
}

/* ---- certificates ---- */

static const char compare_certificates_script[] = {
#embed "compare_certificates.sh" suffix(, 0)
};

/* Tests the certificates of some virtual hosts on all nginx instances in parallel, as a client. */
static void probe_certificates(struct hm_doctor *doctor, const json_t *sites)
{
    const struct hm_message query =
        HM_MSG(instances_page_query, .services = &(struct hm_label){hm_name_of(HM_SITES_SERVICE)},
               .services_count = 1);
    char path[HM_PROGRAM_PATH_BYTES], wanted[PROBES_MAX][350];
    const char *command[PROBES_MAX + 6] = {"sh", "-c", compare_certificates_script,
                                           "compare_certificates"};
    struct hm_message reply;
    size_t count = 0, i;
    json_t *site;
    HM_LOCAL(hm_buf, targets);
    HM_LOCAL(hm_program_result, result);
    json_array_foreach(sites, i, site) {
        char until[64];
        const char *name = hm_json_text_at(site, "site");
        time_t ends = (time_t)json_integer_value(json_object_get(site, "ends"));
        const struct tm *date = ends && count < PROBES_MAX ? gmtime(&ends) : NULL;
        if (date && strftime(until, sizeof until, "%b %e %H:%M:%S %Y GMT", date)) {
            snprintf(wanted[count], sizeof wanted[count], "%s%.253s %s", *name == '*' ? "any" : "",
                     name + (*name == '*'), until);
            command[5 + count] = wanted[count];
            count++;
        }
    }
    if (!count || !hm_doctor_query(doctor, &query, HM_MSG_instances_reply, &reply)) {
        return;
    }
    if (!hm_program_find("openssl", path)) {
        hm_doctor_skip(doctor,
                       "cannot check the certificates that nginx serves: openssl is not installed");
        return;
    }
    if (count == PROBES_MAX || reply.instances_reply.instances_count > PROBES_MAX) {
        hm_doctor_skip(doctor, "at most %u certificates were tested, on at most %u nginx instances",
                       PROBES_MAX, PROBES_MAX);
    }
    for (i = 0; i < reply.instances_reply.instances_count && i < PROBES_MAX; i++) {
        struct hm_instance_view *nginx = &reply.instances_reply.instances[i];
        if (nginx->addr.port != HM_SITES_PORT) { /* clients do not use this port */
            continue;
        }
        nginx->addr.port = HTTPS_PORT;
        hm_buf_printf(&targets, "%s=%s ", nginx->host.text, HM_ADDR_TEXT(&nginx->addr));
    }
    command[4] = hm_buf_text(&targets);
    (void)!hm_program_run(command, TLS_MS, &result);
    struct hm_bytes rest = hm_buf_view(&result.output), line;
    while (hm_text_line(&rest, &line)) {
        char text[600], host[64], address[64], name[300], served_expiry[64] = "";
        snprintf(text, sizeof text, "%.*s", HM_TEXT(line));
        if (sscanf(text, "%63s %63s %299s %63[^\n]", host, address, name, served_expiry) < 3) {
            continue;
        }
        hm_doctor_problem(
            doctor,
            "nginx on %s presents %s%s for %s at %s; `hivemind https list` shows the "
            "expected certificate",
            host, *served_expiry ? "a different certificate valid until " : "no certificate",
            served_expiry, name, address);
        hm_doctor_fix_on(doctor, hm_name_of(host),
                         *served_expiry
                             ? "nginx -T | grep ssl_certificate  # replace a fixed "
                               "certificate file with $hivemind_certificate"
                             : "ss -ltn sport = :443  # check that nginx is listening and that "
                               "the firewall port is open");
    }
}

static void suggest_certificate_fix(struct hm_doctor *doctor, const json_t *site)
{
    const json_t *details = json_object_get(site, "details");
    if (json_is_true(json_object_get(details, HM_CERTIFICATE_KEY_PRIVATE_CA))) {
        hm_doctor_fix(doctor, "hivemind help private-ca");
    } else if (json_is_true(json_object_get(details, HM_CERTIFICATE_KEY_LACKS_UACME))) {
        hm_doctor_fix_composed(doctor, "%s uacme  # on each machine with nginx",
                               hm_package_find_install_command());
    } else if (json_is_true(json_object_get(details, HM_CERTIFICATE_KEY_UNREADABLE))) {
        hm_doctor_fix(doctor, "hivemind https remove SITE  # deletes that certificate and its key. "
                              "If no former nginx node returns, remove the "
                              "certificates that you added; ACME certificates are then reissued");
    } else if (json_integer_value(json_object_get(site, "ends"))) {
        hm_doctor_fix(doctor,
                      "hivemind https add FILE.pem  # see `hivemind help own-certificates`");
    } else if (*hm_json_text_at(site, "site") == '*') {
        hm_doctor_fix(doctor, "hivemind https on --wildcard ZONE");
    } else {
        hm_doctor_fix(doctor,
                      "hivemind https on  # repeat your original options to retry immediately");
    }
}

void hm_check_certificates(struct hm_doctor *doctor)
{
    size_t i;
    json_t *site;
    json_auto_t *sites = hm_doctor_query_role(doctor, HM_NGINX_ROLE, HM_NGINX_REQUEST_CERTIFICATES);
    json_array_foreach(sites, i, site) {
        if (*hm_json_text_at(site, "fix")) {
            hm_doctor_problem(doctor, "certificate for %s: %s", hm_json_text_at(site, "site"),
                              hm_json_text_at(site, "state"));
            suggest_certificate_fix(doctor, site);
        }
    }
    probe_certificates(doctor, sites);
}
