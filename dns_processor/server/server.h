/* The DNS server: UDP worker threads with separate SO_REUSEPORT sockets, and one thread for TCP. */
#pragma once

#include "dns_processor/server/query_handler.h"
#include <hivemind/module.h>

#define HM_DNS_THREADS_MAX 64u

struct hm_dns_tsig_key;

struct hm_dns_server_config {
    const struct hm_dns_map *map;
    /* With 0.0.0.0 and ::, a response is sent from the query's destination address. */
    const struct hm_addr *listen;
    /* Number of `listen` addresses; port 0 selects any port that is free for UDP and TCP. */
    size_t listen_count;
    unsigned threads;     /* number of UDP threads, 1 .. HM_DNS_THREADS_MAX */
    uint16_t udp_payload; /* largest UDP answer in bytes: HM_DNS_UDP_MIN .. HM_DNS_UDP_MAX */
    /* Connection limit. At the limit, a new connection evicts the longest-idle connection. */
    unsigned tcp_connections;
    unsigned tcp_idle_ms; /* a connection without a complete query for this time is closed */
    /* Used for socket handover across restarts; NULL disables it. */
    const struct hm_module_io *io;
    /* Must outlive the server; NULL: transfers are refused. */
    struct hm_dns_transfer_handler *transfer_handler;
    struct hm_dns_updater *updater; /* must outlive the server; NULL: updates are refused */
    /* Must outlive the server; NULL: notifications are refused. */
    struct hm_dns_notify_handler *notify_handler;
    /* Must outlive the server; NULL: public clients may resolve private names. */
    struct hm_dns_refusal_handler *refusal_handler;
    bool starts_paused; /* queries wait until hm_dns_server_release */
};

struct hm_dns_server;

/* Opens all sockets and starts the threads. If sockets are inherited from a previous server,
 * queries wait until hm_dns_server_release. The config is copied; the map must outlive the
 * server. On failure, nothing stays open and `error` has a message. Returns HM_BUSY if a port is
 * in use, HM_DENIED if a port requires a privilege, and HM_IO for other errors. */
HM_MUST_USE enum hm_status hm_dns_server_start(const struct hm_dns_server_config *config,
                                               struct hm_buf *error, struct hm_dns_server **out);

/* Ends the threads, and closes all sockets. If the caller is registered with urcu_qsbr, it must be
 * offline. */
void hm_dns_server_stop(struct hm_dns_server *server);

/* Opens an additional address, whose queries wait until hm_dns_server_run. Other addresses are
 * not affected. Fails like hm_dns_server_start, leaving the server unchanged. A NULL `error`
 * skips the search for the process that uses the port. */
HM_MUST_USE enum hm_status hm_dns_server_open(struct hm_dns_server *server,
                                              const struct hm_addr *addr, struct hm_buf *error);

/* Closes address `i` and moves the last address to that index. Queries to the remaining
 * addresses wait until hm_dns_server_run. The caller must be RCU offline. */
void hm_dns_server_close(struct hm_dns_server *server, size_t i);

/* Restarts the threads after addresses were opened or closed. This closes all TCP connections;
 * datagrams stay queued. Returns HM_IO with a message in `error` if a thread cannot be started;
 * the caller may retry. */
HM_MUST_USE enum hm_status hm_dns_server_run(struct hm_dns_server *server, struct hm_buf *error);

/* Returns true while queries wait for hm_dns_server_release. */
bool hm_dns_server_holds(const struct hm_dns_server *server);
/* Starts answering queries, including queued queries. Fails like hm_dns_server_run. */
HM_MUST_USE enum hm_status hm_dns_server_release(struct hm_dns_server *server,
                                                 struct hm_buf *error);

/* Replaces the map. When this returns, no thread uses the previous one any more. */
void hm_dns_server_use(struct hm_dns_server *server, const struct hm_dns_map *map);

/* Replaces the filters (NULL for none), and waits until no thread uses the previous filters. */
void hm_dns_server_filter(struct hm_dns_server *server, const struct hm_dns_filters *filters);

/* Returns the current filters, or NULL. Call only from the thread that replaces them. */
const struct hm_dns_filters *hm_dns_server_filters(const struct hm_dns_server *server);

/* Replaces the TSIG keys (NULL for none), and waits until no thread uses the previous keys. */
void hm_dns_server_keys(struct hm_dns_server *server, const struct hm_dns_tsig_keys *keys);
/* Finds a TSIG key. Only for the thread that replaces them. Returns false if there is no key of
 * this name. */
bool hm_dns_server_find_key(const struct hm_dns_server *server, const struct hm_dns_name *name,
                            struct hm_dns_tsig_key *out);

/* Sends a delayed answer, if the client is still connected. Only for the thread that owns the
 * server. */
void hm_dns_server_answer(struct hm_dns_server *server, const struct hm_dns_return_path *to,
                          struct hm_bytes message);

size_t hm_dns_server_address_count(const struct hm_dns_server *server);

/* Returns address `i` with its bound port. The initial order is the order of `listen`. */
struct hm_addr hm_dns_server_address(const struct hm_dns_server *server, size_t i);

/* Returns the sum of the counters of all threads. */
struct hm_dns_counters hm_dns_server_counters(const struct hm_dns_server *server);
