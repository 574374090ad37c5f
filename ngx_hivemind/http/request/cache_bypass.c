#include "ngx_hivemind/http/request/cache_bypass.h"

#include "core/base/search.h"

#include <hivemind/base.h>

#define VARIABLE "hivemind_cache_bypass"

static ngx_str_t variable_name = ngx_string(VARIABLE);

#if (NGX_HTTP_CACHE)

/* Returns true if the cache key is the client's URL, as in the generated configuration. */
static bool has_url_as_key(const ngx_http_request_t *r)
{
    if (r->cache == NULL || r->cache->keys.nelts != 1) {
        return false;
    }
    const ngx_str_t *text = r->cache->keys.elts;
    const struct hm_bytes key = {text->data, text->len};
    const struct hm_bytes uri = {r->unparsed_uri.data, r->unparsed_uri.len};
    bool has_scheme = hm_bytes_has_prefix(key, hm_bytes_of_text("http://")) ||
                      hm_bytes_has_prefix(key, hm_bytes_of_text("https://"));
    return has_scheme && key.size >= uri.size &&
           hm_bytes_equal((struct hm_bytes){key.data + key.size - uri.size, uri.size}, uri);
}

/* The subrequest of `auth_request` inherits the cache and its key. With the URL as the key, a
 * cached page or another user's login would admit every client. */
static ngx_int_t get_default_value(ngx_http_request_t *r, ngx_http_variable_value_t *v,
                                   uintptr_t data)
{
    bool is_login = r != r->main && r->header_only && !r->background;
    *v =
        is_login && has_url_as_key(r) ? ngx_http_variable_true_value : ngx_http_variable_null_value;
    v->no_cacheable = 1; /* a request shares its variables with its subrequests */
    return NGX_OK;
}

static ngx_int_t add_condition(ngx_conf_t *cf, ngx_array_t **setting)
{
    ngx_http_variable_t *variable =
        ngx_http_add_variable(cf, &variable_name, NGX_HTTP_VAR_CHANGEABLE);
    /* The inherited conditions are shared with other locations, so they are copied. */
    const ngx_array_t *inherited = *setting;
    ngx_uint_t count = inherited ? inherited->nelts : 0;
    ngx_array_t *list = ngx_array_create(cf->pool, count + 1, sizeof(ngx_http_complex_value_t));
    ngx_http_complex_value_t *conditions = list ? ngx_array_push_n(list, count + 1) : NULL;
    if (variable == NULL || conditions == NULL) {
        return NGX_ERROR;
    }
    variable->get_handler = get_default_value;
    if (count) {
        ngx_memcpy(conditions, inherited->elts, count * sizeof *conditions);
    }
    *setting = list;
    ngx_str_t text = ngx_string("$" VARIABLE);
    ngx_http_compile_complex_value_t compilation = {
        .cf = cf, .value = &text, .complex_value = &conditions[count]};
    return ngx_http_compile_complex_value(&compilation);
}

/* The location configuration of these modules begins with a ngx_http_upstream_conf_t. They precede
 * this module, so nginx has merged their settings already. */
static bool is_caching_module(const ngx_module_t *module)
{
    static const char *const names[] = {"ngx_http_proxy_module", "ngx_http_fastcgi_module",
                                        "ngx_http_uwsgi_module", "ngx_http_scgi_module"};
    return HM_FIND(names, HM_COUNT(names), name, ngx_strcmp(module->name, *name) == 0);
}

#endif

char *ngx_http_hivemind_add_cache_condition(ngx_conf_t *cf, void *parent, void *child)
{
#if (NGX_HTTP_CACHE)
    const ngx_http_conf_ctx_t *block = cf->ctx;
    for (ngx_module_t **module = cf->cycle->modules; *module; module++) {
        ngx_http_upstream_conf_t *settings =
            is_caching_module(*module) ? block->loc_conf[(*module)->ctx_index] : NULL;
        if (settings && settings->cache &&
            (add_condition(cf, &settings->cache_bypass) != NGX_OK ||
             add_condition(cf, &settings->no_cache) != NGX_OK)) {
            return NGX_CONF_ERROR;
        }
    }
#endif
    return NGX_CONF_OK;
}

void ngx_http_hivemind_bypass_cache(ngx_http_request_t *r)
{
    ngx_http_core_main_conf_t *core = ngx_http_get_module_main_conf(r, ngx_http_core_module);
    const ngx_http_variable_t *variable =
        ngx_hash_find(&core->variables_hash, ngx_hash_key(variable_name.data, variable_name.len),
                      variable_name.data, variable_name.len);
    if (variable && (variable->flags & NGX_HTTP_VAR_INDEXED)) { /* some location has a cache */
        r->variables[variable->index] = ngx_http_variable_true_value;
    }
}
