#include "ngx_hivemind/http/site_steps/denylist.h"

#include "ngx_hivemind/http/request/outcome.h"
#include "ngx_hivemind/http/request/reasons.h"
#include "ngx_hivemind/http/request/request_clients.h"
#include "ngx_hivemind/routing/forwarded_headers.h"

/* A client whose address is hidden passes, because a denylist protects no page. */
static bool is_unlisted(const ngx_connection_t *c, const void *context, struct hm_bytes client)
{
    static struct hm_parsed_allowlists cache;
    const struct hm_site *site = context;
    struct hm_addr addr = {};
    if (!hm_forwarded_parse_address(client, &addr) ||
        hm_parsed_allowlists_find(&cache, site->declaration.options.deny, &addr) == HM_MATCH_NONE) {
        return true;
    }
    /* A denied client can be a flood, and the access log has the reason. */
    ngx_log_error(NGX_LOG_INFO, c->log, 0, "hivemind: the key `deny` of \"%*s\" lists %s",
                  site->name_size, site->name, HM_IP_TEXT(&addr));
    return false;
}

ngx_int_t ngx_http_hivemind_check_denylist(struct ngx_http_hivemind_site_request *request)
{
    const struct hm_site *site = request->site;
    if (site->declaration.options.deny.size == 0 ||
        ngx_http_hivemind_test_clients(request->r, is_unlisted, site)) {
        return NGX_OK;
    }
    return ngx_http_hivemind_refuse(request->r, NGX_HIVEMIND_SITE_DENYLIST);
}
