#include "ngx_hivemind/http/upstream/request_rebuild.h"

/* Discards the cached $proxy_add_x_forwarded_for. nginx has no hash entry for that variable. */
static void forget_forwarded_for(ngx_http_request_t *r)
{
    const ngx_http_core_main_conf_t *core = ngx_http_get_module_main_conf(r, ngx_http_core_module);
    HM_EACH((ngx_http_variable_t *)core->variables.elts, core->variables.nelts, variable) {
        struct hm_bytes name = {variable->name.data, variable->name.len};
        if (hm_text_is(name, "proxy_add_x_forwarded_for")) {
            r->variables[variable->index].valid = 0;
        }
    }
}

/* nginx computes $proxy_add_x_forwarded_for from a field of the request, not from the list. */
static ngx_int_t create_without_forwarded_for(ngx_http_request_t *r)
{
    auto const received = r->headers_in.x_forwarded_for;
    ngx_memzero(&r->headers_in.x_forwarded_for, sizeof received);
    forget_forwarded_for(r);
    ngx_int_t status = r->upstream->create_request(r);
    r->headers_in.x_forwarded_for = received;
    forget_forwarded_for(r);
    return status;
}

ngx_int_t
ngx_http_hivemind_rebuild_request(const struct ngx_http_hivemind_upstream_request *request,
                                  ngx_table_elt_t *extra)
{
    ngx_http_request_t *r = request->r;
    ngx_list_part_t *first = &r->headers_in.headers.part;
    const ngx_list_part_t received = *first;
    ngx_list_part_t sent = request->kept_headers ? *request->kept_headers : received;
    /* nginx assumes that every list part except the first is non-empty. */
    *first = extra ? (ngx_list_part_t){extra, 1, sent.nelts ? &sent : sent.next} : sent;
    r->upstream->request_bufs = r->request_body ? r->request_body->bufs : nullptr;
    ngx_int_t status =
        request->kept_headers ? create_without_forwarded_for(r) : r->upstream->create_request(r);
    *first = received;
    return status;
}
