#include "ngx_hivemind/http/request/location_settings.h"

#include "core/base/search.h"
#include "ngx_hivemind/common/upstream_directive.h"
#include "ngx_hivemind/http/request/cache_bypass.h"
#include "ngx_hivemind/http/request/request_log.h"

static constexpr size_t raised_body_buffer_bytes = 128 << 10;

void *ngx_http_hivemind_create_main_settings(ngx_conf_t *cf)
{
    return ngx_pcalloc(cf->pool, sizeof(struct ngx_http_hivemind_main_settings));
}

char *ngx_http_hivemind_init_main_settings(ngx_conf_t *cf, void *data)
{
    struct ngx_http_hivemind_main_settings *settings = data;
    const ngx_http_core_loc_conf_t *http =
        ngx_http_conf_get_module_loc_conf(cf, ngx_http_core_module);
    settings->sets_body_buffer = http->client_body_buffer_size != NGX_CONF_UNSET_SIZE;
    return NGX_CONF_OK;
}

void *ngx_http_hivemind_create_location(ngx_conf_t *cf)
{
    struct ngx_http_hivemind_location *location = ngx_pcalloc(cf->pool, sizeof *location);
    if (location) {
        location->implicit_default = NGX_CONF_UNSET;
        location->site_rules = NGX_CONF_UNSET;
    }
    return location;
}

/* The location configuration of these modules begins with a ngx_http_upstream_conf_t. */
static bool is_proxying_module(const ngx_module_t *module)
{
    static const char *const names[] = {"ngx_http_proxy_module",   "ngx_http_grpc_module",
                                        "ngx_http_fastcgi_module", "ngx_http_uwsgi_module",
                                        "ngx_http_scgi_module",    "ngx_http_memcached_module"};
    return HM_FIND(names, HM_COUNT(names), name, ngx_strcmp(module->name, *name) == 0);
}

/* Returns the upstream with `hivemind` that the current block names without a variable, or NULL.
 * Notes each upstream of the block in `server`. */
static const struct ngx_hivemind_upstream *
note_block_upstreams(const ngx_conf_t *cf, struct ngx_http_hivemind_location *server)
{
    const ngx_http_conf_ctx_t *block = cf->ctx;
    for (ngx_module_t **module = cf->cycle->modules; *module; module++) {
        const ngx_http_upstream_conf_t *settings =
            is_proxying_module(*module) ? block->loc_conf[(*module)->ctx_index] : NULL;
        if (!settings || !settings->upstream) {
            continue;
        }
        const struct ngx_hivemind_upstream *upstream =
            settings->upstream->srv_conf
                ? ngx_http_conf_upstream_srv_conf(settings->upstream, ngx_http_hivemind_module)
                : NULL;
        if (upstream && upstream->name.data) {
            server->uses_cluster = true;
            return upstream;
        }
        server->other_upstream = settings->upstream;
    }
    return NULL;
}

/* nginx reads an upload in parts of this size, and needs a temporary file for a larger upload. A
 * generated directive would collide with the operator's directive in the same block. nginx has
 * already filled in its default below `http`, so an explicit value of that size looks unset. */
static void raise_body_buffer(ngx_conf_t *cf, const ngx_http_core_srv_conf_t *server,
                              ngx_http_core_loc_conf_t *location)
{
    const struct ngx_http_hivemind_main_settings *http =
        ngx_http_conf_get_module_main_conf(cf, ngx_http_hivemind_module);
    const ngx_http_core_loc_conf_t *inherited =
        ngx_http_get_module_loc_conf(server->ctx, ngx_http_core_module);
    const size_t nginx_default = 2 * ngx_pagesize;
    if (!http->sets_body_buffer && inherited->client_body_buffer_size == nginx_default &&
        location->client_body_buffer_size == nginx_default) {
        location->client_body_buffer_size = raised_body_buffer_bytes;
    }
}

char *ngx_http_hivemind_merge_location(ngx_conf_t *cf, void *parent, void *child)
{
    struct ngx_http_hivemind_location *location = child;
    ngx_http_core_loc_conf_t *core = ngx_http_conf_get_module_loc_conf(cf, ngx_http_core_module);
    const ngx_http_core_srv_conf_t *server =
        ngx_http_conf_get_module_srv_conf(cf, ngx_http_core_module);
    const struct ngx_hivemind_upstream *upstream =
        note_block_upstreams(cf, ngx_http_hivemind_get_server_settings(server));
    location->body_bytes_max = core->client_max_body_size;
    if (upstream && upstream->by_vhost) {
        core->client_max_body_size = 0;
        raise_body_buffer(cf, server, core);
    }
    if (ngx_http_hivemind_merge_request_log(cf, parent, child) != NGX_OK) {
        return NGX_CONF_ERROR;
    }
    return ngx_http_hivemind_add_cache_condition(cf, parent, child);
}

const ngx_addr_t *ngx_http_hivemind_find_target(const struct ngx_http_hivemind_location *server)
{
    const ngx_http_upstream_srv_conf_t *upstream = server->other_upstream;
    if (upstream == nullptr || upstream->servers == nullptr || upstream->servers->nelts != 1) {
        return nullptr;
    }
    const ngx_http_upstream_server_t *target = upstream->servers->elts;
    return target->naddrs == 1 ? target->addrs : nullptr;
}

const ngx_addr_t *ngx_http_hivemind_find_socket(const struct ngx_http_hivemind_location *server)
{
    const ngx_addr_t *target = ngx_http_hivemind_find_target(server);
    return target && target->sockaddr->sa_family == AF_UNIX ? target : nullptr;
}
