/* `hivemind doctor`: runs the table of checks, and prints their findings. */
#include "core/base/words.h"
#include "core/cli/doctor/doctor.h"
#include "core/cli/help_topics.h"

#include <stdio.h>
#include <unistd.h>

#define KEY_MANUAL   0x400
#define KEY_RESOLVER 0x401

/* Causes come before their consequences. docs/reference/doctor.md describes each check and its
 * fix. */
static const struct {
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
    {"resolver", hm_check_resolver},
    {"services", hm_check_services},
    {"certificates", hm_check_certificates},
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
    HM_EACH(doctor->found.items, doctor->found.count, finding) {
        printf("%s: %.*s\n", finding->check, HM_TEXT(finding->what));
        if (finding->on.size) {
            printf("  on %s:\n", finding->on.text);
        }
        print_indented(&finding->fix, "    ");
        printf("\n");
    }
    print_remarks(&doctor->notes, "note");
    print_remarks(&doctor->unseen, "not checked");
    printf("%s%s: ", *doctor->file ? doctor->file : "this machine",
           doctor->pid ? " (running)" : "");
    if (doctor->found.count) {
        printf("%zu problem%s found", doctor->found.count, doctor->found.count == 1 ? "" : "s");
    } else if (doctor->cluster_warning_count) {
        printf("%zu checks passed; the cluster has %zu warning%s", passed,
               doctor->cluster_warning_count, doctor->cluster_warning_count == 1 ? "" : "s");
    } else {
        printf("%zu checks passed; no problems found", passed);
    }
    printf("%s\n", doctor->unseen.count && geteuid() != 0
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

static void print_json(const struct hm_doctor *doctor)
{
    json_t *findings = json_array();
    json_t *passed = json_array();
    HM_EACH(doctor->found.items, doctor->found.count, finding) {
        json_t *on = finding->on.size ? hm_json_name(&finding->on) : json_null();
        json_array_append_new(findings,
                              json_pack("{s:s, s:o, s:o, s:o}", "check", finding->check, "what",
                                        hm_json_text(hm_buf_view(&finding->what)), "fix",
                                        hm_json_text(hm_buf_view(&finding->fix)), "on", on));
    }
    for (size_t i = 0; i < HM_COUNT(checks); i++) {
        if (!hm_doctor_has_found(doctor, checks[i].name)) {
            json_array_append_new(passed, json_string(checks[i].name));
        }
    }
    hm_json_print(json_pack("{s:o*, s:o, s:o, s:o, s:o, s:o}", "file",
                            *doctor->file ? json_string(doctor->file) : json_null(), "pid",
                            doctor->pid ? json_integer(doctor->pid) : json_null(), "findings",
                            findings, "passed", passed, "notes",
                            remarks_json(&doctor->notes, "what"), "skipped",
                            remarks_json(&doctor->unseen, "why")));
}

/* ---- the command ---- */

static int run_doctor(struct hm_given *given)
{
    struct hm_doctor doctor = {.options = &given->options};
    const char *resolver = hm_given_option(given, KEY_RESOLVER);
    size_t passed = 0;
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
    if (hm_doctor_look(&doctor, hm_given_option(given, 'c'))) {
        hm_doctor_try_neighbours(&doctor);
        for (size_t i = 0; i < HM_COUNT(checks); i++) {
            size_t before = doctor.found.count + doctor.unseen.count;
            doctor.check = checks[i].name;
            checks[i].run(&doctor);
            passed += before == doctor.found.count + doctor.unseen.count;
        }
        if (given->options.json) {
            print_json(&doctor);
        } else {
            print_findings(&doctor, passed);
        }
        code = doctor.found.count ? EXIT_FAILED : EXIT_OK;
    }
    hm_doctor_fini(&doctor);
    return code;
}

const struct hm_command hm_command_doctor = {
    .name = "doctor",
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
