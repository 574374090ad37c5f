/* The thread that serves DNS over TCP, with query pipelining (RFC 7766). */
#pragma once

#include "dns_processor/server/query_handler.h"

#include <pthread.h>

/* An answer from another thread. */
struct hm_dns_tcp_delayed_answer {
    uint32_t slot;
    uint64_t connection;
    struct hm_buf message; /* the response, preceded by its length */
};

struct hm_dns_tcp {
    pthread_t thread;
    struct hm_dns_answerer answerer;
    int *fds; /* listening sockets, one for each address */
    size_t fd_count;
    int stop_fd; /* becomes readable when the thread is to end */
    unsigned connections_max;
    unsigned idle_ms;
    uint64_t accepted; /* number of connections since the start */

    /* Becomes readable when other threads have queued responses; -1 if updates are disabled. */
    int delayed_fd;
    pthread_mutex_t delayed_lock; /* protects the fields below */
    struct hm_dns_tcp_delayed_answer *delayed_answers;
    size_t delayed_count;
};

/* Sends an answer from another thread. Does nothing if the connection was closed. */
void hm_dns_tcp_send(struct hm_dns_tcp *tcp, const struct hm_dns_return_path *to,
                     struct hm_bytes message);
/* Frees the answers that were not sent, when the thread has ended. */
void hm_dns_tcp_drop_delayed(struct hm_dns_tcp *tcp);

/* Thread entry point. `argument` is a struct hm_dns_tcp. */
void *hm_dns_tcp_run(void *argument);
