/* A list of the members from which the leader awaits an answer. The roll call and the liveness
 * sweep ping these members a few at a time. Each keeps its own data in an array with the same
 * indexes. */
#pragma once

#include "core/base/hash_index.h"
#include "core/base/ids.h"

struct hm_roll_member {
    struct hm_id id;
    bool is_missing;
};

/* A zeroed struct is an empty list. A member keeps its index until the list is freed. */
struct hm_roll_list {
    struct hm_roll_member *members;
    size_t count;
    size_t missing; /* members with `is_missing` */
    size_t next;    /* index at which the current round continues; <= count */
    struct hm_index by_id;
};

/* Frees the list, and leaves it empty. */
void hm_roll_list_fini(struct hm_roll_list *list);

/* Returns the index of a member, or HM_INDEX_END. */
uint32_t hm_roll_list_find(const struct hm_roll_list *list, const struct hm_id *id);
/* Makes a member missing, and returns its index. A new member gets the highest index. */
uint32_t hm_roll_list_call(struct hm_roll_list *list, const struct hm_id *id);
/* Notes that the member with this index is no longer missing. */
void hm_roll_list_settle(struct hm_roll_list *list, uint32_t index);
/* Returns the index of the next missing member in the current round. At the end of the round,
 * returns HM_INDEX_END and begins the next round. */
uint32_t hm_roll_list_next(struct hm_roll_list *list);
