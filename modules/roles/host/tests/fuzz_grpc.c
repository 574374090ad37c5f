/* Fuzzes the client of gRPC health checks with the bytes of a hostile server. The first input byte
 * is the chunk size. A server that passes in chunks must also pass when its bytes arrive whole. */
#include "core/base/assert.h"
#include "core/base/memory.h"
#include "modules/roles/host/health_checks/check_grpc.h"

#include <string.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static enum hm_grpc_progress read_pieces(struct hm_bytes bytes, size_t piece)
{
    HM_LOCAL(hm_buf, output);
    const char *why;
    struct hm_grpc_call *call =
        hm_grpc_call_new("shop.example", "shop.Orders", false, &output, &why);
    enum hm_grpc_progress progress = HM_GRPC_MORE;
    HM_ASSERT(call);
    for (size_t at = 0; at < bytes.size && progress == HM_GRPC_MORE; at += piece) {
        struct hm_bytes received = {bytes.data + at, hm_min(bytes.size - at, piece)};
        progress = hm_grpc_call_read(call, received, &output);
    }
    HM_ASSERT(progress != HM_GRPC_MORE || bytes.size < HM_GRPC_RECEIVED_BYTES_MAX);
    HM_ASSERT(output.size <= 2 * HM_GRPC_RECEIVED_BYTES_MAX);
    why = hm_grpc_call_failure_reason(call);
    HM_ASSERT((*why != '\0') == (progress == HM_GRPC_FAILED) && strlen(why) <= 200);
    for (; *why; why++) {
        HM_ASSERT(*why >= ' ' && *why <= '~' && *why != '"');
    }
    hm_grpc_call_free(call);
    return progress;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    if (size == 0) {
        return 0;
    }
    struct hm_bytes bytes = {data + 1, size - 1};
    enum hm_grpc_progress whole = read_pieces(bytes, size);
    HM_ASSERT(read_pieces(bytes, (size_t)data[0] + 1) != HM_GRPC_SERVING ||
              whole == HM_GRPC_SERVING);
    return 0;
}
