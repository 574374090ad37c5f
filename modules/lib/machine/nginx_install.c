#include "modules/lib/machine/nginx_install.h"
#include "core/base/memory.h"
#include "core/io/text_file.h"

#include <glob.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

#define ANSWER_MS 5000
#define TEST_MS   20000

/* ---- output of nginx -V ---- */

/* Finds the value of a configure argument "--NAME=VALUE". Without one `out` is unchanged. */
static void find_argument(const char *printed, const char *name, char out[HM_PROGRAM_PATH_BYTES])
{
    const char *at = strstr(printed, name);
    if (at) {
        at += strlen(name);
        snprintf(out, HM_PROGRAM_PATH_BYTES, "%.*s", (int)strcspn(at, " \t\r\n"), at);
    }
}

/* Makes a relative path absolute, starting at the prefix. */
static void make_absolute(const char *prefix, char path[HM_PROGRAM_PATH_BYTES])
{
    char absolute[2 * HM_PROGRAM_PATH_BYTES];
    if (path[0] != '/') {
        snprintf(absolute, sizeof absolute, "%s/%s", prefix, path);
        (void)hm_text_copy(hm_bytes_of_text(absolute), path, HM_PROGRAM_PATH_BYTES);
    }
}

bool hm_nginx_parse(const char *printed, struct hm_nginx_install *out)
{
    const char *at =
        strstr(printed, "nginx version: "); /* "nginx/1.22.1", or the name of a variant */
    if (!at || sscanf(at, "nginx version: %*[^/ \n]/%31s", out->version) != 1) {
        return false;
    }
    strncpy(out->prefix, "/usr/local/nginx", sizeof out->prefix);
    strncpy(out->conf, "conf/nginx.conf", sizeof out->conf);
    strncpy(out->modules, "modules", sizeof out->modules);
    out->has_http2 = strstr(printed, "--with-http_v2_module") != NULL;
    find_argument(printed, "--prefix=", out->prefix);
    find_argument(printed, "--conf-path=", out->conf);
    find_argument(printed, "--modules-path=", out->modules);
    make_absolute(out->prefix, out->conf);
    make_absolute(out->prefix, out->modules);
    return true;
}

/* ---- the module ---- */

bool hm_nginx_loads_module(struct hm_bytes conf)
{
    struct hm_bytes line;
    while (hm_text_line(&conf, &line)) {
        if (hm_text_is(hm_text_word(&line), "load_module")) {
            struct hm_bytes file = hm_text_word(&line);
            if (file.size && memmem(file.data, file.size, "hivemind", 8)) {
                return true;
            }
        }
    }
    return false;
}

/* Copies the first path that matches the pattern and that `accept` takes. */
static void find_path(const char *pattern, bool (*accept)(const char *path),
                      char out[HM_PROGRAM_PATH_BYTES])
{
    HM_AUTO(globfree) glob_t found = {0};
    if (glob(pattern, 0, NULL, &found) == 0) {
        for (size_t i = 0; i < found.gl_pathc && out[0] == 0; i++) {
            if (accept(found.gl_pathv[i])) {
                (void)hm_text_copy(hm_bytes_of_text(found.gl_pathv[i]), out, HM_PROGRAM_PATH_BYTES);
            }
        }
    }
}

static bool is_file(const char *path)
{
    struct stat about;
    return stat(path, &about) == 0 && S_ISREG(about.st_mode);
}

static bool loads_module(const char *path)
{
    HM_LOCAL(hm_buf, text);
    return hm_text_read(path, &text) && hm_nginx_loads_module(hm_buf_view(&text));
}

bool hm_nginx_find(struct hm_nginx_install *out)
{
    char pattern[2 * HM_PROGRAM_PATH_BYTES];
    HM_LOCAL(hm_program_result, result);
    *out = (struct hm_nginx_install){0};
    if (!hm_program_find("nginx", out->binary)) {
        return false;
    }
    const char *const argv[] = {out->binary, "-V", NULL};
    bool ok = hm_program_run(argv, ANSWER_MS, &result) == HM_OK && result.exit_code == 0 &&
              hm_nginx_parse(hm_buf_text(&result.output), out);
    if (!ok) {
        return false;
    }
    snprintf(pattern, sizeof pattern, "%s/*hivemind*.so", out->modules);
    find_path(pattern, is_file, out->module);
    find_path(out->conf, loads_module, out->enabled);
    const char *slash = strrchr(out->conf, '/');
    snprintf(pattern, sizeof pattern, "%.*s/modules-enabled/*.conf", (int)(slash - out->conf),
             out->conf);
    find_path(pattern, loads_module, out->enabled);
    return true;
}

/* ---- its configuration ---- */

struct hm_bytes hm_nginx_find_reason(const struct hm_buf *result)
{
    struct hm_bytes rest = hm_buf_view(result);
    struct hm_bytes line = {0};
    while (hm_text_line(&rest, &line)) {
        struct hm_bytes reason = line;
        struct hm_bytes word = hm_text_word(&reason);
        while (word.size && !hm_text_is(word, "[emerg]")) {
            word = hm_text_word(&reason);
        }
        if (word.size) {
            struct hm_bytes behind = reason;
            word = hm_text_word(&behind);
            reason = word.size && memchr(word.data, '#', word.size) ? behind : reason;
            size_t blank = reason.size > 0;
            return (struct hm_bytes){reason.data + blank, reason.size - blank};
        }
    }
    return line;
}

bool hm_nginx_accepts(const struct hm_nginx_install *nginx, struct hm_buf *why)
{
    const char *const argv[] = {nginx->binary, "-t", NULL};
    HM_LOCAL(hm_program_result, result);
    bool is_valid = hm_program_run(argv, TEST_MS, &result) == HM_OK && result.exit_code == 0;
    if (!is_valid) {
        hm_buf_printf(why, "%.*s", HM_TEXT(hm_nginx_find_reason(&result.output)));
    }
    return is_valid;
}

static const char search_nginx_config_script[] = {
#include "search_nginx_config.h"
    0};

bool hm_nginx_has(const struct hm_nginx_install *nginx, const char *pattern)
{
    const char *const argv[] = {
        "sh",    "-c", search_nginx_config_script, "search_nginx_config", nginx->binary,
        pattern, NULL};
    return hm_program_succeeds(argv, TEST_MS);
}
