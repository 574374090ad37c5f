/* `hivemind doctor`: runs the table of checks, and prints their findings. */
#include "core/base/memory.h"
#include "core/plugin_host/command_line/help_topics.h"
#include "modules/commands/doctor/checks.h"
#include "modules/commands/doctor/notices.h"
#include "modules/lib/hooks/extension.h"

#include <stdio.h>
#include <string.h>
#include <unistd.h>

#define KEY_MANUAL   0x400
#define KEY_RESOLVER 0x401

/* Causes come before their consequences. docs/reference/doctor.md describes each check and its
 * fix. Other modules add their checks with hm_admin. */
static const struct hm_doctor_check checks[] = {
    {"configuration", hm_check_configuration},
    {"key-file", hm_check_key_file},
    {"data-directory", hm_check_data_directory},
    {"disk-space", hm_check_disk_space},
    {"disk-access", hm_check_disk_writable},
    {"address", hm_check_address},
    {"port", hm_check_port},
    {"process", hm_check_running},
    {"restart", hm_check_restart},
    {"join-names", hm_check_join_names},
    {"cluster-key", hm_check_cluster_key},
    {"udp", hm_check_udp},
    {"tcp", hm_check_tcp},
    {"mtu", hm_check_mtu},
    {"fencing", hm_check_fenced},
    {"voters", hm_check_voters},
    {"split-brain", hm_check_split_brain},
    {"membership", hm_check_joined},
    {"links", hm_check_links},
    {"pauses", hm_check_pauses},
    {"disk-latency", hm_check_disk_latency},
    {"autostart", hm_check_enabled},
    {"clock", hm_check_clock},
    {"reload", hm_check_reload},
    {"descriptors", hm_check_descriptors},
    {"streams", hm_check_streams},
    {"neighbor-table", hm_check_neighbor_table},
    {"packages", hm_check_packages},
    {"releases", hm_check_releases},
    {"services", hm_check_services},
    {"unadmitted-nodes", hm_check_unadmitted},
    {"site-settings", hm_check_site_settings},
    {"notices", hm_check_notices},
    {"backups", hm_check_backups},
};

static const struct argp_option options[] = {
    {"config", 'c', "FILE", 0,
     "Configuration file of the node to check (default: " HM_DOCTOR_FILE
     ", or the file of the only running node)"},
    {"resolver", KEY_RESOLVER, "ADDRESS", 0,
     "DNS resolver to query for the DS records of signed zones (default: the system resolver)"},
    {"manual", KEY_MANUAL, NULL, 0, "Print a description of every check"},
    {0},
};

/* ---- running the checks ---- */

/* All checks in the order in which they run, without duplicate names. `run` is NULL for a check
 * that has only parts in the public format. */
struct check_list {
    struct hm_doctor_check *items;
    size_t count;
};

/* Returns the index of the check with this name, or the length of the list. */
static size_t find_check(const struct check_list *list, const char *name)
{
    size_t index = 0;
    while (index < list->count && strcmp(list->items[index].name, name) != 0) {
        index++;
    }
    return index;
}

static void add_check(struct check_list *list, const struct hm_doctor_check *check)
{
    if (find_check(list, check->name) < list->count) {
        return;
    }
    size_t index = check->runs_before ? find_check(list, check->runs_before) : list->count;
    HM_INSERT(list->items, list->count, index) = *check;
}

/* Returns the module's checks, which end with a row without a name. */
static const struct hm_admin_check *get_checks(const struct hm_admin_module *module)
{
    static const struct hm_admin_check none;
    return module->hooks && module->hooks->checks ? module->hooks->checks : &none;
}

static struct check_list list_checks(const struct hm_admin_modules *modules)
{
    struct check_list list = {0};
    HM_EACH(checks, HM_COUNT(checks), check) {
        add_check(&list, check);
    }
    HM_EACH(modules->items, modules->count, module) {
        const struct hm_admin_extension *extension = hm_admin_get_extension(module);
        for (size_t i = 0; extension && extension->checks[i].name; i++) {
            add_check(&list, &extension->checks[i]);
        }
    }
    HM_EACH(modules->items, modules->count, module) {
        for (const struct hm_admin_check *check = get_checks(module); check->name; check++) {
            add_check(&list, &(struct hm_doctor_check){.name = check->name});
        }
    }
    return list;
}

static void run_module_check(struct hm_doctor *doctor, const struct hm_admin_module *module,
                             const struct hm_admin_check *check)
{
    struct hm_admin_call call = {.role = module->name,
                                 .name = check->name,
                                 .has_role = hm_doctor_has_role(doctor, module->name.text),
                                 .settings =
                                     hm_settings_section(&doctor->settings, module->name.text),
                                 .client = doctor->answers ? &doctor->client : NULL,
                                 .timeout_ms = hm_doctor_role_timeout_ms(doctor),
                                 .problems = &doctor->problems,
                                 .notes = &doctor->notes,
                                 .skipped = &doctor->skipped};
    hm_admin_call_run(&call, check->run);
    doctor->answers = doctor->answers && call.failure == HM_OK;
}

/* Runs all parts of a check. Returns true if the check was complete and has passed. */
static bool run_check(struct hm_doctor *doctor, const struct hm_admin_modules *modules,
                      const struct hm_doctor_check *check)
{
    const size_t before = doctor->problems.count + doctor->skipped.count;
    doctor->check = check->name;
    HM_EACH(modules->items, modules->count, module) {
        for (const struct hm_admin_check *part = get_checks(module); part->name; part++) {
            if (strcmp(part->name, check->name) == 0) {
                run_module_check(doctor, module, part);
            }
        }
    }
    if (check->run) {
        check->run(doctor);
    }
    return before == doctor->problems.count + doctor->skipped.count;
}

/* Reports the required modules and the node's roles whose checks cannot be loaded. */
static void report_unusable(struct hm_doctor *doctor, const struct hm_admin_modules *modules)
{
    HM_EACH(hm_admin_required_modules, HM_COUNT(hm_admin_required_modules), name) {
        HM_LOCAL(hm_buf, error);
        if (!hm_admin_require_extension(modules, *name, &error)) {
            doctor->check = *name;
            hm_doctor_skip(doctor, "%s", hm_buf_text(&error));
        }
    }
    HM_EACH(modules->items, modules->count, module) {
        if (!module->hooks && hm_doctor_has_role(doctor, module->name.text)) {
            doctor->check = module->name.text;
            hm_doctor_skip(doctor, "%.*s", HM_TEXT(module->error));
        }
    }
}

/* ---- as text ---- */

static void print_indented(const struct hm_buf *text, const char *indent)
{
    struct hm_bytes rest = hm_buf_view(text);
    struct hm_bytes line;
    while (hm_text_line(&rest, &line)) {
        printf("%s%.*s\n", indent, HM_TEXT(line));
    }
}

static void print_remarks(const struct hm_findings *remarks, const char *kind)
{
    HM_EACH(remarks->items, remarks->count, remark) {
        printf("%s: %s: %.*s\n", kind, remark->check, HM_TEXT(remark->what));
    }
}

static void print_findings(const struct hm_doctor *doctor, size_t passed)
{
    HM_EACH(doctor->problems.items, doctor->problems.count, finding) {
        printf("%s: %.*s\n", finding->check, HM_TEXT(finding->what));
        if (finding->on.size) {
            printf("  on %s:\n", finding->on.text);
        }
        print_indented(&finding->fix, "    ");
        printf("\n");
    }
    hm_doctor_print_notices(doctor);
    print_remarks(&doctor->notes, "note");
    print_remarks(&doctor->skipped, "not checked");
    printf("%s%s: ", *doctor->file ? doctor->file : "this machine",
           doctor->pid ? " (running)" : "");
    if (doctor->problems.count) {
        printf("%zu problem%s found", doctor->problems.count,
               doctor->problems.count == 1 ? "" : "s");
    } else if (doctor->cluster_warning_count) {
        printf("%zu checks passed; the cluster has %zu warning%s", passed,
               doctor->cluster_warning_count, doctor->cluster_warning_count == 1 ? "" : "s");
    } else {
        printf("%zu checks passed; no problems found", passed);
    }
    printf("%s\n", doctor->skipped.count && geteuid() != 0
                       ? "; run as root to include the skipped checks"
                       : "");
}

/* ---- as JSON ---- */

static json_t *remarks_json(const struct hm_findings *remarks, const char *key)
{
    json_t *all = json_array();
    HM_EACH(remarks->items, remarks->count, one) {
        json_array_append_new(all, json_pack("{s:s, s:o}", "check", one->check, key,
                                             hm_json_text(hm_buf_view(&one->what))));
    }
    return all;
}

static void print_json(const struct hm_doctor *doctor, const struct check_list *list)
{
    json_t *findings = json_array();
    json_t *passed = json_array();
    HM_EACH(doctor->problems.items, doctor->problems.count, finding) {
        json_t *on = finding->on.size ? hm_json_name(&finding->on) : json_null();
        json_array_append_new(findings,
                              json_pack("{s:s, s:o, s:o, s:o}", "check", finding->check, "what",
                                        hm_json_text(hm_buf_view(&finding->what)), "fix",
                                        hm_json_text(hm_buf_view(&finding->fix)), "on", on));
    }
    HM_EACH(list->items, list->count, check) {
        if (!hm_doctor_has_problem(doctor, check->name)) {
            json_array_append_new(passed, json_string(check->name));
        }
    }
    hm_json_print(json_pack(
        "{s:o*, s:o, s:o, s:o, s:o, s:o, s:o}", "file",
        *doctor->file ? json_string(doctor->file) : json_null(), "pid",
        doctor->pid ? json_integer(doctor->pid) : json_null(), "findings", findings, "passed",
        passed, "notes", remarks_json(&doctor->notes, "what"), "skipped",
        remarks_json(&doctor->skipped, "why"), "notices", hm_doctor_describe_notices(doctor)));
}

/* ---- the command ---- */

/* Runs all checks, and prints the result. Returns the exit code. */
static int examine_node(struct hm_doctor *doctor)
{
    HM_AUTO(hm_admin_modules_fini) struct hm_admin_modules modules = hm_admin_modules_load();
    struct check_list list = list_checks(&modules);
    size_t passed = 0;
    hm_doctor_probe_neighbors(doctor);
    HM_EACH(list.items, list.count, check) {
        passed += run_check(doctor, &modules, check);
    }
    report_unusable(doctor, &modules);
    if (doctor->options->json) {
        print_json(doctor, &list);
    } else {
        print_findings(doctor, passed);
    }
    hm_free(list.items);
    return doctor->problems.count ? EXIT_FAILED : EXIT_OK;
}

static int run_doctor(struct hm_invocation *invocation)
{
    struct hm_doctor doctor = {.options = &invocation->options};
    const char *resolver = hm_invocation_option(invocation, KEY_RESOLVER);
    int code = EXIT_USAGE;
    if (hm_invocation_option(invocation, KEY_MANUAL)) {
        return hm_topic_print(hm_topic_find("doctor-checks"));
    }
    if (resolver && !hm_addr_parse(resolver, HM_DNS_PORT, &doctor.resolver)) {
        hm_print_error("invalid --resolver '%s': expected the address of a DNS server, such as "
                       "9.9.9.9 or [2620:fe::fe]:53",
                       resolver);
        return code;
    }
    if (hm_doctor_inspect(&doctor, hm_invocation_option(invocation, 'c'))) {
        code = examine_node(&doctor);
    }
    hm_doctor_fini(&doctor);
    return code;
}

static const struct hm_command command = {
    .name = "doctor",
    .help = "diagnose problems with a node, its machine and the cluster",
    .doc =
        "Check a node, its machine and the cluster, and suggest a fix for each problem.\vThis "
        "command changes nothing. The exit code is 0 if no problems are found, and 1 otherwise. "
        "Run it as root; for other users, it skips some checks and lists them. See `hivemind help "
        "doctor-checks` for all checks, and `hivemind help troubleshooting` for common symptoms.",
    .is_local_without_arguments = true,
    .options = options,
    .run = run_doctor,
};

static const struct hm_command *const commands[] = {&command, NULL};

const struct hm_commands hm_doctor_commands = {.abi = HM_ABI, .internal = commands};
