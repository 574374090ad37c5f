/* The reply to HM_HOST_PORTS_REQUEST: which ports of its machine the role host has published. */
#pragma once

#include "core/wire/message.h"

struct hm_host_port {
    struct hm_name service;
    uint16_t port;
    uint16_t application_port; /* of the target of a relay, or else `port` */
    bool has_block;
    bool is_configured; /* false: a request has announced the instance */
};

/* All zero: empty. */
struct hm_host_ports {
    uint64_t reload_count; /* how many configurations the role has applied since its start */
    struct hm_host_port *items;
    size_t count;
};

void hm_host_ports_encode(const struct hm_host_ports *ports, struct hm_buf *out);
/* Fills the empty list `out`. Returns false if `bytes` is malformed. The caller frees `out` in
 * either case. */
[[nodiscard]] bool hm_host_ports_decode(struct hm_bytes bytes, struct hm_host_ports *out);
/* Returns the instance with this name and port, or nullptr. */
[[nodiscard]] const struct hm_host_port *
hm_host_ports_find(const struct hm_host_ports *ports, const struct hm_name *service, uint16_t port);
void hm_host_ports_fini(struct hm_host_ports *ports);
