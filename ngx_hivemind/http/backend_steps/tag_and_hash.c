#include "ngx_hivemind/http/backend_steps/tag_and_hash.h"

#include "ngx_hivemind/http/site_steps/login_check.h"

ngx_int_t ngx_http_hivemind_read_tag_and_hash(struct ngx_http_hivemind_upstream_request *request)
{
    ngx_http_request_t *r = request->r;
    struct ngx_http_hivemind_upstream_conf *upstream = request->conf;
    bool has_parameters = upstream->common.tag.data || upstream->common.hash.data;
    /* A client must not select the instance that checks its login. */
    if (!has_parameters || ngx_http_hivemind_is_login_check(r)) {
        return NGX_OK;
    }
    ngx_str_t tag, hash;
    if (ngx_http_complex_value(r, &upstream->tag, &tag) != NGX_OK ||
        ngx_http_complex_value(r, &upstream->hash, &hash) != NGX_OK) {
        return NGX_ERROR;
    }
    /* A cache would serve the preview for a tag from a variable to all clients. */
    if (tag.len && upstream->tag.lengths) {
        r->upstream->cacheable = 0;
    }
    ngx_hivemind_set_selection(tag, hash, &request->peer.target);
    request->outcome.is_preview = request->peer.target.tag && upstream->tag.lengths;
    return NGX_OK;
}
