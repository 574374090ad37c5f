/* Connects TCP and UDP sessions to the endpoints of a service. */
#pragma once

#include "ngx_hivemind/common/upstream_directive.h"

#include <ngx_config.h>
#include <ngx_core.h>
#include <ngx_stream.h>

extern ngx_module_t ngx_stream_hivemind_module;

#pragma GCC visibility push(hidden)

struct ngx_hivemind_stream_upstream {
    struct ngx_hivemind_upstream common;
    ngx_stream_complex_value_t value;
    ngx_stream_complex_value_t tag;
    ngx_stream_complex_value_t hash;
};

/* The handler `peer.init` of an upstream with `hivemind`. Returns NGX_ERROR if memory is exhausted.
 */
ngx_int_t ngx_hivemind_init_stream_peer(ngx_stream_session_t *s,
                                        ngx_stream_upstream_srv_conf_t *us);

#pragma GCC visibility pop
