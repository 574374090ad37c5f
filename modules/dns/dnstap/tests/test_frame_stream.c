/* Tests Frame Streams output from several threads to one receiver.
 * modules/dns/dnstap/tests/test_dnstap.py uses real receivers. */
#include "core/base/memory.h"
#include "dns_processor/wire/packet.h"
#include "modules/dns/dnstap/frame_stream.h"
#include "tests/unit/test.h"

#include <errno.h>
#include <pthread.h>
#include <stdio.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#define WRITERS  3u
#define FRAMES   60000u /* per writer: more than a ring buffer holds */
#define BODY_MAX 64u
#define CONTENT  "test"
#define CONTROL  24u /* size of a control frame with CONTENT as its type */

struct writer {
    struct hm_frame_stream *stream;
    unsigned number;
    pthread_t thread;
};

/* Writer thread. Each frame has the writer's number, the frame's number, and bytes derived from
 * both. */
static void *write_frames(void *argument)
{
    const struct writer *writer = argument;
    for (uint32_t i = 0; i < FRAMES; i++) {
        uint8_t head[8];
        uint8_t body[BODY_MAX];
        hm_dns_put32(head, writer->number);
        hm_dns_put32(head + 4, i);
        memset(body, (int)(i + writer->number), sizeof body);
        hm_frame_stream_put(writer->stream, writer->number, (struct hm_bytes){head, sizeof head},
                            (struct hm_bytes){body, i % BODY_MAX});
    }
    return NULL;
}

static void receive(int fd, void *out, size_t size)
{
    assert_int_equal(recv(fd, out, size, MSG_WAITALL), size);
}

/* Reads `count` frames, and checks that each is complete and in its writer's order. */
static void receive_frames(int fd, uint64_t count)
{
    uint32_t next[WRITERS] = {0};
    for (uint64_t i = 0; i < count; i++) {
        uint8_t frame[8 + BODY_MAX];
        uint8_t length[4];
        receive(fd, length, sizeof length);
        size_t size = hm_dns_get32(length);
        assert_in_range(size, 8, sizeof frame);
        receive(fd, frame, size);
        uint32_t writer = hm_dns_get32(frame);
        uint32_t number = hm_dns_get32(frame + 4);
        assert_true(writer < WRITERS && number >= next[writer] && number < FRAMES);
        next[writer] = number + 1;
        assert_int_equal(size - 8, number % BODY_MAX);
        for (size_t at = 8; at < size; at++) {
            assert_int_equal(frame[at], (uint8_t)(number + writer));
        }
    }
}

/* While the receiver is not reading, frames are dropped and counted. All other frames arrive. */
TEST(test_frames_are_complete)
{
    static const uint8_t accept_all[] = {0, 0, 0, 0, 0, 0, 0, 4, 0, 0, 0, 1};
    static const uint8_t stop[] = {0, 0, 0, 0, 0, 0, 0, 4, 0, 0, 0, 3};
    uint8_t control[CONTROL];
    struct sockaddr_un name = {.sun_family = AF_UNIX};
    struct writer writers[WRITERS];
    int listener = socket(AF_UNIX, SOCK_STREAM, 0);
    snprintf(name.sun_path, sizeof name.sun_path, "/tmp/hm-frames.%d", (int)getpid());
    assert_int_equal(bind(listener, (struct sockaddr *)&name, sizeof name), 0);
    assert_int_equal(listen(listener, 1), 0);
    struct hm_frame_stream *stream = hm_frame_stream_new(
        &(struct hm_frame_receiver){.path = name.sun_path, .content = CONTENT}, WRITERS);
    assert_int_equal(hm_frame_stream_error(stream), EINPROGRESS);
    assert_true(hm_frame_stream_start(stream));
    int fd = accept(listener, NULL, NULL);
    receive(fd, control, CONTROL);
    assert_int_equal(send(fd, accept_all, sizeof accept_all, 0), sizeof accept_all);
    receive(fd, control, CONTROL);
    for (unsigned i = 0; i < WRITERS; i++) {
        writers[i] = (struct writer){stream, i, 0};
        assert_int_equal(pthread_create(&writers[i].thread, NULL, write_frames, &writers[i]), 0);
    }
    for (unsigned i = 0; i < WRITERS; i++) {
        assert_int_equal(pthread_join(writers[i].thread, NULL), 0);
    }
    uint64_t lost = hm_frame_stream_lost(stream);
    assert_in_range(lost, 1, WRITERS * FRAMES - 1);
    receive_frames(fd, WRITERS * FRAMES - lost);
    hm_frame_stream_free(stream);
    receive(fd, control, sizeof stop);
    assert_memory_equal(control, stop, sizeof stop);
    close(fd);
    close(listener);
    unlink(name.sun_path);
}
