/* Two transports on loopback, and unauthenticated peers that connect to them. */
#pragma once

#include "core/base/hash.h"
#include "core/base/memory.h"
#include "core/base/random.h"
#include "core/io/transport/transport_internal.h"
#include "tests/unit/test.h"

#include <hivemind/system.h>

#include <stdio.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <unistd.h>

/* The deadline of a test. Under emulation, a flood of handshakes can take more than 20 seconds. */
#define GUARD_MS 60000

/* One transport, and the events that it has reported. */
struct end {
    struct hm_transport *transport;
    struct hm_addr addr;
    struct hm_node_key key; /* see give_key */
    struct hm_id id;
    size_t datagrams;
    size_t payloads; /* payloads received over streams */
    size_t bytes;
    uint32_t crc; /* checksum of all stream payloads, in order */
    uint64_t cluster;
    enum hm_seal_form form;
    struct hm_id signer; /* signer of the last payload */
    struct hm_buf last;
    size_t ups;
    size_t downs;
    enum hm_status why;
    size_t refusals;
    struct hm_addr about;
    hm_ms answer_ms; /* how long each payload keeps the thread busy */
};

/* An event loop, two endpoints, and a timer that fails the test if a wait does not finish. */
struct world {
    uv_loop_t loop;
    uv_timer_t guard;
    bool late;
    struct end a;
    struct end b;
};

static const struct hm_key ours = {{1}};
static const struct hm_key theirs = {{2}};

static inline void on_received(void *context, const struct hm_addr *from, bool stream,
                               uint64_t cluster, enum hm_seal_form form, struct hm_bytes payload)
{
    struct end *end = context;
    end->form = form;
    end->signer = hm_transport_signer(end->transport);
    assert_true(!hm_addr_is_none(from));
    end->cluster = cluster;
    if (stream) {
        end->payloads++;
        end->bytes += payload.size;
        end->crc = hm_crc32c(end->crc, payload);
    } else {
        end->datagrams++;
    }
    hm_buf_clear(&end->last);
    hm_buf_append(&end->last, payload.data, payload.size);
    for (hm_ms until = hm_now_ms() + end->answer_ms; hm_now_ms() < until;) {
    }
}

static inline void on_up(void *context, const struct hm_addr *addr)
{
    struct end *end = context;
    end->ups++;
    end->about = *addr;
}

static inline void on_down(void *context, const struct hm_addr *addr, enum hm_status why)
{
    struct end *end = context;
    end->downs++;
    end->about = *addr;
    end->why = why;
}

static inline void on_refused(void *context, const struct hm_addr *addr)
{
    struct end *end = context;
    end->refusals++;
    end->about = *addr;
}

static inline void start_at(struct world *world, struct end *end, const struct hm_key *key,
                            const char *where, const struct hm_transport_limits *limits)
{
    const struct hm_transport_events events = {end, on_received, on_up, on_down, on_refused};
    struct hm_sockets sockets;
    struct hm_buf error = {0};
    struct hm_addr addr;
    assert_true(hm_addr_parse(where, 0, &addr));
    assert_int_equal(hm_sockets_open(&addr, &sockets, &error), HM_OK);
    end->transport = hm_transport_new(&world->loop, &sockets, key, limits, &events);
    end->addr = sockets.addr;
    assert_int_not_equal(end->addr.port, 0);
}

static inline void start(struct world *world, struct end *end, const struct hm_key *key,
                         const struct hm_transport_limits *limits)
{
    start_at(world, end, key, "127.0.0.1", limits);
}

static inline void on_guard(uv_timer_t *guard)
{
    struct world *world = guard->data;
    world->late = true;
}

static inline void world_init(struct world *world)
{
    memset(world, 0, sizeof *world);
    assert_int_equal(uv_loop_init(&world->loop), 0);
    uv_timer_init(&world->loop, &world->guard);
    world->guard.data = world;
    uv_timer_start(&world->guard, on_guard, GUARD_MS, 0);
}

/* Starts two endpoints with the same key. */
static inline void world_start(struct world *world, const struct hm_transport_limits *limits)
{
    world_init(world);
    start(world, &world->a, &ours, limits);
    start(world, &world->b, &ours, limits);
}

static inline void world_fini(struct world *world)
{
    struct end *ends[] = {&world->a, &world->b};
    for (size_t i = 0; i < 2; i++) {
        hm_transport_free(ends[i]->transport);
        hm_buf_fini(&ends[i]->last);
    }
    uv_close((uv_handle_t *)&world->guard, NULL);
    uv_run(&world->loop, UV_RUN_DEFAULT);
    assert_int_equal(uv_loop_close(&world->loop), 0);
}

/* Runs the loop until the condition is true. */
#define UNTIL(world, claim)                         \
    while (!(claim)) {                              \
        uv_run(&(world)->loop, UV_RUN_ONCE);        \
        if ((world)->late) {                        \
            fail_msg("waited in vain: %s", #claim); \
        }                                           \
    }

/* Sends to any node at an address. */
static inline void send_bytes(struct hm_transport *from, const struct hm_addr *to, bool stream,
                              struct hm_bytes payload)
{
    hm_transport_send_to(from, &(struct hm_receiver){.addr = *to}, stream, false, payload);
}

static inline void send_text(struct end *from, const struct hm_addr *to, bool stream,
                             const char *text)
{
    send_bytes(from->transport, to, stream, hm_bytes_of_text(text));
}

/* Gives a started endpoint the node key with this number. */
static inline void give_key(struct end *end, uint8_t number)
{
    hm_node_key_init(&end->key, (uint8_t[HM_KEY_BYTES]){number});
    end->id = hm_node_key_name(&end->key, (struct hm_id){{1}});
    hm_transport_set_self(end->transport, &end->id);
    hm_transport_sign(end->transport, &end->key);
}

enum way { IN_FULL, BRIEFLY, BY_STREAM };

/* Sends from one node to the node with this id and address. */
static inline void send_as_node(struct end *from, struct hm_receiver to, enum way way,
                                const char *text)
{
    HM_LOCAL(hm_buf, payload);
    hm_buf_append(&payload, from->id.bytes, sizeof from->id.bytes);
    hm_put_u8(&payload, 0);
    hm_buf_append_text(&payload, text);
    hm_transport_send_to(from->transport, &to, way == BY_STREAM, way == BRIEFLY,
                         hm_buf_view(&payload));
}

static inline struct hm_receiver node_at(const struct end *end)
{
    return (struct hm_receiver){end->addr, end->id};
}

static inline bool last_is(const struct end *end, const char *text)
{
    return hm_bytes_equal(hm_buf_view(&end->last), hm_bytes_of_text(text));
}

/* Returns a blocking socket of an unauthenticated peer, connected to an endpoint. */
static inline int connect_plain_socket(const struct hm_addr *to, int type)
{
    struct sockaddr_storage name;
    int fd = socket(AF_INET, type | SOCK_CLOEXEC, 0);
    socklen_t size = hm_socket_address(to, AF_INET, &name);
    assert_true(fd >= 0);
    assert_int_equal(connect(fd, (struct sockaddr *)&name, size), 0);
    return fd;
}

static inline void put(int fd, struct hm_bytes bytes)
{
    assert_int_equal(send(fd, bytes.data, bytes.size, MSG_NOSIGNAL), (ssize_t)bytes.size);
}

static inline bool is_closed(int fd)
{
    uint8_t byte;
    return recv(fd, &byte, 1, MSG_DONTWAIT) == 0;
}
