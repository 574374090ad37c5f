/* A crowd: thousands of whole nodes in one process. Each node runs the event loop of the daemon
 * (core/io/daemon/daemon.c) on a model of the transport (crowd_net.c). The world's clock counts
 * microseconds.
 *
 * A turn of a *timed* node takes simulated time: the thread's CPU time, if the crowd measures it,
 * plus a constant for each operation that the simulation does not perform. Input waits meanwhile,
 * and output leaves when the turn ends. The turns of the other nodes take no time. */
#pragma once

#include "core/base/hash_index.h"
#include "core/io/transport/handshake_budget.h"
#include "core/node/node.h"
#include "core/wire/message.h"
#include "tests/sim/disk.h"

#define CROWD_MS           UINT64_C(1000) /* one millisecond on the world's clock */
#define CROWD_WALL_MS      UINT64_C(1700000000000)
#define CROWD_MODULES_MAX  2u
#define CROWD_HANDSHAKE_MS 5000u /* the default timeout of the transport */

/* The CPU time, in nanoseconds at one end, of the operations that the simulation omits. */
struct crowd_costs {
    uint64_t turn_ns;      /* an iteration of the event loop */
    uint64_t datagram_ns;  /* sending or receiving a datagram */
    uint64_t message_ns;   /* sending or receiving a message on a stream */
    uint64_t kib_ns;       /* each KiB of such a message */
    uint64_t handshake_ns; /* opening a stream */
    uint64_t agreement_ns; /* the key agreement for the first datagram of a peer */
    uint64_t signature_ns; /* verifying a signature that signature_cache.c remembers */
};

struct crowd_node;
struct crowd_link;

/* A function that runs on a node's event loop. */
typedef void crowd_call(struct crowd_node *node);

enum crowd_input_kind {
    CROWD_DATAGRAM,
    CROWD_MESSAGE,     /* a message on a stream */
    CROWD_ACCEPT,      /* `link` has connected to this node */
    CROWD_GREETING,    /* the peer has accepted `link` */
    CROWD_STREAM_DOWN, /* the stream to `peer` has closed with `status` */
    CROWD_REFUSED,     /* no process listens at `peer` */
    CROWD_DISK_DONE,   /* the batch `number` has completed with `status` */
    CROWD_COMMAND,     /* a message on the control socket */
    CROWD_CALL,
};

/* An input of a node, in flight or waiting for the node's next turn. Allocated with hm_alloc. */
struct crowd_input {
    struct crowd_input *next;
    enum crowd_input_kind kind;
    enum hm_status status;
    struct crowd_node *peer; /* the sender; the receiver while the input is still outgoing */
    struct hm_id to;         /* the intended receiver of a frame; none: any node */
    bool is_brief;
    bool is_first;     /* the receiver must first agree on a key with the sender */
    uint64_t starts;   /* the receiver's `starts`; any other process drops the input; 0: any */
    uint64_t number;   /* of a frame: the cluster in its header; of a link: its generation */
    hm_ms queued_at;   /* when a handshake began to wait */
    bool has_priority; /* of a waiting handshake */
    union {
        struct crowd_link *link;
        crowd_call *call;
    };
    size_t size;
    uint8_t bytes[];
};

/* A zeroed struct is an empty queue. */
struct crowd_queue {
    struct crowd_input *first;
    struct crowd_input *last;
    size_t count;
};

/* The transport limits each kind of input in a turn separately. */
enum crowd_inbox {
    CROWD_INBOX_DATAGRAMS,
    CROWD_INBOX_BACKLOG, /* connections that wait in the kernel until they are accepted */
    CROWD_INBOX_HANDSHAKES,
    CROWD_INBOX_UNKNOWN, /* messages of nodes that were not authorized when the message arrived */
    CROWD_INBOX_CONTROL, /* messages of control nodes */
    CROWD_INBOX_KNOWN,   /* messages of the other nodes */
    CROWD_INBOX_REST,
    CROWD_INBOXES
};

struct crowd_node {
    struct crowd *crowd;
    uint32_t slot;
    bool runs;
    bool silent;       /* while the node is down, its machine does not respond either */
    bool has_firewall; /* incoming connections and datagrams are dropped */
    bool is_timed;
    bool is_ready;   /* this process has reported that it is ready */
    bool is_due;     /* the timer has fired */
    bool has_turn;   /* the next turn is scheduled */
    uint64_t starts; /* increases when a process starts, and when it ends */
    struct hm_node *node;
    struct hm_id id;
    uint64_t mark;  /* the cluster in the headers of its frames */
    hm_ms deadline; /* when the node wants its next tick */
    hm_ms wake_at;  /* the earliest scheduled timer event; <= deadline */
    struct crowd_queue inboxes[CROWD_INBOXES];
    struct hm_handshake_budget handshakes;
    uint64_t backlog_ms;
    struct hm_node_counter backlog_counter;

    uint64_t turn_ns;    /* cost of the current turn so far */
    uint64_t busy_until; /* the end of the last turn */
    uint64_t cpu_ns;     /* cost of all turns */
    uint64_t longest_turn_ns;
    uint64_t wire_free_at; /* when the network interface has sent everything */
    /* The accepted streams, least recently used first. */
    struct crowd_link *idlest;
    struct crowd_link *busiest;
    size_t accepted_count;

    struct hm_node_config config;
    const struct hm_module *modules[CROWD_MODULES_MAX];
    const struct hm_conf_node *sections[CROWD_MODULES_MAX];
    const struct hm_token *token; /* NULL: the node gets a token of its own */
    struct sim_disk disk;
};

/* Totals of all nodes. */
struct crowd_counters {
    uint64_t messages;   /* datagrams and messages on streams */
    uint64_t handshakes; /* accepted streams */
    uint64_t overflows;  /* datagrams lost because the receiver's socket buffer was full */
    uint64_t evictions;  /* streams closed because the receiver had too many */
};

struct crowd {
    struct sim_world world;
    struct crowd_node *nodes;
    uint32_t count;
    /* Settings, which the caller may change before the first node starts. */
    uint64_t latency_us; /* one way */
    uint64_t jitter_us;  /* the most that a datagram takes longer */
    uint32_t loss_permille;
    /* Returns the additional loss of a link, in permille. A stream is affected only by 1000, which
     * breaks the link. May be NULL, and may change at any time. */
    uint32_t (*link_loss)(const struct crowd_node *from, const struct crowd_node *to,
                          bool is_stream);
    struct crowd_costs costs;
    uint32_t slowdown; /* multiplies the cost of each turn, as a slower CPU would */
    bool measures_cpu; /* if true, a run cannot be repeated exactly */
    /* Both may be NULL. They are called outside the measured time. */
    void (*after_turn)(struct crowd_node *node);
    void (*on_log)(struct crowd_node *node, enum hm_log_level level, struct hm_bytes line);

    struct hm_buf reply; /* the last response on a control connection */
    struct crowd_counters counters;
    struct crowd_queue outgoing; /* the output of the current turn */
    struct crowd_link **links;
    size_t link_count;
    struct hm_index links_by_ends;
};

/* Creates `count` stopped nodes without roles. Slots below `control_count` are the join addresses,
 * and slot 0 may bootstrap the cluster. The crowd must not move afterwards. */
void crowd_init(struct crowd *crowd, uint64_t seed, bool loud, uint32_t count,
                uint32_t control_count);
void crowd_fini(struct crowd *crowd);
/* Adds a module and its first role to a node's configuration. `section` may be NULL. */
void crowd_add_role(struct crowd_node *node, const struct hm_module *module,
                    const struct hm_conf_node *section);

struct hm_addr crowd_addr(uint32_t slot);
uint32_t crowd_slot(const struct hm_addr *addr);

/* Starts a node's process from its disk, immediately or after `delay_us`. */
void crowd_boot(struct crowd_node *node);
void crowd_boot_after(struct crowd_node *node, uint64_t delay_us);
/* Ends a node's process. With `silent`, the machine loses power. */
void crowd_kill(struct crowd_node *node, bool silent);
/* Sends a command to the control socket, and clears `reply` for the response. */
void crowd_command(struct crowd_node *node, const struct hm_message *message);
/* Calls a function in the node's next turn, followed by a tick. */
void crowd_post_call(struct crowd_node *node, crowd_call *call);

/* Returns the simulated time in milliseconds. */
static inline hm_ms crowd_now(const struct crowd *crowd)
{
    return crowd->world.now / CROWD_MS;
}
/* Advances the simulated time by `ms`, unless the run fails. */
void crowd_run(struct crowd *crowd, hm_ms ms);
