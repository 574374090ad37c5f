/* The state of this data center in a federation, and the commands that the state blocks. Role dc
 * writes the state; roles dc and vip enforce it (docs/explanation/federation.md). */
#pragma once

#include "core/base/bytes.h"

/* Scope and key of the record, whose value is a dc_record message. */
#define HM_DC_SCOPE     "dc.state"
#define HM_DC_STATE_KEY "state"

/* The maximum duration of the states invited and candidate-review. */
#define HM_DC_HOLD_MS 30000u

enum hm_dc_state {
    HM_DC_STANDALONE, /* in no federation */
    HM_DC_INVITED,    /* has agreed to join a federation, and waits for the member list */
    HM_DC_MEMBER,
    HM_DC_REVIEW,  /* a change of the list is being decided, here or in another DC */
    HM_DC_LEAVING, /* has left the list, but no other DC has confirmed that yet */
};

/* What a command does to a VIP or a GIP. */
enum hm_address_change { HM_ADDRESS_ADD, HM_ADDRESS_REMOVE, HM_ADDRESS_MOVE };

/* Returns the name that commands print for an enum hm_dc_state, or "unknown". */
const char *hm_dc_state_name(uint8_t state);

/* Returns true if the state blocks `change` at the Unix time `wall_ms`, and then appends an error
 * that names the state and its deadline to `error`. `record` is the encoded dc_record; an empty or
 * invalid record blocks nothing. `subject` is "VIP" or "GIP". Only commands call this function:
 * draining and automatic failover are never blocked. */
bool hm_dc_state_blocks(struct hm_bytes record, uint64_t wall_ms, enum hm_address_change change,
                        const char *subject, struct hm_buf *error);
