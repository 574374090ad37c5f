/* The modules by name, for programs that link them instead of loading them. */
#pragma once

#include "modules/module_list.h" /* HM_MODULE_LIST, which the build makes of its own list */

#include <hivemind/command.h>
#include <hivemind/http.h>
#include <hivemind/module.h>

/* Declares each module's struct, such as `hm_vip_module`, and its optional commands and routes. */
#define MODULE(name)                                                            \
    extern const struct hm_module hm_##name##_module;                           \
    extern const struct hm_commands hm_##name##_commands __attribute__((weak)); \
    extern const struct hm_http_routes hm_##name##_http_routes __attribute__((weak));
HM_MODULE_LIST
#undef MODULE

/* Requests from the autoscaler role to the host role. */
enum {
    /* Returns the one-minute CPU load in percent, the request body and the host name: "34 web
     * web-1". A control node omits its name, because an autoscaler that stopped it could break
     * the quorum. */
    HM_HOST_LOAD = 1,
    HM_HOST_DRAIN, /* drains all services, like `hivemind drain` */
};
