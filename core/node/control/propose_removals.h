/* Removes failed members: the leader decides by the reports of their observers, and commits it. */
#pragma once

#include "core/engine/failure_decision.h"
#include "core/node/shared/node_struct.h"

struct hm_failures {
    struct hm_failure_decision decision; /* the engine that decides; used on the leader only */
    hm_ms started_at;                    /* start of this process */
    /* When to check next whether the removal brake ends for some host. */
    hm_ms release_at;
    /* When to check next whether the reservation of a virtual host ends. */
    hm_ms reserved_at;
};

/* Does the time of the removal brake stand still? A leader that has lost all others may be the one
 * that is cut off. If it serves nothing itself, that time runs from when the next member is back,
 * which may be a DNS server that has failed and serves on. */
bool hm_failures_holds_brake(const struct hm_node *node);
void hm_failures_on_report(struct hm_node *node, const struct hm_sender *sender,
                           const struct hm_message *message);
/* What observers send as `joined` of a report: anybody can tell a plain host a
 * false address of a member, where it then finds that member gone. */
uint64_t hm_failures_mark_of(uint64_t joined, const struct hm_addr *probed);
