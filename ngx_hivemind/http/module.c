/* The HTTP module: its directives, and the places where nginx calls it. */
#include "ngx_hivemind/http/request/module.h"

#include "ngx_hivemind/common/attempts.h"
#include "ngx_hivemind/http/request/error_page.h"
#include "ngx_hivemind/http/request/location_settings.h"
#include "ngx_hivemind/http/request/request_id.h"
#include "ngx_hivemind/http/request/request_log.h"
#include "ngx_hivemind/http/request_steps.h"
#include "ngx_hivemind/http/servers/block_access.h"
#include "ngx_hivemind/http/servers/exempt_servers.h"
#include "ngx_hivemind/http/servers/header_buffers.h"
#include "ngx_hivemind/http/servers/relay_servers.h"
#include "ngx_hivemind/http/servers/server_selection.h"
#include "ngx_hivemind/http/site_steps/login_check.h"
#include "ngx_hivemind/http/site_steps/size_limit.h"
#include "ngx_hivemind/http/status/readiness_page.h"
#include "ngx_hivemind/http/status/status_page.h"
#include "ngx_hivemind/http/upstream/backend_tls.h"
#include "ngx_hivemind/http/upstream/block_upstreams.h"
#include "ngx_hivemind/http/upstream/idle_sweep.h"
#include "ngx_hivemind/http/upstream_directive.h"
#include "ngx_hivemind/http/variables.h"
#include "ngx_hivemind/process/configuration.h"

/* Makes the function in the directive's field `post` the handler of the location. */
static char *set_handler(ngx_conf_t *cf, ngx_command_t *command, void *data)
{
    ngx_http_core_loc_conf_t *location =
        ngx_http_conf_get_module_loc_conf(cf, ngx_http_core_module);
    location->handler = command->post;
    ngx_hivemind_need_block(cf);
    return NGX_CONF_OK;
}

static ngx_http_output_header_filter_pt next_header_filter;

static ngx_int_t filter_response_headers(ngx_http_request_t *r)
{
#if nginx_version < 1019001 /* the client would take a forbidden body for the next response */
    const ngx_uint_t status = r->headers_out.status;
    if ((status == NGX_HTTP_NO_CONTENT || status == NGX_HTTP_NOT_MODIFIED) &&
        ngx_http_hivemind_is_cluster_request(r)) {
        r->header_only = 1;
    }
#endif
    return ngx_http_hivemind_run_response_steps(r) == NGX_OK ? next_header_filter(r) : NGX_ERROR;
}

/* The handler is the last one before the access phase. That is after `return` and `real_ip`, and
 * neither `satisfy any` nor a subrequest skips it. nginx runs a phase's list from its end. */
static ngx_int_t add_site_steps(ngx_http_core_main_conf_t *core)
{
    ngx_array_t *list = &core->phases[NGX_HTTP_PREACCESS_PHASE].handlers;
    if (ngx_array_push(list) == NULL) {
        return NGX_ERROR;
    }
    ngx_http_handler_pt *handlers = list->elts;
    ngx_memmove(handlers + 1, handlers, (list->nelts - 1) * sizeof *handlers);
    handlers[0] = ngx_http_hivemind_run_site_steps;
    return NGX_OK;
}

static ngx_int_t finish_configuration(ngx_conf_t *cf)
{
    ngx_http_core_main_conf_t *core = ngx_http_conf_get_module_main_conf(cf, ngx_http_core_module);
    next_header_filter = ngx_http_top_header_filter;
    ngx_http_top_header_filter = filter_response_headers;
    ngx_http_hivemind_add_login_filters();
    ngx_http_hivemind_add_size_filter();
    ngx_http_hivemind_add_error_page_filter();
    ngx_http_hivemind_raise_header_buffers(cf, core);
    if (ngx_http_hivemind_create_backend_tls(cf) != NGX_OK || add_site_steps(core) != NGX_OK ||
        ngx_http_hivemind_index_request_id(cf) != NGX_OK ||
        ngx_http_hivemind_add_request_log(cf, core) != NGX_OK ||
        ngx_http_hivemind_check_exempt_servers(cf, core) != NGX_OK ||
        ngx_http_hivemind_add_server_selection(cf, core) != NGX_OK ||
        ngx_http_hivemind_guard_servers(cf, core) != NGX_OK ||
        ngx_http_hivemind_list_relays(cf, core) != NGX_OK) {
        return NGX_ERROR;
    }
    ngx_http_hivemind_adopt_block_upstreams(core);
    return ngx_http_hivemind_check_upstreams(cf);
}

static char *merge_location(ngx_conf_t *cf, void *parent, void *child)
{
    ngx_http_hivemind_lift_guarded_timeouts(
        ngx_http_conf_get_module_srv_conf(cf, ngx_http_core_module),
        ngx_http_conf_get_module_loc_conf(cf, ngx_http_core_module));
    return ngx_http_hivemind_merge_location(cf, parent, child);
}

static ngx_int_t init_worker(ngx_cycle_t *cycle)
{
    ngx_http_hivemind_start_idle_sweep(cycle);
    return ngx_hivemind_init_worker(cycle);
}

static ngx_command_t commands[] = {
    {ngx_string("hivemind"), NGX_HTTP_UPS_CONF | NGX_CONF_1MORE, ngx_http_hivemind_set_upstream,
     NGX_HTTP_SRV_CONF_OFFSET, 0, NULL},
    {ngx_string("hivemind_status"), NGX_HTTP_LOC_CONF | NGX_CONF_NOARGS, set_handler,
     NGX_HTTP_LOC_CONF_OFFSET, 0, ngx_http_hivemind_send_status},
    {ngx_string("hivemind_ready"), NGX_HTTP_LOC_CONF | NGX_CONF_NOARGS, set_handler,
     NGX_HTTP_LOC_CONF_OFFSET, 0, ngx_http_hivemind_send_readiness},
    {ngx_string("hivemind_implicit_default"), NGX_HTTP_SRV_CONF | NGX_CONF_FLAG,
     ngx_conf_set_flag_slot, NGX_HTTP_LOC_CONF_OFFSET,
     offsetof(struct ngx_http_hivemind_location, implicit_default), NULL},
    {ngx_string("hivemind_site_rules"), NGX_HTTP_SRV_CONF | NGX_CONF_FLAG, ngx_conf_set_flag_slot,
     NGX_HTTP_LOC_CONF_OFFSET, offsetof(struct ngx_http_hivemind_location, site_rules), NULL},
    {ngx_string("hivemind_request_log"),
     NGX_HTTP_MAIN_CONF | NGX_HTTP_SRV_CONF | NGX_HTTP_LOC_CONF | NGX_CONF_TAKE1,
     ngx_http_hivemind_set_request_log, NGX_HTTP_LOC_CONF_OFFSET, 0, NULL},
    ngx_null_command,
};

static ngx_http_module_t context = {
    .preconfiguration = ngx_http_hivemind_add_variables,
    .postconfiguration = finish_configuration,
    .create_main_conf = ngx_http_hivemind_create_main_settings,
    .init_main_conf = ngx_http_hivemind_init_main_settings,
    .create_srv_conf = ngx_http_hivemind_create_upstream_conf,
    .create_loc_conf = ngx_http_hivemind_create_location,
    .merge_loc_conf = merge_location,
};

ngx_module_t ngx_http_hivemind_module = {
    NGX_MODULE_V1, &context, commands, NGX_HTTP_MODULE,       NULL, NULL, init_worker, NULL,
    NULL,          NULL,     NULL,     NGX_MODULE_V1_PADDING,
};
