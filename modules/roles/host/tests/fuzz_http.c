/* Fuzzes the HTTP response parser of health checks. The result must be the same whether the
 * response arrives whole or in chunks. The first input byte is the chunk size. */
#include "core/base/assert.h"
#include "modules/roles/host/health_checks/check_http.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static enum hm_http_progress read_pieces(struct hm_bytes bytes, size_t piece,
                                         struct hm_http_answer *answer)
{
    enum hm_http_progress progress = HM_HTTP_MORE;
    for (size_t at = 0; at < bytes.size && progress == HM_HTTP_MORE; at += piece) {
        size_t left = bytes.size - at;
        progress =
            hm_http_read(answer, (struct hm_bytes){bytes.data + at, left < piece ? left : piece});
        HM_ASSERT(answer->bytes <= HM_HTTP_HEADER_BYTES_MAX);
    }
    return progress;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    if (size == 0) {
        return 0;
    }
    struct hm_bytes bytes = {data + 1, size - 1};
    struct hm_http_answer unsplit = {0};
    struct hm_http_answer pieces = {0};
    enum hm_http_progress progress = read_pieces(bytes, size, &unsplit);
    HM_ASSERT(read_pieces(bytes, (size_t)data[0] + 1, &pieces) == progress);
    HM_ASSERT(unsplit.bytes == pieces.bytes && unsplit.status == pieces.status);
    if (progress == HM_HTTP_DONE) {
        HM_ASSERT(hm_http_required_body_bytes(&unsplit) < HM_HTTP_BODY_BYTES_MAX);
        HM_ASSERT(unsplit.status >= 100 && unsplit.status <= 999);
        HM_ASSERT(unsplit.status >= 200 || unsplit.status == 101);
        HM_ASSERT(data[unsplit.bytes] == '\n');
    }
    return 0;
}
