#include "ngx_hivemind/http/servers/relay_servers.h"

#include "core/base/search.h"
#include "core/base/socket_address.h"
#include "ngx_hivemind/http/request/location_settings.h"
#include "ngx_hivemind/process/configuration.h"
#include "ngx_hivemind/protocol/service_blocks.h"

static bool read_service(const ngx_http_core_srv_conf_t *server, struct hm_name *out)
{
    const struct hm_bytes prefix = hm_bytes_of_text(HM_NGINX_RELAY_NAME_PREFIX);
    const ngx_http_server_name_t *found = HM_FIND(
        (ngx_http_server_name_t *)server->server_names.elts, server->server_names.nelts, item,
        hm_bytes_has_prefix((struct hm_bytes){item->name.data, item->name.len}, prefix));
    return found && hm_name_set(out, (const char *)found->name.data + prefix.size,
                                found->name.len - prefix.size);
}

static bool read_target(const struct ngx_http_hivemind_location *settings, struct hm_addr *out)
{
    const ngx_addr_t *target = ngx_http_hivemind_find_target(settings);
    if (target == nullptr) {
        return false;
    }
    *out = hm_socket_addr(target->sockaddr);
    return hm_addr_is_loopback(out);
}

/* Does nothing if the server is no relay. Returns false if memory is exhausted. */
static bool add_relay(ngx_array_t *relays, const ngx_http_core_srv_conf_t *server, in_port_t port)
{
    const struct ngx_http_hivemind_location *settings =
        ngx_http_hivemind_get_server_settings(server);
    struct ngx_hivemind_relay relay = {.port = port};
    if (!settings->is_guarded || !read_service(server, &relay.service) ||
        !read_target(settings, &relay.target)) {
        return true;
    }
    struct ngx_hivemind_relay *slot = ngx_array_push(relays);
    if (slot) {
        *slot = relay;
    }
    return slot != nullptr;
}

ngx_int_t ngx_http_hivemind_list_relays(ngx_conf_t *cf, const ngx_http_core_main_conf_t *core)
{
    ngx_array_t *relays = &ngx_hivemind_conf_of(cf->cycle)->relays;
    if (core->ports == nullptr) {
        return NGX_OK;
    }
    if (ngx_array_init(relays, cf->pool, 1, sizeof(struct ngx_hivemind_relay)) != NGX_OK) {
        return NGX_ERROR;
    }
    HM_EACH((ngx_http_conf_port_t *)core->ports->elts, core->ports->nelts, port) {
        HM_EACH((ngx_http_conf_addr_t *)port->addrs.elts, port->addrs.nelts, address) {
            if (!add_relay(relays, address->default_server, port->port)) {
                return NGX_ERROR;
            }
        }
    }
    return NGX_OK;
}
