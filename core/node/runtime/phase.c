/* The state machine for a node's phases: the allowed transitions and their side effects. */
#include "core/node/runtime/phase.h"

#include "core/node/runtime/io_queue.h"
#include "core/node/runtime/node_struct.h"

#define TO(phase) (1u << HM_PHASE_##phase)
#define TO_END    (TO(STOPPING) | TO(STOPPED))

static const struct {
    const char *name;
    unsigned next; /* bit set of the phases that may follow */
} phases[HM_PHASE_COUNT] = {
    [HM_PHASE_NEW] = {"new", TO(IDENTIFYING)},
    [HM_PHASE_IDENTIFYING] = {"identifying", TO(JOINING) | TO(BOOTSTRAPPING) | TO(ADOPTING) |
                                                 TO(MEMBER) | TO(FENCED) | TO_END},
    [HM_PHASE_JOINING] = {"joining",
                          TO(BOOTSTRAPPING) | TO(ADOPTING) | TO(MEMBER) | TO(FENCED) | TO_END},
    [HM_PHASE_BOOTSTRAPPING] = {"bootstrapping", TO(ADOPTING) | TO_END},
    [HM_PHASE_ADOPTING] = {"adopting", TO(JOINING) | TO(MEMBER) | TO(FENCED) | TO_END},
    [HM_PHASE_MEMBER] = {"member", TO(JOINING) | TO(ADOPTING) | TO(FENCED) | TO(LEAVING) | TO_END},
    /* To ADOPTING when this node itself is recovered. */
    [HM_PHASE_FENCED] = {"fenced", TO(ADOPTING) | TO_END},
    [HM_PHASE_LEAVING] = {"leaving", TO(MEMBER) | TO_END},
    [HM_PHASE_STOPPING] = {"stopping", TO(STOPPED)},
    [HM_PHASE_STOPPED] = {"stopped", 0},
};

void hm_phase_enter(struct hm_node *node, enum hm_node_phase phase, const char *why)
{
    HM_ASSERT(phases[node->phase].next & 1u << phase);
    hm_io_queue_log(node, HM_LOG_DEBUG, "phase", "from=%s to=%s why=\"%s\"",
                    phases[node->phase].name, phases[phase].name, why);
    node->phase = phase;
    node->is_leaving =
        phase == HM_PHASE_LEAVING || (node->is_leaving && phase >= HM_PHASE_STOPPING);
    if (phase == HM_PHASE_JOINING) {
        node->level = 0; /* unknown until a cluster admits the node */
        node->level_at = 0;
        node->level_pause_ms = 0;
        node->callbacks->joins(node);
    } else if (phase == HM_PHASE_FENCED) {
        node->callbacks->fenced(node);
    } else if (phase == HM_PHASE_STOPPED) {
        hm_io_queue_add(node, &(struct hm_io_action){.kind = HM_IO_ACTION_STOPPED,
                                                     .status = node->stop_status});
    }
}

void hm_phase_end(struct hm_node *node, enum hm_node_phase phase, enum hm_status status, hm_ms at,
                  const char *why)
{
    if (node->phase == HM_PHASE_STOPPED) {
        return;
    }
    node->stop_status = status;
    node->stop_at = at;
    if (node->phase != phase) {
        hm_phase_enter(node, phase, why);
    }
}
