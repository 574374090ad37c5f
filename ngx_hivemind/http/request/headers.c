#include "ngx_hivemind/http/request/headers.h"

#include "core/base/search.h"

const ngx_table_elt_t *ngx_http_hivemind_find_header(const ngx_list_t *list, const char *name)
{
    const size_t size = ngx_strlen(name);
    for (const ngx_list_part_t *part = &list->part; part; part = part->next) {
        HM_EACH((ngx_table_elt_t *)part->elts, part->nelts, header) {
            if (header->key.len == size && header->value.len &&
                ngx_http_hivemind_header_is(header, name)) {
                return header;
            }
        }
    }
    return NULL;
}

ngx_table_elt_t *ngx_http_hivemind_add_header(ngx_http_request_t *r, const char *name,
                                              const char *value)
{
    ngx_table_elt_t *header = ngx_list_push(&r->headers_out.headers);
    if (header == NULL) {
        return NULL;
    }
    ngx_memzero(header, sizeof *header);
    header->hash = 1;
    header->key = (ngx_str_t){ngx_strlen(name), (u_char *)name};
    header->value = (ngx_str_t){ngx_strlen(value), (u_char *)value};
    return header;
}

void ngx_http_hivemind_remove_header(ngx_http_request_t *r, const char *name)
{
    for (ngx_list_part_t *part = &r->headers_out.headers.part; part; part = part->next) {
        HM_EACH((ngx_table_elt_t *)part->elts, part->nelts, header) {
            if (header->hash && ngx_http_hivemind_header_is(header, name)) {
                header->hash = 0;
            }
        }
    }
    /* nginx keeps these headers in fields of their own. */
    if (strcasecmp(name, "Last-Modified") == 0) {
        ngx_http_clear_last_modified(r);
    } else if (strcasecmp(name, "ETag") == 0) {
        ngx_http_clear_etag(r);
    } else if (strcasecmp(name, "Accept-Ranges") == 0) {
        ngx_http_clear_accept_ranges(r);
    }
}

char *ngx_http_hivemind_copy_text(ngx_pool_t *pool, struct hm_bytes text)
{
    u_char *copy = ngx_pnalloc(pool, text.size + 1);
    if (copy) {
        *ngx_cpymem(copy, text.data, text.size) = '\0';
    }
    return (char *)copy;
}
