/* The steps of an HTTP request, in their order. Each row names its file in site_steps/ or
 * backend_steps/. A step returns NGX_OK to pass the request on; any other result ends its table and
 * goes to nginx.
 *
 * Before the steps, server_selection.c has chosen the `server` block, and block_access.c has
 * checked the peer of a service block. */
#include "ngx_hivemind/http/request_steps.h"

#include "ngx_hivemind/http/backend_steps/backend.h"
#include "ngx_hivemind/http/backend_steps/connection_reuse.h"
#include "ngx_hivemind/http/backend_steps/forwarding_headers.h"
#include "ngx_hivemind/http/backend_steps/late_request_id.h"
#include "ngx_hivemind/http/backend_steps/loop_detection.h"
#include "ngx_hivemind/http/backend_steps/prefix.h"
#include "ngx_hivemind/http/backend_steps/response_buffering.h"
#include "ngx_hivemind/http/backend_steps/response_framing.h"
#include "ngx_hivemind/http/backend_steps/response_protocols.h"
#include "ngx_hivemind/http/backend_steps/route.h"
#include "ngx_hivemind/http/backend_steps/service.h"
#include "ngx_hivemind/http/backend_steps/tag_and_hash.h"
#include "ngx_hivemind/http/request/error_page.h"
#include "ngx_hivemind/http/request/request_id.h"
#include "ngx_hivemind/http/request/site_request.h"
#include "ngx_hivemind/http/site_steps/allowlist.h"
#include "ngx_hivemind/http/site_steps/denylist.h"
#include "ngx_hivemind/http/site_steps/guards.h"
#include "ngx_hivemind/http/site_steps/host_syntax.h"
#include "ngx_hivemind/http/site_steps/login.h"
#include "ngx_hivemind/http/site_steps/login_check.h"
#include "ngx_hivemind/http/site_steps/name.h"
#include "ngx_hivemind/http/site_steps/other_names.h"
#include "ngx_hivemind/http/site_steps/path.h"
#include "ngx_hivemind/http/site_steps/pause.h"
#include "ngx_hivemind/http/site_steps/private_name.h"
#include "ngx_hivemind/http/site_steps/redirect.h"
#include "ngx_hivemind/http/site_steps/redirect_target.h"
#include "ngx_hivemind/http/site_steps/response_headers.h"
#include "ngx_hivemind/http/site_steps/shared_caches.h"
#include "ngx_hivemind/http/site_steps/size_limit.h"
#include "ngx_hivemind/http/site_steps/suffix.h"
#include "ngx_hivemind/http/upstream/transport_rules.h"
#include "ngx_hivemind/http/upstream/upstream_request.h"
#include "ngx_hivemind/process/shared_memory.h"

static ngx_http_hivemind_site_step check_access;

/* Who may reach a site. These steps run for the site of the request's host, for each other site
 * that the request names, and again for the site or service of each chosen instance
 * (target_access.c). TCP and UDP have no steps: their rules are in stream/access.c. */
static ngx_http_hivemind_site_step *const access_steps[] = {
    ngx_http_hivemind_check_denylist,  /* denylist.c: `deny` */
    ngx_http_hivemind_check_allowlist, /* allowlist.c: `allow` of the site */
    ngx_http_hivemind_check_path, /* path.c: the spellings of the path, and `allow` of its routes */
    ngx_http_hivemind_check_suffix,          /* suffix.c: `allow` of /admin, for /admin.json */
    ngx_http_hivemind_check_redirect_target, /* redirect_target.c: the same, for its target */
};

/* 1. The rules of the site. nginx repeats these steps after an internal redirect, and after the
 * check of a login. A main request with a valid Host header and without a body skips them while no
 * site has a rule, unless a public peer requests a private name. */
static ngx_http_hivemind_site_step *const site_steps[] = {
    ngx_http_hivemind_look_up_name,       /* name.c: the site of the host name */
    ngx_http_hivemind_check_host_syntax,  /* host_syntax.c */
    ngx_http_hivemind_check_private_name, /* private_name.c: no public peer in home.arpa */
    check_access,                         /* the steps above */
    ngx_http_hivemind_check_other_names,  /* other_names.c: the same steps, for other sites */
    ngx_http_hivemind_check_guards,       /* guards.c: for an undeclared name */
    ngx_http_hivemind_check_pause,        /* pause.c: `hivemind pause` */
    ngx_http_hivemind_require_login,      /* login.c */
    ngx_http_hivemind_limit_body,         /* size_limit.c */
    ngx_http_hivemind_apply_redirects,    /* redirect.c */
};

static ngx_int_t begin_transport(struct ngx_http_hivemind_upstream_request *request)
{
    ngx_http_hivemind_begin_transport(request->r, &request->transport, request->line_end);
    return NGX_OK;
}

/* 2. The way to a backend, after nginx has built the request for an upstream with `hivemind`. A
 * request that has waited for its site repeats the route and the prefix (waiting_requests.c). */
static ngx_int_t (*const upstream_steps[])(struct ngx_http_hivemind_upstream_request *request) = {
    ngx_http_hivemind_select_service,            /* service.c: the service of the name */
    ngx_http_hivemind_add_late_request_id,       /* late_request_id.c */
    ngx_http_hivemind_remove_forwarding_headers, /* forwarding_headers.c */
    ngx_http_hivemind_follow_route,              /* route.c: the path's service and timeout */
    ngx_http_hivemind_strip_prefix,              /* prefix.c */
    ngx_http_hivemind_read_tag_and_hash,         /* tag_and_hash.c */
    ngx_http_hivemind_classify_connection,       /* connection_reuse.c */
    ngx_http_hivemind_watch_framing,             /* response_framing.c */
    begin_transport,                             /* upstream/transport_rules.c: in both hops */
    ngx_http_hivemind_detect_loop,               /* loop_detection.c */
    ngx_http_hivemind_attach_backend,            /* backend.c: an instance for each attempt */
};

/* 3. The headers of the response, also if no upstream has produced the response. Before
 * these steps, substituted_files.c has checked a file that a backend sends for another path. */
static ngx_int_t (*const response_steps[])(ngx_http_request_t *r) = {
    ngx_http_hivemind_prepare_error_page,    /* request/error_page.c */
    ngx_http_hivemind_adapt_response,        /* response_protocols.c: HTTP/2, server-sent events */
    ngx_http_hivemind_control_buffering,     /* response_buffering.c: streams, temporary files */
    ngx_http_hivemind_set_site_headers,      /* response_headers.c */
    ngx_http_hivemind_exclude_shared_caches, /* shared_caches.c */
};

/* Runs the steps of a table while they return NGX_OK, and sets `status` to the last result.
 * Unrolling makes the calls direct. */
#define RUN_STEPS(steps, argument, status)                                \
    _Pragma("GCC unroll 16") for (size_t i = 0; i < HM_COUNT(steps); i++) \
    {                                                                     \
        if (((status) = (steps)[i](argument)) != NGX_OK) {                \
            break;                                                        \
        }                                                                 \
    }

static ngx_int_t check_access(struct ngx_http_hivemind_site_request *request)
{
    ngx_int_t status;
    RUN_STEPS(access_steps, request, status);
    return status;
}

/* Not inline, so that a request without rules does not pay for the stack frame. */
[[gnu::noinline]] static ngx_int_t apply_site_rules(ngx_http_request_t *r)
{
    if (ngx_http_hivemind_is_login_check(r)) {
        return ngx_http_hivemind_prepare_login_check(r);
    }
    struct ngx_http_hivemind_site_request request = {.r = r, .check_access = check_access};
    ngx_int_t status;
    RUN_STEPS(site_steps, &request, status);
    HM_ASSERT(status != NGX_DECLINED); /* would admit the request without the remaining steps */
    return status == NGX_OK ? NGX_DECLINED : status;
}

ngx_int_t ngx_http_hivemind_run_site_steps(ngx_http_request_t *r)
{
    if (ngx_http_hivemind_add_id_to_request(r) == NGX_ERROR) {
        return NGX_HTTP_INTERNAL_SERVER_ERROR;
    }
    if (hm_table_has_rules(&ngx_hivemind_table) || r != r->main || ngx_http_hivemind_has_body(r) ||
        ngx_http_hivemind_has_user_in_host(r) ||
        ngx_http_hivemind_is_public_peer_of_private_name(r)) {
        return apply_site_rules(r);
    }
    ngx_http_hivemind_skip_site_headers(r);
    return NGX_DECLINED;
}

ngx_int_t ngx_http_hivemind_run_upstream_steps(ngx_http_request_t *r,
                                               ngx_http_upstream_srv_conf_t *us)
{
    struct ngx_http_hivemind_upstream_request *request = ngx_http_hivemind_enter_upstream(r, us);
    if (request == nullptr) {
        return NGX_ERROR;
    }
    request->check_access = check_access;
    ngx_int_t status;
    RUN_STEPS(upstream_steps, request, status);
    return status;
}

ngx_int_t ngx_http_hivemind_run_response_steps(ngx_http_request_t *r)
{
    ngx_int_t status;
    RUN_STEPS(response_steps, r, status);
    return status;
}
