#include "ngx_hivemind/http/servers/block_sockets.h"

#include "core/service/tags/files_tag.h"
#include "ngx_hivemind/http/request/location_settings.h"
#include "ngx_hivemind/http/request/site_request.h"

/* Returns 0 or an errno. A Unix socket connects at once. A full backlog shows a busy application,
 * which counts as listening. */
static int try_connection(const ngx_addr_t *target)
{
    HM_AUTO_CLOSE int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (fd >= 0 && (connect(fd, target->sockaddr, target->socklen) == 0 || errno == EAGAIN)) {
        return 0;
    }
    return errno;
}

ngx_int_t ngx_http_hivemind_check_block_socket(ngx_http_request_t *r)
{
    const struct ngx_http_hivemind_location *server = ngx_http_hivemind_get_request_server(r);
    if (!server->is_guarded || !hm_text_is(ngx_http_hivemind_get_path(r), HM_BLOCK_READY_PATH)) {
        return NGX_DECLINED;
    }
    const ngx_addr_t *target = ngx_http_hivemind_find_socket(server);
    const int error = target ? try_connection(target) : 0;
    if (error == 0) {
        return NGX_DECLINED;
    }
    /* The node repeats its check twice a second, and reports the failure. */
    ngx_log_error(NGX_LOG_INFO, r->connection->log, error, "hivemind: cannot connect to %V",
                  &target->name);
    return NGX_HTTP_SERVICE_UNAVAILABLE;
}
