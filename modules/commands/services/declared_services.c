#include "modules/commands/services/declared_services.h"

#include "core/io/machine/generated_file.h"
#include "core/io/machine/program.h"
#include "core/io/machine/systemd.h"
#include "core/io/os/text_file.h"
#include "core/plugin_host/loading/installation.h"
#include "core/plugin_host/loading/settings_reader.h"

#include <glob.h>
#include <stdio.h>
#include <unistd.h>

#define UNIT     "hivemind"
#define CHECK_MS 10000

bool hm_may_declare_service(const struct hm_invocation *invocation)
{
    struct hm_unit unit = {0};
    if (geteuid() != 0 || !hm_systemd_runs()) {
        return false;
    }
    hm_unit_query(UNIT, &unit);
    return unit.pid != 0 && hm_control_listener_pid(&invocation->client.control) == unit.pid;
}

/* Validates the configuration and prints all errors, because systemd would show only the first. */
static bool validate_config(void)
{
    char program[PATH_MAX];
    HM_LOCAL(hm_program_result, result);
    size_t size = hm_program_directory(program) ? strlen(program) : 0;
    (void)snprintf(program + size, sizeof program - size, "%shivemind", size ? "/" : "");
    const char *const argv[] = {program, "check-config", NULL};
    bool right = hm_program_run(argv, CHECK_MS, &result) == HM_OK && result.exit_code == EXIT_OK;
    if (!right) {
        fwrite(result.output.data, 1, result.output.size, stderr);
    }
    return right;
}

static int reload_node(void)
{
    struct hm_buf error = {0};
    return hm_succeeded_or_report(hm_unit_run_verb("reload", NULL, UNIT, &error), &error)
               ? EXIT_OK
               : EXIT_FAILED;
}

/* Writes the file, or removes it if `text` is empty. */
static bool put_file(const char *path, struct hm_bytes text)
{
    const struct hm_file_owner owner = {.mode = 0644};
    struct hm_buf error = {0};
    if (text.size == 0) {
        return unlink(path) == 0;
    }
    return hm_succeeded_or_report(hm_file_write(path, text, &owner, true, &error), &error);
}

/* Writes the common path prefix of the generated files, and returns its length. */
static size_t begin_path(char path[PATH_MAX])
{
    hm_settings_directory(HM_SETUP_FILE, path);
    size_t size = strlen(path);
    return size + (size_t)snprintf(path + size, PATH_MAX - size, "/announced-");
}

int hm_declare_service(const struct hm_name *service, uint16_t port, const struct hm_buf *lines)
{
    char path[PATH_MAX];
    size_t size = begin_path(path);
    HM_LOCAL(hm_buf, before);
    HM_LOCAL(hm_buf, text);
    int code = EXIT_FAILED;
    snprintf(path + size, sizeof path - size, "%s-%u.yaml", service->text, port);
    hm_buf_printf(
        &text,
        "# Written by `hivemind announce`. To remove this file, run `hivemind withdraw %s %u`.\n"
        "%.*s\n",
        service->text, port, HM_TEXT(*lines));
    (void)hm_text_read(path, &before); /* the file may exist from an earlier announcement */
    if (put_file(path, hm_buf_view(&text))) {
        bool right = validate_config();
        code = right ? reload_node() : EXIT_USAGE;
        if (code != EXIT_OK && put_file(path, hm_buf_view(&before)) && right) {
            (void)reload_node();
        }
    }
    return code;
}

/* Calls `visit` for each file of the service. Returns true if a call has returned true. */
static bool visit_files(const struct hm_name *service, uint16_t port, bool (*visit)(const char *))
{
    char pattern[PATH_MAX];
    size_t size = begin_path(pattern);
    glob_t found = {0};
    snprintf(pattern + size, sizeof pattern - size, port ? "%s-%u.yaml" : "%s-[0-9]*.yaml",
             service->text, port);
    bool has_match = glob(pattern, 0, NULL, &found) == 0;
    bool result = false;
    for (size_t i = 0; has_match && i < found.gl_pathc; i++) {
        /* The pattern for service web also matches announced-web-2-80.yaml of service web-2. */
        const char *path = found.gl_pathv[i];
        bool is_own = strrchr(path, '-') == path + size + strlen(service->text);
        result |= is_own && visit(path);
    }
    globfree(&found);
    return result;
}

static bool accept_file(const char *)
{
    return true;
}

static bool remove_file(const char *path)
{
    return unlink(path) == 0;
}

bool hm_has_service_file(const struct hm_name *service, uint16_t port)
{
    return visit_files(service, port, accept_file);
}

bool hm_undeclare_service(const struct hm_invocation *invocation, const struct hm_name *service,
                          uint16_t port, int *code)
{
    bool undeclares = hm_has_service_file(service, port) && hm_may_declare_service(invocation) &&
                      visit_files(service, port, remove_file);
    *code = undeclares ? reload_node() : EXIT_OK;
    return undeclares;
}
