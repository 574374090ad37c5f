#include "modules/roles/host/health_checks/check_grpc.h"

#include "modules/roles/host/health_checks/grpc_health.h"
#include "modules/roles/host/health_checks/nghttp2_library.h"

#define LIBRARY "libnghttp2.so.14"

#define TOO_LONG "the gRPC response is too long"

struct hm_grpc_call {
    struct hm_nghttp2 library;
    nghttp2_session *session;
    int32_t stream; /* the only stream of the session */
    enum hm_grpc_progress progress;
    bool uses_tls;
    bool has_settings; /* the server's SETTINGS frame has arrived, so the server uses HTTP/2 */
    struct hm_buf request_body;
    size_t request_bytes_sent; /* <= request_body.size */
    size_t received_bytes;     /* <= HM_GRPC_RECEIVED_BYTES_MAX */
    size_t header_bytes;       /* size of the received header fields after decompression */
    struct hm_grpc_response response;
    struct hm_buf why;
};

/* Records a failure, unless the call already has a result. */
static void fail_call(struct hm_grpc_call *call, const char *why, const char *detail)
{
    if (call->progress == HM_GRPC_MORE) {
        call->progress = HM_GRPC_FAILED;
        hm_buf_printf(&call->why, "%s%s%s", why, detail ? ": " : "", detail ? detail : "");
    }
}

/* ---- callbacks of nghttp2 ---- */

static ssize_t provide_request_body(nghttp2_session *, int32_t, uint8_t *into, size_t capacity,
                                    uint32_t *flags, nghttp2_data_source *, void *user)
{
    struct hm_grpc_call *call = user;
    size_t size = hm_min(call->request_body.size - call->request_bytes_sent, capacity);
    memcpy(into, call->request_body.data + call->request_bytes_sent, size);
    call->request_bytes_sent += size;
    if (call->request_bytes_sent == call->request_body.size) {
        *flags |= NGHTTP2_DATA_FLAG_EOF;
    }
    return (ssize_t)size;
}

/* Returns the buffer for a header field, or NULL if the field does not affect the result. */
static struct hm_buf *find_field(struct hm_grpc_response *response, struct hm_bytes name)
{
    if (hm_text_is(name, ":status")) {
        return &response->http_status;
    }
    if (hm_text_is(name, "grpc-status")) {
        return &response->grpc_status;
    }
    return hm_text_is(name, "grpc-message") ? &response->grpc_message : NULL;
}

static int on_header(nghttp2_session *, const nghttp2_frame *frame, const uint8_t *name,
                     size_t name_size, const uint8_t *value, size_t value_size, uint8_t, void *user)
{
    struct hm_grpc_call *call = user;
    /* One received byte can refer to a field of 4 KiB in the compression table. */
    call->header_bytes += name_size + value_size;
    if (call->header_bytes > HM_GRPC_RECEIVED_BYTES_MAX) {
        fail_call(call, TOO_LONG, NULL);
        return NGHTTP2_ERR_CALLBACK_FAILURE;
    }
    struct hm_buf *field = find_field(&call->response, (struct hm_bytes){name, name_size});
    if (field && frame->hd.type == NGHTTP2_HEADERS && frame->hd.stream_id == call->stream) {
        hm_buf_set(field, (struct hm_bytes){value, value_size});
    }
    return 0;
}

static int on_data(nghttp2_session *, uint8_t, int32_t stream, const uint8_t *data, size_t size,
                   void *user)
{
    struct hm_grpc_call *call = user;
    if (stream == call->stream) {
        hm_buf_append(&call->response.body, data, size);
    }
    return 0;
}

static int on_frame(nghttp2_session *, const nghttp2_frame *frame, void *user)
{
    struct hm_grpc_call *call = user;
    const nghttp2_frame_hd *header = &frame->hd;
    bool ends_stream = (header->type == NGHTTP2_HEADERS || header->type == NGHTTP2_DATA) &&
                       header->flags & NGHTTP2_FLAG_END_STREAM;
    if (header->type == NGHTTP2_SETTINGS) {
        call->has_settings = true;
    } else if (header->type == NGHTTP2_GOAWAY && frame->goaway.last_stream_id < call->stream) {
        fail_call(call, "the server refused the call with GOAWAY",
                  call->library.nghttp2_http2_strerror(frame->goaway.error_code));
    } else if (ends_stream && header->stream_id == call->stream && call->progress == HM_GRPC_MORE) {
        bool is_serving = hm_grpc_health_is_serving(&call->response, &call->why);
        call->progress = is_serving ? HM_GRPC_SERVING : HM_GRPC_FAILED;
    }
    return 0;
}

/* Either the server has reset the stream, or nghttp2 has, because the response is malformed. */
static int on_stream_close(nghttp2_session *, int32_t stream, uint32_t error_code, void *user)
{
    struct hm_grpc_call *call = user;
    if (stream == call->stream) {
        fail_call(call, "the HTTP/2 stream was reset",
                  call->library.nghttp2_http2_strerror(error_code));
    }
    return 0;
}

/* ---- the session ---- */

static bool load_library(struct hm_nghttp2 *out)
{
    static const char *const names[] = {HM_NGHTTP2_FUNCTIONS(HM_LIBRARY_NAME)};
    if (&hm_linked_nghttp2) {
        *out = hm_linked_nghttp2;
        return true;
    }
    return hm_load_library(LIBRARY, names, HM_COUNT(names), out);
}

static bool open_session(struct hm_grpc_call *call)
{
    const struct hm_nghttp2 *library = &call->library;
    const nghttp2_settings_entry no_push = {NGHTTP2_SETTINGS_ENABLE_PUSH, 0};
    nghttp2_session_callbacks *callbacks;
    if (library->nghttp2_session_callbacks_new(&callbacks) != 0) {
        return false;
    }
    library->nghttp2_session_callbacks_set_on_header_callback(callbacks, on_header);
    library->nghttp2_session_callbacks_set_on_data_chunk_recv_callback(callbacks, on_data);
    library->nghttp2_session_callbacks_set_on_frame_recv_callback(callbacks, on_frame);
    library->nghttp2_session_callbacks_set_on_stream_close_callback(callbacks, on_stream_close);
    nghttp2_session *session;
    bool is_open = library->nghttp2_session_client_new(&session, callbacks, call) == 0;
    library->nghttp2_session_callbacks_del(callbacks);
    call->session = is_open ? session : NULL;
    return is_open &&
           library->nghttp2_submit_settings(session, NGHTTP2_FLAG_NONE, &no_push, 1) == 0;
}

/* nghttp2 copies both texts, and does not change them. */
static nghttp2_nv make_field(const char *name, const char *value)
{
    return (nghttp2_nv){(uint8_t *)name, (uint8_t *)value, strlen(name), strlen(value),
                        NGHTTP2_NV_FLAG_NONE};
}

static bool submit_request(struct hm_grpc_call *call, const char *authority, const char *service)
{
    const nghttp2_data_provider body = {.read_callback = provide_request_body};
    const nghttp2_nv fields[] = {
        make_field(":method", "POST"),
        make_field(":scheme", call->uses_tls ? "https" : "http"),
        make_field(":path", HM_GRPC_HEALTH_PATH),
        make_field(":authority", authority),
        make_field("te", "trailers"),
        make_field("content-type", "application/grpc"),
        make_field("user-agent", "hivemind-check"),
    };
    hm_grpc_health_write_request(service, &call->request_body);
    call->stream = call->library.nghttp2_submit_request(call->session, NULL, fields,
                                                        HM_COUNT(fields), &body, NULL);
    return call->stream > 0;
}

/* Appends the pending frames to `output`. Returns false if the session has failed. */
static bool collect_output(struct hm_grpc_call *call, struct hm_buf *output)
{
    const uint8_t *data;
    ssize_t size;
    while ((size = call->library.nghttp2_session_mem_send(call->session, &data)) > 0) {
        hm_buf_append(output, data, (size_t)size);
    }
    return size == 0;
}

struct hm_grpc_call *hm_grpc_call_new(const char *authority, const char *service, bool uses_tls,
                                      struct hm_buf *output, const char **why)
{
    struct hm_grpc_call *call = hm_alloc(1, sizeof *call);
    call->uses_tls = uses_tls;
    if (!load_library(&call->library)) {
        *why = "gRPC checks require nghttp2 (" LIBRARY "): install it (Debian: libnghttp2-14)";
    } else if (!open_session(call) || !submit_request(call, authority, service) ||
               !collect_output(call, output)) {
        *why = "cannot create an nghttp2 session";
    } else {
        return call;
    }
    hm_grpc_call_free(call);
    return NULL;
}

void hm_grpc_call_free(struct hm_grpc_call *call)
{
    if (!call) {
        return;
    }
    if (call->session) {
        call->library.nghttp2_session_del(call->session);
    }
    hm_buf_fini(&call->request_body);
    hm_grpc_response_fini(&call->response);
    hm_buf_fini(&call->why);
    hm_free(call);
}

static const char *explain_missing_http2(const struct hm_grpc_call *call)
{
    return call->uses_tls
               ? "the server does not use HTTP/2 with TLS"
               : "the server does not use cleartext HTTP/2, and may require TLS or HTTP/1";
}

enum hm_grpc_progress hm_grpc_call_read(struct hm_grpc_call *call, struct hm_bytes received,
                                        struct hm_buf *output)
{
    const struct hm_nghttp2 *library = &call->library;
    HM_ASSERT(call->progress == HM_GRPC_MORE);
    size_t size = hm_min(received.size, HM_GRPC_RECEIVED_BYTES_MAX - call->received_bytes);
    call->received_bytes += size;
    bool is_usable = library->nghttp2_session_mem_recv(call->session, received.data, size) >= 0 &&
                     collect_output(call, output) &&
                     library->nghttp2_session_want_read(call->session);
    if (!is_usable) {
        fail_call(call,
                  call->has_settings ? "the server violated the HTTP/2 protocol"
                                     : explain_missing_http2(call),
                  NULL);
        return call->progress;
    }
    if (call->received_bytes == HM_GRPC_RECEIVED_BYTES_MAX) {
        fail_call(call, TOO_LONG, NULL);
    }
    if (call->progress != HM_GRPC_MORE &&
        library->nghttp2_session_terminate_session(call->session, NGHTTP2_NO_ERROR) == 0) {
        (void)collect_output(call, output);
    }
    return call->progress;
}

const char *hm_grpc_call_failure_reason(struct hm_grpc_call *call)
{
    return hm_buf_text(&call->why);
}

const char *hm_grpc_call_explain_disconnect(struct hm_grpc_call *call, const char *cause)
{
    fail_call(call, cause, call->has_settings ? NULL : explain_missing_http2(call));
    return hm_grpc_call_failure_reason(call);
}
