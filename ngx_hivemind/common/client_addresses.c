#include "ngx_hivemind/common/client_addresses.h"

#include "core/base/socket_address.h"
#include "core/io/os/default_gateways.h"
#include "ngx_hivemind/routing/headers/forwarded_headers.h"

/* Returns true for a gateway address. Behind NAT or Docker's proxy, all clients appear to come
 * from that address. */
static bool is_gateway(const struct hm_addr *addr)
{
    static struct hm_gateways gateways;
    static time_t read_at[2]; /* for IPv4 and for IPv6 */
    bool is_ipv6 = addr->family == 6;
    if (read_at[is_ipv6] != ngx_time()) {
        read_at[is_ipv6] = ngx_time();
        hm_gateways_update(&gateways, is_ipv6 ? 6 : 4);
    }
    return hm_gateways_contain(&gateways, addr);
}

bool ngx_hivemind_allows_client(const ngx_connection_t *c, const void *context,
                                const struct hm_addr *client)
{
    static struct hm_parsed_allowlists cache;
    const struct ngx_hivemind_allowlists lists = *(const struct ngx_hivemind_allowlists *)context;
    const bool is_via_gateway = client && is_gateway(client);
    if (client && hm_site_allows(&cache, lists.site, lists.route, client, is_via_gateway)) {
        return true;
    }
    if (lists.is_silent) {
        return false;
    }
    ngx_log_error(
        NGX_LOG_ERR, c->log, 0,
        "hivemind: the IP allowlist of \"%*s\" denies access to %s%s. %s, and run `hivemind site "
        "apply`%s",
        lists.site->name_size, lists.site->name,
        client ? HM_IP_TEXT(client) : "a client whose address is hidden by a proxy",
        is_via_gateway ? " (the default gateway, which may forward traffic from any client)" : "",
        lists.is_by_suffix
            ? "A route also covers its prefix with a suffix, as /admin covers /admin.css. If the "
              "file is public, add a route for the file with its `service` and `allow: any`"
            : "To allow more clients, change `allow` of the site or of its route",
        lists.site->kind == HM_ROUTE_SERVICE
            ? ". If a site of the service has a login, only upstreams with vhost= admit clients"
            : "");
    return false;
}

bool ngx_hivemind_test_text(const ngx_connection_t *c, struct hm_bytes client,
                            ngx_hivemind_client_test *test, const void *context)
{
    struct hm_addr addr;
    return test(c, context, hm_forwarded_parse_address(client, &addr) ? &addr : nullptr);
}

bool ngx_hivemind_test_list(const ngx_connection_t *c, ngx_str_t list,
                            ngx_hivemind_client_test *test, const void *context)
{
    struct hm_bytes rest = {list.data, list.len}, client;
    while ((client = hm_forwarded_next_item(&rest)).size) {
        if (!ngx_hivemind_test_text(c, client, test, context)) {
            return false;
        }
    }
    return true;
}

bool ngx_hivemind_test_connection(const ngx_connection_t *c, ngx_hivemind_client_test *test,
                                  const void *context)
{
    struct hm_addr peer = {.family = 6, .ip = {[15] = 1}};
    if (c->sockaddr->sa_family != AF_UNIX) {
        peer = hm_socket_addr(c->sockaddr);
        peer.port = 0;
    }
    return test(c, context, &peer) &&
           (!c->proxy_protocol ||
            ngx_hivemind_test_list(c, c->proxy_protocol->src_addr, test, context));
}
