/* The member list of a federation and its state machine (docs/explanation/federation.md). A
 * change is a plan that every affected data center (DC) must approve with a promise. There is no
 * I/O and no clock: the caller reads its cluster's record, updates it with these functions, and
 * writes it conditionally. Only then may the caller send replies or requests. */
#pragma once

#include "modules/roles/dc/messages.def"

#include <hivemind/federation.h>

#define HM_DC_SITES_MAX HM_FEDERATION_MEMBERS_MAX
/* Increment of the list number for a removal with --lost. It supersedes any changes that the
 * removed DC makes in the meantime. */
#define HM_DC_LOST 1000u
/* The list number with which a DC leaves unilaterally. The other DCs still list it, but none of
 * their lists makes it a member again until one of them invites it. */
#define HM_DC_NO_LIST UINT64_MAX

/* The maximum duration of the states invited and candidate-review. */
#define HM_DC_HOLD_MS 30000u
_Static_assert(2 * HM_DC_HOLD_MS <= HM_FEDERATION_FREEZE_MS_MAX, "readers ignore a longer freeze");

enum hm_dc_state {
    HM_DC_STANDALONE, /* in no federation */
    HM_DC_INVITED,    /* has agreed to join a federation, and waits for the member list */
    HM_DC_MEMBER,
    HM_DC_REVIEW,  /* a change of the list is being decided, here or in another DC */
    HM_DC_LEAVING, /* has left the list, but no other DC has confirmed that yet */
};

enum hm_dc_request_kind { HM_DC_COMPARE = 1, HM_DC_REACH, HM_DC_PROMISE, HM_DC_RELEASE };

/* Returns the name that commands print for an enum hm_dc_state, or "unknown". */
const char *hm_dc_state_name(uint8_t state);
/* Returns the part of the record that other plugins read, with its list in `arena`. */
struct hm_federation_summary hm_dc_summarize(const struct hm_dc_record *own,
                                             struct hm_arena *arena);

/* Returns the index of a DC in the list, or `sites_count` if it is not listed. */
uint32_t hm_dc_index_of(const struct hm_dc_list *list, const struct hm_name *name);
/* Returns true if the list has an invalid or duplicate name. This matters because `hivemind
 * doctor` prints commands that contain these names. */
bool hm_dc_is_forged(const struct hm_dc_list *list);
bool hm_dc_same_list(const struct hm_dc_list *a, const struct hm_dc_list *b);

/* Aborts the current plan or promise. */
void hm_dc_release(struct hm_dc_record *own);
/* Returns false if `request` is meant for another DC. An invitation assigns a name, and a cluster
 * that was restored from before it joined learns its name from the request, so both are accepted.
 */
bool hm_dc_is_addressee(const struct hm_dc_record *own, const struct hm_dc_request *request);
/* Applies another DC's request to `own`. Returns HM_OK if it is accepted, or else an error with
 * the reason in `why`. `own` may change in both cases, and may then point into `request` and
 * `arena`. */
enum hm_status hm_dc_receive(struct hm_dc_record *own, const struct hm_dc_request *request,
                             struct hm_arena *arena, struct hm_buf *why);
/* Applies the list in another DC's reply. A list without this DC is accepted only if `from` is
 * in the local list. */
void hm_dc_receive_reply(struct hm_dc_record *own, const struct hm_name *from,
                         const struct hm_dc_list *list, struct hm_arena *arena);
/* Copies the addresses of DC `name` from its list, if that is the same version as the local
 * list. */
void hm_dc_learn_addrs(struct hm_dc_record *own, const struct hm_dc_list *list,
                       const struct hm_name *name);

/* A membership change that an operator requested. */
struct hm_dc_change {
    uint64_t number;              /* change number; higher than all earlier changes by this DC */
    const struct hm_dc_site *add; /* the DC to add; NULL to remove `gone` */
    const struct hm_name *gone;
    size_t gone_count;
    size_t nonmember_count; /* how many of `gone` report that they are not members */
    bool lost; /* do not contact the DCs in `gone`; if these are all DCs, leave unilaterally */
};
/* Stores a proposed change in `own->plan`; the other DCs must then approve it. On failure, `why`
 * contains the reason and `own` is unchanged. */
enum hm_status hm_dc_plan(struct hm_dc_record *own, const struct hm_dc_change *change,
                          struct hm_arena *arena, struct hm_buf *why);
/* Returns the DC at index `index` if it must approve the plan, or else NULL. The index
 * `sites_count` refers to the DC that is being added. */
const struct hm_dc_site *hm_dc_approver(const struct hm_dc_record *own, uint32_t index);
/* The DCs that have not approved a plan yet, with one bit per index. */
struct hm_dc_votes {
    uint64_t change;
    uint64_t missing;
};
void hm_dc_vote(struct hm_dc_votes *votes, uint64_t change, uint32_t index);
/* Makes the plan the member list, after all DCs have approved it. */
void hm_dc_decide(struct hm_dc_record *own, struct hm_arena *arena);
/* Ends this DC's membership, once it is off the list and the other DCs have been informed. */
void hm_dc_finish_leaving(struct hm_dc_record *own, struct hm_arena *arena);
