/* Detects `stream` servers that hide the client's address from the HTTP servers of the same nginx.
 * Such clients appear to be local, so they pass the allowlist of every internal-only site. The
 * check is part of ngx_hivemind.so, because a `stream` block does not need ngx_stream_hivemind.so.
 */
#pragma once

#include <ngx_config.h>
#include <ngx_core.h>

/* Logs a warning for each `stream` server without `proxy_protocol on` that can pass connections to
 * an HTTP listener of `cycle`, directly or through other `stream` servers. Call after nginx has
 * parsed the configuration. May block to resolve a host name that nginx has just resolved, too. */
void ngx_hivemind_check_stream_servers(ngx_cycle_t *cycle);
