#include "ngx_hivemind/http/site_steps/private_name.h"

#include "ngx_hivemind/common/site_lookup.h"
#include "ngx_hivemind/http/request/location_settings.h"
#include "ngx_hivemind/http/request/notices.h"
#include "ngx_hivemind/http/request/outcome.h"
#include "ngx_hivemind/http/request/trusted_peer.h"
#include "ngx_hivemind/process/shared_memory.h"

/* Sets `peer` if the result is true. */
static inline bool is_refused_by(const struct hm_site *site, ngx_http_request_t *r,
                                 struct hm_addr *peer)
{
    return site->marks & HM_ROUTE_PRIVATE && ngx_http_hivemind_has_site_rules(r) &&
           !ngx_http_hivemind_has_internal_peer(r, peer);
}

/* Likewise for a request whose site has not been looked up, because the table has no rules. */
static inline bool is_closed_to_peer(ngx_http_request_t *r, struct hm_addr *peer)
{
    return hm_table_has_private_names(&ngx_hivemind_table) &&
           is_refused_by(ngx_hivemind_find_site(r->headers_in.server), r, peer);
}

[[gnu::noinline]] static void report_refusal(const ngx_http_request_t *r, ngx_str_t name,
                                             const struct hm_addr *peer)
{
    ngx_log_error(
        NGX_LOG_ERR, r->connection->log, 0,
        "hivemind: access denied: \"%V\" is an undeclared name in a private domain, and "
        "the peer is public and is no host of the cluster. To admit the peer, declare the "
        "name with an allowlist, and run `hivemind site apply`",
        &name);
    if (ngx_hivemind_counts) {
        (void)ngx_http_hivemind_raise_site_notice(r, HM_NOTICE_PRIVATE_NAME, HM_ROUTE_VHOST,
                                                  (struct hm_bytes){name.data, name.len}, *peer, 1);
    }
}

bool ngx_http_hivemind_is_public_peer_of_private_name(ngx_http_request_t *r)
{
    struct hm_addr peer;
    return is_closed_to_peer(r, &peer);
}

ngx_int_t ngx_http_hivemind_check_private_name(struct ngx_http_hivemind_site_request *request)
{
    ngx_http_request_t *r = request->r;
    struct hm_addr peer;
    bool is_closed =
        request->has_rules ? is_refused_by(request->site, r, &peer) : is_closed_to_peer(r, &peer);
    if (!is_closed) {
        return NGX_OK;
    }
    report_refusal(r, r->headers_in.server, &peer);
    return ngx_http_hivemind_refuse(r, NGX_HIVEMIND_PRIVATE_NAME);
}

bool ngx_http_hivemind_admits_to_private_target(
    const struct ngx_http_hivemind_upstream_request *request)
{
    struct hm_addr peer;
    if (ngx_http_hivemind_has_internal_peer(request->r, &peer)) {
        return true;
    }
    report_refusal(request->r, request->peer.value, &peer);
    return false;
}
