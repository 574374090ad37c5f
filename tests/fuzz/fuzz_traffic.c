/* Fuzzes the reply of an nginx node to HM_NGINX_REQUEST_TRAFFIC. */
#include "core/base/assert.h"
#include "modules/sites/traffic/traffic_sums.h"

#include <math.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    HM_LOCAL(hm_traffic_sums, sums);
    const struct hm_bytes reply = {data, size};
    uint32_t window_ms = 0;
    if (!hm_traffic_sums_merge(&sums, reply, &window_ms)) {
        HM_ASSERT(sums.count == 0 && !sums.is_truncated && window_ms == 0);
        return 0;
    }
    size_t count = sums.count;
    HM_ASSERT(hm_traffic_sums_merge(&sums, reply, &window_ms) && sums.count == count);
    hm_traffic_sums_finish(&sums);
    HM_EACH(sums.items, sums.count, sum) {
        const struct hm_traffic_counts *counts = &sum->row.counts;
        HM_ASSERT(hm_traffic_sums_find(&sums, &sum->row) == sum);
        HM_ASSERT(counts->unserved <= counts->errors && counts->errors <= counts->requests);
        HM_ASSERT(counts->requests <= INT64_MAX && isfinite(sum->rate) && sum->rate >= 0);
        HM_ASSERT(hm_utf8_is_plain(hm_name_bytes(&sum->row.service)));
    }
    return 0;
}
