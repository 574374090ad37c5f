/* Runs a node on a libuv loop: carries out the node's acts, and passes events to it. Used by
 * `hivemind run` and by nginx. Configuration, modules and signals are the caller's. */
#pragma once

#include "core/io/socket.h"
#include "core/node/node.h"
#include "core/wire/seal.h"

#include <uv.h>

struct hm_daemon;
struct hm_kept_sockets;

struct hm_daemon_events {
    void *context;
    /* `line` is the rest of a logfmt line after the level. */
    void (*log)(void *context, enum hm_log_level level, struct hm_bytes line);
    /* The node has joined, and the roles that it needs are available. May be NULL. */
    void (*ready)(void *context);
    /* The node has ended (HM_OK: it was asked to). Call hm_daemon_close next, but not from within
     * this callback. */
    void (*stopped)(void *context, enum hm_status status);
    /* There is no cluster yet, and the node waits for the other control nodes that `text` names.
     * Called again when one comes or goes. May be NULL. */
    void (*waiting)(void *context, struct hm_bytes text);
};

/* Borrowed until hm_daemon_open returns; what `node` points to, until hm_daemon_close. */
struct hm_daemon_config {
    /* seed, io, join, durable, key_hash and roots are filled in here. Counters are added to those
     * of the caller, of which there are at most 2. */
    const struct hm_node_config *node;
    const struct hm_key *key;
    struct hm_sockets sockets; /* taken over, also on failure */
    const char *data;          /* data directory, locked by the caller; NULL: nothing is kept */
    int control_fd;            /* of hm_control_listen, taken over on success; 0: none */
    bool shared_user; /* other processes of the same user must not get the cluster key, such as
                         nginx's workers: commands for the node's owner are then for root only */
    const char *const *join; /* "HOST", "HOST:PORT"; names are resolved before every retry */
    size_t join_count;
    struct hm_kept_sockets *kept; /* must live until hm_daemon_close; NULL: no sockets are kept */
    struct hm_daemon_events events;
};

/* Starts a node. On failure `error` has a sentence and nothing is left. HM_BAD_CONFIG: a module
 * refuses its configuration. HM_DENIED: the data directory belongs to another node. Also
 * HM_DAMAGED, HM_EXISTS, HM_IO. The loop must run once more then. */
HM_MUST_USE enum hm_status hm_daemon_open(uv_loop_t *loop, const struct hm_daemon_config *config,
                                          struct hm_daemon **out, struct hm_buf *error);

/* Stops the node, as after SIGTERM; `stopped` follows. The other members were told when this
 * returns, so a caller may call hm_daemon_close at once, and start again within the restart
 * grace. */
void hm_daemon_stop(struct hm_daemon *daemon);
/* Applies a new configuration (hm_node_reload), and new addresses to join. */
void hm_daemon_reload(struct hm_daemon *daemon, const struct hm_conf_node *const *sections,
                      const struct hm_conf_node *root, const char *const *join, size_t join_count);
struct hm_node *hm_daemon_node(struct hm_daemon *daemon);
/* Ends the node immediately, without telling other members. The loop must run once more. NULL is
 * fine. */
void hm_daemon_close(struct hm_daemon *daemon);
