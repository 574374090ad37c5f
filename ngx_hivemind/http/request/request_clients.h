/* The clients that an HTTP request names. */
#pragma once

#include "ngx_hivemind/common/client_addresses.h"

#include <ngx_http.h>

#pragma GCC visibility push(hidden)

/* Returns true if the connection and every client in the forwarding headers pass the test. A forged
 * header can thus only deny access. */
[[nodiscard]] bool ngx_http_hivemind_test_clients(ngx_http_request_t *r,
                                                  ngx_hivemind_client_test *test,
                                                  const void *context);

#pragma GCC visibility pop
