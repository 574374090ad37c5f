#include "ngx_hivemind/http/request/client_location.h"

#include "core/base/location.h"

bool ngx_http_hivemind_read_client_location(const ngx_str_t *text, struct hm_router *router)
{
    u_char copy[64], *end = copy, *from = text->data;
    ngx_unescape_uri(&end, &from, ngx_min(text->len, sizeof copy - 1), 0);
    *end = 0;
    router->is_located = hm_location_read((char *)copy, &router->client);
    return router->is_located;
}
