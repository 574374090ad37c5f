/* Finds and names the members that hold back a feature level during an upgrade. */
#pragma once

#include "core/state/state.h"

/* The members that lack a feature level. A zeroed struct is an empty list. */
struct hm_outdated_members {
    uint32_t total;       /* number of such members; >= names_count */
    uint32_t names_count; /* <= HM_OLDER_NAMES_MAX */
    struct hm_label names[HM_OLDER_NAMES_MAX];
};

/* Returns the members of the table that support less than `level`. Visits every member. */
struct hm_outdated_members hm_outdated_members_find(const struct hm_members *members,
                                                    uint32_t level);
/* Counts a member, and stores its name if the list has space. */
void hm_outdated_members_add(struct hm_outdated_members *list, const struct hm_name *name);
/* Appends the names, as in "a, b and 3 more". */
void hm_outdated_members_print(const struct hm_outdated_members *list, struct hm_buf *out);
/* Appends the error for an action that needs `level`. `what` is a noun phrase, such as "finalizing
 * the upgrade". The list must not be empty. */
void hm_outdated_members_explain(const struct hm_outdated_members *list, uint32_t level,
                                 const char *what, struct hm_buf *why);
