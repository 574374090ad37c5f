/* A thread that answers over UDP. Receives and sends datagrams in batches. */
#pragma once

#include "dns_processor/server/query_handler.h"

#include <pthread.h>

struct hm_dns_udp {
    pthread_t thread;
    struct hm_dns_answerer answerer;
    int *fds;              /* non-blocking sockets, one for each address */
    struct hm_addr *addrs; /* the bound address of each socket */
    size_t fd_count;
    int stop_fd; /* becomes readable when the thread is to end */
    /* Set before stop_fd becomes readable, because a busy thread never waits for stop_fd. */
    const bool *stopping;
    /* Set before `stopping` if the thread is to close its sockets at the end. */
    const bool *closing;
};

/* Sends an answer from another thread. The socket must still be open. */
void hm_dns_udp_send(const struct hm_dns_return_path *to, struct hm_bytes message);

/* Thread entry point. `argument` is a struct hm_dns_udp. */
void *hm_dns_udp_run(void *argument);
