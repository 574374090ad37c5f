/* The member list of a federation and its state machine (docs/explanation/federation.md). No
 * I/O, no clock: a caller reads the record of its cluster, has these functions change it, and
 * writes it on condition that nobody else has. Only then it answers, or asks others. */
#pragma once

#include "core/wire/dc_state.h"
#include "core/wire/message.h"

#define HM_DC_SITES_MAX 50u
/* What a removal without asking adds to the list's number, so that nothing counts that the removed
 * DC decides meanwhile. */
#define HM_DC_LOST 1000u
/* The number of the list with which a DC leaves without asking the others. As these do not know
 * that, none of their lists brings it back until one of them invites it. */
#define HM_DC_NO_LIST UINT64_MAX

enum hm_dc_what { HM_DC_COMPARE = 1, HM_DC_REACH, HM_DC_PROMISE, HM_DC_RELEASE };

/* The place of a DC; sites_count: it is not in the list. */
uint32_t hm_dc_place(const struct hm_dc_list *list, const struct hm_name *name);
/* Has the list a name that no DC can have? `hivemind doctor` prints commands with these names. */
bool hm_dc_is_forged(const struct hm_dc_list *list);
bool hm_dc_same_list(const struct hm_dc_list *a, const struct hm_dc_list *b);

/* Ends a plan or a promise, and nothing is decided. */
void hm_dc_release(struct hm_dc_record *own);
/* Takes another DC's question. HM_OK: yes. Otherwise `why` gets the reason. `own` may have changed
 * in both cases. What is new in it points into `ask` and `arena`. */
enum hm_status hm_dc_hear(struct hm_dc_record *own, const struct hm_dc_ask *ask,
                          struct hm_arena *arena, struct hm_buf *why);
/* Takes the list of another DC's answer to a question. One without this DC counts only if `from` is
 * on the own list. */
void hm_dc_hear_answer(struct hm_dc_record *own, const struct hm_name *from,
                       const struct hm_dc_list *list, struct hm_arena *arena);
/* Takes the addresses of a DC from what it says, if it has the same list. */
void hm_dc_learn_addrs(struct hm_dc_record *own, const struct hm_dc_list *list,
                       const struct hm_name *name);

/* A change that a person wants. */
struct hm_dc_change {
    uint64_t number;              /* higher than that of all earlier ones of this DC */
    const struct hm_dc_site *add; /* NULL: `gone` leave */
    const struct hm_name *gone;
    size_t gone_count;
    size_t elsewhere; /* how many of them have said that they are not in this federation */
    bool lost;        /* they are not asked; if these are all, only this DC leaves */
};
/* Plans a change: `own` has the plan in `plan`, and all others have to be asked. HM_OK, or a
 * refusal with its reason in `why`; then `own` is as it was. */
enum hm_status hm_dc_plan(struct hm_dc_record *own, const struct hm_dc_change *change,
                          struct hm_arena *arena, struct hm_buf *why);
/* Whose yes a plan needs, at places 0 to sites_count of the list: the last one is the candidate's.
 * NULL: nobody's. */
const struct hm_dc_site *hm_dc_asked(const struct hm_dc_record *own, uint32_t place);
/* Who has not said yes to a plan yet: a bit for each place. */
struct hm_dc_votes {
    uint64_t change;
    uint64_t missing;
};
void hm_dc_vote(struct hm_dc_votes *votes, uint64_t change, uint32_t place);
/* All have said yes: the plan is the list. */
void hm_dc_decide(struct hm_dc_record *own, struct hm_arena *arena);
/* Ends the membership: whoever takes part is off the list, and the others know. */
void hm_dc_left(struct hm_dc_record *own, struct hm_arena *arena);
