#include "modules/lib/installer/step_actions.h"

#include "core/io/machine/program.h"
#include "core/io/os/text_file.h"
#include "core/plugin_host/command_line/cli.h"

#include <stdarg.h>
#include <stdio.h>
#include <unistd.h>

#define QUARANTINES_MAX 100
#define MOVE_MS         600000

const struct hm_file_owner hm_setup_root_file = {0, 0, 0644};

void hm_setup_print(struct hm_setup_steps *steps, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    fputs("  ", stdout);
    vprintf(format, arguments);
    putchar('\n');
    fflush(stdout);
    va_end(arguments);
    steps->changes++;
}

int hm_setup_write_file(struct hm_setup_steps *steps, const char *path, const struct hm_buf *text,
                        struct hm_setup_file *out)
{
    HM_LOCAL(hm_buf, sealed);
    struct hm_buf error = {0};
    hm_generated_file_seal(steps->plan->request->command, hm_buf_view(text), &sealed);
    *out = (struct hm_setup_file){
        .path = path, .previous_state = hm_generated_file_check(path, hm_buf_view(&sealed))};
    enum hm_status status = HM_OK;
    if (out->previous_state == HM_GENERATED_EDITED) {
        printf("  kept %s because you edited it; --dry-run shows the generated version\n", path);
    } else if (out->previous_state != HM_GENERATED_SAME) {
        if (out->previous_state == HM_GENERATED_STALE) {
            (void)hm_text_read(path, &out->before);
        }
        status = hm_file_write(path, hm_buf_view(&sealed), &hm_setup_root_file, true, &error);
    }
    if (status == HM_OK && hm_setup_file_was_written(out)) {
        hm_setup_print(steps, "%s %s",
                       out->previous_state == HM_GENERATED_STALE ? "updated" : "wrote", path);
    }
    (void)hm_succeeded_or_report(status, &error);
    return hm_status_exit_code(status);
}

bool hm_setup_file_was_written(const struct hm_setup_file *file)
{
    return file->previous_state == HM_GENERATED_MISSING ||
           file->previous_state == HM_GENERATED_STALE;
}

void hm_setup_revert(const struct hm_setup_file *file)
{
    struct hm_buf error = {0};
    if (file->path && file->previous_state == HM_GENERATED_MISSING) {
        unlink(file->path);
    } else if (file->previous_state == HM_GENERATED_STALE) {
        (void)hm_succeeded_or_report(hm_file_write(file->path, hm_buf_view(&file->before),
                                                   &hm_setup_root_file, true, &error),
                                     &error);
    }
}

void hm_setup_file_fini(struct hm_setup_file *file)
{
    hm_buf_fini(&file->before);
}

static const char move_directory_script[] = {
#embed "move_directory.sh" suffix(, 0)
};

int hm_setup_quarantine(const char *directory)
{
    char quarantine[64];
    const char *const move[] = {
        "sh", "-c", move_directory_script, "move_directory", directory, quarantine, NULL};
    if (access(directory, F_OK) != 0) {
        return EXIT_OK;
    }
    snprintf(quarantine, sizeof quarantine, "%s.old", directory);
    for (unsigned number = 1; access(quarantine, F_OK) == 0 && number < QUARANTINES_MAX; number++) {
        snprintf(quarantine, sizeof quarantine, "%s.old%u", directory, number);
    }
    if (!hm_program_succeeds(move, MOVE_MS)) {
        hm_print_error(
            "cannot move the contents of %s to %s. Move them manually, then run this command again",
            directory, quarantine);
        return EXIT_FAILED;
    }
    printf("  moved %s to %s\n", directory, quarantine);
    return EXIT_OK;
}
