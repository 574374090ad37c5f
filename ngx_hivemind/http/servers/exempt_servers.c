#include "ngx_hivemind/http/servers/exempt_servers.h"

#include "core/base/search.h"
#include "ngx_hivemind/http/request/location_settings.h"
#include "ngx_hivemind/http/servers/server_selection.h"

typedef bool server_test(const ngx_http_core_srv_conf_t *server);

static bool is_without_rules(const ngx_http_core_srv_conf_t *server)
{
    return ngx_http_hivemind_get_server_settings(server)->site_rules == 0;
}

static bool serves_cluster(const ngx_http_core_srv_conf_t *server)
{
    return ngx_http_hivemind_get_server_settings(server)->uses_cluster ||
           ngx_http_hivemind_is_sites_server(server);
}

static const ngx_http_core_srv_conf_t *find_at_address(const ngx_http_conf_addr_t *address,
                                                       server_test *matches)
{
    ngx_http_core_srv_conf_t **servers = address->servers.elts;
    ngx_http_core_srv_conf_t **found =
        HM_FIND(servers, address->servers.nelts, server, matches(*server));
    return found ? *found : NULL;
}

/* A firewall opens a port for all addresses of both families. A Unix socket has the port 0, and is
 * a port of its own. */
static bool is_same_port(const ngx_http_conf_addr_t *a, const ngx_http_conf_addr_t *b)
{
    in_port_t port = ngx_inet_get_port(a->opt.sockaddr);
    return a == b || (port != 0 && port == ngx_inet_get_port(b->opt.sockaddr));
}

/* Returns a server that serves the cluster on the port of `own`, or NULL. */
static const ngx_http_core_srv_conf_t *find_cluster_server(const ngx_http_core_main_conf_t *core,
                                                           const ngx_http_conf_addr_t *own)
{
    HM_EACH((ngx_http_conf_port_t *)core->ports->elts, core->ports->nelts, port) {
        HM_EACH((ngx_http_conf_addr_t *)port->addrs.elts, port->addrs.nelts, address) {
            const ngx_http_core_srv_conf_t *server =
                is_same_port(own, address) ? find_at_address(address, serves_cluster) : NULL;
            if (server) {
                return server;
            }
        }
    }
    return NULL;
}

ngx_int_t ngx_http_hivemind_check_exempt_servers(ngx_conf_t *cf,
                                                 const ngx_http_core_main_conf_t *core)
{
    if (core->ports == NULL) {
        return NGX_OK;
    }
    HM_EACH((ngx_http_conf_port_t *)core->ports->elts, core->ports->nelts, port) {
        HM_EACH((ngx_http_conf_addr_t *)port->addrs.elts, port->addrs.nelts, address) {
            const ngx_http_core_srv_conf_t *backend = find_at_address(address, is_without_rules);
            const ngx_http_core_srv_conf_t *proxy =
                backend ? find_cluster_server(core, address) : NULL;
            if (proxy) {
                ngx_log_error(
                    NGX_LOG_EMERG, cf->log, 0,
                    "the server in %s:%ui has \"hivemind_site_rules off\" and listens on "
                    "%V, but the server in %s:%ui proxies to the cluster on that port, so "
                    "clients could bypass allowlists and logins. Use a port on which no "
                    "server uses an upstream with \"hivemind\"",
                    backend->file_name, backend->line, &address->opt.addr_text, proxy->file_name,
                    proxy->line);
                return NGX_ERROR;
            }
        }
    }
    return NGX_OK;
}
