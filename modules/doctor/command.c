/* `hivemind doctor`: runs the table of checks, and prints their findings. */
#include "core/base/words.h"
#include "core/cli/help_topics.h"
#include "modules/doctor/doctor.h"

#include <stdio.h>
#include <string.h>
#include <unistd.h>

#define KEY_MANUAL   0x400
#define KEY_RESOLVER 0x401

/* Causes come before their consequences. docs/reference/doctor.md describes each check and its
 * fix. */
static const struct builtin_check {
    const char *name;
    hm_doctor_run *run;
} checks[] = {
    {"configuration", hm_check_configuration},
    {"key-file", hm_check_key_file},
    {"data-directory", hm_check_data_directory},
    {"disk-space", hm_check_disk_space},
    {"disk-access", hm_check_disk_writable},
    {"address", hm_check_address},
    {"port", hm_check_port},
    {"dns-port", hm_check_dns_port},
    {"process", hm_check_running},
    {"restart", hm_check_restart},
    {"join-names", hm_check_join_names},
    {"cluster-key", hm_check_cluster_key},
    {"udp", hm_check_udp},
    {"tcp", hm_check_tcp},
    {"mtu", hm_check_mtu},
    {"fencing", hm_check_fenced},
    {"voters", hm_check_voters},
    {"split-brain", hm_check_rivals},
    {"membership", hm_check_joined},
    {"pauses", hm_check_pauses},
    {"disk-latency", hm_check_disk_latency},
    {"autostart", hm_check_enabled},
    {"clock", hm_check_clock},
    {"reload", hm_check_reload},
    {"descriptors", hm_check_descriptors},
    {"dns-signatures", hm_check_signatures},
    {"dns-zones", hm_check_zones},
    {"dns-transfers", hm_check_transfers},
    {"dns-parent", hm_check_parent_zones},
    {"releases", hm_check_releases},
    {"nginx-module", hm_check_nginx_module},
    {"nginx-configuration", hm_check_nginx_configuration},
    {"nginx-process", hm_check_nginx_running},
    {"nginx-restart", hm_check_nginx_loaded},
    {"nginx-connections", hm_check_nginx_connections},
    {"nginx-files", hm_check_nginx_files},
    {"resolver", hm_check_resolver},
    {"services", hm_check_services},
    {"certificates", hm_check_certificates},
    {"exposed-backends", hm_check_exposed_backends},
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

/* The names of the built-in checks, then of the modules' checks, without duplicates. */
struct check_names {
    const char **items;
    size_t count;
};

static void add_name(struct check_names *names, const char *name)
{
    if (!HM_FIND(names->items, names->count, one, strcmp(*one, name) == 0)) {
        HM_APPEND(names->items, names->count) = name;
    }
}

/* Returns the module's checks, which end with a row without a name. */
static const struct hm_admin_check *get_checks(const struct hm_admin_module *module)
{
    static const struct hm_admin_check none;
    return module->hooks && module->hooks->checks ? module->hooks->checks : &none;
}

static struct check_names list_names(const struct hm_admin_modules *modules)
{
    struct check_names names = {0};
    HM_EACH(checks, HM_COUNT(checks), check) {
        add_name(&names, check->name);
    }
    HM_EACH(modules->items, modules->count, module) {
        for (const struct hm_admin_check *check = get_checks(module); check->name; check++) {
            add_name(&names, check->name);
        }
    }
    return names;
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

/* Runs all parts of the check with this name. Returns true if it was complete and has passed. */
static bool run_check(struct hm_doctor *doctor, const struct hm_admin_modules *modules,
                      const char *name)
{
    const size_t before = doctor->problems.count + doctor->skipped.count;
    doctor->check = name;
    HM_EACH(modules->items, modules->count, module) {
        for (const struct hm_admin_check *check = get_checks(module); check->name; check++) {
            if (strcmp(check->name, name) == 0) {
                run_module_check(doctor, module, check);
            }
        }
    }
    const struct builtin_check *builtin =
        HM_FIND(checks, HM_COUNT(checks), one, strcmp(one->name, name) == 0);
    if (builtin) {
        builtin->run(doctor);
    }
    return before == doctor->problems.count + doctor->skipped.count;
}

/* Reports the node's roles whose checks cannot be loaded. */
static void report_unusable(struct hm_doctor *doctor, const struct hm_admin_modules *modules)
{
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

static void print_json(const struct hm_doctor *doctor, const struct check_names *names)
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
    HM_EACH(names->items, names->count, name) {
        if (!hm_doctor_has_problem(doctor, *name)) {
            json_array_append_new(passed, json_string(*name));
        }
    }
    hm_json_print(json_pack("{s:o*, s:o, s:o, s:o, s:o, s:o}", "file",
                            *doctor->file ? json_string(doctor->file) : json_null(), "pid",
                            doctor->pid ? json_integer(doctor->pid) : json_null(), "findings",
                            findings, "passed", passed, "notes",
                            remarks_json(&doctor->notes, "what"), "skipped",
                            remarks_json(&doctor->skipped, "why")));
}

/* ---- the command ---- */

/* Runs all checks, and prints the result. Returns the exit code. */
static int examine_node(struct hm_doctor *doctor)
{
    HM_AUTO(hm_admin_modules_fini) struct hm_admin_modules modules = hm_admin_modules_load();
    struct check_names names = list_names(&modules);
    size_t passed = 0;
    hm_doctor_try_neighbours(doctor);
    HM_EACH(names.items, names.count, name) {
        passed += run_check(doctor, &modules, *name);
    }
    report_unusable(doctor, &modules);
    if (doctor->options->json) {
        print_json(doctor, &names);
    } else {
        print_findings(doctor, passed);
    }
    hm_free(names.items);
    return doctor->problems.count ? EXIT_FAILED : EXIT_OK;
}

static int run_doctor(struct hm_given *given)
{
    struct hm_doctor doctor = {.options = &given->options};
    const char *resolver = hm_given_option(given, KEY_RESOLVER);
    int code = EXIT_USAGE;
    if (hm_given_option(given, KEY_MANUAL)) {
        return hm_topic_print(hm_topic_find("doctor-checks"));
    }
    if (resolver && !hm_addr_parse(resolver, HM_DNS_PORT, &doctor.resolver)) {
        hm_complain("invalid --resolver '%s': expected the address of a DNS server, such as "
                    "9.9.9.9 or [2620:fe::fe]:53",
                    resolver);
        return code;
    }
    if (hm_doctor_inspect(&doctor, hm_given_option(given, 'c'))) {
        code = examine_node(&doctor);
    }
    hm_doctor_fini(&doctor);
    return code;
}

static const struct hm_command command = {
    .name = "doctor",
    .listed_before = "metrics",
    .help = "diagnose problems with a node, its machine and the cluster",
    .doc =
        "Check a node, its machine and the cluster, and suggest a fix for each problem.\vThis "
        "command changes nothing. The exit code is 0 if no problems are found, and 1 otherwise. "
        "Run it as root; for other users, it skips some checks and lists them. See `hivemind help "
        "doctor-checks` for all checks, and `hivemind help troubleshooting` for common symptoms.",
    .alone_wordless = true,
    .options = options,
    .run = run_doctor,
};

static const struct hm_command *const commands[] = {&command, NULL};

const struct hm_commands hm_doctor_commands = {.abi = HM_ABI, .internal = commands};
