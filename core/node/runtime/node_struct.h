/* struct hm_node: the state that all subsystems of a node share. Only core/node includes
 * this header. */
#pragma once

#include "core/gossip/gossip_feed.h"
#include "core/gossip/partial_view.h"
#include "core/gossip/swim.h"
#include "core/log/logs.h"
#include "core/node/runtime/callbacks.h"
#include "core/node/runtime/data_directory.h"
#include "core/node/runtime/generation.h"
#include "core/node/runtime/incoming_requests.h"
#include "core/node/runtime/io_queue.h"
#include "core/node/runtime/provenance.h"
#include "core/node/runtime/subsystem.h"
#include "core/private_api/host_calls.h"
#include "core/push/lite_leases.h"
#include "core/push/push_replication.h"
#include "core/push/reconciliation.h"
#include "core/state/membership/feature_gate.h"

/* Feed numbers, as used on the wire. */
#define HM_FEED_MEMBERS 0u
#define HM_FEED_STATE   1u
#define HM_FEED_COUNT   2u

struct hm_module_ctx {
    struct hm_node *node;
    const struct hm_module *module;
    const struct hm_conf_node *section;
    void *state;
    struct hm_machine machine; /* the state machine of the module's log, if it has one */
    uint32_t log;              /* id of that log; 0: the module has no log */
    hm_ms wake_at;
    uint32_t pending_request_count; /* number of pending requests to roles */
    struct hm_buf denial;           /* why the module's last denied write was denied */
    hm_ms denied_at;
    hm_rejection_handler *on_rejections; /* set only by the host role */
};

/* The logs of a control node. */
struct hm_control {
    struct hm_logs *logs;       /* NULL: this is not a control node */
    struct hm_participant *log; /* the event log, log 0 */
    struct hm_raft *raft;       /* Raft instance of the event log */
    struct hm_state *state;     /* state machine of the event log */
    struct hm_id revoking;      /* the last voter whose revocation this node has proposed */
    hm_ms revoking_until;       /* when that proposal counts as lost */
};

struct hm_node {
    struct hm_node_config config;
    const struct hm_node_callbacks *callbacks;
    struct hm_random random;
    hm_ms now;
    uint64_t wall_offset; /* wall clock minus monotonic clock, modulo 2^64 */
    enum hm_log_level log_level;

    /* Identity and phase. */
    struct hm_id id;
    uint64_t boot;
    bool boot_is_durable; /* `boot` is on disk, or no later start can reuse the number */
    /* The previous boot number, as read from disk; 0: this is the first start. */
    uint64_t boot_before;
    uint64_t incarnation;
    bool is_control;
    /* The role was removed from the configuration; see cluster_repair/voter_demotion.c. */
    bool gives_up_control;
    bool carries_state;
    bool is_consumer;
    enum hm_node_phase phase; /* written only by hm_phase_enter() */
    uint64_t cluster;
    /* Generation of the event log that this node follows; 0: never recovered. */
    uint64_t generation;
    uint64_t generation_durable; /* the last generation on disk; only this value is sent to peers */
    uint64_t generation_seen;    /* the other generation that fenced this node; 0: none */
    bool stale;         /* the served state is from an older generation and awaits replacement */
    bool journal_begun; /* the journal has been written, as recorded in the file `identity` */
    /* This control node has applied all entries that were committed before it joined or started. */
    bool caught_up;
    uint64_t caught_up_index; /* index of the last event when the node caught up */
    /* The control data on disk was rolled back, and the node has not caught up; see
     * cluster_repair/stale_data_directory.c. */
    bool is_rolled_back;
    /* Addresses to contact after a restart, as stored in the file `identity`. */
    struct hm_addr known[HM_NODE_KNOWN_MAX];
    size_t known_count;
    char trouble[256]; /* human-readable problem reported by the adapter; empty: none */
    /* Error of the last failed disk write, which is being retried; HM_OK: none. */
    enum hm_status disk_failure;
    hm_ms stop_at;   /* when phase STOPPING or LEAVING ends */
    bool is_leaving; /* the node is leaving the cluster, or has stopped because it left */
    enum hm_status stop_status;

    /* The known members and records, and the engines that keep them up to date. */
    struct hm_view own_view;    /* the view of a node that is not a control node */
    const struct hm_view *view; /* own_view, or the state machine's view */
    struct hm_catalog *catalog; /* NULL unless the node follows feed `state` */
    struct hm_control control;
    struct hm_partial_view slice;
    struct hm_swim swim;
    uint64_t state_as_of_ms; /* Unix time of the cached state that is served; 0: none is served */
    struct hm_provenances provenance;
    /* Status with which a trusted control node last rejected this node's join; HM_OK: not
     * rejected. */
    enum hm_status refusal;
    /* The node has received invalid membership events; see hm_permissions_reports_members(). */
    hm_ms distrusts_members_until;
    /* The node's replica of the state had, or may have had, invalid events. Until this time, the
     * node accepts events only from control nodes. */
    hm_ms strict_until;
    /* When to repeat the reports about failed members; HM_NEVER: there are none. */
    hm_ms report_at;
    bool ready_reported;
    /* When readiness is reported even if roles do not serve; 0: not waiting yet. */
    hm_ms settled_by;
    hm_ms serving_check_at;  /* when to check again whether the roles serve the current state */
    bool has_served;         /* all roles have served the current state at least once */
    hm_ms unserved_since;    /* since when some role has not been serving; 0: all roles serve */
    uint32_t level;          /* committed feature level; 0: unknown, or read from the local state */
    hm_ms level_at;          /* when to query the level again */
    uint32_t level_pause_ms; /* pause after the next query; 0: the minimum */
    struct hm_feed feeds[HM_FEED_COUNT];
    struct hm_reconcile reconcile; /* used by consumers */
    struct hm_pusher pusher;
    struct hm_lite_leases lite_leases;

    /* Messages, requests and actions. */
    struct hm_arena arena; /* memory for the message that is being handled */
    bool has_input;        /* there was input since the last pump */
    struct hm_io_queue actions;
    struct hm_buf local_messages; /* messages to this node itself: length (u32), message */
    struct hm_calls calls;
    uint64_t dropped; /* count of malformed or unusable messages */
    uint64_t denied;  /* count of messages that the policy denied (policy.h) */
    /* When a rejected join token was last logged, indexed by the low bits of the token id. */
    hm_ms token_refused_at[64];

    struct hm_module_ctx *modules;
    struct hm_disk_file *module_files; /* the modules' files, as read at startup; owned */
    size_t module_file_count;

    struct hm_subsystem_sets subsystems;
    /* The state of each subsystem, node->NAME, which is opaque to the other subsystems. */
#define HM_SUBSYSTEM(name) struct hm_##name *name;
#define HM_ENGINE(name)
#include "core/node/runtime/subsystems.def"
#undef HM_SUBSYSTEM
#undef HM_ENGINE
};

/* Returns true if a trusted control node has rejected this node, for example as revoked. The
 * cluster continues without this node. */
static inline bool hm_node_is_refused(const struct hm_node *node)
{
    return node->phase == HM_PHASE_JOINING && node->refusal != HM_OK;
}

/* Marks a subsystem as busy or idle. An idle subsystem is not ticked, pumped or queried for its
 * deadline. All subsystems are initially busy. */
static inline void hm_node_set_busy(struct hm_node *node, enum hm_subsystem_row row, bool busy)
{
    uint64_t bit = UINT64_C(1) << row;
    node->subsystems.busy = busy ? node->subsystems.busy | bit : node->subsystems.busy & ~bit;
}
