#include "ngx_hivemind/http/servers/block_access.h"

#include "core/base/search.h"
#include "core/base/socket_address.h"
#include "ngx_hivemind/http/request/location_settings.h"
#include "ngx_hivemind/http/request/trusted_peer.h"
#include "ngx_hivemind/http/servers/block_sockets.h"
#include "ngx_hivemind/http/servers/denied_directories.h"
#include "ngx_hivemind/http/servers/file_validators.h"
#include "ngx_hivemind/http/servers/front_controller.h"
#include "ngx_hivemind/protocol/service_blocks.h"

/* The longest timeout that a 32-bit nginx can represent, in whole days. */
static constexpr ngx_msec_t UNLIMITED_MS = 24 * 24 * 3600 * 1000;
/* The time for a slow client to read the megabytes in a socket's send buffer. It is finite, because
 * TCP does not notice that the proxy of an idle connection has lost power. */
static constexpr ngx_msec_t SEND_BUFFER_MS = 3600 * 1000;

static bool is_guarded(const ngx_http_request_t *r)
{
    return ngx_http_hivemind_get_request_server(r)->is_guarded;
}

/* Logs a refusal. */
static bool admit_peer(ngx_connection_t *c, const struct sockaddr *address)
{
    const struct hm_addr peer = hm_socket_addr(address);
    if (ngx_http_hivemind_is_nginx_machine(c, &peer)) {
        return true;
    }
    ngx_log_error(NGX_LOG_ERR, c->log, 0,
                  "hivemind: closing the connection from %V: this port admits only this machine "
                  "and the member addresses of the nginx nodes. Request the site through nginx",
                  &c->addr_text);
    return false;
}

/* Runs for each request, so that a revocation also ends a kept-alive connection. A response would
 * reach the client of a wrongly refused nginx, whereas a closed connection makes that nginx retry
 * at another instance. */
static ngx_int_t check_peer(ngx_http_request_t *r)
{
    if (is_guarded(r) && !admit_peer(r->connection, r->connection->sockaddr)) {
        return NGX_HTTP_CLOSE;
    }
    return NGX_DECLINED;
}

static ngx_http_output_header_filter_pt next_header_filter;

/* nginx answers a malformed request without running check_peer, either itself or by an internal
 * redirect to an `error_page`. That peer would then get the long timeouts. The address comes from
 * the socket, because the realip module may have replaced the connection's address by now. */
static ngx_int_t check_peer_of_response(ngx_http_request_t *r)
{
    if (!is_guarded(r) || (r->err_status == 0 && !r->internal)) {
        return next_header_filter(r);
    }
    ngx_sockaddr_t address;
    socklen_t address_bytes = sizeof address;
    if (getpeername(r->connection->fd, &address.sockaddr, &address_bytes) != 0 ||
        !admit_peer(r->connection, &address.sockaddr)) {
        return NGX_ERROR;
    }
    return next_header_filter(r);
}

/* Under `satisfy any`, this result overrides `deny all`. The checks above decide instead. */
static ngx_int_t grant_access(ngx_http_request_t *r)
{
    return is_guarded(r) ? NGX_OK : NGX_DECLINED;
}

static bool has_name(const ngx_http_core_srv_conf_t *server, const char *name)
{
    return HM_FIND((ngx_http_server_name_t *)server->server_names.elts, server->server_names.nelts,
                   item, hm_text_is((struct hm_bytes){item->name.data, item->name.len}, name));
}

static bool has_guarded_name(const ngx_http_core_srv_conf_t *server)
{
    return has_name(server, HM_NGINX_GUARDED_NAME) || has_name(server, HM_NGINX_PHP_NAME);
}

/* The proxy reads a response only as fast as its client does. Through the large buffers between two
 * nginx workers, a steady but slow client looks stalled. The proxy sees the client's real progress,
 * and closes both connections if the client stalls. */
void ngx_http_hivemind_lift_guarded_timeouts(const ngx_http_core_srv_conf_t *server,
                                             ngx_http_core_loc_conf_t *location)
{
    if (!has_guarded_name(server)) {
        return;
    }
    location->send_timeout = UNLIMITED_MS;
    /* The proxy also closes first after a response. Linux discards the unsent data of a closed
     * socket if the peer's receive window stays shut for a few minutes. */
    location->keepalive_timeout = SEND_BUFFER_MS;
    location->lingering_close = NGX_HTTP_LINGERING_ALWAYS;
    location->lingering_time = SEND_BUFFER_MS;
    location->lingering_timeout = SEND_BUFFER_MS;
}

/* The handlers for service blocks. nginx runs the handlers of a phase from the end of its list, so
 * a later row precedes an earlier row, and all rows precede the built-in modules. */
static const struct {
    ngx_http_phases phase;
    ngx_http_handler_pt handler;
} handlers[] = {
    {NGX_HTTP_POST_READ_PHASE, ngx_http_hivemind_check_directories},
    {NGX_HTTP_POST_READ_PHASE, check_peer},
    {NGX_HTTP_PREACCESS_PHASE, ngx_http_hivemind_check_block_socket},
    {NGX_HTTP_PREACCESS_PHASE, ngx_http_hivemind_check_front_controller},
    {NGX_HTTP_ACCESS_PHASE, grant_access},
    {NGX_HTTP_CONTENT_PHASE, ngx_http_hivemind_send_block_file},
};

ngx_int_t ngx_http_hivemind_guard_servers(ngx_conf_t *cf, ngx_http_core_main_conf_t *core)
{
    bool has_guarded_server = false;
    HM_EACH((ngx_http_core_srv_conf_t **)core->servers.elts, core->servers.nelts, server) {
        if (has_guarded_name(*server)) {
            struct ngx_http_hivemind_location *settings =
                ngx_http_hivemind_get_server_settings(*server);
            settings->is_guarded = true;
            settings->runs_php = has_name(*server, HM_NGINX_PHP_NAME);
            has_guarded_server = true;
        }
    }
    if (!has_guarded_server) {
        return NGX_OK;
    }
    next_header_filter = ngx_http_top_header_filter;
    ngx_http_top_header_filter = check_peer_of_response;
    HM_EACH(handlers, HM_COUNT(handlers), row) {
        ngx_http_handler_pt *slot = ngx_array_push(&core->phases[row->phase].handlers);
        if (slot == nullptr) {
            return NGX_ERROR;
        }
        *slot = row->handler;
    }
    return NGX_OK;
}
