/* Runs the queries of core/programs/hivemind/output/change_effect.h for a command. */
#pragma once

#include "core/programs/hivemind/framework/cli.h"
#include "core/programs/hivemind/output/change_effect.h"

/* Records this host's instances of `service` before the change. If this query or a later query
 * fails, nothing is printed, and the losses are unknown. No function in this file invalidates the
 * client's last reply. */
void hm_change_effect_begin(struct hm_change_effect *effect, struct hm_client *client,
                            const struct hm_name *service);
/* Determines the losses after the node has answered `request`, an announce or change_instance
 * message, with `report`. A further call replaces the results. */
void hm_change_effect_measure(struct hm_change_effect *effect, struct hm_client *client,
                              const struct hm_message *request,
                              const struct hm_change_report *report);
/* Prints a warning for each loss. */
void hm_change_effect_warn(const struct hm_change_effect *effect);
