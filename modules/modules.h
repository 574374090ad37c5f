/* The modules by name, for programs that link them instead of loading them. */
#pragma once

#include "modules/module_list.h" /* HM_MODULE_LIST, which the build makes of its own list */

#include <hivemind/admin.h>
#include <hivemind/command.h>
#include <hivemind/control.h>
#include <hivemind/http.h>
#include <hivemind/module.h>

/* A weak reference does not pull a module out of its archive, so only the static program, which
 * names the exports to the linker, declares the modules weak. */
#ifndef HM_MODULE_LINKAGE
#define HM_MODULE_LINKAGE
#endif

/* Declares each module's exports, such as `hm_host_module`. */
#define MODULE(name)                                                                        \
    extern const struct hm_module hm_##name##_module HM_MODULE_LINKAGE;                     \
    extern const struct hm_control_hooks hm_##name##_control_hooks __attribute__((weak));   \
    extern const struct hm_admin hm_##name##_admin __attribute__((weak));                   \
    extern const struct hm_host_extension hm_##name##_host_extension __attribute__((weak)); \
    extern const struct hm_commands hm_##name##_commands __attribute__((weak));             \
    extern const struct hm_http_routes hm_##name##_http_routes __attribute__((weak));
HM_MODULE_LIST
#undef MODULE
