#include "ngx_hivemind/routing/page_times.h"

#include "core/base/hash.h"

#define PATH_BYTES_MAX 128u
/* How long a slow response is remembered while the page responds faster. */
#define MEMORY_MS 600000u
/* A client with a timeout of one second has waited slightly less than that for the instance. */
#define OVERDUE_MS_MIN 900u
#define OVERDUE_FACTOR 2u

uint64_t hm_page_key(uint64_t service, uint64_t method, struct hm_bytes path)
{
    uint8_t pattern[PATH_BYTES_MAX] = {0};
    size_t size = 0;
    size_t segment_start = 0;
    bool is_id = false;
    for (size_t i = 0; i < path.size && i < sizeof pattern; i++) {
        uint8_t byte = path.data[i];
        if (byte == '/') {
            pattern[size++] = byte;
            segment_start = size;
            is_id = false;
        } else if (byte >= '0' && byte <= '9') {
            size = segment_start;
            pattern[size++] = '0';
            is_id = true;
        } else if (!is_id) {
            pattern[size++] = byte;
        }
    }
    return hm_hash(service ^ method, (struct hm_bytes){pattern, size});
}

void hm_page_times_add(struct hm_page_times *times, uint64_t page, hm_ms response_ms, hm_ms now)
{
    struct hm_page_time *known = &times->items[page % HM_PAGE_TIMES];
    bool is_expired = now > known->slowest_at + MEMORY_MS;
    /* Fast pages do not evict a slow page, which would then seem fast after its next early
     * response. */
    bool may_evict = known->page != page && known->slowest_ms < OVERDUE_MS_MIN / OVERDUE_FACTOR;
    if (is_expired || may_evict || response_ms > known->slowest_ms) {
        *known = (struct hm_page_time){page, response_ms, now};
    }
}

bool hm_page_times_is_overdue(const struct hm_page_times *times, uint64_t page, hm_ms waited_ms)
{
    const struct hm_page_time *known = &times->items[page % HM_PAGE_TIMES];
    return known->page == page && waited_ms >= OVERDUE_MS_MIN &&
           waited_ms / OVERDUE_FACTOR > known->slowest_ms;
}
