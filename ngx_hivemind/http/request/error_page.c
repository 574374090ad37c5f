#include "ngx_hivemind/http/request/error_page.h"

#include "core/base/search.h"
#include "ngx_hivemind/http/request/outcome.h"
#include "ngx_hivemind/http/request/request_id.h"

struct status_text {
    ngx_uint_t status;
    const char *title;
    const char *explanation;
};

static const struct status_text *describe_status(ngx_uint_t status)
{
    static const struct status_text texts[] = {
        {400, "Bad Request", "The server cannot process this request."},
        {401, "Unauthorized", "Sign in to open this page."},
        {403, "Forbidden", "You do not have access to this page."},
        {404, "Not Found", "This page does not exist."},
        {413, "Content Too Large", "The request is larger than the server accepts."},
        {429, "Too Many Requests", "Wait a moment, and try again."},
        {502, "Bad Gateway", "This site is not available. Try again later."},
        {503, "Service Unavailable", "This site is temporarily unavailable. Try again later."},
        {504, "Gateway Timeout", "This site did not respond in time. Try again later."},
    };
    static const struct status_text other = {0, "Error", "The request has failed."};
    const struct status_text *found = HM_FIND(texts, HM_COUNT(texts), text, text->status == status);
    return found ? found : &other;
}

static void write_message(ngx_str_t message, struct hm_buf *out)
{
    const size_t size = message.len + ngx_escape_html(nullptr, message.data, message.len);
    hm_buf_append_text(out, "<p dir=\"auto\">");
    (void)ngx_escape_html(hm_buf_extend(out, size), message.data, message.len);
    hm_buf_append_text(out, "</p>\n");
}

static void write_page(ngx_http_request_t *r, ngx_str_t message, struct hm_buf *out)
{
    const unsigned status = (unsigned)r->err_status;
    const struct status_text *text = describe_status(status);
    const ngx_str_t id = ngx_http_hivemind_get_request_id(r);
    hm_buf_printf(out,
                  "<!DOCTYPE html>\n"
                  "<html lang=\"en\">\n"
                  "<meta charset=\"utf-8\">\n"
                  "<meta name=\"viewport\" content=\"width=device-width\">\n"
                  "<title>%u %s</title>\n"
                  "<style>html { color-scheme: light dark; font-family: sans-serif } "
                  "body { max-width: 36em; margin: 4em auto; padding: 0 1em }</style>\n"
                  "<h1>%u %s</h1>\n"
                  "<p>%s</p>\n",
                  status, text->title, status, text->title, text->explanation);
    if (message.len) {
        write_message(message, out);
    }
    hm_buf_printf(out, "<p>Request ID: <code>%.*s</code></p>\n</html>\n", (int)id.len,
                  (const char *)id.data);
}

/* Not inline, so that other responses do not pay for the stack frame. */
[[gnu::noinline]] static ngx_int_t replace_page(ngx_http_request_t *r)
{
    struct ngx_http_hivemind_outcome *error = ngx_http_hivemind_find_unhandled_error(r);
    if (error == nullptr || !ngx_http_hivemind_is_cluster_request(r)) {
        return NGX_OK;
    }
    HM_LOCAL(hm_buf, text);
    write_page(r, error->message, &text);
    ngx_buf_t *page = ngx_create_temp_buf(r->pool, text.size);
    if (page == nullptr) {
        return NGX_ERROR;
    }
    page->last = ngx_cpymem(page->last, text.data, text.size);
    page->last_buf = page->last_in_chain = 1;
    error->page = page;
    r->headers_out.content_length_n = (off_t)text.size;
    r->headers_out.content_type = (ngx_str_t)ngx_string("text/html; charset=utf-8");
    r->headers_out.content_type_len = strlen("text/html");
    r->headers_out.content_type_lowcase = nullptr;
    return NGX_OK;
}

ngx_int_t ngx_http_hivemind_prepare_error_page(ngx_http_request_t *r)
{
    return r->err_status >= NGX_HTTP_BAD_REQUEST ? replace_page(r) : NGX_OK;
}

static ngx_http_output_body_filter_pt next_body_filter;

/* nginx passes its whole page in one call. */
static ngx_int_t send_page(ngx_http_request_t *r, ngx_chain_t *body)
{
    struct ngx_http_hivemind_outcome *error =
        r->err_status && body ? ngx_http_hivemind_find_unhandled_error(r) : nullptr;
    if (error == nullptr || error->page == nullptr) {
        return next_body_filter(r, body);
    }
    ngx_chain_t page = {.buf = error->page};
    error->page = nullptr;
    return next_body_filter(r, &page);
}

void ngx_http_hivemind_add_error_page_filter()
{
    next_body_filter = ngx_http_top_body_filter;
    ngx_http_top_body_filter = send_page;
}
