/* The codes in the field `state` of a listed member of the cluster or of a named log. */
#pragma once

#include "core/wire/message.h"

/* A set of states is a bit mask. */
enum hm_member_state : unsigned {
    HM_MEMBER_IS_SELF = 1 << 0,
    HM_MEMBER_IS_VOTER = 1 << 1,
    HM_MEMBER_IS_LEARNER = 1 << 2,
    HM_MEMBER_IS_LEADER = 1 << 3,
    HM_MEMBER_IS_ALIVE = 1 << 4, /* neither suspect nor stopping */
    HM_MEMBER_IS_SUSPECT = 1 << 5,
    HM_MEMBER_IS_STOPPING = 1 << 6,
    /* A command replaces a control node's false `alive` with one of these states. */
    HM_MEMBER_IS_UNCONFIRMED = 1 << 7,
    HM_MEMBER_IS_UNREACHABLE = 1 << 8,
};

/* Returns the value of the field, in `arena`. */
struct hm_bytes hm_member_states_encode(unsigned states, struct hm_arena *arena);
/* Returns the states in the value of the field. Ignores unknown keywords. */
[[nodiscard]] unsigned hm_member_states_decode(struct hm_bytes states);
/* Returns true if the value of the field has `state`. */
[[nodiscard]] bool hm_member_states_have(struct hm_bytes states, enum hm_member_state state);
