/* A node: engines, state and modules behind one interface that performs no I/O. An adapter (the
 * daemon, nginx or the simulator) performs the I/O. The adapter feeds in one or more events,
 * pops I/O actions until none are left, and then sleeps until the deadline or the next
 * event. Most work happens when actions are popped, so events that are fed together share messages,
 * writes and syncs. No function blocks or calls back into the adapter. */
#pragma once

#include "core/crypto/offline_token.h"
#include "core/effects/disk.h"
#include "core/state/view/scopes.h"

struct hm_node;
struct hm_module;
struct hm_conf_node; /* a parsed configuration section; only modules inspect it */
struct hm_module_io;

#define HM_NODE_ROLES_MAX 16
#define HM_NODE_JOIN_MAX  32

/* A counter of the adapter, which `hivemind status` shows. The value is read on each query. */
struct hm_node_counter {
    const char *name; /* name of the status field */
    const uint64_t *value;
};

/* Names of counters that the node interprets. Percentiles of the duration of recent disk syncs: */
#define HM_NODE_SYNC_P50 "disk.sync_p50_us"
#define HM_NODE_SYNC_P99 "disk.sync_p99_us"
/* The number of bytes of HM_DISK_RESERVE_BYTES that the log has used: */
#define HM_NODE_RESERVE_USED "disk.reserve_used_bytes"
/* The memory usage of the process: */
#define HM_NODE_MEMORY "memory_bytes"
/* The longest time for which the node's thread was busy without reading messages: */
#define HM_NODE_BUSY "longest_busy_us"
/* How long a new outgoing stream would wait until this node has time for its handshake: */
#define HM_NODE_BACKLOG "net.backlog_ms"

/* Files in the data directory:
 *
 *   identity  the node's id, name, cluster and boot number
 *   rejoin    the former identity of a node whose control data was quarantined
 *   fenced    the other generation of the log that fenced this node
 *   promise   the candidate that this control node allows to bootstrap the cluster
 *   founder   a marker that allows bootstrapping, like the setting `bootstrap`
 *
 * The marker is removed when the node is in a cluster. A machine that loses its data also loses
 * the marker, and so does not bootstrap a second cluster. */
#define HM_NODE_IDENTITY_FILE  "identity"
#define HM_NODE_REJOIN_FILE    "rejoin"
#define HM_NODE_FENCED_FILE    "fenced"
#define HM_NODE_PROMISE_FILE   "promise"
#define HM_NODE_BOOTSTRAP_FILE "founder"
/* The seed of the node key, in the format of a cluster key; the message signed_endorsement with
 * which the node is admitted; and the trusted list. */
#define HM_NODE_KEY_FILE         "node.key"
#define HM_NODE_ENDORSEMENT_FILE "letter"
#define HM_NODE_TRUSTED_FILE     "trusted"
/* The private root key of a control node that has no setting `control.root_key`. */
#define HM_NODE_ROOT_KEY_FILE "root.key"

#define HM_UNRESPONSIVE_GRACE_MS 8000u /* the default of `control.unresponsive_grace` */

/* The configuration of a node. The data that it points to must remain valid until
 * hm_node_free(). */
struct hm_node_config {
    struct hm_name name;
    struct hm_addr addr;                     /* advertised address, for UDP and TCP */
    struct hm_name roles[HM_NODE_ROLES_MAX]; /* each provided by a loaded module */
    size_t role_count;
    /* Addresses for join requests; updated by hm_node_set_join(). */
    struct hm_addr join[HM_NODE_JOIN_MAX];
    size_t join_count;
    /* The entry of `join` that each address comes from: see hm_node_set_join. */
    uint8_t join_entry[HM_NODE_JOIN_MAX];
    size_t join_missing;
    /* May bootstrap a cluster if a majority of the control nodes is reachable. */
    bool bootstrap;
    bool serve_joins;     /* the node answers join requests */
    bool durable;         /* has a data directory; otherwise the journal is in memory */
    bool renamed;         /* accept a data directory with another name, and join as a new node */
    uint32_t rings;       /* number of monitoring rings; 0 means the default, 8 */
    uint32_t push_fanout; /* consumers of each role that a host pushes to; 0 means the default, 3 */
    uint32_t voters_target; /* target number of voters, an odd number; 0 means the default, 3 */
    /* How long the node may be offline after a stop before it is removed; 0 means the default,
     * 30 s. */
    hm_ms restart_grace_ms;
    /* How long failed hosts stay in service after a mass failure; 0 means the default, 30 s. The
     * leader's value applies. */
    hm_ms removal_brake_ms;
    /* How long an unresponsive member is marked before its removal; 0: it is removed at once. The
     * leader's value applies. */
    hm_ms unresponsive_grace_ms;
    /* Lower bound for the boot number: the current time in seconds. A node whose data directory
     * was rolled back then still gets a higher number than all earlier boots. 0: boot numbers
     * are only incremented. */
    uint64_t boot_min;
    uint32_t feature;       /* supported feature level; 0 means the level of this release */
    uint32_t key_id;        /* short id of the cluster key, for messages; 0: unknown */
    uint32_t second_key_id; /* short id of the other key during a rotation; 0: there is none */
    /* Hash of the cluster key, for join tokens; all zero: this node cannot create tokens. */
    uint8_t key_hash[16];
    uint64_t seed; /* seed for the random generator, and so for the id of a new node */
    /* A random secret that is never exposed directly. In contrast, numbers generated from `seed`
     * are sent to peers, and an attacker who sees some of them can predict the rest. */
    uint64_t secret;
    /* Random seed for the node key, used if the data directory has no key. */
    uint8_t key_seed[HM_KEY_BYTES];
    /* The join token with which the node is admitted; read only in hm_node_start(). NULL: there
     * is no token. */
    const struct hm_token *token;
    const char *token_file; /* for messages; must outlive the node; NULL: not configured */
    struct hm_roots roots;  /* the public root keys, from the cluster key file */
    /* The key of `control.root_key`, which is one of `roots`; read only in hm_node_start. NULL: the
     * setting is absent. */
    const struct hm_root_key *root_key;
    const struct hm_module *const *modules; /* roles and middlewares, in the order of the chain */
    /* The configuration section of each module; NULL: none given. */
    const struct hm_conf_node *const *sections;
    const struct hm_conf_node *root; /* the whole configuration; may be NULL */
    size_t module_count;
    /* The control sides of the installed modules, on a node with role control; otherwise NULL. Must
     * outlive the node. */
    const struct hm_control_sides *control_sides;
    const struct hm_module_io *io; /* sockets and timers for modules; NULL in the simulator */
    const struct hm_node_counter *counters;
    size_t counter_count;
    /* Appends the keys whose changes in the configuration `file` only a restart takes over.
     * HM_NOT_FOUND: the node runs with another file. HM_BAD_CONFIG: it cannot read this one, and
     * `out` has the reason. NULL: it runs with none. */
    enum hm_status (*list_restarts)(void *context, struct hm_bytes file, struct hm_buf *out);
    void *list_context;
    /* Durations of disk syncs in microseconds; NULL: not counted. */
    const struct hm_metric_histogram *syncs;
};

enum hm_io_action_kind {
    HM_IO_ACTION_NONE,
    /* Send `bytes` to node `to` at `addr`, or to any node at `addr` if `to` is none. Use a
     * stream if `stream` is set, and otherwise a datagram, which may be `brief`. */
    HM_IO_ACTION_SEND,
    /* Keep a stream to `addr` open while it is idle, or stop doing so if `hold` is false. */
    HM_IO_ACTION_HOLD,
    HM_IO_ACTION_DISK,    /* execute `ops` in order, then call hm_node_disk_done(number) */
    HM_IO_ACTION_REPLY,   /* send `bytes` (one message) to the control connection `number` */
    HM_IO_ACTION_LOG,     /* log `bytes`, a logfmt line without the level: msg="..." key=value */
    HM_IO_ACTION_CLUSTER, /* use `number` as the cluster in unencrypted frame headers from now on */
    HM_IO_ACTION_READY,   /* the node is a member, and all requirements of its roles are met */
    /* There is no cluster yet, and the node is waiting for other control nodes. `bytes` contains
     * an explanation. systemd need not wait for the startup any longer. */
    HM_IO_ACTION_WAITING,
    /* Send `bytes` (one message) to a role of another cluster at `addr`, then call
     * hm_node_cluster_reply(number). */
    HM_IO_ACTION_CLUSTER_REQUEST,
    HM_IO_ACTION_RESOLVE, /* resolve the names under `join` again, then call hm_node_set_join() */
    /* The result of hm_node_enroll() with this `number`. Send `bytes`, a message enroll_answer,
     * to the machine. If `status` is HM_OK, also send the cluster key. */
    HM_IO_ACTION_ENROLLED,
    /* The node has stopped, and `status` gives the reason. HM_OK: the stop was requested.
     * HM_STALE: quarantine the control data and start a new node. HM_NOT_READY or HM_CONFLICT:
     * restart the node. */
    HM_IO_ACTION_STOPPED,
};

/* An I/O action for the adapter. Its pointers are valid until the next call on the node. One
 * disk batch is in flight at a time, except for batches marked `is_background`, which may be
 * written concurrently. */
struct hm_io_action {
    enum hm_io_action_kind kind;
    struct hm_addr addr;
    struct hm_id to;
    bool stream;
    bool brief;
    bool hold;
    struct hm_bytes bytes;
    const struct hm_disk_op *ops;
    size_t op_count;
    bool is_background;
    uint64_t number;
    enum hm_log_level level;
    enum hm_status status;
};

/* Returns the address stored in `identity`, the content of HM_NODE_IDENTITY_FILE. Returns no
 * address if the content is invalid. */
struct hm_addr hm_node_last_address(struct hm_bytes identity);
/* Returns the cluster id stored in `identity`, or 0. */
uint64_t hm_node_last_cluster(struct hm_bytes identity);
/* Returns true if `identity` records that the node has written a journal, and so has control
 * data. */
bool hm_node_has_voted(struct hm_bytes identity);

/* Creates a node, which is inactive until hm_node_start(). Returns NULL and appends a message to
 * `error` if a module rejects its configuration or a role has no module. */
struct hm_node *hm_node_new(const struct hm_node_config *config, struct hm_buf *error);
void hm_node_free(struct hm_node *node);

/* Loads the files of the data directory and starts the node. `files` is empty at the first
 * start, and is not retained. `now` is monotonic time, and `wall_ms` is Unix time.
 *
 * Errors include HM_DAMAGED (corrupt data), HM_DENIED (the directory belongs to another node)
 * and HM_STALE (quarantine the control data and start a new node). After an error, `error`
 * contains a message, nothing was changed on disk, and the node must only be freed. */
HM_MUST_USE enum hm_status hm_node_start(struct hm_node *node, hm_ms now, uint64_t wall_ms,
                                         const struct hm_disk_file *files, size_t file_count,
                                         struct hm_buf *error);

/* ---- input ---- */

/* Delivers a decrypted payload. The caller must have verified that the payload was sent by the
 * node whose id starts the payload. `from` is the source address of the frame, or NULL if it is
 * unknown. `cluster` is the value in the unencrypted header. Malformed input is counted and
 * dropped. */
void hm_node_receive(struct hm_node *node, hm_ms now, const struct hm_addr *from, bool stream,
                     uint64_t cluster, struct hm_bytes payload);
/* Like hm_node_receive(), for a stream that was signed by the key `key_id`. */
void hm_node_receive_signed(struct hm_node *node, hm_ms now, const struct hm_addr *from,
                            const struct hm_id *key_id, uint64_t cluster, struct hm_bytes payload);
/* Returns true if `key_id` is the key of node `id`, and that node is a known member, is trusted
 * or has a permit. */
bool hm_node_knows_peer(const struct hm_node *node, const struct hm_id *id,
                        const struct hm_id *key_id);
/* Returns true if `key_id` is the key of a trusted control node. */
bool hm_node_is_control_key(const struct hm_node *node, const struct hm_id *key_id);
/* Returns true if a trusted control node, an entry under `join` or a server that this leader is
 * admitting has this IP address. This is only a hint for scheduling, and authenticates nothing. */
bool hm_node_is_priority_address(const struct hm_node *node, const struct hm_addr *addr);
/* Checks whether a payload of HM_IO_ACTION_SEND may be sent to a process that claims to be node
 * `id` and has authenticated with `key_id` (none: no key). Call this when the payload is written,
 * not when it is queued. Returns HM_DENIED if the node may not read the payload, or HM_UNSEALED if,
 * in addition, the id belongs to another key. */
HM_MUST_USE enum hm_status hm_node_authorize_receiver(const struct hm_node *node,
                                                      const struct hm_id *id,
                                                      const struct hm_id *key_id,
                                                      struct hm_bytes payload);
/* Reports that processing input from `from` took `us` microseconds. When an address has used
 * half of the current second, requests from hosts at that address are dropped for the rest of
 * the second, so that other senders are not starved. */
void hm_node_charge_time(struct hm_node *node, const struct hm_addr *from, uint64_t us);
/* Like hm_node_receive(), for a datagram that is sealed only with the cluster key, which
 * authenticates no sender. Only keepalives of lite clients are accepted. */
void hm_node_receive_unbound(struct hm_node *node, hm_ms now, const struct hm_addr *from,
                             uint64_t cluster, struct hm_bytes payload);
/* Reports that the stream to this address was opened. */
void hm_node_stream_up(struct hm_node *node, hm_ms now, const struct hm_addr *addr);
/* Reports that the stream to this address was closed, and that its queued data is lost. `why` is
 * HM_UNREACHABLE (refused or timed out), HM_IO (reset), HM_UNSEALED (the peer has another key)
 * or HM_OK (closed while idle). */
void hm_node_stream_down(struct hm_node *node, hm_ms now, const struct hm_addr *addr,
                         enum hm_status why);
/* Reports progress of a large message to or from this host, which extends the related timeouts. */
void hm_node_stream_progress(struct hm_node *node, hm_ms now, const struct hm_addr *addr);
/* Reports that nothing listens at this address, on either UDP or TCP. */
void hm_node_refused(struct hm_node *node, hm_ms now, const struct hm_addr *addr);
/* Writes the node's health summary to `text`, as in `hivemind status`. Returns HM_OK if the node
 * is healthy. */
enum hm_status hm_node_health_summary(struct hm_node *node, char *text, size_t size);

/* Delivers one message from the control socket. Responses are returned as HM_IO_ACTION_REPLY for
 * `connection`. */
void hm_node_control(struct hm_node *node, hm_ms now, uint64_t connection, struct hm_bytes message);
/* Like hm_node_control(), for a client that is root or the node's own user. Some commands are
 * restricted to these users, such as commands that give access to the cluster key. */
void hm_node_control_owner(struct hm_node *node, hm_ms now, uint64_t connection,
                           struct hm_bytes message);
#define HM_NODE_OTHER_CLUSTER (UINT64_C(1) << 63)
/* Delivers a request from another cluster, received on a stream `connection` that is sealed with
 * the federation key. Only role requests that admit other clusters are handled. The response is an
 * HM_IO_ACTION_REPLY whose connection has the bit HM_NODE_OTHER_CLUSTER set. */
void hm_node_cluster_request(struct hm_node *node, hm_ms now, uint64_t connection,
                             struct hm_bytes message);
/* Delivers the response to the HM_IO_ACTION_CLUSTER_REQUEST with this number. `message` is ignored
 * unless `status` is HM_OK. */
void hm_node_cluster_reply(struct hm_node *node, hm_ms now, uint64_t number, enum hm_status status,
                           struct hm_bytes message);
/* Enrolls a machine that has a join token but no cluster key. `request` is a message
 * request_shown_token; the leader verifies the token's signature. Completes within a few
 * seconds, with an HM_IO_ACTION_ENROLLED for `number`. */
void hm_node_enroll(struct hm_node *node, hm_ms now, uint64_t number,
                    const struct hm_message *request);
/* Returns true if the cluster would accept this request_enroll. Returns false if it would not,
 * or if this node cannot determine that. */
bool hm_node_expects_enrollment(const struct hm_node *node, hm_ms now,
                                const struct hm_message *request);
/* Reports that a control socket connection was closed, which cancels its requests. */
void hm_node_control_closed(struct hm_node *node, hm_ms now, uint64_t connection);
/* Reports the result of the HM_IO_ACTION_DISK with this number. */
void hm_node_disk_done(struct hm_node *node, hm_ms now, uint64_t number, enum hm_status status);
/* Stops the node for a restart (SIGTERM). The node notifies its observers, and finishes with
 * HM_IO_ACTION_STOPPED. If the node's files could not be written for 3 s, the status of that action
 * is the disk error. */
void hm_node_stop(struct hm_node *node, hm_ms now);
/* Sets the node's monotonic clock and wall clock. Timers that are due run only in
 * hm_node_tick(). */
void hm_node_set_wall(struct hm_node *node, hm_ms now, uint64_t wall_ms);
/* Passes a reloaded configuration to the modules. Only keys that are marked live may differ.
 * `sections` and `root` must remain valid, and the previous values are no longer used. */
void hm_node_reload(struct hm_node *node, hm_ms now, const struct hm_conf_node *const *sections,
                    const struct hm_conf_node *root);
/* Sets the least severe level that is logged. Less severe lines are not even formatted.
 * Initially all levels are logged. */
void hm_node_set_log_level(struct hm_node *node, enum hm_log_level level);
/* Reports a problem that the adapter has found, for example that the machine has lost the node's
 * address. Copies the text. hm_node_health_summary() returns the problem until it is cleared with
 * NULL. */
void hm_node_set_trouble(struct hm_node *node, const char *trouble);
/* Updates the addresses of `join` after its names were resolved again. A name can have several
 * addresses, so `entries` gives the index of the name for each address. `missing` is the number
 * of names that did not resolve. The node uses both to count the machines. */
void hm_node_set_join(struct hm_node *node, const struct hm_addr *join, const uint8_t *entries,
                      size_t count, size_t missing);

/* Runs the timers that are due. Call this at hm_node_deadline(); additional calls are harmless. */
void hm_node_tick(struct hm_node *node, hm_ms now);
hm_ms hm_node_deadline(const struct hm_node *node);

/* Pops the next action into `out`. Returns false if there is no action. */
bool hm_node_output(struct hm_node *node, struct hm_io_action *out);

/* ---- inspection, for tests, the simulator and embedding programs ---- */

struct hm_view;
struct hm_catalog;
const struct hm_view *hm_node_view(const struct hm_node *node);
/* Returns the catalog, or NULL if the node does not replicate the records. */
const struct hm_catalog *hm_node_catalog(const struct hm_node *node);
struct hm_id hm_node_id(const struct hm_node *node);
/* Returns the key of a started node, which is valid until hm_node_free(). */
const struct hm_node_key *hm_node_own_key(const struct hm_node *node);
/* Returns true if the node has been admitted to a cluster, in this run or an earlier run. */
bool hm_node_has_cluster(const struct hm_node *node);
bool hm_node_is_ready(const struct hm_node *node);
/* Returns true if the node is the leader of the event log. */
bool hm_node_is_leader(const struct hm_node *node);
