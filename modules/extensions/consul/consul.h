/* The state of the Consul-compatible API on one node with the `http` role. */
#pragma once

#include "modules/extensions/consul/blocking.h"
#include "modules/extensions/consul/boot_sessions.h"
#include "modules/extensions/consul/machine_names.h"
#include "modules/roles/http/server/api.h"

struct hm_consul {
    struct hm_addr address; /* address of this node */
    struct hm_machine_names names;
    struct hm_consul_indexes indexes;
    _Atomic uint64_t keys_version; /* result of hm_consul_keys_version for this node's records */
    /* The following fields are only for the node's thread. */
    uint64_t deletion_index; /* the index of the latest deletion */
    uint64_t index_limit;    /* the stored upper limit of X-Consul-Index */
    struct hm_boot_sessions boot_sessions;
};

extern const struct hm_http_extension hm_consul_extension;

static inline struct hm_consul *hm_consul_of(const struct hm_http_call *call)
{
    return call->api->extension_state;
}
