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

#pragma GCC visibility pop
