/* The replicated state machine of the event log, which runs on voters and learners. It decides
 * requests and emits events. It is deterministic: the same requests produce the same events and
 * the same bytes on every node. */
#pragma once

#include "core/log/state_machine.h"
#include "core/state/retained_events.h"
#include "core/state/view/view.h"

/* The state machine callbacks for the log; their context is a struct hm_state. An outcome's
 * index is the index of the last event, or 0 if the request emitted none. hm_state_event returns
 * the emitted events. */
extern const struct hm_machine hm_state_machine;

struct hm_state *hm_state_new(void);
/* Starts maintaining this number of member rings. Must be called on a new state. */
void hm_state_keep_rings(struct hm_state *state, uint32_t rings);
void hm_state_free(struct hm_state *state);
const struct hm_view *hm_state_view(const struct hm_state *state);
/* Returns the committed feature level: the highest level that all members have supported at the
 * same time, or 0 before bootstrap. The level never decreases, and a node that supports only a
 * lower level cannot join. */
uint32_t hm_state_feature(const struct hm_state *state);
/* Returns true, with the refusal in `out`, if one of the requested virtual hosts is not allowed
 * or is still announced by another service. */
bool hm_state_refuses_takeover(const struct hm_state *state,
                               const struct hm_request_takeover *request, struct hm_outcome *out);
/* Decodes the config of a member that failed within the last day and has not returned. Returns
 * false if there is none. */
bool hm_state_failed_host_config(const struct hm_state *state, const struct hm_name *name,
                                 struct hm_arena *arena, struct hm_host_state *out);
