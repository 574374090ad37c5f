/* A minimal HTTP/1 response parser for health checks. libcurl and its dependencies would
 * increase a node's memory use from 3 MiB to 12 MiB. */
#pragma once

#include "core/base/bytes.h"

/* Maximum total size of the headers, including those of 1xx responses. */
#define HM_HTTP_HEADER_BYTES_MAX (16u << 10)
/* The length of the line prefix that is parsed. */
#define HM_HTTP_LINE_BYTES 40u
/* A check reads at most this much of a body. */
#define HM_HTTP_BODY_BYTES_MAX (256u << 10)

enum hm_http_progress {
    HM_HTTP_MORE, /* more bytes are needed */
    HM_HTTP_DONE, /* the header is complete, and `status` is set */
    HM_HTTP_BAD,  /* not an HTTP/1 answer, or its header is too long */
};

/* State of the parser; all zero at the start. */
struct hm_http_answer {
    uint16_t status; /* HTTP status: 100 to 999 once the status line has been read */
    uint8_t size;
    char line[HM_HTTP_LINE_BYTES + 1]; /* the first `size` bytes of the current line */
    uint32_t bytes;          /* header bytes read so far; at most HM_HTTP_HEADER_BYTES_MAX */
    uint32_t content_length; /* 0: absent, invalid, or at least HM_HTTP_BODY_BYTES_MAX */
    bool has_transfer_encoding;
};

/* Parses the next bytes, in pieces of any size (RFC 9112, sections 2.2, 4 and 5). Interim answers
 * (1xx) are skipped. Not to be called again after HM_HTTP_DONE or HM_HTTP_BAD. */
enum hm_http_progress hm_http_read(struct hm_http_answer *answer, struct hm_bytes bytes);

/* Returns the number of body bytes that must follow a complete header (RFC 9112, section 6.3).
 * Returns 0 if the size of the body is unknown, or is not below HM_HTTP_BODY_BYTES_MAX. */
uint32_t hm_http_required_body_bytes(const struct hm_http_answer *answer);

/* Returns true if the response has the status `wanted`. If `wanted` is 0, any 2xx or 3xx passes. */
bool hm_http_passes(const struct hm_http_answer *answer, uint32_t wanted);

/* Appends a GET request. `path` has neither spaces nor control characters. */
void hm_http_write_get(const char *host, const char *path, struct hm_buf *out);
