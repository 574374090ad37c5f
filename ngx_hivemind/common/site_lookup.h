/* Looks up the rules of a site or a service in the routing table. Only ngx_hivemind.so has this
 * code. */
#pragma once

#include "ngx_hivemind/routing/load_balancer.h"
#include "ngx_hivemind/routing/site_rules.h"

#include <ngx_config.h>
#include <ngx_core.h>

/* Looks up a virtual host in the table. The result is valid until the next call. The symbol is
 * weak, so that the stream module can load next to a mismatched build and report the mismatch. */
[[gnu::weak]] const struct hm_site *ngx_hivemind_find_site(ngx_str_t name);

#pragma GCC visibility push(hidden)

/* Looks up the rules of a service in the table. The result is valid until the next call. */
const struct hm_site *ngx_hivemind_find_service(const struct hm_name *service);
/* Returns the table entry with the rules of a target, whose upstream has the evaluated `name`.
 * Returns NULL if the site has moved to another service. The result is valid until the next lookup.
 */
const struct hm_site *ngx_hivemind_find_target_site(const struct hm_balance_target *target,
                                                    ngx_str_t name);

#pragma GCC visibility pop
