/* Applies the rules of sites to stream clients. This code is part of ngx_hivemind.so, which has the
 * worker's cached lookups. */
#pragma once

#include "ngx_hivemind/routing/load_balancer.h"

#include <ngx_config.h>
#include <ngx_core.h>

/* Returns true if the allowlists of the target admit the client, and its site has no login, which
 * a stream client cannot pass. `name` is the evaluated name of the upstream. The symbol is weak, so
 * that the stream module can load next to a mismatched build and report the mismatch. */
[[gnu::weak]] bool ngx_hivemind_may_connect(const ngx_connection_t *c,
                                            const struct hm_balance_target *target, ngx_str_t name);
