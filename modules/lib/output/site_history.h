/* The declarations of sites in the earlier events, with which a new declaration is compared. */
#pragma once

#include "core/wire/message.h"

#include <jansson.h>

/* A zeroed struct is empty. The objects map the names of sites to the values of their records. */
struct hm_site_history {
    json_t *current;
    json_t *replaced; /* by the latest event */
};

/* Updates the history from an event. Events must be passed in log order. */
void hm_site_history_learn(struct hm_site_history *history, const struct hm_message *body);
/* Returns a new array with the lines of hm_site_list_differences for a change in the latest event.
 * Returns null unless the change replaces a known declaration of a site with different rules. */
[[nodiscard]] json_t *hm_site_history_compare(const struct hm_site_history *history,
                                              const struct hm_change *change);
/* Frees the history, and leaves it empty. */
void hm_site_history_fini(struct hm_site_history *history);
