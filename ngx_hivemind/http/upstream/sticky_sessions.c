#include "ngx_hivemind/http/upstream/sticky_sessions.h"

#include "ngx_hivemind/http/request/client_scheme.h"
#include "ngx_hivemind/http/request/headers.h"
#include "ngx_hivemind/routing/headers/cookie_header.h"

#define DEFAULT_NAME "hivemind"

bool ngx_http_hivemind_make_cookie(struct hm_bytes setting, const struct hm_name *service,
                                   bool has_path_route, struct ngx_http_hivemind_cookie *out)
{
    if (setting.size == 0 || setting.size > sizeof out->setting) {
        return false;
    }
    setting.data = memcpy(out->setting, setting.data, setting.size);
    if (hm_sticky_cookie_parse(setting, &out->attributes)) {
        return false;
    }
    bool is_named = out->attributes.name.size;
    struct hm_bytes name = is_named ? out->attributes.name : hm_bytes_of_text(DEFAULT_NAME);
    u_char *end = ngx_cpymem(out->name, name.data, name.size);
    if (!is_named || has_path_route) {
        *end++ = '_';
        ngx_strlow(end, (u_char *)service->text, service->size);
        end += service->size;
    }
    *end = '\0';
    return true;
}

size_t ngx_http_hivemind_read_cookies(ngx_http_request_t *r, ngx_int_t header_index,
                                      const struct ngx_http_hivemind_cookie *cookie,
                                      uint64_t *values, size_t count_max)
{
    const ngx_http_variable_value_t *header = ngx_http_get_indexed_variable(r, header_index);
    if (header == NULL || header->not_found) {
        return 0;
    }
    return hm_cookie_header_read((struct hm_bytes){header->data, header->len},
                                 hm_bytes_of_text(cookie->name), values, count_max);
}

/* Returns true if a browser would send a cookie with this path in the request. Otherwise the
 * missing cookie does not indicate a new client, and a new cookie would move the session. */
static bool is_within_path(const ngx_http_request_t *r, struct hm_bytes path)
{
    ngx_str_t uri = r->main->unparsed_uri;
    const u_char *query = ngx_strlchr(uri.data, uri.data + uri.len, '?');
    size_t size = query ? (size_t)(query - uri.data) : uri.len;
    return hm_text_is(path, "/") || hm_path_has_prefix((struct hm_bytes){uri.data, size}, path);
}

/* Returns true if a browser accepts this Domain attribute from the request's host (RFC 6265,
 * section 5.1.3). */
static bool is_within_domain(const ngx_http_request_t *r, struct hm_bytes domain)
{
    u_char lower[HM_TAG_BYTES_MAX];
    ngx_strlow(lower, (u_char *)domain.data, domain.size);
    return hm_text_is_within((struct hm_bytes){r->headers_in.server.data, r->headers_in.server.len},
                             (struct hm_bytes){lower, domain.size});
}

ngx_table_elt_t *ngx_http_hivemind_write_cookie(ngx_http_request_t *r,
                                                const struct ngx_http_hivemind_cookie *cookie,
                                                uint64_t value)
{
    const struct hm_sticky_cookie *attributes = &cookie->attributes;
    size_t size = sizeof cookie->name + HM_STICKY_DIGITS + attributes->path.size +
                  attributes->domain.size +
                  sizeof "=; Path=; Domain=; HttpOnly; SameSite=Strict; Secure";
    u_char *text = is_within_path(r, attributes->path) ? ngx_pnalloc(r->pool, size) : NULL;
    if (text == NULL) {
        return NULL;
    }
    bool is_https = ngx_http_hivemind_is_https(r);
    u_char *end = ngx_sprintf(text, "%s=%016uxL; Path=%*s", cookie->name, value,
                              attributes->path.size, attributes->path.data);
    if (is_within_domain(r, attributes->domain)) {
        end = ngx_sprintf(end, "; Domain=%*s", attributes->domain.size, attributes->domain.data);
    }
    end = ngx_sprintf(end, "; HttpOnly");
    /* Browsers reject a cookie that has SameSite=None without Secure. */
    if (is_https || strcmp(attributes->same_site, "None") != 0) {
        end = ngx_sprintf(end, "; SameSite=%s", attributes->same_site);
    }
    ngx_sprintf(end, "%s%Z", is_https ? "; Secure" : "");
    return ngx_http_hivemind_add_header(r, "Set-Cookie", (char *)text);
}
