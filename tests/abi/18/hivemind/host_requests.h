/* Requests to the host role, for a role that starts and stops hosts. Send them with
 * hm_module_request to a specific node. The host accepts them only from members with the role
 * `autoscaler`, and otherwise replies with HM_DENIED. */
#ifndef HIVEMIND_HOST_REQUESTS_H
#define HIVEMIND_HOST_REQUESTS_H

#include <hivemind/codec.h>

/* Neither request has a body. */
enum {
    HM_HOST_LOAD = 1, /* the reply is a message host_load */
    HM_HOST_DRAIN,    /* drains all services, like `hivemind drain` */
};

/* clang-format off */
HM_CODEC_MESSAGE(host_load, "The CPU load of a host",
    HM_FIELD(u32, percent, "the one-minute load average divided by the number of CPUs"))
/* clang-format on */

#endif
