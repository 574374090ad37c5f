#include "ngx_hivemind/http/site_steps/denylist.h"

#include "ngx_hivemind/http/request/outcome.h"
#include "ngx_hivemind/http/request/reasons.h"
#include "ngx_hivemind/http/request/request_clients.h"

/* A client whose address is hidden passes, because a denylist protects no page. */
static bool is_unlisted(const ngx_connection_t *c, const void *context,
                        const struct hm_addr *client)
{
    static struct hm_parsed_allowlists cache;
    const struct hm_site *site = context;
    if (!client || !hm_site_denies(&cache, site, client)) {
        return true;
    }
    /* A denied client can be a flood, and the access log has the reason. */
    ngx_log_error(NGX_LOG_INFO, c->log, 0, "hivemind: the key `deny` of \"%*s\" lists %s",
                  site->name_size, site->name, HM_IP_TEXT(client));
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
