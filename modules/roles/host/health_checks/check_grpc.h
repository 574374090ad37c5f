/* One call of the gRPC health service over HTTP/2 (RFC 9113, section 3). The call does
 * no I/O: the caller passes the received bytes, sends the output, and limits the time. */
#pragma once

#include "core/base/bytes.h"

/* The most that a server may send in one call, and the largest size of its decompressed header
 * fields. This limit bounds the memory, the CPU time and the output of a call. */
#define HM_GRPC_RECEIVED_BYTES_MAX (16u << 10)

enum hm_grpc_progress {
    HM_GRPC_MORE, /* more bytes are needed */
    HM_GRPC_SERVING,
    HM_GRPC_FAILED, /* see hm_grpc_call_failure_reason */
};

struct hm_grpc_call;

/* Starts a call, and appends the first bytes to send to `output`. `service` is empty for the health
 * of the whole server. Returns NULL, with a static text in `why`, if nghttp2 is not installed. */
struct hm_grpc_call *hm_grpc_call_new(const char *authority, const char *service, bool uses_tls,
                                      struct hm_buf *output, const char **why);
/* Accepts NULL. */
void hm_grpc_call_free(struct hm_grpc_call *call);

/* Processes the next received bytes, in pieces of any size, and appends the bytes to send to
 * `output`. Must not be called again after a result other than HM_GRPC_MORE. */
enum hm_grpc_progress hm_grpc_call_read(struct hm_grpc_call *call, struct hm_bytes received,
                                        struct hm_buf *output);
/* Returns the reason after HM_GRPC_FAILED, and otherwise "". The call owns the text. */
const char *hm_grpc_call_failure_reason(struct hm_grpc_call *call);
/* Fails an unfinished call whose connection has ended for the reason `cause`, and returns the
 * reason for the user. The call owns the text. */
const char *hm_grpc_call_explain_disconnect(struct hm_grpc_call *call, const char *cause);
