#include "ngx_hivemind/http/request/request_id.h"

#include "ngx_hivemind/http/request/headers.h"
#include "ngx_hivemind/http/request/location_settings.h"
#include "ngx_hivemind/http/request/outcome.h"

#include <sodium.h>

static constexpr size_t RANDOM_BYTES = 16;

ngx_int_t ngx_http_hivemind_index_request_id(ngx_conf_t *cf)
{
    struct ngx_http_hivemind_main_settings *settings =
        ngx_http_conf_get_module_main_conf(cf, ngx_http_hivemind_module);
    settings->id_index =
        ngx_http_get_variable_index(cf, &(ngx_str_t)ngx_string(NGX_HTTP_HIVEMIND_ID_VARIABLE));
    settings->nginx_id_index =
        ngx_http_get_variable_index(cf, &(ngx_str_t)ngx_string("request_id"));
    return settings->id_index == NGX_ERROR || settings->nginx_id_index == NGX_ERROR ? NGX_ERROR
                                                                                    : NGX_OK;
}

const ngx_table_elt_t *ngx_http_hivemind_find_id_header(const ngx_list_t *headers)
{
    for (const ngx_list_part_t *part = &headers->part; part; part = part->next) {
        const ngx_table_elt_t *items = part->elts;
        for (ngx_uint_t i = 0; i < part->nelts; i++) {
            if (items[i].hash &&
                ngx_http_hivemind_header_is(&items[i], NGX_HTTP_HIVEMIND_ID_HEADER)) {
                return &items[i];
            }
        }
    }
    return nullptr;
}

static bool is_valid_id(ngx_str_t id)
{
    if (id.len == 0 || id.len > NGX_HTTP_HIVEMIND_ID_BYTES_MAX) {
        return false;
    }
    for (size_t i = 0; i < id.len; i++) {
        const u_char byte = id.data[i];
        const bool is_letter = (byte | 0x20) >= 'a' && (byte | 0x20) <= 'z';
        if (!is_letter && !(byte >= '0' && byte <= '9') && byte != '-') {
            return false;
        }
    }
    return true;
}

/* nginx calls OpenSSL for each $request_id, which costs as much as the whole log line. The bytes
 * must still be unpredictable, because configurations use that variable as a nonce. Only workers
 * fill the batch, so no two processes share one. */
static u_char *take_random_bytes()
{
    static u_char batch[512 * RANDOM_BYTES];
    static size_t unused;
    if (unused == 0) {
        u_char seed[randombytes_SEEDBYTES];
        randombytes_buf(seed, sizeof seed);
        randombytes_buf_deterministic(batch, sizeof batch, seed);
        unused = sizeof batch;
    }
    unused -= RANDOM_BYTES;
    return batch + unused;
}

/* Uses the cached value of $request_id, or sets that value, so that both variables are equal. */
static ngx_int_t generate_id(ngx_http_request_t *r, ngx_http_variable_value_t *v)
{
    const struct ngx_http_hivemind_main_settings *settings =
        ngx_http_get_module_main_conf(r, ngx_http_hivemind_module);
    ngx_http_variable_value_t *cached = &r->variables[settings->nginx_id_index];
    if (!cached->valid) {
        u_char *text = ngx_pnalloc(r->pool, 2 * RANDOM_BYTES);
        if (text == nullptr) {
            return NGX_ERROR;
        }
        (void)ngx_hex_dump(text, take_random_bytes(), RANDOM_BYTES);
        *cached = (ngx_http_variable_value_t){.len = 2 * RANDOM_BYTES, .valid = 1, .data = text};
    }
    *v = *cached;
    return NGX_OK;
}

ngx_int_t ngx_http_hivemind_get_id_variable(ngx_http_request_t *r, ngx_http_variable_value_t *v,
                                            uintptr_t data)
{
    const ngx_table_elt_t *header = ngx_http_hivemind_find_id_header(&r->main->headers_in.headers);
    if (header == nullptr || !is_valid_id(header->value)) {
        return generate_id(r, v);
    }
    *v = (ngx_http_variable_value_t){
        .len = header->value.len & 0xfffffff, .valid = 1, .data = header->value.data};
    return NGX_OK;
}

ngx_str_t ngx_http_hivemind_get_request_id(ngx_http_request_t *r)
{
    const struct ngx_http_hivemind_main_settings *settings =
        ngx_http_get_module_main_conf(r, ngx_http_hivemind_module);
    const ngx_http_variable_value_t *id = ngx_http_get_indexed_variable(r, settings->id_index);
    return id && id->valid ? (ngx_str_t){id->len, id->data} : (ngx_str_t)ngx_string("");
}

bool ngx_http_hivemind_is_cluster_request(const ngx_http_request_t *r)
{
    const struct ngx_http_hivemind_location *server = ngx_http_hivemind_get_server_settings(
        ngx_http_get_module_srv_conf(r, ngx_http_core_module));
    return r == r->main && server->site_rules != 0 &&
           (server->uses_cluster || ngx_http_hivemind_find_first_outcome(r));
}

ngx_int_t ngx_http_hivemind_add_id_to_request(ngx_http_request_t *r)
{
    static u_char lowercase[] = "x-request-id";
    ngx_list_t *headers = &r->headers_in.headers;
    /* HTTP/0.9, and a request with an invalid first line, have no list. */
    if (!ngx_http_hivemind_is_cluster_request(r) || headers->last == nullptr ||
        ngx_http_hivemind_find_id_header(headers)) {
        return NGX_DECLINED;
    }
    const ngx_str_t id = ngx_http_hivemind_get_request_id(r);
    ngx_table_elt_t *header = ngx_list_push(headers);
    if (header == nullptr) {
        return NGX_ERROR;
    }
    *header = (ngx_table_elt_t){.hash = ngx_hash_key(lowercase, sizeof lowercase - 1),
                                .key = ngx_string(NGX_HTTP_HIVEMIND_ID_HEADER),
                                .value = id,
                                .lowcase_key = lowercase};
    return NGX_OK;
}
