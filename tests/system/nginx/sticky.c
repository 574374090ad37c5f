/* Emulates the directive "sticky" of nginx 1.29.6, which Debian's nginx lacks. It wraps the
 * balancing method in the same way, and does nothing else. */
#include <ngx_config.h>
#include <ngx_core.h>
#include <ngx_http.h>

struct conf {
    ngx_http_upstream_init_pt original;
};

ngx_module_t ngx_http_upstream_sticky_module;

static void *create_conf(ngx_conf_t *cf)
{
    return ngx_pcalloc(cf->pool, sizeof(struct conf));
}

static ngx_int_t init_upstream(ngx_conf_t *cf, ngx_http_upstream_srv_conf_t *us)
{
    struct conf *conf = ngx_http_conf_upstream_srv_conf(us, ngx_http_upstream_sticky_module);
    return conf->original(cf, us);
}

static char *set_sticky(ngx_conf_t *cf, ngx_command_t *command, void *data)
{
    ngx_http_upstream_srv_conf_t *us =
        ngx_http_conf_get_module_srv_conf(cf, ngx_http_upstream_module);
    struct conf *conf = data;
    conf->original =
        us->peer.init_upstream ? us->peer.init_upstream : ngx_http_upstream_init_round_robin;
    us->peer.init_upstream = init_upstream;
    return NGX_CONF_OK;
}

static ngx_command_t commands[] = {
    {ngx_string("sticky"), NGX_HTTP_UPS_CONF | NGX_CONF_2MORE, set_sticky, NGX_HTTP_SRV_CONF_OFFSET,
     0, NULL},
    ngx_null_command,
};

static ngx_http_module_t context = {.create_srv_conf = create_conf};

ngx_module_t ngx_http_upstream_sticky_module = {
    NGX_MODULE_V1, &context, commands, NGX_HTTP_MODULE,       NULL, NULL, NULL, NULL,
    NULL,          NULL,     NULL,     NGX_MODULE_V1_PADDING,
};

ngx_module_t *ngx_modules[] = {&ngx_http_upstream_sticky_module, NULL};
char *ngx_module_names[] = {"ngx_http_upstream_sticky_module", NULL};
char *ngx_module_order[] = {NULL};
