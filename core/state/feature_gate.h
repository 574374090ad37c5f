/* Refuses a feature that members with an older release would ignore, and names those members. */
#pragma once

#include "core/state/state.h"

/* The members that lack a feature level. A zeroed struct is an empty list. */
struct hm_outdated_members {
    uint32_t total;       /* number of such members; >= names_count */
    uint32_t names_count; /* <= HM_OLDER_NAMES_MAX */
    struct hm_label names[HM_OLDER_NAMES_MAX];
    bool is_held; /* the operator holds the level, so upgrading these members is not enough */
};

/* Returns the members of the table that support less than `level`. Visits every member. */
struct hm_outdated_members hm_outdated_members_find(const struct hm_members *members,
                                                    uint32_t level);
/* Counts a member, and stores its name if the list has space. */
void hm_outdated_members_add(struct hm_outdated_members *list, const struct hm_name *name);
/* Removes a name from the list, ignoring case. Does nothing if the list lacks the name. */
void hm_outdated_members_remove(struct hm_outdated_members *list, const struct hm_name *name);
/* Appends the names, as in "a, b and 3 more". */
void hm_outdated_members_print(const struct hm_outdated_members *list, struct hm_buf *out);
/* Appends the error for a feature that needs `level`. `what` is a noun phrase, such as "a traffic
 * split". The list may be empty while the news of the last upgrade is spreading. */
void hm_outdated_members_explain(const struct hm_outdated_members *list, uint32_t level,
                                 const char *what, struct hm_buf *why);

/* Returns true, and appends the error to `why`, if the committed feature level is below `level`.
 * The result depends only on the state, so a rule of the state machine may use this function. The
 * status of such a refusal is HM_WRONG_FEATURE. */
HM_MUST_USE bool hm_state_refuses_feature(const struct hm_state *state, uint32_t level,
                                          const char *what, struct hm_buf *why);
