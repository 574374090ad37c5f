#include "modules/roles/host/health_checks/check_http.h"

#include "core/base/http_status_line.h"

#include <stdlib.h>
#include <string.h>
#include <strings.h>

#define CONTENT_LENGTH    "Content-Length:"
#define TRANSFER_ENCODING "Transfer-Encoding:"

/* Reads the current line if it is a field that determines the size of the body. */
static void read_field(struct hm_http_answer *answer)
{
    answer->line[answer->size] = '\0';
    if (strncasecmp(answer->line, TRANSFER_ENCODING, strlen(TRANSFER_ENCODING)) == 0) {
        answer->has_transfer_encoding = true;
    } else if (strncasecmp(answer->line, CONTENT_LENGTH, strlen(CONTENT_LENGTH)) == 0) {
        char *end;
        unsigned long length = strtoul(answer->line + strlen(CONTENT_LENGTH), &end, 10);
        bool is_valid = end[strspn(end, " \t\r")] == '\n';
        answer->content_length = is_valid && length < HM_HTTP_BODY_BYTES_MAX ? (uint32_t)length : 0;
    }
}

static enum hm_http_progress read_byte(struct hm_http_answer *answer, char byte)
{
    if (answer->size < HM_HTTP_LINE_BYTES) {
        answer->line[answer->size++] = byte;
    }
    if (!answer->status && (byte == '\n' || answer->size == HM_HTTP_STATUS_BYTES)) {
        answer->status =
            hm_http_parse_status((struct hm_bytes){(uint8_t *)answer->line, answer->size});
        if (!answer->status) {
            return HM_HTTP_BAD;
        }
    }
    if (answer->line[0] == '\r' && answer->size == 2 && byte != '\n') {
        return HM_HTTP_BAD;
    }
    if (byte != '\n') {
        return HM_HTTP_MORE;
    }
    bool ends = answer->line[0] == '\n' || answer->line[0] == '\r';
    read_field(answer);
    answer->size = 0;
    /* Another answer follows an interim one; not 101, which switches to another protocol. */
    if (ends && answer->status < 200 && answer->status != 101) {
        *answer = (struct hm_http_answer){.bytes = answer->bytes};
        ends = false;
    }
    return ends ? HM_HTTP_DONE : HM_HTTP_MORE;
}

enum hm_http_progress hm_http_read(struct hm_http_answer *answer, struct hm_bytes bytes)
{
    enum hm_http_progress progress = HM_HTTP_MORE;
    for (size_t i = 0; i < bytes.size && progress == HM_HTTP_MORE; i++) {
        if (answer->bytes == HM_HTTP_HEADER_BYTES_MAX) {
            return HM_HTTP_BAD;
        }
        answer->bytes++;
        progress = read_byte(answer, (char)bytes.data[i]);
    }
    return progress;
}

uint32_t hm_http_required_body_bytes(const struct hm_http_answer *answer)
{
    bool has_body = answer->status >= 200 && answer->status != 204 && answer->status != 304;
    return has_body && !answer->has_transfer_encoding ? answer->content_length : 0;
}

bool hm_http_passes(const struct hm_http_answer *answer, uint32_t wanted)
{
    return wanted ? answer->status == wanted : answer->status >= 200 && answer->status < 400;
}

void hm_http_write_get(const char *host, const char *path, struct hm_buf *out)
{
    hm_buf_printf(out,
                  "GET %s HTTP/1.1\r\n"
                  "Host: %s\r\n"
                  "User-Agent: hivemind-check\r\n"
                  "Accept: */*\r\n"
                  "Connection: close\r\n"
                  "\r\n",
                  path, host);
}
