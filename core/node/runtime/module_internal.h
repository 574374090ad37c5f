/* Internal definitions for modules that are compiled together with the node: test modules, the
 * simulator and nginx. All other modules use only hivemind/module.h. */
#pragma once

#include "core/node/node.h"

struct hm_sender;

struct hm_request {
    struct hm_id from;                /* the requesting node; none: the control socket */
    const struct hm_message *message; /* valid during the call */
    uint64_t token;                   /* identifies the request in hm_incoming_answer */
    bool owner; /* from root or the node's own user; see hm_request_is_privileged() */
    const struct hm_sender *sender; /* valid during the call; NULL in a request that is retried */
};
