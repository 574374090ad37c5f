#pragma once

#include "core/wire/message.h"

/* Limits for the number of retained events and the total size of their bodies. A feed has the
 * same limits. The events of the latest request are always retained, even above the limits. */
#define HM_STATE_EVENTS_MAX       4096u
#define HM_STATE_EVENTS_BYTES_MAX (4u << 20)

struct hm_state;

/* Returns the range of retained event indexes. If there are none, *oldest is *newest + 1. */
void hm_state_events_held(const struct hm_state *state, uint64_t *oldest, uint64_t *newest);
/* Returns the event with this index, or NULL if it is not retained. The pointer is valid until
 * the next log entry is applied or a snapshot is installed. */
const struct hm_event *hm_state_event(const struct hm_state *state, uint64_t index);
