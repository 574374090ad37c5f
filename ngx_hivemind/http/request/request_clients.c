#include "ngx_hivemind/http/request/request_clients.h"

#include "ngx_hivemind/http/request/identity_headers.h"
#include "ngx_hivemind/routing/headers/forwarded_headers.h"

static bool test_header(const ngx_connection_t *c, const ngx_table_elt_t *header,
                        ngx_hivemind_client_test *test, const void *context)
{
    struct hm_bytes key = {header->lowcase_key, header->lowcase_key ? header->key.len : 0};
    if (key.size == 0 || (key.data[0] != 'x' && key.data[0] != 'f')) {
        return true; /* spares most headers the comparisons */
    }
    if (hm_text_is(key, "x-forwarded-for") || hm_text_is(key, "x-real-ip")) {
        return ngx_hivemind_test_list(c, header->value, test, context);
    }
    if (!hm_text_is(key, "forwarded")) {
        return true;
    }
    struct hm_bytes rest = {header->value.data, header->value.len};
    for (struct hm_bytes client; hm_forwarded_next_parameter(&rest, "for", &client);) {
        if (!ngx_hivemind_test_text(c, client, test, context)) {
            return false;
        }
    }
    return true;
}

bool ngx_http_hivemind_test_clients(ngx_http_request_t *r, ngx_hivemind_client_test *test,
                                    const void *context)
{
    bool passes = ngx_hivemind_test_connection(r->connection, test, context);
    for (const ngx_list_part_t *part = ngx_http_hivemind_client_headers(r); part;
         part = part->next) {
        HM_EACH((ngx_table_elt_t *)part->elts, part->nelts, header) {
            passes = passes && test_header(r->connection, header, test, context);
        }
    }
    return passes;
}
