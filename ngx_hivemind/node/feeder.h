/* Interface of what fills the routing table: a cluster node in the module, or a line protocol in
 * the system tests. Each program links one implementation. The feeder runs in the dedicated
 * process, on a libuv loop that nginx's event loop drives, and never blocks. */
#pragma once

#include "core/crypto/seal.h"
#include "core/node/node.h"
#include "ngx_hivemind/routing/endpoint_counts.h"
#include "ngx_hivemind/routing/table/table_writer.h"

#include <uv.h>

/* Configuration from the hivemind { } block. Borrowed: valid until the process ends. */
struct hm_feeder_config {
    struct hm_name name;
    const char *data; /* data directory of the node */
    int lock;         /* data directory lock (hm_disk_lock); the feeder takes ownership */
    const struct hm_key *key;
    const struct hm_token *token; /* the join token; see struct hm_node_config */
    const char *token_file;
    const char *const *join; /* addresses to join, each "HOST" or "HOST:PORT" */
    size_t join_count;
    struct hm_addr advertise; /* address to advertise; if unset, the node determines its address */
    /* Sockets bound to the same address, with `tcp` listening; the feeder takes ownership. */
    int udp, tcp;
    int control; /* descriptor from hm_control_listen; the feeder takes ownership; -1: none */
    struct hm_endpoint_counts *counts; /* endpoint statistics for routers; may be NULL */
    const struct hm_route_keys *withheld_services; /* see routing/expired_routes.h */
    uid_t worker_uid;
    bool hidden;       /* exclude this nginx from DNS answers for sites */
    bool certificates; /* a server uses the cluster's certificates */
    /* The local configuration items that this node publishes (local_config.h). */
    struct hm_bytes local_items;
    struct hm_bytes hiding_servers; /* see hiding_servers.h; borrowed */
    struct hm_bytes public_address; /* the address for public sites, as text; empty: none */
};

/* Functions that the feeder calls, from callbacks of the loop only. */
struct hm_feeder_sink {
    void *context;
    /* The table. The feeder changes it only when it knows the cluster's complete state; until then
     * the routes of the last process are served. */
    struct hm_writer *writer;
    struct hm_writer *certificates;
    /* Called when a table has changed and the routing table is current (hm_writer_current), to
     * save both tables. */
    void (*changed)(void *context);
    /* Called before the node loads its data directory, which blocks the loop. The node starts again
     * when its address changes. */
    void (*starts)(void);
    void (*log)(void *context, enum hm_log_level level, const char *line);
};

struct hm_feeder;

/* Starts the feeder. On failure, closes the descriptors and returns NULL with a message in
 * `error`. */
struct hm_feeder *hm_feeder_start(uv_loop_t *loop, const struct hm_feeder_config *config,
                                  const struct hm_feeder_sink *sink, struct hm_buf *error);

/* Leaves the cluster permanently, and calls `left` if the cluster confirms. Does nothing while
 * the node is joining or leaving. Returns false if the node has stopped or was never a member. */
bool hm_feeder_leave(struct hm_feeder *feeder, void (*left)(void));

/* Notifies the cluster, without waiting for replies. Call before the process exits. */
void hm_feeder_stop(struct hm_feeder *feeder);
