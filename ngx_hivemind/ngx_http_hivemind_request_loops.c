#include "ngx_hivemind/ngx_http_hivemind_request_loops.h"

#include "core/base/hash.h"
#include "ngx_hivemind/ngx_hivemind.h"

#include <endian.h>

/* So often nginx gets a request that it sends to itself. */
#define ROUNDS_MAX 5

#define HEADER     "CDN-Loop"
#define MARK_START "hivemind;round="
#define MARK_BYTES 64

bool ngx_http_hivemind_has_header(ngx_http_request_t *r, const char *name, const char *text)
{
    size_t size = ngx_strlen(name);
    for (ngx_list_part_t *part = &r->headers_in.headers.part; part; part = part->next) {
        ngx_table_elt_t *headers = part->elts;
        for (ngx_uint_t i = 0; i < part->nelts; i++) {
            ngx_str_t *value = &headers[i].value;
            if (headers[i].key.len == size &&
                ngx_strncasecmp(headers[i].key.data, (u_char *)name, size) == 0 &&
                ngx_strlcasestrn(value->data, value->data + value->len, (u_char *)text,
                                 ngx_strlen(text) - 1)) {
                return true;
            }
        }
    }
    return false;
}

/* Has nginx build the request once more, with the mark among the client's headers: it chooses the
 * upstream after it has built the first one. */
static ngx_int_t mark_request(ngx_http_request_t *r, char *mark)
{
    static u_char name[] = "cdn-loop";
    ngx_http_upstream_t *u = r->upstream;
    ngx_table_elt_t header = {.hash = ngx_hash_key(name, sizeof name - 1),
                              .key = ngx_string(HEADER),
                              .value = {ngx_strlen(mark), (u_char *)mark},
                              .lowcase_key = name};
    ngx_list_part_t *first = &r->headers_in.headers.part, others = *first;
    if (ngx_strcmp(u->conf->module.data, "proxy") != 0 &&
        ngx_strcmp(u->conf->module.data, "grpc") != 0) {
        return NGX_OK; /* nginx is no server of other protocols */
    }
    *first = (ngx_list_part_t){&header, 1, &others};
    u->request_bufs = r->request_body ? r->request_body->bufs : NULL;
    ngx_int_t built = u->create_request(r);
    *first = others;
    return built;
}

ngx_table_elt_t *ngx_http_hivemind_add_header(ngx_http_request_t *r, const char *name,
                                              const char *value)
{
    ngx_table_elt_t *header = ngx_list_push(&r->headers_out.headers);
    if (header == NULL) {
        return NULL;
    }
    ngx_memzero(header, sizeof *header);
    header->hash = 1;
    header->key = (ngx_str_t){ngx_strlen(name), (u_char *)name};
    header->value = (ngx_str_t){ngx_strlen(value), (u_char *)value};
    return header;
}

/* Ends a request that comes back. The answer says so, which `hivemind announce` understands. */
static ngx_int_t end_loop(ngx_http_request_t *r, const char *service)
{
    r->upstream->cacheable = 0;
    if (!ngx_http_hivemind_add_header(r, HEADER, "hivemind") ||
        !ngx_http_hivemind_add_header(r, "Cache-Control", "no-store")) {
        return NGX_ERROR;
    }
    ngx_log_error(NGX_LOG_ERR, r->connection->log, 0,
                  "hivemind: service \"%s\" is nginx itself, which has no \"server\" for \"%V\": "
                  "write one, or announce the port of the application",
                  service, &r->headers_in.server);
    return NGX_DECLINED;
}

/* Writes what the header says in this round, which has one digit: "hivemind;round=1;code=" and 16
 * digits. Each request gets one, so without printf. */
static void write_mark(char mark[MARK_BYTES], const struct hm_name *service, ngx_uint_t round)
{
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
}

ngx_int_t ngx_http_hivemind_mark(ngx_http_request_t *r, const struct hm_name *service)
{
    char mark[MARK_BYTES];
    ngx_uint_t rounds = 0;
    if (ngx_http_hivemind_has_header(r, "cdn-loop", MARK_START)) {
        for (rounds = ROUNDS_MAX - 1; rounds > 0; rounds--) {
            write_mark(mark, service, rounds);
            if (ngx_http_hivemind_has_header(r, "cdn-loop", mark)) {
                break;
            }
        }
    }
    if (rounds == ROUNDS_MAX - 1) {
        return end_loop(r, service->text);
    }
    write_mark(mark, service, rounds + 1);
    return mark_request(r, mark);
}
