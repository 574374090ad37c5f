/* A transport for one input of a fuzzer. The fuzzer calls the transport's handlers directly. */
#pragma once

#include "core/io/transport/transport_internal.h"

static const struct hm_key cluster_key = {.bytes = {1}, .second = {2}};

static inline struct hm_transport *open_transport(const struct hm_transport_limits *limits,
                                                  const struct hm_transport_events *events)
{
    HM_LOCAL(hm_buf, error);
    struct hm_sockets sockets;
    HM_ASSERT(hm_sockets_open(&(struct hm_addr){4, {127, 0, 0, 1}}, &sockets, &error) == HM_OK);
    return hm_transport_new(uv_default_loop(), &sockets, &cluster_key, limits, events);
}

static inline void close_transport(struct hm_transport *transport)
{
    hm_transport_free(transport);
    uv_run(uv_default_loop(), UV_RUN_DEFAULT);
}
