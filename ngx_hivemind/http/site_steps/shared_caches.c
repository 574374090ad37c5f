#include "ngx_hivemind/http/site_steps/shared_caches.h"

#include "ngx_hivemind/http/request/headers.h"
#include "ngx_hivemind/http/request/identity_headers.h"
#include "ngx_hivemind/http/request/notices.h"
#include "ngx_hivemind/http/request/site_request.h"
#include "ngx_hivemind/http/site_steps/login_check.h"
#include "ngx_hivemind/http/site_steps/name.h"
#include "ngx_hivemind/routing/headers/cache_control.h"

/* Marks the cleanup entry of a restricted request. Unlike the context of a module, such an entry
 * survives internal redirects. */
static void mark_restriction(void *data)
{
}

static bool is_restricted(const ngx_http_request_t *r)
{
    for (const ngx_pool_cleanup_t *cleanup = r->pool->cleanup; cleanup; cleanup = cleanup->next) {
        if (cleanup->handler == mark_restriction) {
            return true;
        }
    }
    return false;
}

static bool note_restriction(ngx_http_request_t *r)
{
    if (is_restricted(r)) {
        return true;
    }
    ngx_pool_cleanup_t *cleanup = ngx_pool_cleanup_add(r->pool, 0);
    if (cleanup) {
        cleanup->handler = mark_restriction;
    }
    return cleanup != nullptr;
}

static bool is_forwarded(const ngx_http_request_t *r)
{
    for (const ngx_list_part_t *part = ngx_http_hivemind_client_headers(r); part;
         part = part->next) {
        HM_EACH((ngx_table_elt_t *)part->elts, part->nelts, header) {
            if (ngx_http_hivemind_header_is(header, "X-Forwarded-For") ||
                ngx_http_hivemind_header_is(header, "X-Real-IP") ||
                ngx_http_hivemind_header_is(header, "Forwarded")) {
                return true;
            }
        }
    }
    return false;
}

bool ngx_http_hivemind_note_passed_login(ngx_http_request_t *r)
{
    return note_restriction(r);
}

bool ngx_http_hivemind_note_passed_allowlist(ngx_http_request_t *r)
{
    return !is_forwarded(r) || note_restriction(r);
}

/* A cache stores the response under the client's path, and a rewrite can select another page. */
static bool is_stated_public(const ngx_http_request_t *r)
{
    const struct hm_site *site = ngx_http_hivemind_find_request_site(r);
    return site && site->header_count &&
           hm_cache_control_is_stated_public(&site->declaration,
                                             ngx_http_hivemind_get_original_path(r)) &&
           hm_cache_control_is_stated_public(&site->declaration, ngx_http_hivemind_get_path(r));
}

/* The cookies of the login, of the sticky session and of the backend all precede the response
 * steps. A failed attempt leaves a removed header. */
static bool sets_cookie(const ngx_http_request_t *r)
{
    for (const ngx_list_part_t *part = &r->headers_out.headers.part; part; part = part->next) {
        HM_EACH((ngx_table_elt_t *)part->elts, part->nelts, header) {
            if (header->hash && ngx_http_hivemind_header_is(header, "Set-Cookie")) {
                return true;
            }
        }
    }
    return false;
}

/* Not inline, so that a public response does not pay for the stack frame. */
[[gnu::noinline]] static ngx_int_t make_private(ngx_http_request_t *r)
{
    if (r != r->main) {
        return NGX_OK;
    }
    /* A cache would store the cookie with the page, and give the session to every client. */
    const bool has_public_route = is_stated_public(r);
    if (has_public_route && !(ngx_http_hivemind_find_login_check(r) && sets_cookie(r))) {
        return NGX_OK;
    }
    HM_LOCAL(hm_buf, directives);
    hm_buf_append_text(&directives, "private");
    struct hm_cache_terms terms = {};
    bool was_shared = false;
    for (ngx_list_part_t *part = &r->headers_out.headers.part; part; part = part->next) {
        HM_EACH((ngx_table_elt_t *)part->elts, part->nelts, header) {
            if (header->hash == 0) {
                continue;
            }
            const struct hm_bytes text = {header->value.data, header->value.len};
            if (ngx_http_hivemind_header_is(header, "Cache-Control")) {
                hm_cache_control_add_terms(text, &terms);
                hm_cache_control_append_browser_directives(text, &directives);
                header->hash = 0;
            } else if (hm_cache_control_is_cdn_header(
                           (struct hm_bytes){header->key.data, header->key.len})) {
                struct hm_cache_terms cdn_terms = {};
                hm_cache_control_add_terms(text, &cdn_terms);
                was_shared |= !cdn_terms.forbids_reuse;
                header->hash = 0;
            }
        }
    }
    /* The directive `expires` runs later, and would write its value into a removed header. */
    ngx_memzero(&r->headers_out.cache_control, sizeof r->headers_out.cache_control);
    was_shared |= terms.names_shared_caches || (terms.has_lifetime && !terms.forbids_reuse);
    if (was_shared && !has_public_route && is_forwarded(r)) {
        const ngx_str_t host = r->headers_in.server;
        ngx_http_hivemind_raise_notice(r, HM_NOTICE_SHARED_CACHES, HM_ROUTE_VHOST,
                                       (struct hm_bytes){host.data, host.len});
    }
    const char *value = ngx_http_hivemind_copy_text(r->pool, hm_buf_view(&directives));
    return value && ngx_http_hivemind_add_header(r, "Cache-Control", value) ? NGX_OK : NGX_ERROR;
}

ngx_int_t ngx_http_hivemind_exclude_shared_caches(ngx_http_request_t *r)
{
    return is_restricted(r) ? make_private(r) : NGX_OK;
}
