#include "ngx_hivemind/http/upstream_directive.h"

#include "core/conf/value.h"
#include "core/service/site_settings.h"
#include "ngx_hivemind/common/upstream_directive.h"
#include "ngx_hivemind/http/request/client_location.h"
#include "ngx_hivemind/http/request/module.h"
#include "ngx_hivemind/http/request_steps.h"
#include "ngx_hivemind/http/upstream/idle_connections.h"
#include "ngx_hivemind/http/upstream/upstream_conf.h"

void *ngx_http_hivemind_create_upstream_conf(ngx_conf_t *cf)
{
    return ngx_pcalloc(cf->pool, sizeof(struct ngx_http_hivemind_upstream_conf));
}

/* Initialises the upstream. Its only server, which is down, is left to round robin: `zone` copies
 * it, and other modules may read it. */
static ngx_int_t init_upstream(ngx_conf_t *cf, ngx_http_upstream_srv_conf_t *us)
{
    if (us->servers->nelts != 1) {
        ngx_log_error(NGX_LOG_EMERG, cf->log, 0,
                      "upstream \"%V\" gets its servers from the cluster: \"server\" cannot be "
                      "combined with \"hivemind\" in %s:%ui",
                      &us->host, us->file_name, us->line);
        return NGX_ERROR;
    }
#ifdef angie_version
    if (us->shm_zone) { /* Angie would treat each peer as a round-robin peer */
        ngx_log_error(NGX_LOG_EMERG, cf->log, 0,
                      "upstream \"%V\": on Angie, \"zone\" cannot be combined with \"hivemind\" "
                      "and is not needed; remove it in %s:%ui",
                      &us->host, us->file_name, us->line);
        return NGX_ERROR;
    }
#endif
    if (ngx_http_upstream_init_round_robin(cf, us) != NGX_OK) {
        return NGX_ERROR;
    }
    us->peer.init = ngx_http_hivemind_run_upstream_steps;
    struct ngx_http_hivemind_upstream_conf *upstream =
        ngx_http_conf_upstream_srv_conf(us, ngx_http_hivemind_module);
    upstream->balances = true;
    return NGX_OK;
}

/* Returns true if the upstream uses nginx's "sticky" directive (1.29.6 and later). That module
 * needs server ids from the balancing method, which is the first field of its configuration. */
static bool is_sticky(ngx_conf_t *cf, const ngx_http_upstream_srv_conf_t *us)
{
    for (ngx_module_t **module = cf->cycle->modules; *module; module++) {
        if (ngx_strcmp((*module)->name, "ngx_http_upstream_sticky_module") == 0) {
            void *const *conf = us->srv_conf[(*module)->ctx_index];
            return conf && *conf;
        }
    }
    return false;
}

/* Returns true if two upstreams would overwrite each other's cookie. Virtual host upstreams do
 * not, because cookies are per site, nor do upstreams for the same service. nginx compares names
 * case-insensitively. */
static bool share_cookie(const struct ngx_http_hivemind_upstream_conf *a,
                         const struct ngx_http_hivemind_upstream_conf *b)
{
    bool has_same_name = a && b && a->cookie_name.size &&
                         a->cookie_name.size == b->cookie_name.size &&
                         ngx_strncasecmp((u_char *)a->cookie_name.data,
                                         (u_char *)b->cookie_name.data, a->cookie_name.size) == 0;
    return has_same_name &&
           (a->common.by_vhost != b->common.by_vhost ||
            (!a->common.by_vhost && ngx_strcasecmp(a->common.name.data, b->common.name.data) != 0));
}

/* Rejects a balancing method after "hivemind". It would replace ours with only a warning, and
 * would see only the placeholder server. Also rejects "sticky", which would have no effect. Gives
 * an upstream that can serve many services its pool of idle connections. */
ngx_int_t ngx_http_hivemind_check_upstreams(ngx_conf_t *cf)
{
    ngx_http_upstream_main_conf_t *main =
        ngx_http_conf_get_module_main_conf(cf, ngx_http_upstream_module);
    ngx_http_upstream_srv_conf_t **all = main->upstreams.elts;
    for (ngx_uint_t i = 0; i < main->upstreams.nelts; i++) {
        struct ngx_http_hivemind_upstream_conf *upstream =
            ngx_http_hivemind_get_upstream_conf(all[i]);
        if (upstream && upstream->value.lengths &&
            !ngx_http_hivemind_create_idle_pool(cf, all[i], &upstream->idle)) {
            return NGX_ERROR;
        }
        if (upstream && upstream->value.value.data &&
            (!upstream->balances || is_sticky(cf, all[i]))) {
            ngx_log_error(
                NGX_LOG_EMERG, cf->log, 0,
                "upstream \"%V\" is load balanced by \"hivemind\": remove the other "
                "method (least_conn, ip_hash, hash, random, sticky); for sticky "
                "sessions or hashing, add sticky=COOKIE or hash=KEY to \"hivemind\" in %s:%ui",
                &all[i]->host, all[i]->file_name, all[i]->line);
            return NGX_ERROR;
        }
        for (ngx_uint_t before = 0; before < i; before++) {
            if (share_cookie(ngx_http_hivemind_get_upstream_conf(all[before]), upstream)) {
                ngx_log_error(NGX_LOG_EMERG, cf->log, 0,
                              "upstreams \"%V\" and \"%V\" would overwrite each other's cookie: "
                              "change the name in \"%s\" in %s:%ui",
                              &all[before]->host, &all[i]->host, upstream->sticky.data,
                              all[i]->file_name, all[i]->line);
                return NGX_ERROR;
            }
        }
    }
    return NGX_OK;
}

static bool set_sticky(struct ngx_http_hivemind_upstream_conf *upstream, ngx_str_t argument)
{
    struct hm_bytes setting = {argument.data, argument.len};
    struct hm_sticky_cookie cookie;
    if (setting.size > HM_TAG_BYTES_MAX || hm_sticky_cookie_parse(setting, &cookie)) {
        return false;
    }
    upstream->sticky = setting;
    upstream->cookie_name = cookie.name;
    return true;
}

/* Parses a parameter that turns the router on. */
static bool set_router(ngx_conf_t *cf, struct ngx_http_hivemind_upstream_conf *upstream,
                       ngx_str_t argument)
{
    static const char *const factors[] = {"delay=%lf%c", "response=%lf%c", "distance=%lf%c",
                                          "errors=%lf%c"};
    struct hm_router *router = &upstream->router;
    const char *text = (char *)argument.data;
    upstream->is_routed = true;
    for (size_t i = 0; i < HM_SCORE_INPUTS; i++) {
        char rest;
        if (sscanf(text, factors[i], &router->factors[i], &rest) == 1) {
            return router->factors[i] >= 0 && router->factors[i] < 1e9;
        }
    }
    if (ngx_strncmp(text, "dataset=", 8) == 0) {
        router->dataset = text + 8;
        return hm_conf_name_fits(HM_CONF_LABEL, router->dataset);
    }
    ngx_str_t value = {argument.len - 7, argument.data + 7};
    ngx_http_compile_complex_value_t compile = {
        .cf = cf, .value = &value, .complex_value = &upstream->client};
    return ngx_strncmp(text, "client=", 7) == 0 &&
           (ngx_strchr(text, '$') || ngx_http_hivemind_read_client_location(&value, router)) &&
           ngx_http_compile_complex_value(&compile) == NGX_OK;
}

/* An absent parameter leaves `out` zeroed, which evaluates to an empty value. */
static bool compile_value(ngx_conf_t *cf, ngx_str_t *text, ngx_http_complex_value_t *out)
{
    ngx_http_compile_complex_value_t compile = {.cf = cf, .value = text, .complex_value = out};
    return text->data == NULL || ngx_http_compile_complex_value(&compile) == NGX_OK;
}

char *ngx_http_hivemind_set_upstream(ngx_conf_t *cf, ngx_command_t *command, void *data)
{
    struct ngx_http_hivemind_upstream_conf *upstream = data;
    ngx_http_upstream_srv_conf_t *us =
        ngx_http_conf_get_module_srv_conf(cf, ngx_http_upstream_module);
    char *result = ngx_hivemind_set_upstream(cf, &upstream->common, us->peer.init_upstream);
    if (result != NGX_CONF_OK) {
        return result;
    }
    upstream->router = (struct hm_router){.dataset = "", .factors = HM_ROUTER_FACTORS};
    upstream->cookie_header =
        ngx_http_get_variable_index(cf, &(ngx_str_t)ngx_string("http_cookie"));
    if (upstream->cookie_header == NGX_ERROR) {
        return NGX_CONF_ERROR;
    }
    for (ngx_uint_t i = 2; i < cf->args->nelts; i++) {
        ngx_str_t *parameter = (ngx_str_t *)cf->args->elts + i;
        if (ngx_strcmp(parameter->data, "close=unresponsive") == 0) {
            upstream->closes_unresponsive = true;
            continue;
        }
        if (!ngx_hivemind_set_parameter(&upstream->common, *parameter) &&
            !ngx_hivemind_read_time(*parameter,
                                    "websocket_timeout=", &upstream->websocket_timeout) &&
            !set_sticky(upstream, *parameter) && !set_router(cf, upstream, *parameter)) {
            ngx_conf_log_error(
                NGX_LOG_EMERG, cf, 0,
                "\"hivemind\" in an upstream accepts the parameters tag=TAG (at most 63 bytes), "
                "hash=$VARIABLE, wait=TIME, "
                "max_fails=NUMBER, fail_timeout=TIME, close=failing, close=unresponsive, "
                "sticky=COOKIE, "
                "websocket_timeout=TIME, dataset=NAME, client=LATITUDE,LONGITUDE, delay=NUMBER, "
                "response=NUMBER, distance=NUMBER and errors=NUMBER, not \"%V\"",
                parameter);
            return NGX_CONF_ERROR;
        }
    }
    ngx_http_upstream_server_t *server = ngx_array_push(us->servers);
    if (!compile_value(cf, &upstream->common.name, &upstream->value) ||
        !compile_value(cf, &upstream->common.tag, &upstream->tag) ||
        !compile_value(cf, &upstream->common.hash, &upstream->hash) || server == NULL) {
        return NGX_CONF_ERROR;
    }
    *server = (ngx_http_upstream_server_t){.name = ngx_hivemind_placeholder_addr.name,
                                           .addrs = &ngx_hivemind_placeholder_addr,
                                           .naddrs = 1,
                                           .weight = 1,
                                           .down = 1};
    us->peer.init_upstream = init_upstream;
    us->flags = NGX_HTTP_UPSTREAM_CREATE;
    return NGX_CONF_OK;
}
