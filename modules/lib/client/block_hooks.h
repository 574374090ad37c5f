/* Guarded blocks: instances that the nginx of this machine provides itself, each from a generated
 * `server` block on its own port. `announce` and `withdraw` manage the blocks through these hooks,
 * which the module nginx exports as `hm_block_hooks`. Every hook prints its own errors. */
#pragma once

#include "core/plugin_host/command_line/cli.h"
#include "core/service/tags/files_tag.h"

#define HM_BLOCK_MODULE "nginx"

enum hm_block_kind : uint8_t {
    HM_BLOCK_NONE, /* an ordinary instance, which must not use the port of a block */
    HM_BLOCK_FILES,
    HM_BLOCK_RELAY,
};

struct hm_block_request {
    /* The connection to the node that has the instance. A machine can run several nodes. */
    const struct hm_client *node;
    enum hm_block_kind kind;
    struct hm_name service;
    uint16_t port;
    /* HM_BLOCK_FILES: an absolute path without a final slash, control characters and `$`. */
    const char *directory;
    bool is_spa;
    struct hm_addr target; /* HM_BLOCK_RELAY: a loopback address, with another port */
};

struct hm_block_change;

struct hm_block_hooks {
    /* Returns true if the port has no block, or a block of the same node, service and kind. */
    bool (*check_port)(const struct hm_block_request *request);
    /* Writes the block, and returns when nginx serves the block. Returns nullptr after a failure,
     * which changes nothing. Other commands wait to change blocks until `end_change`. */
    struct hm_block_change *(*begin_change)(const struct hm_block_request *request);
    /* Frees `change`. Unless `is_kept`, first restores the previous state of the port. */
    void (*end_change)(struct hm_block_change *change, bool is_kept);
    /* Returns true if the service has a block on `port`, or on any port if `port` is 0. */
    bool (*has_blocks)(const struct hm_client *node, const struct hm_name *service, uint16_t port);
    /* Deletes those blocks, and waits until their ports are closed. Returns the exit code. */
    int (*delete_blocks)(const struct hm_client *node, const struct hm_name *service,
                         uint16_t port);
    /* Appends the lines of HM_SHARED_DIRECTORIES_REQUEST for the block on `port`, or for all blocks
     * if `port` is 0. Returns false if there are no such lines. */
    bool (*list_overlaps)(const struct hm_control_client *node, uint16_t port, struct hm_buf *out);
};
