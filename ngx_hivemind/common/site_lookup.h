/* Looks up the rules of a site or a service in the routing table. Each result is valid until the
 * worker returns to its event loop. Only ngx_hivemind.so has this code. */
#pragma once

#include "ngx_hivemind/routing/load_balancer.h"
#include "ngx_hivemind/routing/site_rules.h"

#include <ngx_config.h>
#include <ngx_core.h>

/* Looks up a virtual host in the table. The symbol is weak, so that the stream module can load next
 * to a mismatched build and report the mismatch. */
[[gnu::weak]] const struct hm_site *ngx_hivemind_find_site(ngx_str_t name);

#pragma GCC visibility push(hidden)

/* Looks up the rules of a service in the table. */
const struct hm_site *ngx_hivemind_find_service(const struct hm_name *service);
/* Looks up a name in the certificate table. The result has no rules. In place of a service, it has
 * the time since which this nginx has the certificate. */
const struct hm_site *ngx_hivemind_find_certificate(ngx_str_t name);
/* Returns the table entry with the rules of a target, whose upstream has the evaluated `name`.
 * Returns NULL if the site has moved to another service. */
const struct hm_site *ngx_hivemind_find_target_site(const struct hm_balance_target *target,
                                                    ngx_str_t name);

#pragma GCC visibility pop
