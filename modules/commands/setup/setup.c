/* Runs the steps that make this machine a node, and prints the result. */
#include "modules/commands/setup/setup.h"

#include "core/conf/value.h"
#include "core/io/machine/program.h"
#include "core/io/os/text_file.h"
#include "modules/commands/setup/config_generator.h"
#include "modules/commands/setup/steps.h"
#include "modules/lib/installed_software/nginx_includes.h"
#include "modules/lib/installer/nginx_generator.h"
#include "modules/lib/installer/node_keys.h"
#include "modules/lib/installer/service_readiness.h"

#include <hivemind/json.h>
#include <hivemind/sites.h>

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <unistd.h>

#define ZONES_MS  5000
#define LOCK_FILE "/run/hivemind-setup.lock"

/* ---- options ---- */

bool hm_setup_parse_roles(const char *text, unsigned *out, struct hm_buf *error)
{
    unsigned found = 0;
    while (*text) {
        size_t size = strcspn(text, ",");
        struct hm_name name = {0};
        unsigned role = hm_name_set(&name, text, size) ? hm_setup_role_of(&name) : 0;
        if (role == 0) {
            hm_buf_printf(error, "unknown role '%.*s': choose from ", (int)size, text);
            for (size_t i = 0; i < HM_SETUP_ROLE_COUNT; i++) {
                hm_buf_printf(error, "%s%s", i ? "," : "", hm_setup_roles[i].name);
            }
            return false;
        }
        found |= role;
        text += size + (text[size] == ',');
    }
    *out |= found;
    return true;
}

bool hm_setup_parse_service(const char *text, struct hm_setup_service *out, struct hm_buf *error)
{
    const char *colon = strrchr(text, ':');
    size_t size = colon ? (size_t)(colon - text) : 0;
    char *end = NULL;
    unsigned long port = colon ? strtoul(colon + 1, &end, 10) : 0;
    struct hm_name name;
    if (port == 0 || port > UINT16_MAX || *end || !hm_name_set(&name, text, size) ||
        !hm_conf_name_fits(HM_CONF_SERVICE, name.text)) {
        hm_buf_printf(error, "invalid service '%s': expected NAME:PORT, such as web:8080", text);
        return false;
    }
    *out = (struct hm_setup_service){name, (uint16_t)port};
    return true;
}

void hm_setup_parse_option(struct hm_setup *setup, int key, char *text, struct argp_state *state)
{
    struct hm_buf error = {0};
    struct hm_addr addr;
    switch (key) {
    case HM_OPTION_ROLES:
        if (!hm_setup_parse_roles(text, &setup->roles, &error)) {
            argp_error(state, "%s", hm_buf_text(&error));
        }
        break;
    case HM_OPTION_PUBLIC_ADDRESS:
        if (strcmp(text, "none") != 0 &&
            !hm_nginx_parse_public_address(hm_bytes_of_text(text), &addr)) {
            argp_error(state,
                       "invalid --public-address '%s': expected an IP address such as "
                       "203.0.113.7, or none",
                       text);
        }
        setup->public_address = text;
        break;
    case HM_OPTION_NO_RESOLVER:
        setup->skips_resolver = true;
        break;
    case HM_OPTION_HTTP_PORT:
        setup->http_port = (uint16_t)hm_option_number(state, text, "--http-port", 1, 65535);
        break;
    }
}

void hm_setup_report_zones(const struct hm_setup *setup)
{
    fprintf(setup->dry_run ? stderr : stdout,
            "  only the first %d zones of the cluster are configured automatically; add the others "
            "from `hivemind dns zones` to this node's configuration\n",
            HM_SETUP_ZONES_MAX);
}

/* A node without role dns has no zones in its configuration, so this queries a DNS server for
 * them. Without a response, nginx keeps its current zones. */
static void fetch_cluster_zones(struct hm_setup_plan *plan)
{
    if (!plan->configured || plan->roles & HM_SETUP_DNS || plan->request->zone_count) {
        return;
    }
    size_t configured_count = hm_setup_read_nginx_zones(plan->zone_names, plan->zones);
    if (configured_count) {
        plan->zone_count = configured_count;
    }
    const char *const argv[] = {"/proc/self/exe",
                                "dns",
                                "zones",
                                "--format=json",
                                "--socket",
                                (const char *)plan->location.control.data,
                                NULL};
    HM_LOCAL(hm_program_result, result);
    json_auto_t *zones = hm_program_run(argv, ZONES_MS, &result) == HM_OK
                             ? json_loads(hm_buf_text(&result.output), 0, NULL)
                             : NULL;
    for (size_t i = 0, count = 0; i < json_array_size(zones) && count < HM_SETUP_ZONES_MAX; i++) {
        /* Validate the name: another machine chose it, and root writes it to nginx's
         * configuration. */
        const char *zone = hm_json_text_at(json_array_get(zones, i), "zone");
        if (hm_name_is_domain(hm_bytes_of_text(zone)) &&
            json_array_size(json_object_get(json_array_get(zones, i), "configured_by"))) {
            snprintf(plan->zone_names[count], sizeof *plan->zone_names, "%s", zone);
            plan->zones[count] = plan->zone_names[count];
            plan->zone_count = ++count;
        }
    }
}

/* ---- --dry-run ---- */

static void print_file(const char *path, struct hm_buf *text)
{
    printf("==> %s <==\n%s\n", path, hm_buf_text(text));
    hm_buf_clear(text);
}

static void print_files(const struct hm_setup_plan *plan)
{
    HM_LOCAL(hm_buf, text);
    if (plan->configured) {
        (void)hm_text_read(HM_SETUP_FILE, &text);
        print_file(HM_SETUP_FILE, &text);
        if (plan->is_rejoining) {
            hm_setup_write_join(plan, &text);
            print_file(HM_SETUP_JOIN_FILE, &text);
        }
    } else if (hm_setup_has_daemon(plan)) {
        hm_setup_write_node(plan, &text);
        print_file(HM_SETUP_FILE, &text);
    }
    if (plan->roles & HM_SETUP_NGINX) {
        hm_setup_write_nginx_node(plan, &text);
        print_file(plan->nginx.files.node, &text);
        hm_setup_write_nginx_sites(plan, &text);
        print_file(plan->nginx.files.sites, &text);
        hm_setup_write_nginx_snippet(plan, &text);
        print_file(plan->nginx.files.snippet, &text);
        if (!hm_nginx_check_includes(&plan->nginx, &text)) {
            fflush(stdout);
            hm_print_error("the nginx configuration does not include these files yet.%s",
                           hm_buf_text(&text));
            hm_buf_clear(&text);
        }
    }
    hm_setup_write_nginx_service(plan, &text);
    if (text.size) {
        print_file(HM_SETUP_NGINX_SERVICE, &text);
    }
    const enum hm_resolver_kind kinds[] = {hm_resolver_kind_of(plan->busy.program, plan->busy.unit),
                                           plan->resolver.kind};
    bool forwards = plan->roles & HM_SETUP_DNS && !plan->request->skips_resolver;
    for (size_t i = 0; i < 2 && forwards; i++) {
        const struct hm_resolver_setup *way = hm_resolver_setup(kinds[i]);
        if (way->file && (i == 0 || kinds[i] != kinds[0])) {
            hm_resolver_write(kinds[i], plan->zones, plan->zone_count, &plan->dns, 1, &text);
            print_file(way->file, &text);
            hm_resolver_write_anchors(kinds[i], plan->zones, plan->zone_count, &text);
            if (text.size) {
                print_file(HM_RESOLVER_ANCHORS_FILE, &text);
            }
        }
    }
}

/* ---- running the steps ---- */

static int run_preflight(struct hm_setup_steps *steps)
{
    HM_EACH(hm_admin_required_modules, HM_COUNT(hm_admin_required_modules), name) {
        HM_LOCAL(hm_buf, error);
        if (!hm_admin_require_extension(steps->modules, *name, &error)) {
            hm_print_error("%s", hm_buf_text(&error));
            return EXIT_FAILED;
        }
    }
    return hm_setup_run_stage(steps, HM_SETUP_STAGE_PREFLIGHT);
}

/* The steps that precede any change of the node's files. */
static int run_first_steps(struct hm_setup_steps *steps)
{
    static int (*const first[])(struct hm_setup_steps *steps) = {
        hm_setup_step_port, hm_setup_step_prefix, run_preflight, hm_setup_step_user};
    int code = EXIT_OK;
    for (size_t i = 0; i < HM_COUNT(first) && code == EXIT_OK; i++) {
        code = first[i](steps);
    }
    return code;
}

static int run_steps(struct hm_setup_plan *plan)
{
    static int (*const node_steps[])(struct hm_setup_steps *steps) = {
        run_first_steps,          hm_setup_step_restore,     hm_setup_step_node_key,
        hm_setup_step_data_files, hm_setup_step_key,         hm_setup_step_configuration,
        hm_setup_step_service,    hm_setup_step_permissions,
    };
    HM_AUTO(hm_admin_modules_fini) struct hm_admin_modules modules = hm_admin_modules_load();
    struct hm_setup_steps steps = {.plan = plan, .modules = &modules};
    int code = EXIT_OK;
    for (size_t i = 0; i < HM_COUNT(node_steps) && code == EXIT_OK; i++) {
        code = node_steps[i](&steps);
    }
    if (code == EXIT_OK) {
        code = hm_setup_step_node(&steps);
        if (plan->request->is_node_running) {
            *plan->request->is_node_running = hm_setup_node_runs(plan);
        }
    }
    if (code == EXIT_OK) {         /* neither stage depends on the other */
        fetch_cluster_zones(plan); /* needs the running node */
        int servers = hm_setup_run_stage(&steps, HM_SETUP_STAGE_SERVERS);
        if (servers != EXIT_OK) {
            hm_setup_withdraw_service(&steps);
        }
        int clients = hm_setup_run_stage(&steps, HM_SETUP_STAGE_CLIENTS);
        code = servers != EXIT_OK ? servers : clients;
    }
    if (code == EXIT_OK) {
        code = hm_setup_step_modules(&steps);
    }
    if (code == EXIT_OK) {
        code = hm_setup_derive_blocks(plan);
    }
    if (code == EXIT_OK) {
        hm_setup_print_result(&steps);
    } else {
        hm_print_error("setup did not finish. To resume it, run:\n"
                       "  %s",
                       plan->request->resume_command);
    }
    hm_buf_fini(&steps.advice);
    return code;
}

void hm_setup_lock(void)
{
    /* Only root can open the file, so no other user can block a setup. */
    int fd = open(LOCK_FILE, O_RDONLY | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0600);
    if (fd >= 0 && flock(fd, LOCK_EX | LOCK_NB) != 0 && errno == EWOULDBLOCK) {
        hm_print_error(
            "waiting for another `hivemind init` or `hivemind join` on this machine to finish");
        (void)flock(fd, LOCK_EX);
    }
}

static int make_plan(const struct hm_setup *setup, struct hm_setup_plan *plan)
{
    HM_LOCAL(hm_buf, error);
    HM_ASSERT(!setup->token || setup->key);
    if (!setup->dry_run && geteuid() != 0) {
        hm_print_error("setup requires root (any user can preview the files with --dry-run). Run:\n"
                       "  sudo %s",
                       setup->resume_command);
        return EXIT_FAILED;
    }
    enum hm_status status = hm_setup_plan_make(setup, plan, &error);
    if (status != HM_OK) { /* configuration errors end with a newline */
        if (error.size && error.data[error.size - 1] == '\n') {
            error.size--;
        }
        hm_print_error("%s", hm_buf_text(&error));
    }
    return hm_status_exit_code(status);
}

int hm_setup_prepare(const struct hm_setup *setup)
{
    HM_LOCAL(hm_setup_plan, plan);
    int code = make_plan(setup, &plan);
    if (code == EXIT_OK) {
        code = hm_setup_check_restore(&plan);
    }
    if (code != EXIT_OK || plan.configured) {
        return code;
    }
    HM_AUTO(hm_admin_modules_fini) struct hm_admin_modules modules = hm_admin_modules_load();
    return run_first_steps(&(struct hm_setup_steps){.plan = &plan, .modules = &modules});
}

int hm_setup_run(const struct hm_setup *setup)
{
    HM_LOCAL(hm_setup_plan, plan);
    int code = make_plan(setup, &plan);
    if (code != EXIT_OK) {
        return code;
    }
    if (setup->dry_run) {
        fetch_cluster_zones(&plan);
        print_files(&plan);
        return EXIT_OK;
    }
    code = hm_setup_check_restore(&plan);
    return code == EXIT_OK ? run_steps(&plan) : code;
}
