/* The outcome of a request: what the counters of its service record, and the values of
 * $hivemind_reason and $hivemind_service. An outcome is a cleanup entry of the request's pool, so
 * the outcome survives internal redirects, and is counted exactly once, also for a subrequest. */
#pragma once

#include "ngx_hivemind/common/attempts.h"
#include "ngx_hivemind/http/request/reasons.h"

#include <ngx_http.h>

#pragma GCC visibility push(hidden)

struct ngx_http_hivemind_outcome {
    const ngx_http_request_t *r;
    const struct ngx_hivemind_peer *peer; /* NULL: the request was refused before any upstream */
    enum ngx_hivemind_reason reason;
    bool is_preview;        /* a variable has selected a tag */
    bool was_connected;     /* the last attempt has established its connection */
    bool was_tried;         /* an attempt to reach an instance has ended */
    bool has_response;      /* the last attempt has received the headers of a response */
    bool has_error_status;  /* the last attempt returned a 5xx status, or no verdict */
    bool has_hidden_error;  /* the last attempt failed although no HTTP status shows that */
    bool lacks_status_line; /* the attempt in flight has received bytes that are not HTTP */
    bool withholds_file; /* the attempt in flight has received a file that the client may not get */
    bool replaces_missing_file; /* the response is a page in place of a file that does not exist */
    /* Only for the check of a login: decides whether an answer is an error. */
    bool (*has_verdict)(const ngx_http_upstream_t *upstream);
    /* The handler of the proxying module, which this module wraps. */
    void (*finalize_request)(ngx_http_request_t *r, ngx_int_t result);
    unsigned uri_changes;     /* of `r` at the start; `error_page` lowers the request's counter */
    ngx_str_t message;        /* unescaped text for the error page; may be empty */
    ngx_str_t paused_service; /* the service whose pause has refused the request, or empty */
    ngx_buf_t *page;          /* the error page, until it is sent (error_page.c) */
    ngx_str_t instance;       /* the address of the last attempt; empty if there was none */
    unsigned attempt_count;
    ngx_msec_t started_at;
    ngx_msec_t
        first_byte_ms; /* from `started_at` to the last attempt's first byte, or to its end */
};

/* Registers a zeroed outcome. Both `outcome` and `peer` must be in the request's pool. Returns
 * false if memory is exhausted. */
bool ngx_http_hivemind_begin_outcome(ngx_http_request_t *r,
                                     struct ngx_http_hivemind_outcome *outcome,
                                     const struct ngx_hivemind_peer *peer);
/* Returns the outcome of the last upstream with `hivemind` that `r` has entered, or NULL. */
struct ngx_http_hivemind_outcome *ngx_http_hivemind_find_last_outcome(const ngx_http_request_t *r);
/* Returns the outcome that $hivemind_reason describes, or nullptr. */
const struct ngx_http_hivemind_outcome *
ngx_http_hivemind_find_first_outcome(const ngx_http_request_t *r);
/* Returns the newest outcome of `r` if it has a reason, and no `error_page` has taken over since.
 * Otherwise returns nullptr. */
struct ngx_http_hivemind_outcome *
ngx_http_hivemind_find_unhandled_error(const ngx_http_request_t *r);
/* Records the end of an attempt. `has_failed` is true if nginx discards the attempt as a failure.
 */
void ngx_http_hivemind_record_attempt(struct ngx_http_hivemind_outcome *outcome,
                                      const ngx_http_upstream_t *upstream, bool has_failed);
/* Counts an attempt for its endpoint. Call before ngx_hivemind_end_try. */
void ngx_http_hivemind_count_attempt(struct ngx_http_hivemind_outcome *outcome,
                                     const ngx_http_upstream_t *upstream, enum hm_try_outcome end);
/* Tells all workers that the endpoint has begun the response of an attempt that is still in flight.
 * ngx_http_hivemind_count_attempt does the same for an attempt that has ended. */
void ngx_http_hivemind_note_response(const struct ngx_hivemind_peer *peer,
                                     const ngx_http_upstream_state_t *state);
/* Returns true if the attempt in flight has lasted 5 s, and its endpoint has begun no response for
 * any worker in the last 5 s. */
bool ngx_http_hivemind_seems_hung(const struct ngx_hivemind_peer *peer);
/* Records why a request is refused before it reaches an upstream, and returns the HTTP status. */
ngx_int_t ngx_http_hivemind_refuse(ngx_http_request_t *r, enum ngx_hivemind_reason reason);
/* Likewise for the pause of a service, and shows `message` on the error page. The function copies
 * its arguments. The message is plain text in UTF-8, and may be empty. */
ngx_int_t ngx_http_hivemind_refuse_as_paused(ngx_http_request_t *r, const struct hm_name *service,
                                             struct hm_bytes message);
/* Returns the service that an upstream has selected, or else the paused service; may be empty. */
ngx_str_t ngx_http_hivemind_get_outcome_service(const struct ngx_http_hivemind_outcome *outcome);
/* Counts an error of a service for a request that nginx's own configuration has kept from every
 * upstream. The name must come from the routing table. */
void ngx_http_hivemind_count_configuration_error(const struct hm_name *service);

/* The handlers of $hivemind_reason and $hivemind_service. If `error_page` has given a request
 * several outcomes, they describe the first outcome. */
ngx_int_t ngx_http_hivemind_get_reason(ngx_http_request_t *r, ngx_http_variable_value_t *v,
                                       uintptr_t data);
ngx_int_t ngx_http_hivemind_get_service(ngx_http_request_t *r, ngx_http_variable_value_t *v,
                                        uintptr_t data);

#pragma GCC visibility pop
