/* Tests the HTTP response parser of health checks, with whole responses and byte by byte. */
#include "modules/roles/host/health_checks/check_http.h"
#include "tests/unit/test.h"

#include <string.h>

static enum hm_http_progress read_unsplit(struct hm_bytes bytes, uint16_t *status)
{
    struct hm_http_answer answer = {0};
    enum hm_http_progress progress = hm_http_read(&answer, bytes);
    *status = answer.status;
    return progress;
}

static enum hm_http_progress read_bytes(struct hm_bytes bytes, uint16_t *status)
{
    struct hm_http_answer answer = {0};
    enum hm_http_progress progress = HM_HTTP_MORE;
    for (size_t i = 0; i < bytes.size && progress == HM_HTTP_MORE; i++) {
        progress = hm_http_read(&answer, (struct hm_bytes){bytes.data + i, 1});
    }
    *status = answer.status;
    return progress;
}

TEST(http_responses_are_parsed)
{
    static const struct {
        const char *text;
        enum hm_http_progress progress;
        uint16_t status; /* HTTP status, if `progress` is DONE */
    } rows[] = {
        {"HTTP/1.1 200 OK\r\nA: b\r\n\r\n", HM_HTTP_DONE, 200},
        {"HTTP/1.0 404 Not Found\n\n", HM_HTTP_DONE, 404},
        {"HTTP/1.1 204\r\n\r\n", HM_HTTP_DONE, 204},
        {"HTTP/1.1 204 \r\n\r\n", HM_HTTP_DONE, 204},
        {"HTTP/1.1 100 Continue\r\n\r\nHTTP/1.1 102\r\nA: b\r\n\r\nHTTP/1.1 503 No\r\n\r\n",
         HM_HTTP_DONE, 503},
        {"HTTP/1.1 101 Switching Protocols\r\n\r\n", HM_HTTP_DONE, 101},
        {"HTTP/1.1 999 ?\r\n\r\n", HM_HTTP_DONE, 999},
        {"", HM_HTTP_MORE, 0},
        {"HTTP/1.1 200", HM_HTTP_MORE, 0},
        {"HTTP/1.1 200 OK\r\nA: b\r\n\r", HM_HTTP_MORE, 0},
        {"HTTP/1.1 200 OK\r\nA: b\r\n \r\n", HM_HTTP_MORE, 0},
        {"HTTP/1.1 100 Continue\r\n\r\n", HM_HTTP_MORE, 0},
        {"HTTP/2 200\r\n\r\n", HM_HTTP_BAD, 0},
        {"http/1.1 200 OK\r\n\r\n", HM_HTTP_BAD, 0},
        {"HTTP/1.1  200 OK\r\n\r\n", HM_HTTP_BAD, 0},
        {"HTTP/1.1 099 OK\r\n\r\n", HM_HTTP_BAD, 0},
        {"HTTP/1.1 2000 OK\r\n\r\n", HM_HTTP_BAD, 0},
        {"HTTP/1.1 20x OK\r\n\r\n", HM_HTTP_BAD, 0},
        {"HTTP/1.1 200 OK\r\n\rA: b\r\n\r\n", HM_HTTP_BAD, 0},
        {"<html>no header</html>", HM_HTTP_BAD, 0},
    };
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        uint16_t unsplit_status;
        uint16_t pieces;
        enum hm_http_progress progress =
            read_unsplit(hm_bytes_of_text(rows[i].text), &unsplit_status);
        if (progress != rows[i].progress || (rows[i].status && unsplit_status != rows[i].status)) {
            fail_msg("row %zu: %d, status %u", i, (int)progress, unsplit_status);
        }
        assert_int_equal(read_bytes(hm_bytes_of_text(rows[i].text), &pieces), progress);
        assert_int_equal(pieces, unsplit_status);
    }
}

/* An endless header is rejected, even if it consists of interim (1xx) responses. */
TEST(an_endless_header_is_rejected)
{
    static const char *const pieces[] = {"X-Header: and on\r\n", "HTTP/1.1 100 Continue\r\n\r\n"};
    for (size_t i = 0; i < 2; i++) {
        struct hm_http_answer answer = {0};
        enum hm_http_progress progress = HM_HTTP_MORE;
        struct hm_bytes start = hm_bytes_of_text("HTTP/1.1 200 OK\r\n");
        size_t fed = 0;
        if (i == 0) {
            progress = hm_http_read(&answer, start);
        }
        while (progress == HM_HTTP_MORE && fed < HM_HTTP_HEADER_BYTES_MAX * 2) {
            progress = hm_http_read(&answer, hm_bytes_of_text(pieces[i]));
            fed += strlen(pieces[i]);
        }
        assert_int_equal(progress, HM_HTTP_BAD);
        assert_int_equal(answer.bytes, HM_HTTP_HEADER_BYTES_MAX);
    }
}
