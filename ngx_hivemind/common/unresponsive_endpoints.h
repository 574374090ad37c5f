/* Ends the attempts whose endpoint has failed or no longer responds: close=failing,
 * close=unresponsive, and dead machines. */
#pragma once

#include "ngx_hivemind/common/attempts.h"

#include <ngx_config.h>
#include <ngx_core.h>

#pragma GCC visibility push(hidden)

/* Aborts an attempt, as nginx's own timeout would, if its endpoint was removed and the machine is
 * silent, or if close=failing or close=unresponsive applies. If the silent machine is only marked,
 * the attempt must also be unconnected or repeatable. `proxy_next_upstream` then decides whether to
 * retry. Suspicion alone never aborts an attempt. close=failing also applies in a worker that has
 * had no node for a minute. `reads` is true if nginx is waiting for the response. */
void ngx_hivemind_check_attempt(struct ngx_hivemind_peer *peer, bool is_connected, bool reads);

#pragma GCC visibility pop
