/* Finds listeners for the default health check without stalling the node. A lookup finds most
 * listeners in constant time. Only a scan of the socket tables proves that a port is closed; its
 * duration depends on the machine, so the scan runs in a separate thread. */
#pragma once

#include "core/io/os/port_lookup.h"

struct hm_port_scanner;

struct hm_port_scan {
    /* The queries with their results, valid until the next scan starts; NULL if the socket tables
     * could not be read. */
    const struct hm_port_query *queries;
    uint64_t cpu_us; /* CPU time that the scan used */
};

/* Creates a scanner. Call this at startup, because the kernel may have to load modules. */
struct hm_port_scanner *hm_port_scanner_new(void);
/* Creates a scanner with its own thread, without probing the kernel again. The copy only scans. */
struct hm_port_scanner *hm_port_scanner_copy(const struct hm_port_scanner *original);
/* Waits for a running scan, and frees the scanner. Accepts NULL. */
void hm_port_scanner_free(struct hm_port_scanner *scanner);
/* Returns true if the port is open. False means that only a scan can decide. */
bool hm_port_scanner_look_up(struct hm_port_scanner *scanner, const struct hm_port_query *query);
/* Starts a scan, and takes ownership of `queries`. The previous scan must have been collected. */
void hm_port_scanner_start(struct hm_port_scanner *scanner, struct hm_port_query *queries,
                           size_t count);
/* Collects the scan that was started. Returns false if the scan still runs after `wait_ms`. */
bool hm_port_scanner_collect(struct hm_port_scanner *scanner, uint32_t wait_ms,
                             struct hm_port_scan *out);
