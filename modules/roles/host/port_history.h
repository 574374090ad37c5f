/* What has happened to the port of one service since its announcement. port_tracker.c maintains the
 * history, and port_history_file.c stores it. */
#pragma once

#include "core/io/os/port_lookup.h"

constexpr size_t HM_PORT_PARTNERS_MAX = 32;

/* The comparison of a service with its *neighbors*: the services with another name, and with the
 * same protocol and application (hm_application_is_shared). */
enum hm_port_comparison : uint8_t {
    HM_PORT_COMPARISON_DUE,
    HM_PORT_COMPARISON_RUNNING, /* waits for a scan */
    HM_PORT_COMPARISON_DONE,
};

enum hm_port_scan_step : uint8_t { HM_PORT_SCAN_NONE, HM_PORT_SCAN_QUEUED, HM_PORT_SCAN_RUNNING };

/* A zeroed struct is the history of a new service. The struct owns no memory. */
struct hm_port_history {
    /* The listeners at the announcement, or the first listeners after it. Empty for a container. */
    struct hm_socket_set sockets;
    /* The port has closed, or has none of `sockets`. Only an announcement clears the flag, except
     * that a container regains its port whenever it runs. */
    bool is_lost;
    /* A container has taken the lost port, so the instance counts as closed. The flag remains while
     * that container is stopped, because a restarted container listens before it is healthy. */
    bool is_displaced;
    bool is_passing; /* at the last update */
    bool is_open;    /* the service's checks have passed, and have not found it closed since */
    enum hm_port_comparison comparison;
    enum hm_port_scan_step scan;
    uint32_t query_index; /* position in the running scan */
    /* Hashes of the names of the neighbors that have arrived while this service had its port, and
     * so are the same application. With a full list, every neighbor is a partner. */
    uint32_t partners[HM_PORT_PARTNERS_MAX];
    uint32_t partner_count;
};

/* Starts the history again, for a new announcement. The partners remain. */
static inline void hm_port_history_renew(struct hm_port_history *history)
{
    history->sockets.count = 0;
    history->is_lost = false;
    history->comparison = HM_PORT_COMPARISON_DUE;
    history->scan = HM_PORT_SCAN_NONE;
}
