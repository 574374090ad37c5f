#include "ngx_hivemind/http/request/reasons.h"

static const struct {
    const char *code;
    ngx_int_t status;
} reasons[] = {
    [NGX_HIVEMIND_NO_REASON] = {"", NGX_OK},
    [NGX_HIVEMIND_INVALID_PATH] = {"invalid_path", NGX_HTTP_BAD_REQUEST},
    [NGX_HIVEMIND_INVALID_HOST] = {"invalid_host", NGX_HTTP_BAD_REQUEST},
    [NGX_HIVEMIND_TOO_MANY_HOSTS] = {"too_many_hosts", NGX_HTTP_BAD_REQUEST},
    [NGX_HIVEMIND_SITE_ALLOWLIST] = {"site_allowlist", NGX_HTTP_FORBIDDEN},
    [NGX_HIVEMIND_SITE_DENYLIST] = {"site_denylist", NGX_HTTP_FORBIDDEN},
    [NGX_HIVEMIND_ROUTE_ALLOWLIST] = {"route_allowlist", NGX_HTTP_FORBIDDEN},
    [NGX_HIVEMIND_ROUTE_SUFFIX] = {"route_suffix", NGX_HTTP_FORBIDDEN},
    [NGX_HIVEMIND_GUARDED_NAME] = {"guarded_name", NGX_HTTP_FORBIDDEN},
    [NGX_HIVEMIND_PRIVATE_NAME] = {"private_name", NGX_HTTP_FORBIDDEN},
    [NGX_HIVEMIND_UNKNOWN_SITE] = {"unknown_site", NGX_HTTP_NOT_FOUND},
    [NGX_HIVEMIND_PAUSED] = {"paused", NGX_HTTP_SERVICE_UNAVAILABLE},
    [NGX_HIVEMIND_PAUSED_TARGET] = {"paused", NGX_HTTP_BAD_GATEWAY},
    [NGX_HIVEMIND_NO_INSTANCE] = {"no_instance", NGX_HTTP_BAD_GATEWAY},
    [NGX_HIVEMIND_SPLIT_EXCLUDES] = {"split_excludes", NGX_HTTP_BAD_GATEWAY},
    [NGX_HIVEMIND_UNKNOWN_TAG] = {"unknown_tag", NGX_HTTP_BAD_GATEWAY},
    [NGX_HIVEMIND_INSTANCES_FAILED] = {"instances_failed", NGX_HTTP_BAD_GATEWAY},
    [NGX_HIVEMIND_TIMEOUT] = {"timeout", NGX_HTTP_GATEWAY_TIME_OUT},
    [NGX_HIVEMIND_NO_STATUS_LINE] = {"no_status_line", NGX_HTTP_BAD_GATEWAY},
    [NGX_HIVEMIND_SERVICE_ALLOWLIST] = {"service_allowlist", NGX_HTTP_BAD_GATEWAY},
    [NGX_HIVEMIND_GUARDED_UPSTREAM] = {"guarded_upstream", NGX_HTTP_BAD_GATEWAY},
    [NGX_HIVEMIND_PRIVATE_TARGET] = {"private_name", NGX_HTTP_BAD_GATEWAY},
    [NGX_HIVEMIND_REQUEST_LOOP] = {"request_loop", NGX_HTTP_BAD_GATEWAY},
    [NGX_HIVEMIND_STRIP_UNSUPPORTED] = {"strip_unsupported", NGX_HTTP_BAD_GATEWAY},
    [NGX_HIVEMIND_NOT_READY] = {"not_ready", NGX_HTTP_BAD_GATEWAY},
    [NGX_HIVEMIND_BODY_TOO_LARGE] = {"body_too_large", NGX_HTTP_REQUEST_ENTITY_TOO_LARGE},
    [NGX_HIVEMIND_DISK_FULL] = {"disk_full", NGX_HTTP_REQUEST_ENTITY_TOO_LARGE},
    [NGX_HIVEMIND_LOGIN_REQUIRED] = {"login_required", NGX_HTTP_UNAUTHORIZED},
    [NGX_HIVEMIND_LOGIN_DENIED] = {"login_denied", NGX_HTTP_FORBIDDEN},
    [NGX_HIVEMIND_LOGIN_FAILED] = {"login_failed", NGX_HTTP_BAD_GATEWAY},
    [NGX_HIVEMIND_LOGIN_SKIPPED] = {"login_skipped", NGX_HTTP_BAD_GATEWAY},
    [NGX_HIVEMIND_RESTRICTED_FILE] = {"restricted_file", NGX_HTTP_NOT_FOUND},
};

const char *ngx_http_hivemind_get_reason_code(enum ngx_hivemind_reason reason)
{
    return reasons[reason].code;
}

ngx_int_t ngx_http_hivemind_get_reason_status(enum ngx_hivemind_reason reason)
{
    return reasons[reason].status;
}
