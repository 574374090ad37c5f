/* Guarded blocks: instances that the nginx of this machine provides itself, each from a generated
 * `server` block on its own port. The commands derive the blocks from the configuration through
 * these hooks, which the module nginx exports as `hm_block_hooks`. */
#pragma once

#include "core/plugin_host/command_line/cli.h"
#include "modules/lib/definitions/host_ports.h"
#include "modules/lib/definitions/service_entries.h"

#define HM_BLOCK_MODULE "nginx"

/* The node to which a block belongs. A machine can run several nodes. */
struct hm_block_owner {
    const char *config_file; /* an absolute path without control characters; empty: unknown */
    const char *socket;      /* the control socket */
    pid_t pid;               /* 0: the node does not run */
};

enum hm_block_result : uint8_t {
    HM_BLOCK_UNCHANGED,
    HM_BLOCK_WRITTEN,
    HM_BLOCK_DELETED,
    HM_BLOCK_WAITING, /* nginx nodes may still send the requests of a removed instance to the port
                       */
    HM_BLOCK_FAILED,  /* the port keeps its previous block */
};

/* What has happened to the block of an entry, or to a block that no entry defines. */
struct hm_block_outcome {
    struct hm_name service;
    uint16_t port;
    const struct hm_service_entry *entry; /* nullptr: the block is to be deleted */
    enum hm_block_result result;
    bool replaces_release_3_0; /* no definition can bring the previous block back */
    /* A sentence without a final period: the reason of HM_BLOCK_FAILED, or else a warning. */
    struct hm_buf message;
};

/* One derivation of a node's blocks. The caller is root, and holds the lock of reload_lock.h. */
struct hm_block_sync {
    struct hm_block_owner owner;
    /* The definitions; nullptr: change only the blocks that `withdrawn` selects. */
    const struct hm_service_entries *entries;
    /* This entry also fails if nginx does not run, or cannot read the directory. May be nullptr. */
    const struct hm_service_entry *announced;
    /* The blocks of release 3.0 with this service, and this port unless it is 0, are deleted.
     * Without `entries`, this also selects the blocks that had a definition, and an empty name
     * selects all of those. */
    struct hm_name withdrawn;
    uint16_t withdrawn_port;
    const struct hm_host_ports *published; /* the current instances of the node */

    /* The results. The caller frees the list and its messages. */
    struct hm_block_outcome *outcomes;
    size_t outcome_count;
    bool has_reloaded_nginx;
    /* An ordinary entry would publish a leftover block, or a service would move to a bad block. */
    bool endangers_node_reload;
};

struct hm_block_hooks {
    /* Returns true if the port has no block, or a block of the same node, service and kind.
     * Otherwise prints an error for `announce`. Does not need root. */
    bool (*check_port)(const struct hm_control_client *node,
                       const struct hm_block_definition *block);
    /* Writes the new and the changed blocks, and returns when nginx serves them. Adds an outcome
     * for every block. Without `entries`, changes nothing, and needs neither root nor the lock. */
    void (*write_blocks)(struct hm_block_sync *sync);
    /* Continues the outcomes HM_BLOCK_WAITING, after all nginx nodes have learned `published`. */
    void (*release_blocks)(struct hm_block_sync *sync);
    /* Appends the lines of HM_SHARED_DIRECTORIES_REQUEST for the block on `port`, or for all blocks
     * if `port` is 0. Returns false if there are no such lines. */
    bool (*list_overlaps)(const struct hm_control_client *node, uint16_t port, struct hm_buf *out);
};
