/* The client's side of a listing of service instances, which a node sends in pages. The pager does
 * no I/O:
 *
 *     while (!pager.is_done) {
 *         struct hm_message query = hm_instance_pager_next_query(&pager, &filter);
 *         struct hm_message page = hm_instance_pager_accept(&pager, send(&query), &arena);
 *     }
 *
 * Nodes of release 1.0 support only the unpaged instances_query, whose response the pager accepts
 * as the only page. That page can have instances that the filter does not select. */
#pragma once

#include "core/wire/message.h"

/* Capacity of the list `services` in a filter, and the maximum number of services of a host. */
#define HM_LISTED_SERVICES_MAX 1024u
/* Release 1.0 cuts an unpaged response at this number of instances, without an error. */
#define HM_UNPAGED_INSTANCES_MAX 65536u
/* The error for such a response. Argument: HM_UNPAGED_INSTANCES_MAX. */
#define HM_UNPAGED_REFUSAL                                                                         \
    "cannot list %u or more instances with release 1.0: upgrade this node and the control nodes, " \
    "or list one service at a time"

/* A zeroed struct is the start of a listing. */
struct hm_instance_pager {
    struct hm_buf cursor;
    uint32_t page_count;
    bool is_done; /* the last page or an error was returned */
};

/* Returns the query for the next page: `filter` with a cursor that points into the pager. */
struct hm_message hm_instance_pager_next_query(const struct hm_instance_pager *pager,
                                               const struct hm_instances_page_query *filter);
/* Converts the response to a query, after hm_legacy_listing_decode, into an instances_reply, which
 * points into `reply` and `arena`. Its status is not HM_OK if the listing is incomplete. A response
 * of an unexpected kind, such as an `answer` with an error, ends the listing and is returned
 * unchanged. */
struct hm_message hm_instance_pager_accept(struct hm_instance_pager *pager,
                                           const struct hm_message *reply, struct hm_arena *arena);
void hm_instance_pager_fini(struct hm_instance_pager *pager);

/* Returns the number of instances on a page, which has one instance for each address. */
size_t hm_instance_pager_count(const struct hm_instances_page *page);
/* Returns a page with one item for each address. The result points into `page` and `arena`. */
struct hm_instances_reply hm_instance_pager_expand(const struct hm_instances_page *page,
                                                   struct hm_arena *arena);
