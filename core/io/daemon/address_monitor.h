/* Runs a node that follows its machine's address. It waits for a suitable address
 * (address_selection.h), starts a daemon there, and restarts the daemon when the address is
 * lost or a better address appears. The control socket stays available throughout. */
#pragma once

#include "core/io/daemon/daemon.h"

struct hm_address_monitor;

struct hm_address_monitor_events {
    void *context;
    /* As in hm_daemon_events. */
    void (*log)(void *context, enum hm_log_level level, struct hm_bytes line);
    /* A node is starting, possibly at a new address. Any previous node's state is gone, and
     * `ready` will follow. May be NULL. */
    void (*starts)(void *context);
    void (*ready)(void *context);
    /* As in hm_daemon_events. May be NULL. */
    void (*waiting)(void *context, struct hm_bytes text);
    /* The node has no address for the reason `why`, or has one again if `why` is NULL. May be
     * NULL. */
    void (*waits)(void *context, const char *why);
    /* The node has stopped (HM_OK: on request), or failed to start, in which case `why` is not
     * empty. Call hm_address_monitor_close next, but not from within this callback. */
    void (*stopped)(void *context, enum hm_status status, const char *why);
};

/* All pointers except the key must remain valid until hm_address_monitor_close. */
struct hm_address_monitor_config {
    const struct hm_node_config *node; /* read at each start; the address is filled in here */
    const struct hm_key *key;
    struct hm_addr advertise; /* none: the address is chosen automatically */
    uint16_t port;            /* used if `advertise` has no port */
    int udp, tcp;             /* open sockets for hm_sockets_adopt, taken over; 0: none */
    const char *data;         /* data directory; NULL: no persistence */
    int lock;                 /* lock from hm_disk_lock, taken over; 0: acquire the lock */
    const char *control;      /* path of a control socket to create; NULL: none */
    int control_fd;   /* alternatively, a listener from hm_control_listen, taken over; 0: none */
    bool shared_user; /* this and the following fields are as in hm_daemon_config */
    const char *const *join;
    size_t join_count;
    struct hm_socket_handover *handover;
    struct hm_address_monitor_events events;
};

/* Returns HM_OK if the node is running or waiting for an address. Otherwise returns an error of
 * hm_daemon_open or hm_sockets_open, and the loop must run once more. */
HM_MUST_USE enum hm_status hm_address_monitor_open(uv_loop_t *loop,
                                                   const struct hm_address_monitor_config *config,
                                                   struct hm_address_monitor **out,
                                                   struct hm_buf *error);
/* These correspond to the hm_daemon functions with the same names. */
void hm_address_monitor_stop(struct hm_address_monitor *monitor);
void hm_address_monitor_reload(struct hm_address_monitor *monitor,
                               const struct hm_conf_node *const *sections,
                               const struct hm_conf_node *root, const char *const *join,
                               size_t join_count);
void hm_address_monitor_set_log_level(struct hm_address_monitor *monitor, enum hm_log_level level);
/* Returns the node, or NULL while it has no address or is moving to another address. */
struct hm_node *hm_address_monitor_node(const struct hm_address_monitor *monitor);
/* Returns the reason why the node is waiting, or an empty string if it has an address. */
const char *hm_address_monitor_waits_for(const struct hm_address_monitor *monitor);
/* Frees the node without notifying other members. The loop must run once more. Accepts NULL. */
void hm_address_monitor_close(struct hm_address_monitor *monitor);
