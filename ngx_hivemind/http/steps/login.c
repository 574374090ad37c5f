#include "ngx_hivemind/http/steps/login.h"

#include "ngx_hivemind/common/attempts.h"
#include "ngx_hivemind/http/cache_bypass.h"
#include "ngx_hivemind/http/certificate_selection.h"
#include "ngx_hivemind/http/client_scheme.h"
#include "ngx_hivemind/http/headers.h"
#include "ngx_hivemind/http/identity_headers.h"
#include "ngx_hivemind/http/outcome.h"
#include "ngx_hivemind/http/reasons.h"
#include "ngx_hivemind/http/steps/redirect.h"
#include "ngx_hivemind/protocol/local_config.h"

/* nginx's default limit for a request line is 8k, and the identity provider adds parameters. */
#define TARGET_BYTES_MAX 6144u
/* A client waits while nginx discards the body of an answer. At either limit, nginx closes the
 * connection to the login service instead. */
#define BODY_BYTES_MAX (1024 * 1024)
#define BODY_WAIT_MS   500

enum stage { STAGE_RUNNING, STAGE_ENDED, STAGE_ADMITTED, STAGE_REFUSED };

/* A check is a cleanup entry of the request's pool, and so survives internal redirects. */
struct check {
    enum stage stage;
    const struct check *previous; /* of the same request; it has admitted the client */
    struct hm_site_login login;   /* a copy in the pool */
    uint32_t site;                /* the site's number and traits */
    unsigned traits;
    ngx_http_upstream_t *upstream; /* NULL until the check is routed to the login service */
    ngx_int_t status;              /* for STAGE_REFUSED */
    ngx_http_post_subrequest_t completion;
    ngx_event_t body_timer; /* set only while nginx reads the body of the answer */
};

/* Also the cleanup handler, which identifies the checks in the pool. */
static void stop_body_timer(void *data)
{
    struct check *check = data;
    if (check->body_timer.timer_set) {
        ngx_del_timer(&check->body_timer);
    }
}

/* Returns the newest check of the main request, or NULL. */
static struct check *find_check(const ngx_http_request_t *r)
{
    for (const ngx_pool_cleanup_t *cleanup = r->pool->cleanup; cleanup; cleanup = cleanup->next) {
        if (cleanup->handler == stop_body_timer) {
            return cleanup->data;
        }
    }
    return NULL;
}

/* Returns true if the newest check has admitted the client, and that or an earlier check was for
 * the login. A login service may decide by the name of the site, so a verdict holds for one site
 * only. */
static bool is_admitted(const struct check *check, const struct hm_site *site,
                        const struct hm_site_login *login)
{
    for (; check && check->stage == STAGE_ADMITTED; check = check->previous) {
        if (check->site == site->number && hm_site_login_equal(&check->login, login)) {
            return true;
        }
    }
    return false;
}

/* Returns a login that the request has yet to pass, or NULL. */
static const struct hm_site_login *find_open_login(const struct check *check,
                                                   const struct hm_site *site,
                                                   struct ngx_http_hivemind_logins logins)
{
    if (logins.original && !is_admitted(check, site, logins.original)) {
        return logins.original;
    }
    return logins.current && !is_admitted(check, site, logins.current) ? logins.current : NULL;
}

/* ---- the subrequest ---- */

static bool copy_text(ngx_pool_t *pool, struct hm_bytes *text)
{
    if (text->size == 0) {
        return true;
    }
    text->data = ngx_pstrdup(pool, &(ngx_str_t){text->size, (u_char *)text->data});
    return text->data != NULL;
}

static ngx_int_t begin_check(ngx_http_request_t *r, const struct hm_site *site,
                             const struct hm_site_login *login)
{
    static ngx_str_t location = ngx_string(HM_NGINX_LOGIN_LOCATION);
    const struct check *previous = find_check(r);
    ngx_pool_cleanup_t *cleanup = ngx_pool_cleanup_add(r->pool, sizeof(struct check));
    ngx_http_request_body_t *no_body = ngx_pcalloc(r->pool, sizeof *no_body);
    if (cleanup == NULL || no_body == NULL) {
        return NGX_HTTP_INTERNAL_SERVER_ERROR;
    }
    struct check *check = cleanup->data;
    *check = (struct check){.stage = STAGE_REFUSED,
                            .previous = previous,
                            .login = *login,
                            .site = site->number,
                            .traits = site->traits,
                            .status = NGX_HTTP_INTERNAL_SERVER_ERROR,
                            .completion = {ngx_http_hivemind_end_login_check, check}};
    cleanup->handler = stop_body_timer;
    ngx_http_request_t *subrequest;
    if (!copy_text(r->pool, &check->login.path) || !copy_text(r->pool, &check->login.sign_in) ||
        ngx_http_subrequest(r, &location, NULL, &subrequest, &check->completion,
                            NGX_HTTP_SUBREQUEST_WAITED) != NGX_OK) {
        return check->status;
    }
    subrequest->request_body = no_body;
    subrequest->header_only = 1; /* begin_body may revoke this */
    subrequest->error_page = 1;  /* disables `error_page` */
    check->stage = STAGE_RUNNING;
    return NGX_AGAIN;
}

ngx_int_t ngx_http_hivemind_prepare_login_check(ngx_http_request_t *r)
{
    const struct check *check = r->post_subrequest->data;
    const ngx_http_core_loc_conf_t *location =
        ngx_http_get_module_loc_conf(r, ngx_http_core_module);
    if (!hm_text_is((struct hm_bytes){location->name.data, location->name.len},
                    HM_NGINX_LOGIN_LOCATION)) {
        ngx_log_error(NGX_LOG_ERR, r->connection->log, 0,
                      "hivemind: cannot check the login of \"%V\": the server has no \"location "
                      "= " HM_NGINX_LOGIN_LOCATION "\", or rewrites that path. Include the snippet "
                      "hivemind-site.conf in the server; see `hivemind help login`",
                      &r->headers_in.server);
        return NGX_HTTP_BAD_GATEWAY;
    }
    u_char *path = (u_char *)check->login.path.data, *end = path + check->login.path.size;
    u_char *query = ngx_strlchr(path, end, '?');
    r->uri = (ngx_str_t){(query ? query : end) - path, path};
    if (query) {
        r->args = (ngx_str_t){end - query - 1, query + 1};
    }
    return NGX_DECLINED;
}

void ngx_http_hivemind_route_login_check(ngx_http_request_t *r, struct hm_balance_target *target)
{
    struct check *check = r->post_subrequest->data;
    check->upstream = r->upstream;
    target->service = check->login.service;
    target->site = NGX_HIVEMIND_ROUTED_SITE;
    target->traits = hm_destination_of_route(check->traits).traits;
}

/* nginx may call this handler more than once. */
ngx_int_t ngx_http_hivemind_end_login_check(ngx_http_request_t *r, void *data, ngx_int_t result)
{
    struct check *check = data;
    if (check->stage == STAGE_RUNNING) {
        check->stage = STAGE_ENDED;
    }
    stop_body_timer(check);
    /* An error after complete headers, such as an invalid chunk, would end the client's request. */
    bool has_answer = check->upstream && check->upstream->header_sent;
    return result == NGX_ERROR && has_answer ? NGX_OK : result;
}

/* ---- the body of the answer ---- */

/* Makes nginx end the check as if the body were complete. Unless the body is indeed complete, nginx
 * closes the connection. */
static void abandon_body(ngx_http_upstream_t *upstream)
{
    upstream->length = 0;
}

static void handle_body_timeout(ngx_event_t *timer)
{
    const struct check *check = timer->data;
    ngx_connection_t *connection = check->upstream->peer.connection;
    if (connection) { /* NULL if the client has left, and nginx has yet to free the request */
        abandon_body(check->upstream);
        ngx_post_event(connection->read, &ngx_posted_events);
    }
}

/* Returns true if the answer has a body after which the connection can be reused. */
static bool has_body_to_discard(const ngx_http_upstream_headers_in_t *answer)
{
    bool has_small_body =
        answer->content_length_n > 0 && answer->content_length_n <= BODY_BYTES_MAX;
    return !answer->connection_close && (answer->chunked || has_small_body);
}

/* A server with Nagle's algorithm sends its body only after the headers were acknowledged, and the
 * kernel would delay that acknowledgment by 40 ms. */
static void acknowledge_headers(const ngx_connection_t *connection)
{
    const int on = 1;
    (void)setsockopt(connection->fd, IPPROTO_TCP, TCP_QUICKACK, &on, sizeof on);
}

static void begin_body(ngx_http_request_t *r)
{
    struct check *check = r->post_subrequest->data;
    ngx_http_upstream_t *upstream = check->upstream;
    /* Without a connection, the headers are those of nginx's own error page. */
    if (!upstream || !upstream->peer.connection || !has_body_to_discard(&upstream->headers_in)) {
        return;
    }
    if (upstream->buffer.pos == upstream->buffer.last) { /* no byte of the body has arrived */
        acknowledge_headers(upstream->peer.connection);
    }
    r->header_only = 0;
    upstream->buffering = 0; /* needs neither further buffers nor a file */
    check->body_timer.handler = handle_body_timeout;
    check->body_timer.data = check;
    check->body_timer.log = r->connection->log;
    ngx_add_timer(&check->body_timer, BODY_WAIT_MS);
}

static void discard_body(ngx_http_request_t *r, ngx_chain_t *body)
{
    for (; body; body = body->next) {
        body->buf->pos = body->buf->last;
        body->buf->file_pos = body->buf->file_last;
    }
    const struct check *check = r->post_subrequest->data;
    if (check->body_timer.timer_set && check->upstream->state->response_length > BODY_BYTES_MAX) {
        abandon_body(check->upstream);
    }
}

static ngx_http_output_header_filter_pt next_header_filter;
static ngx_http_output_body_filter_pt next_body_filter;

static ngx_int_t filter_headers(ngx_http_request_t *r)
{
    ngx_int_t result = next_header_filter(r);
    if (result == NGX_OK && ngx_http_hivemind_is_login_check(r)) {
        begin_body(r);
    }
    return result;
}

/* Never fails for a check, because nginx would then close the client's connection. */
static ngx_int_t filter_body(ngx_http_request_t *r, ngx_chain_t *body)
{
    if (!ngx_http_hivemind_is_login_check(r)) {
        return next_body_filter(r, body);
    }
    discard_body(r, body);
    return NGX_OK;
}

void ngx_http_hivemind_add_login_filters(void)
{
    next_header_filter = ngx_http_top_header_filter;
    ngx_http_top_header_filter = filter_headers;
    next_body_filter = ngx_http_top_body_filter;
    ngx_http_top_body_filter = filter_body;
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

bool ngx_http_hivemind_has_verdict(const ngx_http_upstream_t *upstream)
{
    return read_verdict(upstream) != VERDICT_NONE;
}

/* Passes all headers with this name from the login service to the client. Returns false if memory
 * is exhausted. */
static bool pass_headers(ngx_http_request_t *r, const struct check *check, const char *name)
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

static ngx_int_t ask_for_credentials(ngx_http_request_t *r, const struct check *check)
{
    ngx_int_t status = ngx_http_hivemind_refuse(r, NGX_HIVEMIND_LOGIN_REQUIRED);
    if (check->login.sign_in.size && r->method == NGX_HTTP_GET &&
        ngx_http_hivemind_has_header(r, "accept", "text/html")) {
        return redirect_to_sign_in(r, check->login.sign_in);
    }
    return pass_headers(r, check, "WWW-Authenticate") ? status : NGX_HTTP_INTERNAL_SERVER_ERROR;
}

static ngx_int_t admit_client(ngx_http_request_t *r, const struct check *check)
{
    bool is_applied = ngx_http_hivemind_set_identity(r, &check->upstream->headers_in.headers) &&
                      pass_headers(r, check, "Set-Cookie");
    return is_applied ? NGX_OK : NGX_HTTP_INTERNAL_SERVER_ERROR;
}

static ngx_int_t pass_redirect(ngx_http_request_t *r, const struct check *check)
{
    if (!pass_headers(r, check, "Location") || !pass_headers(r, check, "Set-Cookie")) {
        return NGX_HTTP_INTERNAL_SERVER_ERROR;
    }
    (void)ngx_http_hivemind_refuse(r, NGX_HIVEMIND_LOGIN_REQUIRED);
    /* After status 307, a browser would send the body of a POST request to the sign-in page. */
    return read_status(check->upstream) == NGX_HTTP_SEE_OTHER ? NGX_HTTP_SEE_OTHER
                                                              : NGX_HTTP_MOVED_TEMPORARILY;
}

static ngx_int_t report_failure(ngx_http_request_t *r, const struct check *check)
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

/* Returns NGX_OK, or the status for the client. */
static ngx_int_t apply_answer(ngx_http_request_t *r, const struct check *check)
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
    const struct check *check = find_check(r);
    return ngx_http_hivemind_has_trusted_headers(r) && (!check || check->stage == STAGE_ADMITTED) &&
           !find_open_login(check, site, logins);
}

/* Not inline, so that a request without a login does not pay for the stack frame. */
[[gnu::noinline]] static ngx_int_t enforce_logins(ngx_http_request_t *r, const struct hm_site *site,
                                                  struct ngx_http_hivemind_logins logins)
{
    struct check *check = find_check(r);
    if (r != r->main) { /* for example, a page that includes a protected page */
        return find_open_login(check, site, logins)
                   ? ngx_http_hivemind_refuse(r, NGX_HIVEMIND_LOGIN_DENIED)
                   : NGX_OK;
    }
    if (!ngx_http_hivemind_has_trusted_headers(r) && !ngx_http_hivemind_set_identity(r, NULL)) {
        return NGX_HTTP_INTERNAL_SERVER_ERROR;
    }
    if (check && check->stage == STAGE_RUNNING) {
        return NGX_AGAIN;
    }
    if (check && check->stage == STAGE_ENDED) {
        check->status = apply_answer(r, check);
        check->stage = check->status == NGX_OK ? STAGE_ADMITTED : STAGE_REFUSED;
        if (check->stage == STAGE_REFUSED) {
            return check->status;
        }
    }
    const struct hm_site_login *login = find_open_login(check, site, logins);
    if (!login) {
        return NGX_OK;
    }
    if (!check && needs_https(r)) {
        return redirect_to_https(r);
    }
    ngx_http_hivemind_bypass_cache(r);
    /* `error_page` repeats the phase, but gives a refused client no second check. */
    return check && check->stage == STAGE_REFUSED ? check->status : begin_check(r, site, login);
}

ngx_int_t ngx_http_hivemind_require_login(struct ngx_http_hivemind_site_request *request)
{
    if (!request->states_login) {
        return NGX_OK;
    }
    /* The session of a client belongs to the target of a redirected name. */
    bool is_redirected = request->site->target.size && request->r == request->r->main;
    return is_redirected ? NGX_OK : enforce_logins(request->r, request->site, request->logins);
}
