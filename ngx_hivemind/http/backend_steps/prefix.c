#include "ngx_hivemind/http/backend_steps/prefix.h"

#include "ngx_hivemind/routing/prefix_removal.h"

/* Removes a prefix from the path of the request that nginx has built. Returns false if that is
 * impossible. A request that lacks the prefix, because of a URI in `proxy_pass`, stays as it is.
 * An empty prefix removes only the extra leading slashes. */
[[gnu::noinline]] static bool remove_prefix(ngx_http_request_t *r, struct hm_bytes prefix)
{
    if (!ngx_http_hivemind_find_request_line_end(r->upstream)) {
        ngx_log_error(NGX_LOG_ERR, r->connection->log, 0,
                      "hivemind: cannot remove %s%*s from the path of a routed request: this "
                      "requires \"proxy_pass\" with HTTP/1",
                      prefix.size ? "the prefix " : "the extra leading slashes", prefix.size,
                      prefix.size ? prefix.data : (const uint8_t *)"");
        return false;
    }
    ngx_buf_t *head = r->upstream->request_bufs->buf;
    HM_LOCAL(hm_buf, text);
    if (!hm_request_remove_prefix(
            (struct hm_bytes){head->start, (size_t)(head->last - head->start)}, prefix, &text)) {
        return true;
    }
    u_char *copy = ngx_pnalloc(r->pool, text.size);
    if (copy) {
        head->start = head->pos = copy;
        head->end = head->last = ngx_cpymem(copy, text.data, text.size);
    }
    return copy != NULL;
}

ngx_int_t ngx_http_hivemind_strip_prefix(struct ngx_http_hivemind_upstream_request *request)
{
    const struct hm_declared_route *route = request->route;
    if (!route) {
        return NGX_OK;
    }
    ngx_http_request_t *r = request->r;
    const struct hm_bytes prefix = route->strip ? route->prefix : (struct hm_bytes){};
    const struct hm_bytes original = {r->unparsed_uri.data, r->unparsed_uri.len};
    bool changes_path =
        route->strip || (request->peer.has_path_route && hm_path_has_extra_slash(original));
    if (changes_path && !remove_prefix(r, prefix)) {
        request->peer.target.service = (struct hm_name){};
    }
    return NGX_OK;
}
