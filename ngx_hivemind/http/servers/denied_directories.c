#include "ngx_hivemind/http/servers/denied_directories.h"

#include "core/io/os/text_file.h"
#include "ngx_hivemind/config_reader/htaccess.h"
#include "ngx_hivemind/http/request/location_settings.h"
#include "ngx_hivemind/http/request/site_request.h"
#include "ngx_hivemind/http/servers/file_cache.h"

/* A missing .htaccess does not show whether its directory exists. From this depth on, a further
 * call tests the directory, so that a long invented path costs little. */
static constexpr size_t untested_depth_max = 8;

static struct ngx_http_hivemind_file_set verdicts[64];

enum directory_state : uint8_t { DIRECTORY_OPEN, DIRECTORY_DENIED, DIRECTORY_MISSING };

/* As in Apache, a file that cannot be read denies everyone. */
static enum directory_state deny_unreadable(ngx_log_t *log, const char *file)
{
    ngx_log_error(NGX_LOG_ERR, log, ngx_errno,
                  "hivemind: refusing the request, because \"%s\" may deny access, and the workers "
                  "cannot read that file",
                  file);
    return DIRECTORY_DENIED;
}

static enum directory_state read_state(ngx_log_t *log, const char *file)
{
    struct stat about;
    if (stat(file, &about) != 0) {
        switch (errno) {
        case ENOENT:
        case ELOOP:
        case EACCES: /* of a directory, whose other files are then out of reach too */
            return DIRECTORY_OPEN;
        case ENOTDIR:
        case ENAMETOOLONG:
            return DIRECTORY_MISSING;
        default:
            return deny_unreadable(log, file);
        }
    }
    if (!S_ISREG(about.st_mode)) {
        return DIRECTORY_OPEN;
    }
    struct ngx_http_hivemind_file_value denies = {};
    if (!ngx_http_hivemind_find_file_value(verdicts, HM_COUNT(verdicts), &about, &denies)) {
        HM_LOCAL(hm_buf, text);
        if (!hm_text_read(file, &text)) {
            return deny_unreadable(log, file);
        }
        denies.bytes[0] = hm_htaccess_denies_everyone(hm_buf_view(&text));
        ngx_http_hivemind_store_file_value(verdicts, HM_COUNT(verdicts), &about, denies);
    }
    return denies.bytes[0] ? DIRECTORY_DENIED : DIRECTORY_OPEN;
}

/* Tests each directory of `path`, from the root, which has `root_size` bytes, downwards. */
static bool is_denied(ngx_log_t *log, ngx_str_t path, size_t root_size)
{
    char file[PATH_MAX + sizeof HM_HTACCESS_FILE];
    size_t depth = 0;
    for (size_t end = root_size; end < ngx_min(path.len, PATH_MAX); end++) {
        if (path.data[end] != '/') {
            continue;
        }
        u_char *name = ngx_cpymem(file, path.data, end + 1);
        *name = '\0';
        if (++depth > untested_depth_max && access(file, F_OK) != 0) {
            return false;
        }
        ngx_memcpy(name, HM_HTACCESS_FILE, sizeof HM_HTACCESS_FILE);
        const enum directory_state state = read_state(log, file);
        if (state != DIRECTORY_OPEN) {
            return state == DIRECTORY_DENIED;
        }
    }
    return false;
}

ngx_int_t ngx_http_hivemind_check_directories(ngx_http_request_t *r)
{
    if (!ngx_http_hivemind_get_request_server(r)->runs_php) {
        return NGX_DECLINED;
    }
    ngx_str_t path;
    size_t root_size;
    const u_char *end = ngx_http_map_uri_to_path(r, &path, &root_size, 0);
    if (end == nullptr) {
        return NGX_HTTP_INTERNAL_SERVER_ERROR;
    }
    path.len = end - path.data;
    if (!is_denied(r->connection->log, path, root_size)) {
        return NGX_DECLINED;
    }
    const bool is_probe =
        hm_bytes_has_prefix(ngx_http_hivemind_get_path(r), hm_bytes_of_text("/.hivemind/"));
    return is_probe ? NGX_HTTP_SERVICE_UNAVAILABLE : NGX_HTTP_NOT_FOUND;
}
