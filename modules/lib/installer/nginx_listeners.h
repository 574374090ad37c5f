/* Chooses the `listen` directives of the generated nginx servers, so that each request to an
 * existing site still reaches the same server. Also finds the existing directives. */
#pragma once

#include "modules/lib/installed_software/nginx_install.h"

struct hm_setup_listeners {
    bool ipv4; /* listen on all IPv4 addresses */
    bool ipv6; /* listen on all IPv6 addresses */
    /* nginx passes a request to the servers that name its address, and ignores all other servers.
     * These flags are set if an existing server names 127.0.0.1 or the node's address. */
    bool loopback;
    bool own;
    /* An existing server may be the default server only because it comes first. */
    bool keeps_default;
    bool is_tls_port_used; /* another server of nginx has port 443 */
};

/* Reads nginx's configuration. `own` is the node's address with nginx's HTTP port. `needs_ipv6` is
 * true if DNS returns an IPv6 address for this nginx. If the generated file exists, its default
 * server and its IPv6 listener are retained. */
struct hm_setup_listeners hm_setup_choose_listeners(const struct hm_nginx_install *nginx,
                                                    const struct hm_addr *own, bool needs_ipv6);

/* Returns true if a `listen` directive in nginx's configuration receives the connections to `addr`.
 */
[[nodiscard]] bool hm_setup_nginx_listens_on(const struct hm_nginx_install *nginx,
                                             const struct hm_addr *addr);
