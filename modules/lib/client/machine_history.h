/* What the cluster has recorded under the name of one machine. */
#pragma once

#include "core/plugin_host/command_line/cli.h"
#include "core/state/membership/departures.h"

/* A zeroed struct is an empty history. */
struct hm_machine_history {
    struct hm_departure_listing listing; /* the reply to HM_DEPARTURES_REQUEST for the name */
    struct hm_arena arena;
};

/* Fills the empty history `out` from a control node. Returns EXIT_OK, or the exit code after
 * printing the reason. */
int hm_machine_history_fetch(struct hm_client *client, const struct hm_name *name,
                             struct hm_machine_history *out);
/* Returns the latest departure of the node `name`, which is the machine or its nginx node, or NULL.
 */
const struct hm_departure *hm_machine_history_find(const struct hm_machine_history *history,
                                                   const struct hm_name *name);
void hm_machine_history_fini(struct hm_machine_history *history);
