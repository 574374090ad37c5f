#include "ngx_hivemind/http/site_steps/login_check.h"

#include "ngx_hivemind/common/attempts.h"
#include "ngx_hivemind/protocol/local_config.h"

/* A client waits while nginx discards the body of an answer. At either limit, nginx closes the
 * connection to the login service instead. */
#define BODY_BYTES_MAX (1024 * 1024)
#define BODY_WAIT_MS   500

/* Also the cleanup handler, which identifies the checks in the pool. */
static void stop_body_timer(void *data)
{
    struct ngx_http_hivemind_login_check *check = data;
    if (check->body_timer.timer_set) {
        ngx_del_timer(&check->body_timer);
    }
}

struct ngx_http_hivemind_login_check *
ngx_http_hivemind_find_login_check(const ngx_http_request_t *r)
{
    for (const ngx_pool_cleanup_t *cleanup = r->pool->cleanup; cleanup; cleanup = cleanup->next) {
        if (cleanup->handler == stop_body_timer) {
            return cleanup->data;
        }
    }
    return NULL;
}

static bool copy_text(ngx_pool_t *pool, struct hm_bytes *text)
{
    if (text->size == 0) {
        return true;
    }
    text->data = ngx_pstrdup(pool, &(ngx_str_t){text->size, (u_char *)text->data});
    return text->data != NULL;
}

struct ngx_http_hivemind_login_check *
ngx_http_hivemind_add_login_check(ngx_http_request_t *r, const struct hm_site *site,
                                  const struct hm_site_login *login)
{
    const struct ngx_http_hivemind_login_check *previous = ngx_http_hivemind_find_login_check(r);
    ngx_pool_cleanup_t *cleanup =
        ngx_pool_cleanup_add(r->pool, sizeof(struct ngx_http_hivemind_login_check));
    if (cleanup == NULL) {
        return NULL;
    }
    struct ngx_http_hivemind_login_check *check = cleanup->data;
    *check = (struct ngx_http_hivemind_login_check){
        .stage = NGX_HIVEMIND_CHECK_REFUSED,
        .previous = previous,
        .login = *login,
        .site = site->number,
        .traits = site->traits,
        .status = NGX_HTTP_INTERNAL_SERVER_ERROR,
        .completion = {ngx_http_hivemind_end_login_check, check}};
    cleanup->handler = stop_body_timer;
    bool is_copied = copy_text(r->pool, &check->login.path) &&
                     copy_text(r->pool, &check->login.sign_in) &&
                     copy_text(r->pool, &check->login.users);
    return is_copied ? check : NULL;
}

/* ---- the subrequest ---- */

ngx_int_t ngx_http_hivemind_begin_login_check(ngx_http_request_t *r, const struct hm_site *site,
                                              const struct hm_site_login *login)
{
    static ngx_str_t location = ngx_string(HM_NGINX_LOGIN_LOCATION);
    struct ngx_http_hivemind_login_check *check = ngx_http_hivemind_add_login_check(r, site, login);
    ngx_http_request_body_t *no_body = ngx_pcalloc(r->pool, sizeof *no_body);
    ngx_http_request_t *subrequest;
    if (check == NULL || no_body == NULL ||
        ngx_http_subrequest(r, &location, NULL, &subrequest, &check->completion,
                            NGX_HTTP_SUBREQUEST_WAITED) != NGX_OK) {
        return NGX_HTTP_INTERNAL_SERVER_ERROR;
    }
    subrequest->request_body = no_body;
    subrequest->header_only = 1; /* begin_body may revoke this */
    subrequest->error_page = 1;  /* disables `error_page` */
    check->stage = NGX_HIVEMIND_CHECK_RUNNING;
    return NGX_AGAIN;
}

ngx_int_t ngx_http_hivemind_prepare_login_check(ngx_http_request_t *r)
{
    const struct ngx_http_hivemind_login_check *check = r->post_subrequest->data;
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
    struct ngx_http_hivemind_login_check *check = r->post_subrequest->data;
    check->upstream = r->upstream;
    target->service = check->login.service;
    target->site = NGX_HIVEMIND_ROUTED_SITE;
    target->traits = hm_destination_of_route(check->traits).traits;
}

/* nginx may call this handler more than once. */
ngx_int_t ngx_http_hivemind_end_login_check(ngx_http_request_t *r, void *data, ngx_int_t result)
{
    struct ngx_http_hivemind_login_check *check = data;
    if (check->stage == NGX_HIVEMIND_CHECK_RUNNING) {
        check->stage = NGX_HIVEMIND_CHECK_ENDED;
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
    const struct ngx_http_hivemind_login_check *check = timer->data;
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
    struct ngx_http_hivemind_login_check *check = r->post_subrequest->data;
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
    const struct ngx_http_hivemind_login_check *check = r->post_subrequest->data;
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
