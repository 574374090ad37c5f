/* The interface of a subsystem. Each subsystem of a node has one row in subsystems.def. */
#pragma once

#include "core/node/runtime/phase.h"

#define HM_IN(phase)  (1u << HM_PHASE_##phase)
#define HM_IN_CLUSTER (HM_IN(MEMBER) | HM_IN(LEAVING))

/* The condition, in addition to the phase, under which a subsystem is ticked. */
enum hm_subsystem_needs {
    HM_NEEDS_NOTHING,
    HM_NEEDS_LOG,  /* this node participates in the event log, and is not fenced */
    HM_NEEDS_LEAD, /* as HM_NEEDS_LOG, and this node is the leader */
    HM_NEEDS_COUNT,
};

/* Defines HM_ROW_NAME for each row. */
enum hm_subsystem_row {
#define HM_SUBSYSTEM(name) HM_ROW_##name,
#define HM_ENGINE(name)    HM_ROW_##name,
#include "core/node/runtime/subsystems.def"
#undef HM_SUBSYSTEM
#undef HM_ENGINE
    HM_ROW_COUNT,
};

/* Bit sets of subsystems, indexed by HM_ROW_NAME, so that absent hooks cost no time. */
struct hm_subsystem_sets {
    uint64_t tick; /* bit set of the subsystems that have this hook */
    uint64_t deadline;
    uint64_t pump;
    uint64_t settle;
    uint64_t phase[HM_PHASE_COUNT];
    uint64_t needs[HM_NEEDS_COUNT]; /* bit set of the subsystems whose needs are met */
    /* Subsystems that have something to do (hm_node_set_busy). Others are not called. */
    uint64_t busy;
};

/* The hooks of a subsystem. Each hook may be NULL. core/node/subsystems.c calls the subsystems in
 * the order of subsystems.def. */
struct hm_subsystem {
    /* Size of the subsystem's state struct, which is initially zeroed. node->NAME points to the
     * struct. */
    size_t size;
    void (*init)(struct hm_node *node);
    /* Called after the data directory was read, when the node's id, boot and cluster are known. */
    void (*start)(struct hm_node *node);
    /* The phases in which the subsystem is ticked and queried for its deadline; 0: all phases
     * except NEW and STOPPED. */
    unsigned phases;
    enum hm_subsystem_needs needs;
    void (*tick)(struct hm_node *node);
    hm_ms (*deadline)(const struct hm_node *node); /* when a tick is next useful */
    /* Called after each input, repeatedly until no subsystem has produced work for another
     * subsystem. */
    void (*pump)(struct hm_node *node);
    void (*settle)(struct hm_node *node); /* called once after all pumps */
    /* The stream to this address broke, or could not be opened. `member` is the member at that
     * address, or NULL. */
    void (*stream_down)(struct hm_node *node, const struct hm_addr *addr,
                        const struct hm_member *member);
    /* Nothing listens at this address, on either UDP or TCP. */
    void (*refused)(struct hm_node *node, const struct hm_addr *addr,
                    const struct hm_member *member);
    void (*fini)(struct hm_node *node); /* also called for a node that never started */
};

/* Declares hm_subsystem_NAME for each row. */
#define HM_SUBSYSTEM(name) extern const struct hm_subsystem hm_subsystem_##name;
#define HM_ENGINE(name)    extern const struct hm_subsystem hm_subsystem_##name;
#include "core/node/runtime/subsystems.def"
#undef HM_SUBSYSTEM
#undef HM_ENGINE
