/* The functions of nghttp2 that gRPC checks use. All of them exist in nghttp2 1.43. A node loads
 * the library when its first gRPC check runs, so that other nodes neither need the library nor pay
 * for its memory. */
#pragma once

#include "core/io/os/library_loader.h"

#include <nghttp2/nghttp2.h>

#define HM_NGHTTP2_FUNCTIONS(F)                                  \
    F(nghttp2_http2_strerror)                                    \
    F(nghttp2_session_callbacks_del)                             \
    F(nghttp2_session_callbacks_new)                             \
    F(nghttp2_session_callbacks_set_on_data_chunk_recv_callback) \
    F(nghttp2_session_callbacks_set_on_frame_recv_callback)      \
    F(nghttp2_session_callbacks_set_on_header_callback)          \
    F(nghttp2_session_callbacks_set_on_stream_close_callback)    \
    F(nghttp2_session_client_new)                                \
    F(nghttp2_session_del)                                       \
    F(nghttp2_session_mem_recv)                                  \
    F(nghttp2_session_mem_send)                                  \
    F(nghttp2_session_terminate_session)                         \
    F(nghttp2_session_want_read)                                 \
    F(nghttp2_submit_request)                                    \
    F(nghttp2_submit_settings)

struct hm_nghttp2 {
    HM_NGHTTP2_FUNCTIONS(HM_LIBRARY_MEMBER)
};

/* Defined only in the static program, which cannot load a library and links nghttp2 instead. In
 * all other programs, the address of this object is NULL. */
extern const struct hm_nghttp2 hm_linked_nghttp2 __attribute__((weak));
