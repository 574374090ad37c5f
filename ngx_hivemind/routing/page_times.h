/* How long the pages of each service take to respond. To a proxy, a long poll that its client ends
 * looks like a request to an application that hangs. Only the page's history tells them apart.
 *
 * All workers write without locks. A race or a collision loses the history of a page. */
#pragma once

#include "core/base/bytes.h"
#include "core/base/ids.h"

#define HM_PAGE_TIMES 8192u
/* A client with a timeout of one second has waited slightly less than that for the instance. */
#define HM_PAGE_OVERDUE_MS_MIN 900u

struct hm_page_time {
    uint64_t page;    /* see hm_page_key */
    hm_ms slowest_ms; /* the longest recent time to first byte */
    hm_ms slowest_at;
};

/* A zeroed struct is valid and empty. */
struct hm_page_times {
    struct hm_page_time items[HM_PAGE_TIMES];
};

/* Identifies a page by the hash of its service, its method and its path. Path segments that contain
 * a digit are usually IDs, and count as equal. */
uint64_t hm_page_key(uint64_t service, uint64_t method, struct hm_bytes path);
/* Records the time to first byte of a response. */
void hm_page_times_add(struct hm_page_times *times, uint64_t page, hm_ms response_ms, hm_ms now);
/* Returns true if the page is known to respond in much less than `waited_ms`. */
bool hm_page_times_is_overdue(const struct hm_page_times *times, uint64_t page, hm_ms waited_ms);
