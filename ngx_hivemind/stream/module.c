/* The stream module: TCP and UDP upstreams whose servers are the endpoints of a service. It is a
 * separate shared object because it depends on nginx's stream module, which may not be loaded.
 * It reads the routing table of ngx_hivemind.so. */
#include "ngx_hivemind/common/attempts.h"
#include "ngx_hivemind/common/upstream_directive.h"
#include "ngx_hivemind/ngx_hivemind_build.h"
#include "ngx_hivemind/stream/upstream.h"

/* Defined in ngx_hivemind.so. The symbol is weak, so that this module can load next to a mismatched
 * build and report the mismatch. */
[[gnu::weak]] extern const char ngx_hivemind_build[];

static void *create_srv_conf(ngx_conf_t *cf)
{
    return ngx_pcalloc(cf->pool, sizeof(struct ngx_hivemind_stream_upstream));
}

/* Its only server, which is down, is left to round robin: `zone` copies it. */
static ngx_int_t init_upstream(ngx_conf_t *cf, ngx_stream_upstream_srv_conf_t *us)
{
    ngx_int_t result = ngx_stream_upstream_init_round_robin(cf, us);
    us->peer.init = ngx_hivemind_init_stream_peer;
    return result;
}

/* An absent parameter leaves `out` zeroed, which evaluates to an empty value. */
static bool compile_value(ngx_conf_t *cf, ngx_str_t *text, ngx_stream_complex_value_t *out)
{
    ngx_stream_compile_complex_value_t compile = {.cf = cf, .value = text, .complex_value = out};
    return text->data == NULL || ngx_stream_compile_complex_value(&compile) == NGX_OK;
}

static char *set_upstream(ngx_conf_t *cf, ngx_command_t *command, void *data)
{
    struct ngx_hivemind_stream_upstream *upstream = data;
    ngx_stream_upstream_srv_conf_t *us =
        ngx_stream_conf_get_module_srv_conf(cf, ngx_stream_upstream_module);
    char *result = ngx_hivemind_set_upstream(cf, &upstream->common, us->peer.init_upstream);
    if (result != NGX_CONF_OK) {
        return result;
    }
    for (ngx_uint_t i = 2; i < cf->args->nelts; i++) {
        ngx_str_t *parameter = (ngx_str_t *)cf->args->elts + i;
        if (!ngx_hivemind_set_parameter(&upstream->common, *parameter) || upstream->common.wait) {
            ngx_conf_log_error(NGX_LOG_EMERG, cf, 0,
                               "\"hivemind\" in a \"stream\" upstream accepts the parameters "
                               "tag=TAG (at most 63 bytes), hash=$VARIABLE, close=failing, "
                               "max_fails=NUMBER and fail_timeout=TIME, not \"%V\"",
                               parameter);
            return NGX_CONF_ERROR;
        }
    }
    ngx_stream_upstream_server_t *server = ngx_array_push(us->servers);
    if (!compile_value(cf, &upstream->common.name, &upstream->value) ||
        !compile_value(cf, &upstream->common.tag, &upstream->tag) ||
        !compile_value(cf, &upstream->common.hash, &upstream->hash) || server == NULL) {
        return NGX_CONF_ERROR;
    }
    *server = (ngx_stream_upstream_server_t){.name = ngx_hivemind_placeholder_addr.name,
                                             .addrs = &ngx_hivemind_placeholder_addr,
                                             .naddrs = 1,
                                             .weight = 1,
                                             .down = 1};
    us->peer.init_upstream = init_upstream;
    return NGX_CONF_OK;
}

/* Checks that both shared objects are from the same build, because they share memory layouts. A
 * reload keeps a loaded object even if its file was replaced. */
static ngx_int_t check_build(ngx_conf_t *cf)
{
    if (ngx_hivemind_build && strcmp(ngx_hivemind_build, NGX_HIVEMIND_BUILD) == 0) {
        return NGX_OK;
    }
    ngx_conf_log_error(NGX_LOG_EMERG, cf, 0,
                       "ngx_stream_hivemind.so (build " NGX_HIVEMIND_BUILD
                       ") does not match ngx_hivemind.so (%s): install both modules from the same "
                       "build, and restart nginx",
                       ngx_hivemind_build ? ngx_hivemind_build : "an older release");
    return NGX_ERROR;
}

/* Rejects "server" directives, which would be ignored, and a balancing method that replaced
 * ours. */
static ngx_int_t check_upstreams(ngx_conf_t *cf)
{
    const ngx_stream_upstream_main_conf_t *main =
        ngx_stream_conf_get_module_main_conf(cf, ngx_stream_upstream_module);
    for (ngx_uint_t i = 0; i < main->upstreams.nelts; i++) {
        const ngx_stream_upstream_srv_conf_t *us = ((void **)main->upstreams.elts)[i];
        const struct ngx_hivemind_stream_upstream *upstream =
            us->srv_conf ? ngx_stream_conf_upstream_srv_conf(us, ngx_stream_hivemind_module) : NULL;
        if (upstream && upstream->common.name.data &&
            (us->peer.init != ngx_hivemind_init_stream_peer || us->servers->nelts != 1)) {
            ngx_log_error(NGX_LOG_EMERG, cf->log, 0,
                          "upstream \"%V\" gets its servers from the cluster: remove \"server\" "
                          "and other load balancing methods (least_conn, hash, random) in %s:%ui",
                          &us->host, us->file_name, us->line);
            return NGX_ERROR;
        }
    }
    return NGX_OK;
}

static ngx_command_t commands[] = {
    {ngx_string("hivemind"), NGX_STREAM_UPS_CONF | NGX_CONF_1MORE, set_upstream,
     NGX_STREAM_SRV_CONF_OFFSET, 0, NULL},
    ngx_null_command,
};

static ngx_stream_module_t context = {
    .preconfiguration = check_build,
    .postconfiguration = check_upstreams,
    .create_srv_conf = create_srv_conf,
};

ngx_module_t ngx_stream_hivemind_module = {NGX_MODULE_V1, &context, commands, NGX_STREAM_MODULE,
                                           .init_process = ngx_hivemind_init_worker};
