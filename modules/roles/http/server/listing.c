#include "modules/roles/http/server/listing.h"

#include "core/service/service_summaries.h"
#include "modules/roles/http/server/api.h"

#define LARGE_LISTINGS_MAX 256u
#define CONGESTION_POLL_MS 50u

/* ---- the queue ---- */

static bool has_turn(const struct hm_http_call *call)
{
    const struct hm_http_listing_queue *queue = &call->api->large_listings;
    return queue->count > 0 && queue->calls[0] == call;
}

/* Removes the call from the queue. If the call was first, resumes the next call. */
static void leave_queue(struct hm_http_call *call)
{
    struct hm_http_listing_queue *queue = &call->api->large_listings;
    bool was_first = has_turn(call);
    HM_FILTER(queue->calls, queue->count, queued, *queued != call);
    if (was_first && queue->count > 0) {
        hm_http_resume(queue->calls[0]->request);
    }
}

/* Returns true if `other` will produce the response that `call` needs. The listing of a waiting
 * call has not started, so its response will not be older than any request that has arrived. */
static bool can_follow(const struct hm_http_call *call, const struct hm_http_call *other)
{
    return call->produced_answer && other->produced_answer &&
           other->listing->stage == HM_HTTP_LISTING_WAITING &&
           call->versioned == other->versioned &&
           strcmp(call->produced_answer->key, other->produced_answer->key) == 0;
}

/* Calls the handler again after a short time. */
static void await_readers(struct hm_http_call *call)
{
    hm_http_await(call, &call->api->changes, UINT64_MAX, CONGESTION_POLL_MS);
}

/* Adds a call whose first page is not the last. Returns true if the call may continue. Otherwise
 * the call has been suspended or rejected. */
static bool enter_queue(struct hm_http_call *call)
{
    struct hm_http_listing_queue *queue = &call->api->large_listings;
    struct hm_http_call **leader =
        HM_FIND(queue->calls, queue->count, other, can_follow(call, *other));
    if (leader) {
        hm_http_follow_call(call, *leader);
        return false;
    }
    if (queue->count == LARGE_LISTINGS_MAX) {
        hm_http_refuse(call, 429,
                       "too many large listings are waiting on this node; try again, or use "
                       "another node");
        return false;
    }
    HM_APPEND(queue->calls, queue->count) = call;
    if (has_turn(call) && !hm_http_is_congested(call->request)) {
        return true;
    }
    call->listing->stage = HM_HTTP_LISTING_WAITING;
    call->requested = true; /* leave_queue resumes the call */
    if (has_turn(call)) {
        await_readers(call);
    }
    return false;
}

/* ---- reading pages ---- */

static void request_page(struct hm_http_call *call, const struct hm_instances_page_query *filter)
{
    struct hm_http_listing *listing = call->listing;
    struct hm_message query = HM_MSG(service_summaries_query);
    if (listing->summaries) {
        query.service_summaries_query = *listing->summaries;
        query.service_summaries_query.cursor = hm_buf_view(&listing->pager.cursor);
    } else {
        query = hm_instance_pager_next_query(&listing->pager, filter);
    }
    listing->stage = HM_HTTP_LISTING_READING;
    hm_http_query(call, &query, 0);
}

static void clear_listing(struct hm_http_listing *listing)
{
    hm_buf_fini(&listing->body);
    json_decref(listing->object);
    hm_instance_pager_fini(&listing->pager);
}

void hm_http_listing_start(struct hm_http_call *call, const struct hm_instances_page_query *filter)
{
    if (call->listing) {
        clear_listing(call->listing);
    } else {
        call->listing = hm_alloc(1, sizeof *call->listing);
    }
    *call->listing = (struct hm_http_listing){.printer.out = &call->listing->body,
                                              .object = json_object(),
                                              .summaries = call->listing->summaries};
    request_page(call, filter);
}

/* Handles a waiting call that is now first in the queue. */
static void take_turn(struct hm_http_call *call, const struct hm_instances_page_query *filter)
{
    if (!(call->produced_answer && call->produced_answer->followers) &&
        hm_http_has_left(call->request)) {
        hm_http_refuse(call, 429, "the connection was closed while the listing was waiting");
    } else if (hm_http_is_congested(call->request)) {
        await_readers(call);
    } else {
        /* A follower may have waited for a later index than the one at which the call began. */
        call->resource_index = call->watched_index ? atomic_load(call->watched_index) : 0;
        hm_http_listing_start(call, filter);
    }
}

/* Like hm_instance_pager_accept, for both kinds of listings. */
static struct hm_message accept_page(struct hm_http_listing *listing,
                                     const struct hm_message *reply, struct hm_arena *arena)
{
    listing->omitted_counts = nullptr;
    if (!listing->summaries || reply->kind != HM_MSG_service_summaries) {
        return hm_instance_pager_accept(&listing->pager, reply, arena);
    }
    const struct hm_summary_page page =
        hm_summary_page_accept(&listing->pager, &reply->service_summaries, arena);
    listing->omitted_counts = page.omitted_counts;
    return (struct hm_message){.kind = HM_MSG_instances_reply, .instances_reply = page.examples};
}

/* Returns true, with the outcome in `page`, at the end of the listing. */
static bool read_page(struct hm_http_call *call, const struct hm_message *reply,
                      const struct hm_instances_page_query *filter, hm_http_page_handler *add_page,
                      struct hm_message *page)
{
    struct hm_http_listing *listing = call->listing;
    HM_LOCAL(hm_arena, arena);
    *page = accept_page(listing, reply, &arena);
    if (page->kind != HM_MSG_instances_reply) {
        return true;
    }
    if (!listing->pager.is_done && !has_turn(call) && !enter_queue(call)) {
        return false;
    }
    struct hm_instances_reply *instances = &page->instances_reply;
    if (instances->status == HM_OK) {
        add_page(call, instances);
    }
    if (listing->body.size > HM_HTTP_ANSWERS_BYTES_MAX) {
        *page =
            HM_MSG(instances_reply, .status = HM_TOO_LARGE,
                   .reason = hm_bytes_of_text("the response exceeds 64 MiB; request one service "
                                              "at a time, or run `hivemind services`"));
        return true;
    }
    if (!listing->pager.is_done) {
        request_page(call, filter);
        return false;
    }
    *instances = (struct hm_instances_reply){
        .status = instances->status, .reason = hm_arena_copy(&call->arena, instances->reason)};
    return true;
}

bool hm_http_list_instances(struct hm_http_call *call, const struct hm_message *reply,
                            const struct hm_instances_page_query *filter,
                            hm_http_page_handler *add_page, struct hm_message *outcome)
{
    switch (call->listing ? call->listing->stage : HM_HTTP_LISTING_IDLE) {
    case HM_HTTP_LISTING_IDLE:
        hm_http_listing_start(call, filter);
        return false;
    case HM_HTTP_LISTING_WAITING:
        take_turn(call, filter);
        return false;
    case HM_HTTP_LISTING_READING:
        break;
    }
    if (!read_page(call, reply, filter, add_page, outcome)) {
        return false;
    }
    call->listing->stage = HM_HTTP_LISTING_IDLE;
    leave_queue(call);
    return true;
}

bool hm_http_list_summaries(struct hm_http_call *call, const struct hm_message *reply,
                            const struct hm_service_summaries_query *query,
                            hm_http_page_handler *add_page, struct hm_message *outcome)
{
    if (!call->listing) {
        call->listing = hm_alloc(1, sizeof *call->listing);
    }
    call->listing->summaries = query;
    return hm_http_list_instances(call, reply, nullptr, add_page, outcome);
}

struct hm_instances_page_query hm_http_listing_filter(struct hm_http_call *call, const char *name)
{
    struct hm_instances_page_query filter = {0};
    if (name) {
        filter.services = hm_arena_alloc(&call->arena, 1, sizeof *filter.services);
        filter.services[filter.services_count++].name = hm_name_of(name);
    }
    return filter;
}

bool hm_http_listing_is_unknown(const struct hm_message *outcome)
{
    return outcome->kind == HM_MSG_instances_reply &&
           outcome->instances_reply.status == HM_NOT_FOUND;
}

/* ---- the response ---- */

struct hm_json_printer *hm_http_listing_items(struct hm_http_call *call)
{
    struct hm_json_printer *printer = &call->listing->printer;
    if (printer->depth == 0) {
        hm_json_printer_open(printer, '[');
    }
    return printer;
}

void hm_http_listing_respond(struct hm_http_call *call)
{
    hm_buf_append_text(&call->listing->body, "\n");
    hm_http_respond_bytes(call, 200, hm_http_media_type(call), &call->listing->body);
}

void hm_http_listing_respond_items(struct hm_http_call *call)
{
    hm_json_printer_close(hm_http_listing_items(call), ']');
    hm_http_listing_respond(call);
}

void hm_http_listing_end(struct hm_http_call *call)
{
    if (call->listing) {
        leave_queue(call);
        clear_listing(call->listing);
        hm_free(call->listing);
        call->listing = NULL;
    }
}
