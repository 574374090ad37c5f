/* A minimal HTTP client for probing servers. */
#pragma once

#include "core/base/ids.h"

struct hm_http_reply {
    uint16_t code;
    bool json;  /* its body is JSON; error pages of a web server are not */
    bool loops; /* nginx rejected the request because of a proxy loop */
};

/* Sends one GET request for `host` and `path` to `server`. Returns HM_OK for any response,
 * HM_UNREACHABLE (nothing listens), HM_TIMEOUT, or HM_BAD_BYTES (the response is not HTTP). */
HM_MUST_USE enum hm_status hm_http_probe_status(const struct hm_addr *server, const char *host,
                                                const char *path, uint32_t timeout_ms,
                                                struct hm_http_reply *out);
/* Reads the first bytes of an answer; false: it is not HTTP. */
bool hm_http_probe_read_reply(struct hm_bytes reply, struct hm_http_reply *out);
