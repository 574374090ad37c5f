#include "modules/lib/installed_software/nginx_install.h"
#include "core/io/os/text_file.h"
#include "modules/lib/installed_software/package_manager.h"
#include "ngx_hivemind/config_reader/config_tree.h"
#include "ngx_hivemind/protocol/local_config.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define ANSWER_MS      5000
#define TEST_MS        20000
#define LOG_TAIL_BYTES (1 << 20)

#define MODULE_FILE     "ngx_hivemind.so"
#define NODE_FILE       "/modules-enabled/80-hivemind.conf"
#define USUAL_DIRECTORY "/etc/nginx"
/* nginx's own defaults. */
#define DEFAULT_PREFIX      "/usr/local/nginx"
#define DEFAULT_CONNECTIONS 512u

static void set_text(char out[HM_PROGRAM_PATH_BYTES], const char *text)
{
    snprintf(out, HM_PROGRAM_PATH_BYTES, "%s", text);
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

static void resolve_error_log(struct hm_nginx_install *nginx)
{
    if (strcmp(nginx->error_log, "stderr") == 0 || strchr(nginx->error_log, ':')) { /* syslog: */
        nginx->error_log[0] = '\0';
    } else {
        make_absolute(nginx->prefix, nginx->error_log);
    }
}

/* ---- output of nginx -V ---- */

/* Copies the value of a configure argument "--NAME=VALUE", or else `fallback`. */
static void find_argument(const char *printed, const char *name, const char *fallback,
                          char out[HM_PROGRAM_PATH_BYTES])
{
    const char *at = strstr(printed, name);
    const char *value = at ? at + strlen(name) : fallback;
    snprintf(out, HM_PROGRAM_PATH_BYTES, "%.*s", (int)strcspn(value, " \t\r\n"), value);
}

bool hm_nginx_parse(const char *printed, struct hm_nginx_install *out)
{
    const char *at =
        strstr(printed, "nginx version: "); /* "nginx/1.22.1", or the name of a variant */
    if (!at || sscanf(at, "nginx version: %*[^/ \n]/%31s", out->version) != 1) {
        return false;
    }
    out->has_http2 = strstr(printed, "--with-http_v2_module") != NULL;
    out->worker_connections = DEFAULT_CONNECTIONS;
    find_argument(printed, "--prefix=", DEFAULT_PREFIX, out->prefix);
    find_argument(printed, "--conf-path=", "conf/nginx.conf", out->conf);
    find_argument(printed, "--modules-path=", "modules", out->modules);
    find_argument(printed, "--pid-path=", "logs/nginx.pid", out->pid_file);
    find_argument(printed, "--error-log-path=", "logs/error.log", out->error_log);
    find_argument(printed, "--user=", "nobody", out->user);
    make_absolute(out->prefix, out->conf);
    make_absolute(out->prefix, out->modules);
    make_absolute(out->prefix, out->pid_file);
    resolve_error_log(out);
    return true;
}

/* nginx's `make install` puts the program outside of $PATH. */
static bool find_program(char out[HM_PROGRAM_PATH_BYTES])
{
    if (hm_program_find("nginx", out)) {
        return true;
    }
    bool is_in_prefix = access(DEFAULT_PREFIX "/sbin/nginx", X_OK) == 0;
    set_text(out, is_in_prefix ? DEFAULT_PREFIX "/sbin/nginx" : "");
    return is_in_prefix;
}

static void set_files(const char *directory, int size, struct hm_nginx_files *out)
{
    snprintf(out->directory, sizeof out->directory, "%.*s", size, directory);
    snprintf(out->node, sizeof out->node, "%s" NODE_FILE, out->directory);
    snprintf(out->sites, sizeof out->sites, "%s/conf.d/hivemind.conf", out->directory);
    snprintf(out->snippet, sizeof out->snippet, "%s" HM_NGINX_SNIPPET, out->directory);
    snprintf(out->includes, sizeof out->includes, "%s" HM_NGINX_INCLUDE_DIRECTORY, out->directory);
    snprintf(out->blocks, sizeof out->blocks, "%s" HM_NGINX_BLOCK_PREFIX "*.conf", out->directory);
}

/* Release 1.0 wrote its files to /etc/nginx for every nginx. */
static bool has_usual_files(void)
{
    return access(USUAL_DIRECTORY NODE_FILE, F_OK) == 0;
}

static bool query_program(struct hm_nginx_install *out)
{
    HM_LOCAL(hm_program_result, result);
    const char *const argv[] = {out->binary, "-V", NULL};
    *out = (struct hm_nginx_install){0};
    bool is_found = find_program(out->binary) &&
                    hm_program_run(argv, ANSWER_MS, &result) == HM_OK && result.exit_code == 0 &&
                    hm_nginx_parse(hm_buf_text(&result.output), out);
    const char *slash = is_found ? strrchr(out->conf, '/') : NULL;
    if (slash && !has_usual_files()) {
        set_files(out->conf, (int)(slash - out->conf), &out->files);
    } else {
        set_files(USUAL_DIRECTORY, sizeof USUAL_DIRECTORY, &out->files);
    }
    return is_found;
}

struct hm_nginx_files hm_nginx_locate_files(void)
{
    struct hm_nginx_install nginx;
    if (has_usual_files()) { /* spares every `announce` a run of nginx */
        set_files(USUAL_DIRECTORY, sizeof USUAL_DIRECTORY, &nginx.files);
    } else {
        (void)query_program(&nginx);
    }
    return nginx.files;
}

/* ---- its configuration ---- */

/* Copies the first argument of the first directive with this name. Returns false, and leaves `out`
 * unchanged, if there is no such argument. */
static bool read_setting(const struct hm_nginx_directive *first, const char *name,
                         char out[HM_PROGRAM_PATH_BYTES])
{
    const struct hm_nginx_directive *directive = hm_nginx_find_directive(first, name);
    if (directive && directive->word_count > 1) {
        set_text(out, directive->words[1]);
    }
    return directive && directive->word_count > 1;
}

/* Prefers the module that the configuration loads to the file in nginx's module directory. */
static void find_module(const struct hm_nginx_config *config, struct hm_nginx_install *nginx)
{
    struct stat about;
    set_text(nginx->module, MODULE_FILE);
    make_absolute(nginx->modules, nginx->module);
    EACH_DIRECTIVE(config->first, directive) {
        if (directive->word_count == 2 && strcmp(directive->words[0], "load_module") == 0 &&
            strstr(basename(directive->words[1]), "ngx_hivemind")) {
            set_text(nginx->enabled, directive->file);
            set_text(nginx->module, directive->words[1]);
            make_absolute(nginx->prefix, nginx->module);
            break;
        }
    }
    if (stat(nginx->module, &about) != 0 || !S_ISREG(about.st_mode)) {
        nginx->module[0] = '\0';
    }
}

void hm_nginx_read_settings(struct hm_nginx_install *nginx)
{
    HM_LOCAL(hm_nginx_config, config);
    char connections[HM_PROGRAM_PATH_BYTES];
    hm_nginx_config_read(nginx->conf, &config);
    (void)read_setting(config.first, "user", nginx->user);
    if (read_setting(config.first, "pid", nginx->pid_file)) {
        make_absolute(nginx->prefix, nginx->pid_file);
    }
    if (read_setting(config.first, "error_log", nginx->error_log)) {
        resolve_error_log(nginx);
    }
    if (read_setting(hm_nginx_find_block(&config, "events"), "worker_connections", connections)) {
        (void)sscanf(connections, "%9u", &nginx->worker_connections);
    }
    nginx->is_member = hm_nginx_find_directive(config.first, "hivemind") != NULL;
    find_module(&config, nginx);
}

bool hm_nginx_find(struct hm_nginx_install *out)
{
    bool is_found = query_program(out);
    if (is_found) {
        hm_nginx_read_settings(out);
    }
    return is_found;
}

/* ---- the running nginx ---- */

int hm_nginx_find_master(const struct hm_nginx_install *nginx)
{
    HM_LOCAL(hm_buf, text);
    HM_LOCAL(hm_buf, title);
    (void)hm_text_read(nginx->pid_file, &text);
    int pid = atoi(hm_buf_text(&text));
    /* After a crash, the file remains, and another process may get the ID. */
    bool is_master = pid > 0 && hm_text_read_proc(pid, "cmdline", &title) &&
                     strstr(hm_buf_text(&title), "master process");
    return is_master ? pid : 0;
}

/* nginx makes the main error log its standard error. */
void hm_nginx_read_log_tail(int master_pid, struct hm_buf *out)
{
    char path[64];
    struct stat log;
    snprintf(path, sizeof path, "/proc/%d/fd/2", master_pid);
    if (stat(path, &log) != 0 || !S_ISREG(log.st_mode)) {
        return;
    }
    HM_AUTO_CLOSE int fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
    off_t offset = log.st_size > LOG_TAIL_BYTES ? log.st_size - LOG_TAIL_BYTES : 0;
    hm_buf_reserve(out, LOG_TAIL_BYTES);
    ssize_t size = fd < 0 ? 0 : pread(fd, out->data + out->size, LOG_TAIL_BYTES, offset);
    out->size += size > 0 ? (size_t)size : 0;
}

/* ---- errors ---- */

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
            if (word.size && memchr(word.data, '#', word.size)) {
                reason = behind;
            }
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

bool hm_nginx_explain_mismatch(const struct hm_nginx_install *nginx, const char *reason,
                               struct hm_buf *out)
{
    char module[HM_PROGRAM_PATH_BYTES];
    unsigned built_for = 0;
    int fields = sscanf(reason, "%*s \"%255[^\"]\" version %9u instead of", module, &built_for);
    if (fields < 1 || !strstr(basename(module), "hivemind")) {
        return false;
    }
    if (fields == 2) { /* nginx encodes 1.22.1 as 1022001 */
        hm_buf_printf(out, "%s was built for nginx %u.%u.%u, but %s is version %s", module,
                      built_for / 1000000, built_for / 1000 % 1000, built_for % 1000, nginx->binary,
                      nginx->version);
        return true;
    }
    /* The stream module also lacks symbols if it is loaded before the modules that it needs. */
    bool lacks_symbol = strstr(reason, MODULE_FILE ": undefined symbol");
    if (!lacks_symbol && !strstr(reason, "is not binary compatible")) {
        return false;
    }
    hm_buf_printf(out, "%s was built for another version or other options of nginx than %s %s",
                  module, nginx->binary, nginx->version);
    return true;
}

const char *hm_nginx_advise_module(const struct hm_nginx_install *nginx)
{
    /* The package is built against nginx-dev, which Debian and Ubuntu have since nginx 1.22. */
    bool fits_package = !nginx->version[0] || (strverscmp(nginx->version, "1.22") >= 0 &&
                                               hm_package_is_installed("nginx-common"));
    if (fits_package && hm_package_is_installed("hivemind")) {
        return nginx->version[0] ? "Install " HM_NGINX_PACKAGE " from the same source as hivemind"
                                 : "Install nginx and " HM_NGINX_PACKAGE
                                   " from the same source as hivemind";
    }
    return nginx->version[0]
               ? "Build and install the module with `./build.sh nginx` in Hivemind's source tree"
               : "Install nginx, and build its module with `./build.sh nginx` in Hivemind's source "
                 "tree";
}
