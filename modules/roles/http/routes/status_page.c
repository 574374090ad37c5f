/* GET /: the status page for browsers. */
#include "modules/roles/http/routes/route_table.h"
#include "modules/roles/http/server/api.h"

static const uint8_t page[] = {
#embed "modules/roles/http/page.html"
};

/* Headers of the page. The page itself restricts the policy further, to its own script and style,
 * by their hashes. */
static const struct {
    const char *name;
    const char *value;
} headers[] = {
    {"Content-Type", "text/html; charset=utf-8"},
    {"Content-Security-Policy",
     "default-src 'none'; script-src 'unsafe-inline'; style-src 'unsafe-inline'; connect-src "
     "'self'; img-src data:; base-uri 'none'; form-action 'none'; frame-ancestors 'none'"},
    {"X-Content-Type-Options", "nosniff"},
    {"Referrer-Policy", "no-referrer"},
    {"Cache-Control", "no-cache"},
};

/* Serves the web UI. It needs no token, so all clients share one response; otherwise
 * unauthenticated slow readers could exhaust memory. */
static void get_page(struct hm_http_call *call, const struct hm_message *)
{
    struct hm_http_api *api = call->api;
    if (!api->page) {
        api->page = hm_http_response_static((struct hm_bytes){page, sizeof page});
        for (size_t i = 0; i < HM_COUNT(headers); i++) {
            hm_http_response_header(api->page, headers[i].name, headers[i].value);
        }
    }
    hm_http_reply(call->request, 200, api->page);
}

const struct hm_http_route hm_http_get_page = {
    .method = "GET",
    .path = "/",
    .help = "open the web UI in a browser. The web UI prompts for a token if a token is required",
    .handle = get_page,
    .example = "-o /dev/null -w '%{content_type}' $URL/",
    .answer = "text/html; charset=utf-8",
};
