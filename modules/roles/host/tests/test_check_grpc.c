/* Tests the client of gRPC health checks against correct, broken and hostile servers. */
#include "core/base/memory.h"
#include "modules/roles/host/health_checks/check_grpc.h"
#include "modules/roles/host/health_checks/grpc_health.h"
#include "tests/unit/test.h"

#include <string.h>

/* Frame types and flags of RFC 9113, section 6. */
enum { DATA, HEADERS, RST_STREAM = 3, SETTINGS, PING = 6, GOAWAY, CONTINUATION = 9 };
enum { END_STREAM = 1, END_HEADERS = 4 };

#define BYTES(literal) ((struct hm_bytes){(const uint8_t *)(literal), sizeof(literal) - 1})
#define SERVING        BYTES("\0\0\0\0\2\10\1")

/* Appends a frame of the connection, or of the call's stream, depending on its type. */
static void put_frame(struct hm_buf *out, uint8_t type, uint8_t flags, struct hm_bytes payload)
{
    bool has_stream = type <= RST_STREAM || type == CONTINUATION;
    const uint8_t header[] = {
        0, (uint8_t)(payload.size >> 8), (uint8_t)payload.size, type, flags, 0, 0, 0, has_stream};
    hm_buf_append(out, header, sizeof header);
    hm_buf_append(out, payload.data, payload.size);
}

/* Appends a short literal header field without indexing (RFC 7541, section 6.2.2). */
static void put_field(struct hm_buf *out, const char *name, const char *value)
{
    hm_put_u8(out, 0);
    hm_buf_printf(out, "%c%s%c%s", (int)strlen(name), name, (int)strlen(value), value);
}

static void put_head(struct hm_buf *out, const char *http_status)
{
    HM_LOCAL(hm_buf, fields);
    put_frame(out, SETTINGS, 0, BYTES(""));
    put_field(&fields, ":status", http_status);
    put_frame(out, HEADERS, END_HEADERS, hm_buf_view(&fields));
}

static void put_trailers(struct hm_buf *out, const char *grpc_status, const char *message)
{
    HM_LOCAL(hm_buf, fields);
    put_field(&fields, grpc_status ? "grpc-status" : "other", grpc_status ? grpc_status : "0");
    if (message) {
        put_field(&fields, "grpc-message", message);
    }
    put_frame(out, HEADERS, END_HEADERS | END_STREAM, hm_buf_view(&fields));
}

/* Asserts the result for the bytes of a server, whether they arrive whole or one at a time. `why`
 * is NULL if the check must pass. */
static void expect_result(const struct hm_buf *server, const char *why)
{
    const size_t pieces[] = {server->size, 1};
    HM_EACH(pieces, HM_COUNT(pieces), piece) {
        HM_LOCAL(hm_buf, output);
        const char *error;
        struct hm_grpc_call *call = hm_grpc_call_new("shop.example", "", false, &output, &error);
        enum hm_grpc_progress progress = HM_GRPC_MORE;
        assert_non_null(call);
        for (size_t at = 0; at < server->size && progress == HM_GRPC_MORE; at += *piece) {
            progress =
                hm_grpc_call_read(call, (struct hm_bytes){server->data + at, *piece}, &output);
        }
        assert_string_equal(hm_grpc_call_failure_reason(call), why ? why : "");
        assert_int_equal(progress, why ? HM_GRPC_FAILED : HM_GRPC_SERVING);
        assert_true(output.size <= 2 * HM_GRPC_RECEIVED_BYTES_MAX);
        hm_grpc_call_free(call);
    }
}

TEST(encodes_the_service_name)
{
    HM_LOCAL(hm_buf, body);
    char name[201] = "";
    hm_grpc_health_write_request("", &body);
    assert_true(hm_bytes_equal(hm_buf_view(&body), BYTES("\0\0\0\0\0")));
    hm_buf_clear(&body);
    hm_grpc_health_write_request(memset(name, 'a', sizeof name - 1), &body);
    assert_int_equal(body.size, 208);
    assert_memory_equal(body.data, "\0\0\0\0\313\12\310\1aa", 10);
}

TEST(passes_only_a_complete_response_with_serving)
{
    static const char invalid[] = "the response is not a valid gRPC health message";
    const struct {
        const char *http_status;
        struct hm_bytes body;
        const char *grpc_status;
        const char *why;
        const char *message;
    } rows[] = {
        {"200", SERVING, "0", NULL},
        /* Unknown fields of every wire type, and a number with a redundant byte. */
        {"200", BYTES("\0\0\0\0\27\20\7\31abcdefgh\42\2ab\55abcd\10\201\0"), "0", NULL},
        {"200", BYTES("\0\0\0\0\2\10\2"), "0", "gRPC health status NOT_SERVING"},
        {"200", BYTES("\0\0\0\0\0"), "0", "gRPC health status UNKNOWN"},
        {"200", BYTES("\0\0\0\0\2\10\77"), "0", "gRPC health status UNKNOWN"},
        {"200", BYTES(""), "0", invalid},
        {"200", BYTES("\1\0\0\0\2\10\1"), "0", invalid},
        {"200", BYTES("\0\377\377\377\377\10\1"), "0", invalid},
        {"200", BYTES("\0\0\0\0\2\10\1\0\0\0\0\2\10\1"), "0", invalid},
        {"200", BYTES("\0\0\0\0\4\10\1\22\177"), "0", invalid},
        {"200", SERVING, NULL, "the response is not gRPC: HTTP status 200"},
        {"502", SERVING, "0", "the response is not gRPC: HTTP status 502"},
        {"200", SERVING, "4294967296", "gRPC status is invalid"},
        {"200", SERVING, "14", "gRPC status UNAVAILABLE: a b???[2J%4", "a%20b\"%0A%1b[2J%4"},
        {"200", BYTES(""), "12",
         "gRPC status UNIMPLEMENTED: the server does not implement grpc.health.v1.Health"},
    };
    HM_EACH(rows, HM_COUNT(rows), row) {
        HM_LOCAL(hm_buf, server);
        put_head(&server, row->http_status);
        put_frame(&server, DATA, 0, row->body);
        put_trailers(&server, row->grpc_status, row->message);
        expect_result(&server, row->why);
    }
}

TEST(explains_errors_of_the_connection)
{
    HM_LOCAL(hm_buf, server);
    hm_buf_append_text(&server, "HTTP/1.1 400 Bad Request\r\n\r\n");
    expect_result(&server,
                  "the server does not use cleartext HTTP/2, and may require TLS or HTTP/1");

    hm_buf_clear(&server);
    put_head(&server, "200");
    put_frame(&server, RST_STREAM, 0, BYTES("\0\0\0\10"));
    expect_result(&server, "the HTTP/2 stream was reset: CANCEL");

    hm_buf_clear(&server);
    put_frame(&server, SETTINGS, 0, BYTES(""));
    put_frame(&server, GOAWAY, 0, BYTES("\0\0\0\0\0\0\0\13"));
    expect_result(&server, "the server refused the call with GOAWAY: ENHANCE_YOUR_CALM");

    hm_buf_clear(&server);
    put_frame(&server, SETTINGS, 0, BYTES(""));
    put_frame(&server, PING, 0, BYTES("short"));
    expect_result(&server, "the server violated the HTTP/2 protocol");
}

TEST(limits_what_a_server_may_send)
{
    static const char too_long[] = "the gRPC response is too long";
    const struct {
        uint8_t type;
        struct hm_bytes payload;
    } floods[] = {{DATA, BYTES("")}, {DATA, SERVING}, {PING, BYTES("12345678")}};
    HM_EACH(floods, HM_COUNT(floods), flood) {
        HM_LOCAL(hm_buf, server);
        put_head(&server, "200");
        while (server.size < 4 * HM_GRPC_RECEIVED_BYTES_MAX) {
            put_frame(&server, flood->type, 0, flood->payload);
        }
        expect_result(&server, too_long);
    }

    /* A field of 101 bytes enters the compression table, and each further byte repeats it. */
    HM_LOCAL(hm_buf, fields);
    HM_LOCAL(hm_buf, server);
    put_field(&fields, ":status", "200");
    hm_buf_printf(&fields, "\100\1a\144%0100d", 0);
    for (size_t i = 0; i < 1000; i++) {
        hm_put_u8(&fields, 0x80 | 62);
    }
    put_frame(&server, SETTINGS, 0, BYTES(""));
    put_frame(&server, HEADERS, END_HEADERS, hm_buf_view(&fields));
    expect_result(&server, too_long);
}
