#include "modules/lib/installed_software/package_manager.h"

#include "core/io/machine/program.h"

#include <string.h>

#define QUERY_MS 5000

const char *hm_package_find_install_command(void)
{
    static const struct {
        const char *program;
        const char *command;
    } managers[] = {
        {"apt-get", "apt-get install -y"},
        {"dnf", "dnf install -y"},
        {"zypper", "zypper install -y"},
        {"pacman", "pacman -S --noconfirm"},
        {"apk", "apk add"},
    };
    char path[HM_PROGRAM_PATH_BYTES];
    HM_EACH(managers, HM_COUNT(managers), manager) {
        if (hm_program_find(manager->program, path)) {
            return manager->command;
        }
    }
    return "# install the package";
}

bool hm_package_is_installed(const char *name)
{
    const char *const argv[] = {"dpkg-query", "-W", "-f", "${db:Status-Status}", name, NULL};
    HM_LOCAL(hm_program_result, result);
    return hm_program_run(argv, QUERY_MS, &result) == HM_OK &&
           strcmp(hm_buf_text(&result.output), "installed") == 0;
}

bool hm_package_find_mixed_releases(struct hm_buf *out)
{
    static const char format[] =
        "${source:Package} ${db:Status-Status} ${Package} ${source:Upstream-Version}\n";
    const char *const argv[] = {"dpkg-query", "-W", "-f", format, "*hivemind*", NULL};
    HM_LOCAL(hm_program_result, result);
    struct hm_bytes first_release = {0};
    bool is_mixed = false;
    if (hm_program_run(argv, QUERY_MS, &result) != HM_OK) {
        return false;
    }
    struct hm_bytes rest = hm_bytes_of_text(hm_buf_text(&result.output));
    for (struct hm_bytes line; hm_text_line(&rest, &line);) {
        struct hm_bytes source = hm_text_word(&line);
        struct hm_bytes state = hm_text_word(&line);
        struct hm_bytes name = hm_text_word(&line);
        struct hm_bytes release = hm_text_word(&line);
        bool has_files = !hm_text_is(state, "not-installed") && !hm_text_is(state, "config-files");
        if (!hm_text_is(source, "hivemind") || !has_files) {
            continue;
        }
        release.size = strspn((const char *)release.data, "0123456789.");
        hm_buf_printf(out, "%s%.*s %.*s", first_release.data ? ", " : "", HM_TEXT(name),
                      HM_TEXT(release));
        if (!first_release.data) {
            first_release = release;
        }
        is_mixed |= !hm_bytes_equal(release, first_release);
    }
    return is_mixed;
}
