#include "ngx_hivemind/http/request/client_scheme.h"

#include "ngx_hivemind/http/request/identity_headers.h"
#include "ngx_hivemind/routing/headers/forwarded_headers.h"

/* Like hm_text_is, but inline, because the generated server runs it twice for every header. */
static inline bool is_key(struct hm_bytes key, const char *name)
{
    return key.size == strlen(name) && memcmp(key.data, name, key.size) == 0;
}

bool ngx_http_hivemind_is_https(ngx_http_request_t *r)
{
    /* A subrequest has no `http_connection`. */
    if (r->main->http_connection->ssl) {
        return true;
    }
    struct hm_bytes x_forwarded_proto = {0}, forwarded_proto = {0};
    for (const ngx_list_part_t *part = ngx_http_hivemind_client_headers(r); part;
         part = part->next) {
        HM_EACH((ngx_table_elt_t *)part->elts, part->nelts, header) {
            struct hm_bytes key = {header->lowcase_key, header->lowcase_key ? header->key.len : 0};
            struct hm_bytes value = {header->value.data, header->value.len};
            if (x_forwarded_proto.size == 0 && is_key(key, "x-forwarded-proto")) {
                x_forwarded_proto = hm_forwarded_next_item(&value);
            } else if (forwarded_proto.size == 0 && is_key(key, "forwarded")) {
                (void)hm_forwarded_next_parameter(&value, "proto", &forwarded_proto);
            }
        }
    }
    return hm_forwarded_is_https(x_forwarded_proto) || hm_forwarded_is_https(forwarded_proto);
}
