/* Reads service instances from the node page by page, for the handlers that list them.
 *
 * The response to a listing of several pages can have tens of megabytes, so only one such listing
 * runs at a time. The others wait in a queue, where requests for the same shared response are
 * merged. All functions run on the HTTP thread. */
#pragma once

#include "core/service/instance_pager.h"
#include "modules/lib/output/json_printer.h"
#include "modules/roles/http/server/request_context.h"

enum hm_http_listing_stage {
    HM_HTTP_LISTING_IDLE,    /* the listing has not started, or has ended */
    HM_HTTP_LISTING_READING, /* a query for a page is pending */
    HM_HTTP_LISTING_WAITING, /* the listing starts again when it is first in the queue */
};

struct hm_http_listing {
    /* What the handler has made of the pages so far; both are empty at the start of a listing. */
    struct hm_json_printer printer; /* prints to `body` */
    json_t *object;
    /* The following fields are for listing.c. */
    struct hm_buf body;
    enum hm_http_listing_stage stage;
    struct hm_instance_pager pager;
    const struct hm_service_summaries_query *summaries; /* NULL: all instances are listed */
    /* For a page handler: the field of struct hm_summary_page. */
    const uint32_t *omitted_counts;
};

/* The calls whose listings have several pages. Only the first call may read them. A zeroed struct
 * is an empty queue. */
struct hm_http_listing_queue {
    struct hm_http_call **calls;
    size_t count;
};

/* Receives a page, which is valid only during the call. The instances that one host has of a
 * service are on the same page, and the instances of a service are consecutive. The page can have
 * more instances than the filter selects (core/service/instance_pager.h). */
typedef void hm_http_page_handler(struct hm_http_call *call, const struct hm_instances_reply *page);

/* Starts or continues a listing, and passes each page to `add_page`. The handler calls this
 * function with each `reply` and the same `filter`, and has nothing else to do while the result is
 * false. Returns true at the end. `outcome` is then an instances_reply without instances, or
 * another reply of the node; hm_http_refused tests whether the listing is complete. */
HM_MUST_USE bool hm_http_list_instances(struct hm_http_call *call, const struct hm_message *reply,
                                        const struct hm_instances_page_query *filter,
                                        hm_http_page_handler *add_page, struct hm_message *outcome);
/* Likewise for the examples of summaries. `query` must stay valid during the call. */
HM_MUST_USE bool hm_http_list_summaries(struct hm_http_call *call, const struct hm_message *reply,
                                        const struct hm_service_summaries_query *query,
                                        hm_http_page_handler *add_page, struct hm_message *outcome);
/* Starts a listing, as the first call of hm_http_list_instances does. */
void hm_http_listing_start(struct hm_http_call *call, const struct hm_instances_page_query *filter);
/* Returns a filter for the service `name`, or for all services if `name` is NULL. The filter is
 * valid during the call. */
struct hm_instances_page_query hm_http_listing_filter(struct hm_http_call *call, const char *name);
/* Returns true if the outcome means that the only selected service has no instances. */
bool hm_http_listing_is_unknown(const struct hm_message *outcome);

/* Returns the listing's printer, for the items of a response that is one JSON array. */
struct hm_json_printer *hm_http_listing_items(struct hm_http_call *call);
/* Responds with the array of these items. */
void hm_http_listing_respond_items(struct hm_http_call *call);
/* Responds with what the handler has printed, which must be complete. */
void hm_http_listing_respond(struct hm_http_call *call);

/* Frees the call's listing, if any, and removes the call from the queue. */
void hm_http_listing_end(struct hm_http_call *call);
