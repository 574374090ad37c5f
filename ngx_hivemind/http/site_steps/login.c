#include "ngx_hivemind/http/site_steps/login.h"

#include "ngx_hivemind/http/request/cache_bypass.h"
#include "ngx_hivemind/http/request/client_scheme.h"
#include "ngx_hivemind/http/request/headers.h"
#include "ngx_hivemind/http/request/identity_headers.h"
#include "ngx_hivemind/http/request/outcome.h"
#include "ngx_hivemind/http/request/reasons.h"
#include "ngx_hivemind/http/servers/certificate_selection.h"
#include "ngx_hivemind/http/site_steps/login_check.h"
#include "ngx_hivemind/http/site_steps/password_check.h"
#include "ngx_hivemind/http/site_steps/redirect.h"
#include "ngx_hivemind/http/site_steps/shared_caches.h"
#include "ngx_hivemind/http/site_steps/suffix.h"

/* nginx's default limit for a request line is 8k, and the identity provider adds parameters. */
#define TARGET_BYTES_MAX 6144u
/* Returns true if the newest check has admitted the client, and that or an earlier check was for
 * the login. A login service may decide by the name of the site, so a verdict holds for one site
 * only. */
static bool is_admitted(const struct ngx_http_hivemind_login_check *check,
                        const struct hm_site *site, const struct hm_site_login *login)
{
    for (; check && check->stage == NGX_HIVEMIND_CHECK_ADMITTED; check = check->previous) {
        if (check->site == site->number && hm_site_login_equal(&check->login, login)) {
            return true;
        }
    }
    return false;
}

/* Returns a login that the request has yet to pass, or NULL. */
static const struct hm_site_login *
find_open_login(const struct ngx_http_hivemind_login_check *check, const struct hm_site *site,
                struct ngx_http_hivemind_logins logins)
{
    if (logins.original && !is_admitted(check, site, logins.original)) {
        return logins.original;
    }
    return logins.current && !is_admitted(check, site, logins.current) ? logins.current : NULL;
}

/* ---- the verdict ---- */

enum verdict { VERDICT_NONE, VERDICT_ADMIT, VERDICT_DENY, VERDICT_CHALLENGE, VERDICT_REDIRECT };

/* Returns 0 without a complete answer. The status of the subrequest may come from nginx, which even
 * turns a response without a status line into 200. `status_n` is set before the headers are known
 * to be complete. */
static ngx_uint_t read_status(const ngx_http_upstream_t *upstream)
{
    return upstream && upstream->header_sent ? upstream->headers_in.status_n : 0;
}

/* `upstream` may be NULL. A permanent redirect is no verdict: it says that the path of the check
 * has moved, and would send every user into a loop. */
static enum verdict read_verdict(const ngx_http_upstream_t *upstream)
{
    ngx_uint_t status = read_status(upstream);
    switch (status) {
    case NGX_HTTP_UNAUTHORIZED:
        return VERDICT_CHALLENGE;
    case NGX_HTTP_FORBIDDEN:
        return VERDICT_DENY;
    case NGX_HTTP_MOVED_TEMPORARILY:
    case NGX_HTTP_SEE_OTHER:
    case NGX_HTTP_TEMPORARY_REDIRECT:
        return ngx_http_hivemind_find_header(&upstream->headers_in.headers, "Location")
                   ? VERDICT_REDIRECT
                   : VERDICT_NONE;
    default:
        return status >= NGX_HTTP_OK && status < NGX_HTTP_SPECIAL_RESPONSE ? VERDICT_ADMIT
                                                                           : VERDICT_NONE;
    }
}

static bool is_refusal(enum verdict verdict)
{
    return verdict != VERDICT_NONE && verdict != VERDICT_ADMIT;
}

bool ngx_http_hivemind_has_verdict(const ngx_http_upstream_t *upstream)
{
    return read_verdict(upstream) != VERDICT_NONE;
}

/* Passes all headers with this name from the login service to the client. Returns false if memory
 * is exhausted. */
static bool pass_headers(ngx_http_request_t *r, const struct ngx_http_hivemind_login_check *check,
                         const char *name)
{
    const ngx_list_part_t *part = &check->upstream->headers_in.headers.part;
    for (; part; part = part->next) {
        HM_EACH((ngx_table_elt_t *)part->elts, part->nelts, header) {
            if (!ngx_http_hivemind_header_is(header, name)) {
                continue;
            }
            ngx_table_elt_t *copy = ngx_http_hivemind_add_header(r, name, "");
            if (copy == NULL) {
                return false;
            }
            copy->value = header->value;
        }
    }
    return true;
}

/* oauth2-proxy rejects a URL outside its --whitelist-domain, so a page of the same site gets only
 * the path and the query. If those are too long, the client returns to the site's first page. */
static ngx_int_t redirect_to_sign_in(ngx_http_request_t *r, struct hm_bytes sign_in)
{
    HM_LOCAL(hm_buf, target);
    HM_LOCAL(hm_buf, url);
    if (sign_in.data[0] == '/') {
        ngx_http_hivemind_write_origin(r, &url);
    } else {
        ngx_http_hivemind_write_origin(r, &target);
    }
    struct hm_bytes page = {r->unparsed_uri.data, r->unparsed_uri.len};
    size_t escapes =
        ngx_escape_uri(NULL, r->unparsed_uri.data, page.size, NGX_ESCAPE_URI_COMPONENT);
    if (page.size + 2 * escapes > TARGET_BYTES_MAX) {
        page = hm_bytes_of_text("/");
    }
    hm_buf_append(&target, page.data, page.size);
    hm_buf_printf(&url, "%.*s%crd=", HM_TEXT(sign_in),
                  memchr(sign_in.data, '?', sign_in.size) ? '&' : '?');
    ngx_http_hivemind_write_escaped(hm_buf_view(&target), NGX_ESCAPE_URI_COMPONENT, &url);
    return ngx_http_hivemind_redirect(r, NGX_HTTP_MOVED_TEMPORARILY, hm_buf_view(&url), "no-store");
}

static ngx_int_t ask_for_credentials(ngx_http_request_t *r,
                                     const struct ngx_http_hivemind_login_check *check)
{
    ngx_int_t status = ngx_http_hivemind_refuse(r, NGX_HIVEMIND_LOGIN_REQUIRED);
    if (check->login.sign_in.size && r->method == NGX_HTTP_GET &&
        ngx_http_hivemind_has_header(r, "accept", "text/html")) {
        return redirect_to_sign_in(r, check->login.sign_in);
    }
    return pass_headers(r, check, "WWW-Authenticate") ? status : NGX_HTTP_INTERNAL_SERVER_ERROR;
}

static ngx_int_t admit_client(ngx_http_request_t *r,
                              const struct ngx_http_hivemind_login_check *check)
{
    bool is_applied = ngx_http_hivemind_set_identity(r, &check->upstream->headers_in.headers) &&
                      pass_headers(r, check, "Set-Cookie") &&
                      ngx_http_hivemind_note_passed_login(r);
    return is_applied ? NGX_OK : NGX_HTTP_INTERNAL_SERVER_ERROR;
}

static ngx_int_t pass_redirect(ngx_http_request_t *r,
                               const struct ngx_http_hivemind_login_check *check)
{
    if (!pass_headers(r, check, "Location") || !pass_headers(r, check, "Set-Cookie")) {
        return NGX_HTTP_INTERNAL_SERVER_ERROR;
    }
    (void)ngx_http_hivemind_refuse(r, NGX_HIVEMIND_LOGIN_REQUIRED);
    /* After status 307, a browser would send the body of a POST request to the sign-in page. */
    return read_status(check->upstream) == NGX_HTTP_SEE_OTHER ? NGX_HTTP_SEE_OTHER
                                                              : NGX_HTTP_MOVED_TEMPORARILY;
}

static ngx_int_t report_failure(ngx_http_request_t *r,
                                const struct ngx_http_hivemind_login_check *check)
{
    ngx_uint_t status = read_status(check->upstream);
    if (status) {
        ngx_log_error(NGX_LOG_ERR, r->connection->log, 0,
                      "hivemind: the login service \"%s\" has answered %*s with the unexpected "
                      "status %ui. Check the `path` of the login",
                      check->login.service.text, check->login.path.size, check->login.path.data,
                      status);
    } else {
        ngx_log_error(NGX_LOG_ERR, r->connection->log, 0,
                      "hivemind: no valid answer from the login service \"%s\"",
                      check->login.service.text);
    }
    return ngx_http_hivemind_refuse(r, NGX_HIVEMIND_LOGIN_FAILED);
}

/* A check that reaches an upstream counts for the login service. Any other check would fail all
 * requests of the site unnoticed. */
static void count_missing_location(const ngx_http_request_t *r, const struct hm_site *site)
{
    const struct hm_declared_route *route =
        hm_site_find_route(&site->declaration, ngx_http_hivemind_get_path(r));
    ngx_http_hivemind_count_configuration_error(hm_site_service_of(&site->declaration, route));
}

/* Returns NGX_OK, or the status for the client. */
static ngx_int_t apply_answer(ngx_http_request_t *r,
                              const struct ngx_http_hivemind_login_check *check)
{
    switch (read_verdict(check->upstream)) {
    case VERDICT_ADMIT:
        return admit_client(r, check);
    case VERDICT_DENY:
        return ngx_http_hivemind_refuse(r, NGX_HIVEMIND_LOGIN_DENIED);
    case VERDICT_CHALLENGE:
        return ask_for_credentials(r, check);
    case VERDICT_REDIRECT:
        return pass_redirect(r, check);
    case VERDICT_NONE:
        break;
    }
    return report_failure(r, check);
}

/* ---- passwords ---- */

static ngx_int_t ask_for_password(ngx_http_request_t *r, const struct hm_site *site,
                                  const struct hm_site_login *login, bool is_by_suffix)
{
    if (is_by_suffix) {
        ngx_http_hivemind_report_login_suffix(r, site);
    }
    ngx_int_t status = ngx_http_hivemind_refuse(r, NGX_HIVEMIND_LOGIN_REQUIRED);
    return ngx_http_hivemind_add_challenge(r, &site->declaration, login)
               ? status
               : NGX_HTTP_INTERNAL_SERVER_ERROR;
}

/* Records the verdict as a check. Returns NGX_OK, or the status for the client. */
static ngx_int_t check_password(ngx_http_request_t *r, const struct hm_site *site,
                                const struct hm_site_login *login, bool is_by_suffix,
                                const struct ngx_http_hivemind_credentials *credentials)
{
    struct ngx_http_hivemind_login_check *check = ngx_http_hivemind_add_login_check(r, site, login);
    if (check == NULL) {
        return NGX_HTTP_INTERNAL_SERVER_ERROR;
    }
    const struct hm_bytes name = {credentials->name, credentials->name_size};
    if (!ngx_http_hivemind_is_listed_user(credentials, login)) {
        check->status = ask_for_password(r, site, login, is_by_suffix);
    } else if (ngx_http_hivemind_set_user(r, name) && ngx_http_hivemind_note_passed_login(r)) {
        check->status = NGX_OK;
        check->stage = NGX_HIVEMIND_CHECK_ADMITTED;
    }
    return check->status;
}

/* ---- the redirect to HTTPS ---- */

/* Returns true if a browser without credentials opens a page. Reads the request line, because
 * `error_page` and X-Accel-Redirect change the method to GET. */
static bool is_page_request(ngx_http_request_t *r)
{
    const struct hm_bytes line = {r->request_line.data, r->request_line.len};
    return hm_bytes_has_prefix(line, hm_bytes_of_text("GET ")) && !r->headers_in.authorization &&
           ngx_http_hivemind_has_header(r, "accept", "text/html");
}

/* Returns true if the client's URL evidently begins with "http://" and has no port. Browsers send
 * Sec-Fetch-Mode only over HTTPS, so that header reveals a proxy that ends TLS without saying so.
 * For another HTTP port, the HTTPS port is unknown. */
static bool uses_default_http_port(ngx_http_request_t *r)
{
    const ngx_table_elt_t *host = r->headers_in.host;
    return !ngx_http_hivemind_is_https(r) && host &&
           !memchr(host->value.data, ':', host->value.len) &&
           !ngx_http_hivemind_find_header(&r->headers_in.headers, "Sec-Fetch-Mode");
}

/* Over HTTP, a browser neither stores nor sends the Secure cookies of a sign-in. */
static bool needs_https(ngx_http_request_t *r)
{
    return is_page_request(r) && uses_default_http_port(r) &&
           ngx_http_hivemind_serves_certificate(r);
}

/* A sign-in can also begin at a route without a login, which leads to the login service. */
static bool is_sign_in_path(const ngx_http_request_t *r, const struct hm_site *site)
{
    const struct hm_declared_route *route =
        hm_site_find_route(&site->declaration, ngx_http_hivemind_get_path(r));
    return route && hm_site_has_login_service(&site->declaration, &route->service);
}

static ngx_int_t redirect_to_https(ngx_http_request_t *r)
{
    HM_LOCAL(hm_buf, url);
    hm_buf_append_text(&url, "https://");
    hm_buf_append(&url, r->headers_in.server.data, r->headers_in.server.len);
    hm_buf_append(&url, r->unparsed_uri.data, r->unparsed_uri.len);
    (void)ngx_http_hivemind_refuse(r, NGX_HIVEMIND_LOGIN_REQUIRED);
    return ngx_http_hivemind_redirect(r, NGX_HTTP_TEMPORARY_REDIRECT, hm_buf_view(&url),
                                      "no-store");
}

/* ---- requests ---- */

bool ngx_http_hivemind_has_passed_login(const ngx_http_request_t *r, const struct hm_site *site,
                                        struct ngx_http_hivemind_logins logins)
{
    const struct ngx_http_hivemind_login_check *check = ngx_http_hivemind_find_login_check(r);
    return ngx_http_hivemind_has_trusted_headers(r) &&
           (!check || check->stage == NGX_HIVEMIND_CHECK_ADMITTED) &&
           !find_open_login(check, site, logins);
}

/* Not inline, so that a request without a login does not pay for the stack frame. */
[[gnu::noinline]] static ngx_int_t enforce_logins(ngx_http_request_t *r, const struct hm_site *site,
                                                  struct ngx_http_hivemind_logins logins)
{
    struct ngx_http_hivemind_login_check *check = ngx_http_hivemind_find_login_check(r);
    if (r != r->main) { /* for example, a page that includes a protected page */
        return find_open_login(check, site, logins)
                   ? ngx_http_hivemind_refuse(r, NGX_HIVEMIND_LOGIN_DENIED)
                   : NGX_OK;
    }
    const struct ngx_http_hivemind_credentials credentials =
        ngx_http_hivemind_read_credentials(r, &site->declaration);
    if (!ngx_http_hivemind_has_trusted_headers(r) &&
        !ngx_http_hivemind_remove_identity(r, credentials.has_site_password)) {
        return NGX_HTTP_INTERNAL_SERVER_ERROR;
    }
    if (check && check->stage == NGX_HIVEMIND_CHECK_RUNNING) {
        return NGX_AGAIN;
    }
    if (check && check->stage == NGX_HIVEMIND_CHECK_ENDED) {
        if (logins.is_by_suffix && is_refusal(read_verdict(check->upstream))) {
            ngx_http_hivemind_report_login_suffix(r, site);
        }
        if (!check->upstream && site->traits & HM_SITE_DECLARED) {
            count_missing_location(r, site);
        }
        check->status = apply_answer(r, check);
        check->stage =
            check->status == NGX_OK ? NGX_HIVEMIND_CHECK_ADMITTED : NGX_HIVEMIND_CHECK_REFUSED;
        if (check->stage == NGX_HIVEMIND_CHECK_REFUSED) {
            return check->status;
        }
    }
    const struct hm_site_login *login = find_open_login(check, site, logins);
    if (!check && (login || is_sign_in_path(r, site)) && needs_https(r)) {
        return redirect_to_https(r);
    }
    if (!login) {
        return NGX_OK;
    }
    ngx_http_hivemind_bypass_cache(r);
    /* `error_page` repeats the phase, but gives a refused client no second check. */
    if (check && check->stage == NGX_HIVEMIND_CHECK_REFUSED) {
        return check->status;
    }
    while (hm_site_login_kind(login) == HM_LOGIN_USERS) {
        ngx_int_t status = check_password(r, site, login, logins.is_by_suffix, &credentials);
        if (status != NGX_OK) {
            return status;
        }
        login = find_open_login(ngx_http_hivemind_find_login_check(r), site, logins);
    }
    return login ? ngx_http_hivemind_begin_login_check(r, site, login) : NGX_OK;
}

ngx_int_t ngx_http_hivemind_require_login(struct ngx_http_hivemind_site_request *request)
{
    if (!request->states_login) {
        return NGX_OK;
    }
    /* The session of a client belongs to the target of a redirected name. */
    if (ngx_http_hivemind_is_redirected(request)) {
        return NGX_OK;
    }
    return enforce_logins(request->r, request->site, request->logins);
}
