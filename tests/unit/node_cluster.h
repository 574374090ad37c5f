/* A cluster of whole nodes with a perfect network in virtual time, and with roles that do nothing.
 * The environment variable HM_TEST_LOG prints the log of the nodes. */
#pragma once

#include "core/base/memory.h"
#include "core/conf/tree.h"
#include "core/node/catalog/catalog.h"
#include "core/node/runtime/module_internal.h"
#include "tests/test_keys.h"

#define NODES_MAX    16
#define DELAY_MS     1u
#define PORT_OF_HUGE 666u
#define TOLD_BYTES   4096u
#define FORGED_INDEX (UINT64_C(1) << 40) /* of forged events, and above; true ones are below */

/* What the role of a node was told of the feed: a letter an event, or the name of a user event. At
 * least the latest half of TOLD_BYTES is there. */
struct reported {
    char text[TOLD_BYTES];
    uint64_t last; /* index */
};

extern bool indexes_repeat; /* a test has set the log back, so events may come with old indexes */

/* Roles control, dns (a consumer) and host (which serves "web"). */
extern const struct hm_module control_module;
extern const struct hm_module dns_module;
extern const struct hm_module host_module;

struct packet {
    hm_ms at;
    size_t from;
    struct hm_addr to;
    bool stream;
    uint64_t cluster;
    struct hm_bytes bytes;
};

struct cluster {
    const struct hm_control_sides *control_sides; /* for the control nodes that start next */
    hm_ms now;
    uint64_t seed;
    uint8_t copied_key; /* key seed of the nodes that start, as clones; 0: each has its own */
    uint32_t feature;   /* level of all; 0: of this release */
    uint32_t rings;     /* 0: as everywhere */
    size_t door;        /* whom those that start ask to be let in */
    size_t doors;       /* or so many, from the first on; 0: that one */
    uint64_t boot_least;
    /* By default a control node that starts gets the root key, and any other node an offline token.
     */
    const struct hm_token *token;             /* the nodes that start use this token instead */
    struct hm_token issued_tokens[NODES_MAX]; /* the offline tokens that `configs` point to */
    bool without_token;                       /* the nodes that start get neither */
    bool has_own_credentials[NODES_MAX]; /* one of these two was set at the node's first start */
    struct hm_node *nodes[NODES_MAX];
    struct hm_node_config configs[NODES_MAX];
    const struct hm_module *modules[NODES_MAX][1];
    uint64_t cluster_ids[NODES_MAX];
    bool dead[NODES_MAX];
    bool stopped[NODES_MAX];
    enum hm_status ends[NODES_MAX]; /* of those that stopped */
    bool full[NODES_MAX];           /* their disk takes nothing */
    bool no_datagrams[NODES_MAX];   /* what comes to them so is dropped by a firewall */
    bool no_streams[NODES_MAX];
    size_t friends[NODES_MAX]; /* their firewall still takes datagrams of the first so many nodes */
    bool held[NODES_MAX][NODES_MAX]; /* streams that stand: [holder][whom] */
    size_t count;
    struct packet *packets;
    size_t packet_count;
    size_t sent;
    size_t datagrams[NODES_MAX]; /* sent to each */
    size_t wakes[NODES_MAX];     /* because a time has come */
    size_t resolves[NODES_MAX];  /* of what stands under join: */
    size_t waits[NODES_MAX];     /* they said that they wait for other control nodes */
    size_t warnings;             /* lines of the log */
    size_t unreached;            /* those that say that a joiner is reached by nothing */
    bool marked[NODES_MAX];      /* file `first_member` is in their data directories */
    struct hm_buf reply;         /* the last one to a control connection */
    bool as_owner;               /* commands come from root */
    struct hm_buf enrolled;      /* what the last machine with a join token was told */
    enum hm_status enrolled_status;
    struct hm_buf identities[NODES_MAX]; /* file `identity` of each, */
    struct hm_buf lists[NODES_MAX];      /* and file `trusted`: the roles here have no others */
};

struct hm_addr addr_of(size_t number);
void drain(struct cluster *cluster, size_t number);
/* Makes and starts a node from what its disk holds. */
void boot(struct cluster *cluster, size_t number);
size_t start(struct cluster *cluster, const char *name, const struct hm_module *module,
             bool bootstrap);
void step(struct cluster *cluster);
void run_for(struct cluster *cluster, hm_ms duration);
void finish(struct cluster *cluster);
size_t members(const struct cluster *cluster, size_t number);
size_t instances(const struct cluster *cluster, size_t number, const char *service);
/* Three control nodes (0-2), two consumers (3, 4), two hosts (5, 6). */
void start_seven(struct cluster *cluster);
size_t leader_of(const struct cluster *cluster);

/* A command over the control socket of a node: what it answers is in `reply`, as soon as it does.
 */
void tell(struct cluster *cluster, size_t number, const struct hm_message *message);
void await_reply(struct cluster *cluster);
/* Asserts what the answer is, and what its reason has in it. */
void expect_answer(struct cluster *cluster, enum hm_status status, const char *reason);
void do_on(struct cluster *cluster, size_t number, const struct hm_message *message);
