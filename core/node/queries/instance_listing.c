#include "core/node/queries/instance_listing.h"

#include "core/node/catalog/catalog.h"
#include "core/node/catalog/outages.h"
#include "core/node/consumer/initial_sync.h"
#include "core/node/member/feature_level.h"
#include "core/node/queries/instance_pages.h"
#include "core/node/queries/listing_queue.h"
#include "core/node/queries/member_listing.h"
#include "core/node/queries/summary_pages.h"
#include "core/node/runtime/incoming_requests.h"
#include "core/node/runtime/outgoing_requests.h"
#include "core/service/instance_pager.h"
#include "core/state/sites/undecided_services.h"

/* Timeout for a forwarded query; less than the local call's timeout. */
#define FORWARD_WAIT_MS 2000u

/* A host can add 1,024 entries and about 13 MiB to a full page, which still fits into a message. */
#define PAGE_ENTRIES_MAX 2048u
#define PAGE_BYTES_MAX   (1u << 20)

#define DOWN_SERVICES_MAX 65536u /* their share of the list `outages` in instances_reply */
/* Further names of lost services are only counted. */
#define LOST_NAMES_BYTES_MAX 3500u

/* ---- forwarding ---- */

/* Without a quorum, announcements are not committed, but hosts still push them to nodes with
 * role dns or nginx. A control node then forwards the query to such a node. Returns the role to
 * query, or NULL if there is a quorum or no such node. */
static const char *who_knows_more(const struct hm_node *node)
{
    static const char *const roles[] = {"dns", "nginx"};
    if (node->is_consumer || hm_raft_has_quorum(node->control.raft, node->now) ||
        hm_swim_is_partitioned(&node->swim)) {
        return NULL;
    }
    for (size_t i = 0; i < HM_COUNT(roles); i++) {
        struct hm_members_walk walk = {0};
        const struct hm_member *member;
        while ((member = hm_members_next(&node->view->members, roles[i], &walk))) {
            enum hm_swim_state state = hm_swim_state(&node->swim, &member->id);
            if (state != HM_SWIM_STATE_SUSPECT && state != HM_SWIM_STATE_GONE) {
                return roles[i];
            }
        }
    }
    return NULL;
}

/* Forwards the query to a node with `role`, or to a control node if `role` is NULL. The timeout is
 * short, so that the requester receives the reason if no node responds. */
static void forward_query(struct hm_node *node, const struct hm_request *request, const char *role)
{
    const struct hm_recipient recipient = {.role = hm_name_of(role ? role : ""),
                                           .wait_ms = FORWARD_WAIT_MS};
    hm_outgoing_forward_to_recipient(node, request->token, &recipient, request->message);
}

/* ---- the status and the reason of a response ---- */

/* Explains why a service has no instance, and mentions a virtual host that is still reserved for
 * it. */
static struct hm_bytes explain_absence(const struct hm_node *node, const struct hm_name *service,
                                       struct hm_arena *arena)
{
    const struct hm_records *records = &node->view->records;
    struct hm_range range = hm_records_range(records, HM_SCOPE_RESERVED);
    for (size_t i = range.first; i < range.end; i++) {
        struct hm_vacant_vhost reserved;
        if (hm_view_read_reserved(records->items[i]->value, &reserved) &&
            hm_name_equal_nocase(&reserved.service, service)) {
            return hm_node_format_text(
                arena,
                "no host announces service %s; its virtual host %.*s stays reserved for a day",
                service->text, HM_TEXT(records->items[i]->key));
        }
    }
    struct hm_name lost;
    for (size_t cursor = 0; hm_catalog_next_lost_service(node->catalog, &cursor, &lost);) {
        if (hm_name_equal_nocase(&lost, service)) {
            return hm_node_format_text(
                arena,
                "no host announces service %s since its last host failed: see "
                "`hivemind events --service %s`",
                service->text, service->text);
        }
    }
    return hm_node_format_text(
        arena, "no host announces service %s; to list all services, run `hivemind services`",
        service->text);
}

/* Lists the services whose last host failed. Returns an empty text if there are none. */
static struct hm_bytes describe_lost_services(const struct hm_node *node, struct hm_arena *arena)
{
    struct hm_name lost;
    size_t omitted_count = 0;
    HM_LOCAL(hm_buf, names);
    for (size_t cursor = 0; hm_catalog_next_lost_service(node->catalog, &cursor, &lost);) {
        if (names.size < LOST_NAMES_BYTES_MAX) {
            hm_buf_printf(&names, "%s%s", names.size ? ", " : "", lost.text);
        } else {
            omitted_count++;
        }
    }
    if (omitted_count > 0) {
        hm_buf_printf(&names, " (%zu more)", omitted_count);
    }
    return names.size ? hm_node_format_text(arena, "services that lost their last host: %s.",
                                            hm_buf_text(&names))
                      : (struct hm_bytes){0};
}

/* Returns true, with an error in `status` and `reason`, if an empty catalog would be misleading. */
static bool lacks_catalog(const struct hm_node *node, struct hm_arena *arena, uint16_t *status,
                          struct hm_bytes *reason)
{
    if (hm_member_listing_is_empty(node, arena, status, reason)) {
        return true;
    }
    if (hm_initial_sync_knows_state(node)) {
        return false;
    }
    *status = HM_NO_QUORUM;
    *reason = hm_node_format_text(
        arena,
        "cannot list the services: the control plane has had no quorum since node %s started",
        node->config.name.text);
    return true;
}

/* Builds the page for a selection, and returns a response that points into the page. If
 * `is_of_one_host` is true, a selection without a host selects nothing. */
static struct hm_instances_page list_instances(const struct hm_node *node,
                                               const struct hm_instance_selection *selection,
                                               bool is_of_one_host,
                                               const struct hm_instance_page_limits *limits,
                                               struct hm_instance_page *page)
{
    struct hm_instances_page reply = {0};
    if (lacks_catalog(node, &page->arena, &reply.status, &reply.reason)) {
        return reply;
    }
    if (selection->host || !is_of_one_host) {
        hm_instance_page_build(node, selection, limits, page);
    }
    reply.instances = page->items;
    reply.instances_count = (uint32_t)page->count;
    bool is_first_page = selection->from.service.size == 0;
    if (selection->service_count == 1 && is_first_page && page->count == 0) {
        reply.status = HM_NOT_FOUND;
        reply.reason = explain_absence(node, &selection->services->name, &page->arena);
    } else if (selection->service_count == 0 && !is_of_one_host && !page->has_more) {
        reply.reason = describe_lost_services(node, &page->arena);
    }
    return reply;
}

/* ---- paged queries ---- */

/* Returns false after it has refused the request. */
static bool read_cursor(struct hm_node *node, const struct hm_request *request,
                        struct hm_bytes cursor, struct hm_instance_position *out)
{
    if (!hm_instance_position_decode(cursor, out)) {
        hm_incoming_answer_status(node, request->token, HM_BAD_ARGUMENT,
                                  "invalid cursor: start the listing again");
        return false;
    }
    return true;
}

/* Returns the cursor of the next page, which points into `buffer`, or is empty. */
static struct hm_bytes write_cursor(const struct hm_instance_page *page, struct hm_buf *buffer)
{
    if (page->has_more) {
        hm_instance_position_encode(&page->next, buffer);
    }
    return hm_buf_view(buffer);
}

static size_t answer_page_query(struct hm_node *node, const struct hm_request *request)
{
    const struct hm_instances_page_query *query = &request->message->instances_page_query;
    const struct hm_instance_page_limits limits = {
        .count = query->max_count ? hm_min(query->max_count, PAGE_ENTRIES_MAX) : PAGE_ENTRIES_MAX,
        .bytes = PAGE_BYTES_MAX,
        .work = HM_LISTING_TURN_WORK};
    struct hm_instance_selection selection = {
        .tag = query->tag,
        .host = query->host.size ? hm_catalog_host_named(node->catalog, &query->host) : NULL,
        .services = query->services,
        .service_count = query->services_count,
        .with_vhosts = query->with_vhosts,
        .not_passing = query->not_passing};
    if (!read_cursor(node, request, query->cursor, &selection.from)) {
        return 0;
    }
    HM_LOCAL(hm_instance_page, page);
    HM_LOCAL(hm_buf, next);
    struct hm_message reply = HM_MSG(instances_page);
    reply.instances_page = list_instances(node, &selection, query->host.size > 0, &limits, &page);
    reply.instances_page.next = write_cursor(&page, &next);
    hm_incoming_answer(node, request->token, &reply);
    return page.work;
}

static size_t answer_summaries_query(struct hm_node *node, const struct hm_request *request)
{
    static const struct hm_instance_page_limits limits = {
        .count = PAGE_ENTRIES_MAX, .bytes = PAGE_BYTES_MAX, .work = HM_LISTING_TURN_WORK};
    const struct hm_service_summaries_query *query = &request->message->service_summaries_query;
    struct hm_instance_position from;
    if (!read_cursor(node, request, query->cursor, &from)) {
        return 0;
    }
    HM_LOCAL(hm_instance_page, page);
    HM_LOCAL(hm_buf, next);
    struct hm_message reply = HM_MSG(service_summaries);
    struct hm_service_summaries *out = &reply.service_summaries;
    if (!lacks_catalog(node, &page.arena, &out->status, &out->reason)) {
        *out = hm_summary_page_build(node, query, &from, &limits, &page);
        out->next = write_cursor(&page, &next);
    }
    hm_incoming_answer(node, request->token, &reply);
    return page.work;
}

/* ---- unpaged queries ---- */

/* Lists the instances of the node that was queried first, which may have forwarded the query. The
 * limits of a host bound the response. Its `outages` are those of hm_undecided_services_list, so
 * that a command needs no further query to learn of them. */
static size_t answer_own_query(struct hm_node *node, const struct hm_request *request)
{
    static const struct hm_instance_page_limits limits = {
        .count = HM_LISTED_SERVICES_MAX, .bytes = SIZE_MAX, .work = SIZE_MAX};
    const struct hm_id *requester = hm_id_is_none(&request->from) ? &node->id : &request->from;
    const struct hm_label service = {request->message->own_instances_query.service};
    const struct hm_instance_selection selection = {.host =
                                                        hm_catalog_host(node->catalog, requester),
                                                    .services = &service,
                                                    .service_count = service.name.size > 0};
    HM_LOCAL(hm_instance_page, page);
    const struct hm_instances_page listed = list_instances(node, &selection, true, &limits, &page);
    struct hm_message reply = HM_MSG(instances_reply);
    reply.instances_reply = hm_instance_pager_expand(&listed, &page.arena);
    const size_t rule_count = hm_undecided_services_list(&node->view->records, &service.name,
                                                         &page.arena, &reply.instances_reply);
    hm_incoming_answer(node, request->token, &reply);
    return page.work + rule_count * HM_LISTING_ITEM_WORK;
}

/* Returns true if a consumer serves a cached or superseded state. */
static bool is_catalog_outdated(const struct hm_node *node)
{
    return !node->is_control &&
           (node->stale || !hm_initial_sync_is_done(node) || hm_initial_sync_is_running(node));
}

/* Returns true if the requester may have received a newer list from another node. */
static bool may_lack_outages(const struct hm_node *node, const struct hm_request *request)
{
    if (node->is_consumer && hm_id_is_none(&request->from)) {
        return false;
    }
    /* Another node queries a consumer only if there is no quorum. */
    return !node->is_control || !hm_raft_has_quorum(node->control.raft, node->now);
}

/* With the status HM_STALE, the response has a list, but an outage that is missing from the list
 * may still last. */
static size_t answer_outages_query(struct hm_node *node, const struct hm_request *request)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_message reply = HM_MSG(instances_reply);
    struct hm_instances_reply *out = &reply.instances_reply;
    HM_LOCAL(hm_outages, outages);
    if (is_catalog_outdated(node)) {
        out->status = HM_NOT_READY;
        out->reason =
            hm_node_format_text(&arena, "node %s has not loaded the current service catalog yet",
                                node->config.name.text);
    } else if (!lacks_catalog(node, &arena, &out->status, &out->reason)) {
        hm_outages_collect(node->catalog, &outages);
        if (may_lack_outages(node, request)) {
            out->status = HM_STALE;
            out->reason = hm_bytes_of_text("the control plane has no quorum");
        }
    }
    if (outages.count - outages.site_count > DOWN_SERVICES_MAX) {
        out->status = HM_TOO_LARGE;
        out->reason = hm_node_format_text(
            &arena, "more than %u services are down: run `hivemind services`", DOWN_SERVICES_MAX);
    } else {
        out->outages = outages.items;
        out->outages_count = (uint32_t)outages.count;
    }
    hm_incoming_answer(node, request->token, &reply);
    return outages.work + outages.count * HM_LISTING_ITEM_WORK;
}

static hm_listing_handler *choose_handler(const struct hm_message *query)
{
    switch ((int)query->kind) {
    case HM_MSG_own_instances_query:
        return answer_own_query;
    case HM_MSG_outages_query:
        return answer_outages_query;
    case HM_MSG_service_summaries_query:
        return answer_summaries_query;
    default:
        return answer_page_query;
    }
}

void hm_instance_listing_on_query(struct hm_node *node, const struct hm_request *request)
{
    bool has_catalog = node->catalog && !hm_member_listing_is_loading(node);
    const char *role = has_catalog ? who_knows_more(node) : NULL;
    if (has_catalog && !role) {
        hm_listing_queue_add(node, request, choose_handler(request->message));
    } else if (request->message->kind == HM_MSG_service_summaries_query &&
               hm_feature_level(node) < HM_FEATURE_3_1) {
        hm_incoming_answer_status(node, request->token, HM_NOT_READY,
                                  "this node has no current service catalog, and the other nodes "
                                  "may not support summaries yet: try again");
    } else {
        forward_query(node, request, role);
    }
}
