/* The values of $hivemind_reason, and their HTTP statuses. */
#pragma once

#include <ngx_config.h>
#include <ngx_core.h>
#include <ngx_http.h>

#pragma GCC visibility push(hidden)

/* Why Hivemind itself answers a request. docs/how-to/troubleshooting.md lists the codes. */
enum ngx_hivemind_reason {
    NGX_HIVEMIND_NO_REASON,
    NGX_HIVEMIND_INVALID_PATH,
    NGX_HIVEMIND_INVALID_HOST,
    NGX_HIVEMIND_TOO_MANY_HOSTS,
    NGX_HIVEMIND_SITE_ALLOWLIST,
    NGX_HIVEMIND_SITE_DENYLIST,
    NGX_HIVEMIND_ROUTE_ALLOWLIST,
    NGX_HIVEMIND_ROUTE_SUFFIX,
    NGX_HIVEMIND_GUARDED_NAME,
    NGX_HIVEMIND_PRIVATE_NAME,
    NGX_HIVEMIND_UNKNOWN_SITE,
    NGX_HIVEMIND_PAUSED,
    NGX_HIVEMIND_PAUSED_TARGET,
    NGX_HIVEMIND_NO_INSTANCE,
    NGX_HIVEMIND_SPLIT_EXCLUDES,
    NGX_HIVEMIND_UNKNOWN_TAG,
    NGX_HIVEMIND_INSTANCES_FAILED,
    NGX_HIVEMIND_TIMEOUT,
    NGX_HIVEMIND_NO_STATUS_LINE,
    NGX_HIVEMIND_SERVICE_ALLOWLIST,
    NGX_HIVEMIND_GUARDED_UPSTREAM,
    NGX_HIVEMIND_PRIVATE_TARGET,
    NGX_HIVEMIND_REQUEST_LOOP,
    NGX_HIVEMIND_STRIP_UNSUPPORTED,
    NGX_HIVEMIND_NOT_READY,
    NGX_HIVEMIND_BODY_TOO_LARGE,
    NGX_HIVEMIND_DISK_FULL,
    NGX_HIVEMIND_LOGIN_REQUIRED,
    NGX_HIVEMIND_LOGIN_DENIED,
    NGX_HIVEMIND_LOGIN_FAILED,
    NGX_HIVEMIND_LOGIN_SKIPPED,
    NGX_HIVEMIND_RESTRICTED_FILE,
};

/* Returns the static text of the variable, which is empty for NGX_HIVEMIND_NO_REASON. */
const char *ngx_http_hivemind_get_reason_code(enum ngx_hivemind_reason reason);
ngx_int_t ngx_http_hivemind_get_reason_status(enum ngx_hivemind_reason reason);

#pragma GCC visibility pop
