/* The limits that keep a scoped API token from blocking or publishing the other services of its
 * host. */
#pragma once

#include "core/wire/message.h"
#include "modules/roles/http/server/permissions.h"

#include <hivemind/module.h>

/* An instance as a request would leave it. */
struct hm_http_registration {
    const struct hm_http_grant *grant;
    struct hm_service service;
    bool keeps_vhosts; /* the request changes only the tags of an existing instance */
};

/* Checks a registration against the host's current services, and changes nothing. Returns HM_DENIED
 * if a new instance has the port of a service outside the scope. Returns HM_FULL if the scope would
 * grow beyond half of the space that the other services leave. Appends the reason for either to
 * `why`. Call this from a function of hm_module_post, immediately before sending the command. */
HM_MUST_USE enum hm_status
hm_http_check_scope_limits(struct hm_module_ctx *ctx,
                           const struct hm_http_registration *registration, struct hm_buf *why);
