/* Applies the rules of sites (site_rules.h) to requests. */
#include "ngx_hivemind/ngx_hivemind.h"
#include "ngx_hivemind/ngx_http_hivemind_request_loops.h"
#include "ngx_hivemind/ngx_http_hivemind_sites.h"

/* The last look-ups of this worker: of a request's site, and of any other name. */
static struct hm_site asked, other;

const struct hm_site *ngx_http_hivemind_find_site(ngx_str_t name)
{
    struct hm_bytes host = {name.data, name.len};
    return hm_site_find(&ngx_hivemind_table, HM_ROUTE_VHOST, host, &asked);
}

/* Leads a visitor to another site, with the scheme, port and path that he has asked for. Browsers
 * would keep that for ever, and go in a circle when the redirect is turned round. */
static ngx_int_t redirect(ngx_http_request_t *r, struct hm_bytes target)
{
    const char *host = r->headers_in.host ? (char *)r->headers_in.host->value.data : "";
    const char *port = host + strcspn(host, ":");
    size_t port_size = *port ? 1 + strspn(port + 1, "0123456789") : 0;
    bool is_tls =
        r->http_connection->ssl || ngx_http_hivemind_has_header(r, "x-forwarded-proto", "https");
    u_char *url =
        ngx_pnalloc(r->pool, sizeof "https://" + target.size + port_size + r->unparsed_uri.len);
    if (url == NULL) {
        return NGX_HTTP_INTERNAL_SERVER_ERROR;
    }
    ngx_sprintf(url, "http%s://%*s%*s%V%Z", is_tls ? "s" : "", target.size, target.data, port_size,
                port, &r->unparsed_uri);
    bool added = ngx_http_hivemind_add_header(r, "Location", (char *)url) == NGX_OK &&
                 ngx_http_hivemind_add_header(r, "Cache-Control", "max-age=3600") == NGX_OK;
    return added ? NGX_HTTP_PERMANENT_REDIRECT : NGX_HTTP_INTERNAL_SERVER_ERROR;
}

static ngx_int_t apply_rules(ngx_http_request_t *r)
{
    if (!hm_table_facts(&ngx_hivemind_table).has_rules) {
        return NGX_DECLINED;
    }
    const struct hm_site *site = ngx_http_hivemind_find_site(r->headers_in.server);
    struct hm_bytes target = hm_site_target(&ngx_hivemind_table, site, &other);
    return target.size && r == r->main ? redirect(r, target) : NGX_DECLINED;
}

/* The handler is the last one before the access phase. That is after `return` and `real_ip`, and
 * neither `satisfy any` nor a subrequest skips it. nginx runs a phase's list from its end. */
ngx_int_t ngx_http_hivemind_add_rules(ngx_http_core_main_conf_t *core)
{
    ngx_array_t *list = &core->phases[NGX_HTTP_PREACCESS_PHASE].handlers;
    if (ngx_array_push(list) == NULL) {
        return NGX_ERROR;
    }
    ngx_http_handler_pt *handlers = list->elts;
    ngx_memmove(handlers + 1, handlers, (list->nelts - 1) * sizeof *handlers);
    handlers[0] = apply_rules;
    return NGX_OK;
}
