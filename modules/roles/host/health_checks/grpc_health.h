/* The messages and status codes of the gRPC health checking protocol, grpc.health.v1
 * (doc/health-checking.md and doc/PROTOCOL-HTTP2.md of the gRPC project). */
#pragma once

#include "core/base/bytes.h"

#define HM_GRPC_HEALTH_PATH "/grpc.health.v1.Health/Check"

/* The parts of a complete HTTP/2 response. A field that was not received is empty. */
struct hm_grpc_response {
    struct hm_buf http_status;
    struct hm_buf grpc_status;
    struct hm_buf grpc_message; /* percent-encoded */
    struct hm_buf body;
};

void hm_grpc_response_fini(struct hm_grpc_response *response);

/* Appends the body of a request for the health of `service`; empty: of the whole server. */
void hm_grpc_health_write_request(const char *service, struct hm_buf *out);
/* Returns true if the response reports SERVING. Otherwise appends the reason to `why`, as at most
 * 200 printable ASCII characters without quotation marks. */
HM_MUST_USE bool hm_grpc_health_is_serving(const struct hm_grpc_response *response,
                                           struct hm_buf *why);
