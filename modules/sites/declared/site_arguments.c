#include "modules/sites/declared/site_arguments.h"

#include "core/conf/parser.h"
#include "core/conf/plain_file.h"
#include "core/plugin_host/command_line/module_commands.h"

#include <dirent.h>
#include <errno.h>
#include <fnmatch.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

struct reading {
    struct hm_cli *cli;
    struct hm_site_file *file;
    bool is_invalid;
};

static int read_text(struct hm_cli *cli, const char *path, struct hm_buf *text)
{
    if (strcmp(path, "-") == 0) {
        int code = hm_read_standard_input(HM_CONF_BYTES_MAX, text);
        if (code == EXIT_OK && text->size > HM_CONF_BYTES_MAX) {
            return hm_cli_error(cli, HM_TOO_LARGE,
                                "cannot read the site file: it exceeds %zu "
                                "bytes. Apply the sites in several files",
                                (size_t)HM_CONF_BYTES_MAX);
        }
        return code;
    }
    const char *error = hm_plain_file_read(path, HM_CONF_BYTES_MAX, text, &(struct stat){0});
    if (error) {
        return hm_cli_error(cli, HM_BAD_CONFIG,
                            "cannot read %s: %s. Name a site file, or - for standard input", path,
                            error);
    }
    return EXIT_OK;
}

/* Returns an exit code. Invalid content does not end the reading, so that all files are checked. */
static int read_file(struct reading *reading, const char *path)
{
    HM_LOCAL(hm_conf_errors, errors);
    HM_LOCAL(hm_buf, text);
    int code = read_text(reading->cli, path, &text);
    const char *name = strcmp(path, "-") == 0 ? "<stdin>" : path;
    if (code == EXIT_OK && !hm_site_file_parse(reading->file, name, hm_buf_view(&text), &errors)) {
        HM_LOCAL(hm_buf, lines);
        hm_conf_errors_print(&errors, &lines);
        fputs(hm_buf_text(&lines), stderr);
        reading->is_invalid = true;
    }
    return code;
}

static int is_site_file(const struct dirent *entry)
{
    static const char *const patterns[] = {"*.yaml", "*.yml", "*.json"};
    return HM_FIND(patterns, HM_COUNT(patterns), pattern,
                   fnmatch(*pattern, entry->d_name, FNM_PERIOD) == 0) != NULL;
}

/* With --prune, a directory without files would delete every site, and so is an error. */
static int read_directory(struct reading *reading, const char *directory)
{
    struct dirent **entries = NULL;
    int count = scandir(directory, &entries, is_site_file, alphasort);
    int code = EXIT_OK;
    if (count <= 0) {
        code =
            hm_cli_error(reading->cli, HM_BAD_CONFIG, "cannot read the sites in %s: %s", directory,
                         count ? strerror(errno) : "no file ends with .yaml, .yml or .json");
    }
    const char *slash = directory[strlen(directory) - 1] == '/' ? "" : "/";
    for (int i = 0; i < count; i++) {
        HM_LOCAL(hm_buf, path);
        hm_buf_printf(&path, "%s%s%s", directory, slash, entries[i]->d_name);
        if (code == EXIT_OK) {
            code = read_file(reading, hm_buf_text(&path));
        }
        free(entries[i]);
    }
    free(entries);
    return code;
}

int hm_site_arguments_read(struct hm_cli *cli, struct hm_site_file *file)
{
    struct reading reading = {cli, file};
    int code = EXIT_OK;
    const char *path;
    for (size_t i = 0; code == EXIT_OK && (path = hm_cli_arg(cli, i)); i++) {
        struct stat status;
        if (strcmp(path, "-") != 0 && stat(path, &status) == 0 && S_ISDIR(status.st_mode)) {
            code = read_directory(&reading, path);
        } else {
            code = read_file(&reading, path);
        }
    }
    if (code == EXIT_OK && reading.is_invalid) {
        return hm_cli_error(cli, HM_BAD_CONFIG, "the site file is invalid; nothing was changed");
    }
    return code;
}
