/* Passes the notices of a worker (core/wire/notice.h) to the node process. */
#pragma once

#include "core/wire/notice.h"
#include "ngx_hivemind/routing/table/table.h"

#include <ngx_config.h>
#include <ngx_core.h>
#include <ngx_http.h>

#pragma GCC visibility push(hidden)

/* Raises a notice for `count` requests to a virtual host or a service. The notice names the entry
 * of the routing table, because a client can invent any name below a wildcard. Without such an
 * entry, raises nothing and returns false. ngx_hivemind_counts must not be NULL. */
bool ngx_http_hivemind_raise_site_notice(const ngx_http_request_t *r, enum hm_notice_rule rule,
                                         enum hm_route_kind kind, struct hm_bytes name,
                                         struct hm_addr peer, uint32_t count);
/* Likewise for one request and its client. Without an entry, the notice has no site. */
void ngx_http_hivemind_raise_notice(const ngx_http_request_t *r, enum hm_notice_rule rule,
                                    enum hm_route_kind kind, struct hm_bytes name);

#pragma GCC visibility pop
