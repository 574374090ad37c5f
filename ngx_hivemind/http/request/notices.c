#include "ngx_hivemind/http/request/notices.h"

#include "ngx_hivemind/process/shared_memory.h"
#include "ngx_hivemind/routing/headers/forwarded_headers.h"

/* A notice has the path that its remedy needs. */
static struct hm_notice make_notice(const ngx_http_request_t *r, enum hm_notice_rule rule,
                                    struct hm_bytes site, struct hm_addr peer)
{
    const ngx_str_t uri = rule == HM_NOTICE_SENT_PATH ? r->upstream->uri : r->unparsed_uri;
    return hm_notice_make(rule, site, peer, (struct hm_bytes){uri.data, uri.len});
}

bool ngx_http_hivemind_raise_site_notice(const ngx_http_request_t *r, enum hm_notice_rule rule,
                                         enum hm_route_kind kind, struct hm_bytes name,
                                         struct hm_addr peer, uint32_t count)
{
    struct hm_table_reader reading;
    struct hm_route route;
    if (!hm_table_begin(&ngx_hivemind_table, &reading) ||
        !hm_table_find_domain(&reading, kind, name, &route)) {
        return false;
    }
    struct hm_notice notice = make_notice(r, rule, hm_route_name(&route), peer);
    notice.count = count;
    if (hm_table_end(&reading)) {
        hm_notice_slots_add(&ngx_hivemind_counts->notices, &notice);
    }
    return true;
}

void ngx_http_hivemind_raise_notice(const ngx_http_request_t *r, enum hm_notice_rule rule,
                                    enum hm_route_kind kind, struct hm_bytes name)
{
    const ngx_str_t address = r->connection->addr_text;
    struct hm_addr peer = {}; /* a Unix socket has no address */
    (void)hm_forwarded_parse_address((struct hm_bytes){address.data, address.len}, &peer);
    if (ngx_hivemind_counts && !ngx_http_hivemind_raise_site_notice(r, rule, kind, name, peer, 1)) {
        const struct hm_notice notice = make_notice(r, rule, (struct hm_bytes){}, peer);
        hm_notice_slots_add(&ngx_hivemind_counts->notices, &notice);
    }
}
