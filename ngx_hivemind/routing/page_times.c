#include "ngx_hivemind/routing/page_times.h"

#define PATH_BYTES_MAX 128u
/* How long a slow response is remembered while the page responds faster. */
#define MEMORY_MS      600000u
#define OVERDUE_FACTOR 2u

/* One step of FNV-1a. Most responses need a key, and a collision only loses a history. */
static uint64_t mix_value(uint64_t hash, uint64_t value)
{
    return (hash ^ value) * 0x100000001b3u;
}

uint64_t hm_page_key(uint64_t service, uint64_t method, struct hm_bytes path)
{
    size_t size = hm_min(path.size, (size_t)PATH_BYTES_MAX);
    uint64_t hash = mix_value(service, method);
    uint64_t before_segment = hash;
    for (size_t i = 0; i < size; i++) {
        uint8_t byte = path.data[i];
        hash = mix_value(hash, byte);
        if (byte > '9') {
            continue;
        }
        if (byte == '/') {
            before_segment = hash;
        } else if (byte >= '0') {
            hash = mix_value(before_segment, '0');
            while (i + 1 < size && path.data[i + 1] != '/') {
                i++;
            }
        }
    }
    return hash ^ hash >> 32; /* the low bits select the slot */
}

void hm_page_times_add(struct hm_page_times *times, uint64_t page, hm_ms response_ms, hm_ms now)
{
    struct hm_page_time *known = &times->items[page % HM_PAGE_TIMES];
    bool is_expired = now > known->slowest_at + MEMORY_MS;
    /* Fast pages do not evict a slow page, which would then seem fast after its next early
     * response. */
    bool may_evict =
        known->page != page && known->slowest_ms < HM_PAGE_OVERDUE_MS_MIN / OVERDUE_FACTOR;
    if (is_expired || may_evict || response_ms > known->slowest_ms) {
        *known = (struct hm_page_time){page, response_ms, now};
    }
}

bool hm_page_times_is_overdue(const struct hm_page_times *times, uint64_t page, hm_ms waited_ms)
{
    const struct hm_page_time *known = &times->items[page % HM_PAGE_TIMES];
    return known->page == page && waited_ms >= HM_PAGE_OVERDUE_MS_MIN &&
           waited_ms / OVERDUE_FACTOR > known->slowest_ms;
}
