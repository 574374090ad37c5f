/* The state machine under the event log, on voters and learners: it decides requests and emits
 * events. Deterministic: the same requests give the same events and the same bytes everywhere. */
#pragma once

#include "core/log/state_machine.h"
#include "core/state/kept_events.h"
#include "core/state/view.h"

/* The state as the machine of a log; its context is the struct hm_state. The index of an outcome is
 * that of the last event (0: the request emitted none); the events are the newest of
 * hm_state_event. */
extern const struct hm_machine hm_state_machine;

struct hm_state *hm_state_new(void);
/* Keeps the members on this many rings from now on; must be called on a new state. */
void hm_state_keep_rings(struct hm_state *state, uint32_t rings);
void hm_state_free(struct hm_state *state);
const struct hm_view *hm_state_view(const struct hm_state *state);
/* The committed feature level: the highest that all members have supported at the same time. It
 * never falls, and a node that supports less cannot join. 0: no cluster yet. */
uint32_t hm_state_feature(const struct hm_state *state);
/* Does a service that is there have one of these virtual hosts, or is one not allowed? Then `out`
 * has the refusal. */
bool hm_state_refuses_take(const struct hm_state *state, const struct hm_request_take *request,
                           struct hm_outcome *out);
/* The config of a member that failed within a day, and has not come back; false: there is none. */
bool hm_state_past_host(const struct hm_state *state, const struct hm_name *name,
                        struct hm_arena *arena, struct hm_host_state *out);
