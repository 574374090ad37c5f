/* Shared by the load generators: clients with one open request each, over a few connections, in one
 * thread. Measures and prints the duration of the requests. A protocol defines requests and
 * answers. */
#pragma once

#include "core/base/bytes.h"

#include <stdbool.h>
#include <stdint.h>

struct load;

/* One connection. The protocol stores its state in `session`. */
struct load_link {
    struct load *load;
    void *session;
    struct hm_buf out; /* written as soon as the socket is writable */
    size_t out_at;
    int fd;
    bool waits; /* waiting for the socket to become writable */
};

struct load_protocol {
    const char *usage; /* the protocol's verbs, for --help */
    /* Selects the operation for load->verb. Returns false if the verb is unknown. */
    bool (*choose)(struct load *load);
    void (*open)(struct load_link *link);
    /* Queues the client's next request, which may be buffered until flush. load->turns[client]
     * is different for each request. */
    void (*request)(struct load_link *link, uint32_t client);
    /* Calls load_done for each response. Returns false if the peer violates the protocol. */
    bool (*received)(struct load_link *link, struct hm_bytes bytes);
    void (*flush)(struct load_link *link); /* appends pending output to link->out; may be NULL */
    void (*close)(struct load_link *link);
};

struct load_answer {
    uint64_t took_ns;
    uint64_t at_ns;
};

struct load {
    const struct load_protocol *protocol;
    void *context; /* the protocol's state */
    const char *verb;
    const char *run; /* key prefix that is unique to this run */
    char *const *targets;
    uint32_t target_count;
    uint32_t clients;
    uint32_t connections;
    uint32_t value_bytes;
    uint32_t warm_up_ms;
    uint32_t run_ms;
    bool failover; /* failed requests are retried at the next target */
    uint8_t *value;
    uint64_t *turns; /* by client: completed requests */
    struct load_link *links;
    uint32_t target; /* the target for new links */
    int epoll;
    uint64_t *sent_at_ns; /* by client; 0: no request is in flight */
    bool *again;          /* by client: its request failed and is to be repeated */
    uint64_t from_ns;     /* start of the measurement */
    uint64_t until_ns;
    uint64_t last_ns; /* time of the latest response */
    uint64_t gap_ns;  /* longest time between two answers */
    uint64_t all;     /* number of responses, including the warm-up */
    uint64_t failures;
    struct load_answer *answers; /* the measured responses */
    size_t answer_count;
};

/* Parses the command line, runs, prints one line of JSON. The exit code: 1 when nothing could be
 * measured, 2 for a wrong command line. */
int load_main(const struct load_protocol *protocol, int argc, char **argv);

/* Completes the client's request. `why` is the error, or NULL on success. */
void load_done(struct load *load, uint32_t client, const char *why);
