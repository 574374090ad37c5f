/* Runs a node on a libuv loop: performs the node's actions, and delivers I/O events to it. Used
 * by `hivemind run` and by nginx. The caller handles configuration, modules and signals. */
#pragma once

#include "core/crypto/seal.h"
#include "core/io/os/socket.h"
#include "core/node/node.h"

#include <uv.h>

struct hm_daemon;
struct hm_socket_handover;

struct hm_daemon_events {
    void *context;
    /* `line` is the rest of a logfmt line after the level. */
    void (*log)(void *context, enum hm_log_level level, struct hm_bytes line);
    /* The node has joined, and the roles that it needs are available. May be NULL. */
    void (*ready)(void *context);
    /* The node has stopped; HM_OK means on request. Call hm_daemon_close next, but not from
     * within this callback. */
    void (*stopped)(void *context, enum hm_status status);
    /* The cluster is not bootstrapped yet, and the node waits for the control nodes listed in
     * `text`. Called again when that list changes. May be NULL. */
    void (*waiting)(void *context, struct hm_bytes text);
};

/* Borrowed until hm_daemon_open returns. The data that `node` refers to is borrowed until
 * hm_daemon_close. */
struct hm_daemon_config {
    /* The daemon sets seed, io, join, durable, key_hash and roots, and adds its own counters to
     * the caller's counters (at most 2). */
    const struct hm_node_config *node;
    const struct hm_key *key;
    struct hm_sockets sockets; /* the daemon takes ownership, even on failure */
    const char *data;          /* data directory, locked by the caller; NULL: no persistence */
    int control_fd;            /* descriptor of hm_control_listen, taken over on success; 0: none */
    bool shared_user;        /* the user is shared, as with nginx workers: only root gets privileged
                                commands */
    const char *const *join; /* "HOST", "HOST:PORT"; names are resolved before every retry */
    size_t join_count;
    struct hm_socket_handover
        *handover; /* must live until hm_daemon_close; NULL: no sockets are kept */
    struct hm_daemon_events events;
};

/* Starts a node. On failure, `error` has a message, all resources are released, and the loop
 * must run once more. Errors: HM_BAD_CONFIG (a module rejects its configuration), HM_DENIED (the
 * data directory belongs to another node), HM_DAMAGED, HM_EXISTS and HM_IO. */
HM_MUST_USE enum hm_status hm_daemon_open(uv_loop_t *loop, const struct hm_daemon_config *config,
                                          struct hm_daemon **out, struct hm_buf *error);

/* Stops the node gracefully, as on SIGTERM; the `stopped` callback follows. The other members
 * have been notified when this returns, so the caller may call hm_daemon_close immediately and
 * start again within the restart grace period. */
void hm_daemon_stop(struct hm_daemon *daemon);
/* Applies a new configuration (hm_node_reload), and new addresses to join. */
void hm_daemon_reload(struct hm_daemon *daemon, const struct hm_conf_node *const *sections,
                      const struct hm_conf_node *root, const char *const *join, size_t join_count);
struct hm_node *hm_daemon_node(struct hm_daemon *daemon);
/* Frees the node immediately, without notifying other members. The loop must run once more.
 * Accepts NULL. */
void hm_daemon_close(struct hm_daemon *daemon);
