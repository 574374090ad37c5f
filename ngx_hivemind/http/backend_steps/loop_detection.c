#include "ngx_hivemind/http/backend_steps/loop_detection.h"

#include "core/base/hash.h"
#include "ngx_hivemind/http/request/headers.h"
#include "ngx_hivemind/http/upstream/request_rebuild.h"
#include "ngx_hivemind/process/configuration.h"

#include <endian.h>

/* Maximum number of times that a request may pass through nginx to the same service. */
#define ROUNDS_MAX 5

#define HEADER     "CDN-Loop"
#define MARK_START "hivemind;round="
/* Size of a loop detection mark, including the NUL. */
#define MARK_BYTES (sizeof MARK_START "1;code=" + 16)

/* Inserts the mark into an HTTP/1 request, at `position` in its first buffer: nginx expects all
 * headers there. */
static ngx_int_t insert_mark(ngx_pool_t *pool, ngx_buf_t *head, u_char *position, const char *mark)
{
    u_char *text =
        ngx_pnalloc(pool, (size_t)(head->last - head->pos) + sizeof HEADER + 3 + MARK_BYTES);
    if (text == NULL) {
        return NGX_ERROR;
    }
    u_char *at = ngx_cpymem(text, head->pos, position - head->pos);
    at = ngx_cpymem(at, "\r\n" HEADER ": ", sizeof HEADER + 3);
    at = ngx_cpymem(at, mark, MARK_BYTES - 1);
    head->end = head->last = ngx_cpymem(at, position, head->last - position);
    head->start = head->pos = text;
    return NGX_OK;
}

/* Adds the marker to a request that nginx has already built. An HTTP/2 request is rebuilt with
 * the marker among the client's headers, which costs 2,000 more instructions than inserting it. */
static ngx_int_t mark_request(const struct ngx_http_hivemind_upstream_request *request, char *mark)
{
    static u_char name[] = "cdn-loop";
    const ngx_http_upstream_t *u = request->upstream;
    if (request->line_end) {
        return insert_mark(request->r->pool, u->request_bufs->buf, request->line_end, mark);
    }
    if (!ngx_http_hivemind_uses_module(u, "proxy") && !ngx_http_hivemind_uses_module(u, "grpc")) {
        return NGX_OK; /* other protocols cannot loop back to nginx */
    }
    ngx_table_elt_t header = {.hash = ngx_hash_key(name, sizeof name - 1),
                              .key = ngx_string(HEADER),
                              .value = {ngx_strlen(mark), (u_char *)mark},
                              .lowcase_key = name};
    return ngx_http_hivemind_rebuild_request(request, &header);
}

/* Rejects a looping request, with a response header that `hivemind announce` recognizes. */
static ngx_int_t end_loop(ngx_http_request_t *r, const char *service)
{
    r->upstream->cacheable = 0;
    if (!ngx_http_hivemind_add_header(r, HEADER, "hivemind") ||
        !ngx_http_hivemind_add_header(r, "Cache-Control", "no-store")) {
        return NGX_ERROR;
    }
    ngx_log_error(NGX_LOG_ERR, r->connection->log, 0,
                  "hivemind: proxy loop: service \"%s\" is nginx itself, which has no \"server\" "
                  "block for \"%V\". Add that block, or announce the application's port",
                  service, &r->headers_in.server);
    return NGX_OK;
}

/* Returns the marker for a single-digit round: "hivemind;round=1;code=" and 16 digits. Valid
 * until the next call. The last marker is cached, because every request needs one. */
static char *mark_of(const struct hm_name *service, ngx_uint_t round)
{
    static char mark[MARK_BYTES];
    static struct hm_name marked;
    if (mark[sizeof MARK_START - 1] == (char)('0' + round) && hm_name_equal(service, &marked)) {
        return mark;
    }
    marked = *service;
    const uint64_t *key = ngx_hivemind_conf_of((ngx_cycle_t *)ngx_cycle)->loop_key;
    struct hm_name text = hm_name_lower(service);
    text.text[text.size] = (char)round;
    uint64_t code =
        hm_siphash(key, (struct hm_bytes){(const uint8_t *)text.text, text.size + (size_t)1});
    uint64_t bytes = htobe64(code);
    u_char *at = ngx_cpymem(mark, MARK_START, sizeof MARK_START - 1);
    *at++ = (u_char)('0' + round);
    at = ngx_cpymem(at, ";code=", 6);
    *ngx_hex_dump(at, (u_char *)&bytes, sizeof bytes) = '\0';
    return mark;
}

ngx_int_t ngx_http_hivemind_detect_loop(struct ngx_http_hivemind_upstream_request *request)
{
    if (!request->may_exist) {
        return NGX_OK;
    }
    ngx_http_request_t *r = request->r;
    const struct hm_name *service = &request->peer.target.service;
    ngx_uint_t rounds = 0;
    if (ngx_http_hivemind_has_header(r, "cdn-loop", MARK_START)) {
        for (rounds = ROUNDS_MAX - 1; rounds > 0; rounds--) {
            if (ngx_http_hivemind_has_header(r, "cdn-loop", mark_of(service, rounds))) {
                break;
            }
        }
    }
    if (rounds == ROUNDS_MAX - 1) {
        request->is_looping = true;
        return end_loop(r, service->text);
    }
    return mark_request(request, mark_of(service, rounds + 1));
}
