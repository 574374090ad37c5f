#include "ngx_hivemind/http/request/request_log.h"

#include "core/base/search.h"
#include "ngx_hivemind/http/request/location_settings.h"
#include "ngx_hivemind/http/request/request_id.h"
#include "ngx_hivemind/http/request/request_log_file.h"
#include "ngx_hivemind/http/request/request_log_line.h"
#include "ngx_hivemind/process/configuration.h"

/* ---- nginx's own logs ---- */

extern ngx_module_t ngx_http_log_module;

/* The private structs ngx_http_log_t and ngx_http_log_loc_conf_t, as of nginx 1.18 to 1.31. */
struct access_log {
    const ngx_open_file_t *file; /* nullptr for syslog, and for a name with variables */
    const void *script;
    time_t disk_full_time, error_log_time;
    const void *syslog_peer;
    const ngx_str_t *format_name; /* the first field of the format */
    const void *filter;
};

struct access_log_settings {
    const ngx_array_t *logs;
    const void *open_file_cache;
    time_t open_file_cache_valid;
    ngx_uint_t open_file_cache_min_uses;
    ngx_uint_t off;
};

/* A missing file becomes a regular file. A link does not count, because container images link
 * their logs to /dev/stdout, which can itself lead to a regular file. */
static bool is_regular_file(const ngx_open_file_t *file)
{
    struct stat status;
    if (file == nullptr || file->name.len == 0) {
        return false;
    }
    return lstat((const char *)file->name.data, &status) == 0 ? S_ISREG(status.st_mode)
                                                              : errno == ENOENT;
}

static bool is_ordinary_log(const struct access_log *log)
{
    const struct hm_bytes format = {log->format_name->data, log->format_name->len};
    return !log->filter && hm_text_is(format, "combined") && is_regular_file(log->file);
}

/* Any other access log may be a choice of privacy, which a second log must not undo. */
static bool has_ordinary_access_log(const ngx_conf_t *cf)
{
    const struct access_log_settings *settings =
        ngx_http_conf_get_module_loc_conf(cf, ngx_http_log_module);
    return !settings->off && settings->logs &&
           HM_FIND((const struct access_log *)settings->logs->elts, settings->logs->nelts, log,
                   is_ordinary_log(log));
}

/* Returns the first regular file of a list of error logs, or nullptr. */
static const ngx_open_file_t *find_error_file(const ngx_log_t *log)
{
    for (; log; log = log->next) {
        if (is_regular_file(log->file)) {
            return log->file;
        }
    }
    return nullptr;
}

/* ---- configuration ---- */

/* An empty path stands for the default file. Returns nullptr if memory is exhausted. */
static struct ngx_http_hivemind_log_file *find_or_add_file(ngx_conf_t *cf, ngx_str_t path)
{
    struct ngx_http_hivemind_main_settings *settings =
        ngx_http_conf_get_module_main_conf(cf, ngx_http_hivemind_module);
    struct ngx_http_hivemind_log_file **link = &settings->log_files;
    uint8_t number = 0;
    for (; *link; link = &(*link)->next, number++) {
        if (ngx_strcmp((*link)->path.data, path.data) == 0) {
            return *link;
        }
    }
    *link = ngx_palloc(cf->pool, sizeof **link);
    if (*link) {
        **link = (struct ngx_http_hivemind_log_file){
            .path = path, .is_default = path.len == 0, .number = number};
    }
    return *link;
}

char *ngx_http_hivemind_set_request_log(ngx_conf_t *cf, ngx_command_t *command, void *data)
{
    struct ngx_http_hivemind_location *location = data;
    ngx_str_t path = ((ngx_str_t *)cf->args->elts)[1];
    if (location->states_request_log) {
        return "is duplicate";
    }
    location->states_request_log = true;
    if (ngx_strcmp(path.data, "off") == 0) {
        return NGX_CONF_OK;
    }
    if (path.len == 0 || ngx_strchr(path.data, '$') || ngx_strcmp(path.data, "on") == 0 ||
        ngx_strcmp(path.data, "stderr") == 0 || ngx_strncmp(path.data, "syslog:", 7) == 0) {
        return "takes \"off\", or the path of a file without variables, such as /dev/stdout";
    }
    ngx_hivemind_need_block(cf);
    if (ngx_conf_full_name(cf->cycle, &path, 0) != NGX_OK) {
        return NGX_CONF_ERROR;
    }
    location->request_log = find_or_add_file(cf, path);
    return location->request_log ? NGX_CONF_OK : NGX_CONF_ERROR;
}

ngx_int_t ngx_http_hivemind_merge_request_log(ngx_conf_t *cf,
                                              const struct ngx_http_hivemind_location *parent,
                                              struct ngx_http_hivemind_location *child)
{
    if (child->states_request_log) {
        return NGX_OK;
    }
    if (parent->states_request_log) {
        child->states_request_log = true;
        child->request_log = parent->request_log;
    } else if (has_ordinary_access_log(cf)) {
        child->request_log = find_or_add_file(cf, (ngx_str_t)ngx_string(""));
        return child->request_log ? NGX_OK : NGX_ERROR;
    }
    return NGX_OK;
}

/* Leaves the path empty if nginx's error log is not a regular file. */
static ngx_int_t choose_default_path(ngx_cycle_t *cycle, const ngx_log_t *http_log, ngx_str_t *path)
{
    if (ngx_log_open_default(cycle) != NGX_OK) { /* as nginx itself does next */
        return NGX_ERROR;
    }
    const ngx_open_file_t *errors = find_error_file(http_log ? http_log : &cycle->new_log);
    if (errors == nullptr) {
        return NGX_OK;
    }
    const u_char *slash = memrchr(errors->name.data, '/', errors->name.len);
    const size_t directory_size = slash ? (size_t)(slash + 1 - errors->name.data) : 0;
    path->data = ngx_pnalloc(cycle->pool, directory_size + sizeof HM_REQUEST_LOG_FILE);
    if (path->data == nullptr) {
        return NGX_ERROR;
    }
    path->len = directory_size + strlen(HM_REQUEST_LOG_FILE);
    memcpy(ngx_cpymem(path->data, errors->name.data, directory_size), HM_REQUEST_LOG_FILE,
           sizeof HM_REQUEST_LOG_FILE);
    return NGX_OK;
}

ngx_int_t ngx_http_hivemind_open_request_logs(ngx_cycle_t *cycle)
{
    const struct ngx_http_hivemind_main_settings *settings =
        ngx_http_cycle_get_module_main_conf(cycle, ngx_http_hivemind_module);
    if (settings == nullptr || ngx_process == NGX_PROCESS_SIGNALLER) {
        return NGX_OK;
    }
    for (struct ngx_http_hivemind_log_file *file = settings->log_files; file; file = file->next) {
        if (file->is_default &&
            choose_default_path(cycle, settings->error_log, &file->path) != NGX_OK) {
            return NGX_ERROR;
        }
        if (file->path.len && ngx_http_hivemind_open_log_file(cycle, file) != NGX_OK) {
            return NGX_ERROR;
        }
    }
    return NGX_OK;
}

/* ---- requests ---- */

static ngx_int_t log_request(ngx_http_request_t *r)
{
    const struct ngx_http_hivemind_location *location =
        ngx_http_get_module_loc_conf(r, ngx_http_hivemind_module);
    struct ngx_http_hivemind_log_file *file = location->request_log;
    if (file && file->opened && ngx_http_hivemind_is_cluster_request(r)) {
        ngx_http_hivemind_commit_log_line(file,
                                          ngx_http_hivemind_write_log_line(r, file->used_end));
    }
    return NGX_OK;
}

ngx_int_t ngx_http_hivemind_add_request_log(ngx_conf_t *cf, ngx_http_core_main_conf_t *core)
{
    struct ngx_http_hivemind_main_settings *settings =
        ngx_http_conf_get_module_main_conf(cf, ngx_http_hivemind_module);
    const ngx_http_core_loc_conf_t *http =
        ngx_http_conf_get_module_loc_conf(cf, ngx_http_core_module);
    settings->error_log = http->error_log;
    ngx_http_handler_pt *handler = ngx_array_push(&core->phases[NGX_HTTP_LOG_PHASE].handlers);
    if (handler == nullptr) {
        return NGX_ERROR;
    }
    *handler = log_request;
    return NGX_OK;
}
