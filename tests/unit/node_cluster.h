/* A cluster of complete nodes with stub roles, on a lossless network in virtual time. Set the
 * environment variable HM_TEST_LOG to print the nodes' log. */
#pragma once

#include "core/base/memory.h"
#include "core/conf/tree.h"
#include "core/node/catalog/catalog.h"
#include "core/node/runtime/module_internal.h"
#include "tests/test_keys.h"

#define NODES_MAX        16
#define DELAY_MS         1u
#define PORT_OF_HUGE     666u
#define EVENT_TEXT_BYTES 4096u
#define FORGED_INDEX     (UINT64_C(1) << 40) /* forged events have at least this index */

/* The events that a node's role has received: one letter per event, or the name of a user event.
 * At least the latest half of EVENT_TEXT_BYTES is retained. */
struct reported {
    char text[EVENT_TEXT_BYTES];
    uint64_t last; /* index of the last event */
};

extern bool indexes_repeat; /* a test has rolled the log back, so indexes may repeat */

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
    uint8_t copied_key; /* key seed that new nodes share as clones; 0: distinct keys */
    uint32_t feature;   /* feature level of all nodes; 0: this release's level */
    uint32_t rings;     /* 0: the default */
    size_t door;        /* the node through which new nodes join */
    size_t doors;       /* if not 0, new nodes join through this many of the first nodes */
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
    enum hm_status ends[NODES_MAX]; /* exit status of stopped nodes */
    bool full[NODES_MAX];           /* the node's disk is full */
    bool hung[NODES_MAX];           /* the node's disk completes no write */
    uint64_t hung_batch[NODES_MAX]; /* the number of the last such write */
    bool no_datagrams[NODES_MAX];   /* a firewall drops datagrams to the node */
    bool no_streams[NODES_MAX];
    bool broken_links[NODES_MAX][NODES_MAX]; /* all packets are lost: [sender][receiver] */
    size_t friends[NODES_MAX]; /* the firewall still accepts datagrams from this many of the first
                                  nodes */
    bool held[NODES_MAX][NODES_MAX]; /* held streams: [holder][peer] */
    size_t count;
    struct packet *packets;
    size_t packet_count;
    size_t sent;
    void (*observe)(void *observer, struct hm_bytes payload); /* called on delivery; may be NULL */
    void *observer;
    size_t datagrams[NODES_MAX]; /* datagrams sent to each node */
    size_t wakes[NODES_MAX];     /* wake-ups by timers */
    size_t resolves[NODES_MAX];  /* resolutions of the `join` addresses */
    size_t waits[NODES_MAX];     /* reports of waiting for other control nodes */
    size_t warnings;             /* warnings in the log */
    size_t unreached;            /* warnings about an unreachable joining node */
    struct hm_buf *log;          /* receives the log lines of all nodes, if not NULL */
    bool marked[NODES_MAX];      /* the data directory has the file `founder` */
    struct hm_buf reply;         /* the last reply on a control connection */
    bool as_owner;               /* commands come from root */
    struct hm_buf enrolled;      /* the response to the last enrollment with a join token */
    enum hm_status enrolled_status;
    struct hm_buf identities[NODES_MAX]; /* each node's file `identity` */
    struct hm_buf
        lists[NODES_MAX]; /* each node's file `trusted`; these roles have no other files */
};

struct hm_addr addr_of(size_t number);
void drain(struct cluster *cluster, size_t number);
/* Creates a node from the content of its disk, and starts it. */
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

/* Sends a command to a node's control socket. `reply` receives the response when it arrives. */
void send_command(struct cluster *cluster, size_t number, const struct hm_message *message);
void await_reply(struct cluster *cluster);
/* Asserts the status of the response, and a substring of its reason. */
void expect_answer(struct cluster *cluster, enum hm_status status, const char *reason);
void do_on(struct cluster *cluster, size_t number, const struct hm_message *message);
