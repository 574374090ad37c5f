/* The simulated network between numbered nodes. Datagrams can be lost, delayed, duplicated and
 * reordered. Streams are ordered and reliable until they break; idle ones are closed, unless a node
 * holds them. Links can be cut in one or both directions. An attacker may redirect messages to
 * another node, which must detect that. */
#pragma once

#include "core/base/status.h"
#include "tests/sim/world.h"

#define SIM_NODES_MAX 16

/* The network's callbacks to the nodes. A node's `generation` changes at each start, and
 * messages in flight to an earlier generation are dropped. */
struct sim_net_hooks {
    bool (*runs)(void *context, size_t node);
    void (*datagram)(void *context, size_t to, size_t from, struct hm_bytes bytes);
    void (*stream)(void *context, size_t to, size_t from, struct hm_bytes bytes);
    void (*up)(void *context, size_t node, size_t peer);
    void (*down)(void *context, size_t node, size_t peer, enum hm_status why);
    /* A datagram has reached a node that is not running. */
    void (*refused)(void *context, size_t from, size_t to);
};

struct sim_message;

/* A stream from one node to another. The first send or a hold opens the stream. */
struct sim_stream {
    enum { SIM_CLOSED, SIM_CONNECTING, SIM_OPEN } state;
    bool held;           /* stays open while idle, and reopens after a failure */
    uint64_t generation; /* events of earlier connections are ignored */
    hm_ms stuck_since;   /* HM_NEVER: not stuck */
    hm_ms busy_until;    /* delivery time of the last queued message */
    hm_ms used;          /* time of the last send, or of the opening */
    size_t end;          /* the node at which the stream actually ends */
    struct sim_message *first;
    struct sim_message *last;
};

struct sim_net {
    struct sim_world *world;
    size_t count;
    const struct sim_net_hooks *hooks;
    void *context;
    bool cut[SIM_NODES_MAX][SIM_NODES_MAX]; /* [from][to] */
    size_t led[SIM_NODES_MAX]
              [SIM_NODES_MAX]; /* [from][to]: redirect target + 1; 0: not redirected */
    struct sim_stream streams[SIM_NODES_MAX][SIM_NODES_MAX];
    hm_ms delay_min;
    hm_ms delay_max;
    uint32_t loss_permille;
    uint32_t twice_permille;
    uint64_t sent;
    uint64_t lost;
    uint64_t doubled;
};

void sim_net_init(struct sim_net *net, struct sim_world *world, size_t count,
                  const struct sim_net_hooks *hooks, void *context);
void sim_net_fini(struct sim_net *net);
void sim_net_datagram(struct sim_net *net, size_t from, size_t to, struct hm_bytes bytes);
void sim_net_stream(struct sim_net *net, size_t from, size_t to, struct hm_bytes bytes);
/* Like hm_transport_hold. The hold ends with the node's process. */
void sim_net_hold(struct sim_net *net, size_t from, size_t to, bool hold);
/* Reports that a node has died. Its peers see a reset if its machine is still running, and
 * otherwise no response. */
void sim_net_died(struct sim_net *net, size_t node, bool machine);
/* Redirects messages from `from` to `to` to the node `end`. Open streams are not affected. */
void sim_net_lead(struct sim_net *net, size_t from, size_t to, size_t end);
/* Restores all links, and disables redirection, loss and duplication. */
void sim_net_heal(struct sim_net *net);
