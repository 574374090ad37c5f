/* Tests the parser of an HTTP status line. */
#include "core/base/http_status_line.h"
#include "tests/unit/test.h"

static uint16_t parse_status(const char *response)
{
    return hm_http_parse_status(hm_bytes_of_text(response));
}

TEST(reads_the_status_code)
{
    assert_int_equal(parse_status("HTTP/1.1 200 OK\r\n"), 200);
    assert_int_equal(parse_status("HTTP/1.0 100 Continue\r\n"), 100);
    assert_int_equal(parse_status("HTTP/1.1 999\r\n"), 999);
    assert_int_equal(parse_status("HTTP/1.1 404\n"), 404);
}

TEST(requires_exactly_three_digits)
{
    assert_int_equal(parse_status("HTTP/1.1 2000 OK\r\n"), 0);
    assert_int_equal(parse_status("HTTP/1.1 20 OK\r\n"), 0);
    assert_int_equal(parse_status("HTTP/1.1 020 OK\r\n"), 0);
    assert_int_equal(parse_status("HTTP/1.1 200OK\r\n"), 0);
    assert_int_equal(parse_status("HTTP/1.1 2x0 OK\r\n"), 0);
}

TEST(refuses_a_sign)
{
    assert_int_equal(parse_status("HTTP/1.1 +200 OK\r\n"), 0);
    assert_int_equal(parse_status("HTTP/1.1 +20 OK\r\n"), 0);
    assert_int_equal(parse_status("HTTP/1.1 -21 OK\r\n"), 0);
    assert_int_equal(parse_status("HTTP/1.+ 200 OK\r\n"), 0);
}

TEST(requires_the_version_and_one_space)
{
    assert_int_equal(parse_status("HTTP/2.0 200 OK\r\n"), 0);
    assert_int_equal(parse_status("HTTP/1.10 200 OK\r\n"), 0);
    assert_int_equal(parse_status("HTTP/1.1  200 OK\r\n"), 0);
    assert_int_equal(parse_status("HTTP/1.1\t200 OK\r\n"), 0);
    assert_int_equal(parse_status("SSH-2.0-OpenSSH_9.2\r\n"), 0);
}

TEST(refuses_a_truncated_line)
{
    const struct hm_bytes line = hm_bytes_of_text("HTTP/1.1 200 OK\r\n");
    for (size_t size = 0; size < HM_HTTP_STATUS_BYTES; size++) {
        assert_int_equal(hm_http_parse_status((struct hm_bytes){line.data, size}), 0);
    }
    assert_int_equal(hm_http_parse_status((struct hm_bytes){line.data, HM_HTTP_STATUS_BYTES}), 200);
}
