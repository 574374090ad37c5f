/* The client's side of a listing of service instances, which a node sends in pages. The pager does
 * no I/O:
 *
 *     while (!pager.is_done) {
 *         struct hm_message query = hm_instance_pager_next_query(&pager, &filter);
 *         struct hm_message page = hm_instance_pager_accept(&pager, send(&query), &arena);
 *     }
 */
#pragma once

#include "core/wire/message.h"

/* Capacity of the list `services` in a filter, and the maximum number of services of a host. */
#define HM_LISTED_SERVICES_MAX 1024u

/* A zeroed struct is the start of a listing. */
struct hm_instance_pager {
    struct hm_buf cursor;
    uint32_t page_count;
    bool is_done; /* the last page or an error was returned */
};

/* Returns the query for the next page: `filter` with a cursor that points into the pager. */
struct hm_message hm_instance_pager_next_query(const struct hm_instance_pager *pager,
                                               const struct hm_instances_page_query *filter);
/* Converts the response to a query into an instances_reply, which
 * points into `reply` and `arena`. Its status is not HM_OK if the listing is incomplete. A response
 * of an unexpected kind, such as an `answer` with an error, ends the listing and is returned
 * unchanged. */
struct hm_message hm_instance_pager_accept(struct hm_instance_pager *pager,
                                           const struct hm_message *reply, struct hm_arena *arena);
void hm_instance_pager_fini(struct hm_instance_pager *pager);

/* Returns a page with one item for each address. The result points into `page` and `arena`. */
struct hm_instances_reply hm_instance_pager_expand(const struct hm_instances_page *page,
                                                   struct hm_arena *arena);
