/* Sends frames to a receiver with the Frame Streams protocol
 * (https://farsightsec.github.io/fstrm/), which dnstap uses. Writing threads put frames into ring
 * buffers, one for each thread; a thread of the stream sends them. It connects again after
 * errors. */
#pragma once

#include <hivemind/types.h>

struct hm_frame_stream;

struct hm_frame_receiver {
    const char *path;    /* path of a Unix socket; NULL: connect to `addr` */
    struct hm_addr addr; /* TCP address, used if `path` is NULL */
    const char *content; /* content type, at most 64 bytes; a constant */
};

/* Creates ring buffers for `writers` threads. Nothing is sent before hm_frame_stream_start. */
struct hm_frame_stream *hm_frame_stream_new(const struct hm_frame_receiver *to, unsigned writers);
/* Starts the sending thread unless it is running. Returns false if the thread cannot be started;
 * the caller may retry. */
bool hm_frame_stream_start(struct hm_frame_stream *stream);
/* Sends the remaining frames for at most 0.2 s, and frees the stream. */
void hm_frame_stream_free(struct hm_frame_stream *stream);

/* Adds a frame that consists of `head` and `body`. Never locks, allocates or waits: a frame that
 * does not fit is dropped and counted. Each writer number belongs to one thread. */
void hm_frame_stream_put(struct hm_frame_stream *stream, unsigned writer, struct hm_bytes head,
                         struct hm_bytes body);

/* Returns 0 if connected, EINPROGRESS before the first attempt has ended, otherwise the errno of
 * the last attempt. */
int hm_frame_stream_error(const struct hm_frame_stream *stream);
/* Returns the total number of dropped frames. */
uint64_t hm_frame_stream_lost(const struct hm_frame_stream *stream);
