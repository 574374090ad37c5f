#include "core/io/machine/systemd.h"
#include "core/io/machine/program.h"

#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define SHOW_MS 10000
#define VERB_MS 30000

bool hm_systemd_runs(void)
{
    return access("/run/systemd/system", F_OK) == 0; /* the same test as sd_booted(3) */
}

void hm_unit_parse(struct hm_bytes properties, struct hm_unit *out)
{
    struct hm_bytes line;
    *out = (struct hm_unit){0};
    while (hm_text_line(&properties, &line)) {
        const uint8_t *equals = line.size ? memchr(line.data, '=', line.size) : NULL;
        if (!equals) {
            continue;
        }
        struct hm_bytes key = {line.data, (size_t)(equals - line.data)};
        struct hm_bytes value = {equals + 1, line.size - key.size - 1};
        if (hm_text_is(key, "LoadState")) {
            out->known = hm_text_is(value, "loaded");
        } else if (hm_text_is(key, "UnitFileState")) {
            out->enabled = hm_text_is(value, "enabled");
            (void)hm_text_copy(value, out->file, sizeof out->file);
        } else if (hm_text_is(key, "User")) {
            (void)hm_text_copy(value, out->user, sizeof out->user);
        } else if (hm_text_is(key, "MainPID")) {
            char pid[16];
            out->pid = hm_text_copy(value, pid, sizeof pid) ? atoi(pid) : 0;
        } else if (hm_text_is(key, "ActiveState")) {
            (void)hm_text_copy(value, out->active, sizeof out->active);
        } else if (hm_text_is(key, "StatusText")) {
            (void)hm_text_copy(value, out->status, sizeof out->status);
        }
    }
}

void hm_unit_query(const char *unit, struct hm_unit *out)
{
    const char *const argv[] = {
        "systemctl",  "show",
        "--property", "LoadState,UnitFileState,MainPID,ActiveState,StatusText,User",
        unit,         NULL};
    HM_LOCAL(hm_program_result, result);
    *out = (struct hm_unit){0};
    if (hm_program_run(argv, SHOW_MS, &result) == HM_OK) {
        hm_unit_parse(hm_buf_view(&result.output), out);
    }
}

/* Finds the error in systemctl's output: the first line that is no progress message of `enable`.
 * Hints follow it. */
static struct hm_bytes find_failure(const struct hm_buf *output)
{
    static const char *const steps[] = {"Synchronizing state of ",
                                        "Executing: ", "Created symlink ", "Removed "};
    struct hm_bytes rest = hm_buf_view(output);
    struct hm_bytes line = {0};
    bool is_step = true;
    while (is_step && hm_text_line(&rest, &line)) {
        is_step = HM_FIND(steps, HM_COUNT(steps), step,
                          hm_bytes_has_prefix(line, hm_bytes_of_text(*step)));
    }
    return line;
}

enum hm_status hm_unit_run_verb(const char *verb, const char *option, const char *unit,
                                struct hm_buf *error)
{
    const char *const argv[] = {"systemctl", verb, unit, option, NULL};
    HM_LOCAL(hm_program_result, result);
    enum hm_status status = hm_program_run(argv, VERB_MS, &result);
    struct hm_bytes why = find_failure(&result.output);
    if (status == HM_OK && result.exit_code != 0) {
        status = HM_IO;
        hm_buf_printf(error, "`systemctl %s %s` failed: %.*s", verb, unit, HM_TEXT(why));
    } else if (status != HM_OK) {
        hm_buf_printf(error, "cannot run `systemctl %s %s`: %s", verb, unit,
                      hm_status_text(status));
    }
    return status;
}
