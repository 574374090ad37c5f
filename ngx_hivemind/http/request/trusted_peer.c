#include "ngx_hivemind/http/request/trusted_peer.h"

#include "core/base/socket_address.h"
#include "core/conf/networks.h"
#include "ngx_hivemind/process/shared_memory.h"
#include "ngx_hivemind/routing/admitted_peers.h"
#include "ngx_hivemind/routing/headers/forwarded_headers.h"

/* Returns nullptr if nginx was built without the realip module. */
static const ngx_module_t *find_realip_module(void)
{
    static const ngx_module_t *realip;
    for (ngx_module_t **module = ngx_cycle->modules; !realip && *module; module++) {
        if (ngx_strcmp((*module)->name, "ngx_http_realip_module") == 0) {
            realip = *module;
        }
    }
    return realip;
}

/* nginx has no interface for the list of `set_real_ip_from`, which is the first field of the realip
 * module's settings. */
static bool is_listed(ngx_http_request_t *r, ngx_str_t text)
{
    const ngx_module_t *realip = find_realip_module();
    ngx_array_t *networks = realip ? *(ngx_array_t **)r->loc_conf[realip->ctx_index] : nullptr;
    ngx_addr_t addr;
    return networks && ngx_parse_addr(r->pool, &addr, text.data, text.len) == NGX_OK &&
           ngx_cidr_match(addr.sockaddr, networks) == NGX_OK;
}

/* Returns true if the realip module has replaced the connection's address, which it does only for a
 * listed peer. */
static bool is_replaced(ngx_http_request_t *r)
{
    static ngx_str_t name = ngx_string("realip_remote_addr");
    if (!find_realip_module()) {
        return false;
    }
    const ngx_http_variable_value_t *original =
        ngx_http_get_variable(r, &name, ngx_hash_key(name.data, name.len));
    return original && !original->not_found && original->data != r->connection->addr_text.data;
}

static bool is_neighbor(ngx_connection_t *c, const struct hm_addr *peer)
{
    if (peer->family != 6 || ngx_connection_local_sockaddr(c, nullptr, 0) != NGX_OK) {
        return false;
    }
    struct hm_addr local = hm_socket_addr(c->local_sockaddr);
    return hm_networks_is_neighbor(peer, &local);
}

/* This test needs no table, so that the machine's checks pass before nginx has joined. */
static bool is_own_connection(ngx_connection_t *c, const struct hm_addr *peer)
{
    if (hm_addr_is_loopback(peer)) {
        return true;
    }
    if (hm_addr_is_none(peer) || ngx_connection_local_sockaddr(c, nullptr, 0) != NGX_OK) {
        return false;
    }
    const struct hm_addr local = hm_socket_addr(c->local_sockaddr);
    return hm_addr_same_ip(peer, &local);
}

bool ngx_http_hivemind_is_nginx_machine(ngx_connection_t *c, const struct hm_addr *peer)
{
    return hm_admitted_peers_contain(&ngx_hivemind_table, peer) || is_own_connection(c, peer);
}

/* Tests one address of a request, which `text` spells. */
typedef bool hop_test(ngx_http_request_t *r, const struct hm_addr *addr, ngx_str_t text);

static bool is_trusted_address(ngx_http_request_t *r, const struct hm_addr *addr, ngx_str_t text)
{
    return hm_networks_is_private(addr) || is_neighbor(r->connection, addr) || is_listed(r, text);
}

static bool is_internal_address(ngx_http_request_t *r, const struct hm_addr *addr, ngx_str_t text)
{
    return is_trusted_address(r, addr, text) ||
           hm_public_hosts_contain(&ngx_hivemind_table, addr) ||
           ngx_http_hivemind_is_nginx_machine(r->connection, addr);
}

/* `hop` has the address of the connection, and receives the address that fails the test. Not
 * inline, so that a private peer does not pay for the stack frame. */
[[gnu::noinline]] static bool test_hops(ngx_http_request_t *r, hop_test *test, struct hm_addr *hop)
{
    const ngx_connection_t *c = r->connection;
    if (c->sockaddr->sa_family != AF_UNIX && !test(r, hop, c->addr_text) && !is_replaced(r)) {
        return false;
    }
    if (!c->proxy_protocol) {
        return true;
    }
    /* A load balancer with the PROXY protocol passes on whatever headers its client sends. */
    const ngx_str_t source = c->proxy_protocol->src_addr;
    if (!hm_forwarded_parse_address((struct hm_bytes){source.data, source.len}, hop)) {
        *hop = (struct hm_addr){};
        return false;
    }
    return test(r, hop, source);
}

static inline bool test_peer(ngx_http_request_t *r, hop_test *test, struct hm_addr *hop)
{
    *hop = hm_socket_addr(r->connection->sockaddr); /* much faster than parsing the text */
    return (!r->connection->proxy_protocol && hm_networks_is_private(hop)) ||
           test_hops(r, test, hop);
}

bool ngx_http_hivemind_has_trusted_peer(ngx_http_request_t *r, struct hm_addr *untrusted)
{
    return test_peer(r, is_trusted_address, untrusted);
}

bool ngx_http_hivemind_has_internal_peer(ngx_http_request_t *r, struct hm_addr *outsider)
{
    return test_peer(r, is_internal_address, outsider);
}
