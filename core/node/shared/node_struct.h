/* struct hm_node: what all parts of a node share. Only core/node includes this. */
#pragma once

#include "core/base/memory.h"
#include "core/engine/gossip_feed.h"
#include "core/engine/lite_keeper.h"
#include "core/engine/member_slice.h"
#include "core/engine/push_services.h"
#include "core/engine/reconcile_services.h"
#include "core/engine/swim.h"
#include "core/log/logs.h"
#include "core/node/shared/act_queue.h"
#include "core/node/shared/callbacks.h"
#include "core/node/shared/data_directory.h"
#include "core/node/shared/generation.h"
#include "core/node/shared/incoming_requests.h"
#include "core/node/shared/module_inside.h"
#include "core/node/shared/part.h"
#include "core/node/shared/provenance.h"
#include "core/node/shared/sender.h"
#include "core/state/state.h"

/* Feeds, by their numbers on the wire. */
#define HM_FEED_MEMBERS 0u
#define HM_FEED_STATE   1u
#define HM_FEED_COUNT   2u

struct hm_module_ctx {
    struct hm_node *node;
    const struct hm_module *module;
    const struct hm_conf_node *section;
    void *state;
    struct hm_machine machine; /* the state machine of the module's log, if it has one */
    uint32_t log;              /* id of that log; 0: it has none */
    hm_ms wake_at;
    uint32_t asks;        /* questions to roles that are not answered yet */
    struct hm_buf denial; /* why a write of the module was last denied */
    hm_ms denied_at;
};

/* The logs of a control node. */
struct hm_control {
    struct hm_logs *logs;       /* NULL: not of the control plane */
    struct hm_participant *log; /* the event log, log 0 */
    struct hm_raft *raft;       /* Raft of the event log */
    struct hm_state *state;     /* state machine of the event log */
};

struct hm_node {
    struct hm_node_config config;
    const struct hm_upward *upward;
    struct hm_random random;
    hm_ms now;
    uint64_t wall_offset; /* wall_ms - now, modulo 2^64 */
    enum hm_log_level log_level;

    /* Identity and phase. */
    struct hm_id id;
    uint64_t boot;
    bool boot_is_kept; /* `boot` is on disk, or no later start can get the same number */
    /* The boot before this one, as the disk had it; 0: there was none. */
    uint64_t boot_before;
    uint64_t incarnation;
    bool is_control;
    bool gives_up_control; /* its configuration lacks the role: see accidents/dropped_role.c */
    bool carries_state;
    bool consumes;
    enum hm_node_phase phase; /* hm_phase_enter alone writes it */
    uint64_t cluster;
    /* Generation of the event log that this node follows; 0: never recovered. */
    uint64_t generation;
    uint64_t generation_durable; /* the last one that is on disk; others are told only this */
    uint64_t generation_seen;    /* the other generation that fenced this node; 0: none */
    bool stale;         /* the served state is from an older generation, until it is replaced */
    bool journal_begun; /* the journal was written once, and file `identity` says so */
    /* This control node has applied all that was committed before it joined or started. */
    bool caught_up;
    uint64_t caught_up_index; /* index of the last event before that */
    /* The control data on disk is an older copy, and the node has not caught up; see
     * accidents/outdated_disk.c. */
    bool is_rolled_back;
    /* Addresses to ask after a restart, as in file `identity`. */
    struct hm_addr known[HM_NODE_KNOWN_MAX];
    size_t known_count;
    char trouble[256]; /* a problem of the adapter, for people; empty: none */
    /* Why the last write to the disk failed that is tried again; HM_OK: none did. */
    enum hm_status disk_failure;
    hm_ms stop_at; /* when phase STOPPING or LEAVING ends */
    bool leaves;   /* it is leaving the cluster, or has stopped because it left */
    enum hm_status stop_status;

    /* The known members and records, and the engines that keep them up to date. */
    struct hm_view own_view;    /* used outside the control plane */
    const struct hm_view *view; /* own_view, or the state machine's */
    struct hm_catalog *catalog; /* NULL unless feed state is carried */
    struct hm_control control;
    struct hm_slice slice;
    struct hm_swim swim;
    uint64_t state_as_of_ms; /* Unix time of the copy from the disk that is served; 0: none is */
    struct hm_provenances provenance;
    /* Why the last trusted control node that answered a join refused this node; HM_OK: it did not.
     */
    enum hm_status refusal;
    /* It was told false events of members: see hm_permissions_tells_members. */
    hm_ms doubts_until;
    /* Its copy of the state had false events, or may have: until then only control nodes tell it
     * any. */
    hm_ms strict_until;
    /* When members that were found gone are reported again; HM_NEVER: there are none. */
    hm_ms report_at;
    bool ready_told;
    hm_ms settled_by; /* the node is ready then whether it serves or not; 0: it was not asked yet */
    hm_ms serves_look_at;    /* when roles are asked again whether they serve the present state */
    bool has_served;         /* there was a moment at which all roles served what they know */
    hm_ms unserved_since;    /* one of them did not, each time that it was asked since; 0: all do */
    uint32_t level;          /* committed feature level; 0: unknown, or read from our own state */
    hm_ms level_at;          /* when the level is asked for again */
    uint32_t level_pause_ms; /* after the next question; 0: the shortest */
    struct hm_feed feeds[HM_FEED_COUNT];
    struct hm_reconcile reconcile; /* used by consumers */
    struct hm_pusher pusher;
    struct hm_lite_keeper keeper;

    /* Messages, requests and acts. */
    struct hm_arena arena; /* memory for the message that is being handled */
    bool fed;              /* something came in since the last pump */
    struct hm_act_queue acts;
    struct hm_buf mail; /* messages to this node itself: length (u32), message */
    struct hm_calls calls;
    uint64_t dropped; /* messages that were malformed or could not be used */
    uint64_t denied;  /* messages that the policy denied (policy.h) */
    /* When the use of a join token was last logged as refused; by the lowest bits of its id. */
    hm_ms token_refused_at[64];

    struct hm_module_ctx *modules;
    struct hm_disk_file *kept; /* files of the modules, as they were at the start; owned */
    size_t kept_count;

    struct hm_part_sets parts;
    /* The struct of each part, opaque to the others: node->NAME. */
#define HM_PART(name) struct hm_##name *name;
#define HM_ENGINE(name)
#include "core/node/shared/parts.def"
#undef HM_PART
#undef HM_ENGINE
};

/* Has a trusted control node refused this node, as a revoked one? The cluster goes on without it.
 */
static inline bool hm_node_is_refused(const struct hm_node *node)
{
    return node->phase == HM_PHASE_JOINING && node->refusal != HM_OK;
}

/* A part that is not busy is not ticked, pumped or asked for its deadline. All parts are busy at
 * first. */
static inline void hm_node_set_busy(struct hm_node *node, enum hm_part_row row, bool busy)
{
    uint64_t bit = UINT64_C(1) << row;
    node->parts.busy = busy ? node->parts.busy | bit : node->parts.busy & ~bit;
}
