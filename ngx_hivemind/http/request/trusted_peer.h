/* Decides whether the peer of a request is on the operator's side of the Internet. */
#pragma once

#include "core/base/ids.h"

#include <ngx_config.h>
#include <ngx_core.h>
#include <ngx_http.h>

#pragma GCC visibility push(hidden)

/* Returns true if the peer is private, is in the IPv6 /64 of the address that it has connected to,
 * or is in `set_real_ip_from`. A default gateway and a Unix socket count as private. With the PROXY
 * protocol, both the sender of that header and its source address must be trusted. Otherwise
 * returns false, and sets `untrusted` to the address that has failed the test. */
[[nodiscard]] bool ngx_http_hivemind_has_trusted_peer(ngx_http_request_t *r,
                                                      struct hm_addr *untrusted);
/* Likewise, but the hosts and the nginx machines also pass the test, at their public addresses. */
[[nodiscard]] bool ngx_http_hivemind_has_internal_peer(ngx_http_request_t *r,
                                                       struct hm_addr *outsider);
/* Returns true if `peer` is an address of this machine, or the member address of an nginx node. */
[[nodiscard]] bool ngx_http_hivemind_is_nginx_machine(ngx_connection_t *c,
                                                      const struct hm_addr *peer);

#pragma GCC visibility pop
