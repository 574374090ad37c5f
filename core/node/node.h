/* A node: engines, state and modules behind one interface without I/O. An adapter does the I/O: the
 * daemon, nginx or the simulator. It feeds events in, one or several, then pops acts until there
 * are none, then sleeps until the deadline or the next event. Most work is done when acts are
 * popped, so that events that were fed together share messages, writes and syncs. No call blocks or
 * calls back into the adapter. */
#pragma once

#include "core/base/bytes.h"
#include "core/base/ids.h"
#include "core/engine/disk.h"
#include "core/wire/offline_token.h"

struct hm_node;
struct hm_module;
struct hm_conf_node; /* a parsed section of the configuration; only modules look inside */
struct hm_module_io;

#define HM_NODE_ROLES_MAX 16
#define HM_NODE_JOIN_MAX  32

/* A counter of the adapter, which `hivemind status` shows; read at each question. */
struct hm_node_counter {
    const char *name; /* name of the fact */
    const uint64_t *value;
};

/* Counters that the node shows itself: how long a sync of the disk takes, of the latest ones. */
#define HM_NODE_SYNC_P50 "disk.sync_p50_us"
#define HM_NODE_SYNC_P99 "disk.sync_p99_us"
/* And how many bytes the log has taken of HM_DISK_RESERVE_BYTES. */
#define HM_NODE_RESERVE_USED "disk.reserve_used_bytes"
/* And how much memory the process uses. */
#define HM_NODE_MEMORY "memory_bytes"
/* And for how long the node's thread has computed at most without reading messages. */
#define HM_NODE_BUSY "longest_busy_us"

/* Files of the data directory: what a node is; what one was whose control data is put aside, in the
 * same form; which other generation of the log fenced it; whom a control node that is in no cluster
 * lets found one; a mark that allows it to found one, as `bootstrap` does, until it is in a
 * cluster: a machine that has lost its data has lost the mark, too, and founds no second one. */
#define HM_NODE_IDENTITY_FILE "identity"
#define HM_NODE_REJOIN_FILE   "rejoin"
#define HM_NODE_FENCED_FILE   "fenced"
#define HM_NODE_PROMISE_FILE  "promise"
#define HM_NODE_FOUNDER_FILE  "founder"
/* The seed of the node's key, written as a cluster key is; a message signed_letter, by which the
 * node is let in; the nodes that it trusts. */
#define HM_NODE_KEY_FILE     "node.key"
#define HM_NODE_LETTER_FILE  "letter"
#define HM_NODE_TRUSTED_FILE "trusted"
/* The private root key of a control node that has no setting `control.root_key`. */
#define HM_NODE_ROOT_KEY_FILE "root.key"

/* The configuration of a node. What it points to must remain valid until hm_node_free. */
struct hm_node_config {
    struct hm_name name;
    struct hm_addr addr;                     /* advertised: UDP and TCP */
    struct hm_name roles[HM_NODE_ROLES_MAX]; /* each performed by a loaded module */
    size_t role_count;
    /* Addresses to ask for a join; changed by hm_node_set_join. */
    struct hm_addr join[HM_NODE_JOIN_MAX];
    size_t join_count;
    /* The entry of `join` that each address comes from: see hm_node_set_join. */
    uint8_t join_entry[HM_NODE_JOIN_MAX];
    size_t join_missing;
    bool bootstrap;       /* may found a cluster, when a majority of the control nodes is there */
    bool serve_joins;     /* answers join requests */
    bool durable;         /* has a data directory; else the journal is memory */
    bool renamed;         /* accept a data directory with another name: the node was renamed */
    uint32_t rings;       /* K, 8 by default; 0 means the default */
    uint32_t push_fanout; /* consumers of each role that a host pushes to; 0 means the default, 2 */
    uint32_t voters_target; /* odd; 0 means the default, 3 */
    /* How long it may be away after a stop before it is removed; 0 means the default, 30 s. */
    hm_ms restart_grace_ms;
    /* How long failed hosts are kept after a mass failure; the leader's value counts; 0 means the
     * default, 30 s. */
    hm_ms removal_brake_ms;
    /* Lower limit of its boot number: the time in seconds, so that a node whose data directory is
     * an older copy still gets a number above all earlier ones; 0: boots are only counted. */
    uint64_t boot_least;
    uint32_t feature; /* level that it supports; 0 means this release's */
    uint32_t key_id;  /* short id of the cluster key, for people; 0: not known */
    /* Hash of the cluster key for join tokens; 0: this node cannot make any. */
    uint8_t key_hash[16];
    uint64_t seed; /* seed of all randomness, also of the id of a new node */
    /* Random, too; nothing that others see is made of it as it is. Numbers that are drawn from
     * `seed` are sent, and who has some can compute the others. */
    uint64_t secret;
    /* Random, too: the seed of the node's key, if its data directory has none. */
    uint8_t key_seed[HM_KEY_BYTES];
    /* The join token by which the node is admitted; read in hm_node_start
     * alone. NULL: there is none. */
    const struct hm_token *token;
    const char *token_file; /* for messages; valid as long as the node; NULL: not configured */
    struct hm_roots roots;  /* the public root keys, from the cluster key file */
    /* The key of `control.root_key`, which is one of `roots`; read only in hm_node_start. NULL: the
     * setting is absent. */
    const struct hm_root_key *root_key;
    const struct hm_module *const *modules; /* roles and middlewares, in the order of the chain */
    const struct hm_conf_node *const *sections; /* one for each module; NULL: none given */
    const struct hm_conf_node *root;            /* the whole configuration; may be NULL */
    size_t module_count;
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

enum hm_act_kind {
    HM_ACT_NONE,
    HM_ACT_SEND, /* `bytes` to node `to` at `addr`, or whoever is there when `to` is none, over a
                       stream or as a datagram, which may be `brief` */
    /* Keep a stream to `addr` open even if nothing is sent, or (`hold` false) no longer. */
    HM_ACT_HOLD,
    HM_ACT_DISK,    /* do `ops` in order, then hm_node_disk_done(number) */
    HM_ACT_REPLY,   /* `bytes` (one message) to the control connection `number` */
    HM_ACT_LOG,     /* `bytes`: the rest of a logfmt line after the level: msg="..." key=value */
    HM_ACT_CLUSTER, /* `number`: the cluster id for the clear header from now on */
    HM_ACT_READY,   /* the node is a member, and everything that its roles require is there */
    /* There is no cluster yet, and the node waits for other control nodes, as `bytes` say in a
     * sentence: systemd need not wait for its start any longer. */
    HM_ACT_WAITING,
    /* `bytes` (one message) to role dc of another cluster at `addr`, then
     * hm_node_cluster_answered(number). */
    HM_ACT_ASK,
    HM_ACT_RESOLVE, /* resolve the names under join: again, then call hm_node_set_join */
    /* The answer to hm_node_enroll with this `number`: send `bytes`, a message enroll_answer, to
     * the machine; with `status` HM_OK also the cluster key. */
    HM_ACT_ENROLLED,
    /* The node has stopped; `status` says why (HM_OK: it was asked to; HM_STALE: put its control
     * data aside and start a new node; HM_NOT_READY, HM_CONFLICT: start it again). */
    HM_ACT_STOPPED,
};

/* Pointers of an act are valid until the next call on the node. One batch for the disk is out at a
 * time, besides those marked `beside`, which may be written at the same time. */
struct hm_act {
    enum hm_act_kind kind;
    struct hm_addr addr;
    struct hm_id to;
    bool stream;
    bool brief;
    bool hold;
    struct hm_bytes bytes;
    const struct hm_disk_op *ops;
    size_t op_count;
    bool beside;
    uint64_t number;
    enum hm_log_level level;
    enum hm_status status;
};

/* Where the node of a data directory was reached, as its file HM_NODE_IDENTITY_FILE has it; none
 * when that is no such file. */
struct hm_addr hm_node_last_address(struct hm_bytes identity);
/* The cluster in the file HM_NODE_IDENTITY_FILE; 0: none. */
uint64_t hm_node_last_cluster(struct hm_bytes identity);
/* Did the node vote in its control plane? Then it has control data. */
bool hm_node_has_voted(struct hm_bytes identity);

/* Makes a node; it does nothing before hm_node_start. NULL and a sentence in `error` when a module
 * refuses its configuration or a role has no module. */
struct hm_node *hm_node_new(const struct hm_node_config *config, struct hm_buf *error);
void hm_node_free(struct hm_node *node);

/* Takes over the files of its data directory (none at the first start; borrowed for the call) and
 * starts. `now` is monotonic, `wall_ms` is Unix time. HM_DAMAGED, HM_DENIED (another node's
 * directory), HM_STALE (its control data is to be put aside, and a node started anew): a sentence
 * in `error`, nothing was changed, and the node must not be used. */
HM_MUST_USE enum hm_status hm_node_start(struct hm_node *node, hm_ms now, uint64_t wall_ms,
                                         const struct hm_disk_file *files, size_t file_count,
                                         struct hm_buf *error);

/* ---- events in ---- */

/* An opened payload for this process. The caller has verified that the node whose id begins the
 * payload sent it. `from` is the source of a datagram and none for a stream; `cluster` is what the
 * clear header said. What does not decode is counted and dropped. */
void hm_node_receive(struct hm_node *node, hm_ms now, const struct hm_addr *from, bool stream,
                     uint64_t cluster, struct hm_bytes payload);
/* The same from a stream that the key with this id has signed. */
void hm_node_receive_signed(struct hm_node *node, hm_ms now, const struct hm_addr *from,
                            const struct hm_id *key_id, uint64_t cluster, struct hm_bytes payload);
/* Is this the key of node `id`, which has a permit or is a neighbour?  */
bool hm_node_knows(const struct hm_node *node, const struct hm_id *id, const struct hm_id *key_id);
/* May this payload of HM_ACT_SEND go to a process that says that it is node `id`, and has proved
 * this key (none: no key)? Ask when the payload is written, not when it is queued. HM_DENIED: that
 * node may not read it. HM_UNSEALED: the same, and the id belongs to another key. */
HM_MUST_USE enum hm_status hm_node_judge_receiver(const struct hm_node *node,
                                                  const struct hm_id *id,
                                                  const struct hm_id *key_id,
                                                  struct hm_bytes payload);
/* Tells how long that took. Questions of hosts are dropped for the rest of a second of which those
 * from the same address have taken half: others want answers, too. */
void hm_node_took(struct hm_node *node, const struct hm_addr *from, uint64_t us);
/* As hm_node_receive, for a datagram under the cluster key alone, which proves no sender. Only
 * keepalives of lite clients are accepted. */
void hm_node_receive_unbound(struct hm_node *node, hm_ms now, const struct hm_addr *from,
                             uint64_t cluster, struct hm_bytes payload);
/* The stream to this address was opened. */
void hm_node_stream_up(struct hm_node *node, hm_ms now, const struct hm_addr *addr);
/* The stream to this address has ended, and what was queued on it is lost. HM_UNREACHABLE: refused
 * or timed out; HM_IO: reset; HM_UNSEALED: the other side has another key; HM_OK: closed when
 * idle. */
void hm_node_stream_down(struct hm_node *node, hm_ms now, const struct hm_addr *addr,
                         enum hm_status why);
/* Part of a long message came from this host, or went there: what waits for it goes on waiting. */
void hm_node_stream_moves(struct hm_node *node, hm_ms now, const struct hm_addr *addr);
/* Nobody listens at this address, neither for datagrams nor for connections. */
void hm_node_refused(struct hm_node *node, hm_ms now, const struct hm_addr *addr);
/* The state of the node as a sentence, as in `hivemind status`. HM_OK: all is well. */
enum hm_status hm_node_verdict(struct hm_node *node, char *text, size_t size);

/* One message over the control socket; answers come as HM_ACT_REPLY for this connection. */
void hm_node_control(struct hm_node *node, hm_ms now, uint64_t connection, struct hm_bytes message);
/* The same from root or from the node's own user: some commands are for them alone, like those that
 * give away the cluster key. */
void hm_node_control_owner(struct hm_node *node, hm_ms now, uint64_t connection,
                           struct hm_bytes message);
/* Another cluster asks role dc, over a stream `connection` that is sealed with the federation key.
 * All but a question to this role is dropped. The answer is HM_ACT_REPLY, to the connection with
 * HM_NODE_OTHER_CLUSTER added. */
#define HM_NODE_OTHER_CLUSTER (UINT64_C(1) << 63)
void hm_node_cluster_asked(struct hm_node *node, hm_ms now, uint64_t connection,
                           struct hm_bytes message);
/* The answer to HM_ACT_ASK with this number; without HM_OK there is none. */
void hm_node_cluster_answered(struct hm_node *node, hm_ms now, uint64_t number,
                              enum hm_status status, struct hm_bytes message);
/* A machine without the cluster key has a join token, whose signature is checked: `request` is a
 * message request_shown_token. Ends with HM_ACT_ENROLLED for this number, within some seconds. */
void hm_node_enroll(struct hm_node *node, hm_ms now, uint64_t number,
                    const struct hm_message *request);
/* Would the cluster accept this request_enroll? False also if this node does not know that. */
bool hm_node_expects(const struct hm_node *node, hm_ms now, const struct hm_message *request);
void hm_node_control_closed(struct hm_node *node, hm_ms now, uint64_t connection);
void hm_node_disk_done(struct hm_node *node, hm_ms now, uint64_t number, enum hm_status status);
/* Stops the node for a restart (SIGTERM). It tells the nodes that watch it, and ends with
 * HM_ACT_STOPPED. The status is that of the disk if this could not write the node's files for 3
 * s. */
void hm_node_stop(struct hm_node *node, hm_ms now);
/* Sets both clocks of the node. Nothing happens that is due by then: that is for hm_node_tick. */
void hm_node_set_wall(struct hm_node *node, hm_ms now, uint64_t wall_ms);
/* The configuration was read anew and only keys marked live differ: modules take it over.
 * `sections` and `root` live on; the old ones are no longer used. */
void hm_node_reload(struct hm_node *node, hm_ms now, const struct hm_conf_node *const *sections,
                    const struct hm_conf_node *root);
/* Sets the least severe level of log lines; others are not even formatted. At first all are. */
void hm_node_set_log_level(struct hm_node *node, enum hm_log_level level);
/* A problem that the adapter has found, such as that the machine lost the node's address: a
 * sentence, which hm_node_verdict returns until it is set to NULL. Copied. */
void hm_node_set_trouble(struct hm_node *node, const char *trouble);
/* Sets the addresses of `join`, after the names were resolved again. A name can have several:
 * `entries` has the number of the name for each address, and `missing` names have none. So the node
 * knows how many machines are meant. */
void hm_node_set_join(struct hm_node *node, const struct hm_addr *join, const uint8_t *entries,
                      size_t count, size_t missing);

/* Time passes: to be called at the deadline, harmless at any time. */
void hm_node_tick(struct hm_node *node, hm_ms now);
hm_ms hm_node_deadline(const struct hm_node *node);

/* Pops the next act; false: there is none. */
bool hm_node_output(struct hm_node *node, struct hm_act *out);

/* ---- for tests, the simulator and embedding programs: what a node knows ---- */

struct hm_view;
struct hm_catalog;
const struct hm_view *hm_node_view(const struct hm_node *node);
/* NULL where the node is no consumer. */
const struct hm_catalog *hm_node_catalog(const struct hm_node *node);
struct hm_id hm_node_id(const struct hm_node *node);
/* The key of a node that has started; valid until hm_node_free. */
const struct hm_node_key *hm_node_own_key(const struct hm_node *node);
/* Has it been let into a cluster, in this start or an earlier one? */
bool hm_node_has_cluster(const struct hm_node *node);
bool hm_node_is_ready(const struct hm_node *node);
/* Of the event log; false and none where the node has none. */
bool hm_node_is_leader(const struct hm_node *node);
