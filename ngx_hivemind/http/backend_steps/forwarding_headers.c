#include "ngx_hivemind/http/backend_steps/forwarding_headers.h"

#include "ngx_hivemind/http/request/notices.h"
#include "ngx_hivemind/http/request/trusted_peer.h"
#include "ngx_hivemind/http/upstream/request_rebuild.h"
#include "ngx_hivemind/process/shared_memory.h"
#include "ngx_hivemind/routing/headers/forwarded_headers.h"

/* An unlisted CDN sends the headers with every request, whereas a scanner's requests alternate with
 * those of ordinary public clients. A trusted peer, such as a local monitor, bypasses the CDN, so
 * its requests neither extend nor end a streak. */
static constexpr uint32_t NOTICE_STREAK = 20;

static inline bool is_forwarding_header(const ngx_table_elt_t *header)
{
    return hm_forwarded_is_proxy_header((struct hm_bytes){header->key.data, header->key.len});
}

static inline bool has_forwarding_header(const ngx_http_request_t *r)
{
    for (const ngx_list_part_t *part = &r->headers_in.headers.part; part; part = part->next) {
        const ngx_table_elt_t *headers = part->elts;
        for (ngx_uint_t i = 0; i < part->nelts; i++) {
            if (is_forwarding_header(&headers[i])) {
                return true;
            }
        }
    }
    return false;
}

/* Returns a list of the other headers, or nullptr if memory is exhausted. The list points to the
 * original headers, because nginx links repeated headers by their addresses. */
static ngx_list_part_t *list_other_headers(ngx_http_request_t *r)
{
    ngx_list_part_t *first = ngx_pcalloc(r->pool, sizeof *first);
    ngx_list_part_t *last = first;
    for (ngx_list_part_t *part = &r->headers_in.headers.part; part && last; part = part->next) {
        bool extends_last = false;
        HM_EACH((ngx_table_elt_t *)part->elts, part->nelts, header) {
            if (is_forwarding_header(header)) {
                extends_last = false;
            } else if (extends_last) {
                last->nelts++;
            } else {
                last = last->next = ngx_palloc(r->pool, sizeof *last);
                if (!last) {
                    return nullptr;
                }
                *last = (ngx_list_part_t){.elts = header, .nelts = 1};
                extends_last = true;
            }
        }
    }
    return first;
}

/* An upstream with service= has no site, and counts as one. Its address is the same in all workers.
 */
static inline uint32_t identify_site(const struct ngx_http_hivemind_upstream_request *request)
{
    uint32_t site = request->peer.target.site;
    return site ? site : (uint32_t)((uintptr_t)request->conf / alignof(void *));
}

static void raise_notice(const struct ngx_http_hivemind_upstream_request *request,
                         struct hm_addr peer, uint32_t count)
{
    const ngx_str_t name = request->peer.value;
    enum hm_route_kind kind = request->peer.conf->by_vhost ? HM_ROUTE_VHOST : HM_ROUTE_SERVICE;
    (void)ngx_http_hivemind_raise_site_notice(request->r, HM_NOTICE_FORWARDING_HEADERS, kind,
                                              (struct hm_bytes){name.data, name.len}, peer, count);
}

static inline bool is_counted(const struct ngx_http_hivemind_upstream_request *request)
{
    return ngx_hivemind_counts && request->r == request->r->main;
}

/* Not inline, so that a request without forwarding headers does not pay for the stack frame. */
[[gnu::noinline]] static ngx_int_t check_peer(struct ngx_http_hivemind_upstream_request *request)
{
    struct hm_addr peer;
    if (ngx_http_hivemind_has_trusted_peer(request->r, &peer)) {
        return NGX_OK;
    }
    if (is_counted(request)) {
        uint32_t streak =
            hm_notice_slots_extend_streak(&ngx_hivemind_counts->notices, identify_site(request));
        if (streak >= NOTICE_STREAK) {
            raise_notice(request, peer, streak == NOTICE_STREAK ? streak : 1);
        }
    }
    request->kept_headers = list_other_headers(request->r);
    return request->kept_headers ? ngx_http_hivemind_rebuild_request(request, nullptr) : NGX_ERROR;
}

/* Not inline, so that a site without a streak does not pay for the stack frame. */
[[gnu::noinline]] static void end_streak(const struct ngx_http_hivemind_upstream_request *request)
{
    struct hm_addr peer;
    if (!ngx_http_hivemind_has_trusted_peer(request->r, &peer)) {
        hm_notice_slots_end_streak(&ngx_hivemind_counts->notices, identify_site(request));
    }
}

ngx_int_t
ngx_http_hivemind_remove_forwarding_headers(struct ngx_http_hivemind_upstream_request *request)
{
    if (has_forwarding_header(request->r)) {
        return check_peer(request);
    }
    if (is_counted(request) &&
        hm_notice_slots_has_streak(&ngx_hivemind_counts->notices, identify_site(request))) {
        end_streak(request);
    }
    return NGX_OK;
}
