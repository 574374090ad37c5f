/* A simulated cluster of whole nodes: a control plane, consumers with role `dns`, and hosts whose
 * services change. */
#pragma once

#include "core/base/memory.h"
#include "core/conf/tree.h"
#include "core/gossip/partial_view.h"
#include "core/node/catalog/catalog.h"
#include "core/node/runtime/module_internal.h"
#include "core/state/state.h"
#include "tests/sim/disk.h"
#include "tests/sim/faults.h"
#include "tests/sim/lite_hosts.h"
#include "tests/sim/log_client.h"
#include "tests/sim/mass_failures.h"
#include "tests/sim/net.h"
#include "tests/sim/operator.h"

#define CLUSTER_NODES_MAX     14
#define CLUSTER_WALL_START_MS 1700000000000u

struct attacker;
struct cluster;

/* The newest version of a host that a consumer has served since its start. A host that was
 * removed and readmitted counts as a new member. So does a host that the removal brake restores
 * with its committed config, after its pushed config was dropped. */
struct cluster_served {
    struct hm_id host;
    uint64_t joined;
    uint64_t index; /* index of the host's last committed config change as a member */
    bool braked;
    struct hm_version version;
    bool lite;
    uint64_t gone_in; /* epoch of the host's removal; 0: still a member */
};

/* The last full datagram from another node. Brief datagrams must match these values. */
struct cluster_full_datagram {
    uint64_t starts;
    uint64_t header_cluster;
};

struct cluster_node {
    struct cluster *cluster;
    size_t slot;
    const char *role;
    uint64_t starts; /* process starts; events for earlier processes are ignored */
    bool runs;
    bool in_turn;       /* received input in the current turn of its event loop */
    bool machine;       /* the machine responds, at least with a refusal */
    bool gone;          /* permanently killed */
    bool lost;          /* must not be started for now */
    bool fenced;        /* the node was fenced at the last check */
    uint64_t fenced_at; /* the node's index at that check */
    hm_ms paused_until;
    struct hm_node *node;
    struct hm_node_config config;
    struct hm_token token; /* token of the latest start */
    bool may_be_revoked;   /* the operator has requested the revocation of this name */
    bool has_no_token;
    const char *token_names; /* the name list of its tokens; NULL: no list */
    const struct hm_module *modules[2];
    struct sim_disk disk;
    hm_ms wake_at;
    uint64_t header_cluster; /* cluster ID for the plaintext header */
    /* By sender, since the node's start. */
    struct cluster_full_datagram last_full[CLUSTER_NODES_MAX + CLUSTER_LITES_MAX];
    bool stopped;
    enum hm_status stop_status;
    struct hm_id id;
    struct hm_id key;            /* key ID; none: the node has no key */
    unsigned services;           /* bit mask of a host's services */
    struct hm_version published; /* the newest published version */
    struct cluster_served served[CLUSTER_NODES_MAX + CLUSTER_LITES_MAX];
    size_t served_count;
    uint64_t seen_index;
};

/* The committed state at an index, which must always be the same on every node. */
struct cluster_fact {
    uint64_t hash; /* 0: not known yet */
};

/* The records at a position of feed `state`, in the latest epoch that reached the position. */
struct cluster_records {
    uint64_t epoch;
    uint64_t hash; /* 0: not known */
};

#define CLUSTER_MEMBERS_MAX 64

/* The members at a position of feed `members`. */
struct cluster_list {
    size_t count; /* 0: not known */
    struct hm_id ids[CLUSTER_MEMBERS_MAX];
};

/* Connections from this number on belong to the clients of the workload. */
#define CLUSTER_WORKLOAD_CONNECTION 100u

/* A module's role, and simulated clients that use the role. */
struct cluster_workload {
    const struct hm_module *module;
    const char *role;
    void (*start)(struct cluster *cluster);
    void (*receive_reply)(struct cluster *cluster, uint64_t connection, struct hm_bytes bytes);
    void (*check_end)(struct cluster *cluster); /* called after all faults have healed */
};

struct cluster {
    struct sim_world world;
    struct sim_net net;
    struct sim_faults faults;
    size_t control_count;
    size_t dns_count;
    size_t host_count;
    size_t count;
    uint32_t rings;
    uint32_t fanout;
    bool has_turns; /* simultaneous events are processed in one turn */
    bool upgrades;  /* nodes are upgraded when they restart, until all are upgraded */
    bool calm;      /* no random faults */
    bool churns;    /* hosts change constantly, and many leave and rejoin */
    bool revokes;   /* the operator revokes machines, and reinstalls them */
    hm_ms until;
    hm_ms settle_ms; /* time from the end of the faults to the end of the run */
    hm_ms brake_ms;  /* duration of the removal brake; 0: the default */
    struct cluster_node nodes[CLUSTER_NODES_MAX];
    struct cluster_fact *details;
    size_t fact_count;
    struct cluster_records *records; /* by position */
    size_t records_count;
    struct cluster_list *lists; /* by position */
    size_t list_count;
    struct term_leader {
        uint64_t term;
        struct hm_id id;
    } *leaders;
    size_t leader_count;
    struct hm_id joined[256]; /* ids that some control node knew as members */
    size_t joined_count;
    uint64_t founders;   /* bit mask of the control nodes that may bootstrap; 0: the first */
    uint64_t founded;    /* ID of the only permitted cluster; 0: none yet */
    bool wipes;          /* control nodes lose their data directories */
    uint64_t generation; /* generation of the event log; other generations are not compared */
    bool recovers;       /* all control nodes but one are lost once, and that one is recovered */
    size_t reinstalled_controls; /* control nodes that were revoked, and then reinstalled */
    bool puts_aside;             /* control nodes may quarantine their control data */
    size_t survivor;
    size_t recovery_polls; /* checks of a survivor that cannot continue yet */
    uint64_t recoveries;
    uint64_t elections;
    uint64_t highest;
    uint64_t versions; /* number of published versions */
    struct cluster_writer writers[WRITERS];
    const struct cluster_workload *workload; /* or NULL */
    size_t workload_node_count;              /* the first control nodes run the workload's role */
    struct hm_buf reply;                     /* the reply to the scenario's last request */
    size_t lite_count;
    struct cluster_lite lites[CLUSTER_LITES_MAX];
    size_t lease_holder_slot; /* slot of the lease holder that joined or left */
    struct mass_failure mass_failure;
    struct attacker *attacker; /* byzantine.h; NULL: all nodes are honest */
};

/* Initializes a cluster from the seed. Scenarios can modify it before cluster_start. */
void cluster_init(struct cluster *cluster, uint64_t seed, bool loud);
void cluster_start(struct cluster *cluster);
void cluster_run(struct cluster *cluster, hm_ms until);
void cluster_check_end(struct cluster *cluster);
void cluster_fini(struct cluster *cluster);
void cluster_crash(struct cluster *cluster, size_t slot, bool power);
void cluster_boot(struct cluster *cluster, size_t slot);
/* Performs the I/O of a node after it has received an event. */
void cluster_settle(struct cluster_node *node);

struct hm_addr cluster_addr(size_t slot);

/* The connection that scenarios use. Its responses are stored in the cluster's `reply`. */
#define CLUSTER_CONNECTION 61u

/* Sends a request to the control socket of a running node. */
void cluster_send_request(struct cluster_node *node, uint64_t connection,
                          const struct hm_message *question);

/* Checks the invariants after every step of a node (cluster_check.c). */
void cluster_check(struct cluster_node *node);
