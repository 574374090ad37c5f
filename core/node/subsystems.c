#include "core/node/subsystems.h"

#include "core/node/runtime/generation.h"

#include <stddef.h>
#include <string.h>

#define ALWAYS (~(HM_IN(NEW) | HM_IN(STOPPED)))

static const struct {
    const struct hm_subsystem *subsystem;
    /* Offset in struct hm_node of the pointer to the subsystem's state; 0: the subsystem has no
     * state. */
    size_t pointer;
} rows[] = {
#define HM_SUBSYSTEM(name) {&hm_subsystem_##name, offsetof(struct hm_node, name)},
#define HM_ENGINE(name)    {&hm_subsystem_##name, 0},
#include "core/node/runtime/subsystems.def"
#undef HM_SUBSYSTEM
#undef HM_ENGINE
};

#define ROWS (HM_COUNT(rows))

_Static_assert(HM_ROW_COUNT <= 64, "a set of parts has 64 bits");

static void fill_sets(struct hm_subsystem_sets *sets)
{
    for (size_t i = 0; i < ROWS; i++) {
        const struct hm_subsystem *subsystem = rows[i].subsystem;
        uint64_t bit = UINT64_C(1) << i;
        sets->tick |= subsystem->tick ? bit : 0;
        sets->deadline |= subsystem->deadline ? bit : 0;
        sets->pump |= subsystem->pump ? bit : 0;
        sets->settle |= subsystem->settle ? bit : 0;
        for (unsigned phase = 0; phase < HM_PHASE_COUNT; phase++) {
            sets->phase[phase] |=
                (subsystem->phases ? subsystem->phases : ALWAYS) & 1u << phase ? bit : 0;
        }
        for (unsigned met = subsystem->needs; met < HM_NEEDS_COUNT; met++) {
            sets->needs[met] |= bit;
        }
    }
    sets->busy = UINT64_MAX;
}

/* Returns the next subsystem that is in both `left` and `on`, or NULL. `on` may differ between
 * calls, because a subsystem can change the phase or produce work for another subsystem. */
static inline const struct hm_subsystem *next_subsystem(uint64_t *left, uint64_t on)
{
    if (!(*left & on)) {
        return NULL;
    }
    int row = __builtin_ctzll(*left & on);
    *left &= ~UINT64_C(1) << row;
    return rows[row].subsystem;
}

static size_t align_size(size_t size)
{
    size_t unit = _Alignof(max_align_t);
    return (size + unit - 1) / unit * unit;
}

struct hm_node *hm_subsystems_new(void)
{
    size_t size = align_size(sizeof(struct hm_node)) +
                  HM_SUM(rows, ROWS, row, align_size(row->subsystem->size));
    uint8_t *node = hm_alloc(1, size);
    uint8_t *own = node + align_size(sizeof(struct hm_node));
    for (size_t i = 0; i < ROWS; i++) {
        if (rows[i].pointer) {
            memcpy(node + rows[i].pointer, &own, sizeof own);
            own += align_size(rows[i].subsystem->size);
        }
    }
    fill_sets(&((struct hm_node *)(void *)node)->subsystems);
    return (struct hm_node *)(void *)node;
}

static enum hm_subsystem_needs met_needs(const struct hm_node *node)
{
    if (!hm_generation_participates_in_log(node)) {
        return HM_NEEDS_NOTHING;
    }
    return hm_raft_role(node->control.raft) == HM_RAFT_LEADER ? HM_NEEDS_LEAD : HM_NEEDS_LOG;
}

void hm_subsystems_init(struct hm_node *node)
{
    for (size_t i = 0; i < ROWS; i++) {
        if (rows[i].subsystem->init) {
            rows[i].subsystem->init(node);
        }
    }
}

void hm_subsystems_start(struct hm_node *node)
{
    for (size_t i = 0; i < ROWS; i++) {
        if (rows[i].subsystem->start) {
            rows[i].subsystem->start(node);
        }
    }
}

void hm_subsystems_tick(struct hm_node *node)
{
    const struct hm_subsystem_sets *sets = &node->subsystems;
    uint64_t left = sets->tick;
    for (const struct hm_subsystem *subsystem;
         (subsystem = next_subsystem(&left, sets->busy & sets->phase[node->phase]));) {
        if (subsystem->needs == HM_NEEDS_NOTHING || subsystem->needs <= met_needs(node)) {
            subsystem->tick(node);
        }
    }
}

hm_ms hm_subsystems_deadline(const struct hm_node *node)
{
    const struct hm_subsystem_sets *sets = &node->subsystems;
    uint64_t left = sets->deadline;
    uint64_t on = sets->busy & sets->phase[node->phase] & sets->needs[met_needs(node)];
    hm_ms soonest = HM_NEVER;
    for (const struct hm_subsystem *subsystem; (subsystem = next_subsystem(&left, on));) {
        soonest = hm_min(soonest, subsystem->deadline(node));
    }
    return soonest;
}

void hm_subsystems_pump(struct hm_node *node)
{
    uint64_t left = node->subsystems.pump;
    for (const struct hm_subsystem *subsystem;
         (subsystem = next_subsystem(&left, node->subsystems.busy));) {
        subsystem->pump(node);
    }
}

void hm_subsystems_settle(struct hm_node *node)
{
    uint64_t left = node->subsystems.settle;
    for (const struct hm_subsystem *subsystem;
         (subsystem = next_subsystem(&left, node->subsystems.busy));) {
        subsystem->settle(node);
    }
}

void hm_subsystems_stream_down(struct hm_node *node, const struct hm_addr *addr)
{
    const struct hm_member *member = hm_members_find_addr(&node->view->members, addr);
    for (size_t i = 0; i < ROWS; i++) {
        if (rows[i].subsystem->stream_down) {
            rows[i].subsystem->stream_down(node, addr, member);
        }
    }
}

void hm_subsystems_refused(struct hm_node *node, const struct hm_addr *addr)
{
    const struct hm_member *member = hm_members_find_addr(&node->view->members, addr);
    for (size_t i = 0; i < ROWS; i++) {
        if (rows[i].subsystem->refused) {
            rows[i].subsystem->refused(node, addr, member);
        }
    }
}

void hm_subsystems_free(struct hm_node *node)
{
    for (size_t i = 0; i < ROWS; i++) {
        if (rows[i].subsystem->fini) {
            rows[i].subsystem->fini(node);
        }
    }
    hm_free(node);
}
