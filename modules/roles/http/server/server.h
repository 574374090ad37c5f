/* An HTTP/1.1 server on one listening socket: libmicrohttpd in a thread of its own, with limits for
 * the size and duration of requests. It does not depend on nodes, routes or rights.
 *
 * The functions of struct hm_http_service are called in that thread, for one request at a time. A
 * request that cannot be answered at once is suspended, and does not block the thread.
 * hm_http_resume, which any thread may call, continues it. */
#pragma once

#include "core/base/bytes.h"

#include <sys/queue.h>
#include <sys/types.h>

#define HM_HTTP_ANSWERS_BYTES_MAX (64u << 20) /* size of all requests together */

struct MHD_Connection;
struct
    /* Reference counted by libmicrohttpd; one response can answer any number of requests. */
    MHD_Response;
struct hm_http_server;

/* The size of a response that several requests share. It counts once toward
 * HM_HTTP_ANSWERS_BYTES_MAX while it is being sent to any client. For the HTTP thread only. */
struct hm_http_shared_size;

/* A request that was received completely. */
struct hm_http_request {
    void *user; /* data of the service; NULL at first */
    const char *method;
    char *target; /* path and query as the client sent them */
    char *token;  /* removed from the target, to keep it out of logs and caches */
    struct hm_buf body;
    size_t answer_bytes; /* size of an answer that was made for this request, or of the beginning of
                            a stream; set before hm_http_reply */
    /* Replaces `answer_bytes` for a shared response. Must be valid during hm_http_reply. */
    struct hm_http_shared_size *shared_size;
    /* The following fields are for server.c. */
    struct hm_http_server *server;
    struct MHD_Connection *connection;
    int fd; /* socket of the client */
    LIST_ENTRY(hm_http_request) waiting;
    uint64_t discarded;       /* dropped bytes of the body, beyond the limit */
    bool exceeds_body_budget; /* the limit on the total size of all bodies was exceeded */
    bool is_http_1_0;
    bool begun;
    bool replied;
    const struct hm_http_stream *stream; /* NULL unless the response is a stream */
    bool waits;
    bool resumed; /* hm_http_resume was called before the request was suspended */
};

/* A streaming response. */
struct hm_http_stream {
    const char *type; /* media type */
    /* Writes at most `capacity` bytes to `out`, and returns how many. 0: nothing yet, and `fill`
     * is called again after hm_http_resume. Below 0: the end. The server notices that a client has
     * gone only when it writes, so write something from time to time. */
    ssize_t (*fill)(struct hm_http_request *request, char *out, size_t capacity);
};

struct hm_http_service {
    void *context;
    /* Called before a large body is read. May reject the request based on its headers, or return
     * without responding. */
    void (*check_head)(void *context, struct hm_http_request *request);
    /* Answers the request, or returns without an answer: then the request is suspended, and `serve`
     * is called again after hm_http_resume. */
    void (*serve)(void *context, struct hm_http_request *request);
    /* Called at the end of each request whose `user` is set, answered or not: frees `user`. */
    void (*end)(void *context, struct hm_http_request *request);
    /* Returns the status to send instead of `status`, also for the server's own errors. May be
     * NULL. */
    unsigned (*map_status)(void *context, const struct hm_http_request *request, unsigned status);
};

/* Starts a server, and takes ownership of `listener` even on failure. Returns NULL, with a
 * message in `error`, on failure. */
struct hm_http_server *hm_http_server_start(int listener, const struct hm_http_service *service,
                                            struct hm_buf *error);
/* Closes all connections and stops the thread. Do not call hm_http_resume afterwards. Accepts
 * NULL. */
void hm_http_server_stop(struct hm_http_server *server);
unsigned hm_http_server_connections(const struct hm_http_server *server);

/* The value of a header, valid as long as the request; NULL: it is missing. */
const char *hm_http_header(const struct hm_http_request *request, const char *name);
/* The value of a cookie; NULL: it is missing. */
const char *hm_http_cookie(const struct hm_http_request *request, const char *name);
/* The address of the client, or of the last proxy. */
struct hm_addr hm_http_client(const struct hm_http_request *request);
/* Returns true if the client has closed or half-closed the connection. Callable from any thread,
 * until the request has a response. */
bool hm_http_has_left(const struct hm_http_request *request);
/* Continues a suspended request. Called from any thread. If the request is not suspended yet, it is
 * continued as soon as it is. */
void hm_http_resume(struct hm_http_request *request);

/* Makes a response from the bytes of `body`, which it takes over. `type` may be NULL. The caller
 * has to release the response. */
struct MHD_Response *hm_http_response(struct hm_buf *body, const char *type);
/* Makes a response from bytes that outlive it, such as constants. */
struct MHD_Response *hm_http_response_static(struct hm_bytes body);
/* Makes the response 304, for a client that already has the answer with this ETag. */
struct MHD_Response *hm_http_response_unchanged(const char *tag);
void hm_http_response_header(struct MHD_Response *response, const char *name, const char *value);
void hm_http_release(struct MHD_Response *response);
/* Answers the request. The response still belongs to the caller. */
void hm_http_reply(struct hm_http_request *request, unsigned status, struct MHD_Response *response);
/* Returns true if streams and suspended requests have used up their share of the connections;
 * the rest is reserved for short requests. If so, reject a request that would block. */
bool hm_http_is_at_stream_limit(const struct hm_http_request *request);
/* Returns true if unsent responses use more than half of their memory, and their clients have not
 * had five seconds to read them. A further large response would disconnect those clients. */
bool hm_http_is_congested(const struct hm_http_request *request);
/* Returns a reference that the caller must release. */
struct hm_http_shared_size *hm_http_shared_size_new(size_t bytes);
void hm_http_shared_size_release(struct hm_http_shared_size *size);
/* Releases the memory accounted to the start of a stream, once it has been sent. Call from
 * `fill`. */
void hm_http_stream_begun(struct hm_http_request *request);
/* Makes a response that is sent by `stream`, which must live as long as the request. Further
 * headers may be added to the response. */
struct MHD_Response *hm_http_stream(struct hm_http_request *request,
                                    const struct hm_http_stream *stream);
