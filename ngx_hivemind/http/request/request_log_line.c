/* Every request pays for this code, so it uses neither ngx_sprintf nor nginx's variables. */
#include "ngx_hivemind/http/request/request_log_line.h"

#include "ngx_hivemind/http/request/headers.h"
#include "ngx_hivemind/http/request/identity_headers.h"
#include "ngx_hivemind/http/request/outcome.h"
#include "ngx_hivemind/http/request/reasons.h"
#include "ngx_hivemind/http/request/request_id.h"
#include "ngx_hivemind/http/request/request_log_file.h"
#include "ngx_hivemind/http/request/site_request.h"

/* The limits apply to the escaped text. */
static constexpr size_t PATH_BYTES_MAX = 1024;
static constexpr size_t NAME_BYTES_MAX = 256; /* of the site and the user */
static constexpr size_t WORD_BYTES_MAX = 64;  /* of the other eight texts */
/* The keys, the punctuation, the time and five numbers. */
static constexpr size_t FRAME_BYTES_MAX = 384;
static_assert(PATH_BYTES_MAX + 2 * NAME_BYTES_MAX + 8 * WORD_BYTES_MAX + FRAME_BYTES_MAX <=
              NGX_HIVEMIND_LOG_LINE_BYTES_MAX);
static_assert(NGX_HTTP_HIVEMIND_ID_BYTES_MAX <= WORD_BYTES_MAX && HM_NAME_MAX <= WORD_BYTES_MAX);

#define LINE_START             "{\"time\":\""
#define PUT_LITERAL(out, text) ngx_cpymem(out, text, sizeof text - 1)

static inline bool is_plain(u_char byte)
{
    return byte >= ' ' && byte <= '~' && byte != '"' && byte != '\\';
}

/* Writes a JSON string, or null for an empty text. */
static u_char *put_text(u_char *out, ngx_str_t text, size_t bytes_max)
{
    if (text.len == 0) {
        return PUT_LITERAL(out, "null");
    }
    *out++ = '"';
    const u_char *const limit = out + bytes_max;
    for (size_t i = 0; i < text.len && out < limit; i++) {
        const u_char byte = text.data[i];
        if (is_plain(byte)) {
            *out++ = byte;
        } else if (limit - out < 3) {
            break;
        } else if (byte == '"' || byte == '\\') {
            *out++ = '\\';
            *out++ = byte;
        } else {
            *out++ = '%';
            *out++ = "0123456789ABCDEF"[byte >> 4];
            *out++ = "0123456789ABCDEF"[byte & 15];
        }
    }
    *out++ = '"';
    return out;
}

static u_char *put_number(u_char *out, uint64_t number)
{
    for (uint64_t rest = number; rest >= 10; rest /= 10) {
        out++;
    }
    u_char *const end = out + 1;
    do {
        *out-- = (u_char)('0' + number % 10);
        number /= 10;
    } while (number);
    return end;
}

/* Inserts the milliseconds into nginx's cached "1970-09-28T12:00:00+06:00". */
static u_char *put_time(u_char *out, ngx_uint_t ms)
{
    constexpr size_t seconds_end = sizeof "1970-09-28T12:00:00" - 1;
    const u_char *text = ngx_cached_http_log_iso8601.data;
    out = ngx_cpymem(out, text, seconds_end);
    *out++ = '.';
    *out++ = (u_char)('0' + ms / 100);
    *out++ = (u_char)('0' + ms / 10 % 10);
    *out++ = (u_char)('0' + ms % 10);
    return ngx_cpymem(out, text + seconds_end, sizeof "+06:00" - 1);
}

static ngx_str_t cut_at(ngx_str_t text, u_char delimiter)
{
    const u_char *end = text.len ? memchr(text.data, delimiter, text.len) : nullptr;
    return (ngx_str_t){end ? (size_t)(end - text.data) : text.len, text.data};
}

/* Writes what the client has sent; `error_page` and `rewrite` change the request's other fields. */
static u_char *put_request(u_char *out, const ngx_http_request_t *r)
{
    const struct hm_bytes path = ngx_http_hivemind_get_original_path(r);
    /* An invalid first line can be anything, such as the rest of another request's body. */
    const ngx_str_t method = path.size ? cut_at(r->request_line, ' ') : (ngx_str_t){};
    out = put_text(PUT_LITERAL(out, ",\"client\":"), r->connection->addr_text, WORD_BYTES_MAX);
    out = put_text(PUT_LITERAL(out, ",\"site\":"), r->headers_in.server, NAME_BYTES_MAX);
    out = put_text(PUT_LITERAL(out, ",\"method\":"), method, WORD_BYTES_MAX);
    return put_text(PUT_LITERAL(out, ",\"path\":"),
                    cut_at((ngx_str_t){path.size, (u_char *)path.data}, '#'), PATH_BYTES_MAX);
}

static u_char *put_response(u_char *out, const ngx_http_request_t *r)
{
    const off_t body_bytes = r->connection->sent - (off_t)r->header_size;
    out = put_number(PUT_LITERAL(out, ",\"status\":"),
                     r->err_status ? r->err_status : r->headers_out.status);
    return put_number(PUT_LITERAL(out, ",\"bytes\":"), (uint64_t)ngx_max(body_bytes, 0));
}

static u_char *put_outcome(u_char *out, const struct ngx_http_hivemind_outcome *outcome)
{
    const ngx_str_t service = ngx_http_hivemind_get_outcome_service(outcome);
    const char *reason = ngx_http_hivemind_get_reason_code(outcome->reason);
    out = put_text(PUT_LITERAL(out, ",\"service\":"), service, WORD_BYTES_MAX);
    out = put_text(PUT_LITERAL(out, ",\"instance\":"), outcome->instance, WORD_BYTES_MAX);
    out = put_number(PUT_LITERAL(out, ",\"attempts\":"), outcome->attempt_count);
    return put_text(PUT_LITERAL(out, ",\"reason\":"), (ngx_str_t){strlen(reason), (u_char *)reason},
                    WORD_BYTES_MAX);
}

/* Among the trusted headers, only a passed login can have set the name. */
static ngx_str_t find_user(const ngx_http_request_t *r)
{
    const ngx_table_elt_t *header =
        ngx_http_hivemind_has_trusted_headers(r)
            ? ngx_http_hivemind_find_header(&r->headers_in.headers, "Remote-User")
            : nullptr;
    return header ? header->value : (ngx_str_t){};
}

/* Prefers the header of the response, which is the ID that the client has seen. */
static u_char *put_other_id(u_char *out, const ngx_http_request_t *r, ngx_str_t id)
{
    const ngx_list_t *const lists[] = {&r->headers_out.headers, &r->headers_in.headers};
    for (size_t i = 0; i < HM_COUNT(lists); i++) {
        const ngx_table_elt_t *header = ngx_http_hivemind_find_id_header(lists[i]);
        if (header == nullptr || header->value.data == id.data || header->value.len == 0) {
            continue;
        }
        if (header->value.len != id.len || memcmp(header->value.data, id.data, id.len) != 0) {
            return put_text(PUT_LITERAL(out, ",\"other_id\":"), header->value, WORD_BYTES_MAX);
        }
    }
    return out;
}

u_char *ngx_http_hivemind_write_log_line(ngx_http_request_t *r, u_char *out)
{
    static const struct ngx_http_hivemind_outcome no_outcome;
    const struct ngx_http_hivemind_outcome *outcome = ngx_http_hivemind_find_first_outcome(r);
    if (outcome == nullptr) {
        outcome = &no_outcome;
    }
    const ngx_str_t id = ngx_http_hivemind_get_request_id(r);
    const ngx_time_t *now = ngx_timeofday();
    const int64_t elapsed_ms =
        (now->sec - r->start_sec) * 1000 + ((int64_t)now->msec - (int64_t)r->start_msec);
    const uint64_t duration_ms = (uint64_t)ngx_max(elapsed_ms, 0); /* the clock can be set back */

    out = put_time(PUT_LITERAL(out, LINE_START), now->msec);
    out = ngx_cpymem(PUT_LITERAL(out, "\",\"id\":\""), id.data, id.len);
    *out++ = '"';
    out = put_request(out, r);
    out = put_response(out, r);
    out = put_outcome(out, outcome);
    out = put_text(PUT_LITERAL(out, ",\"user\":"), find_user(r), NAME_BYTES_MAX);
    out = PUT_LITERAL(out, ",\"first_byte_ms\":");
    out = outcome->has_response ? put_number(out, ngx_min(outcome->first_byte_ms, duration_ms))
                                : PUT_LITERAL(out, "null");
    out = put_number(PUT_LITERAL(out, ",\"duration_ms\":"), duration_ms);
    return PUT_LITERAL(put_other_id(out, r, id), "}\n");
}

time_t ngx_http_hivemind_read_log_day(const char *line)
{
    struct tm day = {};
    return strptime(line, LINE_START "%Y-%m-%d", &day) ? timegm(&day) : 0;
}
