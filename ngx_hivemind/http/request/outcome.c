#include "ngx_hivemind/http/request/outcome.h"

#include "core/base/hash.h"
#include "ngx_hivemind/http/request/response_kinds.h"
#include "ngx_hivemind/http/request/service_summary.h"
#include "ngx_hivemind/process/shared_memory.h"

/* Of the responses that are faster, a busy endpoint adds only one per millisecond to the history.
 */
#define FAST_RESPONSE_MS 100
/* An endpoint that has begun a response within this time is busy, not hung. */
#define HUNG_MS 5000
/* A response that begins after this time may have waited in the application's queue. */
#define QUEUED_MS 500
/* A health check notices a dead instance within this time. */
#define UNREACHABLE_MS 10000

/* ---- counting ---- */

/* Returns true if the name of the service comes from the routing table or from the configuration.
 * Names that clients invent must not fill the table of counters. */
static bool is_known_service(const struct ngx_hivemind_peer *peer)
{
    ngx_str_t name = peer->conf->name;
    bool is_literal = !ngx_strlchr(name.data, name.data + name.len, '$');
    return peer->target.service.size && (peer->conf->by_vhost || is_literal ||
                                         ngx_http_hivemind_summarize_service(&peer->target).exists);
}

static struct hm_counter_slot *allocate_service_slot(const struct hm_name *service)
{
    struct hm_name name = hm_name_lower(service);
    return hm_counter_table_allocate(&ngx_hivemind_counts->services,
                                     hm_counter_key(hm_hash_name_nocase(service)), &name,
                                     &(struct hm_addr){0}, ngx_current_msec);
}

static struct hm_counter_slot *find_service_slot(const struct ngx_hivemind_peer *peer)
{
    struct hm_counter_table *table = &ngx_hivemind_counts->services;
    uint64_t hash =
        peer->tries.hash ? peer->tries.hash : hm_hash_name_nocase(&peer->target.service);
    struct hm_counter_slot *slot = hm_counter_table_find(table, hm_counter_key(hash));
    if (slot) {
        return slot;
    }
    return is_known_service(peer) ? allocate_service_slot(&peer->target.service)
                                  : &table->overflow_slot;
}

/* Notes a request that could not connect to a working endpoint. Returns true if such requests have
 * recurred for so long that the health checks evidently miss the fault. */
static bool note_unreachable(struct hm_counter_slot *slot)
{
    if (hm_elapsed_ms(slot->unreachable_at, ngx_current_msec) > UNREACHABLE_MS) {
        slot->unreachable_since = ngx_current_msec;
    }
    slot->unreachable_at = ngx_current_msec;
    return hm_elapsed_ms(slot->unreachable_since, ngx_current_msec) >= UNREACHABLE_MS;
}

/* Returns true if a failed request has found no working instance, and an outage explains that or
 * is likely to do so soon. */
static bool is_unserved(const struct ngx_http_hivemind_outcome *outcome,
                        struct hm_counter_slot *slot)
{
    if (!ngx_http_hivemind_summarize_service(&outcome->peer->target).has_working) {
        slot->unreachable_at = 0;
        return true;
    }
    if (outcome->was_connected) {
        return false;
    }
    bool needed_connection = !outcome->reason || outcome->reason == NGX_HIVEMIND_INSTANCES_FAILED;
    return !needed_connection || !note_unreachable(slot);
}

/* Returns true if the client has given up while the request waited for a connection. */
static bool is_abandoned(const struct ngx_http_hivemind_outcome *outcome)
{
    return !outcome->was_connected &&
           ngx_current_msec - outcome->started_at >= HM_PAGE_OVERDUE_MS_MIN;
}

/* Returns true if an upstream has refused the client, which is no fault of the service. */
static bool is_denial(enum ngx_hivemind_reason reason)
{
    return reason == NGX_HIVEMIND_SERVICE_ALLOWLIST || reason == NGX_HIVEMIND_LOGIN_SKIPPED ||
           reason == NGX_HIVEMIND_GUARDED_UPSTREAM || reason == NGX_HIVEMIND_PRIVATE_TARGET ||
           reason == NGX_HIVEMIND_PAUSED_TARGET || reason == NGX_HIVEMIND_RESTRICTED_FILE;
}

/* The cleanup handler. A request that reached no instance counts only if the service is at fault.
 */
static void count_outcome(void *data)
{
    const struct ngx_http_hivemind_outcome *outcome = data;
    if (!outcome->peer || !ngx_hivemind_counts || is_denial(outcome->reason)) {
        return;
    }
    bool is_error = (outcome->reason || outcome->has_error_status) && !outcome->is_preview;
    bool is_counted = outcome->was_tried || is_error;
    if (!is_counted && !is_abandoned(outcome)) {
        return;
    }
    struct hm_counter_slot *slot = find_service_slot(outcome->peer);
    if (is_counted) {
        struct hm_traffic_counts request = {.requests = 1, .errors = is_error};
        if (is_error && is_unserved(outcome, slot)) {
            request.unserved = 1;
        } else {
            request.first_byte_ms = outcome->first_byte_ms;
        }
        hm_counter_slot_add(slot, &request, ngx_current_msec);
    }
    if (!is_error && !outcome->is_preview &&
        (outcome->has_hidden_error || (is_abandoned(outcome) && !is_unserved(outcome, slot)))) {
        hm_counter_slot_add_hidden_error(slot, is_counted, ngx_current_msec - outcome->started_at,
                                         ngx_current_msec);
    }
}

static struct hm_counter_slot *find_endpoint_slot(const struct ngx_hivemind_peer *peer)
{
    return hm_endpoint_counts_find(ngx_hivemind_counts, &peer->target.service, peer->tries.hash,
                                   &peer->tries.tried[peer->tries.count - 1], ngx_current_msec);
}

static uint64_t page_of(const struct ngx_http_hivemind_outcome *outcome)
{
    const ngx_http_request_t *r = outcome->r;
    return hm_page_key(outcome->peer->tries.hash, r->method,
                       (struct hm_bytes){r->uri.data, r->uri.len});
}

static void note_response(struct hm_counter_slot *slot, hm_ms sent_at, hm_ms response_ms)
{
    hm_ms began_at = sent_at + response_ms;
    slot->responded_at = hm_max(slot->responded_at, began_at);
    if (response_ms >= QUEUED_MS) {
        slot->queued_at = hm_max(slot->queued_at, began_at);
    }
}

void ngx_http_hivemind_note_response(const struct ngx_hivemind_peer *peer,
                                     const ngx_http_upstream_state_t *state)
{
    hm_ms began_at = peer->since + state->header_time;
    if (ngx_hivemind_counts && hm_elapsed_ms(began_at, ngx_current_msec) < HUNG_MS) {
        note_response(find_endpoint_slot(peer), peer->since, state->header_time);
    }
}

bool ngx_http_hivemind_seems_hung(const struct ngx_hivemind_peer *peer)
{
    if (hm_elapsed_ms(peer->since, ngx_current_msec) < HUNG_MS) {
        return false;
    }
    return !ngx_hivemind_counts ||
           hm_elapsed_ms(find_endpoint_slot(peer)->responded_at, ngx_current_msec) >= HUNG_MS;
}

/* Returns false for an attempt that the client has left before the response. */
static bool is_error_response(const struct ngx_http_hivemind_outcome *outcome,
                              const ngx_http_upstream_t *upstream)
{
    if (outcome->has_verdict && upstream->state->header_time != (ngx_msec_t)-1) {
        return !outcome->has_verdict(upstream);
    }
    return upstream->state->status >= NGX_HTTP_INTERNAL_SERVER_ERROR;
}

void ngx_http_hivemind_count_attempt(struct ngx_http_hivemind_outcome *outcome,
                                     const ngx_http_upstream_t *upstream, enum hm_try_outcome end)
{
    bool is_counted = end != HM_BALANCE_UNTRIED;
    if (!ngx_hivemind_counts || !(is_counted || outcome->has_hidden_error)) {
        return;
    }
    const ngx_http_upstream_state_t *state = upstream->state;
    struct hm_counter_slot *slot = find_endpoint_slot(outcome->peer);
    ngx_msec_t took = ngx_current_msec - outcome->peer->since;
    bool is_error =
        is_counted && (end != HM_BALANCE_ANSWERED || is_error_response(outcome, upstream));
    if (is_counted) {
        hm_endpoint_counts_add(ngx_hivemind_counts, slot, ngx_current_msec, took,
                               ngx_min(state->header_time, took), is_error);
    }
    if (outcome->has_hidden_error && !is_error) {
        hm_counter_slot_add_hidden_error(slot, is_counted, took, ngx_current_msec);
    }
    bool has_response = state->header_time != (ngx_msec_t)-1;
    if (has_response && (slot->answered_at != ngx_current_msec || took >= FAST_RESPONSE_MS)) {
        slot->answered_at = ngx_current_msec;
        if (took < FAST_RESPONSE_MS) {
            slot->responded_at = ngx_current_msec;
        } else {
            note_response(slot, outcome->peer->since, state->header_time);
        }
        /* A long poll, too, is refused immediately. */
        if (state->status < NGX_HTTP_BAD_REQUEST) {
            hm_page_times_add(&ngx_hivemind_counts->pages, page_of(outcome), state->header_time,
                              ngx_current_msec);
        }
    }
}

/* ---- failures that no HTTP status shows ---- */

/* Returns true if an attempt without a response has waited unusually long for its page, and the
 * endpoint has completed no other response in that time. */
static bool has_hung(const struct ngx_http_hivemind_outcome *outcome)
{
    const struct ngx_hivemind_peer *peer = outcome->peer;
    ngx_msec_t waited = ngx_current_msec - peer->since;
    return outcome->r->upstream->request_body_sent &&
           hm_page_times_is_overdue(&ngx_hivemind_counts->pages, page_of(outcome), waited) &&
           find_endpoint_slot(peer)->answered_at <= peer->since + FAST_RESPONSE_MS;
}

/* Returns true if the backend did not complete the body. A stream has no regular end, so it usually
 * ends with a restart of the application or with an idle timeout. */
static bool is_cut_off(const ngx_http_request_t *r, ngx_int_t result)
{
    const ngx_http_upstream_t *upstream = r->upstream;
    if (result != NGX_HTTP_BAD_GATEWAY && result != NGX_HTTP_GATEWAY_TIME_OUT) {
        return false;
    }
    const ngx_connection_t *connection = upstream->peer.connection;
    bool is_idle_stream =
        connection && connection->read->timedout && upstream->headers_in.content_length_n < 0;
    return !is_idle_stream && !upstream->upgrade && !ngx_http_hivemind_is_event_stream(r);
}

struct ngx_http_hivemind_outcome *ngx_http_hivemind_find_last_outcome(const ngx_http_request_t *r)
{
    for (const ngx_pool_cleanup_t *cleanup = r->pool->cleanup; cleanup; cleanup = cleanup->next) {
        struct ngx_http_hivemind_outcome *outcome = cleanup->data;
        if (cleanup->handler == count_outcome && outcome->r == r && outcome->peer) {
            return outcome;
        }
    }
    return nullptr;
}

/* Only this handler learns how a response has ended. nginx calls it before it frees the peer. */
static void finalize_request(ngx_http_request_t *r, ngx_int_t result)
{
    struct ngx_http_hivemind_outcome *outcome = ngx_http_hivemind_find_last_outcome(r);
    const struct ngx_hivemind_peer *peer = outcome->peer;
    if (ngx_hivemind_counts && peer->is_in_flight && !peer->awaits_endpoint) {
        if (r->upstream->header_sent) {
            bool needs_body = outcome->has_verdict == NULL;
            outcome->has_hidden_error =
                needs_body && (is_cut_off(r, result) || ngx_http_hivemind_has_grpc_error(r));
        } else if (r->upstream->state->header_time == (ngx_msec_t)-1) {
            outcome->has_hidden_error = has_hung(outcome);
        }
    }
    outcome->finalize_request(r, result);
}

/* ---- recording ---- */

bool ngx_http_hivemind_begin_outcome(ngx_http_request_t *r,
                                     struct ngx_http_hivemind_outcome *outcome,
                                     const struct ngx_hivemind_peer *peer)
{
    ngx_pool_cleanup_t *cleanup = ngx_pool_cleanup_add(r->pool, 0);
    if (cleanup == NULL) {
        return false;
    }
    cleanup->handler = count_outcome;
    cleanup->data = outcome;
    outcome->r = r;
    outcome->peer = peer;
    outcome->uri_changes = r->uri_changes;
    outcome->started_at = ngx_current_msec;
    if (peer) {
        outcome->finalize_request = r->upstream->finalize_request;
        r->upstream->finalize_request = finalize_request;
    }
    return true;
}

static bool has_timed_out(const struct ngx_hivemind_peer *peer)
{
    const ngx_connection_t *connection = peer->pc->connection;
    return connection && !peer->was_aborted &&
           (connection->read->timedout || connection->write->timedout);
}

void ngx_http_hivemind_record_attempt(struct ngx_http_hivemind_outcome *outcome,
                                      const ngx_http_upstream_t *upstream, bool has_failed)
{
    const ngx_http_upstream_state_t *state = upstream->state;
    ngx_msec_t since = outcome->peer->since;
    outcome->was_tried = true;
    outcome->attempt_count++;
    outcome->instance = *upstream->peer.name;
    outcome->has_response = state->header_time != (ngx_msec_t)-1;
    outcome->was_connected = state->connect_time != (ngx_msec_t)-1;
    outcome->has_error_status = is_error_response(outcome, upstream);
    outcome->reason = has_failed ? NGX_HIVEMIND_INSTANCES_FAILED : NGX_HIVEMIND_NO_REASON;
    if (has_failed && outcome->was_connected && has_timed_out(outcome->peer)) {
        outcome->reason = NGX_HIVEMIND_TIMEOUT;
    }
    if (outcome->lacks_status_line) {
        outcome->reason = NGX_HIVEMIND_NO_STATUS_LINE;
        outcome->lacks_status_line = false;
    }
    if (outcome->withholds_file) {
        outcome->reason = NGX_HIVEMIND_RESTRICTED_FILE;
        outcome->withholds_file = false;
    }
    outcome->first_byte_ms =
        since - outcome->started_at + ngx_min(state->header_time, ngx_current_msec - since);
}

/* Returns nullptr if memory is exhausted. */
static struct ngx_http_hivemind_outcome *record_refusal(ngx_http_request_t *r,
                                                        enum ngx_hivemind_reason reason)
{
    struct ngx_http_hivemind_outcome *outcome = ngx_pcalloc(r->pool, sizeof *outcome);
    if (outcome == nullptr || !ngx_http_hivemind_begin_outcome(r, outcome, nullptr)) {
        return nullptr;
    }
    outcome->reason = reason;
    return outcome;
}

ngx_int_t ngx_http_hivemind_refuse(ngx_http_request_t *r, enum ngx_hivemind_reason reason)
{
    (void)record_refusal(r, reason);
    return ngx_http_hivemind_get_reason_status(reason);
}

/* Returns an empty text if memory is exhausted. */
static ngx_str_t copy_text(ngx_pool_t *pool, struct hm_bytes text)
{
    u_char *copy = text.size ? ngx_pnalloc(pool, text.size) : nullptr;
    return copy ? (ngx_str_t){text.size, memcpy(copy, text.data, text.size)} : (ngx_str_t){};
}

ngx_int_t ngx_http_hivemind_refuse_as_paused(ngx_http_request_t *r, const struct hm_name *service,
                                             struct hm_bytes message)
{
    struct ngx_http_hivemind_outcome *outcome = record_refusal(r, NGX_HIVEMIND_PAUSED);
    if (outcome) {
        outcome->paused_service = copy_text(r->pool, hm_name_bytes(service));
        outcome->message = copy_text(r->pool, message);
    }
    return ngx_http_hivemind_get_reason_status(NGX_HIVEMIND_PAUSED);
}

void ngx_http_hivemind_count_configuration_error(const struct hm_name *service)
{
    if (!ngx_hivemind_counts) {
        return;
    }
    struct hm_counter_table *table = &ngx_hivemind_counts->services;
    struct hm_counter_slot *slot =
        hm_counter_table_find(table, hm_counter_key(hm_hash_name_nocase(service)));
    hm_counter_slot_add(slot ? slot : allocate_service_slot(service),
                        &(struct hm_traffic_counts){.requests = 1, .errors = 1}, ngx_current_msec);
}

/* ---- variables ---- */

/* The configuration decides whether an empty $hivemind_vhost leads to status 404. */
static bool has_taken_effect(const struct ngx_http_hivemind_outcome *outcome)
{
    const ngx_http_request_t *r = outcome->r;
    if (outcome->peer || outcome->reason != NGX_HIVEMIND_UNKNOWN_SITE) {
        return true;
    }
    return r->err_status == NGX_HTTP_NOT_FOUND ||
           (r->headers_out.status == NGX_HTTP_NOT_FOUND && !r->upstream);
}

struct ngx_http_hivemind_outcome *
ngx_http_hivemind_find_unhandled_error(const ngx_http_request_t *r)
{
    for (const ngx_pool_cleanup_t *cleanup = r->pool->cleanup; cleanup; cleanup = cleanup->next) {
        struct ngx_http_hivemind_outcome *outcome = cleanup->data;
        if (cleanup->handler == count_outcome && outcome->r == r && has_taken_effect(outcome)) {
            bool is_handled = outcome->uri_changes != r->uri_changes;
#if (NGX_HTTP_CACHE)
            is_handled = is_handled || r->cached; /* by `proxy_cache_use_stale` */
#endif
            return outcome->reason && !is_handled ? outcome : nullptr;
        }
    }
    return nullptr;
}

/* The pool's list begins with the newest entry. */
const struct ngx_http_hivemind_outcome *
ngx_http_hivemind_find_first_outcome(const ngx_http_request_t *r)
{
    const struct ngx_http_hivemind_outcome *first = NULL;
    for (const ngx_pool_cleanup_t *cleanup = r->pool->cleanup; cleanup; cleanup = cleanup->next) {
        if (cleanup->handler == count_outcome) {
            const struct ngx_http_hivemind_outcome *outcome = cleanup->data;
            if (outcome->r == r && has_taken_effect(outcome)) {
                first = outcome;
            }
        }
    }
    return first;
}

ngx_str_t ngx_http_hivemind_get_outcome_service(const struct ngx_http_hivemind_outcome *outcome)
{
    if (outcome->peer == nullptr) {
        return outcome->paused_service;
    }
    const struct hm_name *service = &outcome->peer->target.service;
    return (ngx_str_t){service->size, (u_char *)service->text};
}

/* An access log shows an empty value as "-". */
static ngx_int_t set_value(ngx_http_variable_value_t *v, ngx_str_t text)
{
    *v = (ngx_http_variable_value_t){.len = text.len,
                                     .valid = 1,
                                     .no_cacheable = 1,
                                     .not_found = text.len == 0,
                                     .data = text.data};
    return NGX_OK;
}

ngx_int_t ngx_http_hivemind_get_reason(ngx_http_request_t *r, ngx_http_variable_value_t *v,
                                       uintptr_t data)
{
    const struct ngx_http_hivemind_outcome *outcome = ngx_http_hivemind_find_first_outcome(r);
    const char *code = outcome ? ngx_http_hivemind_get_reason_code(outcome->reason) : "";
    return set_value(v, (ngx_str_t){strlen(code), (u_char *)code});
}

ngx_int_t ngx_http_hivemind_get_service(ngx_http_request_t *r, ngx_http_variable_value_t *v,
                                        uintptr_t data)
{
    const struct ngx_http_hivemind_outcome *outcome = ngx_http_hivemind_find_first_outcome(r);
    return set_value(v, outcome ? ngx_http_hivemind_get_outcome_service(outcome) : (ngx_str_t){});
}
