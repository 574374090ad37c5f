#include "ngx_hivemind/http/upstream/connection_auth.h"

#include <strings.h>

/* Ignores case. `prefix` must begin with a lowercase letter. */
static inline bool has_prefix(const u_char *text, const u_char *end, const char *prefix)
{
    size_t size = strlen(prefix);
    return text < end && (*text | 0x20) == *prefix && (size_t)(end - text) >= size &&
           strncasecmp((const char *)text, prefix, size) == 0;
}

static inline bool is_credentials_header(const u_char *name, const u_char *end)
{
    return has_prefix(name, end, "authorization") || has_prefix(name, end, "proxy-authorization");
}

/* Examines every item of a header value, because proxies join repeated headers with commas. "nego"
 * matches the schemes Negotiate and Nego2. `item` may be NULL. */
static bool has_connection_scheme(const u_char *item, const u_char *end)
{
    for (; item; item = memchr(item, ',', end - item)) {
        while (item < end && !isalpha(*item)) {
            item++;
        }
        if (has_prefix(item, end, "ntlm") || has_prefix(item, end, "nego") ||
            has_prefix(item, end, "kerberos")) {
            return true;
        }
    }
    return false;
}

static bool search_header_lines(const u_char *line, const u_char *end)
{
    const u_char *line_end;
    for (; line < end && *line != '\r' && (line_end = memchr(line, '\n', end - line));
         line = line_end + 1) {
        if (is_credentials_header(line, line_end) &&
            has_connection_scheme(memchr(line, ':', line_end - line), line_end)) {
            return true;
        }
    }
    return false;
}

static bool search_client_headers(const ngx_http_request_t *r)
{
    for (const ngx_list_part_t *part = &r->headers_in.headers.part; part; part = part->next) {
        const ngx_table_elt_t *headers = part->elts;
        for (ngx_uint_t i = 0; i < part->nelts; i++) {
            ngx_str_t name = headers[i].key, value = headers[i].value;
            if (is_credentials_header(name.data, name.data + name.len) &&
                has_connection_scheme(value.data, value.data + value.len)) {
                return true;
            }
        }
    }
    return false;
}

bool ngx_http_hivemind_has_connection_auth(const ngx_http_request_t *r, const u_char *line_end)
{
    /* The built request also has the credentials that `proxy_set_header` has added. */
    return line_end
               ? search_header_lines(line_end + strlen(CRLF), r->upstream->request_bufs->buf->last)
               : search_client_headers(r);
}
